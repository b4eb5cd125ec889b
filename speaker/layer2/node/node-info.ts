/**
 * Builds the node info that this speaker publishes in its Lease. Peers read the node's interfaces and health there, and
 * the controller reads the results of the scan.
 */

import { changedKeys } from "../../../lib/collections/sharded-map.ts";
import { findCondition } from "../../../lib/model/conditions.ts";
import { GONE_PEERS_MAX } from "../../../lib/model/dead-nodes.ts";
import type { SpeakerNodeInfo } from "../../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { InterfaceInfo } from "../candidates/interfaces.ts";
import { connectivityToPublish, sameConnectivity } from "../peers/connectivity.ts";
import { reachedPathsWithSpeaker, segmentNames } from "../peers/segment-names.ts";
import type { Verdicts } from "../peers/verdicts.ts";
import type { SpeakerState } from "./state.ts";

/**
 * The node info to publish. Returns undefined if it has not changed since `before`, or the interfaces are not known
 * yet.
 */
export function changedNodeInfo(before: SpeakerState, state: SpeakerState): SpeakerNodeInfo | undefined {
  const connectivity = connectivityToPublish(state);
  const gone = gonePeers(state.verdicts);
  const isSame =
    state.interfaces === before.interfaces &&
    state.proxyReady === before.proxyReady &&
    state.kernelOwnedAddresses === before.kernelOwnedAddresses &&
    state.uplinkLost === before.uplinkLost &&
    state.segments === before.segments &&
    state.scan.hosts === before.scan.hosts &&
    state.scan.unanswered === before.scan.unanswered &&
    gone.join() === gonePeers(before.verdicts).join() &&
    (!conflictsChanged(before, state) || hasScanFindings(state) === hasScanFindings(before)) &&
    sameConnectivity(connectivity, connectivityToPublish(before));
  if (!state.linksLoaded || (before.linksLoaded && isSame)) return undefined;
  const { hosts: macs, unanswered } = state.scan;
  return {
    interfaces: publishedInterfaces(state),
    proxyReady: state.proxyReady,
    kernelOwnedAddresses: [...state.kernelOwnedAddresses],
    uplinkLost: [...state.uplinkLost],
    segments: state.segments,
    connectivity,
    announcesDespiteExcludeLabel: state.announcesDespiteExcludeLabel,
    foreignHosts: hasScanFindings(state) ? { instance: state.instance, macs, unanswered } : undefined,
    gonePeers: gone.length === 0 ? undefined : { instance: state.instance, nodes: gone },
  };
}

/** Only a peer's three monitors report it. Otherwise one failure would make every speaker write its Lease twice. */
function gonePeers(verdicts: Verdicts): readonly string[] {
  const gone = [...verdicts.values()].filter(
    ({ kind, actionable, isMonitor }) => kind === "gone" && actionable && isMonitor,
  );
  return [...new Set(gone.map(({ node }) => node))].sort().slice(0, GONE_PEERS_MAX);
}

/**
 * Whether the scan's results are worth a Lease write. They are if the scan found a foreign host.
 *
 * A pool in `scan.unanswered` proves that no host replies for the whole pool by proxy ARP. The controller needs this
 * proof only while some address, free or assigned, conflicts with a foreign host.
 */
function hasScanFindings({ scan, vips }: SpeakerState): boolean {
  if (Object.keys(scan.hosts).length > 0) return true;
  return scan.unanswered.length > 0 && vips.values().some(hasConflict);
}

function hasConflict(vip: VirtualIP | undefined): boolean {
  return vip !== undefined && findCondition(vip.conditions, "Conflict")?.status === "True";
}

function conflictsChanged(before: SpeakerState, { vips }: SpeakerState): boolean {
  return changedKeys(before.vips, vips).some(
    (name) => hasConflict(before.vips.get(name)) !== hasConflict(vips.get(name)),
  );
}

export function publishedInterfaces(state: SpeakerState): readonly InterfaceInfo[] {
  return state.interfaces.map(({ networks: _, ...info }) => info);
}

/**
 * Updates the segment names (peers/segment-names.ts), and drops peers that no longer have a Lease from `reachedPaths`.
 * If the names are unchanged, `segments` stays the same object, because callers detect changes by reference.
 */
export function updateSegmentNames(before: SpeakerState, state: SpeakerState): SpeakerState {
  const { node, interfaces, peerLeases } = state;
  const isAddedOrRemoved = (name: string): boolean => peerLeases.peers.has(name) !== before.peerLeases.peers.has(name);
  if (
    state.reachedPaths === before.reachedPaths &&
    interfaces === before.interfaces &&
    !changedKeys(before.peerLeases.peers, peerLeases.peers).some(isAddedOrRemoved)
  )
    return state;
  const reachedPaths = reachedPathsWithSpeaker(state.reachedPaths, peerLeases.peers);
  const withCarrier = interfaces.filter((link) => link.carrier).map((link) => link.name);
  const segments = segmentNames(node, withCarrier, reachedPaths, (name) => peerLeases.peers.has(name));
  const isSame = JSON.stringify(segments) === JSON.stringify(state.segments);
  return { ...state, reachedPaths, segments: isSame ? state.segments : segments };
}
