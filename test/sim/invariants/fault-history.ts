/** Tracks the current and recent faults of a run. The overlap and recovery bounds depend on them. */
import type { SimApi } from "../world/api.ts";
import type { SimNetwork } from "../world/network.ts";
import type { SimProcess } from "../world/process.ts";

/** No caller looks further back than this. */
const CHANGES_KEPT_MS = 60_000;
const NEVER = Number.NEGATIVE_INFINITY;

export interface SimulationView {
  readonly api: SimApi;
  readonly networks: readonly SimNetwork[];
  readonly processes: ReadonlyMap<string, readonly SimProcess[]>;
  /** The processes of one node. Empty while it has no speaker. */
  readonly processesOf: (node: string) => readonly SimProcess[];
  readonly now: () => number;
}

/** Two nodes, sorted by name. */
export interface NodePair {
  readonly left: string;
  readonly right: string;
}

export class FaultHistory {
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
  readonly #stoppedMs = new Map<string, number>();
  /** When each node's main thread was last stalled while its worker kept running. */
  readonly #stuckMs = new Map<string, number>();
  readonly #stuck = new Set<string>();
  /** When the API server was last unreachable or slow for each node. */
  readonly #apiTroubleMs = new Map<string, number>();
  /** Nodes that have had an active speaker. Until then a missing speaker is not a fault. */
  readonly #hadSpeaker = new Set<string>();
  /** The last fault signature, and the times at which it changed. Bounded by CHANGES_KEPT_MS. */
  #signature: readonly number[] = [];
  #changedMs: readonly number[] = [];
  readonly #simulation: SimulationView;

  constructor(simulation: SimulationView) {
    this.#simulation = simulation;
  }

  /** Called after each event, before any invariant is checked. */
  update(): void {
    const now = this.#simulation.now();
    this.frameMs = 0;
    for (const network of this.#simulation.networks) this.#observeNetwork(network, now);
    this.#observeApi(now);
    for (const [node, processes] of this.#simulation.processes) this.#observeNode(node, processes, now);
    this.#noteChange(now);
  }

  /** Simultaneous changes, such as those of a power loss, count as one. */
  #noteChange(now: number): void {
    const signature = faultSignature(this.#simulation);
    if (signature.every((value, index) => value === this.#signature[index])) return;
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

  wasStoppedSince(node: string, sinceMs: number): boolean {
    return this.#isSince(this.#stoppedMs.get(node), sinceMs);
  }

  /** When the node's main thread was last stalled while its worker kept running. */
  stuckMsOf(node: string): number {
    return this.#stuckMs.get(node) ?? NEVER;
  }

  hadApiTroubleSince(node: string, sinceMs: number): boolean {
    return this.#isSince(this.#apiTroubleMs.get(node), sinceMs);
  }

  #observeNetwork(network: SimNetwork, now: number): void {
    const isSplit = network.unplugged.size + network.sides.size > 0 || network.isOneWay;
    const hasUnresponsiveHost = network.off.size + network.replyDelaysMs.size + network.unanswered.size > 0;
    if (network.loss > 0) this.lossyMs = now;
    const isDisordered = network.duplicates + network.delayMsMax > 0;
    if (isDisordered) this.frameMs = Math.max(this.frameMs, network.delayMsMax);
    if (isSplit || hasUnresponsiveHost || isDisordered || network.loss > 0 || !network.hasGateway)
      this.#recordFault(now);
  }

  #observeApi(now: number): void {
    const { api } = this.#simulation;
    if (api.laggingMs > 0) this.laggingMs = now;
    if (!api.isHealthy || api.cutOff.size + api.away.size > 0 || api.slowMs + api.laggingMs > 0) this.#recordFault(now);
    this.#recordFault(api.restoredMs);
  }

  #observeNode(node: string, processes: readonly SimProcess[], now: number): void {
    const { api } = this.#simulation;
    if (!api.serves(node) || api.slowMs > 0) this.#apiTroubleMs.set(node, now);
    const hasSpeaker = processes.some(({ frozen, state }) => !frozen && state.ownLease.phase === "acting");
    if (hasSpeaker) this.#hadSpeaker.add(node);
    else if (this.#hadSpeaker.has(node)) this.brokenMs = now;
    if (processes.length === 0 || processes.some(({ frozen }) => frozen)) this.#recordFault(now);
    for (const process of processes) if (process.frozen && !process.worker.isRunning) this.#stoppedMs.set(node, now);
    this.#observeMainThread(node, processes, now);
  }

  /** A stall is recorded up to and including the moment at which the thread resumes. */
  #observeMainThread(node: string, processes: readonly SimProcess[], now: number): void {
    const isStuck = processes.some((process) => process.frozen && process.worker.isRunning);
    if (isStuck || this.#stuck.delete(node)) this.#stuckMs.set(node, now);
    if (isStuck) this.#stuck.add(node);
  }

  #recordFault(atMs: number): void {
    this.faultMs = Math.max(this.faultMs, atMs);
    this.brokenMs = Math.max(this.brokenMs, atMs);
  }
}

/** Numbers of which at least one changes with every fault, repair or operator change. */
function faultSignature({ api, networks, processes }: SimulationView): readonly number[] {
  let running = 0;
  let frozen = 0;
  for (const all of processes.values()) {
    running += all.length;
    for (const process of all) frozen += Number(process.frozen);
  }
  const { up, cutOff, away, slowMs, laggingMs, restoredMs, store } = api;
  // Nodes and endpoints are changed by operators, and by the node controller when a kubelet stops reporting.
  const signature = [Number(up), cutOff.size, away.size, slowMs, laggingMs, restoredMs, store.externalChanges];
  signature.push(running, frozen, api.errorShare, Number(api.isEtcdFull));
  for (const network of networks) {
    const { unplugged, sides, off, mute, deaf, blocked, unanswered, replyDelaysMs } = network;
    signature.push(unplugged.size, sides.size, off.size, mute.size, deaf.size, blocked.size, unanswered.size);
    signature.push(replyDelaysMs.size, network.loss, network.delayMsMax);
    signature.push(Number(network.hasGateway), Number(network.isolated));
  }
  return signature;
}
