/**
 * Decides when a pool with `spec.dynamicIPv6` takes the prefix that prefix-choice.ts selects. Times are monotonic
 * milliseconds, so each wait starts again, and the last change is forgotten, with a new leader. Mutated in place and
 * uses no clock.
 */
import type { Cache } from "../../lib/kube/informer.ts";
import type { DesiredCondition } from "../../lib/model/conditions.ts";
import { formatIpv6Prefix } from "../../lib/model/ipv6-prefixes.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { type L2Rules, matchesSelector } from "../../lib/model/selector.ts";
import type { RawNodeNetworks } from "../../lib/model/speaker-lease.ts";
import { type Allocations, vipsOfPool } from "../ipam/allocation/allocations.ts";
import { ipOfVipName } from "../ipam/allocation/vips.ts";
import { type DynamicIPv6, hasSuffix, PREFIX_CONDITION } from "../ipam/pools/dynamic-ipv6.ts";
import type { PoolEntry } from "../ipam/pools/pools.ts";
import type { LeaseTracker } from "../leases/tracker.ts";
import { choosePrefix, type NodeReport, type PrefixInput, readReport, subnetsBeside } from "./prefix-choice.ts";

/**
 * How long a node without a report blocks a change. Its speaker may be restarting, and still know the old prefix. With
 * the 10 s that its Lease takes to expire, a stopped speaker delays a change by up to 70 s.
 */
const REPORT_WAIT_MS = 60_000;
/** How long a new prefix must stay the choice. Routers delay their advertisements by up to this (RFC 4861 6.2.6). */
const CONFIRM_MS = 500;
/** The same if it has a rival, in which the nodes may be about to finish duplicate address detection. */
const CONFIRM_WITH_RIVAL_MS = 4_000;
/** The time of the last change is kept only in memory, so a new leader does not wait. */
const MIN_CHANGE_INTERVAL_MS = 60_000;
/** An ordinary change passes through problems such as NoNodeAddress, so only one that lasts this long gets an event. */
const WARN_AFTER_MS = 10_000;

export interface PrefixCaches {
  readonly nodes: Cache<NodeAddressList>;
  readonly leases: Cache<RawNodeNetworks>;
  readonly renewals: LeaseTracker;
}

export interface PrefixDecision {
  /** The value for `status.ipv6Prefix`. */
  readonly prefix: string | undefined;
  readonly condition: DesiredCondition;
  /** The condition deserves an event now. */
  readonly shouldWarn?: boolean;
  /** Set while a change waits: the time until the next decision is due. */
  readonly waitMs?: number;
}

/** Tracks one pool. */
export class PrefixTracker {
  readonly #caches: PrefixCaches;
  /** Since when each selected node has had no report. Bounded by the number of Leases. */
  #silentSinceMs: ReadonlyMap<string, number> = new Map();
  /** The reason and prefix of the latest choice. */
  #latest = { key: "", sinceMs: 0, hasWarned: false };
  #prefix: bigint | undefined;
  #changedMs = Number.NEGATIVE_INFINITY;
  /** The latest result of `subnetsBeside`. */
  #network: ReadonlySet<string> = new Set();
  /** When this tracker first decided. */
  #startedMs: number | undefined;

  constructor(caches: PrefixCaches) {
    this.#caches = caches;
  }

