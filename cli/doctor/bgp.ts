/** The checks of `kubectl berth doctor` for BGP pools and BGPPeers. */
import { describeSessions, listBgpReports, listSessions } from "../../controller/view/bgp.ts";
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { matchesSelector } from "../../lib/model/selector.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import { ALLOCATE_ONLY, BGP_PEERS_UNREAD, missingPeerProblems } from "../explain/bgp.ts";
import type { Snapshot } from "../snapshot.ts";
import { type Finding, skipped, warning } from "./finding.ts";

const MAX_NAMES_PER_MESSAGE = 8;

export function checkBgpPools(snapshot: Snapshot): readonly Finding[] {
  return snapshot.pools.flatMap(({ meta, l2, bgp }) => {
    const subject = `IPPool ${meta.name}`;
    if (bgp === undefined) return [];
    if (bgp.peers?.length === 0)
      return usesLayer2({ l2 }) ? [] : skipped(`${subject} was not checked: ${ALLOCATE_ONLY}`);
    if (snapshot.bgpPeers === undefined) return skipped(`${subject}: BGP was not checked: ${BGP_PEERS_UNREAD}`);
    const problems = missingPeerProblems(snapshot, bgp);
    return { isGood: problems.length === 0, message: `${subject}: ${problems.join(". ") || "its BGPPeers exist"}` };
  });
}

/** Counts each BGPPeer's sessions. The problems of `status` say why a session is down. */
export function checkBgpPeers(snapshot: Snapshot): readonly Finding[] {
  const allSessions = listSessions(listBgpReports(snapshot));
  return (snapshot.bgpPeers ?? []).flatMap(({ meta, nodeSelector }) => {
    const subject = `BGPPeer ${meta.name}`;
    const selected = snapshot.nodes.filter((node) => matchesSelector(nodeSelector, node.meta.labels));
    if (selected.length === 0) return { isGood: false, message: `${subject}: spec.nodeSelector matches no node` };
    const sessions = allSessions.filter(({ peer }) => peer === meta.name);
    const established = sessions.filter(({ isEstablished }) => isEstablished);
    const unreported = selected
      .map((node) => node.meta.name)
      .filter((name) => !sessions.some(({ node }) => node === name));
    const noReport = `${subject}: no session is reported for ${joinWithLimit(unreported, MAX_NAMES_PER_MESSAGE)}. Check that the speaker there is running and up to date`;
    return [
      {
        isGood: established.length > 0 && established.length === sessions.length,
        message: `${subject}: ${established.length} of ${sessions.length} sessions established`,
      },
      ...(unreported.length === 0 ? [] : [warning(noReport)]),
      ...describeSessions(established).map(warning),
    ];
  });
}
