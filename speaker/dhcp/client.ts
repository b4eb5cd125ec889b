/**
 * The pure state machine of a node's DHCP client. It runs one machine per lease (lease.ts), paces their messages,
 * releases the leases that are no longer wanted, and decides when to report.
 *
 * If no speaker runs the client when a Service is deleted, its lease is not released, but expires.
 */
import type { DhcpLease, DhcpReport, DhcpRequest } from "../../lib/model/dhcp.ts";
import {
  createTokenBucket,
  refill,
  spendTokens,
  type TokenBucket,
  tokensAvailableAt,
} from "../../lib/rate/token-bucket.ts";
import { drawRandom } from "../../lib/runtime/random.ts";
import {
  applyReply,
  createLeaseState,
  decline,
  heldLease,
  isExpectedReply,
  isLastAttempt,
  type LeaseState,
  leaseToDecline,
  reconfirm,
  sendNext,
  timeOut,
  toReport,
  updateRequest,
} from "./lease.ts";
import type { ClientMessage, ServerMessage } from "./packet.ts";
import { type ClientInterface, grantAt } from "./status.ts";

/** Renews 256 leases in 25 s after a take-over. */
const MESSAGES_PER_SECOND = 10;
const MESSAGES_BURST = 16;
/** Kea withholds a declined address for a day. This allows 56 declines in that time, for all leases together. */
const DECLINES_PER_SECOND = 1 / 1_800;
const DECLINES_BURST = 8;
/** A lease whose address a VirtualIP still has after this long is left to expire, as when its pool became static. */
const RELEASE_WAIT_MS = 60_000;
/** A report in which only the ends of leases have changed waits this long after the previous one. */
const RENEWAL_REPORT_MS = 5_000;

interface Release {
  readonly interface: string;
  readonly lease: DhcpLease;
  readonly untilMs: number;
}

export interface ClientState {
  /** By MAC. At most DHCP_LEASES_MAX. */
  readonly leases: ReadonlyMap<string, LeaseState>;
  /** By MAC, the leases that have left the controller's list in the last RELEASE_WAIT_MS. */
  readonly releases: ReadonlyMap<string, Release>;
  readonly messageTokens: TokenBucket;
  readonly declineTokens: TokenBucket;
  /**
   * While the Lease watch is down, another node may take over and get other addresses. A stale report would move the
   * Services back, so the client reports nothing, and reconfirms its leases afterwards.
   */
  readonly isWatchDown: boolean;
  readonly reports: readonly DhcpReport[];
  readonly reportedMs: number;
  readonly random: number;
}

export type ClientInput =
  /** `own` are the requests for which this node is the client, and `listed` the MACs of all requests. */
  | {
      readonly type: "requests";
      readonly own: readonly { readonly request: DhcpRequest; readonly interface: ClientInterface }[];
      readonly listed: ReadonlySet<string>;
      readonly isWatchDown: boolean;
    }
  | { readonly type: "reply"; readonly interface: string; readonly reply: ServerMessage }
  | { readonly type: "tick" };

type ClientEffect =
  | { readonly type: "send"; readonly interface: string; readonly message: ClientMessage }
  | { readonly type: "report"; readonly reports: readonly DhcpReport[] };

interface ClientContext {
  readonly now: number;
  readonly wallMs: number;
  readonly hasVirtualIp: (address: string) => boolean;
}

interface ClientStep {
  readonly state: ClientState;
  readonly effects: readonly ClientEffect[];
  readonly wakeAt: number | undefined;
}

/** The copy of the state that one step changes. */
type Draft = { -readonly [K in keyof ClientState]: ClientState[K] } & {
  leases: Map<string, LeaseState>;
  releases: Map<string, Release>;
};

export function createClient(seed: number, now: number): ClientState {
  return {
    leases: new Map(),
    releases: new Map(),
    messageTokens: createTokenBucket(MESSAGES_PER_SECOND, MESSAGES_BURST, now),
    declineTokens: createTokenBucket(DECLINES_PER_SECOND, DECLINES_BURST, now),
    isWatchDown: false,
    reports: [],
    reportedMs: Number.NEGATIVE_INFINITY,
    random: seed,
  };
}

