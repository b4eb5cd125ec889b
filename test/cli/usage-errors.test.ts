/** Tests common user errors. Each must produce one message with a remedy, and the right exit code. */

import { mkdirSync } from "node:fs";
import { afterAll, beforeAll, describe, expect } from "@jest/globals";
import { longTest } from "../long-test.ts";
import { service } from "../objects.ts";
import { HEALTHY_CLUSTER } from "./fixtures.ts";
import { CliRunner } from "./program.ts";

/** The user name of a controller pod. */
const POD = "system:serviceaccount:berth-system:berth-controller";

type Case = readonly [args: string, code: 1 | 2, message: string];

describe("reports user errors", () => {
  let program: CliRunner;

  beforeAll(async () => {
    program = await CliRunner.build();
    await program.cluster("kubeconfig", {
      ...HEALTHY_CLUSTER,
      services: [...(HEALTHY_CLUSTER["services"] ?? []), service("bare")],
    });
    await program.cluster("unprivileged", HEALTHY_CLUSTER, {
      user: "system:serviceaccount:ci:deployer",
      refused: ["GET", "PATCH"],
    });
    await program.cluster("pod", HEALTHY_CLUSTER, { user: POD, refused: ["PATCH"] });
    await program.cluster("without-berth", { services: [], nodes: [], namespaces: [], leases: [], daemonsets: [] });
    const closed = await program.cluster("closed", {});
    await closed.close();
    const config = (current: string, user: object) =>
      JSON.stringify({
        clusters: [{ name: "home", cluster: closed.config().getCurrentCluster() }],
        users: [{ name: "me", user }],
        contexts: [{ name: "home", context: { cluster: "home", user: "me" } }],
        "current-context": current,
      });
    program.write("no-context", config("", {}));
    program.write("no-login", config("home", { "client-certificate": "missing.pem", "client-key": "missing.pem" }));
    const exec = { command: "/bin/sh", args: ["-c", "echo session expired >&2; exit 1"] };
    program.write("failing-login", config("home", { exec }));
    program.write("broken.yaml", "a: [");
    program.write("empty.yaml", "");
    program.write("notes.txt", "buy milk\n");
    mkdirSync(`${program.directory}/folder`);
  }, 60_000);
  afterAll(() => program.remove());

  /** Checks that each case prints a one-line message and nothing else. */
  async function expectAll(cases: readonly Case[]): Promise<void> {
    const results = await program.runAll(cases.map(([args]) => args));
    const actual = results.map(({ code, out, error }, at) => ({ args: cases[at]?.[0], code, out, error }));
    const expected = cases.map(([args, code, message]) => ({
      args,
      code,
      out: "",
      error: expect.stringContaining(message),
    }));
    expect(actual).toEqual(expected);
    for (const { error } of results) expect(error).toMatch(/^error: [^\n]+\n(\(Did you mean [^\n]+\n)?$/);
  }

  longTest(
    "invalid commands and flags",
    () =>
      expectAll([
        ["statsu", 2, "Did you mean status?"],
        ["status all", 2, "too many arguments"],
        ["status --outptu json", 2, "Did you mean --output?"],
        ["status -o xml", 2, "json, yaml, wide"],
        ["explain web -o wide", 2, "json, yaml"],
        ["explain", 2, "missing required argument 'svc/NAME or address'"],
        ["move web", 2, "required option '--to <node>' not specified"],
        ["move web --to", 2, "argument missing"],
        ["move web --to ''", 2, "Check for an unset shell variable"],
        ["drain ''", 2, "Check for an unset shell variable"],
        ["import calico", 2, "metallb, openelb, purelb, kube-vip, cilium"],
        ["status --request-timeout 5x", 2, "It must be a duration such as 5s"],
        ["status --request-timeout=-1s", 2, "It must be a duration such as 5s"],
        ["completion tcsh", 2, "bash, zsh, fish"],
      ]),
    300_000,
  );

  longTest(
    "names that do not exist",
    () =>
      expectAll([
        ["explain svc/wab", 1, 'Service "default/wab" not found'],
        ["explain web -n shop", 1, "another namespace: use -n default"],
        ["explain 10.0.0.999", 1, '"10.0.0.999" is not a valid IP address or Service name'],
        ["explain 10.0.0.0/24", 1, '"10.0.0.0/24" is not a valid IP address or Service name'],
        ["move bare --to n1", 1, "bare has no assigned address to move"],
        ["move web --to n9", 1, 'node "n9" not found. Available: n1, n2'],
        ["drain n9", 1, 'node "n9" not found. Available: n1, n2'],
        ["undrain n9", 1, 'node "n9" not found. Available: n1, n2'],
        ["renumber wan", 1, 'IPPool "wan" not found. Available: lan'],
        ["import metallb", 1, "no metallb configuration found in this cluster"],
        ["import metallb missing.yaml", 1, "cannot read missing.yaml: ENOENT"],
        ["import metallb folder", 1, "no .yaml, .yml or .json files in folder"],
      ]),
    300_000,
  );

  longTest(
    "unusable kubeconfigs",
    () =>
      expectAll([
        ["status --as eve", 1, "--as requires kubectl. Add kubectl to your PATH"],
        ["status --insecure-skip-tls-verify=true", 1, "--insecure-skip-tls-verify requires kubectl"],
        ["status --kubeconfig failing-login", 1, "authentication failed (login plugin /bin/sh: session expired)"],
        ["status --context work", 1, 'context "work" not found. Available: fake'],
        ["status --kubeconfig missing", 1, "cannot read the kubeconfig missing: ENOENT"],
        ["status --kubeconfig folder", 1, "cannot read the kubeconfig folder: EISDIR"],
        ["status --kubeconfig broken.yaml", 1, "cannot read the kubeconfig broken.yaml: unexpected end"],
        ["status --kubeconfig empty.yaml", 1, "It defines no contexts"],
        ["status --kubeconfig notes.txt", 1, "It defines no contexts"],
        ["status --kubeconfig no-context", 1, "no current context with a cluster. Available: home"],
        ["status --kubeconfig no-login", 1, "missing.pem"],
      ]),
    300_000,
  );

  const COMMANDS = [
    "status",
    "explain web",
    "doctor",
    "move web --to n2",
    "drain n1",
    "undrain n1",
    "pin",
    "renumber lan",
    "watch",
  ];
  const each = (commands: readonly string[], kubeconfig: string, message: string): readonly Case[] =>
    commands.map((command) => [`${command} --kubeconfig ${kubeconfig}`, 1, message]);

  longTest(
    "an unreachable cluster",
    () =>
      expectAll(each([...COMMANDS, "import metallb"], "closed", "unable to connect to the cluster (http://127.0.0.1:")),
    300_000,
  );

  longTest(
    "missing permissions",
    () =>
      expectAll([
        ...each(
          [...COMMANDS, "import metallb"],
          "unprivileged",
          "Use --context to select a user with this permission, or ask an administrator",
        ),
        ...each(["move web --to n2", "drain n1", "undrain n1", "pin"], "pod", "Run kubectl berth on your own machine"),
      ]),
    300_000,
  );

  longTest(
    "a cluster without Berth",
    () =>
      expectAll(
        each(
          COMMANDS.filter((one) => one !== "doctor"),
          "without-berth",
          "Berth is not installed in this cluster. To install it, run make install POOL=RANGE in its repository",
        ),
      ),
    300_000,
  );

  longTest(
    "import of an unrelated file, as comments in the output and without an IPPool",
    async () => {
      for (const file of ["broken.yaml", "empty.yaml", "notes.txt", "kubeconfig", "kubectl-berth"]) {
        const { code, out, error } = await program.run(["import", "metallb", file]);
        expect({ file, code, error }).toEqual({ file, code: 1, error: expect.stringContaining(`error: ${file}`) });
        expect(out).toContain(`# - ${file}`);
        expect(out).not.toMatch(/^[^#]/m);
      }
    },
    300_000,
  );
});
