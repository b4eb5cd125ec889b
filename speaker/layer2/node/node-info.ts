/** Builds the node info that this speaker publishes in its Lease for its peers. */

import { findCondition } from "../../../lib/model/conditions.ts";
import type { SpeakerNodeInfo } from "../../../lib/model/speaker-lease.ts";
import type { InterfaceInfo } from "../candidates/interfaces.ts";
import { connectivityToPublish, sameConnectivity } from "../peers/connectivity.ts";
import { reachedPathsWithSpeaker, segmentNames } from "../peers/segment-names.ts";
import type { SpeakerState } from "./state.ts";

/** Returns undefined if nothing changed in this step, or the interfaces are not known yet. */
export function changedNodeInfo(before: SpeakerState, state: SpeakerState): SpeakerNodeInfo | undefined {
  const connectivity = connectivityToPublish(state);
  const isSame =
    state.interfaces === before.interfaces &&
    state.proxyReady === before.proxyReady &&
    state.kernelAnswers === before.kernelAnswers &&
    state.uplinkLost === before.uplinkLost &&
    state.segments === before.segments &&
    state.scan.hosts === before.scan.hosts &&
    state.scan.unanswered === before.scan.unanswered &&
    (state.vips === before.vips || hasScanFindings(state) === hasScanFindings(before)) &&
    sameConnectivity(connectivity, connectivityToPublish(before));
  if (!state.linksLoaded || (before.linksLoaded && isSame)) return undefined;
  const { hosts: macs, unanswered } = state.scan;
  return {
    interfaces: publishedInterfaces(state),
    proxyReady: state.proxyReady,
    kernelAnswers: [...state.kernelAnswers],
    uplinkLost: [...state.uplinkLost],
    segments: state.segments,
    hearing: connectivity,
    answersExcluded: state.answersExcluded,
    foreignHosts: hasScanFindings(state) ? { instance: state.instance, macs, unanswered } : undefined,
  };
}

/** Unanswered probes are worth a write only while some address, free or assigned, is in conflict. */
function hasScanFindings({ scan, vips }: SpeakerState): boolean {
  if (Object.keys(scan.hosts).length > 0) return true;
  return (
    scan.unanswered.length > 0 &&
    vips.values().some(({ conditions }) => findCondition(conditions, "Conflict")?.status === "True")
  );
}

export function publishedInterfaces(state: SpeakerState): readonly InterfaceInfo[] {
  return state.interfaces.map(({ networks: _, ...info }) => info);
}

/**
 * Names the segments after the peers reached on them, and forgets peers that are gone. `segments` keeps its identity if
 * it is unchanged.
 */
export function updateSegmentNames(before: SpeakerState, state: SpeakerState): SpeakerState {
  const { node, interfaces, peerLeases } = state;
  if (
    state.reachedPaths === before.reachedPaths &&
    interfaces === before.interfaces &&
    peerLeases === before.peerLeases
  )
    return state;
  const reachedPaths = reachedPathsWithSpeaker(state.reachedPaths, peerLeases.peers);
  const withCarrier = interfaces.filter((link) => link.carrier).map((link) => link.name);
  const segments = segmentNames(node, withCarrier, reachedPaths, (name) => peerLeases.peers.has(name));
  const isSame = JSON.stringify(segments) === JSON.stringify(state.segments);
  return { ...state, reachedPaths, segments: isSame ? state.segments : segments };
}
