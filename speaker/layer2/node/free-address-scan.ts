import { listClusterNodes } from "../candidates/placement.ts";
import { connectivityForElection } from "../peers/connectivity.ts";
import { setScanTargets, startScanBatch } from "../scan/scan.ts";
import { selectScanTargets } from "../scan/targets.ts";
import type { SpeakerEffect, SpeakerState } from "./state.ts";

/**
 * All probes share one rate limit, and those for addresses about to be announced go first. The scan retries after this
 * delay.
 */
const BUSY_RETRY_MS = 1_000;

/**
 * Probes the free addresses that will be allocated next, to find foreign hosts on them. Runs only while this process
 * acts for the node.
 */
export function probeFreeAddresses(state: SpeakerState, now: number, effects: SpeakerEffect[]): SpeakerState {
  if (now < nextScanAt(state)) return state;
  if (state.probes.size > 0 || !state.scan.areTargetsCurrent)
    return { ...state, scan: { ...state.scan, wakeAt: now + BUSY_RETRY_MS } };
  const firstId = state.lastProbeId + 1;
  const isAllocated = (name: string): boolean => {
    const vip = state.vips.get(name);
    return vip !== undefined && vip.quarantine === undefined;
  };
  const { scan, probes } = startScanBatch(state.scan, firstId, isAllocated, now);
  for (const [index, { address, interface: name, from }] of probes.entries())
    effects.push({ type: "worker", message: { type: "probe", id: firstId + index, address, interface: name, from } });
  return { ...state, scan, lastProbeId: state.lastProbeId + probes.length };
}

/**
 * Recomputes which addresses this node scans, when due. Must run before the step publishes the Lease, so that hosts
 * which another speaker now scans are no longer listed.
 */
export function updateScanTargets(state: SpeakerState, now: number): SpeakerState {
  const { node, interfaces, segments, peers, scan } = state;
  if (scan.areTargetsCurrent || now < nextScanAt(state) || state.probes.size > 0) return state;
  const segmentOf = (nodeName: string, name: string) =>
    (nodeName === node ? segments : peers.get(nodeName)?.segments)?.[name];
  const nodes = listClusterNodes({ ...state, connectivity: connectivityForElection(state) }, peers.values());
  return { ...state, scan: setScanTargets(scan, selectScanTargets(scan.next, { node, interfaces, segmentOf }, nodes)) };
}

export function nextScanAt({ view, scan }: SpeakerState): number {
  return view.acting && !view.shutdownRequested ? scan.wakeAt : Number.POSITIVE_INFINITY;
}
