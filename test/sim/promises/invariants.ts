/**
 * Checks the invariants of a run against what the nodes actually announce: one holder per epoch, bounded overlaps, no
 * avoidable gaps, no flapping, correct client caches and, in the end, exactly one announcer per address.
 */
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { SimApi } from "../world/api.ts";
import type { SimHost } from "../world/host.ts";
import { segmentOf } from "../world/objects.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimWire } from "../world/wire.ts";
import { Continuity } from "./continuity.ts";
import { Doubles } from "./doubles.ts";
import { Flaps } from "./flaps.ts";
import { Happened } from "./happened.ts";
import { Liveness } from "./liveness.ts";

export interface Limits {
  /** The time until a write is confirmed. */
  readonly confirmMs: number;
  /** The time until a watch delivers a write. */
  readonly watchMs: number;
  /** How long a client's neighbour cache may point to a node other than the sole announcer. */
  readonly cacheMs: number;
}

/** With frame loss, an announcement may arrive two rounds later. */
const LOSSY_MS = 2_200;
const MOMENT_MS = 0.05;
const NOBODY: readonly string[] = [];
/** With fewer addresses than this, every address is checked every time. */
const ALL_CHECKED_MAX = 40;
/** The time that a client needs to re-verify a cache entry that it learned during a one-way fault. */
const ONE_WAY_MS = 40_000;

export class Invariants {
  readonly violations: string[] = [];
  /** When the current gap of each address began, and its longest gap since `resetGaps`. */
  readonly #silentSince = new Map<string, number>();
  readonly #gaps = new Map<string, number>();
  #checkedMs = Number.NEGATIVE_INFINITY;
  #turn = 0;
  #lossyAtMs = Number.NEGATIVE_INFINITY;
  #oneWayAtMs = Number.NEGATIVE_INFINITY;
  /** When each wrong cache entry became wrong, by host and address. */
  readonly #wrongSince = new Map<string, number>();
  readonly #api: SimApi;
  readonly #wires: readonly SimWire[];
  readonly #limits: Limits;
  readonly #now: () => number;
  readonly #continuity: Continuity;
  readonly #happened: Happened;
  readonly #flaps: Flaps;
  readonly doubles: Doubles;
  readonly liveness: Liveness;

