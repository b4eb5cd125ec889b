/**
 * Hides a node's first endpoint of a Service until kube-proxy has had time to add its rules, as long as another node
 * serves the Service. kube-proxy applies changes at most once a second, and until then drops the traffic of a Service
 * with externalTrafficPolicy Local.
 */
import type { Family } from "../../../lib/address/ip.ts";
import type { Scheduler } from "../../../lib/runtime/scheduler.ts";
import type { FamilyEndpoints, ServiceEndpoints } from "../../eligibility/endpoints.ts";

const OWN_NODE_DELAY_MS = 2_000;
/** Longer, so that the new node announces before the old one withdraws. */
const OTHER_NODE_DELAY_MS = 3_000;

export class SettledEndpoints {
  /** By `namespace/name` of the Service. */
  readonly byService = new Map<string, ServiceEndpoints>();
  /** The actual endpoints of the Services that have hidden ones. */
  readonly #unsettled = new Map<string, ServiceEndpoints>();
  readonly #node: string;
  readonly #scheduler: Scheduler;
  readonly #onSettled: (service: string) => void;

  constructor(node: string, scheduler: Scheduler, onSettled: (service: string) => void) {
    this.#node = node;
    this.#scheduler = scheduler;
    this.#onSettled = onSettled;
  }

  set(service: string, endpoints: ServiceEndpoints | undefined, shouldDelay: boolean): void {
    this.#unsettled.delete(service);
    if (endpoints === undefined) this.byService.delete(service);
    else if (!shouldDelay) this.byService.set(service, endpoints);
    else this.#show(service, endpoints, () => false);
    if (endpoints === undefined || !this.#unsettled.has(service)) return;
    const showAfter = (delayMs: number, accept: (node: string) => boolean) =>
      this.#scheduler.after(delayMs, () => {
        const actual = this.#unsettled.get(service);
        if (actual === undefined) return;
        this.#show(service, actual, (node, family) => accept(node) && endpoints[family].serving.has(node));
        this.#onSettled(service);
      });
    showAfter(OWN_NODE_DELAY_MS, (node) => node === this.#node);
    showAfter(OTHER_NODE_DELAY_MS, () => true);
  }

  /** Shows the nodes that are already shown or have just settled, or all nodes if there are none such. */
  #show(service: string, actual: ServiceEndpoints, hasSettled: (node: string, family: Family) => boolean): void {
    const restrict = (family: Family): FamilyEndpoints => {
      const all = actual[family];
      const shown = this.byService.get(service)?.[family].serving;
      const serving = new Set([...all.serving].filter((node) => shown?.has(node) || hasSettled(node, family)));
      if (serving.size === 0 || serving.size === all.serving.size) return all;
      return { ...all, serving, ready: all.ready.intersection(serving) };
    };
    const settled = { 4: restrict(4), 6: restrict(6) };
    this.byService.set(service, settled);
    if (settled[4] === actual[4] && settled[6] === actual[6]) this.#unsettled.delete(service);
    else this.#unsettled.set(service, actual);
  }
}
