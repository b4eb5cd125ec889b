/**
 * The election of one address's holder, as a pure state machine. docs/architecture.md describes the protocol and
 * defines its terms.
 *
 * Each step applies one input to the state and then decides from the whole state, whatever the input was. So a lost or
 * repeated input can delay a decision but not change it. A step has three phases, which share one ElectionContext:
 * 1. Apply the input: record.ts for API objects, received-frames.ts for frames, and probe.ts for the results of probes.
 * 2. Act according to this node's role (decide.ts).
 * 3. Update the VirtualIP's conditions (conditions.ts).
 *
 * The comments in this folder also use these terms:
 * - A node's rank is its zero-based position among the candidates.
 * - To claim an address is to write this node into the record, normally before announcing. A take-over announces first.
 * - A leaving node is shutting down, and has marked its Lease to say so.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { Placement } from "../candidates/placement.ts";
import { requestRead } from "./api-calls.ts";
import { updateConditions } from "./conditions.ts";
import type { ElectionContext } from "./context.ts";
import { createContext, endTaskUnlessWriting, stopAnnouncing } from "./context.ts";
import { decide } from "./decide.ts";
import { lacksAllEndpoints } from "./foreign-host-check.ts";
import { onProbeResult } from "./probe.ts";
import { onDroppedByWorker, onFrameReceived, onPeerReturned } from "./received-frames.ts";
import { onReadResult, onVirtualIPObserved, onWriteResult } from "./record.ts";
import type { AddressState } from "./state.ts";
import type { Effect, Input, SpeakerView } from "./types.ts";

export interface ElectionStep {
  readonly state: AddressState;
  readonly effects: readonly Effect[];
  /** When to run the next step with a "tick" input, in monotonic milliseconds; Infinity when nothing is due. */
  readonly wakeAt: number;
}

/** `now` is in monotonic milliseconds. */
export function stepElection(
  state: AddressState,
  input: Input,
  view: SpeakerView,
  placement: Placement,
  now: number,
): ElectionStep {
  const context = createContext(state, view, placement, now);
  applyInput(context, input);
  decide(context);
  updateConditions(context);
  return { state: context.state, effects: context.effects, wakeAt: context.wakeAt };
}

/**
 * Applies the received frames among `inputs` before any decision is made. After this process has stalled, the inputs
 * are a backlog: the report that the holder failed comes before the announcement of the node that has since taken over.
 * Deciding on the report alone would take the address from that node.
 *
 * Does nothing for an address that this node announces, because a frame then needs a response, which only a full step
 * can emit.
 */
export function applyFramesFirst(
  state: AddressState,
  inputs: readonly Input[],
  view: SpeakerView,
  placement: Placement,
  now: number,
): AddressState {
  if (state.announcing !== undefined || inputs.length < 2) return state;
  const context = createContext(state, view, placement, now);
  for (const input of inputs) if (input.type === "heard") onFrameReceived(context, input.mac, input.kind);
  return context.state;
}

/**
 * Whether a step without an input is certain to do nothing, because another node holds the address, nothing is wrong
 * with that node, and this node has no operation in progress. That is true for nearly all addresses when something
 * about one node changes, so the caller skips their elections. The caller must still run a step whose timer is due.
 */
export function isIdleStandby(state: AddressState, view: SpeakerView, placement: Placement): boolean {
  const holder = state.record?.node ?? "";
  const peer = view.peers.get(holder);
  if (!view.acting || peer?.lease !== "fresh" || peer.node === undefined || peer.speaker?.leaving === true)
    return false;
  for (const verdict of view.verdicts.values()) if (verdict.node === holder) return false;
  return (
    state.announcing === undefined &&
    state.handOver === undefined &&
    state.task.kind === "none" &&
    state.pendingRead === undefined &&
    state.defencePendingSinceMs === undefined &&
    state.skippedNodes.length === 0 &&
    state.postedConditions.length === 0 &&
    (view.hasApi || (state.lastAnnouncer?.node ?? holder) === holder) &&
    state.foreignHostCheck === undefined &&
    !placement.isReporter &&
    lacksAllEndpoints(placement) === (state.idleSinceMs !== undefined)
  );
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
      onFrameReceived(context, input.mac, input.kind);
      return;
    case "lost":
      onDroppedByWorker(context, input.mac);
      return;
    case "peer-returned":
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
 * The worker has fenced itself because this process stalled. Another node may have taken the address meanwhile, so this
 * node stops announcing until it has read the record again.
 *
 * Reading the record is enough. This node could also probe the address and rewrite the record before it resumes. But
 * that would add 300 ms to every harmless stall (3 s with 500 addresses), and a write per address. With only the read,
 * this node resumes wrongly if a new holder has not written the record yet. In the simulation that happened to one of
 * 2,700 addresses that were taken over, and lasted 2.2 s.
 */
function onFenced(context: ElectionContext): void {
  if (context.state.announcing !== undefined || context.state.pendingRead !== undefined)
    requestRead(context, "after-withdrawal");
  stopAnnouncing(context, "fenced");
  endTaskUnlessWriting(context);
}
