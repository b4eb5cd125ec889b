/** A node and a real router in namespaces of their own, so that tests can run at once. */
import { expect } from "@jest/globals";
import { Router, type RouterKind } from "../../lab/addons/routers.ts";
import { EngineProcess, eventually } from "./bgp-harness.ts";
import { addAddresses, removeNamespaces, run } from "./namespaces.ts";

export const ROUTER4 = "192.0.2.9";
export const VIP4 = "203.0.113.1";
export const VIP6 = "2001:db8:f::1";
export const ROUTES = { [VIP4]: ["192.0.2.1"], [VIP6]: ["2001:db8::1"] };

interface Peering {
  readonly asn: number;
  readonly localAsn: number;
  /** The node's address. */
  readonly neighbour: string;
  /** Additional statements for the neighbour. */
  readonly frr?: readonly string[];
  readonly bird?: string;
  readonly isMultihop?: true;
}

export const EBGP: Peering = { asn: 64_500, localAsn: 64_512, neighbour: "192.0.2.1" };

export const CONFIGS: Readonly<Record<RouterKind, (peering: Peering) => string>> = {
  frr: ({ asn, localAsn, neighbour, frr = [], isMultihop }) => `
router bgp ${asn}
 bgp router-id ${ROUTER4}
 no bgp ebgp-requires-policy
 neighbor ${neighbour} remote-as ${localAsn}
 ${[...frr, ...(isMultihop ? ["ebgp-multihop 2"] : [])].map((statement) => `neighbor ${neighbour} ${statement}`).join("\n ")}
 address-family ipv6 unicast
  neighbor ${neighbour} activate
`,
  bird: ({ asn, localAsn, neighbour, bird = "", isMultihop }) => `
router id ${ROUTER4};
protocol device {}
protocol kernel { ipv4 { export all; }; }
protocol kernel { ipv6 { export all; }; }
protocol bgp node {
  local as ${asn}; neighbor ${neighbour} as ${localAsn}; ${isMultihop ? "multihop" : "direct"}; passive; ${bird}
  ipv4 { import all; export none; };
  ipv6 { import all; export none; };
}
`,
};

const cleanups: (() => Promise<void>)[] = [];
let namespaces = 0;

export function requireRoot(): void {
  if (process.getuid?.() !== 0) throw new Error("this test needs root, for network namespaces");
}

export async function tearDown(): Promise<void> {
  await Promise.all(cleanups.map((cleanup) => cleanup()));
  removeNamespaces();
}

export function createNamespace(): string {
  const namespace = `berth-wire-bgp${++namespaces}-${process.pid}`;
  run(`ip netns add ${namespace}`);
  run(`ip -n ${namespace} link set lo up`);
  return namespace;
}

/**
 * Connects a node and a router by a veth pair. The node's interface has a name that Node.js rejects as a zone, and is not
 * its first with a link-local address.
 */
export function createLink({ isNumbered = true } = {}) {
  const [node, namespace] = [createNamespace(), createNamespace()];
  run(`ip -n ${node} addr add fe80::2/64 dev lo nodad`);
  run(`ip -n ${node} link add eth0 type veth peer name eth0 netns ${namespace}`);
  for (const [ns, host, name] of [[node, 1, "to_router"] as const, [namespace, 9, "eth0"] as const]) {
    if (isNumbered) addAddresses(ns, host);
    run(`ip -n ${ns} addr add fe80::${host}/64 dev eth0 nodad`);
    run(`ip -n ${ns} link set eth0 addrgenmode none`);
    run(`ip -n ${ns} link set eth0 name ${name} up`);
  }
  return { node, namespace };
}

export function setUp(kind: RouterKind, peering: Peering) {
  return startRouter(kind, CONFIGS[kind](peering), createLink());
}

/** @param namespace The router's namespace. */
export async function startRouter(
  kind: RouterKind,
  config: string,
  { node, namespace }: ReturnType<typeof createLink>,
) {
  const router = await Router.start({ kind, namespace, config });
  cleanups.push(() => router.stop());
  /** Resolves once the process reads commands, so that a slow start counts against no timeout. */
  const startEngine = async () => {
    const engine = new EngineProcess(node);
    cleanups.push(() => engine.end());
    await engine.metrics();
    return engine;
  };
  const expectRoutes = (routes: Record<string, readonly string[]>) =>
    eventually(async () => expect(await router.routes()).toEqual(routes), 12_000);
  const showRoute = (address = VIP4) => {
    const [family, length] = address.includes(":") ? ["ipv6", 128] : ["ipv4", 32];
    return router.command(kind === "frr" ? `show bgp ${family} ${address}` : `show route all ${address}/${length}`);
  };
  return { router, startEngine, expectRoutes, showRoute };
}
