/**
 * The pure state machine of one DHCP lease. It sends each message three times, and then moves on:
 *
 *     renew (INIT-REBOOT) ──NAK or silence──▶ discover ──OFFER──▶ request
 *
 * An ACK schedules the next renewal. If "discover" or "request" fails, the machine backs off and starts again. A renewal
 * is always an INIT-REBOOT, because a server would send its reply to any other kind to the node that holds the address.
 *
 * Departures from RFC 2131:
 * - There is no random initial delay, and retries come sooner (sections 4.1, 4.4.1), so that Services do not stay
 *   pending.
 * - `chaddr` is a synthetic MAC, and the client asks for broadcast replies (section 4.4.1). With the node's MAC,
 *   servers would hand out the node's own address.
 * - Renewals and releases are broadcast, so that any node can send them, and T1 and T2 are ignored (sections 4.4.4,
 *   4.4.5).
 * - The address is still announced after a NAK or the lease's end (sections 3.7, 4.4.5), because an outage of the
 *   server must not take Services down.
 *
 * Leases that last under 10 s or are outside the interface's subnets are ignored.
 */
import { checkUsable, parseIp } from "../../lib/address/ip.ts";
import type { DhcpLease, DhcpReport, DhcpRequest } from "../../lib/model/dhcp.ts";
import { backoffMs, jitteredBackoffMs } from "../../lib/rate/backoff.ts";
import type { ClientMessage, ServerMessage } from "./packet.ts";
import {
  afterFailure,
  type ClientInterface,
  describeStatus,
  grantAt,
  hasEnded,
  inherit,
  isOutsideSubnets,
  type LeaseStatus,
  latestLease,
  revoke,
} from "./status.ts";

const ATTEMPTS = 3;
/** How long a message waits for its reply. dnsmasq pings an address for 3 s before it offers it. */
const TIMEOUTS_MS = { renew: 3_000, discover: 4_000, request: 3_000 };
/** The maximum is low, so that a server that comes back is noticed within half a minute. */
const RETRY_BACKOFF = { minMs: 2_000, maxMs: 16_000 };
/** RFC 2131 section 3.1 sets the minimum. */
const DECLINE_BACKOFF = { minMs: 10_000, maxMs: 3_600_000 };
const DECLINED_MAX = 16;
/** Frequent renewals restore the leases of a router that has lost them in a reboot. */
const RENEW_MAX_MS = 300_000;
/** While the lease has the wrong address. A server applies a new reservation by refusing a renewal. */
const RENEW_WRONG_MS = 30_000;
const LEASE_MIN_SECONDS = 10;
/** An infinite lease is cut to 68 years, which fit in an int32 of the API. */
const LEASE_MAX_SECONDS = 2 ** 31 - 1;

type Phase =
  | { readonly name: "renew" | "discover" }
  /** `address` is what the client requests, which may differ from what the server offered. */
  | { readonly name: "request"; readonly server: string; readonly address: string; readonly offered: string };

export interface Exchange {
  readonly phase: Phase;
  /** How many messages were sent in this phase, all with `xid`. */
  readonly attempts: number;
  readonly xid: number;
  /** When the next message is due, or the last one times out. */
  readonly dueMs: number;
  /** What was wrong with a reply in this phase. It counts only if no better reply follows. */
  readonly problem?: string;
  /** A server whose reply was ignored since the renewal began. */
  readonly otherServer?: string | undefined;
}

export interface LeaseState {
  readonly request: DhcpRequest;
  readonly interface: ClientInterface;
  readonly status: LeaseStatus;
  readonly exchange: Exchange;
  /** The number of back-offs since the last ACK. */
  readonly failures: number;
  /**
   * The last DECLINED_MAX addresses declined since the controller accepted another. Some servers lease such an address
   * again. The client then keeps it, because declining it once more would only repeat that.
   */
  readonly declined: readonly string[];
}

export function createLeaseState(
  request: DhcpRequest,
  iface: ClientInterface,
  now: number,
  lease = request.lease,
): LeaseState {
  const status = { type: "unconfirmed", grant: inherit(lease, now) } as const;
  const exchange = begin((lease ?? request.requested) ? "renew" : "discover", now);
  return { request, interface: iface, status, exchange, failures: 0, declined: [] };
}

function begin(name: "renew" | "discover", dueMs: number): Exchange {
  return { phase: { name }, attempts: 0, xid: 0, dueMs };
}

function wantedAddress({ status, request }: LeaseState): string | undefined {
  return status.grant?.lease.address ?? request.requested;
}

export function updateRequest(
  before: LeaseState,
  request: DhcpRequest,
  iface: ClientInterface,
  now: number,
): LeaseState {
  const { status } = before;
  const accepted = request.decline === undefined ? request.lease : undefined;
  // Another node's client got the lease.
  if (accepted && !status.grant) return { ...createLeaseState(request, iface, now), declined: before.declined };
  const state = { ...before, request, interface: iface };
  if (status.type !== "bound") return state;
  const { address } = status.grant.lease;
  const declined = accepted?.address === address ? [] : before.declined;
  const isOtherRequested = ![undefined, address, before.request.requested].includes(request.requested);
  const mustRenew = isOtherRequested || request.hostname !== before.request.hostname;
  return { ...(mustRenew ? renewNow(state, now) : state), declined };
}

