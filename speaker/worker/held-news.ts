/**
 * What is heard about addresses that this node answers for. The main thread is told, and decides by the record (election.md section 7). Where
 * a known peer announces one of them and the main thread gives no sign of life within a moment, the worker falls silent for that one
 * by itself: clients hear the other one, and a thread that stands still would let both answer until the fence ends it, 3 s later.
 */
import type { ClaimKind, FromWorker, TableEntry } from "../frames/messages.ts";
import type { LostAddress } from "./fence.ts";
import { HELD_LIMITS, ReportLimiter } from "./hearing-limit.ts";
import type { AddressTable } from "./table.ts";

/**
 * FramePort answers at once; a main thread that is only busy has as much time as three turns of this loop. If it takes longer just then, the
 * address is silent for the time of a read.
 */
export const MAIN_ACK_TIMEOUT_MS = 50;
/** An address that is so new here may still be announced by its predecessor, whose rounds were under way (election.md section 8). */
export const NEW_ADDRESS_GRACE_MS = 1_500;

interface ObservedClaim {
  readonly address: string;
  readonly interface: string;
  readonly mac: string;
}

export class ConflictMonitor {
  readonly #table: AddressTable;
  readonly #post: (message: FromWorker) => void;
  readonly #limiter = new ReportLimiter(HELD_LIMITS);
  /** What the main thread was told and has not answered, and until when. BOUNDED by HELD_LIMITS: each ends after MAIN_ANSWER_MS. */
  readonly #unacknowledged = new Map<string, { readonly mac: string; readonly dueAt: number }>();
  /** What peers have announced in the gap that is being read; undefined when none is. BOUNDED by the table. */
  #lostDuringStall: Map<string, LostAddress> | undefined;
  /** Since when each address of the table is in it. BOUNDED by the table. */
  #heldSince: ReadonlyMap<string, number> = new Map();

  constructor(table: AddressTable, post: (message: FromWorker) => void) {
    this.#table = table;
    this.#post = post;
  }

  /** When `tick` has something to do; Infinity: nothing is open. */
  get wakeAt(): number {
    // In the order in which they were told.
    for (const { dueAt } of this.#unacknowledged.values()) return dueAt;
    return Number.POSITIVE_INFINITY;
  }

  /** A new table. */
  onTableChanged(entries: readonly TableEntry[], now: number): void {
    const before = this.#heldSince;
    this.#heldSince = new Map(entries.map(({ address }) => [address, before.get(address) ?? now]));
  }

  /** From here on what is heard had queued up while the loop did not run. */
  beginBacklog(): void {
    this.#lostDuringStall = new Map();
  }

  /**
   * The end of what had queued up: the addresses that were taken over meanwhile, and only peers take over. A stranger's announcement, of
   * which the main thread is told as ever, silences nobody (A4).
   *
   * A node that has come so lately that no plan names its MAC is a stranger here, and that is safe (election.md sections 5 and 7). To take
   * anything it must have read the records and written its Lease. With the API its own record, under a higher epoch, silences
   * this node. Without the API this node defends, as against any stranger; the newcomer knows this MAC from the Leases, so it
   * asks for the record, and yields unless it is named there: then both answer until this node reaches the API again, as without a gap.
   */
  endBacklog(): readonly LostAddress[] {
    const announced = [...(this.#lostDuringStall?.values() ?? [])];
    this.#lostDuringStall = undefined;
    return announced;
  }

  /** Tells the main thread; false when that would be more often than it may be told. */
  onClaim(
    { address, interface: interfaceName, mac }: ObservedClaim,
    how: ClaimKind,
    isPeer: boolean,
    now: number,
  ): boolean {
    const isTakeOver = how === "announcement" && isPeer;
    if (isTakeOver) this.#lostDuringStall?.set(address, { address, mac });
    if (!this.#limiter.tryAcquire(address, how, isPeer, now)) return false;
    this.#post({ type: "heard", address, interface: interfaceName, mac, how });
    const isNew = now < (this.#heldSince.get(address) ?? now) + NEW_ADDRESS_GRACE_MS;
    if (isTakeOver && this.#lostDuringStall === undefined && !isNew && !this.#unacknowledged.has(address))
      this.#unacknowledged.set(address, { mac, dueAt: now + MAIN_ACK_TIMEOUT_MS });
    return true;
  }

  /** The main thread has said something: it runs, and will decide. */
  onMainThreadAlive(): void {
    this.#unacknowledged.clear();
  }

  /** Gives up what the main thread left open; true if that was something. */
  tick(now: number): boolean {
    if (now < this.wakeAt) return false;
    const overdue = [...this.#unacknowledged].filter(([, { dueAt }]) => dueAt <= now);
    const addresses = overdue.map(([address, { mac }]) => ({ address, mac }));
    for (const { address } of addresses) this.#unacknowledged.delete(address);
    this.#post({ type: "lost", loss: this.#table.markLost(addresses), addresses });
    return true;
  }
}
