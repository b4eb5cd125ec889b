/**
 * Reports other hosts' claims to held addresses to the main thread, which reads the record to decide who keeps them.
 *
 * If a peer announces such an address and the main thread does not respond promptly, the worker withdraws the address
 * by itself. Clients have already received the peer's announcement. With a stalled main thread, both nodes would
 * otherwise reply for 3 s, until the worker stops all replies for lack of messages from the main thread.
 */

import type { TableEntry } from "../responder/address-index.ts";
import type { ClaimKind } from "../responder/responder.ts";
import type { AddressTable } from "./address-table.ts";
import type { LostAddress } from "./fence.ts";
import type { FromWorker } from "./messages.ts";
import { OWN_ADDRESS_REPORT_LIMITS, ReportLimiter } from "./report-limiter.ts";

/**
 * The main thread acknowledges a reported announcement as soon as it reads it, so this only has to allow for that
 * thread being busy. If it takes longer, the address is withdrawn until the main thread has read the holder record.
 */
export const MAIN_ACK_TIMEOUT_MS = 50;
/**
 * For this long after an address has moved here, the previous node's remaining announcements may still arrive. They are
 * reported, but MAIN_ACK_TIMEOUT_MS does not apply, so a slow main thread causes no withdrawal.
 */
export const NEW_ADDRESS_GRACE_MS = 1_500;

interface ObservedClaim {
  readonly address: string;
  readonly interface: string;
  readonly mac: string;
}

export class ConflictMonitor {
  readonly #table: AddressTable;
  readonly #post: (message: FromWorker) => void;
  readonly #limiter = new ReportLimiter(OWN_ADDRESS_REPORT_LIMITS);
  /**
   * Reports that the main thread has not acknowledged yet, with their deadlines. Bounded by the rate limit on reports,
   * since each expires after MAIN_ACK_TIMEOUT_MS.
   */
  readonly #unacknowledged = new Map<string, { readonly mac: string; readonly dueAt: number }>();
  /**
   * The addresses that peers announced while this thread was stalled. Defined only between `beginBacklog` and
   * `endBacklog`. Bounded by the table.
   */
  #lostDuringStall: Map<string, LostAddress> | undefined;
  /** When each address was added to the table. Bounded by the table. */
  #heldSince: ReadonlyMap<string, number> = new Map();

  constructor(table: AddressTable, post: (message: FromWorker) => void) {
    this.#table = table;
    this.#post = post;
  }

  /** When `tick` next has work to do. Infinity if nothing is unacknowledged. */
  get wakeAt(): number {
    // The map is in reporting order, so its first deadline is the earliest.
    for (const { dueAt } of this.#unacknowledged.values()) return dueAt;
    return Number.POSITIVE_INFINITY;
  }

  onTableChanged(entries: readonly TableEntry[], now: number): void {
    const before = this.#heldSince;
    this.#heldSince = new Map(entries.map(({ address }) => [address, before.get(address) ?? now]));
  }

  /** Marks the start of reading the frames that queued up while the loop was stalled. */
  beginBacklog(): void {
    this.#lostDuringStall = new Map();
  }

  /**
   * Marks the end of the backlog and returns the addresses that peers took over during the stall. An announcement from
   * a foreign host is reported as usual but never causes a withdrawal, or forged frames could take an address down.
   *
   * A node that joined so recently that the worker does not know its MAC counts as a foreign host. If it took an
   * address over, the conflict is still resolved:
   * - If this node can reach the API server, it reads the newer holder record and withdraws.
   * - If not, it defends the address by announcing it, as against any foreign host. The new node recognises this node's
   *   MAC, since it must have read the Leases before taking over. The new node then rereads the holder record, and
   *   withdraws unless it is the recorded holder. If it is, both nodes reply until this node reaches the API server
   *   again, just as they would without a stall.
   */
  endBacklog(): readonly LostAddress[] {
    const announced = [...(this.#lostDuringStall?.values() ?? [])];
    this.#lostDuringStall = undefined;
    return announced;
  }

  /** Reports a claim to the main thread. Returns false if the rate limit suppressed it. */
  onClaim(
    { address, interface: interfaceName, mac }: ObservedClaim,
    claimKind: ClaimKind,
    isPeer: boolean,
    now: number,
  ): boolean {
    const isTakeOver = claimKind === "announcement" && isPeer;
    if (isTakeOver) this.#lostDuringStall?.set(address, { address, mac });
    if (!this.#limiter.tryAcquire(address, claimKind, isPeer, now)) return false;
    this.#post({ type: "heard", address, interface: interfaceName, mac, kind: claimKind });
    const isNew = now < (this.#heldSince.get(address) ?? now) + NEW_ADDRESS_GRACE_MS;
    if (isTakeOver && this.#lostDuringStall === undefined && !isNew && !this.#unacknowledged.has(address))
      this.#unacknowledged.set(address, { mac, dueAt: now + MAIN_ACK_TIMEOUT_MS });
    return true;
  }

  /** Called on any message from the main thread, which shows that it is running and will decide. */
  onMainThreadAlive(): void {
    this.#unacknowledged.clear();
  }

  /** Withdraws the addresses whose reports were not acknowledged in time. Returns true if there were any. */
  tick(now: number): boolean {
    if (now < this.wakeAt) return false;
    const overdue = [...this.#unacknowledged].filter(([, { dueAt }]) => dueAt <= now);
    const addresses = overdue.map(([address, { mac }]) => ({ address, mac }));
    for (const { address } of addresses) this.#unacknowledged.delete(address);
    this.#post({ type: "lost", loss: this.#table.markLost(addresses), addresses });
    return true;
  }
}
