/**
 * FRR, BIRD, GoBGP and OpenBGPD with their default timers, all peering with every node, so that one change is observed
 * on all four. The figures `bgp/outage/…` and test/e2e/bgp-outage.e2e.ts share it.
 */
import { isDeepStrictEqual } from "node:util";
import type { ConditionObject } from "../../e2e/api-objects.ts";
import { type Berth, berthNamespace } from "../../e2e/berth.ts";
import { backend, namespace, pool, service } from "../../e2e/manifests.ts";
import { ROUTER_KINDS, type RouterKind, routerConfig } from "../../lab/addons/routers.ts";
import { berthProduct } from "../products.ts";
import { nextHopOf } from "./fixture.ts";
import { timeWithoutRouteMs } from "./route-changes.ts";
import { type MonitoredRouter, NODE_ASN, ROUTER_ASN, startMonitoredRouter } from "./routers.ts";

const NAME = "bgp-outage";
/** GoBGP and OpenBGPD leave the kernel's routes alone, so they can share a host. */
const HOSTS = { frr: "cp", bird: "c2", gobgp: "c1", openbgpd: "c1" } as const;
const GOBGP_PORT = 1_790;
/** OpenBGPD can reject each of the three nodes for a minute. */
const TIMEOUT_MS = 300_000;

/** The nodes that announce each Service. `single` must lose its route, which shows that the routers are observed. */
const SERVICES = { cluster: ["n1", "n2", "n3"], local: ["n2", "n3"], single: ["n3"] } as const;
export type ServiceName = keyof typeof SERVICES;
const SERVICE_NAMES = Object.keys(SERVICES) as ServiceName[];

/** The milliseconds for which each Service's IPv4 address had no route at each router. */
export type Outages = Record<ServiceName, Record<RouterKind, number>>;

interface PeerObject {
  readonly metadata: { readonly generation: number };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly reset?: unknown;
    readonly conditions?: readonly ConditionObject[];
  };
}

export class FourRouters {
  readonly #berth: Berth;
  readonly #routers = new Map<RouterKind, MonitoredRouter>();
  /** IPv4 first. */
  readonly #addresses = new Map<ServiceName, readonly string[]>();
  #sourceInterface: string | undefined;

  constructor(berth: Berth) {
    this.#berth = berth;
  }

