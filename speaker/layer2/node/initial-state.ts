/**
 * The state of a speaker before its first input. The fields are documented in state.ts. For times, -Infinity means that
 * the event has never happened, and Infinity that nothing is scheduled.
 */

import { initialPeers } from "../../lease/peer-leases.ts";
import { NO_SAME_SEGMENT_PAIRS } from "../candidates/segments.ts";
import { INITIAL_CLUSTER_LINK } from "../peers/cluster-link.ts";
import { INITIAL_SCAN } from "../scan/scan.ts";
import type { SpeakerState } from "./state.ts";
import { initialView } from "./view.ts";

export function initialSpeakerState(
  node: string,
  instance: string,
  now: number,
  announcesDespiteExcludeLabel = true,
): SpeakerState {
  return {
    node,
    instance,
    announcesDespiteExcludeLabel,
    ownLease: { phase: "waiting" },
    apiUp: true,
    synced: false,
    linksLoaded: false,
    links: [],
    shutdown: undefined,
    vips: new Map(),
    vipsByService: new Map(),
    nodes: new Map(),
    nodesWithAllLabels: new Map(),
    selectorLabels: new Set(),
    endpoints: new Map(),
    interfaces: [],
    clusterLink: INITIAL_CLUSTER_LINK,
    sameSegmentPairs: NO_SAME_SEGMENT_PAIRS,
    reachedPaths: new Set(),
    // Assume that kube-proxy is healthy until the health monitor reports.
    proxyReady: true,
    hasProxyStopped: false,
    local: new Map(),
    localRoutes: [],
    arpIgnore: new Map(),
    reversePathDrops: {},
    kernelOwnedAddresses: new Set(),
    uplinkLost: new Set(),
    peerLeases: initialPeers(node, now),
    peerLeasesWakeAt: Number.POSITIVE_INFINITY,
    lastFullRelistMs: Number.NEGATIVE_INFINITY,
    canEvaluateLeases: false,
    peers: new Map(),
    kubeletChecks: new Map(),
    macOwners: new Map(),
    connectivity: new Map(),
    segments: {},
    verdicts: new Map(),
    closedKubelets: new Map(),
    deadNodes: new Map(),
    avoidedNodes: new Map(),
    brokenPaths: new Map(),
    scan: INITIAL_SCAN,
    probesAllPeers: false,
    avoidsDeadNodes: false,
    gateways: new Map(),
    sentProbePlan: { text: "", wakeAt: Number.POSITIVE_INFINITY },
    view: initialView(node, instance),
    addresses: new Map(),
    placements: new Map(),
    placer: undefined,
    interfaceUsage: new Map(),
    inTransition: new Set(),
    wakeTimes: new Map(),
    vipNames: new Map(),
    nextStepMs: Number.POSITIVE_INFINITY,
    stalledMs: Number.NEGATIVE_INFINITY,
    generation: 0,
    appliedGeneration: 0,
    table: [],
    listening: { interfaces: [], isStale: false, sentMs: Number.NEGATIVE_INFINITY },
    lastProbeId: 0,
    probes: new Map(),
  };
}
