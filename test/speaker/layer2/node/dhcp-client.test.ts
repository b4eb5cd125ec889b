/** Which node runs a pool's DHCP client. */
import { expect, test } from "@jest/globals";
import { DHCP_REPORTS_ANNOTATION, type DhcpPoolRequest, serializeDhcpReports } from "../../../../lib/model/dhcp.ts";
import { usableInterfaces } from "../../../../speaker/layer2/candidates/interfaces.ts";
import { rendezvousOrder } from "../../../../speaker/layer2/candidates/rendezvous.ts";
import { findDhcpRole } from "../../../../speaker/layer2/node/dhcp-client.ts";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerInput } from "../../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../../speaker/layer2/node/step.ts";
import type { Link } from "../../../../speaker/sockets/link.ts";
import { link, meta, nodeObject } from "../../../sim/world/objects.ts";
import { lease, nodeInfo, worker } from "./startup-inputs.ts";

const NODES = rendezvousOrder("lan", ["n1", "n2", "n3"]);
const POOL: DhcpPoolRequest = { pool: "lan", l2: { interfaces: [], preferred: [] }, requests: [] };
const LEASED: DhcpPoolRequest = {
  ...POOL,
  requests: [
    { mac: "06:00:00:00:00:0a", hostname: "web", lease: { address: "10.0.0.100", server: "10.0.0.1", seconds: 120 } },
  ],
};
const DEFAULT_ROUTE = { routes: [{ to: "0.0.0.0/0" }] };

interface NodeSetup {
  readonly links?: (node: string) => readonly Link[];
  readonly labels?: Record<string, string>;
  readonly speaker?: "dead" | "released" | "leaving" | "old";
}

const onOtherLan: NodeSetup = { links: (node) => [{ ...link(node, true, 1), ...DEFAULT_ROUTE }] };

function linksOf(node: string, { links }: NodeSetup = {}): readonly Link[] {
  return links?.(node) ?? [{ ...link(node, true), ...DEFAULT_ROUTE }];
}

function leaseAt(second: number, node: string, setup: NodeSetup = {}): SpeakerInput {
  const reporter = setup.speaker === "old" ? "earlier" : `i-${node}`;
  const version = setup.speaker === "dead" ? 1 : second + 1;
  const annotations = { [DHCP_REPORTS_ANNOTATION]: serializeDhcpReports(reporter, []) };
  return lease(node, version, {
    meta: { ...meta(node, version), annotations },
    instance: setup.speaker === "released" ? "" : `i-${node}`,
    renewTime: String(version),
    leaving: setup.speaker === "leaving",
    nodeInfo: { ...nodeInfo(node).nodeInfo, interfaces: usableInterfaces(linksOf(node, setup)) },
  });
}

/** The roles after 12 s, and `outageSeconds` without the API server. Both lists are in the order of the ranking. */
function roles(pool: DhcpPoolRequest, setups: readonly NodeSetup[] = [], outageSeconds = 0): readonly string[] {
  return NODES.map((self, rank) => {
    if (setups[rank]?.speaker !== undefined) return "";
    const startup: SpeakerInput[] = [
      worker({ type: "links", links: linksOf(self, setups[rank]) }),
      ...NODES.map((name, index) => ({
        type: "node" as const,
        name,
        node: nodeObject({ labels: setups[index]?.labels ?? {} }),
      })),
      { type: "synced" },
      { type: "own-lease", phase: "acting", adopted: false },
    ];
    let { state } = stepSpeaker(initialSpeakerState(self, `i-${self}`, 0), startup, 0);
    for (let second = 0; second <= 12 + outageSeconds; second++) {
      const leases = second > 12 ? [] : NODES.map((node, index) => leaseAt(second, node, setups[index]));
      state = stepSpeaker(state, [...leases, { type: "tick" }], second * 1_000).state;
    }
    const role = findDhcpRole(state, pool);
    return role === undefined
      ? ""
      : `${role.interface.name}${role.delayMs > 0 ? ` after ${role.delayMs / 1_000} s` : ""}`;
  });
}

test("the first node runs the client on its default route's interface, or on one that the pool names", () => {
  const links = (node: string) => [link(node, true), { ...link(node, true, 1), ...DEFAULT_ROUTE }];
  expect(roles(POOL, [{ links }])).toEqual(["eth1", "", ""]);
  expect(roles({ ...POOL, l2: { ...POOL.l2, interfaces: ["e*0"] } }, [{ links }])).toEqual(["eth0", "", ""]);
  expect(roles(LEASED, [{ links }])).toEqual(["eth0", "", ""]);
});

test.each<[string, NodeSetup]>([
  ["is dead", { speaker: "dead" }],
  ["has shut down", { speaker: "released" }],
  ["is shutting down", { speaker: "leaving" }],
  ["has no carrier", { links: (node) => [{ ...link(node, false), ...DEFAULT_ROUTE }] }],
  ["is on another LAN", onOtherLan],
])("the second node runs it if the first %s", (_, first) => expect(roles(LEASED, [first])).toEqual(["", "eth0", ""]));

test("the pool's selector applies although no VirtualIP uses its labels", () => {
  const l2 = { ...POOL.l2, nodeSelector: { matchLabels: { lan: "a" }, matchExpressions: [] } };
  expect(roles({ ...POOL, l2 }, [{}, {}, { labels: { lan: "a" } }])).toEqual(["", "", "eth0"]);
  expect(roles({ ...LEASED, l2 }, [{}, { ...onOtherLan, labels: { lan: "a" } }])).toEqual(["", "eth1", ""]);
});

test("a node on another LAN runs it only if no node, dead or alive, is in the leases' subnet", () => {
  for (const speaker of ["dead", "released"] as const)
    expect(roles(LEASED, [onOtherLan, onOtherLan, { speaker }])).toEqual(["", "", ""]);
  expect(roles(LEASED, [onOtherLan, onOtherLan, onOtherLan])).toEqual(["eth1", "", ""]);
});

test("a speaker without a DHCP client is passed over", () => {
  expect(roles(POOL, [{ speaker: "old" }])).toEqual(["", "eth0 after 3 s", ""]);
});

test("in an API outage, the client stays and the next node joins it, even if a better node was already dead", () => {
  expect(roles(LEASED, [], 15)).toEqual(["eth0", "eth0 after 20 s", ""]);
  expect(roles(LEASED, [{ speaker: "dead" }], 15)).toEqual(["", "eth0", "eth0 after 20 s"]);
});

test("a process that does not hold its node's Lease has no role", () => {
  const inputs: SpeakerInput[] = [
    worker({ type: "links", links: linksOf("n1") }),
    { type: "node", name: "n1", node: nodeObject() },
    { type: "synced" },
  ];
  const { state } = stepSpeaker(initialSpeakerState("n1", "i-n1", 0), inputs, 0);
  expect(findDhcpRole(state, POOL)).toBeUndefined();
  const acting = stepSpeaker(state, [{ type: "own-lease", phase: "acting", adopted: true }], 1).state;
  expect(findDhcpRole(acting, POOL)?.delayMs).toBe(0);
});
