/** Why the holder counts as lost: what the detector says of it, and for whatever the wire cannot judge its Lease (election.md sections 4 and 5). */
import type { Holder } from "../../lib/model/virtual-ip.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { pathKey } from "../neighbours/path.ts";
import { isUnreachable, type WeighedVerdict } from "../neighbours/verdicts.ts";
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { type Draft, due, type On } from "./draft.ts";
import { livingOthers, ownCandidate, rankOf } from "./line.ts";

export interface LostOnWire {
  readonly why: MoveReason;
  /** Before this time the ones that come first have their chance, or the speaker its time to come back. */
  readonly notBeforeMs: number;
  /** Somebody was heard to announce it meanwhile, or this node fell silent for another: ask again first. */
  readonly probeFirst: boolean;
}

/** Why the wire makes this node the one that should answer; undefined while it says nothing or this node may not conclude it. */
export function lostOnWire(d: Draft, on: On): LostOnWire | undefined {
  const { s, view } = d;
  const { record, announcer, reading } = s;
  if (record === undefined || record.node === "" || record.node === view.node || view.ending || s.deleting)
    return undefined;
  const verdict = view.verdicts.get(pathKey(record.node, on.interface));
  if (verdict === undefined || !verdict.proven || rankOf(d, record.node) < 0) return undefined;
  if (isLeftToOthers(d, on, record.node, verdict)) return undefined;
  // Of a node that lives only what was asked for is silent: it may have been given others since.
  if (!isUnreachable(verdict) && !verdict.addresses.has(s.address)) return undefined;
  // The holder was named, or was heard, after the detector last spoke: it may be another process that came back. A verdict that is told in the
  // millisecond before the new plan reaches the worker counts for up to a second.
  const heardMs = announcer?.node === record.node ? announcer.atMs : Number.NEGATIVE_INFINITY;
  if (verdict.toldMs <= Math.max(s.recordSeenMs, heardMs)) return undefined;
  const judgedMs = verdict.sinceMs + (verdict.kind === "gone" ? 0 : TIMES.silentMs);
  const turnMs = judgedMs + rankOf(d, record.node) * TIMES.wireRankMs;
  const heard = announcer !== undefined && announcer.atMs >= s.recordSeenMs ? announcer : undefined;
  const why = reasonOf(verdict);
  if (heard !== undefined && heard.node !== record.node) {
    return { why, notBeforeMs: Math.max(turnMs, heard.atMs + TIMES.announcedMs), probeFirst: true };
  }
  if (reading !== undefined) {
    // With the API the record decides. Without it this node comes back by rank, asking first (rule Y).
    if (view.hasApi && !reading.failed) return undefined;
    const backMs = reading.sinceMs + (rankOf(d, record.node) + 1) * TIMES.comeBackRankMs + jitterMs(d);
    return { why, notBeforeMs: Math.max(turnMs, backMs), probeFirst: true };
  }
  const provenMs = heard === undefined ? s.recordSeenMs + TIMES.youngMs : 0;
  return { why, notBeforeMs: Math.max(turnMs, provenMs), probeFirst: false };
}

/**
 * Two nodes whose path is broken find each other gone, and would take from each other without end. Whoever was found gone leaves it to the
 * others to find that peer gone, who hear it; where there are none the peer is left alone for a while, as long as its Lease is renewed. Where the
 * only other candidate hears nobody and does not know it, nobody takes from that peer: three faults at once.
 */
function isLeftToOthers(d: Draft, on: On, node: string, { kind, brokenPath }: WeighedVerdict): boolean {
  if (kind !== "gone" || brokenPath === undefined || d.view.neighbours.get(node)?.lease !== "fresh") return false;
  return hasNeighbour(d, on, node) || (brokenPath.renews && !due(d, brokenPath.untilMs));
}

/** Another candidate on this segment, which this node does not find silent, and which hears others. */
function hasNeighbour(d: Draft, on: On, node: string): boolean {
  const here = d.view.segments[on.interface];
  return livingOthers(d, node).some((one) => {
    const there = d.view.neighbours.get(one.node)?.segments[one.interface];
    return one.node !== d.view.node && !one.isolated && (here === undefined || there === undefined || there === here);
  });
}

function reasonOf({ kind }: WeighedVerdict): MoveReason {
  switch (kind) {
    case "gone":
      return "holder-unreachable";
    case "silent":
      return "holder-speaker-silent";
    case "addresses":
      return "holder-address-silent";
    default:
      return assertNever(kind);
  }
}

/** Two that yielded to each other must not come back in step. Where a read is under way this does nearly all, and the pause by rank next to nothing. */
function jitterMs(d: Draft): number {
  return (d.s.serial * 37) % 50;
}

/** What the Lease says, for whatever the wire cannot judge, whichever process renews it: which one of a node has its records only that node judges. */
export function holderLost(d: Draft, node: string): MoveReason | undefined {
  const peer = d.view.neighbours.get(node);
  if (peer === undefined || peer.lease === "none" || peer.node === undefined) return "holder-node-gone";
  if (peer.lease === "released") return "holder-released";
  return peer.lease === "expired" ? "holder-lease-expired" : undefined;
}

/**
 * A candidate on another segment than the holder's cannot hear whether it still answers there, and asking on its own wire proves nothing:
 * it waits until the Leases of all candidates that could have heard have run out too (E3); who hears nobody could not. Without names of segments, as from an
 * older speaker, all are taken to hear each other.
 */
export function isLeftToNeighbours(d: Draft, record: Holder): boolean {
  const { neighbours, segments } = d.view;
  const there = neighbours.get(record.node)?.segments[record.interface];
  const here = segments[ownCandidate(d)?.interface ?? ""];
  if (there === undefined || here === undefined || there === here) return false;
  return d.place.ordered.some(
    (one) => !one.isolated && one.node !== d.view.node && neighbours.get(one.node)?.segments[one.interface] === there,
  );
}
