/** Tests the output of `kubectl berth` on a real cluster, both healthy and with six common faults. */
import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { beforeAll, expect, test } from "@jest/globals";
import type { Status } from "../../controller/view/status.ts";
import { CliRunner } from "../cli/program.ts";
import { failuresOf } from "../lab/network/spawned.ts";
import { sourceDir } from "../lab/paths.ts";
import { berthNamespace, target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool, pool } from "./manifests.ts";

const ns = "cli";
/** The commands of the last run with what they printed, for people to read. */
const transcript = `${sourceDir}../../build/cli-transcript.txt`;

/** Named like a k3s ServiceLB DaemonSet. No node runs it. */
const SERVICE_LB = {
  apiVersion: "apps/v1",
  kind: "DaemonSet",
  metadata: { name: "svclb-web", namespace: "kube-system" },
  spec: {
    selector: { matchLabels: { app: "svclb" } },
    template: {
      metadata: { labels: { app: "svclb" } },
      spec: { nodeSelector: { no: "node" }, containers: [{ name: "none", image: "none" }] },
    },
  },
};

const { lab, berth, tenant } = useTenant(ns);

beforeAll(async () => {
  mkdirSync(dirname(transcript), { recursive: true });
  writeFileSync(transcript, "");
  await tenant.deployBackends();
}, 600_000);

/** Returns the command's output, preceded by the exit code if that is not 0. */
async function run(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await berth.cli("cp", ["-n", ns, ...args]);
  const head = `# ${expect.getState().currentTestName}\n$ kubectl berth ${args.join(" ")}`;
  appendFileSync(transcript, `${head}\n${stdout}${stderr}(exit code ${code})\n\n`);
  return `${code === 0 ? "" : code}${stdout}${stderr}`;
}

/** Returns the remedy that `explain` suggests. */
const advice = async (subject: string): Promise<string> => (await run("explain", subject)).split("\n→ ")[1] ?? "";

test("explains a Service with no pool, with a full pool, and with a request outside all pools", async () => {
  await berth.apply(tenant.serviceManifest("none"));
  await tenant.waitForReason("none", "NoPool");
  expect(await advice("svc/none")).toContain("No IPPool found. Create one");
  await berth.apply(manualPool("small", ["10.99.0.40/32"]), tenant.serviceManifest("first", "small"));
  await tenant.address("first");
  await berth.apply(
    tenant.serviceManifest("second", "small"),
    tenant.serviceManifest("outside", undefined, { annotations: { "berth.dev/ips": "10.99.77.7" } }),
  );
  await tenant.waitForReason("second", "PoolExhausted");
  await tenant.waitForReason("outside", "AddressNotInPool");
  expect(await advice("svc/second")).toContain('IPPool "small" has no free IPv4 addresses');
  expect(await advice("svc/outside")).toContain("10.99.77.7 is not in any IPPool");
}, 120_000);

test("shows the announcing node of a working Service, and the cluster overview", async () => {
  const address = await tenant.address("first");
  const node = await berth.holder(address);
  const text = await run("explain", "first");
  expect(text).toContain(`announced by ${node} on eth0 (MAC ${lab.node(node).mac})`);
  expect(text).toContain("→ No problems found");
  expect(text).toContain(`To test from a machine on the same network, run: curl http://${address}:80`);
  const status = JSON.parse(await run("status", "-o", "json")) as Status;
  expect(status.addresses).toContainEqual(expect.objectContaining({ address, node, services: `${ns}/first` }));
  expect(status.nodes.map(({ speaker }) => speaker)).toEqual(lab.nodes.map(() => "runs"));
  expect(status.problems).toHaveLength(3);
  expect(await run("status")).toMatch(new RegExp(`^<pending> +${ns}/second +PoolExhausted`, "m"));
}, 60_000);

test("runs in the controller's pod for read commands, and says where to run those that its account may not", async () => {
  const inPod = async (...args: readonly string[]): Promise<string> => {
    const at = ["-n", berthNamespace, "exec", "deploy/berth-controller", "--", "kubectl-berth", "-n", ns];
    const { code, stdout, stderr } = await lab.kubectl([...at, ...args]);
    return `${code || ""}${stdout}${stderr}`;
  };
  const status = JSON.parse(await inPod("status", "-o", "json")) as Status;
  expect(status.nodes.map(({ speaker }) => speaker)).toEqual(lab.nodes.map(() => "runs"));
  expect(await inPod("explain", "first")).toContain("→ No problems found");
  const found = await inPod("doctor");
  for (const { name } of lab.nodes) expect(found).toContain(`✓ Node ${name}: the speaker reports no problems`);
  const refused = /^1error: permission denied .* Run kubectl berth on your own machine/;
  for (const args of [["drain", "n1"], ["undrain", "n1"], ["pin"]]) expect(await inPod(...args)).toMatch(refused);
  const from = await berth.holder(await tenant.address("first"));
  const to = lab.nodes.map(({ name }) => name).find((name) => name !== from) ?? "";
  expect(await inPod("move", "first", "--to", to)).toContain(`: ${from} → ${to}`);
}, 60_000);

