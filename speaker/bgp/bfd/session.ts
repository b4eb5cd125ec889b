/**
 * The state machine of one BFD session in asynchronous mode (RFC 5880 section 6.8). A step changes the state in place.
 *
 * A session can outlast its process. The old process's last packet raises the multiplier, so that the router waits. The
 * new process listens before it sends, and resumes a session that the router still has up. AdminDown would not do:
 * FRR 8.4 and BIRD 2.0 take it for a failure and drop the routes.
 */
import type { BfdTimers } from "../../../lib/model/bgp/peer.ts";
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import type { BfdPacket, BfdState } from "./packet.ts";

/** The shortest interval at which a session that is not up may send (section 6.8.3). */
const SLOW_TX_MS = 1_000;
/** A new session waits for the router's packet for this long, plus one interval, before it sends. */
const LISTEN_MS = 2_000;
/** How long the router is asked to wait for the next process. */
const RESTART_MS = 10_000;
const MULTIPLIER_MAX = 255;
const DIAGNOSTICS = { none: 0, timeExpired: 1, neighbourDown: 3, adminDown: 7 } as const;
const NEVER = Number.POSITIVE_INFINITY;

export type BfdInput =
  | { readonly type: "packet"; readonly packet: BfdPacket }
  | { readonly type: "timers"; readonly timers: BfdTimers }
  | { readonly type: "tick" }
  /** The last input. With `isRestart`, the session stays up at the router. */
  | { readonly type: "stop"; readonly isRestart: boolean };

/** Times are monotonic milliseconds. */
export interface BfdSession {
  timers: BfdTimers;
  state: BfdState;
  diagnostic: number;
  discriminator: number;
  /** The router's latest packet, until the detection time expires. */
  remote: BfdPacket | undefined;
  receivedAt: number;
  /** 0 once the session has stopped listening. */
  listenUntil: number;
  sentAt: number;
  /** The fraction of the interval after which the next packet is due. */
  jitter: number;
  /** Until the router ends the Poll Sequence, the session keeps the safer of the old and the new intervals. */
  poll: { readonly txMs: number; readonly rxMs: number; isSent: boolean } | undefined;
}

interface BfdOutput {
  readonly packet: BfdPacket | undefined;
  /** The session was up, and the path to the router has failed. */
  readonly hasFailed: boolean;
  /** When the caller must send a "tick". Infinite if there is no need. */
  readonly wakeAt: number;
}

export function createBfdSession(timers: BfdTimers, now: number, random: Random): BfdSession {
  return {
    timers,
    state: "down",
    diagnostic: DIAGNOSTICS.none,
    discriminator: 1 + Math.floor(random() * 0xffff_ffff),
    remote: undefined,
    receivedAt: now,
    listenUntil: now + LISTEN_MS + timers.intervalMs,
    sentAt: -NEVER,
    jitter: 1,
    poll: undefined,
  };
}

export function stepBfdSession(session: BfdSession, input: BfdInput, now: number, random: Random): BfdOutput {
  const before = session.state;
  let hasFailed = false;
  let isFinal = false;
  switch (input.type) {
    case "packet":
      if (!accept(session, input.packet)) break;
      hasFailed = receive(session, input.packet, now);
      isFinal = input.packet.isPoll;
      break;
    case "timers":
      if (before === "up" && input.timers.intervalMs !== session.timers.intervalMs) startPoll(session);
      session.timers = input.timers;
      break;
    case "tick":
      if (now < detectAt(session)) break;
      hasFailed = before === "up";
      session.remote = undefined;
      if (before !== "down") setState(session, "down", DIAGNOSTICS.timeExpired);
      break;
    case "stop":
      return { packet: lastPacket(session, input.isRestart), hasFailed, wakeAt: NEVER };
    default:
      assertNever(input);
  }
  const isDue = isFinal || session.state !== before || now >= sendAt(session);
  if (isDue) {
    session.listenUntil = 0;
    session.sentAt = now;
    session.jitter = 0.75 + 0.15 * random();
    if (session.poll !== undefined && !isFinal) session.poll.isSent = true;
  }
  const packet = isDue ? createPacket(session, isFinal) : undefined;
  return { packet, hasFailed, wakeAt: Math.min(sendAt(session), detectAt(session)) };
}

