/** Derives the status of a BGPPeer from the speakers' reports. */
import {
  type BGPPeer,
  type NodeSession,
  type PeerWithStatus,
  RESET_FAILED,
  type ResetTurn,
} from "../../lib/model/bgp/peer.ts";
import type { SessionReport } from "../../lib/model/bgp/report.ts";
import {
  conditionJson,
  type DesiredCondition,
  isConditionUpToDate,
  stampCondition,
} from "../../lib/model/conditions.ts";
import { type JsonObject, nullBlockWarning } from "../../lib/model/decode.ts";
import { joinWithLimit, NOTE_MAX_BYTES, truncateToBytes } from "../../lib/model/text.ts";
import type { Speaker } from "./reports.ts";
import type { ResetFailure } from "./resets.ts";

/** These two limits are in the CRD. The second applies to a session's address and reason. */
const DOWN_SESSIONS_MAX = 32;
const FIELD_MAX_BYTES = 64;
const MAX_PROBLEMS_PER_MESSAGE = 3;
const MAX_NODES_PER_PROBLEM = 4;

interface PeerStatusPlan {
  /** For a merge patch. Undefined if the status is up to date. */
  readonly status: JsonObject | undefined;
  /** The events for what has just gone wrong. */
  readonly warnings: readonly { readonly reason: string; readonly message: string }[];
  /** All sessions that are down, of which the status lists only the first DOWN_SESSIONS_MAX. */
  readonly down: ReadonlySet<string>;
}

interface PeerContext {
  readonly speakers: readonly Speaker[];
  readonly turn: ResetTurn | undefined;
  readonly failure: ResetFailure | undefined;
  /** The `down` of the last plan that this process carried out. */
  readonly lastDown: ReadonlySet<string> | undefined;
}

export function planPeerStatus(
  peer: PeerWithStatus,
  { speakers, turn, failure, lastDown }: PeerContext,
  wallMs: number,
): PeerStatusPlan {
  const wasConnected = new Set(peer.connectedNodes.map(({ name }) => name));
  const wasListed = new Set(peer.status.downSessions.map(({ node }) => node));
  // A new leader must not bring back a node that its predecessor found dead: other nodes might withdraw in its favour.
  const wasAlive = (node: string) => wasConnected.has(node) || wasListed.has(node) || node === turn?.node;
  const trusted = speakers.filter(({ node, isConfirmed }) => isConfirmed || wasAlive(node));
  const sessions = trusted.flatMap(({ node, report }) =>
    (report?.sessions ?? [])
      .filter((session) => session.peer === peer.meta.name)
      .map((session) => ({ ...session, node, rank: report?.rank, selectors: report?.selectors })),
  );
  const established = sessions.filter(({ isEstablished }) => isEstablished);
  const down = sessions.filter(({ isEstablished }) => !isEstablished);
  // A node that is about to reset is left out, so that the nodes that have withdrawn in its favour announce in time.
  const staying = established.filter(({ node }) => node !== turn?.node || turn.request === undefined);
  const connectedNodes = [...new Map(staying.map((session) => [session.node, session])).values()].flatMap(
    ({ node: name, rank, selectors }) => (rank === undefined ? [] : [{ name, rank, ...(selectors && { selectors }) }]),
  );
  const failed = failure?.peer === peer.meta.name ? failure.node : undefined;
  const reset = failed !== undefined || sessions.some(({ node }) => node === turn?.node) ? turn : undefined;
  const status = {
    observedGeneration: peer.meta.generation,
    addresses:
      peer.addresses.join() || (peer.interfaceName ? `unnumbered on ${peer.interfaceName}` : "default gateway"),
    sessions: `${established.length}/${sessions.length}`,
    bfd: peer.bfd === undefined ? "" : `${sessions.filter(({ isBfdUp }) => isBfdUp).length}/${sessions.length}`,
    downSessions: down.slice(0, DOWN_SESSIONS_MAX).map(({ node, address, reason, message }) => ({
      node,
      address: truncateToBytes(address, FIELD_MAX_BYTES),
      reason: truncateToBytes(reason, FIELD_MAX_BYTES),
      message: truncateToBytes(message, NOTE_MAX_BYTES),
    })),
  };
  const health = failed === undefined ? readyCondition(peer, established, down) : resetFailedCondition(failed, down);
  const nullBfd = peer.bfd === undefined ? nullBlockWarning(peer.meta, "bfd", "BFD") : undefined;
  const ready = nullBfd === undefined ? health : { ...health, message: `${health.message}. ${nullBfd}` };
  const isSame =
    JSON.stringify([status, connectedNodes, reset]) === JSON.stringify([peer.status, peer.connectedNodes, peer.reset]);
  const condition = stampCondition(peer.conditions, ready, { wallMs, observedGeneration: peer.meta.generation });
  const patch = {
    ...status,
    connectedNodes,
    reset: reset === undefined ? null : { node: reset.node, request: reset.request ?? null },
    conditions: [conditionJson(condition)],
  };
  // A speaker that has just started, or whose BGPPeer was edited, reports Connecting until its first attempt ends.
  const lost = down.filter(
    (session) => wasConnected.has(session.node) && session.reason !== "Connecting" && !wasDown(session, peer, lastDown),
  );
  const isNullBfdNew = nullBfd !== undefined && !peer.conditions.some(({ message }) => message.includes(nullBfd));
  const hasJustFailed = failed !== undefined && !peer.conditions.some(({ reason }) => reason === RESET_FAILED);
  return {
    status: isSame && isConditionUpToDate(peer.conditions, ready) ? undefined : patch,
    warnings: [
      ...(lost.length === 0 ? [] : [{ reason: "SessionDown", message: `Session down from ${describeSessions(lost)}` }]),
      ...(hasJustFailed ? [{ reason: RESET_FAILED, message: health.message }] : []),
      ...(isNullBfdNew ? [{ reason: "NullBlock", message: nullBfd }] : []),
    ],
    down: new Set(down.map(keyOf)),
  };
}

