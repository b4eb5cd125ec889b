/**
 * A pure state machine that tracks which IPv6 prefixes each default router advertises on each interface. The node's own
 * addresses cannot show that, because an address stays preferred for hours after its router has dropped the prefix.
 *
 * Dropping a prefix can renumber Services, so it takes one of these:
 * - Its router advertises it with a preferred lifetime of 0.
 * - Its router omits it, and then fails a "check": it replies to three solicitations, but never with the prefix.
 * - The lifetimes of all of its router's prefixes have ended. If they expired one by one, a router that is down would
 *   seem to have replaced one with another.
 *
 * Advertisements with a router lifetime of 0 are ignored, because a router that shuts down may withdraw all its
 * prefixes in the last one. One router never affects another's prefixes, and a full table admits no new ones.
 *
 * These rules and the cap on long lifetimes depart from RFC 4861 section 6.3.4. Unlike in section 6.3.7, all three
 * solicitations are sent without a random delay and even after a reply, because a router may spread its prefixes over
 * several advertisements.
 *
 * A router that omits a prefix and also ignores solicitations never fails a check, so the prefix stays until it
 * expires.
 */
import { IPV6_PREFIXES_MAX, type ReportedPrefix, serializeIpv6Prefixes } from "../../lib/model/ipv6-prefixes.ts";
import {
  createTokenBucket,
  refill,
  spendTokens,
  type TokenBucket,
  tokensAvailableAt,
} from "../../lib/rate/token-bucket.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import type { RouterAdvertisement } from "../sockets/router-advertisement.ts";

/** MAX_RTR_SOLICITATIONS and RTR_SOLICITATION_INTERVAL of RFC 4861. A router may delay its reply by 3.5 s. */
const SOLICITATIONS = 3;
const SOLICITATION_INTERVAL_MS = 4_000;
/** Advertisements that are this close together count as parts of one, so they do not omit each other's prefixes. */
const SPLIT_ADVERTISEMENT_MS = 1_000;
/**
 * Caps a preferred lifetime, unless the router lifetime is longer. A router that was replaced never withdraws its
 * prefixes, and may have advertised them for ever.
 */
export const LIFETIME_MAX_MS = 2 * 3_600_000;
/** The longest interval between a router's advertisements (RFC 4861 section 6.2.1). */
const ADVERTISEMENT_INTERVAL_MAX_MS = 1_800_000;
export const ROUTERS_PER_INTERFACE_MAX = 4;
export const PREFIXES_PER_ROUTER_MAX = 8;
/** After a burst, reports are no more frequent than the Lease's regular renewals. */
const REPORTS_PER_SECOND = 1 / 3;
const REPORTS_BURST = 5;

interface Entry extends ReportedPrefix {
  readonly advertisedMs: number;
  readonly expiresMs: number;
  readonly check?: { readonly solicitations: number; readonly hasReply: boolean } | undefined;
}

interface Solicitor {
  /** How many solicitations remain to be sent, even without a check. */
  readonly remaining: number;
  readonly notBeforeMs: number;
}

export interface TrackerState {
  readonly instance: string;
  /** At most IPV6_PREFIXES_MAX. They outlast their interface's carrier, and the interface itself. */
  readonly entries: readonly Entry[];
  /** By name, the interfaces with an open socket. */
  readonly interfaces: ReadonlyMap<string, Solicitor>;
  /** The last report; "" before the first. */
  readonly report: string;
  readonly firstReportMs: number;
  readonly reportTokens: TokenBucket;
}

export type TrackerInput =
  /** "overloaded": advertisements may have been lost. */
  | { readonly type: "opened" | "closed" | "overloaded"; readonly interface: string }
  | { readonly type: "advertisement"; readonly interface: string; readonly advertisement: RouterAdvertisement }
  | { readonly type: "tick" };

export type TrackerEffect =
  | { readonly type: "solicit"; readonly interface: string }
  | { readonly type: "report"; readonly report: string };

