/** Runs the CLI with the lab's kubectl on the PATH, against fake API servers. It needs no lab. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "@jest/globals";
import { fields } from "../../lib/model/decode.ts";
import { MOVE_TO_ANNOTATION } from "../../lib/model/virtual-ip.ts";
import { run, waitFor, writeScript } from "../lab/host/run.ts";
import { prepareKubernetes } from "../lab/toolchain/toolchain.ts";
import { type FakeServer, json, startFakeServer } from "../lib/kube/fake-server.ts";
import { startConnectProxy } from "./connect-proxy.ts";
import { HEALTHY_CLUSTER } from "./fixtures.ts";
import { CliRunner } from "./program.ts";

const fixture = (name: string) => join(import.meta.dirname, "../lib/kube/fixtures", name);
const tls = { key: readFileSync(fixture("new-server.key")), cert: readFileSync(fixture("new-server.pem")) };
const CREDENTIAL = `printf '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"%s"}}'`;

let program: CliRunner;
let server: FakeServer;
let env: Record<string, string>;
const inDirectory = (name: string) => join(program.directory, name);
const urlOf = (fake: FakeServer) => fake.config().getCurrentCluster()?.server ?? "";
const lastSegment = (url: string) => url.split("?")[0]?.split("/").at(-1) ?? "";
const berth = (line: string, more: Record<string, string> = {}) => program.run(line.split(" "), { ...env, ...more });
const sentHeaders = (name: string) => [...new Set(server.seen.map(({ headers }) => headers[name]))];

beforeAll(async () => {
  const { cluster } = await prepareKubernetes(() => {});
  program = await CliRunner.build();
  server = await program.cluster("kubeconfig", HEALTHY_CLUSTER, { tls });
  // Like many users' wrappers, this one leaves kubectl as its child. The cache directory marks our processes.
  writeScript(inDirectory("bin/kubectl"), `#!/bin/sh\n${cluster} kubectl "$@" --cache-dir=${inDirectory("mark")}\n`);
  mkdirSync(inDirectory("tmp"));
  env = { PATH: `${inDirectory("bin")}:/usr/bin:/bin`, TMPDIR: inDirectory("tmp") };
}, 1_800_000);
afterAll(() => program.remove());

/** However a command has ended, neither a kubectl nor its socket may remain. */
afterEach(async () => {
  await waitFor("kubectl to end", async () => ((await kubectlPids()) === "" ? true : undefined));
  await waitFor("the socket to be removed", () => (readdirSync(inDirectory("tmp")).length === 0 ? true : undefined));
  server.seen.length = 0;
});

async function kubectlPids(): Promise<string> {
  return (await run(["pgrep", "-f", inDirectory("mark")])).stdout;
}

/** Writes the default kubeconfig. It also has an unused, incomplete context. */
function configure(user: object = { token: "mine" }, cluster: object = {}): void {
  const config = {
    "current-context": "home",
    clusters: [
      { name: "home", cluster: { server: urlOf(server), "certificate-authority": fixture("new-ca.pem"), ...cluster } },
    ],
    users: [
      { name: "me", user },
      { name: "other", user: { token: "theirs" } },
    ],
    contexts: [
      { name: "home", context: { cluster: "home", user: "me" } },
      { name: "shop", context: { cluster: "home", user: "me", namespace: "shop" } },
      { name: "leftover", context: { cluster: "", user: "" } },
    ],
  };
  program.write("kubeconfig", JSON.stringify(config));
}

/** Returns a user who logs in with this shell script, named relative to the kubeconfig. */
function loginPlugin(script: string): object {
  writeScript(inDirectory("plugins/login"), `#!/bin/sh\n${script}\n`);
  const apiVersion = "client.authentication.k8s.io/v1";
  return { exec: { apiVersion, interactiveMode: "IfAvailable", command: "./plugins/login" } };
}

function collectOutput(child: ChildProcessWithoutNullStreams) {
  let output = "";
  child.stdout.on("data", (chunk) => {
    output += chunk;
  });
  return (expected: string) => waitFor(expected, () => (output.includes(expected) ? output : undefined));
}

/** Starts the CLI in a pseudo-terminal. */
function startInTerminal(line: string) {
  const command = `exec ${process.execPath} ${program.path} ${line}`;
  const options = { env: { ...env, HOME: program.directory, KUBECONFIG: inDirectory("kubeconfig") } };
  const terminal = spawn("script", ["--quiet", "--return", "--command", command, "/dev/null"], options);
  return { terminal, closed: once(terminal, "close"), shows: collectOutput(terminal) };
}