const keyOf = ({ node, address }: NodeSession) => `${node} ${address}`;

/** A new leader has only the status. It assumes that the sessions beyond a full list were down before. */
function wasDown(session: NodeSession, peer: PeerWithStatus, lastDown: ReadonlySet<string> | undefined): boolean {
  if (lastDown !== undefined) return lastDown.has(keyOf(session));
  const last = peer.status.downSessions[DOWN_SESSIONS_MAX - 1];
  const isBeyondList = last !== undefined && session.node >= last.node;
  return isBeyondList || peer.status.downSessions.some((listed) => keyOf(listed) === keyOf(session));
}

function resetFailedCondition(node: string, down: readonly NodeSession[]): DesiredCondition {
  const problem = `${node} has not reconnected after an edit, so no other node resets its sessions`;
  const isReporting = down.some((session) => session.node === node);
  const remedy = isReporting
    ? "Revert the edit, or configure the router to match it"
    : `If ${node} is gone for good, revert the edit and apply it again`;
  const ownFirst = down.toSorted((left, right) => Number(right.node === node) - Number(left.node === node));
  const cause = down.length === 0 ? "" : `. Down from ${describeSessions(ownFirst)}`;
  return { type: "Ready", status: "False", reason: RESET_FAILED, message: `${problem}. ${remedy}${cause}` };
}

function readyCondition(
  { nodeSelector }: BGPPeer,
  established: readonly (NodeSession & SessionReport)[],
  down: readonly NodeSession[],
): DesiredCondition {
  const type = "Ready";
  if (established.length + down.length === 0) {
    const cause = nodeSelector === undefined ? "No speaker" : "spec.nodeSelector selects no node, or no speaker";
    const message = `${cause} reports a session. Check that the speakers are running and up to date`;
    return { type, status: "False", reason: "NoNodeSelected", message };
  }
  const warnings = established.filter(({ message }) => message !== "");
  const suffix = warnings.length === 0 ? "" : `. Warning from ${describeSessions(warnings)}`;
  if (down.length === 0) {
    const message = `All sessions are established${suffix}${describeGracefulRestart(established)}`;
    return { type, status: "True", reason: "Established", message };
  }
  return { type, status: "False", reason: "SessionDown", message: `Down from ${describeSessions(down)}${suffix}` };
}

/** Not a warning, because rolling updates cope with it. */
function describeGracefulRestart(established: readonly SessionReport[]): string {
  const routers = new Set(
    established.flatMap(({ address, lacksGracefulRestart }) => (lacksGracefulRestart ? address : [])),
  );
  if (routers.size === 0) return "";
  const names = joinWithLimit([...routers], MAX_PROBLEMS_PER_MESSAGE);
  return `. Graceful restart is off on ${names}, so a speaker update briefly withdraws each node's routes in turn`;
}

/** Gives "n1, n2 to 10.0.0.1: MESSAGE; n3 to …", so that a problem that many nodes share is described once. */
function describeSessions(sessions: readonly NodeSession[]): string {
  const byProblem = Map.groupBy(
    sessions,
    ({ address, reason, message }) => `${address === "" ? "" : ` to ${address}`}: ${message || reason}`,
  );
  const texts = [...byProblem].map(([problem, affected]) => {
    const nodes = affected.map(({ node }) => node);
    return `${joinWithLimit(nodes, MAX_NODES_PER_PROBLEM)}${problem}`;
  });
  return joinWithLimit(texts, MAX_PROBLEMS_PER_MESSAGE, "; ");
}