/** Whether the reply can change the state. Most replies on a LAN are for other hosts. */
export function expectsReply({ leases }: ClientState, name: string, reply: ServerMessage): boolean {
  const lease = leases.get(reply.mac);
  return lease?.interface.name === name && isExpectedReply(lease, reply);
}

export function stepClient(before: ClientState, input: ClientInput, context: ClientContext): ClientStep {
  const { now } = context;
  const state: Draft = { ...before, leases: new Map(before.leases), releases: new Map(before.releases) };
  const effects: ClientEffect[] = [];
  if (input.type === "requests") {
    for (const { request } of input.own) restartIfRequestChanged(state, effects, request, context);
    applyRequests(state, input, now);
  }
  if (input.type === "reply" && expectsReply(state, input.interface, input.reply)) {
    const lease = applyReply(state.leases.get(input.reply.mac) as LeaseState, input.reply, draw(state), context);
    state.leases.set(input.reply.mac, lease);
  }
  applyTimeouts(state, now);
  const wakeAt = Math.min(
    sendDeclines(state, effects, now),
    sendReleases(state, effects, context),
    sendRequests(state, effects, now),
    report(state, effects, now),
  );
  return { state, effects, wakeAt: Number.isFinite(wakeAt) ? wakeAt : undefined };
}

/**
 * A server keeps a MAC at the address that it has leased to it. So if a pending Service requests another address, the
 * unused lease is released first. One that the controller wants declined is left to `sendDeclines`.
 */
function restartIfRequestChanged(
  state: Draft,
  effects: ClientEffect[],
  request: DhcpRequest,
  { now, hasVirtualIp }: ClientContext,
): void {
  const { mac, requested } = request;
  const known = state.leases.get(mac);
  if (known === undefined || request.lease !== undefined || leaseToDecline({ ...known, request })) return;
  const held = heldLease(known);
  if (held === undefined || hasVirtualIp(held.address)) return;
  if ([undefined, held.address, known.request.requested].includes(requested)) return;
  send(state, effects, known.interface.name, giveUp(state, "release", mac, held), now);
  state.leases.set(mac, { ...createLeaseState(request, known.interface, now), declined: known.declined });
}

function applyRequests(state: Draft, input: Extract<ClientInput, { type: "requests" }>, now: number): void {
  const { own, listed, isWatchDown } = input;
  const hasReconnected = state.isWatchDown && !isWatchDown;
  state.isWatchDown = isWatchDown;
  const before = state.leases;
  state.leases = new Map();
  for (const { request, interface: iface } of own) {
    const known = before.get(request.mac);
    // The server still has a lease whose release is waiting.
    const inherited = request.lease ?? state.releases.get(request.mac)?.lease;
    const lease = known ? updateRequest(known, request, iface, now) : createLeaseState(request, iface, now, inherited);
    state.leases.set(request.mac, hasReconnected ? reconfirm(lease, now) : lease);
  }
  for (const [mac, lease] of before) {
    const held = heldLease(lease);
    if (held !== undefined && !listed.has(mac))
      state.releases.set(mac, { interface: lease.interface.name, lease: held, untilMs: now + RELEASE_WAIT_MS });
  }
  for (const mac of listed) state.releases.delete(mac);
}

function applyTimeouts(state: Draft, now: number): void {
  for (const [mac, lease] of state.leases) {
    if (isLastAttempt(lease) && now >= lease.exchange.dueMs) state.leases.set(mac, timeOut(lease, draw(state), now));
  }
}

/** A lease that must wait for its DECLINE is still renewed. This and the next functions return when they are next due. */
function sendDeclines(state: Draft, effects: ClientEffect[], now: number): number {
  for (const [mac, lease] of state.leases) {
    const unusable = leaseToDecline(lease);
    if (unusable === undefined) continue;
    const allowedMs = tokensAvailableAt(state.declineTokens, 1);
    if (now < allowedMs) return allowedMs;
    state.declineTokens = spendTokens(refill(state.declineTokens, now), 1);
    send(state, effects, lease.interface.name, giveUp(state, "decline", mac, unusable), now);
    state.leases.set(mac, decline(lease, now));
  }
  return Number.POSITIVE_INFINITY;
}

