/**
 * Measures how long two connected nodes announce the same address at once, and reports overlaps that exceed the
 * documented bound.
 */
import type { Holder, VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { SimNetwork } from "../world/network.ts";
import { DRIFT, recordLongest } from "./bound.ts";
import type { FaultHistory, NodePair, SimulationView } from "./fault-history.ts";
import { overlapBoundFor } from "./overlap-bounds.ts";

/** A Node turns NotReady and its Lease expires within this time after a fault. An older fault excuses nothing. */
const AFTERMATH_MS = 75_000;
/** The time for a message from the main thread to the worker, plus one frame. */
const HOP_MS = 3;
/** The timeout of an API call. A read waits for the write before it. */
const CALL_MS = 2_000;
/** A lost announcement is made up for within two rounds. Rounds sent before the frame loss ended also count. */
const LOSSY_MS = 4_400;
/** The new holder starts as soon as it sees the record of a hand-over. The previous holder stops after this time. */
const HAND_OVER_MS = 1_000;
/** The watch lag during the `lagging-api` fault. */
const LAGGING_MS = 2_000;
/** The maximum watch lag of a healthy API server. */
const WATCH_MS = 50;
/** The last event from a lagging watch can have an effect for as long as a hand-over takes. */
const LAGGED_MS = 1_000;
/** An etcd restore is noticed at the next renewal. The call before it may take two seconds, and the watch may lag. */
const RESTORE_SETTLE_MS = 3_600 + CALL_MS + LAGGING_MS + LAGGED_MS;

export interface OverlapCheckerOptions {
  readonly simulation: SimulationView;
  readonly history: FaultHistory;
  readonly networkFor: (address: string) => SimNetwork;
  readonly reportViolation: (message: string) => void;
  /** The time until a write is confirmed to the writer. */
  readonly confirmMs: number;
  /** The maximum watch lag without faults. */
  readonly watchMs: number;
}

interface Overlap extends NodePair {
  readonly address: string;
  readonly sinceMs: number;
  isHandOver: boolean;
  isReported: boolean;
}

export class OverlapChecker {
  /** The longest overlap of each kind, for reports. Bounded by the combinations of bound names. */
  readonly longest = new Map<string, number>();
  /** When the holder record of each address was written. Bounded by the number of addresses. */
  readonly #writtenMs = new Map<string, number>();
  /** The hand-over that each address's record has taken back, if any. Bounded by the number of addresses. */
  readonly #takenBack = new Map<string, Holder>();
  /** Current overlaps, by address and then by node pair. Bounded by the number of addresses and pairs. */
  readonly #open = new Map<string, Map<string, Overlap>>();
  readonly #options: OverlapCheckerOptions;

  constructor(options: OverlapCheckerOptions) {
    this.#options = options;
  }

  /** Whether any overlap is in progress. If so, its end must not be missed. */
  get hasOverlap(): boolean {
    return this.#open.size > 0;
  }

  hasOverlapFor(address: string): boolean {
    return this.#open.has(address);
  }

  get longestMs(): number {
    return Math.max(0, ...this.longest.values());
  }

  /** Called whenever a holder record changes. */
  onRecord({ holder: previous }: VirtualIP, { address, holder }: VirtualIP): void {
    this.#writtenMs.set(address, this.#options.simulation.now());
    if (holder?.reason === "taken-back" && previous?.from === holder.node) this.#takenBack.set(address, previous);
    else this.#takenBack.delete(address);
  }

  /** Called for each address with the nodes that announce it. */
  checkAddress(vip: VirtualIP, nodes: readonly string[]): void {
    if (nodes.length < 2 && !this.hasOverlapFor(vip.address)) return;
    const network = this.#options.networkFor(vip.address);
    for (const left of nodes) {
      for (const right of nodes) {
        if (left < right && network.connected(left, right)) this.#trackOverlap(vip, { left, right });
      }
    }
    this.#closeEnded(vip.address, nodes, network);
  }

  #closeEnded(address: string, nodes: readonly string[], network: SimNetwork): void {
    const open = this.#open.get(address);
    for (const [key, overlap] of open ?? []) {
      const { left, right } = overlap;
      if (nodes.includes(left) && nodes.includes(right) && network.connected(left, right)) continue;
      this.#checkBound(overlap);
      open?.delete(key);
    }
    if (open?.size === 0) this.#open.delete(address);
  }

  #trackOverlap(vip: VirtualIP, pair: NodePair): void {
    const key = `${pair.left} ${pair.right}`;
    const open = this.#open.get(vip.address) ?? new Map<string, Overlap>();
    const overlap = open.get(key) ?? {
      ...pair,
      address: vip.address,
      sinceMs: this.#options.simulation.now(),
      isHandOver: false,
      isReported: false,
    };
    this.#open.set(vip.address, open.set(key, overlap));
    overlap.isHandOver ||=
      this.#isInHandOver(vip, overlap) || this.#isLeaving(pair) || this.#needsRecheckHandOver(vip, pair);
    this.#checkBound(overlap);
  }

  #checkBound(overlap: Overlap): void {
    const { history, simulation, reportViolation, confirmMs } = this.#options;
    const { left, right, sinceMs, address } = overlap;
    const { name, ms } = overlapBoundFor({
      isHandOver: overlap.isHandOver || this.#isTakeBackInFlight(overlap),
      isBroken: history.brokenMs > sinceMs - AFTERMATH_MS,
      isLossy: history.lossyMs > sinceMs - LOSSY_MS,
      lateMs: this.#lateMs(sinceMs),
      stuckMs: Math.max(0, ...[left, right].map((node) => history.stuckMsOf(node) - sinceMs)),
    });
    const lastedMs = simulation.now() - sinceMs;
    recordLongest(this.longest, name, lastedMs);
    const slackMs = ms === 0 ? 0 : HOP_MS + 2 * history.frameMs + this.#paceMs() + (overlap.isHandOver ? confirmMs : 0);
    if (lastedMs <= ms * DRIFT + slackMs || overlap.isReported) return;
    overlap.isReported = true;
    reportViolation(
      `overlap: ${left} and ${right} announce ${address} at once for ${Math.round(lastedMs)} ms, ${name}: ${Math.round(ms)} ms`,
    );
  }

  /** The current watch lag beyond that of a healthy API server. */
  #lateMs(sinceMs: number): number {
    const { history, simulation, watchMs } = this.#options;
    const isLagging = history.laggingMs > sinceMs - LAGGING_MS - LAGGED_MS;
    return isLagging || simulation.api.restoredMs > sinceMs - RESTORE_SETTLE_MS
      ? LAGGING_MS
      : Math.max(0, watchMs - WATCH_MS);
  }

  /** Announcements are paced at 1,000 a second, so the last one is delayed by a millisecond per address. */
  #paceMs(): number {
    return this.#options.simulation.api.vips.size;
  }

  /**
   * Whether the overlap began during the recorded hand-over. Afterwards `from` only shows how the holder got the
   * address.
   */
  #isInHandOver(vip: VirtualIP, { sinceMs, ...pair }: Overlap): boolean {
    const writtenMs = this.#writtenMs.get(vip.address) ?? Number.NEGATIVE_INFINITY;
    return isHandedOver(vip, pair) && sinceMs < writtenMs + HAND_OVER_MS + this.#options.confirmMs;
  }

  /**
   * Whether the previous holder has just ended a hand-over by taking the address back. The successor may be announcing
   * unnoticed, and is excused only until its watch delivers that record.
   */
  #isTakeBackInFlight(overlap: Overlap): boolean {
    const { simulation, watchMs } = this.#options;
    const writtenMs = this.#writtenMs.get(overlap.address) ?? Number.NEGATIVE_INFINITY;
    const isSamePair = isHandedOver({ holder: this.#takenBack.get(overlap.address) }, overlap);
    return isSamePair && simulation.now() <= writtenMs + watchMs + HOP_MS;
  }

  /** Whether a lagging watch has just given one of the two nodes an old record that shows a hand-over between them. */
  #needsRecheckHandOver({ address }: VirtualIP, pair: NodePair): boolean {
    return [pair.left, pair.right].some((node) =>
      this.#options.simulation.processesOf(node).some((process) => {
        const { record, recordSeenMs = 0 } = process.state.addresses.get(address) ?? {};
        return isHandedOver({ holder: record }, pair) && process.msSince(recordSeenMs) < HAND_OVER_MS;
      }),
    );
  }

  #isLeaving({ left, right }: NodePair): boolean {
    const { simulation } = this.#options;
    return [left, right].some((node) => simulation.processesOf(node).some(({ state }) => state.shutdown !== undefined));
  }
}

function isHandedOver({ holder }: Pick<VirtualIP, "holder">, { left, right }: NodePair): boolean {
  if (holder === undefined || holder.from === "") return false;
  return (holder.node === left && holder.from === right) || (holder.node === right && holder.from === left);
}
