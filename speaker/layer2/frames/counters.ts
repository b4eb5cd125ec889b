/** Counts frames by outcome. The names are metric label values, so they form a fixed list. */
import type { MldDrop } from "../packet/mld.ts";
import type { FrameOutcome } from "./responder.ts";

export type CounterName =
  | FrameOutcome
  | "announcements-sent"
  /** Advertisements sent to clients after a kernel redirect, and interfaces whose redirects could not be captured. */
  | "corrections-sent"
  | "redirects-unseen"
  | "probes-sent"
  | "replies-sent"
  /** The failure detector's probes, the replies and alarms that it received, and its conclusions. */
  | "liveness-sent"
  | "liveness-answered"
  | "alarms-heard"
  | "verdicts"
  | "back"
  /** The kernel rejected a frame because the interface is down or its queue is full. */
  | "send-failed"
  /** Replies that were discarded because the process stalled before it could send them. */
  | "late"
  | "fenced"
  | "too-long"
  | "own-frame"
  | "heard"
  | "heard-not-told"
  /** Frames dropped because the receive queue was full (PACKET_STATISTICS). */
  | "receive-dropped"
  /** Loop stalls of more than 150 ms, and the frames that queued up during them. */
  | "gaps"
  | "evidence"
  | "announce-not-held"
  | "announce-fenced"
  | "group-join-refused"
  /** Multicast listener discovery: queries from routers and switches by outcome, and the reports sent to them. */
  | "mld-query"
  | MldDrop
  | "mld-reports-sent";

const REPORT_INTERVAL_MS = 10_000;

/** Running totals since the worker started. */
export class Counters {
  /** One object per name, so that an increment takes one lookup. Bounded by the list of names. */
  readonly #counts = new Map<CounterName, { value: number }>();
  #changed = false;
  #reportedAt = Number.NEGATIVE_INFINITY;

  add(name: CounterName, count = 1): void {
    const counter = this.#counts.get(name);
    if (counter === undefined) this.#counts.set(name, { value: count });
    else counter.value += count;
    this.#changed = true;
  }

  /** Returns all totals if any has changed and the last report was at least 10 s ago. */
  takeReport(now: number): Readonly<Record<string, number>> | undefined {
    if (!this.#changed || now - this.#reportedAt < REPORT_INTERVAL_MS) return undefined;
    this.#changed = false;
    this.#reportedAt = now;
    const sorted = [...this.#counts].sort(([left], [right]) => (left < right ? -1 : 1));
    return Object.fromEntries(sorted.map(([name, { value }]) => [name, value]));
  }
}
