/**
 * Measures how long two connected nodes announce the same address at once, and reports overlaps that exceed the
 * documented bound.
 */
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { SimWire } from "../world/wire.ts";
import { DRIFT, noteLongest } from "./bound.ts";
import { boundOf } from "./double-bound.ts";
import type { Happened, Pair, RunWorld } from "./happened.ts";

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
const PUT_BACK_MS = 3_600 + CALL_MS + LAGGING_MS + LAGGED_MS;

export interface DoublesOptions {
  readonly world: RunWorld;
  readonly happened: Happened;
  readonly wireOf: (address: string) => SimWire;
  readonly protest: (what: string) => void;
  /** The time until a write is confirmed to the writer. */
  readonly confirmMs: number;
  /** The maximum watch lag without faults. */
  readonly watchMs: number;
}

interface Overlap extends Pair {
  readonly address: string;
  readonly sinceMs: number;
  isHandOver: boolean;
  told: boolean;
}

export class Doubles {
  /** The longest overlap of each kind, for reports. Bounded by the combinations of bound names. */
  readonly longest = new Map<string, number>();
  /** When the holder record of each address was written. Bounded by the number of addresses. */
  readonly #writtenMs = new Map<string, number>();
  /** Current overlaps, by address and then by node pair. Bounded by the number of addresses and pairs. */
  readonly #open = new Map<string, Map<string, Overlap>>();
  readonly #options: DoublesOptions;

  constructor(options: DoublesOptions) {
    this.#options = options;
  }

  /** Whether any overlap is in progress. If so, its end must not be missed. */
  get isOpen(): boolean {
    return this.#open.size > 0;
  }

  isOpenFor(address: string): boolean {
    return this.#open.has(address);
  }

  get longestMs(): number {
    return Math.max(0, ...this.longest.values());
  }

  /** Called whenever a holder record changes. */
  onRecord(address: string): void {
    this.#writtenMs.set(address, this.#options.world.now());
  }

  /** Called for each address with the nodes that announce it. */
  look(vip: VirtualIP, nodes: readonly string[]): void {
    if (nodes.length < 2 && !this.isOpenFor(vip.address)) return;
    const wire = this.#options.wireOf(vip.address);
    for (const left of nodes) {
      for (const right of nodes) {
        if (left < right && wire.connected(left, right)) this.#both(vip, { left, right });
      }
    }
    this.#close(vip.address, nodes, wire);
  }

  #close(address: string, nodes: readonly string[], wire: SimWire): void {
    const open = this.#open.get(address);
    for (const [key, overlap] of open ?? []) {
      const { left, right } = overlap;
      if (nodes.includes(left) && nodes.includes(right) && wire.connected(left, right)) continue;
      this.#judge(overlap);
      open?.delete(key);
    }
    if (open?.size === 0) this.#open.delete(address);
  }

  #both(vip: VirtualIP, pair: Pair): void {
    const key = `${pair.left} ${pair.right}`;
    const open = this.#open.get(vip.address) ?? new Map<string, Overlap>();
    const overlap = open.get(key) ?? {
      ...pair,
      address: vip.address,
      sinceMs: this.#options.world.now(),
      isHandOver: false,
      told: false,
    };
    this.#open.set(vip.address, open.set(key, overlap));
    overlap.isHandOver ||= this.#isInHandOver(vip, overlap) || this.#isLeaving(pair) || this.#isNamedLate(vip, pair);
    this.#judge(overlap);
  }

  #judge(overlap: Overlap): void {
    const { happened, world, protest, confirmMs } = this.#options;
    const { left, right, sinceMs, address } = overlap;
    const { name, ms } = boundOf({
      ...overlap,
      isBroken: happened.brokenMs > sinceMs - AFTERMATH_MS,
      isLossy: happened.lossyMs > sinceMs - LOSSY_MS,
      lateMs: this.#lateMs(sinceMs),
      stuckMs: Math.max(0, ...[left, right].map((node) => happened.stuckMsOf(node) - sinceMs)),
    });
    const lastedMs = world.now() - sinceMs;
    noteLongest(this.longest, name, lastedMs);
    const slackMs =
      ms === 0 ? 0 : HOP_MS + 2 * happened.frameMs + this.#paceMs() + (overlap.isHandOver ? confirmMs : 0);
    if (lastedMs <= ms * DRIFT + slackMs || overlap.told) return;
    overlap.told = true;
    protest(
      `overlap: ${left} and ${right} announce ${address} at once for ${Math.round(lastedMs)} ms, ${name}: ${Math.round(ms)} ms`,
    );
  }

  /** The current watch lag beyond that of a healthy API server. */
  #lateMs(sinceMs: number): number {
    const { happened, world, watchMs } = this.#options;
    const isLagging = happened.laggingMs > sinceMs - LAGGING_MS - LAGGED_MS;
    return isLagging || world.api.putBackMs > sinceMs - PUT_BACK_MS ? LAGGING_MS : Math.max(0, watchMs - WATCH_MS);
  }

  /** Announcements are paced at 1,000 a second, so the last one is delayed by a millisecond per address. */
  #paceMs(): number {
    return this.#options.world.api.vips.size;
  }

  /**
   * Whether the overlap began during the recorded hand-over. Afterwards `from` only shows how the holder got the
   * address.
   */
  #isInHandOver(vip: VirtualIP, { sinceMs, ...pair }: Overlap): boolean {
    const writtenMs = this.#writtenMs.get(vip.address) ?? Number.NEGATIVE_INFINITY;
    return isHandedOver(vip, pair) && sinceMs < writtenMs + HAND_OVER_MS + this.#options.confirmMs;
  }

  /** Whether a lagging watch has just given one of the two nodes an old record that shows a hand-over between them. */
  #isNamedLate({ address }: VirtualIP, pair: Pair): boolean {
    return [pair.left, pair.right].some((node) =>
      this.#options.world.processesOf(node).some((process) => {
        const { record, recordSeenMs = 0 } = process.state.addresses.get(address) ?? {};
        return isHandedOver({ holder: record }, pair) && process.ago(recordSeenMs) < HAND_OVER_MS;
      }),
    );
  }

  #isLeaving({ left, right }: Pair): boolean {
    const { world } = this.#options;
    return [left, right].some((node) => world.processesOf(node).some(({ state }) => state.shutdown !== undefined));
  }
}

function isHandedOver({ holder }: Pick<VirtualIP, "holder">, { left, right }: Pair): boolean {
  if (holder === undefined || holder.from === "") return false;
  return (holder.node === left && holder.from === right) || (holder.node === right && holder.from === left);
}
