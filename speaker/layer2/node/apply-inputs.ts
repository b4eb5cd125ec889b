/**
 * Applies a batch of inputs to the speaker's state and notes which addresses are affected. No decisions are made here:
 * inputs for one address are queued for its election.
 */

import { changedKeys } from "../../../lib/collections/sharded-map.ts";
import { assertNever } from "../../../lib/runtime/errors.ts";
import { type PeersInput, stepPeers } from "../../lease/peer-leases.ts";
import { usableInterfaces, withParsedSubnets } from "../candidates/interfaces.ts";
import {
  findKernelAnsweredAddresses,
  isAnsweredByKernel,
  localAddresses,
  parseNetworkRanges,
} from "../candidates/kernel-replies.ts";
import { addSameSegmentPair, retainValidPairs } from "../candidates/segments.ts";
import type { Input } from "../election/types.ts";
import { updateClusterLink } from "../peers/cluster-link.ts";
import { onConnectivityChanged } from "../peers/connectivity.ts";
import { onKubeletLease } from "../peers/cut-off.ts";
import { inheritDeadNodes, onPeerReply } from "../peers/dead-nodes.ts";
import { keepPathsWithCarrier, pathKey, withoutPath } from "../peers/path.ts";
import { reachedPathsWithCarrier } from "../peers/segment-names.ts";
import { onKubeletPort } from "../peers/suspects.ts";
import { onVerdict } from "../peers/verdicts.ts";
import { onScanProbeResult } from "../scan/scan.ts";
import type { FromWorker } from "../worker/messages.ts";
import { type Batch, queueInput } from "./batch.ts";
import { publishedInterfaces } from "./node-info.ts";
import { FULL_RELIST_INTERVAL_MS, type HostInput, type SpeakerInput, type SpeakerState } from "./state.ts";
import { awaitedGeneration } from "./table.ts";
import { storeWatchedObjects } from "./watched-objects.ts";

export function applyInputs(before: SpeakerState, inputs: readonly SpeakerInput[], now: number): Batch {
  const batch: Batch = {
    state: before,
    effects: [],
    inputs: new Map(),
    stalePlacements: new Set(),
    due: new Set(),
    shutdownRequested: false,
    events: [],
    fence: undefined,
  };
  for (const input of inputs) applyInput(batch, input, now);
  storeWatchedObjects(batch, before, inputs);
  if (batch.state.linksLoaded && ownInternalIps(batch.state).join() !== ownInternalIps(before).join())
    onLinks(batch, batch.state.links, now);
  // A restore of etcd while this node was cut off may no longer show in any resourceVersion.
  if (batch.state.clusterLink.isUp && !before.clusterLink.isUp) requestRelist(batch, now);
  updateKernelAddresses(batch, before);
  // Run the timer that checks peers' Leases if it is due. A Lease update in this batch may have postponed the timer,
  // but it must still fire if it was already due.
  if (now >= Math.min(before.peerLeasesWakeAt, batch.state.peerLeasesWakeAt)) onLease(batch, { type: "tick" }, now);
  return batch;
}

function applyInput(batch: Batch, input: SpeakerInput, now: number): void {
  switch (input.type) {
    case "virtual-ip":
      onVirtualIP(batch, input);
      break;
    case "node":
    case "endpoints":
      break; // `storeWatchedObjects` handles these.
    case "lease":
      onLease(batch, input.input, now);
      break;
    case "own-lease":
      onOwnLease(batch, input, now);
      break;
    case "api":
      batch.state = { ...batch.state, apiUp: input.up };
      break;
    case "next-addresses":
      batch.state = { ...batch.state, scan: { ...batch.state.scan, next: input.next } };
      break;
    case "probe-all-peers":
      batch.state = { ...batch.state, probesAllPeers: input.isEnabled };
      break;
    case "avoid-dead-nodes":
      batch.state = { ...batch.state, avoidsDeadNodes: input.setting };
      break;
    case "synced":
      batch.state = { ...batch.state, synced: true };
      break;
    case "worker":
      onWorkerMessage(batch, input.message, now);
      break;
    case "read":
      queueInput(batch, input.name, { type: "read", id: input.id, result: input.result });
      break;
    case "written":
      queueInput(batch, input.name, { type: "written", epoch: input.epoch, result: input.result });
      break;
    case "kubelet-lease":
      batch.state = { ...batch.state, kubeletChecks: onKubeletLease(batch.state.kubeletChecks, input, now) };
      break;
    case "kubelet-port":
      batch.state = { ...batch.state, closedKubelets: onKubeletPort(batch.state, input, now) };
      break;
    case "lease-event":
      batch.events.push(input.event);
      break;
    case "shutdown":
      batch.shutdownRequested = true;
      break;
    case "report-ipv6-prefixes":
    case "dhcp-requests":
    case "tick":
      break;
    default:
      batch.state = { ...batch.state, ...hostChanges(input) };
  }
}