function sendReleases(state: Draft, effects: ClientEffect[], { now, hasVirtualIp }: ClientContext): number {
  for (const [mac, { interface: name, lease, untilMs }] of state.releases) {
    if (now < untilMs) {
      if (hasVirtualIp(lease.address)) continue;
      const allowedMs = tokensAvailableAt(state.messageTokens, 1);
      if (now < allowedMs) return allowedMs;
      send(state, effects, name, giveUp(state, "release", mac, lease), now);
    }
    state.releases.delete(mac);
  }
  return Math.min(...state.releases.values().map(({ untilMs }) => untilMs));
}

function giveUp(state: Draft, type: "decline" | "release", mac: string, { address, server }: DhcpLease): ClientMessage {
  return { type, xid: Math.floor(draw(state) * 2 ** 32), mac, address, server };
}

/**
 * Sends the due messages, oldest first. The REQUEST for an offer does not wait for a token.
 *
 * Only one lease at a time looks for an address. While dnsmasq or udhcpd checks that an address is free, it serves no
 * other client, so a burst of DISCOVERs would stall the LAN's DHCP. A repeated DISCOVER does not count, so that a lease
 * that the server ignores does not hold up the others. A server that replies to no lease lifts the limit.
 */
function sendRequests(state: Draft, effects: ClientEffect[], now: number): number {
  const isAcquiring = ({ exchange: { phase, attempts } }: LeaseState) =>
    phase.name === "request" || (phase.name === "discover" && attempts === 1);
  const isUnanswered = ({ exchange: { phase, attempts } }: LeaseState) => phase.name === "discover" && attempts > 1;
  const isBound = ({ status }: LeaseState) => status.type === "bound";
  // Retransmissions go first, because they decide whether a first DISCOVER may follow.
  const isFirst = ({ exchange }: LeaseState) => exchange.phase.name === "discover" && exchange.attempts === 0;
  const isBusy = (): boolean => {
    const leases = [...state.leases.values()];
    return leases.some(isAcquiring) && (leases.some(isBound) || !leases.some(isUnanswered));
  };
  const order = (left: LeaseState, right: LeaseState) =>
    Number(isFirst(left)) - Number(isFirst(right)) || left.exchange.dueMs - right.exchange.dueMs;
  let wakeAt = Number.POSITIVE_INFINITY;
  for (const [mac, lease] of [...state.leases].sort(([, left], [, right]) => order(left, right))) {
    const { exchange } = lease;
    if (isFirst(lease) && isBusy()) break;
    const isPaced = exchange.phase.name !== "request" && !isLastAttempt(lease);
    let dueMs = isPaced ? Math.max(exchange.dueMs, tokensAvailableAt(state.messageTokens, 1)) : exchange.dueMs;
    if (now >= dueMs) {
      const [sent, message] = sendNext(lease, draw(state), now);
      state.leases.set(mac, sent);
      send(state, effects, lease.interface.name, message, now);
      dueMs = sent.exchange.dueMs;
    }
    wakeAt = Math.min(wakeAt, dueMs);
  }
  return wakeAt;
}

function send(state: Draft, effects: ClientEffect[], name: string, message: ClientMessage, now: number): void {
  state.messageTokens = spendTokens(refill(state.messageTokens, now), 1);
  effects.push({ type: "send", interface: name, message });
}

function report(state: Draft, effects: ClientEffect[], now: number): number {
  const leases = state.isWatchDown ? [] : [...state.leases.values()];
  const reports = leases.flatMap((lease) => toReport(lease, now) ?? []);
  const expiryMs = Math.min(
    ...leases.map(({ status }) => grantAt(status, now)?.endMs ?? now).filter((endMs) => endMs > now),
  );
  if (JSON.stringify(reports) === JSON.stringify(state.reports)) return expiryMs;
  const dueMs = state.reportedMs + RENEWAL_REPORT_MS;
  if (now < dueMs && withoutEnds(reports) === withoutEnds(state.reports)) return Math.min(dueMs, expiryMs);
  state.reports = reports;
  state.reportedMs = now;
  effects.push({ type: "report", reports });
  return expiryMs;
}

export function withoutEnds(reports: readonly DhcpReport[]): string {
  return JSON.stringify(reports.map((entry) => ({ ...entry, end: undefined })));
}

function draw(state: Draft): number {
  const { value, next } = drawRandom(state.random);
  state.random = next;
  return value;
}
