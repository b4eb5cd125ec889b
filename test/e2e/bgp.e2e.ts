/** Follows docs/bgp.md with real routers: sessions, routes, traffic and planned withdrawals. */
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import type { Lab } from "../lab/lab.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth, berthNamespace, target } from "./berth.ts";
import { ALL_NODES, BgpNetwork, documentedObjects } from "./bgp-network.ts";
import { backend, example, namespace, service } from "./manifests.ts";

const ns = "bgp";
const EXCLUDE_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";

let shared: SharedLab;
let lab: Lab;
let berth: Berth;
let network: BgpNetwork;
let addresses: readonly string[];

beforeAll(async () => {
  shared = await withLab();
  lab = shared.lab;
  berth = new Berth(lab);
  network = new BgpNetwork(berth);
  await berth.install();
  await network.start();
  const annotations = { "berth.dev/pool": "routed" };
  await berth.apply(
    namespace(ns),
    backend("web", ["n3"], ns),
    service("web", { namespace: ns, annotations, families: "RequireDualStack" }),
  );
  await berth.rollout("web", ns);
  addresses = await berth.addresses("web", 2, ns);
}, 600_000);

afterAll(async () => {
  await berth.kubectl("label", "node", "n2", `${EXCLUDE_LABEL}-`);
  await berth.deleteNamespace(ns);
  await network.stop();
  await shared.release();
}, 240_000);

test("the example file has the page's objects", () => {
  expect(example("bgp")).toEqual(documentedObjects());
});

test("every node has a session with each router, and kubectl shows it", async () => {
  for (const name of ["router", "bird"]) await network.untilPeerStatus(name, { sessions: "3/3" });
  const table = await berth.kubectl("get", "bgppeers");
  expect(table).toMatch(/^router +64500 +10\.99\.0\.1 +3\/3 +True +Established +\w+$/m);
  expect(table).toMatch(/^bird +64500 +10\.99\.0\.102 +3\/3 +True /m);
});

test("all nodes are next hops in both families, and each carries traffic", async () => {
  await network.untilNextHops(addresses, ALL_NODES);
  for (const address of addresses) {
    await berth.waitUntilReachable("remote", target(address));
    const client = lab.connect("remote", target(address));
    await client.untilOk(100);
    const { failed, seenClients } = await client.finish();
    expect(failed).toBe(0);
    // kube-proxy masquerades, so the only pod sees one source address for each node.
    expect(Object.keys(seenClients)).toHaveLength(ALL_NODES.length);
  }
  expect(await berth.kubectl("get", "virtualips", "-o", "wide")).toContain("n1, n2, n3");
});

test("the exclude label withdraws a node's routes without losing a new connection or a session", async () => {
  await network.expectNoConnectionLost(addresses, async () => {
    await berth.kubectl("label", "node", "n2", `${EXCLUDE_LABEL}=`);
    await network.untilNextHops(addresses, ["n1", "n3"]);
    await berth.kubectl("label", "node", "n2", `${EXCLUDE_LABEL}-`);
    await network.untilNextHops(addresses, ALL_NODES);
  });
  expect(network.sessionDrops).toEqual([0, 0]);
});

test("a deleted speaker withdraws its routes without losing a new connection", async () => {
  await network.expectNoConnectionLost(addresses, async () => {
    await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn("n2"), "--wait=false");
    await network.untilNextHops(addresses, ["n1", "n3"]);
    await network.untilNextHops(addresses, ALL_NODES, 60_000);
  });
  await berth.ready();
});

test("a deleted Service keeps its VirtualIPs until the last node has withdrawn its routes", async () => {
  const remaining = async () => (await berth.vips()).filter(({ spec }) => addresses.includes(spec.address));
  const speaker = { node: "n1", pod: await berth.speakerOn("n1") };
  await lab.freeze(speaker);
  try {
    await berth.kubectl("-n", ns, "delete", "service", "web");
    await network.untilNextHops(addresses, ["n1"]);
    // Give the controller time to release the addresses too early.
    await new Promise((resolve) => setTimeout(resolve, 1_500));
    expect(await remaining()).toHaveLength(2);
  } finally {
    await lab.thaw(speaker);
  }
  await network.untilNextHops(addresses, []);
  await lab.waitFor("the VirtualIPs to be deleted", async () => ((await remaining()).length === 0 ? true : undefined));
});
