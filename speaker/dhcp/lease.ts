/**
 * The pure state machine of one DHCP lease. It sends each message three times, and then moves on:
 *
 *     renew (INIT-REBOOT) ──NAK or silence──▶ discover ──OFFER──▶ request
 *
 * An ACK schedules the next renewal. If "discover" or "request" fails, the machine backs off and starts again. A renewal
 * is always an INIT-REBOOT, because a server would send its reply to any other kind to the node that holds the address.
 */
import { checkUsable, type Ip, parseIp } from "../../lib/address/ip.ts";
import { type IpRange, rangeContains } from "../../lib/address/range.ts";
import type { DhcpLease, DhcpReport, DhcpRequest } from "../../lib/model/dhcp.ts";
import { backoffMs, jitteredBackoffMs } from "../../lib/rate/backoff.ts";
import type { ClientMessage, ServerMessage } from "./packet.ts";

const ATTEMPTS = 3;
/** How long a message waits for its reply. dnsmasq pings an address for 3 s before it offers it. */
const TIMEOUTS_MS = { renew: 3_000, discover: 4_000, request: 3_000 };
/** The maximum is low, so that a server that comes back is noticed within half a minute. */
const RETRY_BACKOFF = { minMs: 2_000, maxMs: 16_000 };
/** RFC 2131 section 3.1 sets the minimum. */
const DECLINE_BACKOFF = { minMs: 10_000, maxMs: 3_600_000 };
/** Frequent renewals restore the leases of a router that has lost them in a reboot. */
const RENEW_MAX_MS = 300_000;
const LEASE_MIN_SECONDS = 10;
/** An infinite lease is cut to 68 years, which fit in an int32 of the API. */
const LEASE_MAX_SECONDS = 2 ** 31 - 1;

/** The interface on which a lease is requested. */
export interface ClientInterface {
  readonly name: string;
  /** The connected subnets, and the node's own addresses, of both families. */
  readonly networks: readonly IpRange[];
  readonly addresses: readonly string[];
}

export interface LeaseState {
  readonly request: DhcpRequest;
  readonly interface: ClientInterface;
  /** The latest lease, and when it ends in monotonic time. An inherited lease is counted from the take-over. */
  readonly lease: DhcpLease | undefined;
  readonly endMs: number;
  /** The same end in RFC 3339 format. Undefined unless a server gave the lease to this process. */
  readonly end: string | undefined;
  readonly phase: keyof typeof TIMEOUTS_MS;
  /** How many messages were sent in this phase, all with `xid`. */
  readonly attempts: number;
  readonly xid: number;
  /** When the next message is due, or the last one times out. */
  readonly dueMs: number;
  /** Set in the phase "request". */
  readonly offer?: Pick<DhcpLease, "address" | "server"> | undefined;
  /** The number of back-offs since the last ACK. */
  readonly failures: number;
  /** The number of declines since the controller last accepted an address. */
  readonly declines: number;
  /** A NAK, unusable reply, ignored REQUEST or decline since the last ACK. Reported if `result` is "failed". */
  readonly refusal?: string | undefined;
  /** The result of the last exchange; undefined during the first, and after `reconfirm`. */
  readonly result?: "bound" | "failed" | undefined;
}

export function createLeaseState(
  request: DhcpRequest,
  iface: ClientInterface,
  now: number,
  lease = request.lease,
): LeaseState {
  const inherited = { lease, endMs: now + (lease?.seconds ?? 0) * 1_000, end: undefined };
  const first = { phase: lease ? "renew" : "discover", attempts: 0, xid: 0, dueMs: now } as const;
  return { request, interface: iface, ...inherited, ...first, failures: 0, declines: 0 };
}

export function updateRequest(
  before: LeaseState,
  request: DhcpRequest,
  iface: ClientInterface,
  now: number,
): LeaseState {
  const accepted = request.decline === undefined ? request.lease : undefined;
  // Another node's client got the lease.
  if (accepted && !before.lease) return { ...createLeaseState(request, iface, now), declines: before.declines };
  const isBound = before.result === "bound";
  const isRenamed = request.hostname !== before.request.hostname && isBound && before.attempts === 0;
  const declines = isBound && accepted?.address === before.lease?.address ? 0 : before.declines;
  return { ...before, request, interface: iface, declines, dueMs: isRenamed ? now : before.dueMs };
}

/** Renews a bound lease now, and withholds its report until the server has replied. */
export function reconfirm(state: LeaseState, now: number): LeaseState {
  if (state.result !== "bound") return state;
  return { ...state, result: undefined, dueMs: state.attempts === 0 ? now : state.dueMs };
}

/** Call it at `dueMs` or later, unless `isLastAttempt`. */
export function sendNext(before: LeaseState, random: number, now: number): readonly [LeaseState, ClientMessage] {
  const { request, phase, attempts, offer, lease } = before;
  const xid = attempts === 0 && phase !== "request" ? Math.floor(random * 2 ** 32) : before.xid;
  const type = phase === "discover" ? "discover" : "request";
  return [
    { ...before, xid, attempts: attempts + 1, dueMs: now + TIMEOUTS_MS[phase] },
    { type, xid, mac: request.mac, hostname: request.hostname, address: lease?.address, ...offer },
  ];
}

export function isLastAttempt({ attempts }: LeaseState): boolean {
  return attempts === ATTEMPTS;
}

