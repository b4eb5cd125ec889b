/**
 * The election for one address, as a pure state machine. Each step applies the input to the state and then decides from
 * the whole state, whatever the input was. So a lost or repeated input can delay a decision but not change it.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { Placement } from "../candidates/placement.ts";
import { requestRead } from "./api-calls.ts";
import { updateConditions } from "./conditions.ts";
import type { ElectionContext } from "./context.ts";
import { stopAnnouncing } from "./context.ts";
import { decide } from "./decide.ts";
import { onProbeResult } from "./probe.ts";
import { onDroppedByWorker, onFrameReceived, onPeerReturned } from "./received-frames.ts";
import { onReadResult, onVirtualIPObserved, onWriteResult } from "./record.ts";
import type { AddressState } from "./state.ts";
import type { Effect, Input, SpeakerView } from "./types.ts";

export interface ElectionStep {
  readonly state: AddressState;
  readonly effects: readonly Effect[];
  /** Monotonic milliseconds at which a tick is wanted; Infinity when nothing is due. */
  readonly wakeAt: number;
}

/** `placement` holds the current candidates for the address. `now` is in monotonic milliseconds. */
export function stepElection(
  state: AddressState,
  input: Input,
  view: SpeakerView,
  placement: Placement,
  now: number,
): ElectionStep {
  const context: ElectionContext = {
    state: { ...state },
    view,
    placement,
    now,
    effects: [],
    wakeAt: Number.POSITIVE_INFINITY,
  };
  applyInput(context, input);
  decide(context);
  updateConditions(context);
  return { state: context.state, effects: context.effects, wakeAt: context.wakeAt };
}

/**
 * Applies the frames in a batch before any decision is made. After a stall the batch is a backlog, in which the verdict
 * on a holder comes before the announcement of the node that has since taken over. Addresses that this node announces
 * are left alone, because for them a frame is an event to act on.
 */
export function applyFramesFirst(
  state: AddressState,
  inputs: readonly Input[],
  view: SpeakerView,
  placement: Placement,
  now: number,
): AddressState {
  if (state.announcing !== undefined || inputs.length < 2) return state;
  const context: ElectionContext = {
    state: { ...state },
    view,
    placement,
    now,
    effects: [],
    wakeAt: Number.POSITIVE_INFINITY,
  };
  for (const input of inputs) if (input.type === "heard") onFrameReceived(context, input.mac, input.how);
  return context.state;
}

function applyInput(context: ElectionContext, input: Input): void {
  switch (input.type) {
    case "watch-event":
      onVirtualIPObserved(context, input.vip);
      return;
    case "read":
      onReadResult(context, input.id, input.result);
      return;
    case "written":
      onWriteResult(context, input.epoch, input.result);
      return;
    case "probed":
      onProbeResult(context, input);
      return;
    case "heard":
      onFrameReceived(context, input.mac, input.how);
      return;
    case "lost":
      onDroppedByWorker(context);
      return;
    case "back":
      onPeerReturned(context);
      return;
    case "fenced":
      onFenced(context);
      return;
    case "tick":
      return;
    default:
      assertNever(input);
  }
}

/**
 * After a stall this node may have lost the address, so it stops announcing until it has read the record again.
 *
 * The read is enough. Probing as well, and resuming only under a new epoch, would add 300 ms to every harmless stall (3
 * s with 500 addresses) and a write per address. In the simulation, one of 2,700 addresses that other nodes had taken
 * over moved back, for 2.2 s, before its new holder had written the record.
 */
function onFenced(context: ElectionContext): void {
  if (context.state.announcing !== undefined || context.state.pendingRead !== undefined)
    requestRead(context, "after-withdrawal");
  stopAnnouncing(context, "fenced");
  if (context.state.task.kind !== "write") context.state.task = { kind: "none" };
}

export { handOverTarget } from "./candidate-order.ts";
export { initialAddressState } from "./state.ts";