interface TrackerStep {
  readonly state: TrackerState;
  readonly effects: readonly TrackerEffect[];
  readonly wakeAt: number | undefined;
}

const NEW_CHECK = { solicitations: 0, hasReply: false };

/**
 * `inherited` is the previous process's report. Starting from it keeps a restart from dropping the prefixes of a router
 * that is slow or down. Without one, the first report waits until every router has had time to reply.
 */
export function createTracker(
  instance: string,
  inherited: readonly ReportedPrefix[] | undefined,
  now: number,
): TrackerState {
  const times = { advertisedMs: Number.NEGATIVE_INFINITY, expiresMs: now + LIFETIME_MAX_MS };
  return {
    instance,
    entries: (inherited ?? []).map((entry) => ({ ...entry, ...times })),
    interfaces: new Map(),
    report: "",
    firstReportMs: inherited === undefined ? now + SOLICITATION_INTERVAL_MS : now,
    reportTokens: createTokenBucket(REPORTS_PER_SECOND, REPORTS_BURST, now),
  };
}

export function stepTracker(before: TrackerState, input: TrackerInput, now: number): TrackerStep {
  const effects: TrackerEffect[] = [];
  let state = applyInput(before, input, now);
  state = { ...state, entries: expire(state.entries, now) };
  for (const name of state.interfaces.keys()) {
    if (now >= solicitationDueMs(state, name)) state = solicit(state, name, effects, now);
  }
  const report = serializeIpv6Prefixes(state.instance, state.entries);
  if (report !== state.report && now >= reportDueMs(state)) {
    state = { ...state, report, reportTokens: spendTokens(refill(state.reportTokens, now), 1) };
    effects.push({ type: "report", report });
  }
  const wakeAt = Math.min(
    report === state.report ? Number.POSITIVE_INFINITY : reportDueMs(state),
    ...state.entries.map(({ expiresMs }) => expiresMs),
    ...state.interfaces.keys().map((name) => solicitationDueMs(state, name)),
  );
  return { state, effects, wakeAt: Number.isFinite(wakeAt) ? wakeAt : undefined };
}

function applyInput(state: TrackerState, input: TrackerInput, now: number): TrackerState {
  switch (input.type) {
    case "opened": {
      const solicitor = { remaining: SOLICITATIONS, notBeforeMs: now };
      return { ...state, interfaces: new Map(state.interfaces).set(input.interface, solicitor) };
    }
    case "closed": {
      const interfaces = new Map([...state.interfaces].filter(([name]) => name !== input.interface));
      return { ...state, interfaces, entries: cancelChecks(state.entries, input.interface, now) };
    }
    // The lost advertisements may have listed any of the prefixes.
    case "overloaded":
      return { ...state, entries: cancelChecks(state.entries, input.interface, now + ADVERTISEMENT_INTERVAL_MAX_MS) };
    case "advertisement":
      return { ...state, entries: applyAdvertisement(state.entries, input.interface, input.advertisement, now) };
    case "tick":
      return state;
    default:
      return assertNever(input);
  }
}

/** Also keeps the interface's prefixes from expiring before `keepUntilMs`. */
function cancelChecks(entries: readonly Entry[], name: string, keepUntilMs: number): readonly Entry[] {
  return entries.map((entry) =>
    entry.interface === name
      ? { ...entry, check: undefined, expiresMs: Math.max(entry.expiresMs, keepUntilMs) }
      : entry,
  );
}

