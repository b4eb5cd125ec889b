/** What the kernel shows in files and tells nobody of when it changes: arp_ignore, proxy_arp, rp_filter and the routes. */

import { interfaceFacts } from "../../candidates/interfaces.ts";
import { localAddresses, localRoutesOf } from "../../candidates/kernel-answers.ts";
import type { Link } from "../../candidates/link.ts";
import { withProxyArp } from "../../candidates/proxy-arp.ts";
import { unheardOn } from "../../candidates/reverse-path.ts";
import { withRouteMetrics } from "../../candidates/route-metrics.ts";
import type { SpeakerInput } from "../../node/state.ts";
import { gatewaysOf, readRoutes4, readRoutes6, readTrie4, withGateways } from "./gateways.ts";
import { readKernelSetting } from "./kernel-settings.ts";

/** Local routes are looked for in each twelfth reading: with kube-proxy in ipvs mode the table has every address of the cluster, some 100 kB for 1,000. */
const TRIE_EVERY = 12;

export class KernelReader {
  readonly #post: (input: SpeakerInput) => void;
  #links: readonly Link[] | undefined;
  #readings = 0;
  /** What was last posted, by type of input. */
  readonly #told = new Map<string, string>();

  constructor(post: (input: SpeakerInput) => void) {
    this.#post = post;
  }

  /** Posts the links that the worker tells, with the metrics of their routes. */
  follow(links: readonly Link[]): void {
    this.#links = links;
    this.#told.delete("worker");
    this.read();
  }

  /** Posts what is another than when it was last read; nothing before the links are known. */
  read(): void {
    if (this.#links === undefined) return;
    const interfaces = interfaceFacts(this.#links).map((one) => one.name);
    const [routes4, routes6] = [readRoutes4(), readRoutes6()];
    const arpIgnore = readKernelSetting("arp_ignore", interfaces);
    this.#tell({ type: "arp-ignore", byInterface: arpIgnore }, [...arpIgnore]);
    const gateways = gatewaysOf(routes4, routes6);
    this.#tell({ type: "gateways", byInterface: gateways }, [...gateways]);
    const unheard = unheardOn(routes4, readKernelSetting("rp_filter", interfaces), this.#links);
    this.#tell({ type: "unheard", byInterface: unheard }, unheard);
    if (this.#readings++ % TRIE_EVERY === 0) {
      const networks = localRoutesOf(readTrie4(), localAddresses(this.#links));
      this.#tell({ type: "local-routes", networks }, networks);
    }
    const proxying = withProxyArp(this.#links, routes4, readKernelSetting("proxy_arp", interfaces));
    const links = withGateways(withRouteMetrics(proxying, routes4, routes6), routes4, routes6);
    const usable = links.filter((link) => link.broadcast);
    this.#tell({ type: "worker", message: { type: "links", links } }, usable);
  }

  #tell(input: SpeakerInput, said: unknown): void {
    const text = JSON.stringify(said);
    if (this.#told.get(input.type) === text) return;
    this.#told.set(input.type, text);
    this.#post(input);
  }
}
