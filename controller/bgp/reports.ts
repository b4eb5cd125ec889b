/**
 * Tracks the BGP reports in the speakers' Leases, and which speakers are alive. A report is void once its Lease has not
 * been renewed for LEASE_EXPIRY_MS. Mutated in place and uses no clock.
 */
import type { Ip } from "../../lib/address/ip.ts";
import type { IpRange } from "../../lib/address/range.ts";
import { BGP_ANNOTATION, type BgpReport, parseBgpReport } from "../../lib/model/bgp/report.ts";
import { asText, fields, type Json } from "../../lib/model/decode.ts";
import { LAYER2_KEY } from "../../lib/model/layer2-group.ts";
import {
  LEASE_EXPIRY_MS,
  LEAVING_ANNOTATION,
  parseRawNodeNetworks,
  type RawNodeNetworks,
} from "../../lib/model/speaker-lease.ts";

/** What the controller keeps of a speaker's Lease. See SpeakerLease for the fields. */
export interface LeaseSummary extends RawNodeNetworks {
  readonly instance: string;
  readonly renewTime: string;
  readonly leaving: boolean;
  /** The unparsed BgpReport. */
  readonly bgpJson: string | undefined;
  readonly mayLeaveLayer2: boolean;
  readonly layer2Label: string | undefined;
}

export function parseLeaseSummary(raw: Json): LeaseSummary | undefined {
  const networks = parseRawNodeNetworks(raw);
  const spec = fields(fields(raw)["spec"]);
  const meta = fields(fields(raw)["metadata"]);
  const annotations = fields(meta["annotations"]);
  return (
    networks && {
      ...networks,
      instance: asText(spec["holderIdentity"]) ?? "",
      renewTime: asText(spec["renewTime"]) ?? "",
      leaving: annotations[LEAVING_ANNOTATION] === "true",
      bgpJson: asText(annotations[BGP_ANNOTATION]),
      mayLeaveLayer2: annotations[LAYER2_KEY] === "false",
      layer2Label: asText(fields(meta["labels"])[LAYER2_KEY]),
    }
  );
}

export interface Speaker {
  readonly node: string;
  /** Undefined if the speaker has just started, or is from before BGP mode. */
  readonly report: BgpReport | undefined;
  /** False until this process has seen the Lease renewed. The speaker may have been dead for a long time. */
  readonly isConfirmed: boolean;
}

interface Entry extends Speaker {
  readonly lease: LeaseSummary;
  /** In monotonic milliseconds. Undefined once the Lease has expired. */
  readonly expiresMs: number | undefined;
}

export class BgpReports {
  /** By node. Bounded by the number of Leases. */
  readonly #entries = new Map<string, Entry>();
  /** The result of `speakers`, until the next change. */
  #speakers: readonly Speaker[] | undefined;

  /** The age of the existing Leases is unknown, so each gets the full time to be renewed. */
  constructor(leases: readonly LeaseSummary[], nowMs: number) {
    for (const lease of leases) this.#record(lease.node, lease, nowMs, false);
  }

  /** Call it when a node's Lease changes or is deleted. Returns whether that can change any status. */
  update(node: string, lease: LeaseSummary | undefined, nowMs: number): boolean {
    const changed = this.#record(node, lease, nowMs, true);
    if (changed) this.#speakers = undefined;
    return changed;
  }

  /** The Leases that are due to expire. */
  overdue(nowMs: number): readonly LeaseSummary[] {
    return [...this.#entries.values()].filter((entry) => isOverdue(entry, nowMs)).map(({ lease }) => lease);
  }

  /** When the next Lease is due to expire; Infinity if none is live. */
  nextExpiryMs(): number {
    return Math.min(...this.#live().map(({ expiresMs }) => expiresMs ?? Number.POSITIVE_INFINITY));
  }

  /** Voids the node's report, unless its Lease is no longer overdue. */
  expire(node: string, nowMs: number): void {
    const entry = this.#entries.get(node);
    if (entry === undefined || !isOverdue(entry, nowMs)) return;
    this.#entries.set(node, { ...entry, expiresMs: undefined });
    this.#speakers = undefined;
  }

  /** Gives a live Lease the full time again, because its renewals may have failed or been missed. */
  postponeExpiry(node: string, nowMs: number): void {
    const entry = this.#entries.get(node);
    if (entry?.expiresMs !== undefined) this.#entries.set(node, { ...entry, expiresMs: nowMs + LEASE_EXPIRY_MS });
  }

  /** The live speakers that are not shutting down, sorted by node. */
  speakers(): readonly Speaker[] {
    this.#speakers ??= this.#live()
      .filter(({ lease }) => !lease.leaving)
      .sort((left, right) => (left.node < right.node ? -1 : 1));
    return this.#speakers;
  }

  /** Whether any live speaker, even one that is shutting down, has yet to withdraw the address. */
  isAnnounced(ip: Ip): boolean {
    return this.#live().some((speaker) => announces(speaker, ip));
  }

  #live(): Entry[] {
    return [...this.#entries.values()].filter(({ expiresMs }) => expiresMs !== undefined);
  }

  #record(node: string, lease: LeaseSummary | undefined, nowMs: number, isConfirmed: boolean): boolean {
    if (lease === undefined || lease.instance === "") return this.#entries.delete(node);
    const before = this.#entries.get(node);
    const isSameReport = before?.lease.instance === lease.instance && before.lease.bgpJson === lease.bgpJson;
    const isSame = isSameReport && before.lease.leaving === lease.leaving;
    // Other processes also write to the Lease, which is no sign of life.
    if (isSame && before.lease.renewTime === lease.renewTime) return false;
    const report = isSameReport ? before.report : parseBgpReport(lease.bgpJson, lease.instance);
    this.#entries.set(node, { node, lease, report, isConfirmed, expiresMs: nowMs + LEASE_EXPIRY_MS });
    return !isSame || !before.isConfirmed || before.expiresMs === undefined;
  }
}

function isOverdue({ expiresMs }: Entry, nowMs: number): boolean {
  return expiresMs !== undefined && expiresMs <= nowMs;
}

/** Uses binary search, because it runs for every pair of node and address. Speakers report their ranges in order. */
export function announces({ report }: Speaker, { family, value }: Ip): boolean {
  const ranges: readonly IpRange[] = report?.announced ?? [];
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const range = ranges[middle] as IpRange;
    if (range.family < family || (range.family === family && range.last < value)) low = middle + 1;
    else if (range.family > family || range.first > value) high = middle;
    else return true;
  }
  return false;
}