function renewNow(state: LeaseState, now: number): LeaseState {
  return state.exchange.attempts === 0 ? { ...state, exchange: { ...state.exchange, dueMs: now } } : state;
}

/** Renews a bound lease now, and withholds its report until the server has replied. */
export function reconfirm(state: LeaseState, now: number): LeaseState {
  const { type, grant } = state.status;
  return type === "bound" ? { ...renewNow(state, now), status: { type: "unconfirmed", grant } } : state;
}

/** Call it at `dueMs` or later, unless `isLastAttempt`. */
export function sendNext(state: LeaseState, random: number, now: number): readonly [LeaseState, ClientMessage] {
  const { request, exchange } = state;
  const { phase, attempts } = exchange;
  const xid = attempts === 0 && phase.name !== "request" ? Math.floor(random * 2 ** 32) : exchange.xid;
  const type = phase.name === "discover" ? "discover" : "request";
  const target =
    phase.name === "request" ? { address: phase.address, server: phase.server } : { address: wantedAddress(state) };
  return [
    { ...state, exchange: { ...exchange, xid, attempts: attempts + 1, dueMs: now + TIMEOUTS_MS[phase.name] } },
    { type, xid, mac: request.mac, hostname: request.hostname, ...target },
  ];
}

export function isLastAttempt({ exchange }: LeaseState): boolean {
  return exchange.attempts === ATTEMPTS;
}

/** Ends a phase whose last message got no usable reply. */
export function timeOut(state: LeaseState, random: number, now: number): LeaseState {
  const { status, exchange } = state;
  const { phase, problem, otherServer } = exchange;
  if (phase.name === "renew") {
    // Some servers ignore the renewal of a lease that they refused or do not know, so their silence is no news.
    const isNews = problem !== undefined || (status.grant !== undefined && status.type !== "refused");
    const known = otherServer ?? (status.type === "unanswered" ? status.otherServer : undefined);
    const next = isNews ? afterFailure(status, problem, known) : status;
    return { ...state, status: next, exchange: { ...begin("discover", now), otherServer } };
  }
  // A server that offers the client's own address and then says nothing has probably died.
  const isIgnored = phase.name === "request" && phase.offered !== status.grant?.lease.address;
  const ignored = isIgnored ? `${phase.server} ignored the REQUEST for ${phase.address}` : undefined;
  return backOff({ ...state, status: afterFailure(status, problem ?? ignored, otherServer) }, random, now);
}

function backOff(state: LeaseState, random: number, now: number): LeaseState {
  const dueMs = now + jitteredBackoffMs(RETRY_BACKOFF, state.failures, random);
  return {
    ...state,
    failures: state.failures + 1,
    exchange: begin(wantedAddress(state) ? "renew" : "discover", dueMs),
  };
}

/** Whether the reply belongs to the exchange in progress. */
export function isExpectedReply(state: LeaseState, reply: ServerMessage): boolean {
  const { phase, attempts, xid } = state.exchange;
  if (attempts === 0 || reply.xid !== xid || (reply.type === "offer") !== (phase.name === "discover")) return false;
  if (phase.name !== "request") return reply.type !== "ack" || reply.address === wantedAddress(state);
  return reply.server === phase.server && (reply.type === "nak" || reply.address === phase.address);
}

/**
 * The lease's own server has the first message of each phase to itself. After that, another may extend the lease. It may
 * move the lease only after its end, and never revokes it: every authoritative server refuses addresses that are not its
 * own.
 */
function mayDecide({ status, exchange, interface: iface }: LeaseState, reply: ServerMessage, now: number): boolean {
  const grant = grantAt(status, now);
  if (grant === undefined || reply.server === grant.lease.server) return true;
  const isOffered = exchange.phase.name === "request";
  const isOwnServerSilent = isOffered || exchange.attempts > 1;
  if (hasEnded(grant, iface, now))
    return isOffered || reply.type === "ack" || (reply.type === "offer" && isOwnServerSilent);
  return (
    isOwnServerSilent && reply.type !== "nak" && reply.address === grant.lease.address && status.type !== "revoked"
  );
}

