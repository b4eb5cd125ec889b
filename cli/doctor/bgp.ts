/** The checks of `kubectl berth doctor` for BGP pools and BGPPeers. */

import { findPoolSpace } from "../../controller/ipam/allocation/allocator.ts";
import { describeSessions, listBgpReports, listSessions } from "../../controller/view/bgp.ts";
import type { AddressRow } from "../../controller/view/status.ts";
import { selectsPeer, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { nullBlockWarning } from "../../lib/model/decode.ts";
import { matchesSelector } from "../../lib/model/selector.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { ALLOCATE_ONLY, BGP_PEERS_UNREAD } from "../explain/bgp.ts";
import { ignoredAttributeProblems, missingPeerProblems, unusedRouteProblems } from "../explain/bgp-routes.ts";
import { formatList } from "../output/text.ts";
import { affectedInPool, type Finding, failure, skipped, warning } from "./finding.ts";

export function checkBgpPools(snapshot: Snapshot, addresses: readonly AddressRow[]): readonly Finding[] {
  const sessions = listSessions(listBgpReports(snapshot));
  return snapshot.pools.flatMap(({ meta, l2, bgp }) => {
    const subject = `IPPool ${meta.name}`;
    if (bgp === undefined) return [];
    if (bgp.peers?.length === 0)
      return usesLayer2({ l2 }) ? [] : skipped(`${subject} was not checked: ${ALLOCATE_ONLY}`);
    if (snapshot.bgpPeers === undefined) return skipped(`${subject}: BGP was not checked: ${BGP_PEERS_UNREAD}`);
    const problems = missingPeerProblems(snapshot, bgp);
    const warnings = [
      ...nodeSubnetProblems(snapshot, meta.name),
      ...unusedRouteProblems(snapshot, bgp, sessions),
      ...ignoredAttributeProblems(snapshot, bgp),
    ];
    return [
      problems.length === 0
        ? { isGood: true, message: `${subject}: its BGPPeers exist` }
        : failure(`${subject}: ${problems.join(". ")}`, affectedInPool(addresses, meta.name, ["NoPeer"])),
      ...warnings.map((message) => warning(`${subject}: ${message}`)),
    ];
  });
}

function nodeSubnetProblems({ context }: Snapshot, poolName: string): readonly string[] {
  const problems = findPoolSpace(context.allocations.allocator, poolName)?.pool.problems ?? [];
  return problems.filter(({ reason }) => reason === "NodeSubnetOverlap").map(({ message }) => message);
}

/** Counts each BGPPeer's sessions, unless one is down, which is among the problems of `status`. */
export function checkBgpPeers(snapshot: Snapshot): readonly Finding[] {
  const allSessions = listSessions(listBgpReports(snapshot));
  return (snapshot.bgpPeers ?? []).flatMap(({ meta, nodeSelector, bfd }) => {
    const subject = `BGPPeer ${meta.name}`;
    const selected = snapshot.nodes.filter((node) => matchesSelector(nodeSelector, node.meta.labels));
    if (selected.length === 0) return { isGood: false, message: `${subject}: spec.nodeSelector matches no node` };
    const sessions = allSessions.filter(({ peer }) => peer === meta.name);
    const established = sessions.filter(({ isEstablished }) => isEstablished);
    const unreported = selected
      .map((node) => node.meta.name)
      .filter((name) => !sessions.some(({ node }) => node === name));
    const noReport = `${subject}: no session is reported for ${formatList(unreported)}. Check that the speaker there is running and up to date`;
    const isUsed = snapshot.pools.some(({ bgp }) => bgp !== undefined && selectsPeer(bgp, meta.name));
    const unused = `${subject}: no IPPool uses it. Add bgp: {} to an IPPool's spec, or list the BGPPeer in spec.bgp.peers`;
    const nullBfd = bfd === undefined ? nullBlockWarning(meta, "bfd", "BFD") : undefined;
    const count = `${subject}: ${established.length} of ${sessions.length} sessions established`;
    return [
      ...(established.length < sessions.length ? [] : [{ isGood: established.length > 0, message: count }]),
      ...(unreported.length === 0 ? [] : [warning(noReport)]),
      ...(nullBfd === undefined ? [] : [warning(`${subject}: ${nullBfd}`)]),
      ...(isUsed ? [] : [warning(unused)]),
      ...describeSessions(established).map(warning),
    ];
  });
}
