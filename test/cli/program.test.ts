import { afterAll, beforeAll, describe, expect } from "@jest/globals";
import { packageVersion } from "../../scripts/image/names.ts";
import { longTest } from "../long-test.ts";
import { service, vip } from "../objects.ts";
import { HEALTHY_CLUSTER } from "./fixtures.ts";
import { CliRunner } from "./program.ts";

let program: CliRunner;

describe("the bundled CLI", () => {
  beforeAll(async () => {
    program = await CliRunner.build();
    await program.cluster("kubeconfig", {
      ...HEALTHY_CLUSTER,
      virtualips: [...(HEALTHY_CLUSTER["virtualips"] ?? []), vip("fd00::10", "other"), vip("fd00::11", "other")],
      services: [...(HEALTHY_CLUSTER["services"] ?? []), service("inner", { spec: { type: "ClusterIP" } })],
    });
    program.write("unchosen", JSON.stringify({ contexts: [{ name: "home", context: { cluster: "c", user: "u" } }] }));
  }, 60_000);
  afterAll(() => program.remove());

  longTest("prints the result in the requested format", async () => {
    const [plain, asJson, asYaml] = await Promise.all([
      program.run(["explain", "svc/web"]),
      program.run(["status", "-o=json"]),
      program.run(["explain", "10.0.0.10", "-o", "yaml"]),
    ]);
    expect(plain).toMatchObject({ code: 0, error: "", out: expect.stringContaining("→ No problems found") });
    expect(JSON.parse(asJson.out)).toMatchObject({ problems: [], pools: [{ name: "lan" }] });
    expect(asYaml.out).toMatch(/^subject: Address 10\.0\.0\.10\n/);
  });

  longTest(
    "prints its version and the cluster's images, or only its own if the cluster is unreachable",
    async () => {
      const pod = (name: string, image: string) => ({ spec: { containers: [{ name, image }] } });
      const pods = [pod("controller", "berth:2"), pod("speaker", "berth:2"), pod("speaker", "berth:1")];
      const server = await program.cluster("upgrading", { pods: [...pods, ...pods] });
      const version = (...flags: string[]) => program.run(["version", "--kubeconfig=upgrading", ...flags]);
      const client = `Client Version: ${packageVersion}\n`;
      expect(await version("--client")).toEqual({ code: 0, out: client, error: "" });
      expect(server.seen).toEqual([]);
      expect((await version()).out).toBe(`${client}Controller Image: berth:2\nSpeaker Image: berth:1, berth:2\n`);
      expect(JSON.parse((await version("-ojson")).out)).toEqual({
        clientVersion: packageVersion,
        controllerImages: ["berth:2"],
        speakerImages: ["berth:1", "berth:2"],
      });
      await server.close();
      expect(await version()).toEqual({ code: 1, out: client, error: expect.stringContaining("unable to connect") });
    },
    60_000,
  );

  longTest(
    "applies --request-timeout to each request",
    async () => {
      await program.cluster("slow", HEALTHY_CLUSTER, { delayMs: 300 });
      const status = (timeout: string) => program.run(["status", "--kubeconfig=slow", `--request-timeout=${timeout}`]);
      expect(await status("0.01s40ms")).toMatchObject({
        code: 1,
        error: expect.stringContaining("received for 50 ms"),
      });
      expect(await status("0")).toMatchObject({ code: 0, error: "" });
    },
    60_000,
  );

  longTest("uses colour only on a terminal, unless it is forced", async () => {
    const { out } = await program.run(["status"], { FORCE_COLOR: "1" });
    expect(out).toContain("\u001b[32m✓");
    expect((await program.run(["status"])).out).not.toContain("\u001b");
  });

  longTest(
    "completes commands, flags, files and cluster objects",
    async () => {
      const cases: readonly (readonly [line: string, offered: readonly string[], files?: ":0"])[] = [
        ["un", ["undrain"]],
        ["drain ", ["n1", "n2"]],
        ["drain n1 ", []],
        ["move svc/web ", ["--to"]],
        ["move svc/web --to n", ["n1", "n2"]],
        ["move svc/web --to=n", ["n1", "n2"]],
        ["explain svc/", ["svc/web"]],
        ["explain fd00::1", ["fd00::10", "fd00::11"]],
        ["renumber ", ["lan"]],
        ["status --out", ["--output"]],
        ["status --as-g", ["--as-group"]],
        ["--request-timeout 5s drain ", ["n1", "n2"]],
        ["status -o ", ["json", "yaml", "wide"]],
        ["status -n ", ["default"]],
        ["--context f", ["fake"]],
        // Contexts must be completed even when the kubeconfig has no current context.
        ["--kubeconfig unchosen --context ", ["home"]],
        ["import pure", ["purelb"]],
        ["import metallb a.yaml ", [], ":0"],
        ["status --kubeconfig ", [], ":0"],
        // Without a cluster.
        ["--kubeconfig missing drain ", []],
        ["--kubeconfig missing dr", ["drain"]],
      ];
      const results = await program.runAll(cases.map(([line]) => `__complete ${line}`));
      const offered = results.map(({ code, out, error }) => [code, error, out.replaceAll(/\t.*/g, "")]);
      expect(offered).toEqual(cases.map(([, words, files = ":4"]) => [0, "", `${[...words, files].join("\n")}\n`]));
    },
    120_000,
  );
});
