/** What no Service gets, from the Nodes and Leases as they are now, and from what they were a moment ago. */

import type { Ip } from "../../lib/address/ip.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { parseUnanswered, type RawNodeNetworks } from "../../lib/model/speaker-lease.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import {
  allReservedAddresses,
  collectReservedAddresses,
  findUnknownSubnets,
  likelyGateways,
  parseNodeNetworks,
  type ReservedAddress,
  type ReservedHistory,
  reservedForeignAddresses,
  type UnknownSubnets,
  updateReservedHistory,
} from "../pools/off-limits.ts";
import type { Cache } from "./watches.ts";

export interface ReservedAddressCaches {
  readonly nodes: Cache<NodeAddressList>;
  /** The speakers' Leases, by `namespace/name`. */
  readonly leases: Cache<RawNodeNetworks>;
  readonly clock: Pick<Clock, "monotonicMs">;
}

const EMPTY_HISTORY: ReservedHistory = { reserved: [], recentlyRemoved: [] };
/** The Lease of a speaker is renewed every few seconds. Of one that is not, nobody asks any more whether the foreign hosts in it are still there. */
const FOREIGN_HOSTS_TTL_MS = 60_000;

export class ReservedAddressSource {
  readonly #caches: ReservedAddressCaches;
  #history = EMPTY_HISTORY;
  /** When a Lease that names foreign hosts was last seen to change, by node. BOUNDED by the Leases. */
  readonly #renewedMs = new Map<string, number>();
  /** Whose foreign hosts counted when it was last looked. */
  #reportingNodes: ReadonlySet<string> = new Set();

  constructor(caches: ReservedAddressCaches) {
    this.#caches = caches;
  }

  /** Looks at the caches. */
  read(isProxyRuledOut: (ip: Ip) => boolean): {
    readonly reserved: readonly ReservedAddress[];
    readonly unknownSubnets: UnknownSubnets | undefined;
  } {
    const { nodes, leases, clock } = this.#caches;
    const nodeExists = (node: string) => nodes.get(node) !== undefined;
    const allNodes = nodes.list();
    // Nobody deletes the Lease of a Node that is gone: what it says of addresses and subnets ends with the Node.
    const nodeLeases = leases.list().filter(({ node }) => nodeExists(node));
    const networks = nodeLeases.map(parseNodeNetworks);
    const reports = this.#probeReports();
    this.#reportingNodes = new Set(reports.map(({ node }) => node));
    const reserved = collectReservedAddresses(allNodes, networks, [
      ...reservedForeignAddresses(reports, isProxyRuledOut),
      ...likelyGateways(allNodes, networks),
    ]);
    this.#history = updateReservedHistory(this.#history, reserved, nodeExists, clock.monotonicMs());
    return { reserved: allReservedAddresses(this.#history), unknownSubnets: findUnknownSubnets(allNodes, networks) };
  }

  /** The pools and families in which a probe went unanswered, by `poolFamilyKey`. */
  poolsWithUnansweredProbe(): ReadonlySet<string> {
    return new Set(this.#probeReports().flatMap(({ foreignHostsJson }) => parseUnanswered(foreignHostsJson)));
  }

  /** A Lease has changed, if only by its renewal. True when its foreign hosts count again after a while: it is time to read. */
  recordRenewal({ node, foreignHostsJson }: RawNodeNetworks): boolean {
    const wasExpired = this.#renewedMs.has(node) && !this.#isRecentlyRenewed(node);
    if (foreignHostsJson === "") this.#renewedMs.delete(node);
    else this.#renewedMs.set(node, this.#caches.clock.monotonicMs());
    return wasExpired;
  }

  /** Something that was held back since it has just gone is no more, or a speaker that told of foreign hosts is: it is time to read again. */
  needsRefresh(): boolean {
    const now = this.#caches.clock.monotonicMs();
    return (
      this.#history.recentlyRemoved.some(({ untilMs }) => untilMs <= now) ||
      [...this.#reportingNodes].some((node) => !this.#isRecentlyRenewed(node))
    );
  }

  reset(): void {
    this.#history = EMPTY_HISTORY;
    this.#renewedMs.clear();
    this.#reportingNodes = new Set();
  }

  #probeReports(): readonly RawNodeNetworks[] {
    const { nodes, leases } = this.#caches;
    return leases
      .list()
      .filter(
        ({ node, foreignHostsJson }) =>
          foreignHostsJson !== "" && nodes.get(node) !== undefined && this.#isRecentlyRenewed(node),
      );
  }

  /** Counted from the first look, for whoever has just begun to lead. */
  #isRecentlyRenewed(node: string): boolean {
    const now = this.#caches.clock.monotonicMs();
    const renewedMs = this.#renewedMs.get(node);
    if (renewedMs === undefined) this.#renewedMs.set(node, now);
    return now - (renewedMs ?? now) < FOREIGN_HOSTS_TTL_MS;
  }
}