  /** Call it whenever a report changes, and periodically. Returns undefined for a pool that follows no prefix. */
  decide({ pool, effectiveConfig }: PoolEntry, allocations: Allocations, now: number): PrefixDecision | undefined {
    if (effectiveConfig?.dynamic === undefined) return undefined;
    const { dynamic, l2 } = effectiveConfig;
    // If `within` has excluded the prefix, its replacement counts as a first prefix and is not delayed.
    if (dynamic.prefix !== this.#prefix)
      this.#changedMs = dynamic.prefix === undefined || this.#prefix === undefined ? Number.NEGATIVE_INFINITY : now;
    this.#prefix = dynamic.prefix;
    const current = dynamic.prefix === undefined ? undefined : formatIpv6Prefix({ family: 6, value: dynamic.prefix });
    const inUse = new Set(current === undefined ? prefixesInUse(allocations, pool.meta.name, dynamic) : []);
    const { reports, awaited } = this.#collectReports(l2, current, now);
    const { reason, message, prefix, hasRival } = choosePrefix({ dynamic, inUse, reports, awaited });
    const key = `${reason} ${prefix}`;
    if (key !== this.#latest.key) this.#latest = { key, sinceMs: now, hasWarned: false };
    const type = PREFIX_CONDITION;
    if (prefix === undefined) {
      const shouldWarn = !this.#latest.hasWarned && now - this.#latest.sinceMs >= WARN_AFTER_MS;
      this.#latest.hasWarned ||= shouldWarn;
      const note = current === undefined ? "" : `. Services keep their addresses in ${current}`;
      const condition = { type, status: "False", reason, message: message + note } as const;
      // A renewal of a Lease causes no reconcile.
      const isRenewalAwaited = reports.some(({ node }) => awaited.includes(node));
      return { prefix: current, condition, shouldWarn, ...(isRenewalAwaited ? { waitMs: CONFIRM_MS } : {}) };
    }
    const confirmMs = hasRival === true ? CONFIRM_WITH_RIVAL_MS : CONFIRM_MS;
    const waitMs = Math.max(this.#latest.sinceMs + confirmMs, this.#changedMs + MIN_CHANGE_INTERVAL_MS) - now;
    if (prefix === current || waitMs <= 0) return { prefix, condition: { type, status: "True", reason, message } };
    const changing = `The prefix is about to change to ${prefix}. It changes at most once a minute`;
    const condition = { type, status: "False", reason: "Changing", message: changing } as const;
    return { prefix: pool.status.ipv6Prefix, condition, waitMs };
  }

  #collectReports(l2: L2Rules, current: string | undefined, now: number): Pick<PrefixInput, "reports" | "awaited"> {
    const { nodes, leases, renewals } = this.#caches;
    const reports: NodeReport[] = [];
    const silentSinceMs = new Map<string, number>();
    const selected = leases.list().filter((lease) => {
      const node = nodes.get(lease.node);
      return node !== undefined && matchesSelector(l2.nodeSelector, node.labels);
    });
    this.#network = subnetsBeside(current, this.#network, selected, l2.interfaces);
    for (const lease of selected) {
      const isLive = renewals.state(lease.node, now) !== "expired";
      const report = isLive ? readReport(lease, l2.interfaces, current, this.#network) : undefined;
      if (report === undefined) silentSinceMs.set(lease.node, this.#silentSinceMs.get(lease.node) ?? now);
      else reports.push(report);
    }
    // While all nodes are silent, as in an API server outage, the waits do not run. The first to return would otherwise
    // decide alone.
    this.#silentSinceMs = reports.length === 0 ? new Map() : silentSinceMs;
    const awaited = [...silentSinceMs].filter(([, sinceMs]) => now - sinceMs < REPORT_WAIT_MS).map(([node]) => node);
    // To a controller that has just started, a node that has been off for days looks alive, with the prefixes of then.
    // And a new leader's Lease watch may have stalled before the change that the pool's status already shows.
    this.#startedMs ??= now;
    const options = current === undefined ? {} : { sinceMs: this.#startedMs };
    const unconfirmed = reports
      .map(({ node }) => node)
      .filter((node) => renewals.state(node, now, options) !== "fresh");
    return { reports, awaited: [...awaited, ...unconfirmed] };
  }
}

function prefixesInUse(allocations: Allocations, pool: string, dynamic: DynamicIPv6): readonly string[] {
  return vipsOfPool(allocations, pool).flatMap(({ meta, services }) => {
    const ip = ipOfVipName(meta.name);
    return ip !== undefined && services.length > 0 && hasSuffix(dynamic, ip) ? [formatIpv6Prefix(ip)] : [];
  });
}
