/**
 * The state machine of one BGP session (RFC 4271 section 8), reduced to outgoing connections and to announcing. A step
 * changes the state in place, because copying the route table would make every message cost as much as all routes.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { Routes, SessionConfig, SessionStatus } from "../engine.ts";
import { CEASE_BFD_DOWN, ceaseFor } from "./cease.ts";
import {
  BFD_DOWN,
  CLOSED_BY_ROUTER,
  CONNECTING,
  type Failure,
  HOLD_TIMER_EXPIRED,
  notificationFailure,
  protocolError,
  ROUTER_HAS_NO_PASSWORD,
  SESSION_CONFLICT,
  socketFailure,
  TIMEOUT_WITH_PASSWORD,
  wrongAsn,
} from "./failures.ts";
import { type LocalAddresses, nextHopsOf } from "./local-addresses.ts";
import {
  createMessage,
  createNotification,
  createOpen,
  decodeMessage,
  decodeNotification,
  decodeOpen,
  HEADER_BYTES,
  type Message,
  type MessageType,
  type Notification,
} from "./messages.ts";
import { ConflictBackOff, RETRY_MIN_MS, RetrySchedule, type SessionStart } from "./retry.ts";
import { RouteTable } from "./route-table.ts";
import type { SessionEffect, SessionInput } from "./session-events.ts";
import { hasValidLengths } from "./updates.ts";

const CONNECT_TIMEOUT_MS = 5_000;
const OPEN_TIMEOUT_MS = 10_000;
/** Requests for a route refresh within this time are served together, so that a flood of them costs little. */
const REFRESH_DELAY_MS = 500;
/** How often the node's addresses are read again. An IPv6 address can appear or change during an IPv4 session. */
const ADDRESS_POLL_MS = 10_000;
/**
 * After a NOTIFICATION, routers close new connections without explanation for a while: BIRD for up to five minutes. The
 * status keeps showing the original cause for this long.
 */
const KEEP_CAUSE_MS = 330_000;
const NEVER = Number.POSITIVE_INFINITY;
const NO_ROUTES: ReadonlySet<string> = new Set();

/** Times are monotonic milliseconds, or NEVER. */
interface Connection {
  readonly local: LocalAddresses;
  /** The start of an incomplete message, so less than 4,096 bytes. */
  unread: Uint8Array;
  /** Only one "send" is outstanding at a time, which bounds the memory if the router stops reading. */
  isWriting: boolean;
  holdMs: number;
  keepaliveAt: number;
  refreshAt: number;
  readAddressesAt: number;
  /** Whether the node offers these two capabilities and, after the router's OPEN, whether both sides do. */
  hasExtendedNextHop: boolean;
  hasGracefulRestart: boolean;
  lacksGracefulRestart?: true;
  /** Set by the router's OPEN. */
  table: RouteTable | undefined;
  /** Set by the router's first KEEPALIVE. */
  establishedAt: number | undefined;
}

export interface SessionState {
  /** Only its timers change. An established connection keeps those that it has negotiated. */
  config: SessionConfig;
  routes: Routes;
  /** The Restart State bit of RFC 4724, which tells the router not to wait for this node's End-of-RIB. */
  hasRestarted: boolean;
  phase: "idle" | "checking" | "connecting" | "probing" | Connection;
  /** When the phase ends: the next attempt, the connect timeout, or the hold timer. */
  deadline: number;
  readonly retries: RetrySchedule;
  readonly conflict: ConflictBackOff;
  failure: Failure;
  keepFailureUntil: number;
  /** Consecutive connection attempts with a password that timed out. */
  signedTimeouts: number;
}

interface Step {
  readonly state: SessionState;
  readonly now: number;
  readonly effects: SessionEffect[];
}

export function createSession(config: SessionConfig, start: SessionStart): SessionState {
  const retries = new RetrySchedule(start, config.restartSeconds);
  return {
    config,
    routes: new Map(),
    hasRestarted: start.hasRestarted,
    phase: "idle",
    deadline: retries.firstAttemptAt,
    retries,
    conflict: new ConflictBackOff(),
    failure: CONNECTING,
    keepFailureUntil: retries.reopenUntil,
    signedTimeouts: 0,
  };
}