test("completes kubectl arguments with objects from the cluster", async () => {
  const program = await CliRunner.build();
  try {
    symlinkSync("kubectl-berth", join(program.directory, "kubectl_complete-berth"));
    const path = [program.directory, dirname(process.execPath), process.env["PATH"]].join(delimiter);
    const env = { HOME: program.directory, KUBECONFIG: lab.kubeconfigPath, PATH: path };
    const offered = (...words: readonly string[]): string =>
      execFileSync(lab.kubectlPath, ["__complete", "berth", ...words], { env, encoding: "utf8", stdio: "pipe" });
    expect(offered("drain", "")).toBe(`${lab.nodes.map(({ name }) => `${name}\n`).join("")}:4\n`);
    expect(offered("-n", ns, "explain", "svc/f")).toBe(`svc/first\t${await tenant.address("first")}\n:4\n`);
  } finally {
    await program.remove();
  }
}, 60_000);

test("moves an address and drains a node under traffic without losing a connection", async () => {
  const address = await tenant.address("first");
  await berth.waitUntilReachable("c1", target(address));
  const from = await berth.holder(address);
  const [to = "", last = ""] = lab.nodes.map(({ name }) => name).filter((name) => name !== from);
  const client = lab.connect("c1", target(address), { everyMs: 20 });
  expect(await run("move", "first", "--to", to)).toBe(`${address}: ${from} → ${to}\n`);
  expect((await berth.vip(address)).status?.holder).toMatchObject({ node: to, reason: "hand-over-asked" });
  expect(await run("drain", to)).toBe(`node/${to} drained\n`);
  expect((await berth.vip(address)).status?.holder).toMatchObject({ reason: "hand-over-drained" });
  expect(await run("status")).toMatch(new RegExp(`^${to} +runs +0 .*drained`, "m"));
  expect(await run("undrain", to)).toContain(`node/${to} undrained`);
  expect(failuresOf(await client.finish()).lost).toEqual({});
  expect(await run("move", "first", "--to", "n9")).toContain(
    `node "n9" not found. Available: ${[from, to, last].sort().join(", ")}`,
  );
}, 60_000);

test("doctor passes on a healthy cluster and reaches its address", async () => {
  await tenant.remove("none", "second", "outside");
  const text = await lab.waitFor("doctor to find no problems", async () => {
    const found = await run("doctor");
    return found.startsWith("✓") ? found : undefined;
  });
  expect(text).toContain("port 80 accepted a connection from this machine");
  expect(await run("status")).toContain("✓ No problems found");
}, 90_000);

test("doctor finds exactly the three injected faults", async () => {
  await berth.apply(pool("far", ["192.168.77.0/28"]));
  const config = "--from-literal=config.conf=mode: ipvs";
  await berth.kubectl("-n", "kube-system", "create", "configmap", "kube-proxy", config);
  await berth.apply(SERVICE_LB);
  try {
    const text = await run("doctor");
    expect(text.startsWith("3")).toBe(true);
    expect(text.match(/✗ .*/g)).toHaveLength(3);
    expect(text).toContain("✗ IPPool far: no node has an interface for 192.168.77.0-192.168.77.15");
    expect(text).toContain("Set ipvs.strictARP to true");
    expect(text).toContain("--disable=servicelb");
    for (const { name } of lab.nodes) expect(text).toContain(`✓ Node ${name}: the speaker reports no problems`);
  } finally {
    await berth.kubectl("-n", "kube-system", "delete", "configmap", "kube-proxy");
    await berth.kubectl("-n", "kube-system", "delete", "daemonset", "svclb-web");
    await berth.kubectl("delete", "ippool", "far");
  }
}, 60_000);

test("explains a Service whose pods are gone", async () => {
  await berth.kubectl("-n", ns, "scale", "deployment/web", "--replicas=0");
  await lab.waitUntil("explain to name the pods", async () =>
    (await advice("first")).includes("No pod matches the selector app=web"),
  );
  await tenant.deploy("web", ["n2"]);
}, 60_000);

test("explains nodes that the pool excludes, and an address that a foreign host uses", async () => {
  const address = await tenant.address("first");
  await berth.apply(manualPool("small", ["10.99.0.40/32"], { l2: { nodeSelector: { matchLabels: { no: "node" } } } }));
  await lab.waitUntil("explain to name the selector", async () =>
    (await advice("first")).includes("does not match the pool's nodeSelector"),
  );
  await berth.apply(manualPool("small", ["10.99.0.40/32"]));
  await berth.holder(address);
  await lab.exec("c2", ["ip", "address", "add", `${address}/32`, "dev", "eth0"]);
  try {
    await lab.exec("c2", ["arping", "-U", "-c", "2", "-S", address, "-i", "eth0", address]);
    await lab.waitUntil("explain to name the host", async () =>
      (await advice("first")).includes("a host outside the cluster, replies for"),
    );
  } finally {
    await lab.exec("c2", ["ip", "address", "del", `${address}/32`, "dev", "eth0"]);
  }
}, 90_000);
