/**
 * `make demo` without root, capabilities or Go. It runs in a copy of the clone with a copy of Kubernetes, because the
 * originals may be in a home directory that only root can enter.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { basename, dirname, join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "@jest/globals";
import { root } from "../../scripts/image/names.ts";
import { eventually, findProgram, runOrThrow, writeScript } from "../lab/host/run.ts";
import { Spawned } from "../lab/network/spawned.ts";
import { cacheDir } from "../lab/paths.ts";
import { officialDirectory, sums } from "../lab/toolchain/official.ts";
import { prepareKubernetes, progressLogger } from "../lab/toolchain/toolchain.ts";

const TIMEOUT_MS = 300_000;
const WITHOUT_CAPABILITIES = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"];
const AS_NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];
const SERVICE_WITH_ADDRESS = /EXTERNAL-IP.*\nhello +LoadBalancer +\S+ +10\.99\.0\.2\d\d /;

const home = mkdtempSync("/tmp/berth-demo-test-");
/** An ordinary user's, without the sbin directories. */
const path = `${home}/bin:/usr/bin:/bin`;
const UNDER_APPARMOR = [...AS_NOBODY, "env", `PATH=${home}/apparmor:${path}`];
/** Occupy the ports of k3s and of Berth's controller, unless they are in use already. */
const servers = [2379, 2380, 6443, 7472].map((port) =>
  createServer((socket) => socket.destroy())
    .on("error", () => {})
    .listen(port, "127.0.0.1"),
);

beforeAll(async () => {
  const { cluster } = await prepareKubernetes(progressLogger("demo"));
  const cache = cacheDir({ XDG_CACHE_HOME: home });
  for (const directory of [cache, join(home, "clone"), join(home, "tmp")]) mkdirSync(directory, { recursive: true });
  const copy = (...paths: string[]) => runOrThrow(["cp", "-a", ...paths], { timeoutMs: TIMEOUT_MS });
  const [archive = ""] = Object.keys(sums);
  await copy(dirname(cluster), join(cache, basename(officialDirectory(dirname(archive)))));
  const sources = readdirSync(root).filter((name) => ![".git", "build", "dist"].includes(name));
  await copy(...sources.map((name) => join(root, name)), join(home, "clone"));
  writeScript(join(home, "bin/go"), "#!/bin/sh\nexit 127\n");
  // As on Ubuntu 24.04, unshare succeeds, but its command has no capabilities.
  writeScript(
    join(home, "apparmor/unshare"),
    `#!/bin/sh
    while [ "\${1#--}" != "$1" ]; do flags="$flags $1"; shift; done
    exec ${findProgram("unshare")} $flags ${WITHOUT_CAPABILITIES.join(" ")} "$@"\n`,
  );
}, 3_600_000);

afterAll(() => {
  for (const server of servers) server.close();
  rmSync(home, { recursive: true });
});

/** Starts make in its own process group, as a shell does. */
function make(user: readonly string[], ...args: readonly string[]): Spawned {
  const variables = [`HOME=${home}`, `XDG_CACHE_HOME=${home}`, `TMPDIR=${home}/tmp`, `PATH=${path}`, "MAKEFLAGS="];
  const command = ["make", "-s", "-C", join(home, "clone"), "--old-file=deps", "BERTH_KUBERNETES_URL=none", ...args];
  return new Spawned(["setsid", "env", ...variables, ...user, ...command]);
}

function demoProcesses(): string[] {
  return readdirSync("/proc").filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/environ`, "utf8").includes(`HOME=${home}\0`);
    } catch {
      return false;
    }
  });
}

afterEach(async () => {
  try {
    await eventually("the demo's processes to exit", async () => expect(demoProcesses()).toEqual([]));
  } finally {
    for (const pid of demoProcesses()) process.kill(Number(pid), "SIGKILL");
  }
  expect(readdirSync(join(home, "tmp"))).toEqual([]);
  expect(readdirSync(join(home, "clone"))).not.toContain("build");
});

async function demoOutput(user: readonly string[]): Promise<string> {
  const demo = make(user, "demo");
  expect({ ...(await demo.wait()), stderr: demo.stderr }).toEqual({ code: 0, signal: null, stderr: "" });
  const output = demo.lines.join("\n");
  expect(output).toMatch(SERVICE_WITH_ADDRESS);
  return output;
}

async function expectSimulatedFailover(user: readonly string[]): Promise<void> {
  const output = await demoOutput(user);
  expect(output).toMatch(/^This demo leaves out nodes and real traffic, .* user namespaces.* CAP_SYS_ADMIN.* Go /m);
  expect(output).toMatch(/simulated: (n\d) announces .*\nsimulated: (?!\1)n\d has taken over/);
  expect(output).toMatch(/In the simulation, clients got no response for 0\.[1-9] s\.$/);
}

async function expectRealFailover(user: readonly string[], missing: string): Promise<void> {
  const output = await demoOutput(user);
  expect(output).toContain(`This demo leaves out kubelets and pods. The full demo needs ${missing}`);
  expect(output).toContain("from the web servers on n1, n2, n3");
  expect(output).toMatch(/disconnected (n\d).*\n(?!\1)n\d has taken over/);
  // Only a request that was in flight may fail.
  expect(output).toMatch(/c1 sent \d{3,} requests, and (0 failed|(\d) failed \(\2 in flight)/);
}

describe("root", () => {
  beforeAll(() => runOrThrow(["chown", "-hR", "0:0", home]));
  test("without capabilities gets the demo on loopback", () => expectSimulatedFailover(WITHOUT_CAPABILITIES));
  test("without Go gets a real failover", () => expectRealFailover([], "Go"), TIMEOUT_MS);
});

describe("an unprivileged user", () => {
  beforeAll(async () => {
    // This user must be able to download nft too.
    await runOrThrow(["sh", "-c", "rm -rf bin programs-*"], { cwd: cacheDir({ XDG_CACHE_HOME: home }) });
    await runOrThrow(["chown", "-hR", "65534:65534", home]);
  });
  test("gets a real failover", () => expectRealFailover(AS_NOBODY, "root"), TIMEOUT_MS);
  test("gets the demo on loopback if user namespaces are restricted", () => expectSimulatedFailover(UNDER_APPARMOR));

  test.each([
    ["in namespaces", AS_NOBODY],
    ["on loopback", UNDER_APPARMOR],
  ])("leaves nothing behind with Ctrl-C %s", async (_, user) => {
    const demo = make(user, "demo");
    await demo.until("the API server", ({ lines }) => lines.some((line) => line.includes("applying")), 100_000);
    expect(demoProcesses().length).toBeGreaterThan(3);
    process.kill(-demo.pid, "SIGINT");
    await demo.wait();
    expect(demo.lines.join("\n")).not.toContain("taken over");
  });

  test.each(["demo MODE=bgp", "demo MODE=dhcp", "lab-up", "bench", "conformance"])(
    "learns in one line what make %s needs",
    async (words) => {
      const target = make(AS_NOBODY, ...words.split(" "));
      expect((await target.wait()).code).toBe(2);
      expect(target.stderr).toMatch(/^.* needs root with CAP_SYS_ADMIN and CAP_NET_ADMIN, and Go .*\nmake.*\n$/);
      expect(target.lines).toEqual([]);
    },
  );
});
