/** Compares the shared, unranked placements with evaluating and sorting all nodes for each address. */
import { expect, test } from "@jest/globals";
import type { L2Rules } from "../../../../lib/model/selector.ts";
import type { VirtualIP } from "../../../../lib/model/virtual-ip.ts";
import { addressEndpoints } from "../../../../speaker/eligibility/endpoints.ts";
import { withParsedSubnets } from "../../../../speaker/layer2/candidates/interfaces.ts";
import {
  bestCandidates,
  type Candidate,
  type ClusterNode,
  orderCandidates,
  rankCandidates,
  rankOf,
  type SpeakerStatus,
} from "../../../../speaker/layer2/candidates/order.ts";
import { type ClusterSnapshot, listClusterNodes } from "../../../../speaker/layer2/candidates/placement.ts";
import { Placer } from "../../../../speaker/layer2/candidates/placer.ts";
import { findArpProxy } from "../../../../speaker/layer2/candidates/proxy-arp.ts";
import { rendezvousOrder } from "../../../../speaker/layer2/candidates/rendezvous.ts";
import { longTest } from "../../../long-test.ts";
import { seededRandom } from "../../../seeded-random.ts";
import { endpointsOn, macOf, nodeObject, SERVICE, virtualIP } from "../../../sim/world/objects.ts";

const NAMES = Array.from({ length: 9 }, (_, index) => `n${index + 1}`);
const SUBNETS = ["10.0.0.0/16", "10.0.0.0/24", "10.0.1.0/24", "10.0.0.128/25", "10.0.0.255/32", "fd00::/64"];
/** At and next to the subnets' boundaries. */
const ADDRESSES = [
  "9.255.255.255",
  "10.0.0.0",
  "10.0.0.1",
  "10.0.0.127",
  "10.0.0.128",
  "10.0.0.254",
  "10.0.0.255",
  "10.0.1.0",
  "10.0.2.0",
  "10.1.0.0",
  "fd00::1",
  "fd00::2",
  "fd01::1",
];
const inZone = (zone: string) => ({ matchLabels: { zone }, matchExpressions: [] });
const RULES: readonly L2Rules[] = [
  { interfaces: [], nodeSelector: undefined, preferred: [] },
  { interfaces: ["eth*"], nodeSelector: undefined, preferred: [{ weight: 1, selector: inZone("a") }] },
  { interfaces: [], nodeSelector: inZone("b"), preferred: [] },
];

function randomCluster(seed: number) {
  const random = seededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;
  const some = <T>(items: readonly T[], share: number): T[] => items.filter(() => random() < share);
  const rarely = (): boolean => random() < 0.12;
  const speaker = (name: string): SpeakerStatus => ({
    ...{ instance: name, expired: rarely(), leaving: rarely(), proxyReady: !rarely() },
    interfaces: withParsedSubnets(
      ["eth0", "eth1"].map((iface, segment) => ({
        ...{ name: iface, mac: macOf(name, segment), subnets: some(SUBNETS, 0.3), carrier: !rarely() },
        ...{ linkLocal: "", address4: "", addresses: [], proxyArp: rarely() ? (["subnets"] as const) : undefined },
      })),
    ),
    kernelOwnedAddresses: new Set(some(ADDRESSES, 0.05)),
    uplinkLost: new Set(some(["eth0"], 0.1)),
    connectivity: pick([{}, { eth0: true, eth1: true }, { eth0: false }]),
    announcesDespiteExcludeLabel: !rarely(),
  });
  const node = () =>
    nodeObject({ labels: { zone: pick(["a", "b"]) }, ready: !rarely(), excluded: rarely(), drained: rarely() });
  const others = NAMES.slice(1).map(
    (name): ClusterNode => ({
      name,
      node: rarely() ? undefined : node(),
      speaker: rarely() ? undefined : speaker(name),
    }),
  );
  const own: ClusterSnapshot = {
    ...speaker("n1"),
    ...{ node: "n1", nodes: new Map([["n1", node()]]), sameSegmentPairs: new Set(), reversePathDrops: {} },
  };
  const randomAddress = () => {
    const vip = virtualIP(pick(ADDRESSES), 1, pick(["Cluster", "Local"] as const));
    const ready = rarely() ? [] : some(NAMES, 0.4);
    return {
      vip: { ...vip, l2: pick(RULES), services: rarely() ? [] : vip.services },
      byService: new Map([[SERVICE, endpointsOn(ready, [...ready, ...some(NAMES, 0.1)])]]),
    };
  };
  return { own, others, randomAddress };
}

