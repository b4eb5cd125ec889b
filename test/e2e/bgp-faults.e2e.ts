/** Tests BGP with real routers under failures, mistakes, edits, updates and a rollback. */

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { DRAINED_ANNOTATION } from "../../lib/model/node.ts";
import { root } from "../../scripts/image/names.ts";
import { runOrThrow } from "../lab/host/run.ts";
import { remoteClient } from "../lab/network/remote-segment.ts";
import { type Release, releasedBerth } from "../lab/toolchain/released.ts";
import { berthNamespace, target } from "./berth.ts";
import { ALL_NODES, useBgpNetwork } from "./bgp-network.ts";
import { useTenant } from "./fixture.ts";
import { backend, manualPool, service } from "./manifests.ts";
import { expectNoFailedConnections } from "./undisturbed.ts";

const ns = "bgp-faults";
const routed = { namespace: ns, annotations: { "berth.dev/pool": "routed" }, families: "RequireDualStack" } as const;
/**
 * Addresses in the nodes' subnet, for which a speaker could reply to ARP. Each has a pool and a Service of this name.
 */
const ON_LINK = { changing: "10.99.0.230", layer2: "10.99.0.231" } as const;

const fixture = useTenant(ns);
const { lab, berth, tenant, onCleanUp } = fixture;
const network = useBgpNetwork(fixture);
let released: Release;
let addresses: readonly string[];

beforeAll(async () => {
  released = await releasedBerth("462cd09");
  await berth.apply(
    backend("web", ["n3"], ns),
    service("web", routed),
    ...Object.entries(ON_LINK).flatMap(([name, address]) => [
      manualPool(name, [`${address}/32`]),
      service(name, { namespace: ns, app: "web", annotations: { "berth.dev/pool": name } }),
    ]),
  );
  await berth.rollout("web", ns);
  addresses = await tenant.addresses("web", 2);
  await network.untilNextHops(addresses, ALL_NODES);
}, 1_500_000);

onCleanUp(() => berth.install());

function annotateNodes(nodes: readonly string[], annotation: string): Promise<string> {
  return berth.kubectl("annotate", "node", ...nodes, annotation);
}

test("with Local, only nodes with a ready pod announce, and pods see the client's address", async () => {
  await berth.apply(backend("local", ["n2", "n3"], ns), service("local", { ...routed, policy: "Local" }));
  const local = await tenant.addresses("local", 2);
  await network.untilNextHops(local, ["n2", "n3"]);
  for (const address of local) {
    await berth.waitUntilReachable("remote", target(address), { paths: 2 });
    const client = lab.connect("remote", target(address));
    await client.untilOk(60);
    const summary = await client.finish();
    expectNoFailedConnections(summary);
    const { nodes, seenClients } = summary;
    expect(Object.keys(nodes)).toEqual(["n2", "n3"]);
    expect(Object.keys(seenClients)).toEqual([address.includes(":") ? remoteClient.ipv6 : remoteClient.ipv4]);
  }
  await berth.kubectl("-n", ns, "scale", "deployment/local", "--replicas=0");
  await network.untilNextHops(local, []);
  await berth.kubectl("-n", ns, "delete", "service/local");
});

test("drained nodes withdraw, unless all nodes are drained", async () => {
  try {
    await annotateNodes(["n1", "n2"], `${DRAINED_ANNOTATION}=`);
    await network.untilNextHops(addresses, ["n3"]);
    await annotateNodes(["n3"], `${DRAINED_ANNOTATION}=`);
    await network.untilNextHops(addresses, ALL_NODES);
    for (const address of addresses) await berth.waitUntilReachable("remote", target(address));
  } finally {
    await annotateNodes(ALL_NODES, `${DRAINED_ANNOTATION}-`);
  }
  await network.untilNextHops(addresses, ALL_NODES);
});

test.each([
  [{ addresses: ["10.99.0.1/24"] }, /spec\.addresses\[0\].*10\.99\.0\.1\/24/],
  [{ holdSeconds: 1 }, /spec\.holdSeconds: Invalid value: 1/],
])("the invalid BGPPeer %j is refused with field and value, and the sessions stay", async (spec, message) => {
  const drops = network.sessionDrops;
  await expect(berth.patchSpec("bgpp/router", spec)).rejects.toThrow(message);
  await network.untilPeerStatus("router", { sessions: "3/3" });
  expect(network.sessionDrops).toEqual(drops);
});

test("with `peers: []`, the Service keeps its addresses and no node announces them", async () => {
  const drops = network.sessionDrops;
  await berth.patchSpec("ippool/routed", { bgp: { peers: [] } });
  await network.untilNextHops(addresses, []);
  expect(await tenant.addresses("web", 2)).toEqual(addresses);
  await berth.patchSpec("ippool/routed", { bgp: { peers: null } });
  await network.untilNextHops(addresses, ALL_NODES);
  expect(network.sessionDrops).toEqual(drops);
});

