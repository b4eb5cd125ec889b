/**
 * Tracks the Leases of all speakers, to decide which are alive and which node each MAC belongs to.
 *
 * A Lease has expired when the process that it names has not renewed it for its duration, 10 s by default, on this
 * node's monotonic clock. Writes by other processes are no sign of life.
 *
 * A missing renewal means something only while the API watch delivers events, and a broken watch looks like an idle
 * one. This node tests the watch with its own Lease, whose renewals it receives through the same watch.
 * While our own renewals are not seen, no Lease is declared expired. After an API outage, a pause of this process or a
 * dead watch, the age of every Lease restarts when our next renewal is seen. Otherwise all nodes would look dead.
 */

import { withChanges } from "../../lib/collections/sharded-map.ts";
import { DEFAULT_LEASE_SECONDS } from "../../lib/model/lease-seconds.ts";
import { interfaceMacs } from "../../lib/model/speaker-interface.ts";
import { isRenewed, type SpeakerLease } from "../../lib/model/speaker-lease.ts";
import type { WallMsOf } from "../../lib/model/virtual-ip.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { leaseMissedMs, watchOutageMs } from "./timings.ts";

/** If a successful renewal does not come through the watch within this time, the watch is dead. */
export const WATCH_LAG_MAX_MS = 3_000;
/** A MAC still counts as a peer's for this long after it was last listed in a Lease. */
const KNOWN_MAC_MS = 3_600_000;

interface PeerLease {
  /** The last version seen. It is kept after deletion for as long as its MACs are remembered. */
  readonly lease: SpeakerLease;
  /** When the Lease was last seen to be renewed, created or deleted, in monotonic milliseconds. */
  readonly changedMs: number;
  /** False once the Lease has been deleted. */
  readonly present: boolean;
}

interface KnownMac {
  readonly node: string;
  /** When the MAC was last listed in a Lease; undefined while it still is. */
  readonly lastSeenMs: number | undefined;
}

export interface PeersState {
  /** This node's name. Its Lease proves that the watch delivers events. */
  readonly self: string;
  /** By node name. Bounded by the Leases that exist or were deleted in the last hour. */
  readonly peers: ReadonlyMap<string, PeerLease>;
  /** By MAC, including this node's own. Bounded by 64 interfaces per Lease; a MAC is forgotten after an hour. */
  readonly macs: ReadonlyMap<string, KnownMac>;
  /** When a new version of this node's Lease last came through the watch. */
  readonly selfSeenMs: number | undefined;
  /**
   * When the watch last began to work. The age of a Lease is counted from this time or its last renewal, whichever is
   * later.
   */
  readonly countFromMs: number;
  /** The oldest of our own renewals that the watch has not delivered yet. */
  readonly pendingRenewal: { readonly resourceVersion: string; readonly sinceMs: number } | undefined;
}

export type PeersInput =
  /** A Lease from the informer's watch or list, including this node's own. */
  | { readonly type: "lease"; readonly lease: SpeakerLease }
  /** The node's Lease was deleted. */
  | { readonly type: "gone"; readonly node: string }
  /** The API server confirmed our own renewal. */
  | { readonly type: "renewed"; readonly resourceVersion: string }
  /** The API server did not respond to our own renewal, or this process stalled, so watch events may be late. */
  | { readonly type: "watch-outage" }
  | { readonly type: "tick" };

export type PeersEffect =
  /**
   * Our renewals succeed but do not come through the watch. The connection may be half-open, the watch may be waiting
   * for a resourceVersion that the server has not reached, or the server may be lagging. The caller should relist the
   * Leases, and occasionally the other resources, whose watches may have the same problem but cannot be checked.
   * Relisting has a cost: if the server is lagging, every node does it within one renewal period.
   */
  { readonly type: "watch-dead" };

interface PeersStep {
  readonly state: PeersState;
  readonly effects: readonly PeersEffect[];
  readonly wakeAt: number | undefined;
}

export type LeaseStatus =
  /** Renewed within its duration. */
  | "fresh"
  /** The Lease has gone unrenewed, or has been missing, for its duration while the watch was working. */
  | "expired"
  /** The node's last process released it on shutdown (holderIdentity is empty). */
  | "released"
  /** No Lease of that node was seen in the last hour. */
  | "absent"
  /** This node's watch is not working, or has not been working for long enough to decide. */
  | "unknown";

export function initialPeers(self: string, now: number): PeersState {
  return {
    self,
    peers: new Map(),
    macs: new Map(),
    selfSeenMs: undefined,
    countFromMs: now,
    pendingRenewal: undefined,
  };
}

export function stepPeers(state: PeersState, input: PeersInput, now: number): PeersStep {
  switch (input.type) {
    case "lease":
      return finishStep(onLease(state, input.lease, now), now);
    case "gone":
      return finishStep(onGone(state, input.node, now), now);
    case "renewed":
      return finishStep(onRenewed(state, input.resourceVersion, now), now);
    case "watch-outage":
      return finishStep({ ...state, selfSeenMs: undefined, pendingRenewal: undefined }, now);
    case "tick":
      return onTick(state, now);
    default:
      return assertNever(input);
  }
}

