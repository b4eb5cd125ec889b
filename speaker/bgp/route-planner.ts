/**
 * Keeps a node's RoutePlan up to date. It plans again only the addresses that a change can affect, and the plan keeps its
 * identity unless one of their routes has changed. Mutated in place.
 */

import type { NameIndex } from "../../lib/collections/name-index.ts";
import { addToIndex, removeFromIndex } from "../../lib/collections/name-index.ts";
import type { BGPPeer } from "../../lib/model/bgp/peer.ts";
import { selectorLabelKeys } from "../../lib/model/selector.ts";
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { ServiceEndpoints } from "../eligibility/endpoints.ts";
import {
  type AddressPlan,
  createAddressPlanner,
  mergePlans,
  type OwnNode,
  type RoutePlan,
  rankForAnnounced,
  rankOf,
} from "./routes.ts";

export class RoutePlanner {
  /** By name. Only those with a `bgp` block. */
  readonly #vips = new Map<string, VirtualIP>();
  /** The names of each Service's VirtualIPs, by `namespace/name`. */
  readonly #namesByService: NameIndex = new Map();
  /** The keys of the node labels that any route's selector has ever used. */
  readonly #selectedLabels = new Set<string>();
  readonly #addressPlans = new Map<string, AddressPlan>();
  /** The names of the VirtualIPs to plan again. */
  readonly #stale = new Set<string>();
  /** The names of the VirtualIPs whose plans have `dependsOnOtherNodes`. */
  readonly #dependent = new Set<string>();
  #last: { readonly node: OwnNode; readonly peers: readonly BGPPeer[] } | undefined;
  #plan: RoutePlan | undefined;

  get addressCount(): number {
    return this.#vips.size;
  }

  /** Returns whether the VirtualIP uses BGP, or has until now. */
  setVip(name: string, vip: VirtualIP | undefined): boolean {
    const before = this.#vips.get(name);
    if (before === undefined && vip?.bgp === undefined) return false;
    for (const service of before?.services.map(serviceKey) ?? []) removeFromIndex(this.#namesByService, service, name);
    if (vip?.bgp === undefined) {
      this.#vips.delete(name);
      this.#stale.delete(name);
      this.#dependent.delete(name);
      if (this.#addressPlans.delete(name)) this.#plan = undefined;
      return true;
    }
    this.#vips.set(name, vip);
    this.#stale.add(name);
    for (const service of vip.services.map(serviceKey)) addToIndex(this.#namesByService, service, name);
    for (const { nodeSelector } of vip.bgp.routes ?? [])
      for (const key of selectorLabelKeys(nodeSelector)) this.#selectedLabels.add(key);
    return true;
  }

  /** Call it when a Service's endpoints have changed. Returns whether the Service has a BGP address. */
  markStale(service: string): boolean {
    for (const name of this.#namesOf(service)) this.#stale.add(name);
    return this.#namesByService.has(service);
  }

  /** Whether the Service has a BGP address and externalTrafficPolicy Local. */
  isLocal(service: string): boolean {
    return this.#namesOf(service)
      .flatMap((name) => this.#vips.get(name)?.services ?? [])
      .some((one) => one.externalTrafficPolicy === "Local" && serviceKey(one) === service);
  }

  /** @param endpoints By `namespace/name` of the Service. */
  plan(node: OwnNode, peers: readonly BGPPeer[], endpoints: ReadonlyMap<string, ServiceEndpoints>): RoutePlan {
    if (this.#affectsAll(node, peers)) {
      this.#plan = undefined;
      for (const name of this.#vips.keys()) this.#stale.add(name);
    } else if (peers !== this.#last?.peers) for (const name of this.#dependent) this.#stale.add(name);
    this.#last = { node, peers };
    const planAddress = createAddressPlanner(node, peers, endpoints);
    for (const name of this.#stale) {
      const isAnnounced = (this.#addressPlans.get(name)?.routes.length ?? 0) > 0;
      const plan = planAddress(this.#vips.get(name) as VirtualIP, isAnnounced);
      if (plan.dependsOnOtherNodes) this.#dependent.add(name);
      else this.#dependent.delete(name);
      if (JSON.stringify(plan) === JSON.stringify(this.#addressPlans.get(name))) continue;
      this.#addressPlans.set(name, plan);
      this.#plan = undefined;
    }
    this.#stale.clear();
    this.#plan ??= mergePlans(peers, this.#addressPlans.values());
    return this.#plan;
  }

  #namesOf(service: string): readonly string[] {
    return [...(this.#namesByService.get(service) ?? [])];
  }

  #affectsAll(node: OwnNode, peers: readonly BGPPeer[]): boolean {
    const fingerprint = (node: OwnNode, peers: readonly BGPPeer[]) =>
      JSON.stringify([
        rankOf(node),
        rankForAnnounced(node),
        [...this.#selectedLabels].map((key) => node.info?.labels[key]),
        peers.map(({ meta, asn }) => [meta.name, asn]),
      ]);
    return this.#last === undefined || fingerprint(node, peers) !== fingerprint(this.#last.node, this.#last.peers);
  }
}