  constructor(
    api: SimApi,
    wires: readonly SimWire[],
    limits: Limits,
    now: () => number,
    processes: ReadonlyMap<string, readonly SimProcess[]>,
  ) {
    this.#api = api;
    this.#wires = wires;
    this.#limits = limits;
    this.#now = now;
    this.#continuity = new Continuity({
      wires,
      now,
      processes,
      wireOf: (address) => this.#wireOf(address),
      protest: (what) => this.protest(what),
      reachesApi: (node) => api.reaches(node),
      putBackMs: () => api.putBackMs,
      isSlow: () => api.slowMs > 0,
    });
    const processesOf = (node: string) => processes.get(node) ?? [];
    const world = { api, wires, processes, processesOf, now };
    this.#happened = new Happened(world);
    const protest = (what: string): void => this.protest(what);
    this.#flaps = new Flaps(this.#happened, now, protest);
    this.liveness = new Liveness({ world, happened: this.#happened, protest, callMs: 2 * limits.confirmMs });
    this.doubles = new Doubles({
      ...{ world, happened: this.#happened, confirmMs: limits.confirmMs, watchMs: limits.watchMs },
      wireOf: (address) => this.#wireOf(address),
      protest,
    });
  }

  /** Called when all faults have just been cleared. */
  healed(): void {
    this.liveness.healed();
  }

  /** The longest time that two nodes announced one address at once. */
  get longestMs(): number {
    return this.doubles.longestMs;
  }

  protest(what: string): void {
    if (this.violations.length < 20) this.violations.push(`${Math.round(this.#now())} ms: ${what}`);
  }

  /** Called whenever a holder record changes. Checks that the epoch increased. */
  onRecord(before: VirtualIP, after: VirtualIP, by: string): void {
    const old = before.holder;
    const holder = after.holder;
    if (holder === undefined) return;
    this.doubles.onRecord(after.address);
    if (old !== undefined && holder.epoch <= old.epoch) {
      this.protest(`epoch: ${by} wrote epoch ${holder.epoch} of ${after.address} over ${old.epoch}`);
    }
  }

  /** Called after each event of the simulation. */
  check(): void {
    // Events within one frame's travel time count as simultaneous.
    if (this.#now() - this.#checkedMs < MOMENT_MS * this.#stride()) return;
    this.#checkedMs = this.#now();
    this.#happened.turn();
    this.#continuity.turn();
    for (const vip of this.#api.vips.values()) {
      const nodes = this.answering(vip.address);
      this.#continuity.look(vip, nodes);
      this.#noteGap(vip.address, nodes.length > 0);
      this.doubles.look(vip, nodes);
      this.liveness.look(vip, nodes);
      this.#flaps.look(vip, nodes);
    }
  }

  /** Called after quiet events, because a frame or a worker's timer may end an overlap. */
  glance(): void {
    if (!this.doubles.isOpen) return;
    for (const vip of this.#api.vips.values()) {
      if (this.doubles.isOpenFor(vip.address)) this.doubles.look(vip, this.answering(vip.address));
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
  #isBlindSplit(): boolean {
    return this.#wires.some((wire) => {
      const isBlind = wire.nodes.some((node) => !this.#api.reaches(node));
      return isBlind && wire.nodes.some((node) => !wire.isAttached(node));
    });
  }

  /**
   * On a one-way path both nodes may announce, and a node cannot correct announcements that it does not receive
   * (docs/announcing.md).
   */
  #isExcused(): boolean {
    return this.#now() - this.#oneWayAtMs < ONE_WAY_MS;
  }

  #lossyMs(): number {
    return this.#now() - this.#lossyAtMs < 2 * LOSSY_MS ? LOSSY_MS : 0;
  }

  /** Checks that the host's cache converges on the sole announcer, provided that the two can reach each other. */
  checkCache(host: SimHost): void {
    if (this.#wires.some((wire) => wire.loss > 0)) this.#lossyAtMs = this.#now();
    if (this.#wires.some((wire) => wire.isOneWay) || this.#isBlindSplit()) this.#oneWayAtMs = this.#now();
    const stride = this.#stride();
    this.#turn += 1;
    let index = 0;
    for (const vip of this.#api.vips.values()) {
      index += 1;
      if ((index + this.#turn) % stride !== 0) continue;
      const node = host.nodeOf(vip.address);
      const nodes = node === undefined ? NOBODY : this.answering(vip.address);
      const [holder = ""] = nodes;
      const isRight = nodes.length !== 1 || node === holder;
      if (isRight && this.#wrongSince.size === 0) continue;
      const key = `${host.name} ${vip.address}`;
      if (isRight || !this.#wireOf(vip.address).forwards(holder, host.name) || this.#isExcused()) {
        this.#wrongSince.delete(key);
        continue;
      }
      const since = this.#wrongSince.get(key) ?? this.#now();
      this.#wrongSince.set(key, since);
      const lastedMs = this.#now() - since;
      if (lastedMs <= this.#limits.cacheMs + this.#lossyMs()) continue;
      this.protest(
        `stale cache: ${host.name} sends to ${node} for ${vip.address} instead of ${holder} for ${Math.round(lastedMs)} ms`,
      );
      this.#wrongSince.set(key, Number.POSITIVE_INFINITY);
    }
  }

  resetGaps(): void {
    this.#gaps.clear();
    this.#silentSince.clear();
  }

  /** The longest time since the reset that any address was not announced. */
  get longestGapMs(): number {
    return Math.max(0, ...[...this.#gaps.keys(), ...this.#silentSince.keys()].map((one) => this.gapMsOf(one)));
  }

  /** The longest time since the reset that this address was not announced. */
  gapMsOf(address: string): number {
    const now = this.#now();
    return Math.max(this.#gaps.get(address) ?? 0, now - (this.#silentSince.get(address) ?? now));
  }

  #noteGap(address: string, answered: boolean): void {
    const since = this.#silentSince.get(address);
    if (!answered && since === undefined) this.#silentSince.set(address, this.#now());
    if (!answered || since === undefined) return;
    this.#gaps.set(address, Math.max(this.#gaps.get(address) ?? 0, this.#now() - since));
    this.#silentSince.delete(address);
  }

  /** Checks that every address is announced by its recorded holder and no other node. Returns the violations. */
  converged(): readonly string[] {
    return [...this.#api.vips.values()].flatMap((vip) => {
      const nodes = this.answering(vip.address);
      if (nodes.length === 1 && nodes[0] === vip.holder?.node) return [];
      const holder = vip.holder === undefined ? "no node" : `${vip.holder.node} at epoch ${vip.holder.epoch}`;
      return [
        `not converged: ${nodes.join(" and ") || "no node"} announces ${vip.address}, the record names ${holder}`,
      ];
    });
  }

  /** Returns nodes, not processes, because two speakers on one node share a MAC. */
  answering(address: string): readonly string[] {
    let nodes = NOBODY;
    for (const worker of this.#wireOf(address).workers) {
      if (worker.answers(address) && !nodes.includes(worker.node)) nodes = [...nodes, worker.node].sort();
    }
    return nodes;
  }

  #wireOf(address: string): SimWire {
    const wire = this.#wires.length === 1 ? this.#wires[0] : this.#wires[segmentOf(address)];
    if (wire === undefined) throw new Error(`${address} is on no segment`);
    return wire;
  }
}
