/** Schedules this node's share of the scan of free addresses (scan/scan.ts). */
import { listClusterNodes } from "../candidates/placement.ts";
import { setScanTargets, startScanBatch } from "../scan/scan.ts";
import { selectScanTargets } from "../scan/targets.ts";
import { clusterSnapshot } from "./placements.ts";
import type { SpeakerEffect, SpeakerState } from "./state.ts";

/**
 * The scan is postponed by this long while other probes are pending. All probes share one rate limit, and those for
 * addresses about to be announced are more urgent.
 */
const BUSY_RETRY_MS = 1_000;

/** Asks the worker to send the scan's next probes, if they are due. */
export function probeFreeAddresses(state: SpeakerState, now: number, effects: SpeakerEffect[]): SpeakerState {
  if (now < nextScanAt(state)) return state;
  // `state.probes` holds the pending probes for addresses about to be announced. The scan's probes are not in it.
  if (state.probes.size > 0 || !state.scan.areTargetsCurrent)
    return { ...state, scan: { ...state.scan, wakeAt: now + BUSY_RETRY_MS } };
  const firstId = state.lastProbeId + 1;
  const isAllocated = (name: string): boolean => {
    const vip = state.vips.get(name);
    // A quarantined VirtualIP only blocks an address that a foreign host was found to use, so that address is still
    // scanned.
    return vip !== undefined && vip.quarantine === undefined;
  };
  const { scan, probes } = startScanBatch(state.scan, firstId, isAllocated, now);
  for (const [index, { address, interface: name, from }] of probes.entries())
    effects.push({ type: "worker", message: { type: "probe", id: firstId + index, address, interface: name, from } });
  return { ...state, scan, lastProbeId: state.lastProbeId + probes.length };
}

/**
 * Recomputes which addresses this node scans, when due. Must run before this node's findings are published in its
 * Lease, so that they no longer include addresses that another speaker now scans.
 */
export function updateScanTargets(state: SpeakerState, now: number): SpeakerState {
  const { node, interfaces, segments, peers, scan } = state;
  if (scan.areTargetsCurrent || now < nextScanAt(state) || state.probes.size > 0) return state;
  const segmentOf = (nodeName: string, name: string) =>
    (nodeName === node ? segments : peers.get(nodeName)?.segments)?.[name];
  const nodes = listClusterNodes(clusterSnapshot(state), peers.values());
  return { ...state, scan: setScanTargets(scan, selectScanTargets(scan.next, { node, interfaces, segmentOf }, nodes)) };
}

/**
 * When the scan is next due. Infinity unless this is the active speaker process of its node and is not shutting down.
 */
export function nextScanAt({ view, scan }: SpeakerState): number {
  return view.acting && !view.shutdownRequested ? scan.wakeAt : Number.POSITIVE_INFINITY;
}