describe("kubeconfigs", () => {
  test("accepts an unused incomplete context, an empty file and a path in the server's URL", async () => {
    configure(undefined, { server: `${urlOf(server)}/k8s/clusters/c-1` });
    const KUBECONFIG = `${program.write("empty", "")}:${inDirectory("kubeconfig")}`;
    expect(await berth("status", { KUBECONFIG })).toMatchObject({ code: 0, error: "" });
    expect(server.seen.map(({ url }) => url.split("?")[0])).toContain("/k8s/clusters/c-1/api/v1/nodes");
    expect([sentHeaders("authorization"), sentHeaders("user-agent")]).toEqual([["Bearer mine"], ["kubectl-berth"]]);
  });

  test("connects through proxy-url", async () => {
    const proxy = await startConnectProxy(new URL(urlOf(server)));
    configure(undefined, { server: "https://api.invalid", "tls-server-name": "127.0.0.1", "proxy-url": proxy.url });
    const result = await berth("status");
    proxy.close();
    expect(result).toMatchObject({ code: 0, error: "" });
    expect(new Set(proxy.requested)).toEqual(new Set(["api.invalid:443"]));
  });

  test("ui forwards through proxy-url too, and reports a missing permission", async () => {
    const status = { phase: "Running", conditions: [{ type: "Ready", status: "True" }] };
    const metadata = { name: "controller-1", namespace: "berth-system" };
    const pod = { apiVersion: "v1", kind: "Pod", metadata, status };
    const resources = [{ name: "pods", singularName: "pod", kind: "Pod", namespaced: true, verbs: ["get"] }];
    const responses: Readonly<Record<string, object>> = {
      api: { versions: ["v1"] },
      apis: { groups: [] },
      v1: { groupVersion: "v1", resources },
      pods: { items: [pod] },
      "controller-1": pod,
    };
    const forbidden = { apiVersion: "v1", kind: "Status", status: "Failure", message: "it is forbidden", code: 403 };
    const cluster = await startFakeServer(({ url }, response) => {
      const body = responses[lastSegment(url)];
      json(response, body === undefined ? 403 : 200, body ?? forbidden);
    }, tls);
    const proxy = await startConnectProxy(new URL(urlOf(cluster)));
    configure(undefined, { server: "https://api.invalid", "tls-server-name": "127.0.0.1", "proxy-url": proxy.url });
    const { error } = await berth("ui --port 0");
    proxy.close();
    await cluster.close();
    expect(cluster.seen.map(({ url }) => lastSegment(url))).toContain("portforward");
    expect(error).toMatch(/^error: .*it is forbidden.* pods\/portforward.*\n$/);
  });

  test("reads a kubeconfig from a pipe", async () => {
    configure();
    const line = `PATH=${env["PATH"]} ${process.execPath} ${program.path} status --kubeconfig <(cat kubeconfig)`;
    expect(await run(["bash", "--norc", "-c", line], { cwd: program.directory, env })).toMatchObject({
      code: 0,
      stderr: "",
    });
    expect(sentHeaders("authorization")).toEqual(["Bearer mine"]);
  });

  test("uses the context's namespace", async () => {
    configure();
    expect((await berth("explain web --context shop")).error).toContain('not found in namespace "shop"');
  });

  test.each([
    ["--context work", 'context "work" not found. Available: home, shop'],
    ["--cluster work", 'cluster "work" not found, or it has no server. Available: home'],
    ["--user nobody", '"nobody" does not exist'],
    ["--kubeconfig missing", "cannot read the kubeconfig missing"],
    ["--kubeconfig kubectl-berth", "error loading config file"],
    ["--certificate-authority missing.pem", "missing.pem"],
    [`--certificate-authority ${fixture("old-ca.pem")}`, "certificate signed by unknown authority"],
  ])("reports %s in one line", async (flags, message) => {
    configure();
    const { code, error } = await berth(`status ${flags}`);
    expect([code, error]).toEqual([1, expect.stringMatching(/^error: .*\n$/)]);
    expect(error).toContain(message);
  });

  test("names the real server if it is unreachable or slow", async () => {
    configure();
    const silent = await startFakeServer(() => {}, tls);
    const slow = await berth(`status -s ${urlOf(silent)} --request-timeout=300ms`);
    await silent.close();
    const refused = await berth(`status -s ${urlOf(silent)}`);
    for (const { error } of [slow, refused]) expect(error).toContain(`connect to the cluster (${urlOf(silent)}: `);
    expect([slow.error, refused.error]).toEqual([expect.stringMatching("300 ms"), expect.stringMatching("refused")]);
  });
});

describe("kubectl's flags", () => {
  test.each([
    ["--as eve --as-group a --as-group=b", "impersonate-group", "a, b"],
    ["--as=eve", "impersonate-user", "eve"],
    ["--user other", "authorization", "Bearer theirs"],
    ["--token given --cluster home", "authorization", "Bearer given"],
  ])("%s", async (flags, header, value) => {
    configure();
    expect(await berth(`status ${flags}`)).toMatchObject({ code: 0, error: "" });
    expect(sentHeaders(header)).toEqual([value]);
  });

  test("need no kubeconfig", async () => {
    const line = `--server ${urlOf(server)} --token t --insecure-skip-tls-verify`;
    const none = { KUBECONFIG: "" };
    expect(await berth(`${line} status`, none)).toMatchObject({ code: 0, error: "" });
    expect((await berth(`${line}=false status`, none)).error).toContain("unknown authority");
    expect((await berth(`__complete ${line} drain `, none)).out).toBe("n1\nn2\n:4\n");
    expect((await berth("status", none)).error).toContain("no cluster configured");
  });
});

