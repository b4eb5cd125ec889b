/**
 * Derives the reserved addresses, which no Service is assigned, from the current and recent state of the Nodes, the
 * speakers' Leases and the Services. A Lease lists its node's addresses and subnets, and the foreign hosts that replied
 * when the speaker probed free pool addresses.
 */

import type { Ip } from "../../../lib/address/ip.ts";
import type { Cache } from "../../../lib/kube/informer.ts";
import type { NodeAddressList } from "../../../lib/model/node.ts";
import type { Service, ServiceCidr } from "../../../lib/model/service.ts";
import { parsePoolsWithUnansweredProbe, type RawNodeNetworks } from "../../../lib/model/speaker-lease.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { LeaseTracker } from "../../leases/tracker.ts";
import { type ClusterRanges, clusterRanges, reservedClusterIps } from "./cluster-ranges.ts";
import {
  allReservedAddresses,
  awaitedNodes,
  collectReservedAddresses,
  findUnknownSubnets,
  likelyGateways,
  parseNodeNetworks,
  type ReservedAddress,
  type ReservedHistory,
  reportedSubnets,
  reservedExternalIps,
  reservedForeignAddresses,
  type UnknownSubnets,
  updateReservedHistory,
} from "./reserved-addresses.ts";

export interface ReservedAddressCaches {
  readonly nodes: Cache<NodeAddressList>;
  /** The network annotations of the speakers' Leases, as unparsed JSON, by the Lease's `namespace/name`. */
  readonly leases: Cache<RawNodeNetworks>;
  /** Empty or absent where the API is unavailable. */
  readonly serviceCidrs?: Cache<ServiceCidr>;
  readonly clock: Clock;
}

const EMPTY_HISTORY: ReservedHistory = { reserved: [], recentlyRemoved: [] };

export class ReservedAddressSource {
  readonly #caches: ReservedAddressCaches;
  #history = EMPTY_HISTORY;
  readonly #renewals: LeaseTracker;
  #beganMs = Number.NEGATIVE_INFINITY;
  /** The nodes whose foreign hosts were included in the last `read`. */
  #reportingNodes: ReadonlySet<string> = new Set();
  /** The wall time at which the last `read`'s `unknownSubnets` may become outdated. */
  #unknownUntilMs = Number.POSITIVE_INFINITY;
  /** These two are by `namespace/name`, and bounded by the number of Services. */
  readonly #externalIps = new Map<string, readonly string[]>();
  readonly #clusterIps = new Map<string, readonly string[]>();

  constructor(caches: ReservedAddressCaches, renewals: LeaseTracker) {
    this.#renewals = renewals;
    this.#caches = caches;
  }

  /** Call it on becoming leader. Each Lease gets the full timeout, since an API server outage may have just ended. */
  begin(): void {
    this.#beganMs = this.#caches.clock.monotonicMs();
  }

  /** Records the Service's externalIPs and ClusterIPs. Returns the old and new addresses of each list that changed. */
  recordService(key: string, service: Service | undefined) {
    return {
      externalIps: replaceAddresses(this.#externalIps, key, service?.externalIPs ?? []),
      clusterIps: replaceAddresses(this.#clusterIps, key, service?.clusterIPs ?? []),
    };
  }

  /**
   * Computes the reserved addresses from the caches. `unknownSubnets` is set while some speaker has yet to report its
   * node's subnets, so the list may be incomplete. A foreign host that replies for many addresses may be doing proxy
   * ARP rather than using them. Each of its addresses is therefore reserved only if `isProxyArpRuledOut` returns true.
   */
  read(isProxyArpRuledOut: (ip: Ip) => boolean): {
    readonly reserved: readonly ReservedAddress[];
    readonly unknownSubnets: UnknownSubnets | undefined;
    readonly ranges: ClusterRanges;
  } {
    const { nodes, leases, serviceCidrs, clock } = this.#caches;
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
    const ranges = { ...clusterRanges(serviceCidrs?.list() ?? [], allNodes), nodeSubnets: reportedSubnets(networks) };
    const all = [
      ...reservedClusterIps(this.#clusterIps, ranges),
      ...allReservedAddresses(this.#history),
      ...reservedExternalIps(this.#externalIps),
    ];
    return { reserved: all, unknownSubnets, ranges };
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

  /** Whether the Lease's foreign hosts count, although the last `read` left them out. It must then be called again. */
  isReportMissing(lease: RawNodeNetworks): boolean {
    return this.#hasCurrentReport(lease) && !this.#reportingNodes.has(lease.node);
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
    this.#reportingNodes = new Set();
    this.#externalIps.clear();
    this.#clusterIps.clear();
  }

  #probeReports(): readonly RawNodeNetworks[] {
    return this.#caches.leases.list().filter((lease) => this.#hasCurrentReport(lease));
  }

  #hasCurrentReport({ node, foreignHostsJson }: RawNodeNetworks): boolean {
    return foreignHostsJson !== "" && this.#caches.nodes.get(node) !== undefined && this.#isRecentlyRenewed(node);
  }

  /** An unconfirmed Lease counts and the timeout is long, because skipping a free address is safer than a conflict. */
  #isRecentlyRenewed(node: string): boolean {
    const now = this.#caches.clock.monotonicMs();
    return this.#renewals.state(node, now, { timeout: "foreignHosts", sinceMs: this.#beganMs }) !== "expired";
  }
}

/** Returns the old and new addresses if they differ, else none. */
function replaceAddresses(
  byService: Map<string, readonly string[]>,
  key: string,
  after: readonly string[],
): readonly string[] {
  const before = byService.get(key) ?? [];
  if (after.length === 0) byService.delete(key);
  else byService.set(key, after);
  return before.join() === after.join() ? [] : [...before, ...after];
}