export function sessionStatus({ config: { peer, address }, phase, failure }: SessionState): SessionStatus {
  if (typeof phase === "string" || phase.table === undefined || phase.establishedAt === undefined)
    return { peer, address, isEstablished: false, ...failure, announced: NO_ROUTES };
  const { warnings, announced, isEndOfRibSent } = phase.table;
  return {
    peer,
    address,
    isEstablished: true,
    reason: "",
    message: [...warnings.values()].join("; "),
    familyWarnings: warnings,
    announced,
    hasSentRoutes: isEndOfRibSent,
    lacksGracefulRestart: phase.lacksGracefulRestart,
  };
}

/** Never throws, whatever the router sends. The caller must send a "tick" at `wakeAt`. */
export function stepSession(
  state: SessionState,
  input: SessionInput,
  now: number,
): { readonly effects: readonly SessionEffect[]; readonly wakeAt: number | undefined } {
  const step: Step = { state, now, effects: [] };
  applyInput(step, input);
  const { phase } = state;
  const times = [state.deadline];
  if (typeof phase !== "string") {
    sendDueMessages(step, phase);
    times.push(phase.refreshAt, phase.readAddressesAt, phase.isWriting ? NEVER : phase.keepaliveAt);
  }
  const wakeAt = Math.min(...times);
  return { effects: step.effects, wakeAt: wakeAt === NEVER ? undefined : wakeAt };
}

function applyInput(step: Step, input: SessionInput): void {
  const { state } = step;
  const connection = typeof state.phase === "string" ? undefined : state.phase;
  switch (input.type) {
    case "routes":
      state.routes = input.routes;
      connection?.table?.setRoutes(input.routes);
      break;
    case "checked":
      if (state.phase === "checking") endCheck(step, input.isTaken);
      break;
    case "addresses":
      if (state.phase === "connecting") sendOpen(step, input.local);
      else connection?.table?.setNextHops(nextHopsOf(input.local, connection.hasExtendedNextHop));
      break;
    case "data":
      if (connection !== undefined) receive(step, connection, input.bytes);
      break;
    case "written":
      if (connection !== undefined) connection.isWriting = false;
      break;
    case "closed":
      if (state.phase === "probing") endProbe(step, socketFailure(state.config, input.errorCode));
      else if (state.phase !== "idle") retry(step, socketFailure(state.config, input.errorCode));
      break;
    case "failed":
      if (state.phase !== "idle") retry(step, input.failure);
      break;
    case "probe-opened":
      if (state.phase === "probing") endProbe(step, ROUTER_HAS_NO_PASSWORD);
      break;
    case "bfd-down":
      if (connection !== undefined) retry(step, BFD_DOWN, { code: 6, subcode: CEASE_BFD_DOWN });
      break;
    case "tick":
      runTimers(step, connection);
      break;
    case "stop":
      close(step, connection && ceaseFor(input.cause, connection.hasGracefulRestart));
      state.deadline = NEVER;
      break;
    default:
      assertNever(input);
  }
}

function runTimers(step: Step, connection: Connection | undefined): void {
  const { state, now, effects } = step;
  if (now >= state.deadline) {
    if (state.phase === "idle") {
      state.phase = "checking";
      state.deadline = now + CONNECT_TIMEOUT_MS;
      effects.push({ type: "check" });
    } else if (state.phase === "checking") endCheck(step, false);
    else if (state.phase === "connecting") onConnectTimeout(step);
    else if (state.phase === "probing") endProbe(step, TIMEOUT_WITH_PASSWORD);
    else retry(step, HOLD_TIMER_EXPIRED, { code: 4, subcode: 0 });
    return;
  }
  if (connection === undefined) return;
  if (now >= connection.refreshAt) {
    connection.refreshAt = NEVER;
    connection.table?.resendAll();
  }
  if (now >= connection.readAddressesAt) {
    connection.readAddressesAt = now + ADDRESS_POLL_MS;
    effects.push({ type: "read-addresses" });
  }
}

