/**
 * Derives the reserved addresses, which no Service is assigned, from the current and recent state of the Nodes and the
 * speakers' Leases. A speaker is Berth's agent on each node. Its Lease lists the node's addresses and subnets, and the
 * foreign hosts (hosts outside the cluster) that replied when it probed free pool addresses by ARP or NDP.
 */

import type { Ip } from "../../lib/address/ip.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { parsePoolsWithUnansweredProbe, type RawNodeNetworks } from "../../lib/model/speaker-lease.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import {
  allReservedAddresses,
  awaitedNodes,
  collectReservedAddresses,
  findUnknownSubnets,
  likelyGateways,
  parseNodeNetworks,
  type ReservedAddress,
  type ReservedHistory,
  reservedForeignAddresses,
  type UnknownSubnets,
  updateReservedHistory,
} from "../pools/reserved-addresses.ts";
import type { Cache } from "./watches.ts";

export interface ReservedAddressCaches {
  readonly nodes: Cache<NodeAddressList>;
  /** The network annotations of the speakers' Leases, as unparsed JSON, by the Lease's `namespace/name`. */
  readonly leases: Cache<RawNodeNetworks>;
  readonly clock: Clock;
}

const EMPTY_HISTORY: ReservedHistory = { reserved: [], recentlyRemoved: [] };
/**
 * How long a speaker's foreign hosts count after its last Lease renewal. A speaker renews every few seconds. One that
 * has stopped is no longer probing those hosts, so its report goes stale.
 */
const FOREIGN_HOSTS_TTL_MS = 60_000;

export class ReservedAddressSource {
  readonly #caches: ReservedAddressCaches;
  #history = EMPTY_HISTORY;
  /** When each Lease that reports foreign hosts was last seen to change, by node. Bounded by the number of Leases. */
  readonly #renewedMs = new Map<string, number>();
  /** The nodes whose foreign hosts were included in the last `read`. */
  #reportingNodes: ReadonlySet<string> = new Set();
  /** The wall time at which the last `read`'s `unknownSubnets` may become outdated. */
  #unknownUntilMs = Number.POSITIVE_INFINITY;

  constructor(caches: ReservedAddressCaches) {
    this.#caches = caches;
  }

  /**
   * Computes the reserved addresses from the caches. `unknownSubnets` is set while some speaker has yet to report its
   * node's subnets, so the list may be incomplete. A foreign host that replies for many addresses may be doing proxy
   * ARP rather than using them. Each of its addresses is therefore reserved only if `isProxyArpRuledOut` returns true.
   */
  read(isProxyArpRuledOut: (ip: Ip) => boolean): {
    readonly reserved: readonly ReservedAddress[];
    readonly unknownSubnets: UnknownSubnets | undefined;
  } {
    const { nodes, leases, clock } = this.#caches;
    const nodeExists = (node: string) => nodes.get(node) !== undefined;
    const allNodes = nodes.list();
    // A Lease can outlive its Node. Ignore the addresses and subnets in it once the Node is gone.
    const nodeLeases = leases.list().filter(({ node }) => nodeExists(node));
    const networks = nodeLeases.map(parseNodeNetworks);
    const reports = this.#probeReports();
    this.#reportingNodes = new Set(reports.map(({ node }) => node));
    const reserved = collectReservedAddresses(allNodes, networks, [
      ...reservedForeignAddresses(reports, isProxyArpRuledOut),
      ...likelyGateways(allNodes, networks),
    ]);
    this.#history = updateReservedHistory(this.#history, reserved, nodeExists, clock.monotonicMs());
    const awaited = awaitedNodes(allNodes, leases.list(), clock.wallMs());
    const unknownSubnets = findUnknownSubnets(awaited, networks);
    this.#unknownUntilMs = Math.min(...(unknownSubnets === undefined ? [] : awaited).map(({ untilMs }) => untilMs));
    return { reserved: allReservedAddresses(this.#history), unknownSubnets };
  }

  /**
   * The pools in which a speaker probed an address and got no reply, as `pool/IPv4` or `pool/IPv6`. No host does proxy
   * ARP for these pools, because such a host would reply for every address.
   */
  poolsWithUnansweredProbe(): ReadonlySet<string> {
    return new Set(
      this.#probeReports().flatMap(({ foreignHostsJson }) => parsePoolsWithUnansweredProbe(foreignHostsJson)),
    );
  }

  /**
   * Call it on every Lease change, including renewals. Returns true if the Lease's foreign hosts had expired and now
   * count again, in which case `read` must be called again.
   */
  recordRenewal({ node, foreignHostsJson }: RawNodeNetworks): boolean {
    const wasExpired = this.#renewedMs.has(node) && !this.#isRecentlyRenewed(node);
    if (foreignHostsJson === "") this.#renewedMs.delete(node);
    else this.#renewedMs.set(node, this.#caches.clock.monotonicMs());
    return wasExpired;
  }

  /**
   * Whether `read` must be called again: the temporary reservation of an address that was removed from a node has
   * ended, the wait for a Node's speaker has ended, or a speaker that reported foreign hosts has stopped renewing its
   * Lease.
   */
  needsRefresh(): boolean {
    const now = this.#caches.clock.monotonicMs();
    return (
      this.#unknownUntilMs <= this.#caches.clock.wallMs() ||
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

  /**
   * A controller that has just become leader has seen no renewals yet. It therefore assumes that a node's Lease was
   * renewed at the time of the first call for that node.
   */
  #isRecentlyRenewed(node: string): boolean {
    const now = this.#caches.clock.monotonicMs();
    const renewedMs = this.#renewedMs.get(node);
    if (renewedMs === undefined) this.#renewedMs.set(node, now);
    return now - (renewedMs ?? now) < FOREIGN_HOSTS_TTL_MS;
  }
}
