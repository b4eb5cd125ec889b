/**
 * Checks the invariants of a run against what the nodes actually announce: one holder per epoch, bounded overlaps, no
 * avoidable gaps, no flapping, correct client caches and, in the end, exactly one announcer per address.
 */
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { SimApi } from "../world/api.ts";
import type { SimHost } from "../world/host.ts";
import type { SimNetwork } from "../world/network.ts";
import { segmentOf } from "../world/objects.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimWorker } from "../world/worker.ts";
import { ContinuityChecker } from "./continuity.ts";
import { FaultHistory } from "./fault-history.ts";
import { FlapChecker } from "./flaps.ts";
import { LivenessChecker } from "./liveness.ts";
import { OverlapChecker } from "./overlaps.ts";

export interface Limits {
  /** The time until a write is confirmed. */
  readonly confirmMs: number;
  /** The time until a watch delivers a write. */
  readonly watchMs: number;
  /** How long a client's neighbour cache may point to a node other than the sole announcer. */
  readonly cacheMs: number;
  /** The setting with which the cluster starts. */
  readonly leaseSeconds: number;
}

/** With frame loss, an announcement may arrive two rounds later. */
const LOSSY_MS = 2_200;
const MOMENT_MS = 0.05;
const NO_NODES: readonly string[] = [];
/** With fewer addresses than this, every address is checked every time. */
const ALL_CHECKED_MAX = 40;
/** The time that a client needs to re-verify a cache entry that it learned during a one-way fault. */
const ONE_WAY_MS = 40_000;

export class Invariants {
  readonly violations: string[] = [];
  /** When the current gap of each address began, and its longest gap since `resetGaps`. */
  readonly #gapStarts = new Map<string, number>();
  readonly #gaps = new Map<string, number>();
  #checkedMs = Number.NEGATIVE_INFINITY;
  #cacheChecks = 0;
  #lossyAtMs = Number.NEGATIVE_INFINITY;
  #oneWayAtMs = Number.NEGATIVE_INFINITY;
  /** When each stale cache entry became stale, by host and address. */
  readonly #staleSince = new Map<string, number>();
  /** What the last check saw of each address. Bounded by the number of addresses. */
  readonly #lastChecked = new Map<string, { readonly vip: VirtualIP; readonly worker: SimWorker | undefined }>();
  readonly #api: SimApi;
  readonly #networks: readonly SimNetwork[];
  readonly #limits: Limits;
  readonly #now: () => number;
  readonly #continuity: ContinuityChecker;
  readonly #history: FaultHistory;
  readonly #flaps: FlapChecker;
  readonly overlaps: OverlapChecker;
  readonly liveness: LivenessChecker;

