/**
 * Tracks the BGP reports in the speakers' Leases. A report is void once its Lease has expired. Mutated in place and
 * uses no clock.
 */
import type { Ip } from "../../lib/address/ip.ts";
import type { AddressSet } from "../../lib/model/bgp/address-set.ts";
import { type BgpReport, parseBgpReport } from "../../lib/model/bgp/report.ts";
import type { LeaseSummary } from "../leases/summary.ts";
import type { LeaseTracker } from "../leases/tracker.ts";
import { RouteIndex } from "./route-index.ts";

export interface Speaker {
  readonly node: string;
  /** Undefined if the speaker has just started, or is from before BGP mode. */
  readonly report: Omit<BgpReport, "announced"> | undefined;
  /** False until this process has seen the Lease renewed. The speaker may have been dead for a long time. */
  readonly isConfirmed: boolean;
}

/** What the status of a VirtualIP depends on, besides the nodes that announce it. */
export interface SpeakerSummary {
  readonly areAllConfirmed: boolean;
  readonly haveAllReported: boolean;
  /** The names of the BGPPeers that have an established session, sorted. */
  readonly connectedPeers: readonly string[];
}

interface Entry extends Speaker {
  readonly report: BgpReport | undefined;
  readonly lease: LeaseSummary;
  readonly isExpired: boolean;
  /** The Lease's age counts from this time at the earliest, in monotonic milliseconds. */
  readonly countFromMs: number;
}

export class BgpReports {
  readonly #renewals: LeaseTracker;
  /** By node. Bounded by the number of Leases. */
  readonly #entries = new Map<string, Entry>();
  /** The routes of the live speakers. */
  readonly #routes = new RouteIndex();
  /** The results of `speakers` and `summary`, until the next change. */
  #speakers: readonly Speaker[] | undefined;
  #summary: SpeakerSummary | undefined;

  /** The age of the existing Leases is unknown, so each gets the full time to be renewed. */
  constructor(leases: readonly LeaseSummary[], renewals: LeaseTracker, nowMs: number) {
    this.#renewals = renewals;
    for (const lease of leases.filter(({ instance }) => instance !== "")) {
      const report = parseBgpReport(lease.bgpJson, lease.instance);
      const entry = { node: lease.node, lease, report, isConfirmed: false, isExpired: false, countFromMs: nowMs };
      this.#replace(lease.node, entry);
    }
  }

  /** Call it when a node's Lease changes or is deleted. Returns whether that can change any status. */
  update(node: string, lease: LeaseSummary | undefined, isRenewal: boolean): boolean {
    const before = this.#entries.get(node);
    if (lease === undefined || lease.instance === "") {
      if (before !== undefined) this.#replace(node, undefined);
      return before !== undefined;
    }
    const isSameReport = before?.lease.instance === lease.instance && before.lease.bgpJson === lease.bgpJson;
    // Unlike in `LeaseTracker.state`, a new Lease is confirmed, or each new node would hold up every VirtualIP's status.
    const isConfirmed = isRenewal || before?.isConfirmed === true;
    const isExpired = !isRenewal && before?.isExpired === true;
    const isSame = isSameReport && before.lease.leaving === lease.leaving;
    if (isSame && before.isConfirmed === isConfirmed && before.isExpired === isExpired) return false;
    const report = isSameReport ? before.report : parseBgpReport(lease.bgpJson, lease.instance);
    const countFromMs = before?.countFromMs ?? Number.NEGATIVE_INFINITY;
    this.#replace(node, { node, lease, report, isConfirmed, isExpired, countFromMs });
    return true;
  }

  /** The nodes whose Leases are due to expire. */
  overdue(nowMs: number): readonly string[] {
    return this.#live().flatMap((entry) => (this.#expiryMs(entry) <= nowMs ? entry.node : []));
  }

  /** When the next Lease is due to expire; Infinity if none is live. */
  nextExpiryMs(): number {
    return Math.min(...this.#live().map((entry) => this.#expiryMs(entry)));
  }

  /** Voids the node's report, unless its Lease is no longer overdue. */
  expire(node: string, nowMs: number): void {
    const entry = this.#entries.get(node);
    if (entry !== undefined && this.#expiryMs(entry) <= nowMs) this.#replace(node, { ...entry, isExpired: true });
  }

  /** Gives a live Lease the full time again, because its renewals may have failed or been missed. */
  postponeExpiry(node: string, nowMs: number): void {
    const entry = this.#entries.get(node);
    if (entry !== undefined) this.#entries.set(node, { ...entry, countFromMs: nowMs });
  }

  /** The live speakers that are not shutting down, sorted by node. A change of routes alone keeps the array. */
  speakers(): readonly Speaker[] {
    this.#speakers ??= this.#live()
      .filter(({ lease }) => !lease.leaving)
      .sort((left, right) => (left.node < right.node ? -1 : 1));
    return this.#speakers;
  }

  summary(): SpeakerSummary {
    if (this.#summary !== undefined) return this.#summary;
    const speakers = this.speakers();
    const established = speakers.flatMap(({ report }) => report?.sessions ?? []).filter((one) => one.isEstablished);
    this.#summary = {
      areAllConfirmed: speakers.every(({ isConfirmed }) => isConfirmed),
      haveAllReported: speakers.every(({ report }) => report !== undefined),
      connectedPeers: [...new Set(established.map(({ peer }) => peer))].sort(),
    };
    return this.#summary;
  }

  /** Those of `speakers` that announce the address, in no particular order. */
  nodesAnnouncing(ip: Ip): IteratorObject<string> {
    return this.#routes.nodesOf(ip).filter((node) => this.#entries.get(node)?.lease.leaving === false);
  }

  /** Whether the node's Lease is neither expired nor released. */
  isLive(node: string): boolean {
    return this.#entries.get(node)?.isExpired === false;
  }

  /** Whether any live speaker, even one that is shutting down, has yet to withdraw the address. */
  isAnnounced(ip: Ip): boolean {
    return this.#routes.nodesOf(ip).next().done !== true;
  }

  /** The addresses for which `nodesAnnouncing` or `isAnnounced` may have changed since the previous call. */
  takeChangedAddresses(): AddressSet {
    return this.#routes.takeChanged();
  }

  #live(): Entry[] {
    return [...this.#entries.values()].filter(({ isExpired }) => !isExpired);
  }

  #expiryMs({ node, countFromMs }: Entry): number {
    return this.#renewals.expiryMs(node, { sinceMs: countFromMs });
  }

  #replace(node: string, after: Entry | undefined): void {
    const before = this.#entries.get(node);
    if (after === undefined) this.#entries.delete(node);
    else this.#entries.set(node, after);
    // A speaker that begins to shut down changes `nodesAnnouncing` for all its addresses.
    if (before?.lease.leaving !== after?.lease.leaving) this.#routes.replace(node, routesOf(before), undefined);
    this.#routes.replace(node, routesOf(before), routesOf(after));
    if (withoutRoutes(before) === withoutRoutes(after)) return;
    this.#speakers = undefined;
    this.#summary = undefined;
  }
}

function routesOf(entry: Entry | undefined): AddressSet | undefined {
  return entry?.isExpired === false ? entry.report?.announced : undefined;
}

/** A fingerprint of the entry's part in `speakers`. */
function withoutRoutes(entry: Entry | undefined): string {
  if (entry === undefined || entry.isExpired || entry.lease.leaving) return "";
  return JSON.stringify([entry.isConfirmed, { ...entry.report, announced: undefined }]);
}