/** Ends a phase whose last message got no reply. */
export function timeOut(state: LeaseState, random: number, now: number): LeaseState {
  const { phase, offer } = state;
  if (phase === "renew") return enter({ ...state, result: "failed" }, "discover", now);
  const refusal = state.refusal ?? (offer && `${offer.server} ignored the REQUEST for ${offer.address}`);
  return backOff({ ...state, refusal }, random, now);
}

function backOff(state: LeaseState, random: number, now: number): LeaseState {
  const failed = { ...state, result: "failed", failures: state.failures + 1 } as const;
  const delayMs = jitteredBackoffMs(RETRY_BACKOFF, state.failures, random);
  return enter(failed, state.lease ? "renew" : "discover", now + delayMs);
}

function enter(state: LeaseState, phase: LeaseState["phase"], dueMs: number): LeaseState {
  return { ...state, phase, attempts: 0, offer: undefined, dueMs };
}

/** Whether the reply belongs to the exchange in progress, and comes from a server that may decide it. */
export function isExpectedReply(state: LeaseState, reply: ServerMessage, now: number): boolean {
  const { phase, attempts, lease, offer } = state;
  if (attempts === 0 || reply.xid !== state.xid || (reply.type === "offer") !== (phase === "discover")) return false;
  if (reply.type === "ack" && reply.address !== (offer ?? lease)?.address) return false;
  if (offer !== undefined) return reply.server === offer.server;
  if (lease === undefined || reply.server === lease.server) return true;
  // Every authoritative server sends a NAK for an address that is not its own. After the lease has ended, its server
  // still has one DISCOVER to itself.
  return hasEnded(state, now) && (reply.type === "ack" || (reply.type === "offer" && attempts > 1));
}

/** A lease also ends if the LAN gets another subnet, as with a new router. */
function hasEnded({ lease, endMs, interface: iface }: LeaseState, now: number): boolean {
  const ip = parseIp(lease?.address ?? "");
  return now >= endMs || (ip.ok && isOutsideSubnets(iface, ip.value));
}

/** False if the interface has no IPv4 subnet, since a pool may name such an interface. */
function isOutsideSubnets({ networks }: ClientInterface, ip: Ip): boolean {
  const subnets = networks.filter(({ family, first, last }) => family === 4 && first !== last);
  const hosts = subnets.map((subnet) => ({ ...subnet, first: subnet.first + 1n, last: subnet.last - 1n }));
  return hosts.length > 0 && !hosts.some((range) => rangeContains(range, ip));
}

/** Takes a reply for which `isExpectedReply` holds. */
export function applyReply(
  state: LeaseState,
  reply: ServerMessage,
  random: number,
  { now, wallMs }: { readonly now: number; readonly wallMs: number },
): LeaseState {
  const { type, address, server, text } = reply;
  if (type === "nak") {
    const refused = { ...state, refusal: `${server} sent a NAK${text === "" ? "" : `: ${text}`}` };
    return state.phase === "renew" ? enter(refused, "discover", now) : backOff(refused, random, now);
  }
  const problem = findProblem(reply, state.interface);
  // A better reply may follow.
  if (problem !== undefined) return { ...state, refusal: `${server} sent an unusable lease: ${problem}` };
  if (type === "offer")
    return { ...enter(state, "request", now), offer: { address: addressToRequest(state, reply), server } };
  const seconds = Math.min(reply.seconds, LEASE_MAX_SECONDS);
  const end = new Date(wallMs + seconds * 1_000).toISOString().replace(/\.\d+Z$/, "Z");
  const bound = { ...state, lease: { address, server, seconds }, endMs: now + seconds * 1_000, end };
  const dueMs = now + Math.min(seconds * 500, RENEW_MAX_MS);
  return enter({ ...bound, result: "bound", failures: 0, refusal: undefined }, "renew", dueMs);
}

/**
 * Requests the old address, whatever its server offers, until that server has refused it. A dnsmasq that has lost its
 * leases offers another address if the old one replies to a ping, which a Service's address may do, but still grants it.
 */
function addressToRequest({ lease, refusal }: LeaseState, offer: ServerMessage): string {
  return refusal === undefined && offer.server === lease?.server ? lease.address : offer.address;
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

export function mustDecline({ request, lease, end }: LeaseState): boolean {
  return end !== undefined && request.decline === lease?.address;
}

/** Call it if `mustDecline`. The next DISCOVER asks for the address that the Service still has, if any. */
export function decline(state: LeaseState, now: number): LeaseState {
  const { request, declines } = state;
  const lease = request.lease?.address === request.decline ? undefined : request.lease;
  const refusal = `Berth declined ${request.decline}`;
  const declined = { ...state, lease, end: undefined, result: "failed", refusal, declines: declines + 1 } as const;
  return enter(declined, "discover", now + backoffMs(DECLINE_BACKOFF, declines));
}

/** Returns undefined while there is no `result`. */
export function toReport(state: LeaseState, now: number): DhcpReport | undefined {
  const { request, result, refusal, lease, end } = state;
  if (result === undefined) return undefined;
  const report = { mac: request.mac, interface: state.interface.name, ...(end === undefined ? {} : { lease, end }) };
  if (result === "bound") return { ...report, state: "Bound" };
  if (refusal !== undefined) return { ...report, state: "Refused", detail: refusal };
  if (lease === undefined) return { ...report, state: "NoOffer" };
  return { ...report, state: hasEnded(state, now) ? "Expired" : "NoReply" };
}