/**
 * How long a node's Lease is known not to have been renewed. Returns undefined while our watch is not working, or if
 * the node has no Lease. The time is measured locally, so the clocks of different nodes are never compared.
 */
export function msSinceRenewal(state: PeersState, node: string, now: number): number | undefined {
  const peer = state.peers.get(node);
  if (peer === undefined || isWatchOutage(state, now)) return undefined;
  return Math.max(0, now - Math.max(peer.changedMs, state.countFromMs));
}

export function getLeaseStatus(state: PeersState, node: string, now: number): LeaseStatus {
  const peer = state.peers.get(node);
  if (peer === undefined) return isWatchOutage(state, now) ? "unknown" : "absent";
  if (peer.present && peer.lease.instance === "") return "released";
  if (isWatchOutage(state, now)) return "unknown";
  if (now >= expiryMs(state, peer)) return "expired";
  // The age may be low only because it restarted after a watch outage. Without a recent renewal, the node may be alive
  // or dead.
  return peer.present && now - peer.changedMs < leaseSecondsOf(state, peer) * 1_000 ? "fresh" : "unknown";
}

/** The status and the timer share this sum. A subtraction could round differently, and so miss the expiry. */
function expiryMs(state: PeersState, peer: PeerLease): number {
  return Math.max(peer.changedMs, state.countFromMs) + leaseSecondsOf(state, peer) * 1_000;
}

/**
 * The duration by which this node judges a peer's Lease. It is never shorter than that of this node's own Lease, whose
 * renewals must reveal a dead watch before any peer seems overdue.
 */
export function leaseSecondsOf(state: PeersState, peer: PeerLease | undefined): number {
  return Math.max(peer?.lease.leaseSeconds ?? 0, ownLeaseSeconds(state));
}

function ownLeaseSeconds({ peers, self }: PeersState): number {
  return peers.get(self)?.lease.leaseSeconds ?? DEFAULT_LEASE_SECONDS;
}

/** Whether the node has missed at least one renewal. False if its Lease is unknown or our watch is not working. */
export function hasMissedRenewal(state: PeersState, node: string, now: number): boolean {
  return (msSinceRenewal(state, node, now) ?? 0) >= leaseMissedMs(leaseSecondsOf(state, state.peers.get(node)));
}

/**
 * The node that a MAC belongs to, if a Lease listed it within the last hour. Any other MAC belongs to a foreign host. A
 * Lease that has not been renewed for an hour does not count: its machine may have left the cluster and been reused.
 */
export function findMacOwner(state: PeersState, mac: string, now: number): string | undefined {
  const known = state.macs.get(mac);
  if (known === undefined) return undefined;
  const unseenMs =
    known.lastSeenMs === undefined ? (msSinceRenewal(state, known.node, now) ?? 0) : now - known.lastSeenMs;
  return unseenMs < KNOWN_MAC_MS ? known.node : undefined;
}