  async createServices(): Promise<void> {
    const options = { namespace: NAME, annotations: { "berth.dev/pool": NAME }, families: "RequireDualStack" } as const;
    await this.#berth.apply(
      pool(NAME, ["10.51.0.1-10.51.0.9", "fd00:51::1-fd00:51::9"], { bgp: {}, autoAssign: false }),
      namespace(NAME),
      backend("local", SERVICES.local, NAME),
      backend("single", SERVICES.single, NAME),
      service("cluster", { ...options, app: "local" }),
      service("local", { ...options, policy: "Local" }),
      service("single", { ...options, policy: "Local" }),
    );
    for (const name of SERVICE_NAMES) this.#addresses.set(name, await this.#berth.addresses(name, 2, NAME));
  }

  /** Starts new routers, which remember no earlier reset, and connects the nodes to them. */
  async connect(): Promise<void> {
    await this.#disconnect();
    const { lab } = this.#berth;
    const peering = { asn: ROUTER_ASN, localAsn: NODE_ASN, neighbours: lab.nodes.map(({ ipv4 }) => ipv4) };
    for (const kind of ROUTER_KINDS) {
      const config = routerConfig(kind, { ...peering, routerId: lab.host(HOSTS[kind]).ipv4 });
      const withPort = config.replace("global.config = {", `$& port = ${GOBGP_PORT},`);
      this.#routers.set(kind, await startMonitoredRouter(lab, kind, HOSTS[kind], withPort));
    }
    await this.#applyPeers();
  }

  async remove(): Promise<void> {
    await this.#disconnect();
    await this.#berth.deleteNamespace(NAME);
    await this.#berth.kubectl("delete", "--ignore-not-found", "ippool", NAME);
  }

  async #disconnect(): Promise<void> {
    await this.#berth.kubectl("delete", "--ignore-not-found", "bgppeer", ...ROUTER_KINDS);
    await Promise.all(this.#routers.values().map((router) => router.stop()));
    this.#routers.clear();
  }

  /** Edits all four BGPPeers in a way that resets every session, and waits until that is done. */
  editPeers(): Promise<void> {
    this.#sourceInterface = this.#sourceInterface === undefined ? "eth0" : undefined;
    return this.#applyPeers();
  }

  /** Graceful restart is off, because only GoBGP lacks it by default. */
  async #applyPeers(): Promise<void> {
    const peers = ROUTER_KINDS.map((kind) => {
      const port = kind === "gobgp" ? GOBGP_PORT : undefined;
      const spec = { port, restartSeconds: 0, sourceInterface: this.#sourceInterface };
      return berthProduct.bgpPeer(kind, this.#berth.lab.host(HOSTS[kind]).ipv4, spec);
    });
    const drops = this.sessionDrops;
    const isEdit = (await this.#berth.kubectl("get", "--ignore-not-found", "bgppeer", "frr")) !== "";
    await this.#berth.apply(...peers);
    await this.untilSettled(isEdit ? drops : undefined);
  }

  /** Replaces every speaker, and waits until the last one's sessions are back. */
  async rollOut(): Promise<void> {
    const drops = this.sessionDrops;
    await this.#berth.kubectl("-n", berthNamespace, "rollout", "restart", "daemonset/berth-speaker");
    await this.untilSettled(drops);
    await this.#berth.ready();
  }

  /** How many sessions each router has lost, in the order of ROUTER_KINDS. */
  get sessionDrops(): readonly number[] {
    return [...this.#routers.values()].map(({ router }) => router.sessionDrops);
  }

  nextHops(kind: RouterKind, name: ServiceName): Promise<readonly string[]> | undefined {
    return this.#routers.get(kind)?.router.nextHops(this.#addresses.get(name)?.[0] ?? "");
  }

  peer(kind: RouterKind): Promise<PeerObject> {
    return this.#berth.lab.get(`/apis/berth.dev/v1alpha1/bgppeers/${kind}`);
  }

  /**
   * Waits until no node is resetting, and every router has all routes, with the nodes' own addresses as next hops.
   * @param dropsBefore If given, each node must also have lost its session with each router since then.
   */
  async untilSettled(dropsBefore?: readonly number[]): Promise<void> {
    const { lab } = this.#berth;
    const expected = Object.fromEntries(
      [...this.#addresses].flatMap(([name, addresses]) =>
        addresses.map((address) => [address, SERVICES[name].map((node) => nextHopOf(lab.node(node), address))]),
      ),
    );
    const check = async () => {
      const drops = this.sessionDrops;
      if (dropsBefore?.some((before, index) => (drops[index] ?? 0) < before + lab.nodes.length))
        throw new Error(`the routers have lost only ${drops.join(", ")} sessions`);
      for (const [kind, { router }] of this.#routers) {
        const { metadata, status } = await this.peer(kind);
        const isReady = status?.conditions?.some((condition) => condition.reason === "Established");
        if (!isReady || status?.observedGeneration !== metadata.generation || status.reset !== undefined)
          throw new Error(`BGPPeer ${kind} has the status ${JSON.stringify(status)}`);
        const routes = await router.routes();
        if (!isDeepStrictEqual({ ...routes }, expected)) throw new Error(`${kind} has ${JSON.stringify(routes)}`);
      }
    };
    await lab.eventually("all sessions and routes", check, { timeoutMs: TIMEOUT_MS, everyMs: 500 });
  }

  /** Runs a change, and evaluates every change of the routers' routes meanwhile. */
  async observe(change: () => Promise<unknown>): Promise<Outages> {
    const startMs = Date.now();
    await change();
    const outagesOf = (name: ServiceName) =>
      Object.fromEntries(
        [...this.#routers].map(([kind, router]) => [
          kind,
          timeWithoutRouteMs(router.changesSince(startMs), this.#addresses.get(name)?.[0] ?? ""),
        ]),
      );
    return Object.fromEntries(SERVICE_NAMES.map((name) => [name, outagesOf(name)])) as Outages;
  }
}
