/** Gives the Service default/kubernetes an address with the commands from docs/examples.md. The tests run in order. */
import { beforeAll, expect, test } from "@jest/globals";
import type { Output } from "../lab/host/run.ts";
import { useBerth } from "./fixture.ts";
import { pool } from "./manifests.ts";
import { documentedSteps } from "./migration-steps.ts";

/** The address on the page, in the lab's subnet. */
const ADDRESS = "10.99.0.220";
const [expose, readVersion, undo] = documentedSteps("Give the API server an address", "examples.md").commands;

const { lab, berth, onCleanUp } = useBerth();
let original: unknown;

beforeAll(async () => {
  original = await readService();
  await berth.apply(pool("default", ["10.99.0.200-10.99.0.220"]));
}, 600_000);

// Every later test needs this Service, so the clean-up does not rely on the page's commands.
onCleanUp(async () => {
  await lab.startControlPlane();
  const patch = { metadata: { annotations: { "berth.dev/ips": null } }, spec: { type: "ClusterIP" } };
  await berth.kubectl("-n", "default", "patch", "service", "kubernetes", "-p", JSON.stringify(patch));
  await berth.untilReleased(ADDRESS);
});

/** Returns the Service without the fields that change with every write. */
async function readService(): Promise<unknown> {
  const json = await berth.kubectl("-n", "default", "get", "service", "kubernetes", "-o", "json");
  return JSON.parse(json, (key, value) => (key === "resourceVersion" ? undefined : value));
}

/** Runs a block of the page's commands on a client outside the cluster. */
function runOnClient(commands: readonly string[] = []): Promise<Output> {
  if (commands.length === 0) throw new Error("docs/examples.md lacks a block of commands");
  return lab.exec("c1", ["sh", "-ec", commands.join("\n")], { timeoutMs: 10_000 });
}

/** Waits until the page's command reads the API server's version through the address. */
async function expectServed(timeoutMs = 30_000): Promise<void> {
  const version = await lab.get<object>("/version");
  const check = async () => {
    const output = await runOnClient(readVersion);
    expect(output).toMatchObject({ code: 0 });
    expect(JSON.parse(output.stdout)).toEqual(version);
  };
  await lab.eventually(`the API server to respond at ${ADDRESS}`, check, { timeoutMs, everyMs: 500 });
}

test("a client reads /version through the address, and no NodePort is opened", async () => {
  expect(await runOnClient(expose)).toMatchObject({ code: 0, stderr: "" });
  expect(await berth.address("kubernetes")).toBe(ADDRESS);
  const holder = await berth.holder(ADDRESS);
  await expectServed();
  expect(await berth.replyingMacs(ADDRESS)).toEqual([lab.node(holder).mac]);
  expect(JSON.stringify(await readService())).not.toContain('"nodePort"');
}, 120_000);

test("the certificate is rejected without --tls-server-name", async () => {
  const output = await runOnClient(readVersion?.map((command) => command.replace(/ --tls-server-name=\S+/, "")));
  expect(output).toMatchObject({ code: 1, stderr: expect.stringContaining(`not ${ADDRESS}`) });
}, 30_000);

test("explain and doctor find no fault in a Service without pods", async () => {
  const explain = await berth.cli("c1", ["explain", "-n", "default", "svc/kubernetes"]);
  expect(explain).toMatchObject({ code: 0, stdout: expect.stringContaining("No problems found") });
  expect(explain.stdout).toMatch(/✓ Port 443\/TCP +→ targetPort 6443 → endpoint port 6443\n/);
  expect(explain.stdout).toMatch(/✓ Endpoints +IPv4: ready/);
  const doctor = await berth.cli("c1", ["doctor"]);
  expect(doctor).toMatchObject({ code: 0 });
  expect(doctor.stdout.split("\n").filter((line) => line.includes("default/kubernetes"))).toEqual([
    `✓ default/kubernetes: ${ADDRESS} port 443 accepted a connection from this machine`,
  ]);
}, 120_000);

test("another node takes over when the holder's cable is pulled", async () => {
  const before = await berth.holder(ADDRESS);
  await lab.pullCable(before);
  try {
    const after = await berth.holder(ADDRESS, (node) => node !== before);
    await expectServed();
    expect(await berth.replyingMacs(ADDRESS)).toEqual([lab.node(after).mac]);
  } finally {
    await lab.plugCable(before);
  }
}, 120_000);

// An API server removes its endpoint when it stops gracefully, even if it is the last one. A crash leaves the endpoint.
test.each([
  { signal: "SIGKILL", meanwhile: "stays announced", replies: 1 },
  { signal: "SIGTERM", meanwhile: "is withdrawn", replies: 0 },
] as const)(
  "the address $meanwhile after $signal of the only API server, and works after its restart",
  async ({ signal, replies }) => {
    const before = await readService();
    await lab.stopControlPlane(signal);
    try {
      expect(await berth.replyingMacs(ADDRESS)).toHaveLength(replies);
    } finally {
      await lab.startControlPlane();
    }
    // kube-proxy backs off for up to a minute before it watches the endpoints again.
    await expectServed(90_000);
    // The client may have used its ARP cache, and each speaker reconnects only when its node's kube-proxy does.
    await berth.untilLeasesRenewed(Date.now());
    await lab.eventually("the holder to reply to ARP requests", async () => {
      expect(await berth.replyingMacs(ADDRESS)).toEqual([lab.node(await berth.holder(ADDRESS)).mac]);
    });
    expect(await readService()).toEqual(before);
  },
  180_000,
);

test("the undo commands restore the Service and release the address", async () => {
  expect(await runOnClient(undo)).toMatchObject({ code: 0, stderr: "" });
  await berth.untilReleased(ADDRESS);
  await lab.eventually("the original Service", async () => expect(await readService()).toEqual(original));
  expect(await berth.replyingMacs(ADDRESS)).toEqual([]);
}, 120_000);
