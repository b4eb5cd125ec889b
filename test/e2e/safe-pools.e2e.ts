/** Pools that overlap what the cluster or its network uses, with the real API server, routes and probes. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, test } from "@jest/globals";
import { berthNamespace } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const CONTROLLER = ["-n", berthNamespace, "deployment/berth-controller"];

const { lab, berth, tenant, onCleanUp } = useTenant("safe-pools");

beforeAll(() => tenant.deployBackends(), 600_000);

onCleanUp(async () => {
  await berth.kubectl("set", "env", ...CONTROLLER, "BERTH_PROBE_FREE_ADDRESSES-");
  await berth.install();
});

async function withAddresses(host: string, addresses: readonly string[], run: () => Promise<void>): Promise<void> {
  for (const address of addresses) await lab.exec(host, ["ip", "address", "add", `${address}/24`, "dev", "eth0"]);
  try {
    await run();
  } finally {
    for (const address of addresses) await lab.exec(host, ["ip", "address", "del", `${address}/24`, "dev", "eth0"]);
  }
}

test("a pool that holds only a node's address is never Ready", async () => {
  await berth.apply(manualPool("node", [lab.node("n1").ipv4]));
  const waited = await lab.kubectl(["wait", "ippool/node", "--for=condition=Ready", "--timeout=3s"]);
  expect(waited.stderr).toContain("timed out");
  await tenant.waitForPoolCondition("node", "Ready", "Empty");
});

test("a pool in the Service CIDR allocates nothing", async () => {
  await berth.apply(manualPool("services", ["10.96.0.1"]), tenant.serviceManifest("ingress", "services"));
  await tenant.waitForPoolCondition("services", "Ready", "ServiceCIDROverlap");
  expect(await tenant.waitForReason("ingress", "PoolExhausted")).toContain("ServiceCIDR kubernetes");
});

test("a waiting Service does not get the gateway", async () => {
  await berth.apply(tenant.serviceManifest("routed", "router"), manualPool("router", ["10.99.0.1", "10.99.0.130"]));
  expect(await tenant.address("routed")).toBe("10.99.0.130");
  await tenant.waitForPoolCondition("router", "Ready", "10.99.0.1 (a gateway of node n1)");
});

test("a Service gets a free address beside a host that has the pool's first four", async () => {
  await withAddresses("c2", ["10.99.0.60", "10.99.0.61", "10.99.0.62", "10.99.0.63"], async () => {
    await berth.apply(manualPool("twice", ["10.99.0.60-10.99.0.79"]), tenant.serviceManifest("second", "twice"));
    await lab.waitUntil("the first free address", async () => (await tenant.address("second")) === "10.99.0.64");
    await berth.expectReachable("10.99.0.64");
  });
});

test("a node without a pod that takes the address is a conflict under policy Local", async () => {
  await berth.apply(
    manualPool("local", ["10.99.0.120"]),
    tenant.serviceManifest("local", "local", { policy: "Local" }),
  );
  await berth.holder(await tenant.address("local"));
  await withAddresses("n1", ["10.99.0.120"], async () => {
    await berth.kubectl("wait", "virtualip/10.99.0.120", "--for=condition=Conflict", "--timeout=30s");
    const event = await lab.waitFor(
      "the event",
      async () => (await berth.events("local", "AnsweredByKernel", tenant.ns))[0],
    );
    expect(event.message).toMatch(/^n1 also replies/);
  });
});

test("a controller that may not read ServiceCIDRs works, and still avoids ClusterIPs", async () => {
  const path = "/apis/rbac.authorization.k8s.io/v1/clusterroles/berth-controller";
  const role = await lab.get<{ rules: readonly { resources: readonly string[] }[] }>(path);
  const rules = role.rules.filter(({ resources }) => !resources.includes("servicecidrs"));
  await tenant.patch("clusterrole", "berth-controller", { rules });
  await berth.kubectl("rollout", "restart", ...CONTROLLER);
  await berth.ready();
  await berth.apply(manualPool("services", ["10.96.0.1"]), tenant.serviceManifest("ingress", "services"));
  await tenant.waitForPoolCondition("services", "Ready", "10.96.0.1 (the ClusterIP of Service default/kubernetes)");
  expect(await berth.ingress("ingress", tenant.ns)).toEqual([]);
}, 180_000);

test("with probing turned off, only assigned addresses are probed", async () => {
  await berth.kubectl("set", "env", ...CONTROLLER, "BERTH_PROBE_FREE_ADDRESSES=false");
  await berth.ready();
  const path = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases/berth-controller`;
  await lab.waitUntil("a new leader", async () => {
    const { metadata } = await lab.get<{ metadata: { annotations: Record<string, string> } }>(path);
    return metadata.annotations["berth.dev/next-addresses"] === "[]";
  });
  const capture = await lab.capture("c1%eth0", "arp");
  try {
    await berth.apply(manualPool("quiet", ["10.99.0.140-10.99.0.149"]), tenant.serviceManifest("quiet", "quiet"));
    await berth.expectReachable(await tenant.address("quiet"));
    // Probes would start with the next renewal of the controller's Lease, within two seconds.
    await sleep(4_000);
  } finally {
    await capture.stop();
  }
  const probed = capture.decoded.flatMap(({ arp }) => arp?.targetIp.match(/^10\.99\.0\.14\d$/)?.[0] ?? []);
  expect([...new Set(probed)]).toEqual(["10.99.0.140"]);
}, 180_000);
