/** Derives the status of a BGPPeer from the speakers' reports. */
import { type BGPPeer, parseBGPPeer } from "../../lib/model/bgp/peer.ts";
import {
  conditionJson,
  type DesiredCondition,
  isConditionUpToDate,
  stampCondition,
} from "../../lib/model/conditions.ts";
import { asInteger, asText, fields, items, type Json, type JsonObject } from "../../lib/model/decode.ts";
import { joinWithLimit, NOTE_MAX_BYTES, truncateToBytes } from "../../lib/model/text.ts";
import type { Speaker } from "./reports.ts";

/** These two limits are in the CRD. The second applies to a session's address and reason. */
const DOWN_SESSIONS_MAX = 32;
const FIELD_MAX_BYTES = 64;
const MAX_PROBLEMS_PER_MESSAGE = 3;
const MAX_NODES_PER_PROBLEM = 4;

type NodeSession = {
  readonly node: string;
  readonly address: string;
  readonly reason: string;
  readonly message: string;
};

/** A BGPPeer with the parts of its status that speakers do not need. */
export interface PeerWithStatus extends BGPPeer {
  readonly status: {
    readonly observedGeneration: number;
    readonly addresses: string;
    /** Established and total, as in "2/3". */
    readonly sessions: string;
    /** The same for BFD; "" if the BGPPeer does not use it. */
    readonly bfd: string;
    readonly downSessions: readonly NodeSession[];
  };
}

export function parsePeerWithStatus(raw: Json): PeerWithStatus | undefined {
  const peer = parseBGPPeer(raw);
  const status = fields(fields(raw)["status"]);
  const text = (value: Json | undefined) => asText(value) ?? "";
  return (
    peer && {
      ...peer,
      status: {
        observedGeneration: asInteger(status["observedGeneration"]) ?? -1,
        addresses: text(status["addresses"]),
        sessions: text(status["sessions"]),
        bfd: text(status["bfd"]),
        downSessions: items(status["downSessions"])
          .map(fields)
          .map(({ node, address, reason, message }) => ({
            node: text(node),
            address: text(address),
            reason: text(reason),
            message: text(message),
          })),
      },
    }
  );
}

export interface PeerStatusPlan {
  /** For a merge patch. */
  readonly status: JsonObject;
  /** Describes the sessions that have just gone down, if any. */
  readonly warning: string | undefined;
}

/** Returns undefined if the status is up to date. `nowText` is the current time in RFC 3339 format. */
export function planPeerStatus(
  peer: PeerWithStatus,
  speakers: readonly Speaker[],
  nowText: string,
): PeerStatusPlan | undefined {
  const wasConnected = new Set(peer.connectedNodes.map(({ name }) => name));
  const wasDown = (node: string, address?: string) =>
    peer.status.downSessions.some((down) => down.node === node && (address ?? down.address) === down.address);
  // A new leader must not bring back a node that its predecessor found dead: other nodes might withdraw in its favour.
  const trusted = speakers.filter(({ node, isConfirmed }) => isConfirmed || wasConnected.has(node) || wasDown(node));
  const sessions = trusted.flatMap(({ node, report }) =>
    (report?.sessions ?? [])
      .filter((session) => session.peer === peer.meta.name)
      .map((session) => ({ ...session, node, rank: report?.rank, selectors: report?.selectors })),
  );
  const established = sessions.filter(({ isEstablished }) => isEstablished);
  const down = sessions.filter(({ isEstablished }) => !isEstablished);
  const connectedNodes = [...new Map(established.map((session) => [session.node, session])).values()].flatMap(
    ({ node: name, rank, selectors }) => (rank === undefined ? [] : [{ name, rank, ...(selectors && { selectors }) }]),
  );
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
  const ready = readyCondition(peer, established, down);
  const isSame = JSON.stringify([status, connectedNodes]) === JSON.stringify([peer.status, peer.connectedNodes]);
  if (isSame && isConditionUpToDate(peer.conditions, ready)) return undefined;
  const condition = stampCondition(peer.conditions, ready, { nowText, observedGeneration: peer.meta.generation });
  // A speaker that has just started, or whose BGPPeer was edited, reports Connecting until its first attempt ends.
  const lost = status.downSessions.filter(
    ({ node, address, reason }) => wasConnected.has(node) && !wasDown(node, address) && reason !== "Connecting",
  );
  return {
    status: { ...status, connectedNodes, conditions: [conditionJson(condition)] },
    warning: lost.length === 0 ? undefined : `Session down from ${describeSessions(lost)}`,
  };
}

function readyCondition(
  { nodeSelector }: BGPPeer,
  established: readonly NodeSession[],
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
  if (down.length === 0)
    return { type, status: "True", reason: "Established", message: `All sessions are established${suffix}` };
  return { type, status: "False", reason: "SessionDown", message: `Down from ${describeSessions(down)}${suffix}` };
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
