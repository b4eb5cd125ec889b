/** Follows docs/bgp.md with real routers: sessions, routes, traffic and planned withdrawals. */

import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, test } from "@jest/globals";
import { EXCLUDE_LABEL } from "../../lib/model/node.ts";
import { berthNamespace, target } from "./berth.ts";
import { ALL_NODES, documentedObjects, useBgpNetwork } from "./bgp-network.ts";
import { useTenant } from "./fixture.ts";
import { example } from "./manifests.ts";

const ns = "bgp";

const fixture = useTenant(ns);
const { lab, berth, tenant, onCleanUp } = fixture;
const network = useBgpNetwork(fixture);
let addresses: readonly string[];

beforeAll(async () => {
  await berth.apply(tenant.serviceManifest("web", "routed", { families: "RequireDualStack" }));
  await tenant.deploy("web", ["n3"]);
  addresses = await tenant.addresses("web", 2);
}, 600_000);

onCleanUp(() => berth.kubectl("label", "node", "n2", `${EXCLUDE_LABEL}-`));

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
    await berth.waitUntilReachable("remote", target(address), { paths: ALL_NODES.length });
    const client = lab.connect("remote", target(address));
    await client.untilOk(100);
    const { errors, seenClients } = await client.finish();
    expect(errors).toEqual({});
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
    await sleep(1_500);
    expect(await remaining()).toHaveLength(2);
  } finally {
    await lab.thaw(speaker);
  }
  await network.untilNextHops(addresses, []);
  await berth.untilReleased(...addresses);
});
