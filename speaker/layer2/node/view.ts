/** Builds the SpeakerView, the node-wide state that every election reads. */

import { initialPeers } from "../../lease/peer-leases.ts";
import type { SpeakerView } from "../election/types.ts";
import { INITIAL_CLUSTER_LINK } from "../peers/cluster-link.ts";
import type { SpeakerState } from "./state.ts";

/** The view of a process that has just started and may not act yet. */
export function initialView(node: string, instance: string): SpeakerView {
  return {
    node,
    instance,
    acting: false,
    actingSinceMs: 0,
    adopted: false,
    hasApi: true,
    stalledMs: Number.NEGATIVE_INFINITY,
    shutdownRequested: false,
    handingOverAll: false,
    leavingPublishedMs: Number.NEGATIVE_INFINITY,
    hasProxyStopped: false,
    clusterLink: INITIAL_CLUSTER_LINK,
    closedKubelets: new Map(),
    peers: new Map(),
    kubeletChecks: new Map(),
    peerLeases: initialPeers(node, 0),
    segments: {},
    connectivity: new Map(),
    macOwners: new Map(),
    verdicts: new Map(),
    handOversInFlight: new Map(),
    unrecordedCount: 0,
    nextGeneration: 1,
    appliedGeneration: 0,
  };
}

/** `handOversInFlight` and `unrecordedCount` are left empty here. runElections fills them in. */
export function buildView(state: SpeakerState): SpeakerView {
  const { ownLease, shutdown } = state;
  const isActing = ownLease.phase === "acting";
  // These are the three stages of a shutdown in which no replacement process is waiting on this node.
  const isHandingOverAll =
    shutdown?.kind === "handing-over" || shutdown?.kind === "releasing" || shutdown?.kind === "done";
  return {
    node: state.node,
    instance: state.instance,
    acting: isActing && state.synced && state.linksLoaded,
    actingSinceMs: isActing ? ownLease.sinceMs : 0,
    adopted: isActing && ownLease.adopted,
    // Once the Lease has been passed to the next speaker process on this node, this one keeps announcing but must write
    // nothing, so the elections treat the API server as unavailable.
    hasApi: state.apiUp && shutdown?.kind !== "transferring-lease" && shutdown?.kind !== "done",
    stalledMs: state.stalledMs,
    shutdownRequested: shutdown !== undefined,
    handingOverAll: isHandingOverAll,
    leavingPublishedMs: shutdown?.kind === "handing-over" ? shutdown.leavingPublishedMs : Number.NEGATIVE_INFINITY,
    hasProxyStopped: state.hasProxyStopped,
    clusterLink: state.clusterLink,
    closedKubelets: state.closedKubelets,
    peers: state.peers,
    kubeletChecks: state.kubeletChecks,
    peerLeases: state.peerLeases,
    segments: state.segments,
    connectivity: state.connectivity,
    macOwners: state.macOwners,
    verdicts: state.verdicts,
    handOversInFlight: new Map(),
    unrecordedCount: 0,
    nextGeneration: state.generation + 1,
    appliedGeneration: state.appliedGeneration,
  };
}

/**
 * Whether the view changed so that every election must run again. A change that concerns a single address needs no
 * check here, because that address gets its own input or timer.
 */
export function viewChanged(view: SpeakerView, before: SpeakerView): boolean {
  return (
    view.acting !== before.acting ||
    view.hasApi !== before.hasApi ||
    view.handingOverAll !== before.handingOverAll ||
    view.hasProxyStopped !== before.hasProxyStopped ||
    view.clusterLink !== before.clusterLink ||
    view.peers !== before.peers ||
    view.segments !== before.segments ||
    view.connectivity !== before.connectivity ||
    view.macOwners !== before.macOwners ||
    view.verdicts !== before.verdicts
  );
}
