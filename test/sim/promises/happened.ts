/** Tracks the current and recent faults of a run. The overlap and recovery bounds depend on them. */
import type { SimApi } from "../world/api.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimWire } from "../world/wire.ts";
import { signatureOf } from "./signature.ts";

/** No caller looks further back than this. */
const CHANGES_KEPT_MS = 60_000;
const NEVER = Number.NEGATIVE_INFINITY;

export interface RunWorld {
  readonly api: SimApi;
  readonly wires: readonly SimWire[];
  readonly processes: ReadonlyMap<string, readonly SimProcess[]>;
  /** The processes of one node. Empty while it has no speaker. */
  readonly processesOf: (node: string) => readonly SimProcess[];
  readonly now: () => number;
}

/** Two nodes, sorted by name. */
export interface Pair {
  readonly left: string;
  readonly right: string;
}

export class Happened {
  /** When anything was last broken. */
  brokenMs = NEVER;
  /** Like `brokenMs`, but excludes the time that a speaker needs to become active after faults are cleared. */
  faultMs = NEVER;
  lossyMs = NEVER;
  laggingMs = NEVER;
  /** The maximum extra delay of a frame on the networks as they are now. */
  frameMs = 0;
  /**
   * When each node was last stopped, including its worker. Bounded by the number of nodes, like the collections below.
   */
  readonly #stoodMs = new Map<string, number>();
  /** When each node's main thread was last stalled while its worker kept running. */
  readonly #stuckMs = new Map<string, number>();
  readonly #stuck = new Set<string>();
  /** When the API server was last unreachable or slow for each node. */
  readonly #unansweredMs = new Map<string, number>();
  /** Nodes that have had an active speaker. Until then a missing speaker is not a fault. */
  readonly #served = new Set<string>();
  /** The last fault signature, and the times at which it changed. Bounded by CHANGES_KEPT_MS. */
  #signature = "";
  #changedMs: readonly number[] = [];
  readonly #world: RunWorld;

  constructor(world: RunWorld) {
    this.#world = world;
  }

  /** Called after each event, before any invariant is checked. */
  turn(): void {
    const now = this.#world.now();
    this.frameMs = 0;
    for (const wire of this.#world.wires) this.#lookAtWire(wire, now);
    this.#lookAtApi(now);
    for (const [node, all] of this.#world.processes) this.#lookAtNode(node, all, now);
    this.#noteChange(now);
  }

  /** Simultaneous changes, such as those of a power loss, count as one. */
  #noteChange(now: number): void {
    const signature = signatureOf(this.#world);
    if (signature === this.#signature) return;
    this.#signature = signature;
    this.#changedMs = [...this.#changedMs.filter((atMs) => atMs > now - CHANGES_KEPT_MS), now];
  }

  /** Counts faults, repairs, and changes made by an operator or the node controller. */
  changesSince(sinceMs: number): number {
    return this.#changedMs.filter((atMs) => atMs > sinceMs).length;
  }

  /** Inclusive, because something that begins at `sinceMs` may be caused by a fault that ended at that instant. */
  #isSince(atMs: number | undefined, sinceMs: number): boolean {
    return atMs !== undefined && atMs >= sinceMs;
  }

  stoodSince(node: string, sinceMs: number): boolean {
    return this.#isSince(this.#stoodMs.get(node), sinceMs);
  }

  /** When the node's main thread was last stalled while its worker kept running. */
  stuckMsOf(node: string): number {
    return this.#stuckMs.get(node) ?? NEVER;
  }

  unansweredSince(node: string, sinceMs: number): boolean {
    return this.#isSince(this.#unansweredMs.get(node), sinceMs);
  }

  #lookAtWire(wire: SimWire, now: number): void {
    const isSplit = wire.unplugged.size + wire.sides.size > 0 || wire.isOneWay;
    const isOdd = wire.off.size + wire.slowAnswersMs.size + wire.unanswered.size > 0;
    if (wire.loss > 0) this.lossyMs = now;
    const isLate = wire.duplicates + wire.delayMsMax > 0;
    if (isLate) this.frameMs = Math.max(this.frameMs, wire.delayMsMax);
    if (isSplit || isOdd || isLate || wire.loss > 0 || !wire.hasGateway) this.#fault(now);
  }

  #lookAtApi(now: number): void {
    const { api } = this.#world;
    if (api.laggingMs > 0) this.laggingMs = now;
    if (!api.up || api.cut.size + api.away.size > 0 || api.slowMs + api.laggingMs > 0) this.#fault(now);
    this.#fault(api.putBackMs);
  }

  #lookAtNode(node: string, all: readonly SimProcess[], now: number): void {
    const { api } = this.#world;
    if (!api.reaches(node) || api.slowMs > 0) this.#unansweredMs.set(node, now);
    const isServed = all.some(({ frozen, state }) => !frozen && state.ownLease.phase === "acting");
    if (isServed) this.#served.add(node);
    else if (this.#served.has(node)) this.brokenMs = now;
    if (all.length === 0 || all.some(({ frozen }) => frozen)) this.#fault(now);
    for (const process of all) if (process.frozen && !process.worker.isRunning) this.#stoodMs.set(node, now);
    this.#lookAtStuck(node, all, now);
  }

  /** A stall is recorded up to and including the moment at which the thread resumes. */
  #lookAtStuck(node: string, all: readonly SimProcess[], now: number): void {
    const isStuck = all.some((process) => process.frozen && process.worker.isRunning);
    if (isStuck || this.#stuck.delete(node)) this.#stuckMs.set(node, now);
    if (isStuck) this.#stuck.add(node);
  }

  #fault(atMs: number): void {
    this.faultMs = Math.max(this.faultMs, atMs);
    this.brokenMs = Math.max(this.brokenMs, atMs);
  }
}