/** The ranking criteria as a sort key. */
function sortKey(address: string, { node, isolated, lastResort, demoted, preference }: Candidate): string {
  const position = rendezvousOrder(address, NAMES).indexOf(node);
  return [Number(isolated), lastResort, Number(demoted), 1 - preference, position].join();
}

longTest("placements equal a full evaluation of every node, in random clusters", () => {
  const reasons = new Set<string>();
  for (let seed = 1; seed <= 40; seed++) {
    const { own, others, randomAddress } = randomCluster(seed);
    const [placer, nodes] = [new Placer(own, others), listClusterNodes(own, others)];
    for (let round = 0; round < 40; round++) {
      const { vip, byService } = randomAddress();
      const placement = placer.place(vip, byService);
      const uncached = new Placer(own, others).place(vip, byService);
      if (placement === undefined) throw new Error(`no placement for ${vip.address}`);
      const { ip } = placement;
      const { ordered, excluded } = rankCandidates(
        { ...vip, ip, endpoints: addressEndpoints(vip, ip.family, byService) },
        nodes,
      );
      const isOdd = ({ node }: Candidate): boolean => NAMES.indexOf(node) % 2 === 0;
      expect({
        ordered: orderCandidates(placement),
        best: bestCandidates(placement, 2, isOdd),
        ranks: NAMES.map((name) => rankOf(placement, name, isOdd)),
        excluded: placement.excluded(),
        reasons: NAMES.map(placement.exclusionOf),
        own: [placement.eligibility, placement.isReporter, placement.kernelAnsweringNodes, placement.arpProxy],
      }).toEqual({
        ordered: ordered.toSorted((left, right) => (sortKey(vip.address, left) < sortKey(vip.address, right) ? -1 : 1)),
        best: ordered.filter(isOdd).slice(0, 2),
        ranks: NAMES.map((name) => ordered.filter(isOdd).findIndex(({ node }) => node === name)),
        excluded,
        reasons: NAMES.map((name) => excluded.find(({ node }) => node === name)?.reason),
        own: [
          uncached?.eligibility,
          uncached?.isReporter,
          uncached?.kernelAnsweringNodes,
          findArpProxy(ip, vip.l2.interfaces, "n1", nodes),
        ],
      });
      for (const { reason } of excluded) reasons.add(reason);
    }
  }
  expect([...reasons]).toEqual(
    expect.arrayContaining(["answered-by-kernel", "no-service", "no-endpoint", "no-local-endpoint", "no-interface"]),
  );
});

test("addresses with the same rules and subnets share their candidates", () => {
  const { own, others } = randomCluster(1);
  const placer = new Placer(own, others);
  const place = (vip: VirtualIP) => placer.place(vip, new Map([[SERVICE, endpointsOn(NAMES)]]));
  const [first, second] = [place(virtualIP("10.0.5.1", 1)), place(virtualIP("10.0.6.1", 1))];
  expect(first?.candidates.size).toBeGreaterThan(0);
  expect(second?.candidates).toBe(first?.candidates);
});

test("the first live node by rendezvous hashing reports an address without candidates", () => {
  const { own } = randomCluster(1);
  const speaker = { ...own, expired: false, leaving: false };
  const others = NAMES.slice(1).map((name) => ({ name, node: nodeObject(), speaker }));
  const placer = new Placer(own, others);
  const addresses = Array.from({ length: 100 }, (_, index) => `10.0.5.${index}`);
  const reported = addresses.filter((address) => placer.place(virtualIP(address, 1), new Map())?.isReporter);
  expect(reported).toEqual(addresses.filter((address) => rendezvousOrder(address, NAMES)[0] === "n1"));
  expect(reported).not.toEqual([]);
});
