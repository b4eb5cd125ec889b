/**
 * Recomputes placements. All are recomputed when anything about a node changed, otherwise only those affected by the
 * latest inputs.
 *
 * The same changes affect the scan of free addresses.
 */
import { addToCount } from "../../../lib/collections/counts.ts";
import { withChanges } from "../../../lib/collections/sharded-map.ts";
import type { ClusterSnapshot, Placement } from "../candidates/placement.ts";
import { Placer } from "../candidates/placer.ts";
import { connectivityForElection, sameConnectivity, trackInterfaces } from "../peers/connectivity.ts";
import { invalidateScanTargets, type ScanState } from "../scan/scan.ts";
import { findPoolInterfaces } from "../scan/targets.ts";
import type { SpeakerState } from "./state.ts";

export interface PlacementUpdate {
  readonly state: SpeakerState;
  /** The VirtualIPs whose placement was recomputed. */
  readonly names: readonly string[];
  /** An address that this node announces must now be announced on different interfaces. */
  readonly interfacesChanged: boolean;
}

/** @param stalePlacements the names of the VirtualIPs whose own object or endpoints changed */
export function refreshPlacements(
  before: SpeakerState,
  state: SpeakerState,
  stalePlacements: ReadonlySet<string>,
  now: number,
): PlacementUpdate {
  const recomputeAll = clusterChanged(before, state);
  const nextAddressesChanged = state.scan.next !== before.scan.next;
  const scanNeedsUpdate = nextAddressesChanged || (recomputeAll && state.scan.next.length > 0);
  const names = [...(recomputeAll ? new Set([...state.vips.keys(), ...stalePlacements]) : stalePlacements)];
  // The cache outgrows the addresses only if it holds results that are no longer used, as after edits of a pool.
  const isPlacerStale = recomputeAll || (state.placer?.cacheSize ?? 0) > CACHED_RESULTS_PER_ADDRESS * state.vips.size;
  const knownPlacer = isPlacerStale ? undefined : state.placer;
  if (!state.synced || !state.linksLoaded || (names.length === 0 && !scanNeedsUpdate))
    return { state: { ...state, placer: knownPlacer }, names: [], interfacesChanged: false };
  const placer = knownPlacer ?? new Placer(clusterSnapshot(state), state.peers.values());
  const scan = scanNeedsUpdate ? retargetScan(state, nextAddressesChanged, now) : state.scan;
  const changes = new Map<string, Placement | undefined>();
  const interfaceUsage = new Map(state.interfaceUsage);
  let interfacesChanged = false;
  for (const name of names) {
    const [vip, previous] = [state.vips.get(name), state.placements.get(name)];
    const placement = vip && placer.place(vip, state.endpoints, previous);
    const isHeld = state.addresses.get(name)?.announcing !== undefined;
    if (isHeld && !hasSameInterfaces(previous, placement)) interfacesChanged = true;
    countUsage(interfaceUsage, previous, -1);
    countUsage(interfaceUsage, placement, 1);
    changes.set(name, placement);
  }
  const updated = { ...state, placer, placements: withChanges(state.placements, changes), interfaceUsage, scan };
  return { state: updateListenInterfaces(updated, now), names, interfacesChanged };
}

/** Copies the fields one by one. A Placer that kept the whole state would keep all earlier Placers alive. */
export function clusterSnapshot(state: SpeakerState): ClusterSnapshot {
  return {
    node: state.node,
    instance: state.instance,
    nodes: state.nodes,
    interfaces: state.interfaces,
    sameSegmentPairs: state.sameSegmentPairs,
    proxyReady: state.proxyReady,
    kernelOwnedAddresses: state.kernelOwnedAddresses,
    uplinkLost: state.uplinkLost,
    reversePathDrops: state.reversePathDrops,
    connectivity: connectivityForElection(state),
    announcesDespiteExcludeLabel: state.announcesDespiteExcludeLabel,
  };
}

/** An address needs the evaluation of its group, and a placement that it shares with similar addresses. */
const CACHED_RESULTS_PER_ADDRESS = 2;

function countUsage(usage: Map<string, number>, placement: Placement | undefined, change: 1 | -1): void {
  for (const usable of placement?.eligibility.usable ?? []) addToCount(usage, usable.interface, change);
}

function retargetScan({ scan, interfaces }: SpeakerState, nextAddressesChanged: boolean, now: number): ScanState {
  return invalidateScanTargets(scan, findPoolInterfaces(scan.next, interfaces), nextAddressesChanged, now);
}

/**
 * Whether anything changed that affects which nodes may announce an address, or their order. `peerLeases` matters
 * because an interface that has regained connectivity counts as working only once this node's Lease says so too.
 */
function clusterChanged(before: SpeakerState, state: SpeakerState): boolean {
  return (
    state.synced !== before.synced ||
    state.linksLoaded !== before.linksLoaded ||
    state.peers !== before.peers ||
    state.nodes !== before.nodes ||
    state.interfaces !== before.interfaces ||
    state.sameSegmentPairs !== before.sameSegmentPairs ||
    state.proxyReady !== before.proxyReady ||
    state.kernelOwnedAddresses !== before.kernelOwnedAddresses ||
    state.uplinkLost !== before.uplinkLost ||
    state.reversePathDrops !== before.reversePathDrops ||
    state.connectivity !== before.connectivity ||
    (state.peerLeases !== before.peerLeases &&
      !sameConnectivity(connectivityForElection(state), connectivityForElection(before)))
  );
}

function hasSameInterfaces(before: Placement | undefined, after: Placement | undefined): boolean {
  return JSON.stringify(before?.eligibility.segments) === JSON.stringify(after?.eligibility.segments);
}

/**
 * The worker listens on every interface where an address may be announced or scanned. If this function changes that
 * list, the caller sends it to the worker at once, before any announcement on a new interface.
 */
function updateListenInterfaces(state: SpeakerState, now: number): SpeakerState {
  const interfaces = [...new Set([...state.interfaceUsage.keys(), ...state.scan.interfaces])].sort();
  if (interfaces.join(" ") === state.listening.interfaces.join(" ")) return state;
  const connectivity = trackInterfaces(state.connectivity, interfaces, now);
  // The Placer has a copy of the old `connectivity`.
  return { ...state, connectivity, placer: undefined, listening: { interfaces, isStale: false, sentMs: now } };
}
