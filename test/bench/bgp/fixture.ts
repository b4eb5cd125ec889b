/** The state that the BGP figures share. Each figure requests what it needs, so that it can also run alone. */
import { isDeepStrictEqual } from "node:util";
import type { Berth } from "../../e2e/berth.ts";
import { backend, service } from "../../e2e/manifests.ts";
import type { Lab } from "../../lab/lab.ts";
import { ROUTER_HOSTS } from "../../lab/network/remote-segment.ts";
import type { LabNode } from "../../lab/plan.ts";
import type { ApiClient } from "../api-client.ts";
import { type Measurement, medianOf, tenths } from "../figures.ts";
import type { Product } from "../products.ts";
import { podsOf } from "../products.ts";
import type { RouteChange } from "./route-changes.ts";
import type { MonitoredRouter } from "./routers.ts";

/** Fields of the BGPPeers besides the routers' addresses and the AS numbers. */
export interface PeerSpec {
  readonly restartSeconds?: number;
  readonly bfd?: { readonly intervalMs?: number };
}

export const POOL = "routed";
const RANGES = { IPv4: "10.50.0.1-10.50.7.254", IPv6: "fd00:50::1-fd00:50::7ff" } as const;

const MANY_ROUTES = 1_000;
export const SLICES_PATH = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
const SERVICES_PATH = "/api/v1/namespaces/default/services";
/** kube-proxy ignores objects with this label. Berth and MetalLB do not. */
const UNPROXIED = { "service.kubernetes.io/service-proxy-name": "none" };
/** Longer than MetalLB's hold time. */
const TIMEOUT_MS = 180_000;

export function nextHopOf(node: LabNode, address: string): string {
  return address.includes(":") ? node.ipv6 : node.ipv4;
}

/** Installs the product with a BGP pool, but without peers. */
export function installWithBgpPool(berth: Berth, product: Product): Promise<void> {
  return product.install(berth, [
    { name: POOL, addresses: product.bgpFamilies.map((family) => RANGES[family]), isBgp: true },
  ]);
}

/** Each run has a time for FRR and one for BIRD. Its sample is the longer one. */
export function slowerRouter(runs: readonly (readonly number[])[]): Measurement {
  const median = (router: number) => tenths(medianOf(runs, (times) => times[router] ?? Number.NaN));
  return { samples: runs.map((times) => Math.max(...times)), also: { frrP50: median(0), birdP50: median(1) } };
}

export class BgpFixture {
  readonly berth: Berth;
  readonly lab: Lab;
  readonly product: Product;
  readonly api: ApiClient;
  readonly routers: readonly [frr: MonitoredRouter, bird: MonitoredRouter];
  #peers: PeerSpec | undefined;
  #web: readonly string[] = [];
  #many: readonly string[] = [];

  constructor(berth: Berth, product: Product, api: ApiClient, routers: BgpFixture["routers"]) {
    this.berth = berth;
    this.lab = berth.lab;
    this.product = product;
    this.api = api;
    this.routers = routers;
  }

