/**
 * The shutdown sequence. If a new speaker process is waiting on this node, it gets the Lease and no address moves.
 * Otherwise every address is handed over to another node.
 *
 * If the new process starts waiting within about 100 ms of the Lease being marked as leaving, another node may just
 * have started announcing an address. Only this process saw that, so the new one takes the address back a second later.
 */
import { assertNever } from "../../lib/runtime/errors.ts";
import { isReadyForShutdown } from "../layer2/election/hand-over.ts";
import {
  type ExitReason,
  LEASE_RELEASE_TIMEOUT_MS,
  LEASE_TRANSFER_OVERLAP_MS,
  type LeaseEvent,
  SHUTDOWN_MODE_TIMEOUT_MS,
  SHUTDOWN_TIMEOUT_MS,
  type SpeakerEffect,
  type SpeakerState,
} from "../layer2/node/state.ts";

export interface ShutdownInputs {
  readonly shutdownRequested: boolean;
  readonly events: readonly LeaseEvent[];
}

export function advanceShutdown(
  state: SpeakerState,
  inputs: ShutdownInputs,
  now: number,
  effects: SpeakerEffect[],
): SpeakerState {
  const { shutdown } = state;
  if (state.ownLease.phase === "lost" && shutdown?.kind !== "done") return exit(state, "lease-lost", effects);
  if (shutdown === undefined) return inputs.shutdownRequested ? beginShutdown(state, now, effects) : state;
  switch (shutdown.kind) {
    case "requested":
      if (inputs.events.includes("handed-over")) return startLeaseTransfer(state, shutdown.sinceMs, inputs, now);
      if (inputs.events.includes("ended")) return exit(state, "handed-over", effects);
      if (!inputs.events.includes("leaving") && now - shutdown.sinceMs < SHUTDOWN_MODE_TIMEOUT_MS) return state;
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
      // A new process started waiting after the Lease was marked. Peers that see this take nothing over, so stop
      // handing over too.
      if (inputs.events.includes("handed-over")) return startLeaseTransfer(state, shutdown.sinceMs, inputs, now);
      if (inputs.events.includes("leaving")) return { ...state, shutdown: { ...shutdown, leavingPublishedMs: now } };
      if (!allHandedOver(state)) return exitIfOverdue(state, shutdown.sinceMs, now, effects);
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
function startLeaseTransfer(state: SpeakerState, sinceMs: number, inputs: ShutdownInputs, now: number): SpeakerState {
  const successorActingMs = inputs.events.includes("successor-acting") ? now : Number.POSITIVE_INFINITY;
  return { ...state, shutdown: { kind: "transferring-lease", sinceMs, successorActingMs } };
}

function leavingPublishedAt(inputs: ShutdownInputs, now: number): number {
  return inputs.events.includes("leaving") ? now : Number.NEGATIVE_INFINITY;
}

/** Always notify the Lease heartbeat. Even a process with nothing to hand over may be named in the Lease. */
function beginShutdown(state: SpeakerState, now: number, effects: SpeakerEffect[]): SpeakerState {
  effects.push({ type: "heartbeat", input: "shutdown" });
  return { ...state, shutdown: { kind: "requested", sinceMs: now } };
}

function exitIfOverdue(state: SpeakerState, sinceMs: number, now: number, effects: SpeakerEffect[]): SpeakerState {
  return now - sinceMs < SHUTDOWN_TIMEOUT_MS ? state : exit(state, "deadline", effects);
}

/** An address without a successor does not block the exit, and is announced until then. */
function allHandedOver(state: SpeakerState): boolean {
  return [...state.addresses.values()].every((address) => {
    const placement = state.placements.get(address.name);
    return placement === undefined || isReadyForShutdown(address, placement, state.view);
  });
}

function exit(state: SpeakerState, reason: ExitReason, effects: SpeakerEffect[]): SpeakerState {
  effects.push({ type: "exit", reason });
  return { ...state, shutdown: { kind: "done" } };
}
