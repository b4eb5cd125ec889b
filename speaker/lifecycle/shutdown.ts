/**
 * The speaker's shutdown sequence. If a new speaker process is waiting on this node, it gets the node's Lease and no
 * address moves. Otherwise the Lease is marked as "leaving", and every address is handed over to another node.
 *
 * One race is known. The Lease is marked as leaving, and another node starts announcing an address. Within about 100
 * ms, a new process starts waiting on this node and gets the Lease. The new process missed the other node's
 * announcement, so it takes the address back a second later.
 */
import { assertNever } from "../../lib/runtime/errors.ts";

/**
 * How long to wait for the heartbeat to report that it has passed the Lease on or marked it as leaving. After that,
 * addresses are handed over without the mark.
 */
const HEARTBEAT_REPORT_TIMEOUT_MS = 1_500;
/**
 * Replaces HEARTBEAT_REPORT_TIMEOUT_MS in a reboot, and the process then exits. The API server has probably stopped with
 * the kubelet. The node's pods are exiting, and the other nodes take over only once this one no longer replies.
 */
const NODE_STOPPING_TIMEOUT_MS = 200;
/**
 * Once the next process is acting, this one keeps running for this long. Meanwhile both reply to ARP and NDP, with the
 * same MAC.
 */
const LEASE_TRANSFER_OVERLAP_MS = 1_000;
/** If the Lease is not released within this time, it is left to expire. */
const LEASE_RELEASE_TIMEOUT_MS = 2_000;
/** The speaker exits after this time regardless of what is left. The kubelet kills it after 30 s. */
const SHUTDOWN_TIMEOUT_MS = 10_000;

/** This process's relation to its node's Lease, which decides whether it may act for the node. */
export type OwnLease =
  /** The previous process still holds the Lease (rolling update), or the first renewal is in flight. */
  | { readonly phase: "waiting" }
  /**
   * `adopted` means that the previous process passed the Lease to this one, which keeps announcing the same addresses.
   */
  | { readonly phase: "acting"; readonly sinceMs: number; readonly adopted: boolean }
  | { readonly phase: "lost" };

export type ShutdownState =
  /** Waiting for the Lease heartbeat to report whether a new process on this node takes over. */
  | { readonly kind: "requested"; readonly sinceMs: number }
  /**
   * The Lease names the next process on this node. No address moves, and this process writes nothing more.
   * `successorActingMs` is when that process was first seen to renew the Lease; Infinity until then.
   */
  | { readonly kind: "transferring-lease"; readonly sinceMs: number; readonly successorActingMs: number }
  /**
   * Handing all addresses to other nodes. `leavingPublishedMs` is when the Lease was marked as leaving; -Infinity until
   * then.
   */
  | { readonly kind: "handing-over"; readonly sinceMs: number; readonly leavingPublishedMs: number }
  /** The hand-overs are finished and the Lease is being released. */
  | { readonly kind: "releasing"; readonly sinceMs: number }
  | { readonly kind: "done" };

/**
 * Shutdown progress reported by the heartbeat:
 * - "leaving": the Lease was marked as leaving.
 * - "lease-transferred": the Lease was passed to the next process on this node. No address has moved to another node.
 * - "successor-acting": that process has renewed the Lease.
 * - "ended": the heartbeat has nothing left to do.
 */
export type LeaseEvent = "leaving" | "lease-transferred" | "successor-acting" | "ended";

/**
 * - "lease-given": the next process on this node has taken over.
 * - "lease-lost": another process took the Lease without being given it.
 * - "handed-over": the addresses went to other nodes, or there were none.
 * - "deadline": a timeout ended the shutdown.
 */
type ExitReason = "lease-given" | "lease-lost" | "handed-over" | "deadline";

export type ShutdownEffect =
  /** For the Lease heartbeat: shutdown has begun, or all addresses are handed over and the Lease can be released. */
  | { readonly type: "heartbeat"; readonly input: "shutdown" | "release" }
  /** The process may exit. */
  | { readonly type: "exit"; readonly reason: ExitReason };

/** The part of the speaker's state that the shutdown sequence reads and changes. */
interface Lifecycle {
  readonly ownLease: OwnLease;
  /** undefined until the process gets a signal to stop. */
  readonly shutdown: ShutdownState | undefined;
}

export interface ShutdownInputs {
  readonly shutdownRequested: boolean;
  readonly events: readonly LeaseEvent[];
  /** The kubelet has stopped, so the signal came from the node's own shutdown. */
  readonly isNodeStopping: boolean;
  /** Whether every address that another node can announce has been handed over, or is no longer announced here. */
  readonly allHandedOver: () => boolean;
}