/** Returns whether the packet belongs to the session, which may be the one that the previous process left. */
function accept(session: BfdSession, { state, yourDiscriminator }: BfdPacket): boolean {
  if (session.listenUntil !== 0 && state === "up") {
    session.discriminator = yourDiscriminator;
    session.state = "init";
  }
  return yourDiscriminator === 0 || yourDiscriminator === session.discriminator;
}

/** Returns whether the router reports a failure of a session that was up. */
function receive(session: BfdSession, packet: BfdPacket, now: number): boolean {
  const { state, remote } = session;
  session.remote = packet;
  session.receivedAt = now;
  if (packet.isFinal && session.poll?.isSent) session.poll = undefined;
  if (packet.state === "admin-down") {
    if (state !== "down") setState(session, "down", DIAGNOSTICS.neighbourDown);
  } else if (packet.state === "down") {
    if (state === "down") session.state = "init";
    if (state !== "up") return false;
    setState(session, "down", DIAGNOSTICS.neighbourDown);
    // A router that recreates its BFD session with each BGP session would otherwise end every new BGP session.
    return packet.myDiscriminator === remote?.myDiscriminator;
  } else if (state === "init" || (state === "down" && packet.state === "init")) {
    setState(session, "up", DIAGNOSTICS.none);
    startPoll(session);
  }
  return false;
}

function setState(session: BfdSession, state: BfdState, diagnostic: number): void {
  session.state = state;
  session.diagnostic = diagnostic;
  session.poll = undefined;
}

function startPoll(session: BfdSession): void {
  session.poll = { txMs: activeTxMs(session), rxMs: activeRxMs(session), isSent: false };
}

const desiredTxMs = ({ state, timers }: BfdSession) => Math.max(timers.intervalMs, state === "up" ? 0 : SLOW_TX_MS);
const activeTxMs = (session: BfdSession) => Math.min(desiredTxMs(session), session.poll?.txMs ?? NEVER);
const activeRxMs = ({ timers, poll }: BfdSession) => Math.max(timers.intervalMs, poll?.rxMs ?? 0);

function sendAt(session: BfdSession): number {
  const { listenUntil, remote, sentAt, jitter } = session;
  if (listenUntil !== 0) return listenUntil;
  if (remote?.requiredRxMs === 0) return NEVER;
  return sentAt + jitter * Math.max(activeTxMs(session), remote?.requiredRxMs ?? 0);
}

function detectAt(session: BfdSession): number {
  const { remote, receivedAt } = session;
  if (remote === undefined) return NEVER;
  return receivedAt + remote.multiplier * Math.max(activeRxMs(session), remote.desiredTxMs);
}

function createPacket(session: BfdSession, isFinal: boolean): BfdPacket {
  return {
    state: session.state,
    diagnostic: session.diagnostic,
    isPoll: session.poll !== undefined && !isFinal,
    isFinal,
    multiplier: session.timers.multiplier,
    myDiscriminator: session.discriminator,
    yourDiscriminator: session.remote?.myDiscriminator ?? 0,
    desiredTxMs: desiredTxMs(session),
    requiredRxMs: session.timers.intervalMs,
  };
}

function lastPacket(session: BfdSession, isRestart: boolean): BfdPacket | undefined {
  if (!isRestart) {
    setState(session, "admin-down", DIAGNOSTICS.adminDown);
    return createPacket(session, false);
  }
  if (session.state !== "up") return undefined;
  // Unlike an interval, the multiplier can change without a Poll Sequence (section 6.8.12).
  const needed = Math.ceil(RESTART_MS / Math.max(session.timers.intervalMs, session.remote?.requiredRxMs ?? 0));
  const multiplier = Math.min(Math.max(needed, session.timers.multiplier), MULTIPLIER_MAX);
  return { ...createPacket(session, false), multiplier };
}
