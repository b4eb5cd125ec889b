/**
 * The state of a speaker before its first input. The fields are documented in state.ts. For times, -Infinity means that
 * the event has never happened, and Infinity that nothing is scheduled.
 */

import { initialPeers } from "../../lease/peer-leases.ts";
import { NO_SAME_SEGMENT_PAIRS } from "../candidates/segments.ts";
import { INITIAL_SCAN } from "../scan/scan.ts";
import type { SpeakerState } from "./state.ts";
import { initialView } from "./view.ts";

/**
 * @param instance the ID of this speaker process
 * @param announcesDespiteExcludeLabel whether this node may announce addresses as a last resort while it has the
 * exclude-from-external-load-balancers label
 */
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
    /** This process does not hold its node's Lease yet, so it may not announce anything. */
    ownLease: { phase: "waiting" },
    apiUp: true,
    synced: false,
    linksLoaded: false,
    shutdown: undefined,
    vips: new Map(),
    nodes: new Map(),
    endpoints: new Map(),
    interfaces: [],
    sameSegmentPairs: NO_SAME_SEGMENT_PAIRS,
    /** Records which other nodes have replied to this node's probes, and on which local interfaces. */
    reachedPaths: new Set(),
    // Assume that kube-proxy is healthy until the health monitor reports.
    proxyReady: true,
    /** For each IP address configured on this node, the links that have it. */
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
    macOwners: new Map(),
    connectivity: new Map(),
    segments: {},
    /**
     * A verdict is a finding that another node is unresponsive. A broken path leads to a node that wrongly declared
     * this node dead and has not replied to its probes since.
     */
    verdicts: new Map(),
    brokenPaths: new Map(),
    /** The probing of free pool addresses, to find hosts that already use them. */
    scan: INITIAL_SCAN,
    gateways: new Map(),
    /** The list of hosts to probe that was last sent to the failure detector. */
    sentWatchPlan: { text: "", wakeAt: Number.POSITIVE_INFINITY },
    /** The node-wide state that is used to decide, for each address, whether this node announces it. */
    view: initialView(node, instance),
    addresses: new Map(),
    placements: new Map(),
    wakeTimes: new Map(),
    vipNames: new Map(),
    nextStepMs: Number.POSITIVE_INFINITY,
    stalledMs: Number.NEGATIVE_INFINITY,
    /**
     * `table` lists the addresses that the ARP and NDP thread replies for. `generation` is the table's latest version
     * number, and `appliedGeneration` is the latest that the thread has confirmed.
     */
    generation: 0,
    appliedGeneration: 0,
    table: [],
    listening: { interfaces: [], isStale: false, sentMs: Number.NEGATIVE_INFINITY },
    lastProbeId: 0,
    /** The ARP and NDP probes in flight that check whether another host replies for a VirtualIP's address. */
    probes: new Map(),
  };
}