describe("a login plugin", () => {
  const prompting = (redirect: string) =>
    loginPlugin(`test -n "$KUBERNETES_EXEC_INFO" && printf 'Password: ' >&2 && read x ${redirect} && ${CREDENTIAL} $x`);

  test.each(["", "</dev/tty"])("prompts once, with no progress line or timeout (read %s)", async (redirect) => {
    configure(prompting(redirect));
    const { terminal, closed, shows } = startInTerminal("status --request-timeout=5s");
    await shows("Password: ");
    await sleep(5_500);
    terminal.stdin.write("secret\n");
    expect(await closed).toEqual([0, null]);
    const output = await shows("10.0.0.10");
    expect(output).toMatch(/^Password: secret\r\n/);
    expect(output.match(/Password/g)).toHaveLength(1);
    expect(sentHeaders("authorization")).toEqual(["Bearer secret"]);
  });

  test("ends on Ctrl+C", async () => {
    configure(prompting(""));
    const { terminal, closed, shows } = startInTerminal("status");
    await shows("Password: ");
    terminal.stdin.write("\u0003");
    await closed;
    expect((await run(["pgrep", "-f", inDirectory("plugins/login")])).stdout).toBe("");
  });

  test("that fails is reported as a failed login, with its own message", async () => {
    configure(loginPlugin("echo session expired >&2; exit 1"));
    const { code, error } = await berth("status");
    expect(code).toBe(1);
    expect(error).toMatch(/^session expired\n(.*\n)?error: authentication failed \(getting credentials: .*\n$/);
  });

  test("cannot prompt or hang during completion", async () => {
    configure(loginPlugin(`printf 'Password: ' >&2; printf 'Password: ' >/dev/tty; tail -f "$0" >/dev/null`));
    const { closed, shows } = startInTerminal("__complete drain ''");
    await closed;
    expect(await shows(":4")).toBe(":4\r\n");
    const isGone = async () => (await run(["pgrep", "-f", inDirectory("plugins/login")])).stdout === "" || undefined;
    await waitFor("the login plugin to end", isGone);
  });
});

describe("kubectl's lifetime", () => {
  test.each(["SIGINT", "SIGTERM", "SIGKILL"] as const)("ends with a watch that gets %s", async (signal) => {
    configure();
    const child = program.start(["watch"], env);
    await collectOutput(child)("Watching");
    const [socketDirectory = ""] = readdirSync(inDirectory("tmp"));
    expect(statSync(inDirectory(`tmp/${socketDirectory}`)).mode & 0o777).toBe(0o700);
    expect(await kubectlPids()).not.toBe("");
    child.kill(signal);
    expect(await once(child, "close")).toEqual([null, signal]);
  });

  test("ends when the reader closes the pipe", async () => {
    configure();
    const child = program.start(["watch"], env);
    child.stdout.destroy();
    expect(await once(child, "close")).toEqual([0, null]);
  });

  test("a move is cancelled although Ctrl+C ends kubectl too", async () => {
    const [vip] = (HEALTHY_CLUSTER["virtualips"] ?? []).map(fields);
    let annotations = {};
    const cluster = await startFakeServer(({ method, url, body }, response) => {
      // The request is a merge patch, and its cancellation a JSON patch.
      if (method === "PATCH") annotations = JSON.parse(body).metadata?.annotations ?? {};
      const items = fields(HEALTHY_CLUSTER)[lastSegment(url)];
      const object = { ...vip, metadata: { ...fields(vip?.["metadata"]), annotations } };
      json(response, 200, url.includes("/virtualips/") ? object : { items });
    }, tls);
    configure(undefined, { server: urlOf(cluster) });
    const child = program.start(["move", "web", "--to", "n2"], env);
    await waitFor("the move to be requested", () => MOVE_TO_ANNOTATION in annotations || undefined);
    process.kill(-Number(child.pid), "SIGINT");
    const error = await text(child.stderr);
    await cluster.close();
    expect(error).toContain("was cancelled: interrupted");
    expect(annotations).toEqual({});
  });

  test("on Windows, the proxy's port serves only a secret path", async () => {
    configure();
    writeScript(
      inDirectory("bin/kubectl.exe"),
      readFileSync(inDirectory("bin/kubectl"), "utf8").replace("\n", "\nexec "),
    );
    const preload = program.write("windows.cjs", 'Object.defineProperty(process, "platform", { value: "win32" });');
    const child = program.start(["watch"], { ...env, NODE_OPTIONS: `--require=${preload}` });
    try {
      await collectOutput(child)("Watching");
      const pid = (await kubectlPids()).trim();
      const listening = (await run(["ss", "-ltnp"])).stdout.split("\n").find((line) => line.includes(`pid=${pid},`));
      const [address] = /127\.0\.0\.1:\d+/.exec(listening ?? "") ?? [];
      expect((await fetch(`http://${address}/api/v1/nodes`)).status).toBe(404);
    } finally {
      process.kill(-Number(child.pid), "SIGINT");
    }
  });
});
