/**
 * Chooses the one node that may interrupt its BGP sessions. speaker/bgp/resets.ts describes the procedure. The turn
 * covers all BGPPeers, because several can name the same router or the same Secret.
 */
import type { ResetTurn } from "../../lib/model/bgp/peer.ts";
import type { Speaker } from "./reports.ts";

/** @param speakers The live speakers, so that a dead node loses its turn. */
export function nextResetTurn(current: ResetTurn | undefined, speakers: readonly Speaker[]): ResetTurn | undefined {
  // A new leader does not know yet which reports are those of dead nodes.
  if (speakers.some(({ isConfirmed }) => !isConfirmed)) return current;
  const choose = (candidates: readonly Speaker[]) =>
    candidates.find(({ node }) => node === current?.node) ?? candidates[0];
  const reconnecting = choose(speakers.filter(({ report }) => report?.isReconnecting));
  if (reconnecting !== undefined) return { node: reconnecting.node };
  const waiting = choose(speakers.filter(({ report }) => report?.resetRequest !== undefined));
  return waiting && { node: waiting.node, request: waiting.report?.resetRequest };
}
