/** What no Service gets, from the Nodes and Leases as they are now, and from what they were a moment ago. */

import type { Ip } from "../../lib/address/ip.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { type NetworksText, parseUnanswered } from "../../lib/model/speaker-lease.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import {
  allLimits,
  type Blindness,
  blindness,
  foreignLimits,
  likelyGateways,
  networksOf,
  noteGone,
  type OffLimit,
  offLimits,
  type Recent,
} from "../pools/off-limits.ts";
import type { Cache } from "./watches.ts";

export interface OffLimitCaches {
  readonly nodes: Cache<NodeAddressList>;
  /** The speakers' Leases, by `namespace/name`. */
  readonly leases: Cache<NetworksText>;
  readonly clock: Pick<Clock, "monotonicMs">;
}

const NOTHING: Recent = { limits: [], gone: [] };
/** The Lease of a speaker is renewed every few seconds. Of one that is not, nobody asks any more whether the foreign hosts in it are still there. */
const HOSTS_KEPT_MS = 60_000;

export class OffLimitSource {
  readonly #caches: OffLimitCaches;
  #recent = NOTHING;
  /** When a Lease that names foreign hosts was last seen to change, by node. BOUNDED by the Leases. */
  readonly #renewedMs = new Map<string, number>();
  /** Whose foreign hosts counted when it was last looked. */
  #telling: ReadonlySet<string> = new Set();

  constructor(caches: OffLimitCaches) {
    this.#caches = caches;
  }

  /** Looks at the caches. */
  read(isProxyRuledOut: (ip: Ip) => boolean): {
    readonly limits: readonly OffLimit[];
    readonly blind: Blindness | undefined;
  } {
    const { nodes, leases, clock } = this.#caches;
    const isThere = (node: string) => nodes.get(node) !== undefined;
    const all = nodes.list();
    // Nobody deletes the Lease of a Node that is gone: what it says of addresses and subnets ends with the Node.
    const told = leases.list().filter(({ node }) => isThere(node));
    const networks = told.map(networksOf);
    const telling = this.#probeReports();
    this.#telling = new Set(telling.map(({ node }) => node));
    const limits = offLimits(all, networks, [
      ...foreignLimits(telling, isProxyRuledOut),
      ...likelyGateways(all, networks),
    ]);
    this.#recent = noteGone(this.#recent, limits, isThere, clock.monotonicMs());
    return { limits: allLimits(this.#recent), blind: blindness(all, networks) };
  }

  /** The pools and families in which a probe went unanswered, by `poolFamilyKey`. */
  unanswered(): ReadonlySet<string> {
    return new Set(this.#probeReports().flatMap(({ hosts }) => parseUnanswered(hosts)));
  }

  /** A Lease has changed, if only by its renewal. True when its foreign hosts count again after a while: it is time to read. */
  renewed({ node, hosts }: NetworksText): boolean {
    const wasLate = this.#renewedMs.has(node) && !this.#isRenewed(node);
    if (hosts === "") this.#renewedMs.delete(node);
    else this.#renewedMs.set(node, this.#caches.clock.monotonicMs());
    return wasLate;
  }

  /** Something that was held back since it has just gone is no more, or a speaker that told of foreign hosts is: it is time to read again. */
  isDue(): boolean {
    const now = this.#caches.clock.monotonicMs();
    return (
      this.#recent.gone.some(({ untilMs }) => untilMs <= now) ||
      [...this.#telling].some((node) => !this.#isRenewed(node))
    );
  }

  forget(): void {
    this.#recent = NOTHING;
    this.#renewedMs.clear();
    this.#telling = new Set();
  }

  #probeReports(): readonly NetworksText[] {
    const { nodes, leases } = this.#caches;
    return leases
      .list()
      .filter(({ node, hosts }) => hosts !== "" && nodes.get(node) !== undefined && this.#isRenewed(node));
  }

  /** Counted from the first look, for whoever has just begun to lead. */
  #isRenewed(node: string): boolean {
    const now = this.#caches.clock.monotonicMs();
    const renewedMs = this.#renewedMs.get(node);
    if (renewedMs === undefined) this.#renewedMs.set(node, now);
    return now - (renewedMs ?? now) < HOSTS_KEPT_MS;
  }
}
