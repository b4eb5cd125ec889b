/** The routes that a pool's `bgp.routes` gives on the node n1. */
import { expect, test } from "@jest/globals";
import { parseCommunity } from "../../../lib/model/bgp/attributes.ts";
import { parseBGPPeer } from "../../../lib/model/bgp/peer.ts";
import type { Json, JsonObject } from "../../../lib/model/decode.ts";
import { parseVirtualIP } from "../../../lib/model/virtual-ip.ts";
import { RoutePlanner } from "../../../speaker/bgp/route-planner.ts";
import type { RoutePlan } from "../../../speaker/bgp/routes.ts";
import { mergeServiceSlices } from "../../../speaker/eligibility/endpoints.ts";
import { must } from "../../objects.ts";

const rack = (name: string) => ({ matchLabels: { rack: name } });

interface Setup {
  /** The externalTrafficPolicy of each address. */
  readonly addresses?: Readonly<Record<string, string>>;
  readonly ownRack?: string;
  readonly drained?: boolean;
  readonly connectedNodes?: readonly Json[];
}

/** There are two BGPPeers, a and b, and every Service has a ready pod on n1. */
function plan(routes: readonly JsonObject[], setup: Setup = {}): RoutePlan {
  const { addresses = { "10.0.0.1": "Cluster" }, ownRack = "a", drained = false, connectedNodes = [] } = setup;
  const labels = { rack: ownRack };
  const info = {
    labels,
    ready: true,
    networkUnavailable: false,
    agentNotReady: false,
    excluded: false,
    drained,
    outOfService: false,
    internalIps: [],
    kubeletPort: 10_250,
  };
  const slices = (["IPv4", "IPv6"] as const).map((addressType) => ({
    service: "ns/web",
    addressType,
    hasAny: true,
    ready: ["n1"],
    serving: ["n1"],
  }));
  const planner = new RoutePlanner();
  for (const [address, externalTrafficPolicy] of Object.entries(addresses)) {
    const services = [{ namespace: "ns", name: "web", uid: "u", externalTrafficPolicy, ports: [] }];
    planner.setVip(
      address,
      parseVirtualIP({ metadata: { name: address }, spec: { address, services, bgp: { routes } } }),
    );
  }
  return planner.plan(
    { name: "n1", info, strictExcludeLabel: false, wasProxyReady: true },
    ["a", "b"].map((name) => must(parseBGPPeer({ metadata: { name }, spec: { asn: 1 }, status: { connectedNodes } }))),
    new Map([["ns/web", must(mergeServiceSlices(slices))]]),
  );
}

const routesTo = (peer: string, { routes }: RoutePlan) => Object.fromEntries(must(routes.get(peer)));

test("entries for one prefix unite their communities, and the highest of each other value wins", () => {
  const result = plan([
    { communities: ["1:1", "1:2"], localPreference: 50, med: 0 },
    { communities: ["1:2", "1:3"], localPreference: 200, prepend: 2, peers: ["b"] },
    { communities: ["9:9"], nodeSelector: rack("b") },
  ]);
  expect(routesTo("a", result)).toEqual({ "10.0.0.1": { communities: ["1:1", "1:2"], localPreference: 50, med: 0 } });
  expect(routesTo("b", result)).toEqual({
    "10.0.0.1": { communities: ["1:1", "1:2", "1:3"], localPreference: 200, med: 0, prepend: 2 },
  });
});

test("a node that no entry selects announces nothing, and an empty list is the default", () => {
  expect(routesTo("a", plan([{ nodeSelector: rack("b") }]))).toEqual({});
  expect(routesTo("a", plan([]))).toEqual({ "10.0.0.1": {} });
});

test("Cluster addresses share an aggregate, and Local addresses keep their host routes", () => {
  const addresses = { "10.0.0.1": "Cluster", "10.0.0.2": "Cluster", "10.0.1.3": "Local", "fd00::1:5": "Cluster" };
  const result = plan([{ prefixLength: { ipv4: 24, ipv6: 112 }, med: 5 }], { addresses });
  expect(routesTo("a", result)).toEqual({
    "10.0.0.0/24": { med: 5 },
    "10.0.1.3": { med: 5 },
    "fd00::1:0/112": { med: 5 },
  });
  expect(result.aggregates.get("10.0.0.0/24")).toEqual(new Set(["10.0.0.1", "10.0.0.2"]));
});

test("a host route can accompany the aggregate, and a full-length prefix is a host route", () => {
  const result = plan([{ prefixLength: { ipv4: 24 } }, { prefixLength: { ipv4: 32 }, communities: ["no-export"] }]);
  expect(routesTo("a", result)).toEqual({ "10.0.0.0/24": {}, "10.0.0.1": { communities: ["no-export"] } });
});

test.each([
  { otherRack: "a", announces: false },
  { otherRack: "b", announces: false },
  { otherRack: "c", announces: true },
])("a drained node withdraws only for a node that an entry selects: rack $otherRack", ({ otherRack, announces }) => {
  const routes = [{ nodeSelector: rack("a") }, { nodeSelector: rack("b") }];
  const { selectors = [] } = plan(routes, { ownRack: otherRack });
  const result = plan(routes, { drained: true, connectedNodes: [{ name: "n2", rank: 0, selectors }] });
  expect(Object.keys(routesTo("a", result))).toEqual(announces ? ["10.0.0.1"] : []);
});

test.each([
  ["64512:100", [64_512, 100]],
  [" 4200000000:1:2 ", [4_200_000_000, 1, 2]],
  ["large:1:2:3", [1, 2, 3]],
  ["NO_ADVERTISE", [65_535, 65_282]],
  ["graceful-shutdown", [65_535, 0]],
])("the community %j", (text, value) => {
  expect(parseCommunity(text)).toEqual({ ok: true, value });
});

test.each(["", "100", "65536:1", "large:1:2", "1:2:3:4", "-1:2", "constructor"])("%j is not a community", (text) => {
  expect(parseCommunity(text)).toMatchObject({ ok: false, reason: expect.stringContaining(JSON.stringify(text)) });
});