function hostChanges(input: HostInput): Partial<SpeakerState> {
  switch (input.type) {
    case "proxy":
      return { proxyReady: input.ready };
    case "proxy-process":
      return { hasProxyStopped: input.hasStopped };
    case "uplink":
      return { uplinkLost: new Set(input.lost) };
    case "gateways":
      return { gateways: input.byInterface };
    case "arp-ignore":
      return { arpIgnore: input.byInterface };
    case "local-routes":
      return { localRoutes: parseNetworkRanges(input.networks) };
    case "reverse-path-drops":
      return { reversePathDrops: input.byInterface };
    default:
      return assertNever(input);
  }
}

function onVirtualIP(batch: Batch, { name, vip }: Extract<SpeakerInput, { type: "virtual-ip" }>): void {
  if (batch.state.vips.has(name) !== (vip !== undefined)) markListenSetStale(batch);
  batch.stalePlacements.add(name);
  batch.due.add(name);
  if (vip !== undefined) queueInput(batch, name, { type: "watch-event", vip });
}

/** Notes that the worker needs a new list of the addresses for which it listens to ARP and NDP traffic. */
function markListenSetStale(batch: Batch): void {
  const { listening } = batch.state;
  if (!listening.isStale) batch.state = { ...batch.state, listening: { ...listening, isStale: true } };
}

function onLease(batch: Batch, input: PeersInput, now: number): void {
  const { state, effects, wakeAt } = stepPeers(batch.state.peerLeases, input, now);
  batch.state = { ...batch.state, peerLeases: state, peerLeasesWakeAt: wakeAt ?? Number.POSITIVE_INFINITY };
  if (input.type === "lease" && input.lease.node === state.self)
    batch.state = { ...batch.state, deadNodes: inheritDeadNodes(batch.state, input.lease) };
  // The only effect that `stepPeers` returns is a report that the Lease watch has stopped delivering events.
  if (effects.length > 0) requestRelist(batch, now);
}

/**
 * Requests a relist, usually because this node's own renewals no longer arrive through the Lease watch. The other
 * watches cannot be checked in this way, so they are occasionally relisted as well.
 */
function requestRelist(batch: Batch, now: number): void {
  const all = now - batch.state.lastFullRelistMs >= FULL_RELIST_INTERVAL_MS;
  if (all) batch.state = { ...batch.state, lastFullRelistMs: now };
  batch.effects.push({ type: "relist", all });
}

function onOwnLease(batch: Batch, input: Extract<SpeakerInput, { type: "own-lease" }>, now: number): void {
  const { phase, adopted } = input;
  const before = batch.state.ownLease;
  if (phase === "acting") {
    // `adopted` describes how the process began to act, so a repeated "acting" event changes neither it nor `sinceMs`.
    const sinceMs = before.phase === "acting" ? before.sinceMs : now;
    batch.state = {
      ...batch.state,
      ownLease: { phase, sinceMs, adopted: before.phase === "acting" ? before.adopted : adopted },
    };
  } else {
    batch.state = { ...batch.state, ownLease: { phase } };
  }
}

function onWorkerMessage(batch: Batch, message: FromWorker, now: number): void {
  const { state } = batch;
  switch (message.type) {
    case "links":
      onLinks(batch, message.links, now);
      return;
    case "applied":
      onTableApplied(batch, message.generation);
      return;
    case "probed": {
      const probe = state.probes.get(message.id);
      if (probe === undefined) {
        const foreignMac = message.replies.find((mac) => !state.macOwners.has(mac));
        batch.state = { ...state, scan: onScanProbeResult(state.scan, message.id, message.sent, foreignMac, now) };
        return;
      }
      const probes = new Map(state.probes);
      probes.delete(message.id);
      batch.state = { ...state, probes };
      queueInput(batch, probe.name, { type: "probed", id: probe.id, replies: message.replies, sent: message.sent });
      return;
    }
    case "heard":
      queueInputByAddress(batch, message.address, { type: "heard", mac: message.mac, kind: message.kind });
      return;
    case "lost":
      for (const entry of message.addresses)
        queueInputByAddress(batch, entry.address, { type: "lost", mac: entry.mac });
      return;
    case "fenced":
      batch.fence = message.fence;
      for (const name of state.addresses.keys()) queueInput(batch, name, { type: "fenced" });
      // During a long stall this node may have missed peers' Lease renewals. Treat it as an outage of the Lease watch,
      // so that their Leases do not count as expired.
      if (message.gapMs > 1_000) onLease(batch, { type: "watch-outage" }, now);
      return;
    case "announced":
      for (const entry of message.entries)
        queueInputByAddress(batch, entry.address, { type: "heard", mac: entry.mac, kind: "announcement" });
      return;
    case "peer-reached":
      onPeerReached(batch, message.node, message.interface);
      return;
    case "connectivity": {
      const sinceMs = now - message.sinceLastReplyMs;
      const connectivity = onConnectivityChanged(state.connectivity, message.interface, message.connected, sinceMs);
      batch.state = { ...state, connectivity };
      return;
    }
    case "same-segment":
      batch.state = { ...state, sameSegmentPairs: addSameSegmentPair(state.sameSegmentPairs, message.interfaces) };
      return;
    case "verdict":
      batch.state = { ...state, verdicts: onVerdict(state, message, now) };
      return;
    case "peer-returned":
      onPeerReturned(batch, message.node, message.interface);
      return;
    case "ready":
    case "counters":
    case "failed":
    case "invalid-address":
    case "recovered":
      return;
    default:
      assertNever(message);
  }
}

