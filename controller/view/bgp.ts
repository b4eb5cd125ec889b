/** Reads what the speakers report about BGP in their Leases: their sessions and the addresses that they announce. */
import { parseIp } from "../../lib/address/ip.ts";
import { includesIp } from "../../lib/model/bgp/address-set.ts";
import { BGP_ANNOTATION, type BgpReport, parseBgpReport, type SessionReport } from "../../lib/model/bgp/report.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { hasSpeakerLeaseExpired, type LeaseView } from "./view.ts";

const MAX_NODES_PER_MESSAGE = 8;
const MAX_CAUSES_PER_MESSAGE = 3;

export interface NodeReport extends BgpReport {
  readonly node: string;
}

export interface NodeSession extends SessionReport {
  readonly node: string;
}

export interface SessionRow extends SessionReport {
  readonly nodes: readonly string[];
}

/** Leaves out the reports in expired Leases. */
export function listBgpReports(view: LeaseView): readonly NodeReport[] {
  return view.speakers.flatMap(({ node, meta, instance }) => {
    const report = parseBgpReport(meta.annotations[BGP_ANNOTATION], instance);
    return report === undefined || hasSpeakerLeaseExpired(view, node) ? [] : [{ ...report, node }];
  });
}

export function bgpNodesOf(reports: readonly NodeReport[], { address }: VirtualIP): readonly string[] {
  if (reports.length === 0) return [];
  const ip = parseIp(address);
  return reports.filter(({ announced }) => ip.ok && includesIp(announced, ip.value)).map(({ node }) => node);
}

export function listSessions(reports: readonly NodeReport[]): readonly NodeSession[] {
  return reports.flatMap(({ node, sessions }) => sessions.map((session) => ({ ...session, node })));
}

/** Sessions that differ only in their node share a row. Sorted by BGPPeer. */
export function groupSessions(sessions: readonly NodeSession[]): readonly SessionRow[] {
  const rows = new Map<string, SessionReport & { readonly nodes: string[] }>();
  for (const { node, ...session } of sessions) {
    const key = JSON.stringify(session);
    const row = rows.get(key) ?? { ...session, nodes: [] };
    row.nodes.push(node);
    rows.set(key, row);
  }
  return [...rows.values()].sort((left, right) => left.peer.localeCompare(right.peer));
}

/** The row as short texts, for a table. `bfd` is "" if the BGPPeer does not use BFD. */
export function formatSessionRow({ peer, address, isEstablished, reason, isBfdUp, nodes }: SessionRow) {
  return {
    peer,
    address,
    state: isEstablished ? "Established" : `Down (${reason})`,
    bfd: isBfdUp === undefined ? "" : isBfdUp ? "up" : "down",
    nodes: joinWithLimit(nodes, MAX_NODES_PER_MESSAGE),
  };
}

/** Describes the sessions that are down or have a warning. A BGPPeer's sessions with the same message share a line. */
export function describeSessions(sessions: readonly NodeSession[]): readonly string[] {
  const noteworthy = groupSessions(sessions).filter(({ isEstablished, message }) => !isEstablished || message !== "");
  const groups = Map.groupBy(
    noteworthy,
    ({ peer, isEstablished, reason, message }) =>
      `(BGPPeer ${peer}) is ${isEstablished ? "up" : "down"}: ${message || reason}`,
  );
  const list = (names: readonly string[]) => joinWithLimit([...new Set(names)], MAX_NODES_PER_MESSAGE);
  return [...groups].map(([state, rows]) => {
    const routers = list(rows.flatMap(({ address }) => address || []));
    return `The BGP session from ${list(rows.flatMap(({ nodes }) => nodes))}${routers && ` to ${routers}`} ${state}`;
  });
}

/** One message for each BGPPeer with a session that is down, since nodes can notice one fault in different ways. */
export function describeDownPeers(sessions: readonly NodeSession[]): ReadonlyMap<string, string> {
  const down = sessions.filter(({ isEstablished }) => !isEstablished);
  const byPeer = Map.groupBy(
    down.toSorted((left, right) => left.peer.localeCompare(right.peer)),
    ({ peer }) => peer,
  );
  return new Map(
    [...byPeer].map(([peer, group]) => [peer, joinWithLimit(describeSessions(group), MAX_CAUSES_PER_MESSAGE, "; ")]),
  );
}