function endCheck(step: Step, isTaken: boolean): void {
  const { state, now, effects } = step;
  if (isTaken) retry(step, SESSION_CONFLICT);
  else if (now < state.conflict.until) {
    state.phase = "idle";
    state.deadline = state.retries.next(now, undefined, false);
  } else {
    state.phase = "connecting";
    state.deadline = now + CONNECT_TIMEOUT_MS;
    effects.push({ type: "connect" });
  }
}

/**
 * Kernels silently drop segments with a wrong, missing or unexpected signature, so every password mistake is a timeout.
 * After every second one, a connection without the password tells the mistakes apart. Its result stays until the next.
 */
function onConnectTimeout(step: Step): void {
  const { state, now, effects } = step;
  const timeouts = state.config.password === undefined ? 0 : state.signedTimeouts + 1;
  retry(step, timeouts > 1 ? state.failure : socketFailure(state.config, "ETIMEDOUT"));
  state.signedTimeouts = timeouts;
  if (timeouts === 0 || timeouts % 2 === 1) return;
  state.phase = "probing";
  state.deadline = now + CONNECT_TIMEOUT_MS;
  effects.push({ type: "probe" });
}

function endProbe(step: Step, failure: Failure): void {
  close(step, undefined);
  // A router that resets the connection has accepted it first.
  step.state.failure = failure === CLOSED_BY_ROUTER ? ROUTER_HAS_NO_PASSWORD : failure;
  step.state.deadline = step.now + RETRY_MIN_MS;
}

function sendOpen({ state, now, effects }: Step, local: LocalAddresses): void {
  const { localAsn: asn, holdSeconds, restartSeconds } = state.config;
  const hasExtendedNextHop = state.config.address.includes(":");
  const open = createOpen({
    asn,
    holdSeconds,
    restartSeconds,
    routerId: local.routerId,
    hasRestarted: state.hasRestarted,
    hasExtendedNextHop,
  });
  effects.push({ type: "send", messages: [open] });
  state.deadline = now + OPEN_TIMEOUT_MS;
  state.phase = {
    local,
    unread: new Uint8Array(),
    isWriting: true,
    holdMs: OPEN_TIMEOUT_MS,
    keepaliveAt: NEVER,
    refreshAt: NEVER,
    readAddressesAt: NEVER,
    hasExtendedNextHop,
    hasGracefulRestart: restartSeconds > 0,
    table: undefined,
    establishedAt: undefined,
  };
}

function sendDueMessages({ now, effects }: Step, connection: Connection): void {
  if (connection.isWriting) return;
  const messages: Message[] = [];
  if (now >= connection.keepaliveAt) {
    connection.keepaliveAt = now + connection.holdMs / 3;
    messages.push(createMessage("keepalive"));
  }
  if (connection.establishedAt !== undefined) messages.push(...(connection.table?.takeUpdates() ?? []));
  if (messages.length === 0) return;
  connection.isWriting = true;
  effects.push({ type: "send", messages });
}

function receive(step: Step, connection: Connection, data: Uint8Array): void {
  const bytes = new Uint8Array(connection.unread.length + data.length);
  bytes.set(connection.unread);
  bytes.set(data, connection.unread.length);
  const counts = new Map<MessageType, number>();
  step.effects.push({ type: "received", counts });
  let offset = 0;
  while (step.state.phase === connection) {
    const decoded = decodeMessage(bytes, offset);
    if (!decoded.ok) reject(step, decoded.reason);
    if (!decoded.ok || decoded.value === undefined) break;
    const message = decoded.value;
    offset += HEADER_BYTES + message.body.length;
    counts.set(message.type, (counts.get(message.type) ?? 0) + 1);
    handleMessage(step, connection, message);
    if (step.state.phase === connection) step.state.deadline = step.now + connection.holdMs;
  }
  connection.unread = bytes.slice(offset);
}