test("a pool changes from layer 2 to both modes, and then to BGP only", async () => {
  const address = ON_LINK.changing;
  await berth.holder(address);
  await network.untilNextHops([address], []);
  await berth.patchSpec("ippool/changing", { l2: {}, bgp: {} });
  await network.untilNextHops([address], ALL_NODES);
  expect(await berth.replyingMacs(address, "c1", 1)).toHaveLength(1);
  await berth.patchSpec("ippool/changing", { l2: null });
  await lab.waitUntil(
    "the holder to release the address",
    async () => !(await berth.vip(address)).status?.holder?.node,
  );
  expect(await berth.replyingMacs(address)).toEqual([]);
  await network.untilNextHops([address], ALL_NODES);
  await berth.waitUntilReachable("remote", target(address));
});

test("a rolling restart of the speakers changes no route, and open streams survive", async () => {
  const clients = addresses.flatMap((address) => [
    lab.connect("remote", target(address), { everyMs: 50 }),
    lab.connect("remote", target(address, 9000), { mode: "stream", everyMs: 100 }),
  ]);
  for (const client of clients) await client.untilOk(10);
  const drops = network.sessionDrops;
  await network.expectNoRouteChange(addresses, async () => {
    await berth.restartSpeakers();
    // The routers drop what a new speaker has not announced again after the default restartSeconds at the latest.
    await sleep(16_000);
  });
  const summaries = await Promise.all(clients.map((client) => client.finish()));
  expect(summaries.map(({ errors }) => errors)).toEqual([{}, {}, {}, {}]);
  expect(summaries.flatMap(({ connections }) => connections ?? [])).toEqual([1, 1]);
  expect(network.sessionDrops).toEqual(drops.map((count) => count + ALL_NODES.length));
}, 240_000);

test("after a pulled cable, the hold time ends the node's routes, without waiting for graceful restart", async () => {
  await lab.pullCable("n2");
  try {
    // The hold time is 9 s. Graceful restart would add 15 s.
    await network.untilNextHops(addresses, ["n1", "n3"], 12_000);
    for (const address of addresses) await berth.waitUntilReachable("remote", target(address));
  } finally {
    await lab.plugCable("n2");
  }
  await network.untilNextHops(addresses, ALL_NODES, 60_000);
});

test.each([
  ["router", { asn: 64999 }, /64500.*64999|64999.*64500/],
  ["bird", { localASN: 64999 }, /64999/],
])(
  "BGPPeer %s with the wrong %j says so, resets one node only, and recovers after the fix",
  async (name, spec, message) => {
    await berth.patchSpec(`bgpp/${name}`, spec);
    const down = [{ reason: "WrongASN", message: expect.stringMatching(message) }];
    await network.untilPeerStatus(name, { sessions: "2/3", downSessions: down });
    expect(await berth.kubectl("get", "bgpp", name, "-o", "wide")).toMatch(message);
    await berth.patchSpec(`bgpp/${name}`, { asn: 64500, localASN: 64512 });
    await network.untilNextHops(addresses, ALL_NODES, 60_000);
  },
);

test("a BGPPeer reports a host without BGP, and without addresses it peers with the default gateway", async () => {
  await berth.patchSpec("bgpp/router", { addresses: [lab.host("c1").ipv4] });
  await network.untilPeerStatus("router", { sessions: "2/3", downSessions: [{ reason: "Refused" }] });
  await berth.patchSpec("bgpp/router", { addresses: null });
  await network.untilPeerStatus("router", { sessions: "3/3" });
  await network.untilNextHops(addresses, ALL_NODES);
});

describe("going back to the last version without BGP", () => {
  async function expectOnlyLayer2Announced(): Promise<void> {
    await berth.holder(ON_LINK.layer2);
    expect(await berth.replyingMacs(ON_LINK.layer2, "c1", 1)).toHaveLength(1);
    expect(await berth.replyingMacs(ON_LINK.changing)).toEqual([]);
    expect(await tenant.address("changing")).toBe(ON_LINK.changing);
  }

  /** Runs a change, during which no node may send ARP for the BGP-only address. */
  async function expectNoArp(change: () => Promise<void>): Promise<void> {
    const capture = await lab.capture("switch", "arp");
    await change();
    await berth.ready();
    await expectOnlyLayer2Announced();
    expect((await capture.stop()).filter(({ arp }) => arp?.senderIp === ON_LINK.changing)).toEqual([]);
  }

  test("its speakers never announce a BGP-only address by ARP under the current controller", async () => {
    await lab.loadImage(released.archivePath);
    await expectNoArp(async () => {
      await berth.kubectl("apply", "-f", released.manifestPath, "-l", "app.kubernetes.io/component=speaker");
    });
    await network.untilNextHops([ON_LINK.changing, ...addresses], []);
  }, 240_000);

  test("after the documented step, they do not under its controller either", async () => {
    await expectNoArp(async () => {
      const [step = "false"] =
        /^kubectl patch ippool routed .*/m.exec(readFileSync(`${root}/CHANGELOG.md`, "utf8")) ?? [];
      await runOrThrow(["sh", "-ec", step.replace("routed", "changing")]);
      await lab.apply(released.manifestPath);
      await berth.kubectl("-n", berthNamespace, "rollout", "status", "deployment/berth-controller");
      // An allocation shows that the earlier controller has become the leader.
      await berth.apply(service("later", { ...routed, app: "web" }));
      await berth.addresses("later", 2, ns, 60_000);
    });
  }, 240_000);
});
