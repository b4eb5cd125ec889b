import { expect, test } from "@jest/globals";
import { type BGPPeer, parseBGPPeer } from "../../../lib/model/bgp/peer.ts";
import { parseVirtualIP, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { RoutePlanner } from "../../../speaker/bgp/route-planner.ts";
import type { OwnNode } from "../../../speaker/bgp/routes.ts";
import { mergeServiceSlices, type ServiceEndpoints } from "../../../speaker/eligibility/endpoints.ts";
import { must } from "../../objects.ts";
import { seededRandom } from "../../seeded-random.ts";

const NODES = ["n1", "n2", "n3"];
const SERVICES = ["a", "b", "c"];
const RULES = [
  null,
  {},
  { peers: ["p"] },
  { routes: [{ prefixLength: { ipv4: 24 }, med: 5 }] },
  { routes: [{ nodeSelector: { matchLabels: { rack: "a" } }, med: 7 }] },
  { routes: [{ nodeSelector: { matchExpressions: [{ key: "edge", operator: "Exists" }] } }] },
];

test.each([1, 2, 3])("after any changes, the plan equals that of a new planner (seed %i)", (seed) => {
  const random = seededRandom(seed);
  const pick = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)] as T;
  const some = <T>(items: readonly T[]) => items.filter(() => random() < 0.7);
  const planner = new RoutePlanner();
  const vips = new Map<string, VirtualIP | undefined>();
  const endpoints = new Map<string, ServiceEndpoints>();
  let node: OwnNode = { name: "n1", info: undefined, strictExcludeLabel: false, wasProxyReady: true };
  let peers: readonly BGPPeer[] = [];
  const changes = [
    () => {
      const address = `10.0.0.${pick([1, 2, 3, 4])}`;
      const service = { namespace: "ns", uid: "u", externalTrafficPolicy: pick(["Cluster", "Local"]), ports: [] };
      const spec = { address, services: some(SERVICES).map((name) => ({ ...service, name })), bgp: pick(RULES) };
      vips.set(address, random() < 0.1 ? undefined : parseVirtualIP({ metadata: { name: address }, spec }));
      planner.setVip(address, vips.get(address));
    },
    () => {
      const [service, serving] = [`ns/${pick(SERVICES)}`, some(NODES)];
      const slice = {
        service,
        addressType: "IPv4",
        hasAny: serving.length > 0,
        ready: some(serving),
        serving,
      } as const;
      endpoints.set(service, mergeServiceSlices([slice]));
      planner.markStale(service);
    },
    () => {
      const labels = Object.fromEntries(some(["rack", "edge", "other"]).map((key) => [key, pick(["a", "b"])]));
      const flags = {
        ready: true,
        networkUnavailable: false,
        agentNotReady: false,
        excluded: false,
        outOfService: false,
        internalIps: [],
        kubeletPort: 10_250,
      };
      node = { ...node, info: { labels, drained: random() < 0.3, ...flags } };
    },
    () => {
      peers = pick([["p", "q"], ["p", "q"], ["q"]]).map((name) => {
        const status = { connectedNodes: some(NODES).map((name) => ({ name, rank: pick([0, 2]) })) };
        return must(parseBGPPeer({ metadata: { name }, spec: { asn: pick([1, 1, 1, 2]) }, status }));
      });
    },
  ];
  for (let step = 0; step < 400; step++) {
    pick(changes)();
    const fresh = new RoutePlanner();
    for (const [name, vip] of vips) fresh.setVip(name, vip);
    expect(planner.plan(node, peers, endpoints)).toEqual(fresh.plan(node, peers, endpoints));
  }
});
