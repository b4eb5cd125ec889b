/**
 * The election that chooses which node announces one address (its holder), as a pure state machine. The result is
 * stored in the record, `VirtualIP.status.holder`.
 *
 * Each step applies one input to the state and then decides from the whole state, whatever the input was. So a lost or
 * repeated input can delay a decision but not change it.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { Placement } from "../candidates/placement.ts";
import { requestRead } from "./api-calls.ts";
import { updateConditions } from "./conditions.ts";
import type { ElectionContext } from "./context.ts";
import { stopAnnouncing } from "./context.ts";
import { decide } from "./decide.ts";
import { lacksAllEndpoints } from "./foreign-host-check.ts";
import { onProbeResult } from "./probe.ts";
import { onDroppedByWorker, onFrameReceived, onPeerReturned } from "./received-frames.ts";
import { onReadResult, onVirtualIPObserved, onWriteResult } from "./record.ts";
import type { AddressState } from "./state.ts";
import type { Effect, Input, SpeakerView } from "./types.ts";

export interface ElectionStep {
  readonly state: AddressState;
  /** The actions that the caller must carry out, such as API calls and announcements. */
  readonly effects: readonly Effect[];
  /** When to run the next step with a "tick" input, in monotonic milliseconds; Infinity when nothing is due. */
  readonly wakeAt: number;
}

/**
 * `view` is the state of this process that all addresses share, and `placement` lists the nodes that may announce this
 * address. `now` is in monotonic milliseconds.
 */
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
 * Applies the received ARP and NDP frames ("heard") among `inputs` before any decision is made. After this process has
 * stalled, the inputs are a backlog: the report that the holder failed comes before the announcement of the node that
 * has since taken over. Deciding on the report alone would take the address from that node.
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
    // A read of the VirtualIP from the API server has finished.
    case "read":
      onReadResult(context, input.id, input.result);
      return;
    // A write of the record has finished. The epoch is a counter in the record, and its new value identifies the write.
    case "written":
      onWriteResult(context, input.epoch, input.result);
      return;
    // An ARP or NDP probe for other hosts that use the address has finished.
    case "probed":
      onProbeResult(context, input);
      return;
    // Another host announced, replied for or probed the address. `how` says which.
    case "heard":
      onFrameReceived(context, input.mac, input.how);
      return;
    // The thread that replies to ARP and NDP dropped the address, because another node announced it during a stall.
    case "lost":
      onDroppedByWorker(context);
      return;
    // Another node that was unresponsive is replying again.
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
 * The thread that replies to ARP and NDP has stopped replying (fenced itself) because this process stalled. Another
 * node may have taken the address meanwhile, so this node stops announcing until it has read the record again.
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
  if (context.state.task.kind !== "write") context.state.task = { kind: "none" };
}

export { handOverTarget } from "./candidate-order.ts";
export { initialAddressState } from "./state.ts";
