/**
 * Self-fencing: decides when the worker must stop replying. A process that was stalled cannot know whether a peer has
 * taken over its addresses in the meantime. A "gap" is the time between two iterations of the worker's loop. The main
 * thread ends a fence with `resume`, once it has checked with the API server which addresses are still this node's.
 *
 *     running ──gap > 150 ms──▶ draining ──queue read──▶ running   (minus addresses that peers announced)
 *        │                         └── gap > 5 s, or frames were dropped ──▶ fenced
 *        └── main thread unresponsive for 3 s ─────────────────────────────▶ fenced ──resume──▶ running
 *
 * Requests that arrive during a gap get no reply, and the client retries a second later. Under constant overload, a
 * client that resolves the address, as UDP clients do about every 35 s, may miss several replies in a row: for up to 8
 * s in simulation.
 *
 * Times are milliseconds of CLOCK_BOOTTIME, which keeps counting while the machine is suspended.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";

/**
 * The loop polls for at most 50 ms, so this is three missed iterations. Polling for 110 ms saves a millicore, but needs
 * a gap of 210 ms, which slows the simulated failover between stalling speakers from 0.7 to 0.9 s at the median.
 */
const LOOP_GAP_MS = 150;
/**
 * After a gap longer than this, the worker fences itself even if no peer's announcement is in the receive queue. A peer
 * that takes an address over sends announcements for under five seconds. If the worker missed them during the gap, it
 * would get no other sign of the take-over.
 */
const LONG_GAP_MS = 5000;
const MAIN_THREAD_TIMEOUT_MS = 3000;

/** A gap longer than LONG_GAP_MS, an unresponsive main thread, or frames dropped during a shorter gap. */
export const FENCE_REASONS = ["loop-gap", "main-silent", "drops"] as const;
export type FenceReason = (typeof FENCE_REASONS)[number];

export interface FenceState {
  /** When the last loop iteration began. */
  readonly loopAt: number;
  /** When the main thread was last known to run. */
  readonly mainAliveAt: number;
  /** The sequence number of the latest fence, or 0 before the first. `resume` must carry the same number. */
  readonly fence: number;
  readonly fenced: boolean;
  /** The length of the gap whose queued frames are being read. Undefined when not draining. */
  readonly drainingGapMs: number | undefined;
  /** The main thread has been reported as unresponsive. Its next sign of life clears this. */
  readonly isMainUnresponsive: boolean;
}

/** An address of this node that a peer has announced, and that peer's MAC. */
export interface LostAddress {
  readonly address: string;
  readonly mac: string;
}

export type FenceInput =
  /** A loop iteration begins. Only `main-alive` may come before this input. */
  | { readonly type: "iteration" }
  /**
   * All frames that queued up during the gap have been read. `dropped` is the number that did not fit in the queues.
   */
  | { readonly type: "drained"; readonly dropped: number; readonly announced: readonly LostAddress[] }
  /** A message arrived from the main thread, or it updated its time in `AliveTimes`. `now` is then that time. */
  | { readonly type: "main-alive" }
  | { readonly type: "resume"; readonly fence: number };

export type FenceEffect =
  /** Read the receive queues without replying, to find out what peers announced. Then pass `drained`. */
  | { readonly type: "drain" }
  /** Report that all replies have stopped until `resume`. */
  | { readonly type: "fenced"; readonly fence: number; readonly reason: FenceReason; readonly gapMs: number }
  /** Stop replying for these addresses, which peers announced during the gap, and report them to the main thread. */
  | { readonly type: "lost"; readonly addresses: readonly LostAddress[] };

interface FenceStep {
  readonly state: FenceState;
  readonly effects: readonly FenceEffect[];
}

export function createFence(now: number): FenceState {
  return {
    loopAt: now,
    mainAliveAt: now,
    fence: 0,
    fenced: false,
    drainingGapMs: undefined,
    isMainUnresponsive: false,
  };
}

/** Whether the worker may send replies and announcements. */
export function mayReply(state: FenceState): boolean {
  return !state.fenced && state.drainingGapMs === undefined;
}

/** Whether replies to a batch received in the iteration that began at `loopAt` may still be sent at `now`. */
export function isInTime(loopAt: number, now: number): boolean {
  return now - loopAt <= LOOP_GAP_MS;
}

/**
 * Whether an iteration at `now` would change nothing but `loopAt`: there was no gap and the main thread has not just
 * timed out. This is the hot path, and checking first lets the caller avoid allocating a new state.
 */
export function isUneventfulIteration(state: FenceState, loopAt: number, now: number): boolean {
  if (now - loopAt > LOOP_GAP_MS) return false;
  return state.isMainUnresponsive || now - state.mainAliveAt <= MAIN_THREAD_TIMEOUT_MS;
}

export function stepFence(state: FenceState, input: FenceInput, now: number): FenceStep {
  switch (input.type) {
    case "iteration":
      return onIteration(state, now);
    case "drained":
      return onDrained(state, input.dropped, input.announced, now);
    case "main-alive":
      return { state: { ...state, mainAliveAt: now, isMainUnresponsive: false }, effects: [] };
    case "resume":
      return { state: { ...state, fenced: state.fenced && input.fence !== state.fence }, effects: [] };
    default:
      return assertNever(input);
  }
}

function onIteration(state: FenceState, now: number): FenceStep {
  const gapMs = now - state.loopAt;
  if (gapMs > LOOP_GAP_MS) {
    // The main thread was probably stalled too, so the gap does not count towards its timeout.
    const mainAliveAt = Math.min(state.mainAliveAt + gapMs, now);
    return { state: { ...state, loopAt: now, mainAliveAt, drainingGapMs: gapMs }, effects: [{ type: "drain" }] };
  }
  const next = { ...state, loopAt: now };
  if (next.isMainUnresponsive || now - next.mainAliveAt <= MAIN_THREAD_TIMEOUT_MS) return { state: next, effects: [] };
  return enterFence({ ...next, isMainUnresponsive: true }, "main-silent", now - next.mainAliveAt);
}

function onDrained(state: FenceState, dropped: number, announced: readonly LostAddress[], now: number): FenceStep {
  const gapMs = state.drainingGapMs ?? 0;
  const next: FenceState = { ...state, loopAt: now, drainingGapMs: undefined };
  const lost: FenceEffect[] = announced.length > 0 ? [{ type: "lost", addresses: announced }] : [];
  if (gapMs <= LONG_GAP_MS && dropped === 0) return { state: next, effects: lost };
  const step = enterFence(next, gapMs > LONG_GAP_MS ? "loop-gap" : "drops", gapMs);
  return { state: step.state, effects: [...lost, ...step.effects] };
}

/** Each fence gets a new number, so that a `resume` sent for an earlier one is ignored. */
function enterFence(state: FenceState, reason: FenceReason, gapMs: number): FenceStep {
  const fence = state.fence + 1;
  return { state: { ...state, fence, fenced: true }, effects: [{ type: "fenced", fence, reason, gapMs }] };
}
