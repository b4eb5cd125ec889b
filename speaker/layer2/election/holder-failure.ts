/**
 * Decides whether the holder has failed, and when it is this node's turn to replace it. The failure detector's verdict
 * decides. Where probing cannot tell, the holder's Lease does.
 *
 * If a node takes over during an API outage and then fails too, only the peers that saw its announcement detect that
 * second failure.
 *
 * When the only server returns after it has marked the other nodes NotReady, addresses with externalTrafficPolicy Local
 * move to it. So do the others, if it kept its carrier while it was cut off. An address also moves back to a returning
 * node that regains the API server seconds before the new holder does.
 */

import type { Holder } from "../../../lib/model/virtual-ip.ts";
import { assertNever } from "../../../lib/runtime/errors.ts";
import { pathKey } from "../peers/path.ts";
import { hasKubeletStopped } from "../peers/suspects.ts";
import { appliesToAddress, type EvaluatedVerdict } from "../peers/verdicts.ts";
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { ownCandidate, ownRankWithout, responsiveFilter } from "./candidate-order.ts";
import { type ElectionContext, isDueElseWake, type LocalInterface } from "./context.ts";

export interface DetectedFailure {
  readonly reason: MoveReason;
  /** This node waits until then, so that higher-ranked candidates can go first or the holder's speaker can restart. */
  readonly notBeforeMs: number;
  /**
   * Probe before taking over, because another node has announced the address, or this node withdrew in favour of
   * another node.
   */
  readonly probeFirst: boolean;
}

/**
 * Why and when this node should take over according to the failure detector. Undefined if there is no verdict that it
 * may act on.
 */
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
  if (verdict === undefined || !verdict.actionable) return undefined;
  const rank = ownRankWithout(context, record.node);
  if (rank < 0) return undefined;
  if (shouldDeferOnBrokenPath(context, iface, record.node, verdict)) return undefined;
  const holderAnnouncedMs = lastAnnouncer?.node === record.node ? lastAnnouncer.atMs : Number.NEGATIVE_INFINITY;
  if (!appliesToAddress(verdict, state.address, Math.max(state.recordSeenMs, holderAnnouncedMs))) return undefined;
  const failedAtMs = verdict.sinceMs + recoveryGraceMs(context, verdict);
  const turnMs = failedAtMs + rank * TIMES.detectorRankDelayMs;
  const recentAnnouncer =
    lastAnnouncer !== undefined && lastAnnouncer.atMs >= state.recordSeenMs ? lastAnnouncer : undefined;
  const reason = moveReasonForVerdict(verdict);
  if (recentAnnouncer !== undefined && recentAnnouncer.node !== record.node) {
    // A third node seems to have taken over. Assume for `trustAnnouncementMs` that it holds the address.
    return {
      reason,
      notBeforeMs: Math.max(turnMs, recentAnnouncer.atMs + TIMES.trustAnnouncementMs),
      probeFirst: true,
    };
  }
  if (pendingRead !== undefined) {
    // This node is waiting to read the record, typically after it withdrew. If the API server is available, let that
    // read decide. Otherwise resume after a delay by rank, and probe first.
    if (view.hasApi && !pendingRead.failed) return undefined;
    const resumeMs = pendingRead.sinceMs + (rank + 1) * TIMES.resumeRankDelayMs + jitterMs(context);
    return { reason, notBeforeMs: Math.max(turnMs, resumeMs), probeFirst: true };
  }
  const graceEndsMs = recentAnnouncer === undefined ? state.recordSeenMs + TIMES.newRecordGraceMs : 0;
  return { reason, notBeforeMs: Math.max(turnMs, graceEndsMs), probeFirst: false };
}

function recoveryGraceMs({ view, now }: ElectionContext, { kind, node }: EvaluatedVerdict): number {
  if (kind === "gone") return 0;
  return kind === "silent" && hasKubeletStopped(view, node, now)
    ? TIMES.speakerStallGraceMs
    : TIMES.speakerRestartGraceMs;
}

/**
 * If the path to the holder seems broken (peers/broken-paths.ts), this node leaves the take-over to the other
 * candidates, which can tell whether the holder is really dead. If there are no others, it waits until
 * `brokenPath.untilMs`, or until the holder misses a Lease renewal.
 *
 * If the holder then dies, and the only other candidate has lost its network without noticing, no node takes over. That
 * requires three faults at once.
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

/** Whether this L2 segment has another candidate that is responsive and not isolated. */
function hasOtherCandidateOnSegment(context: ElectionContext, iface: LocalInterface, node: string): boolean {
  const ownSegment = context.view.segments[iface.interface];
  const responsive = context.placement.candidates.values().filter(responsiveFilter(context, node));
  return responsive.some((candidate) => {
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

/**
 * A pseudo-random delay of under 50 ms. Two nodes can each withdraw on receiving the other's announcement, and this
 * delay keeps them from resuming together. The delay by rank is not enough for that, because each node counts it from
 * the start of its own pending read.
 */
function jitterMs(context: ElectionContext): number {
  return (context.state.lastRequestId * 37) % 50;
}

/**
 * Why the holder counts as failed according to its Lease and Node, if it does. The Lease may be renewed by another
 * speaker process than the one in the record. That is no failure, because a node's processes settle among themselves
 * which of them announces its addresses.
 */
export function holderFailureByLease(context: ElectionContext, node: string): MoveReason | undefined {
  const peer = context.view.peers.get(node);
  if (peer === undefined || peer.lease === "none" || peer.node === undefined) return "holder-node-gone";
  if (peer.lease === "released") return "holder-released";
  return peer.lease === "expired" ? "holder-lease-expired" : undefined;
}

/**
 * Whether to leave the take-over to the candidates on the holder's L2 segment. A node on another segment cannot probe
 * whether the holder is still announcing. It therefore waits while the holder's segment has a candidate that is not
 * isolated. If that whole segment has failed, the wait ends when the Leases of its candidates expire.
 *
 * Each node publishes names for its segments in its Lease. If they are missing, as with older speakers, all nodes are
 * assumed to share a segment.
 */
export function shouldDeferToHolderSegment(context: ElectionContext, record: Holder): boolean {
  const { peers, segments } = context.view;
  const holderSegment = peers.get(record.node)?.segments[record.interface];
  const ownSegment = segments[ownCandidate(context)?.interface ?? ""];
  if (holderSegment === undefined || ownSegment === undefined || holderSegment === ownSegment) return false;
  return context.placement.candidates
    .values()
    .some(
      (candidate) =>
        !candidate.isolated &&
        candidate.node !== context.view.node &&
        peers.get(candidate.node)?.segments[candidate.interface] === holderSegment,
    );
}
