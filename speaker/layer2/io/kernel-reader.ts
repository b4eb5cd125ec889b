/**
 * Polls arp_ignore, proxy_arp, rp_filter and the routes, which give no notification of changes. Changes are posted as
 * inputs to the main loop.
 */
import { gatewaysByInterface, withGateways } from "../../host/gateways.ts";
import { withOnLinkPrefixes } from "../../host/on-link-prefixes.ts";
import { readFibTrie, readKernelSetting, readRouteTable } from "../../host/proc-files.ts";
import { withProxyArp } from "../../host/proxy-arp.ts";
import { withReturnRoutes } from "../../host/return-routes.ts";
import { findReversePathDrops } from "../../host/reverse-path.ts";
import { withRouteMetrics } from "../../host/route-metrics.ts";
import type { RouteTable } from "../../host/route-table.ts";
import type { Link } from "../../sockets/link.ts";
import { usableInterfaces } from "../candidates/interfaces.ts";
import { localAddresses, parseLocalRoutes } from "../candidates/kernel-replies.ts";
import type { SpeakerInput } from "../node/state.ts";

/**
 * Local routes (/proc/net/fib_trie) are read only on every twelfth poll, because the file can be large. With kube-proxy
 * in IPVS mode it lists every Service address of the cluster, about 100 kB per 1,000 addresses.
 */
const READS_PER_FIB_TRIE_READ = 12;

export class KernelReader {
  readonly #post: (input: SpeakerInput) => void;
  #links: readonly Link[] | undefined;
  /** The names of the usable interfaces among `#links`. */
  #interfaces: readonly string[] = [];
  #readCount = 0;
  /** The routes and the settings (as JSON) of the last poll. While they are unchanged, nothing is derived again. */
  #lastRoutes: RouteTable | undefined;
  #lastSettings = "";
  /** The last value posted, as JSON, by input type. */
  readonly #lastPosted = new Map<string, string>();

  constructor(post: (input: SpeakerInput) => void) {
    this.#post = post;
  }

  get links(): readonly Link[] {
    return this.#links ?? [];
  }

  /**
   * Takes a new list of network links from the worker thread, which gets them from rtnetlink. Adds routes, route
   * metrics, gateways and proxy ARP settings, and posts the result in place of the worker's original "links" message.
   */
  setLinks(links: readonly Link[]): void {
    this.#links = links;
    this.#interfaces = usableInterfaces(links).map((iface) => iface.name);
    this.#lastRoutes = undefined;
    this.#lastPosted.delete("worker");
    this.read();
  }

  /** Reads everything and posts what has changed since the last read. Does nothing until the links are known. */
  read(): void {
    if (this.#links === undefined) return;
    const routes = readRouteTable();
    const arpIgnore = readKernelSetting("arp_ignore", this.#interfaces);
    const rpFilter = readKernelSetting("rp_filter", this.#interfaces);
    const proxyArp = readKernelSetting("proxy_arp", this.#interfaces);
    const isFibTrieDue = this.#readCount++ % READS_PER_FIB_TRIE_READ === 0;
    const settings = JSON.stringify([[...arpIgnore], [...rpFilter], [...proxyArp]]);
    if (routes === this.#lastRoutes && settings === this.#lastSettings && !isFibTrieDue) return;
    this.#lastRoutes = routes;
    this.#lastSettings = settings;
    this.#postIfChanged({ type: "arp-ignore", byInterface: arpIgnore }, [...arpIgnore]);
    const gateways = gatewaysByInterface(routes);
    this.#postIfChanged({ type: "gateways", byInterface: gateways }, [...gateways]);
    const reversePathDrops = findReversePathDrops(routes, rpFilter, this.#links);
    this.#postIfChanged({ type: "reverse-path-drops", byInterface: reversePathDrops }, reversePathDrops);
    if (isFibTrieDue) {
      const networks = parseLocalRoutes(readFibTrie(), localAddresses(this.#links));
      this.#postIfChanged({ type: "local-routes", networks }, networks);
    }
    const linksWithProxyArp = withProxyArp(withOnLinkPrefixes(this.#links, routes), routes, proxyArp);
    const linksWithGateways = withGateways(withRouteMetrics(linksWithProxyArp, routes), routes);
    const links = withReturnRoutes(linksWithGateways, routes);
    const broadcastLinks = links.filter((link) => link.broadcast);
    this.#postIfChanged({ type: "worker", message: { type: "links", links } }, broadcastLinks);
  }

  /** Posts `input` unless `comparedValue` is the same as for the last input of its type. */
  #postIfChanged(input: SpeakerInput, comparedValue: unknown): void {
    const text = JSON.stringify(comparedValue);
    if (this.#lastPosted.get(input.type) === text) return;
    this.#lastPosted.set(input.type, text);
    this.#post(input);
  }
}
