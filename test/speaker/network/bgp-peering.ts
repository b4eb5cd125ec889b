/** A node and a real router in namespaces of their own, so that tests can run at once. */
import { expect } from "@jest/globals";
import {
  type FrrRelease,
  Router,
  type RouterKind,
  type RouterPeering,
  routerConfig,
} from "../../lab/addons/routers.ts";
import { EngineProcess, eventually } from "./bgp-harness.ts";
import { addAddresses, removeNamespaces, run } from "./namespaces.ts";

export const ROUTER4 = "192.0.2.9";
export const VIP4 = "203.0.113.1";
export const VIP6 = "2001:db8:f::1";
export const ROUTES = { [VIP4]: ["192.0.2.1"], [VIP6]: ["2001:db8::1"] };

export const EBGP: RouterPeering = {
  asn: 64_500,
  routerId: ROUTER4,
  localAsn: 64_512,
  neighbours: ["192.0.2.1"],
};

const SHOW_ROUTE: Readonly<Record<RouterKind, (address: string, family: string, length: number) => string>> = {
  frr: (address, family) => `show bgp ${family} ${address}`,
  bird: (address, _, length) => `show route all ${address}/${length}`,
  gobgp: (address, family) => `global rib -a ${family} ${address}`,
  openbgpd: (address) => `show rib detail ${address}`,
};

/** What `tearDown` runs. */
export const cleanups: (() => Promise<unknown>)[] = [];
let namespaces = 0;

export function requireRoot(): void {
  if (process.getuid?.() !== 0) throw new Error("this test needs root, for network namespaces");
}

export async function tearDown(): Promise<void> {
  await Promise.all(cleanups.map((cleanup) => cleanup()));
  removeNamespaces();
}

export function createNamespace(): string {
  const namespace = `berth-nettest-bgp${++namespaces}-${process.pid}`;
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

export function setUp(kind: RouterKind, peering: RouterPeering) {
  return startRouter(kind, routerConfig(kind, peering), createLink());
}

/** @param namespace The router's namespace. */
export async function startRouter(
  kind: RouterKind,
  config: string,
  { node, namespace }: ReturnType<typeof createLink>,
  frrRelease?: FrrRelease,
) {
  const router = await Router.start({ kind, namespace, config, frrRelease });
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
    const [family, length] = address.includes(":") ? (["ipv6", 128] as const) : (["ipv4", 32] as const);
    return router.command(SHOW_ROUTE[kind](address, family, length));
  };
  return { router, startEngine, expectRoutes, showRoute };
}