  /** Replaces the two BGPPeers, which are named after their routers, or deletes them. */
  async setPeers(spec: PeerSpec | undefined): Promise<void> {
    if (!isDeepStrictEqual(spec, this.#peers)) {
      // Without this step, the wait below could see the old sessions.
      if (this.#peers !== undefined) await this.berth.kubectl("delete", "bgppeers", "--all", "--all-namespaces");
      this.#peers = undefined;
      await this.untilConverged();
      const peers = Object.entries(ROUTER_HOSTS).map(([name, host]) =>
        this.product.bgpPeer(name, this.lab.host(host).ipv4, spec ?? {}),
      );
      if (spec !== undefined) await this.berth.apply(...peers);
      this.#peers = spec;
    }
    await this.untilConverged();
  }

  /** Waits until both routers have every node's sessions and routes, or none if there are no BGPPeers. */
  async untilConverged(): Promise<void> {
    const nodes = this.#peers === undefined ? 0 : this.lab.nodes.length;
    for (const monitored of this.routers) {
      const isConverged = async () => {
        if ((await monitored.sessionsUp("bgp")) !== nodes) return undefined;
        if (this.#peers?.bfd !== undefined && (await monitored.sessionsUp("bfd")) !== nodes) return undefined;
        const routes = await monitored.router.routes();
        return [...this.#web, ...this.#many].every((one) => (routes[one]?.length ?? 0) === nodes) || undefined;
      };
      const what = `${monitored.router.kind} to have the sessions and routes of ${nodes} nodes`;
      await this.lab.waitFor(what, isConverged, { timeoutMs: TIMEOUT_MS, everyMs: 250 });
    }
  }

  /** For each router, the milliseconds from `startMs` until all addresses have had a matching route change. */
  timeRoutes(addresses: readonly string[], startMs: number, matches: (change: RouteChange) => boolean) {
    const time = async (monitored: MonitoredRouter) => {
      const probe = () => monitored.timeOfAll(addresses, startMs, matches);
      const what = `${monitored.router.kind} to change its routes`;
      return (await this.lab.waitFor(what, probe, { timeoutMs: TIMEOUT_MS, everyMs: 50 })) - startMs;
    };
    return Promise.all(this.routers.map(time));
  }

  /** Waits until the speakers' DaemonSet is rolled out and its old pods are gone. */
  async untilSpeakersReplaced(): Promise<void> {
    const { namespace, speakerDaemonSet } = this.product;
    await this.berth.kubectl("-n", namespace, "rollout", "status", `daemonset/${speakerDaemonSet}`, "--timeout=180s");
    const hasOneEach = async () => (await podsOf(this.lab, this.product, "speaker")).length === this.lab.nodes.length;
    await this.lab.waitUntil("one speaker on each node", hasOneEach, { timeoutMs: 60_000, everyMs: 250 });
  }

  /** Returns the addresses of the Service "web", whose pod runs on n3. */
  async web(): Promise<readonly string[]> {
    if (this.#web.length > 0) return this.#web;
    const families = this.product.bgpFamilies;
    await this.berth.apply(backend("web", ["n3"]), service("web", { families: this.#familyPolicy }));
    await this.berth.rollout("web");
    this.#web = await this.berth.addresses("web", families.length);
    return this.#web;
  }

  /** Returns MANY_ROUTES addresses that have ready endpoints. kube-proxy ignores them, to save its CPU time. */
  async many(): Promise<readonly string[]> {
    if (this.#many.length > 0) return this.#many;
    const names = Array.from({ length: MANY_ROUTES / this.product.bgpFamilies.length }, (_, index) => `s${index}`);
    await Promise.all(names.map((name) => this.createPodlessService(name, UNPROXIED)));
    const path = `${SERVICES_PATH}?labelSelector=${Object.keys(UNPROXIED)}`;
    const allocated = async () => {
      const addresses = JSON.stringify(await this.lab.get(path)).match(/(?<="ip":")[^"]+/g);
      return addresses?.length === MANY_ROUTES ? addresses : undefined;
    };
    this.#many = await this.lab.waitFor("the addresses", allocated, { timeoutMs: 600_000, everyMs: 2_000 });
    return this.#many;
  }

  /** Creates a Service without a selector, and for each family an EndpointSlice, such as NAME-ipv4, that is ready. */
  async createPodlessService(name: string, labels: Readonly<Record<string, string>> = {}): Promise<void> {
    const spec = { selector: undefined, allocateLoadBalancerNodePorts: false };
    const object = service(name, { families: this.#familyPolicy, ports: [80], labels, spec });
    await this.api.write("POST", SERVICES_PATH, "application/json", object);
    for (const addressType of this.product.bgpFamilies)
      await this.api.write("POST", SLICES_PATH, "application/json", {
        metadata: {
          name: `${name}-${addressType.toLowerCase()}`,
          labels: { "kubernetes.io/service-name": name, ...labels },
        },
        addressType,
        ports: [{ name: "http-80", port: 8080 }],
        endpoints: [
          {
            addresses: [addressType === "IPv4" ? "10.245.3.250" : "fd45:0:0:3::fa"],
            nodeName: "n3",
            conditions: { ready: true, serving: true },
          },
        ],
      });
  }

  get #familyPolicy() {
    return this.product.bgpFamilies.length > 1 ? "RequireDualStack" : "SingleStack";
  }
}
