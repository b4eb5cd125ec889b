/** Derives the BGP part of a VirtualIP's status from the speakers' reports. */
import type { BGPPeer } from "../../lib/model/bgp/peer.ts";
import { type BgpRules, namedPeers, selectsPeer, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import {
  conditionJson,
  type DesiredCondition,
  isConditionUpToDate,
  stampCondition,
  withCondition,
} from "../../lib/model/conditions.ts";
import type { JsonObject } from "../../lib/model/decode.ts";
import { serviceKey } from "../../lib/model/service.ts";
import { formatSharingAdvice } from "../../lib/model/sharing-advice.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { holderOf, ipOfVipName } from "../ipam/allocation/vips.ts";
import type { BgpReports, SpeakerSummary } from "./reports.ts";

const MAX_NAMES = 8;
const LAYER2_CONDITIONS: ReadonlySet<string> = new Set(["Conflict", "Unreachable"]);

/** Returns the status for a merge patch, or undefined if nothing needs to be written. */
export function planVipStatus(
  vip: VirtualIP,
  peers: readonly BGPPeer[],
  reports: BgpReports,
  wallMs: number,
): JsonObject | undefined {
  const ip = ipOfVipName(vip.meta.name);
  // A write would only delay the deletion of a released address.
  if (ip === undefined || vip.services.length === 0) return undefined;
  const speakers = reports.summary();
  // A new leader waits until it knows which speakers are alive. A wrong guess would cost two writes per address.
  if (!speakers.areAllConfirmed) return undefined;
  const announcing = [...reports.nodesAnnouncing(ip).take(MAX_NAMES + 1)];
  // With a count, one speaker's restart would rewrite every VirtualIP, and every speaker would receive each write.
  const nodes = announcing.length > MAX_NAMES ? `more than ${MAX_NAMES} nodes` : announcing.sort().join(", ");
  const status = nodes === (vip.bgpNodes ?? "") ? undefined : { bgp: nodes === "" ? null : { nodes } };
  // A layer 2 holder writes the conditions until it has released the address or died. So do speakers from before BGP
  // mode, which have no report.
  const holder = holderOf(vip);
  const hasOtherWriter =
    usesLayer2(vip) || (holder !== undefined && reports.isLive(holder)) || !speakers.haveAllReported;
  if (vip.bgp === undefined || hasOtherWriter) return status;
  const announced = announcedCondition(vip, vip.bgp, announcing.length > 0, peers, speakers);
  const kept = vip.conditions.filter(({ type }) => !LAYER2_CONDITIONS.has(type));
  if (kept.length === vip.conditions.length && isConditionUpToDate(kept, announced)) return status;
  const condition = stampCondition(kept, announced, { wallMs, observedGeneration: undefined });
  return { ...status, conditions: withCondition(kept, condition).map(conditionJson) };
}

function announcedCondition(
  { address, pool, services }: VirtualIP,
  rules: BgpRules,
  isAnnounced: boolean,
  peers: readonly BGPPeer[],
  { connectedPeers }: SpeakerSummary,
): DesiredCondition {
  const type = "Announced";
  if (isAnnounced) return { type, status: "True", reason: "Announced", message: `${address} is announced by BGP` };
  if (rules.peers?.length === 0) {
    const message = `Berth only allocates ${address}, because bgp.peers of IPPool "${pool}" is empty`;
    return { type, status: "Unknown", reason: "AllocateOnly", message };
  }
  const notAnnounced = (reason: string, cause: string): DesiredCondition => ({
    type,
    status: "False",
    reason,
    message: `No node announces ${address}: ${cause}`,
  });
  const names = peers.map(({ meta }) => meta.name).filter((name) => selectsPeer(rules, name));
  if (names.length === 0) {
    const missing = joinWithLimit(
      namedPeers(rules).filter((name) => selectsPeer(rules, name)),
      MAX_NAMES,
    );
    if (missing === "") return notAnnounced("NoPeer", "there is no BGPPeer. Create one for your router");
    return notAnnounced("NoPeer", `BGPPeer ${missing} not found. Create it, or correct bgp.peers of IPPool "${pool}"`);
  }
  if (!connectedPeers.some((peer) => names.includes(peer))) {
    const cause = `no session to BGPPeer ${joinWithLimit(names.toSorted(), MAX_NAMES)} is established`;
    return notAnnounced("NoSession", `${cause}. To see why, run kubectl get bgpp -o wide`);
  }
  const hasSelector = rules.routes?.some(({ nodeSelector }) => nodeSelector !== undefined) === true;
  const selectors = hasSelector ? `that bgp.routes of IPPool "${pool}" selects a connected node, ` : "";
  const local = services.filter(({ externalTrafficPolicy }) => externalTrafficPolicy === "Local").map(serviceKey);
  const sharing = services.length > 1 && local.length > 0 ? `. ${formatSharingAdvice(local)}` : "";
  return notAnnounced(
    "NoRoute",
    `check that the Service has a ready endpoint (with externalTrafficPolicy Local, on a node that has a BGP session), ${selectors}and that a session carries IPv${address.includes(":") ? 6 : 4} routes${sharing}`,
  );
}
