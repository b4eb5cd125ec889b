/**
 * Checks that no address flaps. A move is counted as a client sees it: first one node is the only announcer, then
 * another. Each fault, repair or operator change justifies one move per address. A few extra moves (late or voluntary
 * ones) are allowed, but an address that keeps moving is reported.
 */
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { FaultHistory } from "./fault-history.ts";

const WINDOW_MS = 30_000;
/**
 * A move triggered by Lease expiry follows the fault within this time. A Node turning NotReady counts as a separate
 * change.
 */
const AFTERMATH_MS = 15_000;
/**
 * Moves allowed without a cause in the window: the second of two nodes that withdraw in favour of each other, a
 * voluntary move half a minute after its cause, or a false verdict.
 */
const MAX_UNEXPLAINED_MOVES = 2;

interface MoveHistory {
  readonly node: string;
  /** The times at which the sole announcer changed. Bounded by the window, and cleared when a violation is reported. */
  readonly movedMs: readonly number[];
}

export class FlapChecker {
  /** By address. Bounded by the number of addresses. */
  readonly #seen = new Map<string, MoveHistory>();
  readonly #history: FaultHistory;
  readonly #now: () => number;
  readonly #reportViolation: (message: string) => void;

  constructor(history: FaultHistory, now: () => number, reportViolation: (message: string) => void) {
    this.#history = history;
    this.#now = now;
    this.#reportViolation = reportViolation;
  }

  /** Called for each address with the nodes that announce it. */
  checkAddress({ address }: VirtualIP, nodes: readonly string[]): void {
    const [node] = nodes;
    const seen = this.#seen.get(address);
    if (node === undefined || nodes.length > 1 || seen?.node === node) return;
    const now = this.#now();
    const movedMs = seen === undefined ? [] : [...seen.movedMs.filter((atMs) => atMs > now - WINDOW_MS), now];
    this.#seen.set(address, { node, movedMs: this.#checkMoveCount(address, movedMs) ? movedMs : [] });
  }

  #checkMoveCount(address: string, { length }: readonly number[]): boolean {
    const changes = this.#history.changesSince(this.#now() - WINDOW_MS - AFTERMATH_MS);
    if (length <= MAX_UNEXPLAINED_MOVES + changes) return true;
    this.#reportViolation(
      `flapping: ${address} moved ${length} times in ${WINDOW_MS / 1_000} s, with ${changes} possible causes`,
    );
    return false;
  }
}
