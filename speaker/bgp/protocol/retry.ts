/** Decides when a BGP session connects. Times are monotonic milliseconds. */
import { backoffMs } from "../../../lib/rate/backoff.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import { CLOSED_BY_ROUTER, type Failure, SESSION_CONFLICT } from "./failures.ts";

export const RETRY_MIN_MS = 1_000;
const RETRY_MAX_MS = 10_000;
/** RFC 4271 section 10 shortens each delay by up to a quarter, so that the nodes do not connect together. */
const JITTER = 0.25;
/**
 * A router rejects a new connection while it clears the previous session. One second later, FRR 8.4 tries to connect to
 * the node, and if the node's session opens at that moment, FRR ends it and drops the routes that it kept. These two
 * delays avoid both moments.
 */
const REOPEN_DELAY_MS = 500;
const RESTART_RETRY_MS = 800;
/** How long a router may reject connections after the node has closed a session. GoBGP takes up to 7 s. */
const REOPEN_MS = 15_000;

/** This many consecutive sessions that the router closes early and without a reason are a sign of another speaker. */
const SHORT_SESSIONS = 3;
const SHORT_SESSION_MS = 30_000;
const CONFLICT_BACK_OFF_MAX_MS = 300_000;
/** For a connection that the node has seen in the socket table, where it also sees its end. */
const SEEN_CONFLICT_BACK_OFF_MAX_MS = 60_000;

export interface SessionStart {
  readonly now: number;
  readonly random: Random;
  /** A previous process may have had this session, so the router may be keeping its routes. */
  readonly hasRestarted: boolean;
  /** This process or its predecessor has just closed a session with the router. */
  readonly isReopened: boolean;
}

export class RetrySchedule {
  readonly firstAttemptAt: number;
  /** Until then, it is normal that the router closes connections. */
  readonly reopenUntil: number;
  readonly #random: Random;
  /** Until then, the delay does not grow, because the router drops the routes when the restart time ends. */
  #restartUntil: number;
  #failures = 0;

  constructor({ now, random, hasRestarted, isReopened }: SessionStart, restartSeconds: number) {
    this.firstAttemptAt = now + (isReopened ? REOPEN_DELAY_MS : 0);
    this.reopenUntil = now + (isReopened ? REOPEN_MS : 0);
    this.#random = random;
    this.#restartUntil = Math.max(this.reopenUntil, now + (hasRestarted ? restartSeconds * 1_000 : 0));
  }

  /**
   * Returns the time of the next attempt after a failure.
   * @param upMs How long the session was established; undefined if it was not.
   * @param isRejected Whether either side sent a NOTIFICATION.
   */
  next(now: number, upMs: number | undefined, isRejected: boolean): number {
    if (upMs !== undefined || isRejected) this.#restartUntil = now;
    if (now < this.#restartUntil) return now + RESTART_RETRY_MS;
    // The delay keeps growing if the router ends each session right after it is established.
    if ((upMs ?? 0) >= RETRY_MAX_MS) this.#failures = 0;
    const delayMs = backoffMs({ minMs: RETRY_MIN_MS, maxMs: RETRY_MAX_MS }, this.#failures++);
    return now + delayMs * (1 - JITTER * this.#random());
  }
}

/**
 * Keeps the node from competing with another BGP speaker, usually the network plugin's. A router accepts one session
 * from each address. If that one has graceful restart, a new connection replaces it (RFC 4724 section 4.2), and the
 * node's End-of-RIB then removes its routes.
 *
 * After each sign of a conflict, the node stays away for as long as the conflict has lasted. It thus leaves the other
 * speaker time to restart, but soon follows a predecessor whose connection was only slow to end.
 *
 * On a link-local session, the node cannot see the other connection in the socket table, so it can displace it a few
 * times before it stays away.
 */
export class ConflictBackOff {
  /** No connection may be opened before this time. */
  until = Number.NEGATIVE_INFINITY;
  #since: number | undefined;
  #shortSessions = 0;

  /** Returns the failure to report. For `upMs`, see `RetrySchedule.next`. `isSeen` means in the socket table. */
  onFailure(now: number, failure: Failure, upMs: number | undefined, isSeen: boolean): Failure {
    const isSuspect = failure === SESSION_CONFLICT || failure === CLOSED_BY_ROUTER;
    if (!isSuspect || (upMs ?? 0) >= SHORT_SESSION_MS) {
      this.#since = undefined;
      this.#shortSessions = 0;
      return failure;
    }
    if (failure === CLOSED_BY_ROUTER && upMs === undefined) return failure;
    this.#since ??= now;
    if (failure === CLOSED_BY_ROUTER && ++this.#shortSessions < SHORT_SESSIONS) return failure;
    this.until = now + Math.min(now - this.#since, isSeen ? SEEN_CONFLICT_BACK_OFF_MAX_MS : CONFLICT_BACK_OFF_MAX_MS);
    return SESSION_CONFLICT;
  }
}
