/**
 * The election of one address as a pure machine. First the input becomes knowledge (record.ts, hear.ts), then one decision is
 * taken from all that is known (decide.ts), whatever the input was: a lost or repeated input can delay a decision, never bend it.
 */
import { assertNever } from "../../lib/runtime/errors.ts";
import type { Placement } from "../candidates/place.ts";
import { requestRead } from "./calls.ts";
import { updateConditions } from "./conditions.ts";
import { decide } from "./decide.ts";
import type { ElectionContext } from "./draft.ts";
import { stopAnnouncing } from "./draft.ts";
import { onDroppedByWorker, onFrameReceived, onPeerReturned } from "./heard.ts";
import type { Effect, Input, SpeakerView } from "./inputs.ts";
import { onProbeResult } from "./question.ts";
import { onReadResult, onVirtualIPObserved, onWriteResult } from "./record.ts";
import type { AddressState } from "./state.ts";

export interface ElectionStep {
  readonly state: AddressState;
  readonly effects: readonly Effect[];
  /** Monotonic milliseconds at which a tick is wanted; Infinity when nothing is due. */
  readonly wakeAt: number;
}

/** `place` is where the nodes stand with this address now; `now` is monotonic milliseconds. */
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
 * What a batch says of others' announcements is known before anything in it is decided: after a stop it is a backlog, in which the verdict on a
 * holder stands before the word of who has taken the address since. What this node answers for is left as it is: there it is an event.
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
 * Whoever was stopped may have lost everything meanwhile: nothing is answered before the record was read again (S3).
 *
 * The read is enough. To ask the wire too, and come back under a new epoch only, would cost every harmless stop 300 ms, 3 s with 500 addresses,
 * and a write for each. In the simulation one of 2,700 addresses that others had taken went back, for 2.2 s, before its taker had recorded it.
 */
function onFenced(context: ElectionContext): void {
  if (context.state.announcing !== undefined || context.state.pendingRead !== undefined)
    requestRead(context, "after-withdrawal");
  stopAnnouncing(context, "fenced");
  if (context.state.task.kind !== "write") context.state.task = { kind: "none" };
}

export { handOverTarget } from "./line.ts";
export { initialAddressState } from "./state.ts";