export interface Now {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/**
 * Estimates the other nodes' wall clocks. A peer's time is its last `renewTime` plus the time since that renewal was
 * seen, which is at most a few seconds slow for a running speaker. A node without a Lease is assumed to agree with this
 * one.
 */
export function estimateWallClocks({ self, peers }: PeersState, now: Now): WallMsOf {
  return (node) => {
    const peer = node === self ? undefined : peers.get(node);
    if (peer === undefined) return now.wallMs;
    const renewedMs = Date.parse(peer.lease.renewTime);
    return Number.isNaN(renewedMs) ? now.wallMs : renewedMs + now.monotonicMs - peer.changedMs;
  };
}

/** True if our own renewal has not come through the watch for `watchOutageMs`, or never has. */
export function isWatchOutage(state: PeersState, now: number): boolean {
  return state.selfSeenMs === undefined || now - state.selfSeenMs > watchOutageMs(ownLeaseSeconds(state));
}

function onLease(state: PeersState, lease: SpeakerLease, now: number): PeersState {
  const before = state.peers.get(lease.node);
  const version = lease.meta.resourceVersion;
  const isSameVersion = before?.present === true && before.lease.meta.resourceVersion === version;
  if (isSameVersion) return state;
  const wasRenewed = before?.present !== true || isRenewed(before.lease, lease);
  const changedMs = wasRenewed ? now : before.changedMs;
  const peers = withChanges(state.peers, [[lease.node, { lease, changedMs, present: true }]]);
  const next = { ...state, peers, macs: updateMacs(state.macs, before, lease, now) };
  if (lease.node !== state.self) return next;
  // A new duration changes every peer's expiry, which must not move into the past.
  return onOwnLeaseSeen(lease.leaseSeconds === ownLeaseSeconds(state) ? next : { ...next, countFromMs: now }, now);
}

/**
 * The watch is working. After an outage all ages restart now, because renewals made in the meantime may still be on
 * their way.
 */
function onOwnLeaseSeen(state: PeersState, now: number): PeersState {
  const countFromMs = isWatchOutage(state, now) ? now : state.countFromMs;
  // Forget old MACs and deleted Leases here as well as in onTick. While all nodes renew on time there are no ticks, so
  // removed nodes would be kept for ever.
  return { ...pruneStale(state, now), selfSeenMs: now, countFromMs, pendingRenewal: undefined };
}

function onGone(state: PeersState, node: string, now: number): PeersState {
  const peer = state.peers.get(node);
  if (peer?.present !== true) return state;
  const peers = withChanges(state.peers, [[node, { ...peer, changedMs: now, present: false }]]);
  return { ...state, peers, macs: markMacsAbsent(state.macs, peer.lease, now) };
}

function onRenewed(state: PeersState, resourceVersion: string, now: number): PeersState {
  const isDelivered = state.peers.get(state.self)?.lease.meta.resourceVersion === resourceVersion;
  // Track the oldest undelivered renewal, so that a newer one does not postpone the deadline.
  if (isDelivered || state.pendingRenewal !== undefined) return state;
  return { ...state, pendingRenewal: { resourceVersion, sinceMs: now } };
}

function onTick(state: PeersState, now: number): PeersStep {
  const isWatchDead = state.pendingRenewal !== undefined && now - state.pendingRenewal.sinceMs >= WATCH_LAG_MAX_MS;
  const kept = pruneStale(state, now);
  const next = isWatchDead ? { ...kept, pendingRenewal: undefined, selfSeenMs: undefined } : kept;
  return finishStep(next, now, isWatchDead ? [{ type: "watch-dead" }] : []);
}

/** Marks the MACs in this Lease as present, and those that the Lease's node no longer lists as last seen now. */
function updateMacs(
  macs: PeersState["macs"],
  before: PeerLease | undefined,
  lease: SpeakerLease,
  now: number,
): PeersState["macs"] {
  if (before?.present === true && areMacsUpToDate(macs, before.lease, lease)) return macs;
  return withChanges(
    before === undefined ? macs : markMacsAbsent(macs, before.lease, now),
    listedMacs(lease).map((mac) => [mac, { node: lease.node, lastSeenMs: undefined }]),
  );
}

function listedMacs(lease: SpeakerLease): readonly string[] {
  return lease.nodeInfo.interfaces.flatMap(interfaceMacs);
}

/** Fast path: a renewal nearly always lists the same MACs as before. */
function areMacsUpToDate(macs: PeersState["macs"], before: SpeakerLease, lease: SpeakerLease): boolean {
  const leaseMacs = listedMacs(lease);
  return leaseMacs.join() === listedMacs(before).join() && leaseMacs.every((mac) => isListedBy(macs, mac, lease.node));
}

function isListedBy(macs: PeersState["macs"], mac: string, node: string): boolean {
  const known = macs.get(mac);
  return known?.node === node && known.lastSeenMs === undefined;
}

/** Marks the Lease's MACs as last seen now, except those that another node has listed since. */
function markMacsAbsent(macs: PeersState["macs"], lease: SpeakerLease, now: number): PeersState["macs"] {
  const { node } = lease;
  const absent = listedMacs(lease).filter((mac) => isListedBy(macs, mac, node));
  return withChanges(
    macs,
    absent.map((mac) => [mac, { node, lastSeenMs: now }]),
  );
}

function pruneStale(state: PeersState, now: number): PeersState {
  const macs = without(state.macs, (known) => known.lastSeenMs !== undefined && now - known.lastSeenMs >= KNOWN_MAC_MS);
  const peers = without(state.peers, (peer) => !peer.present && now - peer.changedMs >= KNOWN_MAC_MS);
  return macs === state.macs && peers === state.peers ? state : { ...state, macs, peers };
}

function without<V>(map: ReadonlyMap<string, V>, isStale: (value: V) => boolean): ReadonlyMap<string, V> {
  const stale = [...map].filter(([, value]) => isStale(value));
  return withChanges(
    map,
    stale.map(([key]) => [key, undefined]),
  );
}

/** Computes the next wake-up: when a Lease would expire, or when the watch would count as dead. */
function finishStep(state: PeersState, now: number, effects: readonly PeersEffect[] = []): PeersStep {
  const watchAt = state.pendingRenewal === undefined ? 0 : state.pendingRenewal.sinceMs + WATCH_LAG_MAX_MS;
  let wakeAt = watchAt > now ? watchAt : Number.POSITIVE_INFINITY;
  // This runs for every renewal, and `forEach` is much faster than iterating over a large map.
  state.peers.forEach((peer) => {
    const expiresAt = expiryMs(state, peer);
    if (expiresAt > now && expiresAt < wakeAt) wakeAt = expiresAt;
  });
  return { state, effects, wakeAt: wakeAt === Number.POSITIVE_INFINITY ? undefined : wakeAt };
}