/** Effects are appended to the caller's list, which may hold other kinds too. */
interface Effects {
  push(effect: ShutdownEffect): void;
}

export function advanceShutdown<State extends Lifecycle>(
  state: State,
  inputs: ShutdownInputs,
  now: number,
  effects: Effects,
): State {
  const { shutdown } = state;
  if (state.ownLease.phase === "lost" && shutdown?.kind !== "done") return exit(state, "lease-lost", effects);
  if (shutdown === undefined) return inputs.shutdownRequested ? beginShutdown(state, now, effects) : state;
  switch (shutdown.kind) {
    case "requested":
      if (inputs.events.includes("lease-transferred")) return startLeaseTransfer(state, shutdown.sinceMs, inputs, now);
      if (inputs.events.includes("ended")) return exit(state, "handed-over", effects);
      if (!inputs.events.includes("leaving") && inputs.isNodeStopping)
        return now - shutdown.sinceMs < NODE_STOPPING_TIMEOUT_MS ? state : exit(state, "deadline", effects);
      if (!inputs.events.includes("leaving") && now - shutdown.sinceMs < HEARTBEAT_REPORT_TIMEOUT_MS) return state;
      // A process that never acted holds nothing, and may not even have started renewing the Lease.
      if (state.ownLease.phase === "waiting") return exit(state, "handed-over", effects);
      return {
        ...state,
        shutdown: { ...shutdown, kind: "handing-over", leavingPublishedMs: leavingPublishedAt(inputs, now) },
      };
    case "transferring-lease": {
      const successorActingMs = inputs.events.includes("successor-acting") ? now : shutdown.successorActingMs;
      if (now >= successorActingMs + LEASE_TRANSFER_OVERLAP_MS) return exit(state, "lease-given", effects);
      return exitIfOverdue({ ...state, shutdown: { ...shutdown, successorActingMs } }, shutdown.sinceMs, now, effects);
    }
    case "handing-over":
      // A new process started waiting after the Lease was marked as leaving, and now has the Lease. Other nodes stop
      // taking this node's addresses when they see the new process in the Lease, so stop handing addresses over.
      if (inputs.events.includes("lease-transferred")) return startLeaseTransfer(state, shutdown.sinceMs, inputs, now);
      if (inputs.events.includes("leaving")) return { ...state, shutdown: { ...shutdown, leavingPublishedMs: now } };
      if (!inputs.allHandedOver()) return exitIfOverdue(state, shutdown.sinceMs, now, effects);
      effects.push({ type: "heartbeat", input: "release" });
      return { ...state, shutdown: { kind: "releasing", sinceMs: now } };
    case "releasing":
      if (inputs.events.includes("ended")) return exit(state, "handed-over", effects);
      return now - shutdown.sinceMs < LEASE_RELEASE_TIMEOUT_MS ? state : exit(state, "deadline", effects);
    case "done":
      return state;
    default:
      return assertNever(shutdown);
  }
}

/** The next process has the Lease. This one keeps announcing until that one is acting. */
function startLeaseTransfer<State extends Lifecycle>(
  state: State,
  sinceMs: number,
  inputs: ShutdownInputs,
  now: number,
): State {
  const successorActingMs = inputs.events.includes("successor-acting") ? now : Number.POSITIVE_INFINITY;
  return { ...state, shutdown: { kind: "transferring-lease", sinceMs, successorActingMs } };
}

function leavingPublishedAt(inputs: ShutdownInputs, now: number): number {
  return inputs.events.includes("leaving") ? now : Number.NEGATIVE_INFINITY;
}

/** Always notify the Lease heartbeat. Even a process with nothing to hand over may be named in the Lease. */
function beginShutdown<State extends Lifecycle>(state: State, now: number, effects: Effects): State {
  effects.push({ type: "heartbeat", input: "shutdown" });
  return { ...state, shutdown: { kind: "requested", sinceMs: now } };
}

function exitIfOverdue<State extends Lifecycle>(state: State, sinceMs: number, now: number, effects: Effects): State {
  return now - sinceMs < SHUTDOWN_TIMEOUT_MS ? state : exit(state, "deadline", effects);
}

function exit<State extends Lifecycle>(state: State, reason: ExitReason, effects: Effects): State {
  effects.push({ type: "exit", reason });
  return { ...state, shutdown: { kind: "done" } };
}
