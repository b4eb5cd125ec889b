/**
 * Writes the status of BGPPeers and of VirtualIPs that use BGP, from the reports in the speakers' Leases. While there is
 * no such object, it ignores the Leases.
 */

import type { Ip } from "../../lib/address/ip.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import type { Cache } from "../../lib/kube/informer.ts";
import { DONE, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import { includesIp } from "../../lib/model/bgp/address-set.ts";
import type { PeerWithStatus, ResetTurn } from "../../lib/model/bgp/peer.ts";
import { announcementMode, usesBgp, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import type { JsonObject } from "../../lib/model/decode.ts";
import { API_VERSION, type ObjectMeta } from "../../lib/model/meta.ts";
import { nodeOfLeaseKey } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { WriteThrottle } from "../../lib/rate/write-throttle.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { QueueKey } from "../cluster/queue-key.ts";
import { patchStatus } from "../cluster/writes.ts";
import type { Warning } from "../events/warning.ts";
import { holderOf, ipOfVipName, isBeingReleased } from "../ipam/allocation/vips.ts";
import { hasUnseenRenewal } from "../leases/read-lease.ts";
import type { LeaseSummary } from "../leases/summary.ts";
import type { LeaseTracker } from "../leases/tracker.ts";
import { bgpAddressesUnannounced, bgpSessions, bgpSessionsEstablished } from "../metrics.ts";
import { planPeerStatus } from "./peer-status.ts";
import { BgpReports, type Speaker } from "./reports.ts";
import { findResetFailure, nextResetTurn } from "./resets.ts";
import { planVipStatus } from "./vip-status.ts";

/** Per object. */
const MIN_WRITE_INTERVAL_MS = 1_000;
/**
 * Every speaker receives a BGPPeer's status, which lists the connected nodes. In a large cluster, the writes are spaced
 * out to keep this traffic near 2 MB/s. With 1,000 nodes, each change sends 33 MB, so the status is written about every
 * 15 s. Each node's reset, and a drained node's stepping in, can then take 20 s longer.
 */
const PEER_STATUS_BYTES_PER_MS = 2_000;
/** One new route changes the reports of all nodes, and one scan handles them together. */
const MIN_SCAN_INTERVAL_MS = 200;

interface BgpReconcilerDeps {
  readonly api: KubeApi;
  readonly clock: Clock;
  /** The namespace of the speakers' Leases. */
  readonly namespace: string;
  readonly leases: Cache<LeaseSummary>;
  readonly renewals: LeaseTracker;
  readonly vips: Cache<VirtualIP>;
  /** Empty if the manifest is from before BGP mode. */
  readonly bgpPeers: Cache<PeerWithStatus>;
  enqueue(key: QueueKey): void;
  warn(warning: Warning): void;
}

export class BgpReconciler {
  readonly #deps: BgpReconcilerDeps;
  /** The addresses of the VirtualIPs that use BGP or still have a BGP status, by name. */
  readonly #addresses = new Map<string, Ip | undefined>();
  /** The subset of those that should have a route, but whose status names no node. */
  readonly #unannounced = new Set<string>();
  /** By `plural/name`. Bounded by the number of BGPPeers and VirtualIPs. */
  readonly #throttle = new WriteThrottle(MIN_WRITE_INTERVAL_MS);
  /** `PeerStatusPlan.down`, by BGPPeer. */
  readonly #lastDown = new Map<string, ReadonlySet<string>>();
  /** `shared` is a fingerprint of what the statuses of all VirtualIPs depend on. */
  #lastScan: { readonly atMs: number; readonly speakers: readonly Speaker[]; readonly shared: string } | undefined;
  /** Undefined while BGP is not in use, or this process is not the leader. */
  #reports: BgpReports | undefined;
  /** Kept here because the cache can lag behind the statuses that name it. A new leader reads it from them. */
  #turn: ResetTurn | undefined;

  constructor(deps: BgpReconcilerDeps) {
    this.#deps = deps;
  }

  /** Call it on becoming leader, once the caches have synced. */
  load(): void {
    for (const { meta } of this.#deps.vips.list()) this.onVip(meta.name);
    for (const { meta } of this.#deps.bgpPeers.list()) this.onPeer(meta.name);
  }

  clear(): void {
    this.#addresses.clear();
    this.#throttle.clear();
    this.#lastDown.clear();
    this.#reports = undefined;
    this.#lastScan = undefined;
    this.#unannounced.clear();
    bgpAddressesUnannounced.set({}, 0);
    for (const { meta } of this.#deps.bgpPeers.list()) updateSessionMetrics(meta.name, undefined);
  }

  onPeer(name: string): void {
    updateSessionMetrics(name, this.#deps.bgpPeers.get(name));
    this.#startOrStopTracking();
    this.#deps.enqueue({ type: "bgp-peer", name });
    this.#deps.enqueue({ type: "bgp-scan" });
  }

  onVip(name: string): void {
    const vip = this.#deps.vips.get(name);
    if (vip?.bgp !== undefined || vip?.bgpNodes !== undefined) this.#addresses.set(name, ipOfVipName(name));
    else if (!this.#addresses.delete(name)) return;
    if (vip !== undefined && isUnannounced(vip)) this.#unannounced.add(name);
    else this.#unannounced.delete(name);
    bgpAddressesUnannounced.set({}, this.#unannounced.size);
    this.#startOrStopTracking();
    this.#deps.enqueue({ type: "bgp-vip", name });
  }

  /** `key` is the Lease's `namespace/name`. */
  onLease(key: string, isRenewal: boolean): void {
    const node = nodeOfLeaseKey(key);
    if (this.#reports === undefined || node === undefined) return;
    const { leases, enqueue } = this.#deps;
    if (this.#reports.update(node, leases.get(key), isRenewal)) enqueue({ type: "bgp-scan" });
  }

  /** Call it when the API server fails to respond, since the speakers probably cannot renew their Leases either. */
  onApiFailure(): void {
    const now = this.#deps.clock.monotonicMs();
    for (const { node } of this.#deps.leases.list()) this.#reports?.postponeExpiry(node, now);
  }

  /** Whether a live speaker still announces a route to the address. */
  isRouted({ meta }: VirtualIP): boolean {
    if (this.#reports === undefined) return false;
    const ip = ipOfVipName(meta.name);
    return ip !== undefined && this.#reports.isAnnounced(ip);
  }

  async reconcileVip(name: string): Promise<Outcome> {
    if (this.#reports === undefined) return DONE;
    const { vips, bgpPeers, clock } = this.#deps;
    const vip = this.#addresses.has(name) ? vips.get(name) : undefined;
    if (vip === undefined) {
      this.#throttle.forget(`virtualips/${name}`);
      return DONE;
    }
    const status = planVipStatus(vip, bgpPeers.list(), this.#reports, clock.wallMs());
    return status === undefined ? DONE : this.#writeStatus("virtualips", vip.meta, status);
  }

  async reconcilePeer(name: string): Promise<Outcome> {
    if (this.#reports === undefined) return DONE;
    const { bgpPeers, clock, warn } = this.#deps;
    const peer = bgpPeers.get(name);
    if (peer === undefined) {
      this.#throttle.forget(`bgppeers/${name}`);
      this.#lastDown.delete(name);
      return DONE;
    }
    const speakers = this.#reports.speakers();
    // These two cover all BGPPeers. Computing them costs less than the plan, so they are not cached between peers.
    const failure = findResetFailure(bgpPeers.list(), speakers);
    this.#turn = nextResetTurn(this.#turn, speakers, failure);
    const context = { speakers, turn: this.#turn, failure, lastDown: this.#lastDown.get(name) };
    const plan = planPeerStatus(peer, context, clock.wallMs());
    const { meta } = peer;
    if (plan.status !== undefined) {
      const intervalMs = (JSON.stringify(plan.status).length * speakers.length) / PEER_STATUS_BYTES_PER_MS;
      const outcome = await this.#writeStatus("bgppeers", meta, plan.status, intervalMs);
      if (outcome.type !== "done") return outcome;
    }
    this.#lastDown.set(name, plan.down);
    for (const warning of plan.warnings)
      warn({ kind: "BGPPeer", apiVersion: API_VERSION, meta, action: "Announce", ...warning });
    return DONE;
  }

  /** Enqueues the objects whose status the changed reports affect. */
  scan(): Outcome {
    const reports = this.#reports;
    if (reports === undefined) return DONE;
    const { vips, bgpPeers, clock, enqueue } = this.#deps;
    const [last, now] = [this.#lastScan, clock.monotonicMs()];
    const waitMs = (last?.atMs ?? Number.NEGATIVE_INFINITY) + MIN_SCAN_INTERVAL_MS - now;
    if (waitMs > 0) return { type: "requeue", afterMs: waitMs };
    const [peers, speakers] = [bgpPeers.list(), reports.speakers()];
    const shared = JSON.stringify([peers.map(({ meta }) => meta.name), reports.summary()]);
    this.#lastScan = { atMs: now, speakers, shared };
    if (speakers !== last?.speakers) for (const { meta } of peers) enqueue({ type: "bgp-peer", name: meta.name });
    enqueue({ type: "bgp-expiry" });
    const changed = reports.takeChangedAddresses();
    for (const [name, ip] of this.#addresses) {
      const vip = vips.get(name);
      if (vip === undefined) continue;
      const mayHaveLostHolder = speakers !== last?.speakers && !usesLayer2(vip) && holderOf(vip) !== undefined;
      if (shared === last?.shared && !mayHaveLostHolder && !(ip !== undefined && includesIp(changed, ip))) continue;
      if (isBeingReleased(vip) && !this.isRouted(vip)) enqueue({ type: "vip", name });
      else if (planVipStatus(vip, peers, reports, clock.wallMs()) !== undefined) enqueue({ type: "bgp-vip", name });
    }
    return DONE;
  }

  async expireLeases(): Promise<Outcome> {
    const reports = this.#reports;
    if (reports === undefined) return DONE;
    const { clock } = this.#deps;
    for (const node of reports.overdue(clock.monotonicMs())) {
      if (await hasUnseenRenewal(this.#deps, node)) reports.postponeExpiry(node, clock.monotonicMs());
      else {
        reports.expire(node, clock.monotonicMs());
        this.#deps.enqueue({ type: "bgp-scan" });
      }
    }
    const afterMs = reports.nextExpiryMs() - clock.monotonicMs();
    return Number.isFinite(afterMs) ? { type: "requeue", afterMs } : DONE;
  }

  #startOrStopTracking(): void {
    const { bgpPeers, leases, renewals, clock, enqueue } = this.#deps;
    if (this.#addresses.size === 0 && bgpPeers.list().length === 0) this.clear();
    else if (this.#reports === undefined) {
      this.#reports = new BgpReports(leases.list(), renewals, clock.monotonicMs());
      this.#turn = bgpPeers.list().find(({ reset }) => reset !== undefined)?.reset;
      enqueue({ type: "bgp-expiry" });
    }
  }

  async #writeStatus(plural: string, meta: ObjectMeta, status: JsonObject, intervalMs = 0): Promise<Outcome> {
    const key = `${plural}/${meta.name}`;
    const now = this.#deps.clock.monotonicMs();
    const waitMs = this.#throttle.waitMs(key, now, intervalMs);
    if (waitMs > 0) return { type: "requeue", afterMs: waitMs };
    await patchStatus(this.#deps.api, plural, meta, status);
    this.#throttle.recordWrite(key, now);
    return DONE;
  }
}

function isUnannounced(vip: VirtualIP): boolean {
  return usesBgp(announcementMode(vip)) && vip.services.length > 0 && vip.bgpNodes === undefined;
}

/** Exports the counts in the BGPPeer's status. Without a BGPPeer, removes its series. */
function updateSessionMetrics(name: string, peer: PeerWithStatus | undefined): void {
  const [established = 0, total = 0] = peer?.status.sessions.split("/").map(Number) ?? [];
  for (const [metric, value] of [
    [bgpSessionsEstablished, established],
    [bgpSessions, total],
  ] as const) {
    if (peer === undefined) metric.remove({ peer: name });
    else metric.set({ peer: name }, value);
  }
}