function applyAdvertisement(
  entries: readonly Entry[],
  name: string,
  { router, routerLifetimeMs, prefixes }: RouterAdvertisement,
  now: number,
): readonly Entry[] {
  if (routerLifetimeMs === 0) return entries;
  const sender = { interface: name, router };
  const known = entries.filter((entry) => isSameRouter(entry, sender));
  const others = entries.filter((entry) => !isSameRouter(entry, sender));
  const otherRouters = new Set(others.filter((entry) => entry.interface === name).map((entry) => entry.router));
  if (known.length === 0 && otherRouters.size >= ROUTERS_PER_INTERFACE_MAX) return entries;
  const toEntry = (prefix: string, preferredMs: number): Entry => {
    const lifetimeMs = Math.min(preferredMs, Math.max(routerLifetimeMs, LIFETIME_MAX_MS));
    return { ...sender, prefix, advertisedMs: now, expiresMs: now + lifetimeMs };
  };
  const room = Math.min(PREFIXES_PER_ROUTER_MAX, IPV6_PREFIXES_MAX - others.length);
  const remaining = known.filter(({ prefix }) => prefixes.get(prefix) !== 0);
  const added = [...prefixes]
    .filter(([prefix, preferredMs]) => preferredMs > 0 && !known.some((entry) => entry.prefix === prefix))
    .slice(0, Math.max(0, room - remaining.length))
    .map(([prefix, preferredMs]) => toEntry(prefix, preferredMs));
  const updated = remaining.map((entry): Entry => {
    const { check } = entry;
    const preferredMs = prefixes.get(entry.prefix);
    if (preferredMs !== undefined) return toEntry(entry.prefix, preferredMs);
    if (check !== undefined) return { ...entry, check: { ...check, hasReply: check.solicitations > 0 } };
    // A new prefix may replace the omitted one however soon it follows, and the next advertisement may be minutes away.
    const isSplit = added.length === 0 && now - entry.advertisedMs < SPLIT_ADVERTISEMENT_MS;
    return isSplit ? entry : { ...entry, check: NEW_CHECK };
  });
  return [...others, ...updated, ...added];
}

/** A prefix that expires before its router's other ones gets a check, which drops it if the router is up. */
function expire(entries: readonly Entry[], now: number): readonly Entry[] {
  return entries.flatMap((entry) => {
    if (now < entry.expiresMs) return [entry];
    const siblings = entries.filter((other) => isSameRouter(other, entry));
    const expiresMs = Math.max(...siblings.map((other) => other.expiresMs));
    return now < expiresMs ? [{ ...entry, expiresMs, check: entry.check ?? NEW_CHECK }] : [];
  });
}

function solicitationDueMs({ interfaces, entries }: TrackerState, name: string): number {
  const solicitor = interfaces.get(name);
  const hasCheck = entries.some((entry) => entry.interface === name && entry.check !== undefined);
  return solicitor && (solicitor.remaining > 0 || hasCheck) ? solicitor.notBeforeMs : Number.POSITIVE_INFINITY;
}

/** Ends the checks whose last solicitation has had its time, and sends one solicitation for all the others. */
function solicit(before: TrackerState, name: string, effects: TrackerEffect[], now: number): TrackerState {
  const entries = before.entries.flatMap((entry): readonly Entry[] => {
    const { check } = entry;
    if (entry.interface !== name || check === undefined) return [entry];
    if (check.solicitations === SOLICITATIONS) return check.hasReply ? [] : [{ ...entry, check: undefined }];
    return [{ ...entry, check: { ...check, solicitations: check.solicitations + 1 } }];
  });
  const state = { ...before, entries };
  if (now < solicitationDueMs(state, name)) return state;
  effects.push({ type: "solicit", interface: name });
  const remaining = Math.max(0, (state.interfaces.get(name)?.remaining ?? 0) - 1);
  const solicitor = { remaining, notBeforeMs: now + SOLICITATION_INTERVAL_MS };
  return { ...state, interfaces: new Map(state.interfaces).set(name, solicitor) };
}

function reportDueMs({ firstReportMs, reportTokens }: TrackerState): number {
  return Math.max(firstReportMs, tokensAvailableAt(reportTokens, 1));
}

function isSameRouter(left: Entry, right: Pick<Entry, "interface" | "router">): boolean {
  return left.interface === right.interface && left.router === right.router;
}
