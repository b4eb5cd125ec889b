/** What the speaker of a node knows before anything was told to it. */
import { NOT_JOINED } from "../candidates/segments.ts";
import { initialPeers } from "../lease/peers.ts";
import { NO_SCAN } from "../scan/scan.ts";
import type { SpeakerState } from "./state.ts";
import { blankView } from "./view.ts";

export function initialSpeaker(node: string, instance: string, now: number, answersExcluded = true): SpeakerState {
  return {
    node,
    instance,
    answersExcluded,
    own: { phase: "waiting" },
    apiUp: true,
    synced: false,
    linked: false,
    leaving: undefined,
    vips: new Map(),
    nodes: new Map(),
    endpoints: new Map(),
    interfaces: [],
    joined: NOT_JOINED,
    met: new Set(),
    // Until the shell has asked it knows nothing against the node.
    proxyReady: true,
    local: new Map(),
    localRoutes: [],
    arpIgnore: new Map(),
    unheard: {},
    kernelAnswers: new Set(),
    uplinkLost: new Set(),
    peers: initialPeers(node, now),
    peersWakeAt: Number.POSITIVE_INFINITY,
    allDoubtedMs: Number.NEGATIVE_INFINITY,
    judging: false,
    neighbours: new Map(),
    macOwners: new Map(),
    hearing: new Map(),
    segments: {},
    verdicts: new Map(),
    brokenPaths: new Map(),
    scan: NO_SCAN,
    gateways: new Map(),
    watching: { text: "", wakeAt: Number.POSITIVE_INFINITY },
    view: blankView(node, instance),
    addresses: new Map(),
    places: new Map(),
    wakes: new Map(),
    names: new Map(),
    dueMs: Number.POSITIVE_INFINITY,
    stalledMs: Number.NEGATIVE_INFINITY,
    generation: 0,
    applied: 0,
    table: [],
    listening: { interfaces: [], isStale: false, toldMs: Number.NEGATIVE_INFINITY },
    probeSerial: 0,
    probes: new Map(),
  };
}
