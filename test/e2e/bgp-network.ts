/**
 * The setup of docs/bgp.md in the lab: FRR on the nodes' default gateway, BIRD on c2, and the client "remote" behind
 * both. The routers' configurations and the objects come from that page.
 */
import { beforeAll, expect } from "@jest/globals";
import { loadAll } from "js-yaml";
import { codeBlocks } from "../docs/pages.ts";
import { type ForwardingRouterKind, Router } from "../lab/addons/routers.ts";
import type { Lab } from "../lab/lab.ts";
import { createRemoteSegment, ROUTER_HOSTS, removeRemoteSegment } from "../lab/network/remote-segment.ts";
import { failuresOf } from "../lab/network/spawned.ts";
import { type Berth, target } from "./berth.ts";
import type { TenantFixture } from "./fixture.ts";
import { bgpPeer, withLabSubnets } from "./manifests.ts";

export const ALL_NODES = ["n1", "n2", "n3"] as const;

/** The page's configuration of a router for both IP families, with the lab's subnets. */
export function documented(kind: ForwardingRouterKind): string {
  return withLabSubnets(codeBlocks("bgp.md", kind).join(""));
}

/** The BGPPeer "router", which is FRR, and the IPPool "routed". */
export function documentedObjects(): readonly object[] {
  return loadAll(withLabSubnets(codeBlocks("bgp.md", "yaml")[0])) as object[];
}

interface BgpOverrides {
  /** Edits a router's configuration from the page. */
  readonly config?: (text: string, kind: ForwardingRouterKind) => string;
  /** Further spec fields for the BGPPeers "router" (FRR) and "bird". */
  readonly peers?: { readonly router?: object; readonly bird?: object };
}

/** Starts a router on its host in the lab. */
export function startRouter(lab: Lab, kind: ForwardingRouterKind, config = documented(kind)): Promise<Router> {
  const { name, namespace } = lab.host(ROUTER_HOSTS[kind]);
  return Router.start({ kind, namespace, config, spawn: (argv) => lab.spawn(name, argv) });
}

/** Starts the routers before the tests, and stops them afterwards. */
export function useBgpNetwork({ berth, onCleanUp }: TenantFixture, overrides?: BgpOverrides): BgpNetwork {
  const network = new BgpNetwork(berth);
  beforeAll(() => network.start(overrides), 600_000);
  onCleanUp(() => network.stop());
  return network;
}

class BgpNetwork {
  readonly #routers = new Map<ForwardingRouterKind, Router>();
  #overrides: BgpOverrides = {};
  readonly #berth: Berth;
  readonly #lab: Lab;

  constructor(berth: Berth) {
    this.#berth = berth;
    this.#lab = berth.lab;
  }

  get #hosts() {
    return Object.values(ROUTER_HOSTS).map((name) => this.#lab.host(name));
  }

  /** Starts the routers, and creates the page's objects and the BGPPeer "bird". */
  async start(overrides: BgpOverrides = {}): Promise<void> {
    this.#overrides = overrides;
    await createRemoteSegment(this.#hosts);
    for (const kind of ["frr", "bird"] as const) await this.#startRouter(kind);
    const [router, pool] = documentedObjects() as [{ spec: object }, object];
    const bird = bgpPeer("bird", { addresses: [this.#lab.host(ROUTER_HOSTS.bird).ipv4], ...overrides.peers?.bird });
    await this.#berth.apply({ ...router, spec: { ...router.spec, ...overrides.peers?.router } }, pool, bird);
  }

  async #startRouter(kind: ForwardingRouterKind): Promise<void> {
    const config = this.#overrides.config?.(documented(kind), kind);
    this.#routers.set(kind, await startRouter(this.#lab, kind, config));
  }

  /** The running router. A restart replaces it. */
  router(kind: ForwardingRouterKind): Router {
    const router = this.#routers.get(kind);
    if (router === undefined) throw new Error(`the router ${kind} is not running`);
    return router;
  }

  /** Stops a router, runs `whileStopped`, and starts it again. Its count of session drops starts again at 0. */
  async restartRouter(kind: ForwardingRouterKind, whileStopped?: () => Promise<unknown>): Promise<void> {
    await this.router(kind).stop();
    try {
      await whileStopped?.();
    } finally {
      await this.#startRouter(kind);
    }
  }

  async stop(): Promise<void> {
    for (const router of this.#routers.values()) await router.stop();
    await removeRemoteSegment(this.#hosts);
  }

  /** How many sessions each router has lost so far. */
  get sessionDrops(): readonly number[] {
    return [...this.#routers.values()].map(({ sessionDrops }) => sessionDrops);
  }

  /** Waits until, in both routers' kernels, exactly these nodes are the next hops of every address. */
  async untilNextHops(addresses: readonly string[], nodes: readonly string[], timeoutMs = 30_000): Promise<void> {
    const hopsOf = (address: string) =>
      nodes.map((name) => this.#lab.node(name)[address.includes(":") ? "ipv6" : "ipv4"]);
    const expected = addresses.map(hopsOf);
    const matches = async () => {
      for (const router of this.#routers.values()) {
        const routes = await router.routes();
        const actual = addresses.map((address) => routes[address] ?? []);
        expect({ [router.kind]: actual }).toEqual({ [router.kind]: expected });
      }
    };
    await this.#lab.eventually(`the next hops of ${addresses.join(", ")} to be [${nodes.join(", ")}]`, matches, {
      timeoutMs,
    });
  }

  /** Checks that every new connection opens during a change. Open ones may break, because the routers rehash. */
  async expectNoConnectionLost(addresses: readonly string[], change: () => Promise<unknown>): Promise<void> {
    const clients = addresses.map((address) => this.#lab.connect("remote", target(address), { everyMs: 20 }));
    try {
      for (const client of clients) await client.untilOk(10);
      await change();
      for (const client of clients) await client.untilOk(30);
      const summaries = await Promise.all(clients.map((client) => client.finish()));
      expect(summaries.map((summary) => failuresOf(summary).lost)).toEqual(addresses.map(() => ({})));
    } finally {
      await Promise.all(clients.map(({ process }) => process.stop()));
    }
  }

  /** Runs a change, and returns what `ip monitor` printed meanwhile about the addresses' routes on each router. */
  async routeChanges(
    addresses: readonly string[],
    change: () => Promise<unknown>,
  ): Promise<Record<ForwardingRouterKind, readonly string[]>> {
    const monitor = (host: string) => this.#lab.spawn(host, ["ip", "-oneline", "monitor", "route"]);
    const [frr, bird] = [monitor(ROUTER_HOSTS.frr), monitor(ROUTER_HOSTS.bird)];
    try {
      await change();
    } finally {
      await Promise.all([frr.stop(), bird.stop()]);
    }
    const isRelevant = (line: string) => line.split(" ").some((word) => addresses.includes(word));
    return { frr: frr.lines.filter(isRelevant), bird: bird.lines.filter(isRelevant) };
  }

  /** Checks that a change leaves the addresses' routes on both routers untouched. */
  async expectNoRouteChange(addresses: readonly string[], change: () => Promise<unknown>): Promise<void> {
    expect(await this.routeChanges(addresses, change)).toEqual({ frr: [], bird: [] });
  }

  /** Waits until a BGPPeer's status contains `expected`. */
  async untilPeerStatus(name: string, expected: Record<string, unknown>): Promise<void> {
    await this.#lab.eventually(`the status of BGPPeer ${name}`, async () => {
      const { status } = await this.#lab.get<{ status: unknown }>(`/apis/berth.dev/v1alpha1/bgppeers/${name}`);
      expect(status).toMatchObject(expected);
    });
  }
}