  constructor(
    api: SimApi,
    networks: readonly SimNetwork[],
    limits: Limits,
    now: () => number,
    processes: ReadonlyMap<string, readonly SimProcess[]>,
  ) {
    this.#api = api;
    this.#networks = networks;
    this.#limits = limits;
    this.#now = now;
    this.#continuity = new ContinuityChecker({
      networks,
      now,
      processes,
      networkFor: (address) => this.#networkFor(address),
      reportViolation: (message) => this.reportViolation(message),
      reachesApi: (node) => api.serves(node),
      restoredMs: () => api.restoredMs,
      isSlow: () => api.slowMs > 0,
    });
    const processesOf = (node: string) => processes.get(node) ?? [];
    const simulation = { api, networks, processes, processesOf, now };
    this.#history = new FaultHistory(simulation);
    const reportViolation = (message: string): void => this.reportViolation(message);
    this.#flaps = new FlapChecker(this.#history, now, reportViolation);
    this.liveness = new LivenessChecker({
      simulation,
      history: this.#history,
      reportViolation,
      isRestoreSettling: () => this.#continuity.isRestoreSettling,
      leaseSeconds: limits.leaseSeconds,
      callMs: 2 * limits.confirmMs,
    });
    this.overlaps = new OverlapChecker({
      ...{ simulation, history: this.#history, confirmMs: limits.confirmMs, watchMs: limits.watchMs },
      networkFor: (address) => this.#networkFor(address),
      reportViolation,
    });
  }

  /** Called when all faults have just been cleared. */
  onHealed(): void {
    this.liveness.onHealed();
  }

  /** The longest time that two nodes announced one address at once. */
  get longestOverlapMs(): number {
    return this.overlaps.longestMs;
  }

  reportViolation(message: string): void {
    if (this.violations.length < 20) this.violations.push(`${Math.round(this.#now())} ms: ${message}`);
  }

  /** Called whenever a holder record changes. Checks that the epoch increased. */
  onRecord(before: VirtualIP, after: VirtualIP, by: string): void {
    const old = before.holder;
    const holder = after.holder;
    if (holder === undefined) return;
    this.overlaps.onRecord(before, after);
    if (old !== undefined && holder.epoch <= old.epoch) {
      this.reportViolation(`epoch: ${by} wrote epoch ${holder.epoch} of ${after.address} over ${old.epoch}`);
    }
  }

  /** Called after each event of the simulation. */
  check(): void {
    // Events within one frame's travel time count as simultaneous.
    if (this.#now() - this.#checkedMs < MOMENT_MS * this.#stride()) return;
    this.#checkedMs = this.#now();
    this.#history.update();
    this.#continuity.update();
    for (const vip of this.#api.vips.values()) {
      if (this.#isSteady(vip)) continue;
      const nodes = this.announcingNodes(vip.address);
      this.#continuity.checkAddress(vip, nodes);
      this.#noteGap(vip.address, nodes.length > 0);
      this.overlaps.checkAddress(vip, nodes);
      this.liveness.checkAddress(vip, nodes);
      this.#flaps.checkAddress(vip, nodes);
    }
  }

  /**
   * Whether the object is unchanged since the last check, and the same single worker announces it. That is true of most
   * addresses after most events, and no checker would then record or report anything.
   */
  #isSteady(vip: VirtualIP): boolean {
    const worker = this.#soleAnnouncer(vip.address);
    const last = this.#lastChecked.get(vip.address);
    if (last?.vip === vip && last.worker === worker) return worker !== undefined;
    this.#lastChecked.set(vip.address, { vip, worker });
    return false;
  }

  #soleAnnouncer(address: string): SimWorker | undefined {
    let found: SimWorker | undefined;
    for (const worker of this.#networkFor(address).workers) {
      if (!worker.isAnnouncing(address)) continue;
      if (found !== undefined) return undefined;
      found = worker;
    }
    return found;
  }

  /** Called after quiet events, because a frame or a worker's timer may end an overlap. */
  checkOverlaps(): void {
    if (!this.overlaps.hasOverlap) return;
    for (const vip of this.#api.vips.values()) {
      if (this.overlaps.hasOverlapFor(vip.address)) this.overlaps.checkAddress(vip, this.announcingNodes(vip.address));
    }
  }

  /** With hundreds of addresses, sampling is enough, because a violation lasts for more than a few events. */
  #stride(): number {
    return 1 + Math.floor(this.#api.vips.size / ALL_CHECKED_MAX);
  }

  /**
   * A node that was briefly detached and cannot reach the API server never learns that its address was taken over and
   * given up again. Clients may keep the other node's MAC until their cache entries age, and that node's kernel keeps
   * forwarding.
   */
  #isSplitWithoutApi(): boolean {
    return this.#networks.some((network) => {
      const lacksApi = network.nodes.some((node) => !this.#api.serves(node));
      return lacksApi && network.nodes.some((node) => !network.isAttached(node));
    });
  }

  /**
   * On a one-way path both nodes may announce, and a node cannot correct announcements that it does not receive
   * (docs/limits.md).
   */
  #wasRecentlyOneWay(): boolean {
    return this.#now() - this.#oneWayAtMs < ONE_WAY_MS;
  }

  #lossyMs(): number {
    return this.#now() - this.#lossyAtMs < 2 * LOSSY_MS ? LOSSY_MS : 0;
  }

  /** Checks that the host's cache converges on the sole announcer, provided that the two can reach each other. */
  checkCache(host: SimHost): void {
    if (this.#networks.some((network) => network.loss > 0)) this.#lossyAtMs = this.#now();
    if (this.#networks.some((network) => network.isOneWay) || this.#isSplitWithoutApi()) this.#oneWayAtMs = this.#now();
    const stride = this.#stride();
    this.#cacheChecks += 1;
    let index = 0;
    for (const vip of this.#api.vips.values()) {
      index += 1;
      if ((index + this.#cacheChecks) % stride !== 0) continue;
      const node = host.nodeOf(vip.address);
      const nodes = node === undefined ? NO_NODES : this.announcingNodes(vip.address);
      const [holder = ""] = nodes;
      const isCurrent = nodes.length !== 1 || node === holder;
      if (isCurrent && this.#staleSince.size === 0) continue;
      const key = `${host.name} ${vip.address}`;
      if (isCurrent || !this.#networkFor(vip.address).forwards(holder, host.name) || this.#wasRecentlyOneWay()) {
        this.#staleSince.delete(key);
        continue;
      }
      const since = this.#staleSince.get(key) ?? this.#now();
      this.#staleSince.set(key, since);
      const lastedMs = this.#now() - since;
      if (lastedMs <= this.#limits.cacheMs + this.#lossyMs()) continue;
      this.reportViolation(
        `stale cache: ${host.name} sends to ${node} for ${vip.address} instead of ${holder} for ${Math.round(lastedMs)} ms`,
      );
      this.#staleSince.set(key, Number.POSITIVE_INFINITY);
    }
  }

  resetGaps(): void {
    this.#gaps.clear();
    this.#gapStarts.clear();
  }

  /** The longest time since the reset that any address was not announced. */
  get longestGapMs(): number {
    return Math.max(0, ...[...this.#gaps.keys(), ...this.#gapStarts.keys()].map((address) => this.gapMsOf(address)));
  }

  /** The longest time since the reset that this address was not announced. */
  gapMsOf(address: string): number {
    const now = this.#now();
    return Math.max(this.#gaps.get(address) ?? 0, now - (this.#gapStarts.get(address) ?? now));
  }

  #noteGap(address: string, isAnnounced: boolean): void {
    const since = this.#gapStarts.get(address);
    if (!isAnnounced && since === undefined) this.#gapStarts.set(address, this.#now());
    if (!isAnnounced || since === undefined) return;
    this.#gaps.set(address, Math.max(this.#gaps.get(address) ?? 0, this.#now() - since));
    this.#gapStarts.delete(address);
  }

  /** Checks that every address is announced by its recorded holder and no other node. Returns the violations. */
  convergenceErrors(): readonly string[] {
    return [...this.#api.vips.values()].flatMap((vip) => {
      const nodes = this.announcingNodes(vip.address);
      if (nodes.length === 1 && nodes[0] === vip.holder?.node) return [];
      const holder = vip.holder === undefined ? "no node" : `${vip.holder.node} at epoch ${vip.holder.epoch}`;
      return [
        `not converged: ${nodes.join(" and ") || "no node"} announces ${vip.address}, the record names ${holder}`,
      ];
    });
  }

  /** Returns nodes, not processes, because two speakers on one node share a MAC. */
  announcingNodes(address: string): readonly string[] {
    let nodes = NO_NODES;
    for (const worker of this.#networkFor(address).workers) {
      if (worker.isAnnouncing(address) && !nodes.includes(worker.node)) nodes = [...nodes, worker.node].sort();
    }
    return nodes;
  }

  #networkFor(address: string): SimNetwork {
    const network = this.#networks.length === 1 ? this.#networks[0] : this.#networks[segmentOf(address)];
    if (network === undefined) throw new Error(`${address} is on no segment`);
    return network;
  }
}
