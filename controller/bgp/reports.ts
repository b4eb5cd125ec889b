/**
 * Tracks the BGP reports in the speakers' Leases, and which speakers are alive. A report is void once its Lease has not
 * been renewed for LEASE_EXPIRY_MS. Mutated in place and uses no clock.
 */
import type { Ip } from "../../lib/address/ip.ts";
import type { AddressSet } from "../../lib/model/bgp/address-set.ts";
import { BGP_ANNOTATION, type BgpReport, parseBgpReport } from "../../lib/model/bgp/report.ts";
import { asText, fields, type Json } from "../../lib/model/decode.ts";
import { LAYER2_KEY } from "../../lib/model/layer2-group.ts";
import {
  LEASE_EXPIRY_MS,
  LEAVING_ANNOTATION,
  parseRawNodeNetworks,
  type RawNodeNetworks,
} from "../../lib/model/speaker-lease.ts";
import { RouteIndex } from "./route-index.ts";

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
  /** In monotonic milliseconds. Undefined once the Lease has expired. */
  readonly expiresMs: number | undefined;
}

export class BgpReports {
  /** By node. Bounded by the number of Leases. */
  readonly #entries = new Map<string, Entry>();
  /** The routes of the live speakers. */
  readonly #routes = new RouteIndex();
  /** The results of `speakers` and `summary`, until the next change. */
  #speakers: readonly Speaker[] | undefined;
  #summary: SpeakerSummary | undefined;

  /** The age of the existing Leases is unknown, so each gets the full time to be renewed. */
  constructor(leases: readonly LeaseSummary[], nowMs: number) {
    for (const lease of leases) this.#record(lease.node, lease, nowMs, false);
  }

  /** Call it when a node's Lease changes or is deleted. Returns whether that can change any status. */
  update(node: string, lease: LeaseSummary | undefined, nowMs: number): boolean {
    return this.#record(node, lease, nowMs, true);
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
    if (entry !== undefined && isOverdue(entry, nowMs)) this.#replace(node, { ...entry, expiresMs: undefined });
  }

  /** Gives a live Lease the full time again, because its renewals may have failed or been missed. */
  postponeExpiry(node: string, nowMs: number): void {
    const entry = this.#entries.get(node);
    if (entry?.expiresMs !== undefined) this.#entries.set(node, { ...entry, expiresMs: nowMs + LEASE_EXPIRY_MS });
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

  /** Whether any live speaker, even one that is shutting down, has yet to withdraw the address. */
  isAnnounced(ip: Ip): boolean {
    return this.#routes.nodesOf(ip).next().done !== true;
  }

  /** The addresses for which `nodesAnnouncing` or `isAnnounced` may have changed since the previous call. */
  takeChangedAddresses(): AddressSet {
    return this.#routes.takeChanged();
  }

  #live(): Entry[] {
    return [...this.#entries.values()].filter(({ expiresMs }) => expiresMs !== undefined);
  }

  #record(node: string, lease: LeaseSummary | undefined, nowMs: number, isConfirmed: boolean): boolean {
    const before = this.#entries.get(node);
    if (lease === undefined || lease.instance === "") {
      if (before !== undefined) this.#replace(node, undefined);
      return before !== undefined;
    }
    const isSameReport = before?.lease.instance === lease.instance && before.lease.bgpJson === lease.bgpJson;
    const isSame = isSameReport && before.lease.leaving === lease.leaving;
    // Other processes also write to the Lease, which is no sign of life.
    if (isSame && before.lease.renewTime === lease.renewTime) return false;
    const report = isSameReport ? before.report : parseBgpReport(lease.bgpJson, lease.instance);
    const entry = { node, lease, report, isConfirmed, expiresMs: nowMs + LEASE_EXPIRY_MS };
    const isRenewal = isSame && before.isConfirmed && before.expiresMs !== undefined;
    if (isRenewal) this.#entries.set(node, entry);
    else this.#replace(node, entry);
    return !isRenewal;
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

function isOverdue({ expiresMs }: Entry, nowMs: number): boolean {
  return expiresMs !== undefined && expiresMs <= nowMs;
}

function routesOf(entry: Entry | undefined): AddressSet | undefined {
  return entry?.expiresMs === undefined ? undefined : entry.report?.announced;
}

/** A fingerprint of the entry's part in `speakers`. */
function withoutRoutes(entry: Entry | undefined): string {
  if (entry?.expiresMs === undefined || entry.lease.leaving) return "";
  return JSON.stringify([entry.isConfirmed, { ...entry.report, announced: undefined }]);
}