/** A message in the wrong state gets the subcode of that state (RFC 6608). */
function handleMessage(step: Step, connection: Connection, { type, body }: Message): void {
  const { state, now } = step;
  if (type === "notification") retry(step, notificationFailure(state.config, decodeNotification(body)));
  else if (connection.table === undefined) {
    if (type === "open") acceptOpen(step, connection, body);
    else reject(step, { code: 5, subcode: 1 });
  } else if (connection.establishedAt === undefined) {
    if (type === "keepalive") establish(step, connection);
    else reject(step, { code: 5, subcode: 2 });
  } else if (type === "open") reject(step, { code: 5, subcode: 3 });
  else if (type === "update" && !hasValidLengths(body)) reject(step, { code: 3, subcode: 1 });
  // RFC 2918 asks only for the routes of one family. Sending the others again is harmless.
  else if (type === "route-refresh") connection.refreshAt = Math.min(connection.refreshAt, now + REFRESH_DELAY_MS);
}

function acceptOpen(step: Step, connection: Connection, body: Uint8Array): void {
  const { config, routes } = step.state;
  const open = decodeOpen(body);
  const isInternal = config.asn === config.localAsn;
  if (!open.ok) reject(step, open.reason);
  else if (open.value.asn !== config.asn) retry(step, wrongAsn(config, open.value.asn), { code: 2, subcode: 2 });
  // Router IDs need to be unique only within an AS (RFC 6286).
  else if (isInternal && open.value.routerId === connection.local.routerId) reject(step, { code: 2, subcode: 3 });
  else {
    const { holdSeconds, hasFourByteAsns, families } = open.value;
    const path = { localAsn: config.localAsn, isInternal, hasFourByteAsns };
    connection.hasExtendedNextHop &&= open.value.hasExtendedNextHop;
    if (connection.hasGracefulRestart && !open.value.hasGracefulRestart) connection.lacksGracefulRestart = true;
    connection.hasGracefulRestart &&= open.value.hasGracefulRestart;
    connection.table = new RouteTable(path, families, nextHopsOf(connection.local, connection.hasExtendedNextHop));
    connection.table.setRoutes(routes);
    // A hold time of 0 disables the hold timer and periodic KEEPALIVEs.
    connection.holdMs = Math.min(holdSeconds, config.holdSeconds) * 1_000 || NEVER;
    connection.keepaliveAt = step.now;
  }
}

function establish({ state, now }: Step, connection: Connection): void {
  connection.establishedAt = now;
  connection.readAddressesAt = now + ADDRESS_POLL_MS;
  state.hasRestarted = false;
  state.keepFailureUntil = 0;
}

function reject(step: Step, notification: Notification): void {
  retry(step, protocolError(notification), notification);
}

/** Closes the connection, and schedules the next attempt. */
function retry(step: Step, cause: Failure, notification?: Notification): void {
  const { state, now } = step;
  const establishedAt = typeof state.phase === "string" ? undefined : state.phase.establishedAt;
  const upMs = establishedAt === undefined ? undefined : now - establishedAt;
  const failure = state.conflict.onFailure(now, cause, upMs, state.phase === "checking");
  const isRejected = notification !== undefined || isFromRouter(failure);
  close(step, notification);
  state.deadline = state.retries.next(now, upMs, isRejected);
  state.signedTimeouts = 0;
  if (failure === CLOSED_BY_ROUTER && now < state.keepFailureUntil) return;
  // The connection that is in the way may be the one that the node has just closed.
  if (failure === SESSION_CONFLICT && now < state.retries.reopenUntil) return;
  state.failure = failure;
  state.keepFailureUntil = isRejected || failure === SESSION_CONFLICT ? now + KEEP_CAUSE_MS : 0;
}

const isFromRouter = ({ reason }: Failure) => reason === "Notification" || reason === "WrongASN";

function close({ state, effects }: Step, notification: Notification | undefined): void {
  if (state.phase !== "idle")
    effects.push({ type: "close", notification: notification && createNotification(notification) });
  state.phase = "idle";
}
