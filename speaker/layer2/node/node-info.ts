/**
 * Builds the node info that this speaker publishes in its Lease. The other speakers (its peers) read the node's
 * interfaces and health there. The controller reads the results of the scan, in which this speaker probes unallocated
 * addresses to find foreign hosts (hosts outside the cluster) that use them.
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
  // For each interface, whether other hosts reply to probes on it.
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
  // `linksLoaded` means that the interfaces have been read from the kernel.
  if (!state.linksLoaded || (before.linksLoaded && isSame)) return undefined;
  const { hosts: macs, unanswered } = state.scan;
  return {
    interfaces: publishedInterfaces(state),
    /** kube-proxy is healthy, or is not installed. */
    proxyReady: state.proxyReady,
    /** The Service addresses for which this node's kernel replies to ARP or NDP by itself. */
    kernelOwnedAddresses: [...state.kernelOwnedAddresses],
    /** The interfaces whose gateway has stopped replying. */
    uplinkLost: [...state.uplinkLost],
    segments: state.segments,
    connectivity,
    /** Whether the node may announce as a last resort while it has the exclude-from-external-load-balancers label. */
    announcesDespiteExcludeLabel: state.announcesDespiteExcludeLabel,
    foreignHosts: hasScanFindings(state) ? { instance: state.instance, macs, unanswered } : undefined,
    gonePeers: gone.length === 0 ? undefined : { instance: state.instance, nodes: gone },
  };
}

/** Only a peer's three watchers report it. Otherwise one failure would make every speaker write its Lease twice. */
function gonePeers(verdicts: Verdicts): readonly string[] {
  const gone = [...verdicts.values()].filter(
    ({ kind, actionable, isWatcher }) => kind === "gone" && actionable && isWatcher,
  );
  return [...new Set(gone.map(({ node }) => node))].sort().slice(0, GONE_PEERS_MAX);
}

/**
 * Whether the scan's results are worth a Lease write. They are if the scan found a foreign host.
 *
 * `scan.unanswered` lists the pools in which a probe got no reply. That proves that no host replies for the whole pool
 * by proxy ARP. The controller needs this proof only while some address, free or assigned, conflicts with a foreign
 * host.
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
 * Names the L2 segment of each interface after the alphabetically first node known on it, so that nodes which reach
 * each other publish the same name. Also drops peers that no longer have a Lease from `reachedPaths`, which records
 * which peers have replied on which local interface. If the names are unchanged, `segments` stays the same object,
 * because callers detect changes by reference.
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