function ownInternalIps({ nodes, node }: SpeakerState): readonly string[] {
  return nodes.get(node)?.internalIps ?? [];
}

function onLinks(batch: Batch, links: SpeakerState["links"], now: number): void {
  const { state } = batch;
  const linkInfo = usableInterfaces(links, ownInternalIps(state));
  const isUnchanged = state.linksLoaded && JSON.stringify(linkInfo) === JSON.stringify(publishedInterfaces(state));
  const interfaces = isUnchanged ? state.interfaces : withParsedSubnets(linkInfo);
  const sameSegmentPairs = retainValidPairs(state.sameSegmentPairs, state.interfaces, interfaces);
  const reachedPaths = reachedPathsWithCarrier(state.reachedPaths, interfaces);
  const verdicts = keepPathsWithCarrier(state.verdicts, interfaces);
  const brokenPaths = keepPathsWithCarrier(state.brokenPaths, interfaces);
  const local = localAddresses(links);
  batch.state = {
    ...state,
    linksLoaded: true,
    links,
    clusterLink: updateClusterLink(state.clusterLink, links, ownInternalIps(state), now),
    interfaces,
    sameSegmentPairs,
    reachedPaths,
    verdicts,
    brokenPaths,
    local,
  };
}

/** A peer replied on this path for the first time, or for the first time since the path was suspected to be broken. */
function onPeerReached(batch: Batch, node: string, ownInterface: string): void {
  const { state } = batch;
  const key = pathKey(node, ownInterface);
  const deadNodes = onPeerReply(state.deadNodes, node);
  const reachedPaths = state.reachedPaths.has(key) ? state.reachedPaths : new Set(state.reachedPaths).add(key);
  batch.state = { ...state, reachedPaths, deadNodes, brokenPaths: withoutPath(state.brokenPaths, key) };
}

/**
 * An unresponsive peer is replying again. Clear its verdict, and repeat the announcements of this node's addresses on
 * that interface. The peer may only have been paused, and not know that its addresses were taken over.
 */
function onPeerReturned(batch: Batch, node: string, ownInterface: string): void {
  const { state } = batch;
  const key = pathKey(node, ownInterface);
  const brokenPaths = withoutPath(state.brokenPaths, key);
  const deadNodes = onPeerReply(state.deadNodes, node);
  batch.state = { ...state, verdicts: withoutPath(state.verdicts, key), brokenPaths, deadNodes };
  for (const address of state.addresses.values()) {
    if (address.announcing?.interface === ownInterface) queueInput(batch, address.name, { type: "peer-returned" });
  }
}

/**
 * Recomputes which addresses the kernel replies for by itself. That depends on the links, local routes, arp_ignore and
 * the VirtualIPs.
 */
function updateKernelAddresses(batch: Batch, before: SpeakerState): void {
  const { state } = batch;
  const isSame = (["local", "localRoutes", "arpIgnore"] as const).every((field) => state[field] === before[field]);
  // A changed VirtualIP matters only if the kernel has started or stopped replying for its address.
  const isAffected = (name: string): boolean => {
    const [previous, current] = [before.vips.get(name), state.vips.get(name)];
    const wasOwned = previous !== undefined && before.kernelOwnedAddresses.has(previous.address);
    return wasOwned !== (current !== undefined && isAnsweredByKernel(current, state));
  };
  if (isSame && !changedKeys(before.vips, state.vips).some(isAffected)) return;
  const addresses = findKernelAnsweredAddresses([...state.vips.values()], state);
  if (addresses.join(" ") === [...before.kernelOwnedAddresses].join(" ")) return;
  batch.state = { ...state, kernelOwnedAddresses: new Set(addresses) };
}

/**
 * Wakes the elections that were waiting for the worker to confirm this generation before reporting that this node
 * started or stopped announcing.
 */
function onTableApplied(batch: Batch, generation: number): void {
  const before = batch.state.appliedGeneration;
  if (generation <= before) return;
  batch.state = { ...batch.state, appliedGeneration: generation };
  for (const name of batch.state.inTransition) {
    const awaited = awaitedGeneration(batch.state.addresses.get(name));
    if (awaited > before && awaited <= generation) batch.due.add(name);
  }
}

function queueInputByAddress(batch: Batch, address: string, input: Input): void {
  const name = batch.state.vipNames.get(address);
  if (name !== undefined) queueInput(batch, name, input);
}
