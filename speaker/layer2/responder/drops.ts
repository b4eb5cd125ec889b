/**
 * The worker counts, by reason, the received ARP, NDP and MLD frames that it drops. This file decides which reasons
 * point to a broken or hostile host on the segment, and when to log them.
 */
import type { MldDrop } from "../packet/mld.ts";
import type { ResponderDrop } from "./responder.ts";

/**
 * No well-behaved host sends such frames. Each reason names the protocol and the field or check that was invalid, and
 * "-short" means truncated. Other drops are normal traffic: requests for other addresses, replies and announcements.
 */
const MALFORMED: ReadonlySet<string> = new Set<ResponderDrop | MldDrop | "too-long">([
  "ethernet-short",
  "ethernet-source",
  "arp-short",
  "arp-hardware-type",
  "arp-protocol-type",
  "arp-lengths",
  "arp-operation",
  "arp-sender-mac",
  "ip6-short",
  "ip6-version",
  "ip6-length",
  "ip6-next-header",
  "ip6-source",
  "nd-hop-limit",
  "nd-short",
  "nd-type",
  "nd-code",
  "nd-checksum",
  "nd-target",
  "nd-option-length",
  "nd-option-address",
  "nd-dad-destination",
  "nd-dad-source-option",
  "nd-solicited-multicast",
  "mld-short",
  "mld-version",
  "mld-hop-by-hop",
  "mld-router-alert",
  "mld-hop-limit",
  "mld-source",
  "mld-type",
  "mld-checksum",
  "mld-group",
  "mld-destination",
  "mld-sources",
  "too-long",
]);

export function isMalformed(outcome: string): boolean {
  return MALFORMED.has(outcome);
}

/**
 * Frames that the kernel dropped because a receive queue was full. They are not malformed, but are logged too, since
 * this should never happen.
 */
const OVERFLOW = "receive-dropped";

/** At most one line is logged in this interval, however many frames are dropped. */
export const LOG_INTERVAL_MS = 60_000;

export interface DropLogState {
  readonly loggedMs: number;
  /** The worker's running totals when the last line was logged. Bounded by the fixed list of reasons. */
  readonly loggedTotals: Readonly<Record<string, number>>;
}

export const initialDropLog: DropLogState = { loggedMs: Number.NEGATIVE_INFINITY, loggedTotals: {} };

/** The content of a log line: the frames dropped since the previous line, by reason. */
export type DropLine = Readonly<Record<string, number>>;

/** Handles new totals from the worker. Returns a line if a count has increased and the last line is old enough. */
export function stepDropLog(
  state: DropLogState,
  totals: Readonly<Record<string, number>>,
  now: number,
): { readonly state: DropLogState; readonly line: DropLine | undefined } {
  if (now - state.loggedMs < LOG_INTERVAL_MS) return { state, line: undefined };
  const reasons = Object.keys(totals).filter((reason) => isMalformed(reason) || reason === OVERFLOW);
  const increases = reasons
    .map((reason): [string, number] => [reason, (totals[reason] ?? 0) - (state.loggedTotals[reason] ?? 0)])
    .filter(([, increase]) => increase > 0);
  if (increases.length === 0) return { state, line: undefined };
  const loggedTotals = Object.fromEntries(reasons.map((reason) => [reason, totals[reason] ?? 0]));
  return { state: { loggedMs: now, loggedTotals }, line: Object.fromEntries(increases) };
}
