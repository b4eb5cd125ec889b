/** Pure functions over the requests of one client. Times are in milliseconds. */
import type { ConnectResult } from "../../lab/network/spawned.ts";

/** A healthy request takes a few milliseconds, and one that repeats its SYN at least a second. */
const SLOW_MS = 500;
/** While kube-proxy uses a dead pod, at least a third of the requests fail, so a second without one means it has stopped. */
const RECOVERED_MS = 1_000;
const DESCRIBED_MAX = 3;

/** Since the Unix epoch. */
export interface FaultTimes {
  /** The cable was pulled between these two times. */
  readonly beforeMs: number;
  readonly afterMs: number;
  readonly returnMs: number;
}

export interface Failures {
  /** The requests between the fault and the node's return, including those that the fault interrupted. */
  readonly sent: number;
  readonly failed: number;
  /** Those of the failed requests that had started before the fault. */
  readonly failedInFlight: number;
  /** The requests that succeeded after more than half a second, and the longest time that any success took. */
  readonly slow: number;
  readonly slowestMs: number;
  /** From the fault to the start of the last request in the first series of failures, or 0 if there was none. */
  readonly outageMs: number;
  /** The same for the last failure of all. A lost SYN binds its source port to the dead pod for two minutes. */
  readonly lastFailedMs: number;
  /** The failed requests that started after the node's return. */
  readonly failedAfterReturn: number;
}

export function countFailures(
  results: readonly ConnectResult[],
  { beforeMs, afterMs, returnMs }: FaultTimes,
): Failures {
  const all = results.filter(({ startMs, latencyMs }) => startMs + latencyMs >= beforeMs);
  const during = all.filter(({ startMs }) => startMs < returnMs);
  const failedMs = during.flatMap(({ ok, startMs }) => (ok ? [] : startMs - beforeMs)).sort((a, b) => a - b);
  const latenciesMs = during.flatMap(({ ok, latencyMs }) => (ok ? latencyMs : []));
  return {
    sent: during.length,
    failed: failedMs.length,
    failedInFlight: failedMs.filter((ms) => ms < afterMs - beforeMs).length,
    slow: latenciesMs.filter((ms) => ms > SLOW_MS).length,
    slowestMs: Math.max(0, ...latenciesMs),
    outageMs: failedMs.reduce((endMs, ms) => (ms <= endMs + RECOVERED_MS ? Math.max(endMs, ms) : endMs), 0),
    lastFailedMs: Math.max(0, ...failedMs),
    failedAfterReturn: all.filter(({ ok, startMs }) => !ok && startMs >= returnMs).length,
  };
}

/** From the fault to the start of the last slow request before the node's return, or 0. It may have failed. */
export function lastSlowStartMs(results: readonly ConnectResult[], { beforeMs, returnMs }: FaultTimes): number {
  const slow = results.filter(({ startMs, latencyMs }) => latencyMs > SLOW_MS && startMs < returnMs);
  return Math.max(0, ...slow.map(({ startMs }) => startMs - beforeMs));
}

/** The time between the starts of the first and the last request that succeeded after the last failed one. */
export function successStreakMs(results: readonly ConnectResult[]): number {
  const lastFailedMs = Math.max(...results.filter(({ ok }) => !ok).map(({ startMs }) => startMs));
  const starts = results.map(({ startMs }) => startMs).filter((startMs) => startMs > lastFailedMs);
  return starts.length === 0 ? 0 : Math.max(...starts) - Math.min(...starts);
}

/** From the fault until the first reply from a pod that is not on `deadNode`. Infinity if there was none. */
export function resumedAfterMs(results: readonly ConnectResult[], deadNode: string, faultMs: number): number {
  const replies = results.filter(({ ok, node }) => ok && node !== deadNode);
  return Math.min(...replies.map(({ startMs, latencyMs }) => startMs + latencyMs)) - faultMs;
}

/** Describes the first few failed requests that started at or after `fromMs`, with times since then. */
export function describeFailures(results: readonly ConnectResult[], fromMs: number): readonly string[] {
  return results
    .filter(({ ok, startMs }) => !ok && startMs >= fromMs)
    .slice(0, DESCRIBED_MAX)
    .map(
      ({ error, startMs, latencyMs }) => `${error} at ${Math.round(startMs - fromMs)} + ${Math.round(latencyMs)} ms`,
    );
}
