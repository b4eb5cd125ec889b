/** Why the holder counts as lost: what the detector says of it, and for whatever the wire cannot judge its Lease (election.md sections 4 and 5). */
import type { Holder } from "../../lib/model/virtual-ip.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { pathKey } from "../neighbours/path.ts";
import { type EvaluatedVerdict, isUnreachable } from "../neighbours/verdicts.ts";
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { type ElectionContext, isDueElseWake, type LocalInterface } from "./draft.ts";
import { ownCandidate, ownRankWithout, responsiveCandidates } from "./line.ts";

export interface DetectedFailure {
  readonly reason: MoveReason;
  /** Before this time the ones that come first have their chance, or the speaker its time to come back. */
  readonly notBeforeMs: number;
  /** Somebody was heard to announce it meanwhile, or this node fell silent for another: ask again first. */
  readonly probeFirst: boolean;
}

/** Why the wire makes this node the one that should answer; undefined while it says nothing or this node may not conclude it. */
export function detectedHolderFailure(context: ElectionContext, iface: LocalInterface): DetectedFailure | undefined {
  const { state, view } = context;
  const { record, lastAnnouncer, pendingRead } = state;
  if (
    record === undefined ||
    record.node === "" ||
    record.node === view.node ||
    view.shutdownRequested ||
    state.deleting
  )
    return undefined;
  const verdict = view.verdicts.get(pathKey(record.node, iface.interface));
  if (verdict === undefined || !verdict.actionable || ownRankWithout(context, record.node) < 0) return undefined;
  if (shouldDeferOnBrokenPath(context, iface, record.node, verdict)) return undefined;
  // Of a node that lives only what was asked for is silent: it may have been given others since.
  if (!isUnreachable(verdict) && !verdict.addresses.has(state.address)) return undefined;
  // The holder was named, or was heard, after the detector last spoke: it may be another process that came back. A verdict that is told in the
  // millisecond before the new plan reaches the worker counts for up to a second.
  const holderAnnouncedMs = lastAnnouncer?.node === record.node ? lastAnnouncer.atMs : Number.NEGATIVE_INFINITY;
  if (verdict.reportedMs <= Math.max(state.recordSeenMs, holderAnnouncedMs)) return undefined;
  const failedAtMs = verdict.sinceMs + (verdict.kind === "gone" ? 0 : TIMES.speakerRestartGraceMs);
  const turnMs = failedAtMs + ownRankWithout(context, record.node) * TIMES.detectorRankDelayMs;
  const recentAnnouncer =
    lastAnnouncer !== undefined && lastAnnouncer.atMs >= state.recordSeenMs ? lastAnnouncer : undefined;
  const reason = moveReasonForVerdict(verdict);
  if (recentAnnouncer !== undefined && recentAnnouncer.node !== record.node) {
    return {
      reason,
      notBeforeMs: Math.max(turnMs, recentAnnouncer.atMs + TIMES.trustAnnouncementMs),
      probeFirst: true,
    };
  }
  if (pendingRead !== undefined) {
    // With the API the record decides. Without it this node comes back by rank, asking first (rule Y).
    if (view.hasApi && !pendingRead.failed) return undefined;
    const resumeMs =
      pendingRead.sinceMs + (ownRankWithout(context, record.node) + 1) * TIMES.resumeRankDelayMs + jitterMs(context);
    return { reason, notBeforeMs: Math.max(turnMs, resumeMs), probeFirst: true };
  }
  const graceEndsMs = recentAnnouncer === undefined ? state.recordSeenMs + TIMES.newRecordGraceMs : 0;
  return { reason, notBeforeMs: Math.max(turnMs, graceEndsMs), probeFirst: false };
}

/**
 * Two nodes whose path is broken find each other gone, and would take from each other without end. Whoever was found gone leaves it to the
 * others to find that peer gone, who hear it; where there are none the peer is left alone for a while, as long as its Lease is renewed. Where the
 * only other candidate hears nobody and does not know it, nobody takes from that peer: three faults at once.
 */
function shouldDeferOnBrokenPath(
  context: ElectionContext,
  iface: LocalInterface,
  node: string,
  { kind, brokenPath }: EvaluatedVerdict,
): boolean {
  if (kind !== "gone" || brokenPath === undefined || context.view.peers.get(node)?.lease !== "fresh") return false;
  return (
    hasOtherCandidateOnSegment(context, iface, node) ||
    (brokenPath.isRenewingLease && !isDueElseWake(context, brokenPath.untilMs))
  );
}

/** Another candidate on this segment, which this node does not find silent, and which hears others. */
function hasOtherCandidateOnSegment(context: ElectionContext, iface: LocalInterface, node: string): boolean {
  const ownSegment = context.view.segments[iface.interface];
  return responsiveCandidates(context, node).some((candidate) => {
    const candidateSegment = context.view.peers.get(candidate.node)?.segments[candidate.interface];
    return (
      candidate.node !== context.view.node &&
      !candidate.isolated &&
      (ownSegment === undefined || candidateSegment === undefined || candidateSegment === ownSegment)
    );
  });
}

function moveReasonForVerdict({ kind }: EvaluatedVerdict): MoveReason {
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
function jitterMs(context: ElectionContext): number {
  return (context.state.lastRequestId * 37) % 50;
}

/** What the Lease says, for whatever the wire cannot judge, whichever process renews it: which one of a node has its records only that node judges. */
export function holderFailureByLease(context: ElectionContext, node: string): MoveReason | undefined {
  const peer = context.view.peers.get(node);
  if (peer === undefined || peer.lease === "none" || peer.node === undefined) return "holder-node-gone";
  if (peer.lease === "released") return "holder-released";
  return peer.lease === "expired" ? "holder-lease-expired" : undefined;
}

/**
 * A candidate on another segment than the holder's cannot hear whether it still answers there, and asking on its own wire proves nothing:
 * it waits until the Leases of all candidates that could have heard have run out too (E3); who hears nobody could not. Without names of segments, as from an
 * older speaker, all are taken to hear each other.
 */
export function shouldDeferToHolderSegment(context: ElectionContext, record: Holder): boolean {
  const { peers, segments } = context.view;
  const holderSegment = peers.get(record.node)?.segments[record.interface];
  const ownSegment = segments[ownCandidate(context)?.interface ?? ""];
  if (holderSegment === undefined || ownSegment === undefined || holderSegment === ownSegment) return false;
  return context.placement.ordered.some(
    (candidate) =>
      !candidate.isolated &&
      candidate.node !== context.view.node &&
      peers.get(candidate.node)?.segments[candidate.interface] === holderSegment,
  );
}
