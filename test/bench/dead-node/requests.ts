/** Pure functions over the requests of one client. Times are in milliseconds. */
import type { ConnectResult } from "../../lab/network/spawned.ts";

export interface Failures {
  /** The requests that failed between the fault and the node's return. */
  readonly failed: number;
  /** From the fault to the start of the last of them, or 0 if none started after the fault. */
  readonly lastFailedMs: number;
  /** The failed requests that started after the node's return. */
  readonly failedAfterReturn: number;
}

/** `faultMs` and `returnMs` count from the Unix epoch. A request that the fault interrupted counts as failed. */
export function countFailures(results: readonly ConnectResult[], faultMs: number, returnMs: number): Failures {
  const all = results.filter(({ ok, startMs, latencyMs }) => !ok && startMs + latencyMs >= faultMs);
  const during = all.filter(({ startMs }) => startMs < returnMs);
  return {
    failed: during.length,
    lastFailedMs: Math.max(0, ...during.map(({ startMs }) => startMs - faultMs)),
    failedAfterReturn: all.length - during.length,
  };
}

/** The time between the starts of the first and the last request that succeeded after the last failed one. */
export function successStreakMs(results: readonly ConnectResult[]): number {
  const lastFailedMs = Math.max(...results.filter(({ ok }) => !ok).map(({ startMs }) => startMs));
  const starts = results.map(({ startMs }) => startMs).filter((startMs) => startMs > lastFailedMs);
  return starts.length === 0 ? 0 : Math.max(...starts) - Math.min(...starts);
}