/** Takes a reply for which `isExpectedReply` holds. */
export function applyReply(
  state: LeaseState,
  reply: ServerMessage,
  random: number,
  { now, wallMs }: { readonly now: number; readonly wallMs: number },
): LeaseState {
  const { request, exchange } = state;
  const { type, address, server } = reply;
  if (!mayDecide(state, reply, now)) return { ...state, exchange: { ...exchange, otherServer: server } };
  if (type === "nak") return applyNak(state, reply, random, now);
  const problem = findProblem(reply, state.interface);
  if (problem !== undefined)
    return { ...state, exchange: { ...exchange, problem: `${server} sent an unusable lease: ${problem}` } };
  if (type === "offer") {
    const phase = { name: "request", server, address: addressToRequest(state, reply, now), offered: address } as const;
    return { ...state, exchange: { phase, attempts: 0, xid: exchange.xid, dueMs: now } };
  }
  const seconds = Math.min(reply.seconds, LEASE_MAX_SECONDS);
  const end = new Date(wallMs + seconds * 1_000).toISOString().replace(/\.\d+Z$/, "Z");
  const granted = { lease: { address, server, seconds }, endMs: now + seconds * 1_000, end };
  const held = grantAt(state.status, now);
  const isExtension = held !== undefined && held.lease.server !== server && !hasEnded(held, state.interface, now);
  const grant = isExtension ? { ...held, extension: granted } : granted;
  const isWrong = (request.requested ?? address) !== address || state.declined.includes(address);
  const dueMs = now + Math.min(seconds * 500, isWrong ? RENEW_WRONG_MS : RENEW_MAX_MS);
  return { ...state, status: { type: "bound", grant }, failures: 0, exchange: begin("renew", dueMs) };
}

function applyNak(state: LeaseState, { server, text }: ServerMessage, random: number, now: number): LeaseState {
  const { status, exchange } = state;
  const { phase } = exchange;
  // Without a lease, any server may have the requested address, so the others get the rest of this attempt.
  if (status.grant === undefined && phase.name === "renew")
    return { ...state, exchange: { ...exchange, attempts: ATTEMPTS } };
  const detail = `${server} sent a NAK${text === "" ? "" : `: ${text}`}`;
  const isForLease = phase.name !== "request" || phase.address === status.grant?.lease.address;
  const refused = { ...state, status: isForLease ? revoke(status.grant, detail) : afterFailure(status, detail) };
  const isOwnOffer = phase.name === "request" && phase.address === phase.offered;
  return isOwnOffer ? backOff(refused, random, now) : { ...refused, exchange: begin("discover", now) };
}

/**
 * Requests the wanted address, whatever the server offers, until it has refused. A dnsmasq that has lost its leases
 * offers another address if the old one replies to a ping, which a Service's address may do, but still grants it.
 */
function addressToRequest(state: LeaseState, offer: ServerMessage, now: number): string {
  const { status } = state;
  const mayGrantIt = !("detail" in status) && (!status.grant || grantAt(status, now)?.lease.server === offer.server);
  return (mayGrantIt && wantedAddress(state)) || offer.address;
}

function findProblem({ type, address, server, seconds }: ServerMessage, iface: ClientInterface): string | undefined {
  const parsed = parseIp(address);
  const ip = parsed.ok ? checkUsable(parsed.value) : parsed;
  if (!ip.ok) return ip.reason;
  if (address === server) return `${address} is the server's own address`;
  if (iface.addresses.includes(address)) return `${address} is the node's own address`;
  if (isOutsideSubnets(iface, ip.value)) return `${address} is not a host address in a subnet of ${iface.name}`;
  return type === "ack" && seconds < LEASE_MIN_SECONDS ? `it lasts less than ${LEASE_MIN_SECONDS} s` : undefined;
}

/** The lease that a server may have for this client. It may already have granted a REQUEST that awaits its reply. */
export function heldLease({ status, exchange: { phase } }: LeaseState): DhcpLease | undefined {
  if (phase.name === "request") return { address: phase.address, server: phase.server, seconds: 0 };
  return status.grant && latestLease(status.grant);
}

/** The lease that the controller has asked this client to decline. */
export function leaseToDecline({ request, declined, status: { grant } }: LeaseState): DhcpLease | undefined {
  const isGranted = grant !== undefined && (grant.extension ?? grant).end !== undefined;
  return isGranted && request.decline === grant.lease.address && !declined.includes(request.decline)
    ? latestLease(grant)
    : undefined;
}

/** Call it if there is a `leaseToDecline`. The next DISCOVER asks for the address that the Service still has, if any. */
export function decline(state: LeaseState, now: number): LeaseState {
  const { request, failures } = state;
  const kept = inherit(request.lease?.address === request.decline ? undefined : request.lease, now);
  const status = revoke(kept, `Berth declined ${request.decline}`);
  const exchange = begin("discover", now + backoffMs(DECLINE_BACKOFF, state.declined.length));
  const declined = [...state.declined, request.decline ?? ""].slice(-DECLINED_MAX);
  return { ...state, status, exchange, failures: failures + 1, declined };
}

/** Returns undefined while the result is open. That includes the DISCOVER after a NAK, which normally gets a lease. */
export function toReport(
  { request, status, failures, declined, interface: iface }: LeaseState,
  now: number,
): DhcpReport | undefined {
  const description = "detail" in status && failures === 0 ? undefined : describeStatus(status, iface, now);
  const wasDeclined = declined.includes(description?.lease?.address ?? "") || undefined;
  return description && { mac: request.mac, interface: iface.name, ...description, wasDeclined };
}
