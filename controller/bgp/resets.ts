/**
 * Chooses the one node that may interrupt its BGP sessions. speaker/bgp/resets.ts describes the procedure. The turn
 * covers all BGPPeers, because several can name the same router or the same Secret.
 */
import { type BGPPeer, RESET_FAILED, type ResetTurn } from "../../lib/model/bgp/peer.ts";
import type { Speaker } from "./reports.ts";

/** A node whose sessions with a BGPPeer have not come back after an edit. */
export interface ResetFailure {
  readonly node: string;
  readonly peer: string;
}

/**
 * The speaker reports a failure, but forgets it when it restarts. The status therefore keeps it until the node has a
 * session again, the BGPPeer's spec changes, or no node waits any longer, as after a Secret was reverted.
 */
export function findResetFailure(peers: readonly BGPPeer[], speakers: readonly Speaker[]): ResetFailure | undefined {
  for (const { node, report, isConfirmed } of speakers)
    if (isConfirmed && report?.failedPeer !== undefined) return { node, peer: report.failedPeer };
  const halted = peers.find(({ meta, conditions }) =>
    conditions.some(
      ({ reason, observedGeneration }) => reason === RESET_FAILED && observedGeneration === meta.generation,
    ),
  );
  if (halted?.reset === undefined) return undefined;
  const failure = { node: halted.reset.node, peer: halted.meta.name };
  const report = speakers.find(({ node }) => node === failure.node)?.report;
  if (report?.failedPeer === failure.peer) return failure;
  const sessions = report?.sessions.filter(({ peer }) => peer === failure.peer);
  const isBack = sessions?.length === 0 || sessions?.some(({ isEstablished }) => isEstablished);
  return !isBack && speakers.some((other) => other.report?.resetRequest !== undefined) ? failure : undefined;
}

/** @param speakers The live speakers, so that a dead node loses its turn unless its reset has failed. */
export function nextResetTurn(
  current: ResetTurn | undefined,
  speakers: readonly Speaker[],
  failure: ResetFailure | undefined,
): ResetTurn | undefined {
  if (failure !== undefined) return { node: failure.node };
  const choose = (candidates: readonly Speaker[]) =>
    candidates.find(({ node }) => node === current?.node) ?? candidates[0];
  const reconnecting = choose(speakers.filter(({ report, isConfirmed }) => isConfirmed && report?.isReconnecting));
  if (reconnecting !== undefined) return { node: reconnecting.node };
  // A new leader does not know yet whether the other reports are those of dead nodes.
  if (speakers.some(({ isConfirmed }) => !isConfirmed)) return current;
  const waiting = choose(speakers.filter(({ report }) => report?.resetRequest !== undefined));
  return waiting && { node: waiting.node, request: waiting.report?.resetRequest };
}
