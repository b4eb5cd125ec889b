/**
 * The mutable working state of one address during one election step, and the helpers that start and stop announcing it.
 * The election is a state machine that chooses the holder (the node that announces the address), and a step is its
 * handling of one input. The context never leaves the step, whose inputs and outputs are read-only values.
 *
 * "The record" is `VirtualIP.status.holder`. It names the holder, and its epoch is a counter that rises with every
 * write.
 */
import type { Holder } from "../../../lib/model/virtual-ip.ts";
import type { Placement } from "../candidates/placement.ts";
import type { MoveReason, WithdrawalReason } from "../reasons.ts";
import type { AddressState } from "./state.ts";
import type { Effect, SpeakerView } from "./types.ts";

type Writable<T> = { -readonly [K in keyof T]: T[K] };

export interface ElectionContext {
  readonly state: Writable<AddressState>;
  /** The state that all addresses share in this speaker (Berth's process on this node). */
  readonly view: SpeakerView;
  /** The nodes that may announce the address, and whether this node may. */
  readonly placement: Placement;
  readonly now: number;
  /** The actions that the caller must carry out after the step. */
  readonly effects: Effect[];
  /** When the next step is due even without an input; Infinity if never. */
  wakeAt: number;
}

/** The interface on which this node announces the address, or would. */
export interface LocalInterface {
  readonly interface: string;
  readonly mac: string;
}

export function scheduleWake(context: ElectionContext, atMs: number): void {
  if (atMs < context.wakeAt) context.wakeAt = atMs;
}

/** Returns whether `atMs` has been reached. If not, schedules another step for that time. */
export function isDueElseWake(context: ElectionContext, atMs: number): boolean {
  if (context.now >= atMs) return true;
  scheduleWake(context, atMs);
  return false;
}

/**
 * Whether the record makes this process the holder. Normally the record must name both this node and this process
 * (`instance`).
 *
 * If this process was handed the node's Lease in a rolling update (`adopted`), the node's name is enough. A rolling
 * update does not rewrite records, so after several updates a record can name any earlier process.
 */
export function isRecordedHolder(context: ElectionContext): boolean {
  const { record } = context.state;
  return (
    record !== undefined &&
    record.node === context.view.node &&
    (record.instance === context.view.instance || context.view.adopted)
  );
}

/** Starts announcing an address whose record names this node. */
export function announceAsHolder(context: ElectionContext, iface: LocalInterface): void {
  startAnnouncing(context, iface, recordedMoveReason(context.state.record), context.state.record?.epoch ?? 0);
}

/** Whether this node began announcing before the record named it, and the record has not changed since. */
export function isTakeOverUnrecorded(context: ElectionContext): boolean {
  return context.state.unrecorded !== undefined && context.state.unrecorded.epoch === context.state.record?.epoch;
}

export function startAnnouncing(
  context: ElectionContext,
  iface: LocalInterface,
  reason: MoveReason,
  epoch: number,
): void {
  const { state } = context;
  // `lastResort` is non-zero if this node should announce only when no other node can. The cause is the Node annotation
  // berth.dev/drained or the label exclude-from-external-load-balancers. The value is stored so that a later change can
  // be noticed.
  const lastResort = context.placement.candidates.get(context.view.node)?.lastResort ?? 0;
  state.announcing = {
    interface: iface.interface,
    mac: iface.mac,
    sinceMs: context.now,
    generation: context.view.nextGeneration,
    lastResort,
  };
  // End any wait, probe or write (`task`). `idleEndedMs` is set after the Service had no endpoints for a while, and
  // requests a probe in case another host took the address meanwhile. That probe is no longer needed.
  state.task = { kind: "none" };
  state.idleEndedMs = undefined;
  context.effects.push({ type: "announce", address: state.address, interface: iface.interface, reason });
  // Report each move once: `reportedEpoch` is the last epoch for which a move was reported.
  if (epoch > state.reportedEpoch)
    context.effects.push({ type: "started-announcing", name: state.name, reason, epoch, interface: iface.interface });
  state.reportedEpoch = Math.max(state.reportedEpoch, epoch);
}

export function stopAnnouncing(context: ElectionContext, reason: WithdrawalReason): void {
  const { state } = context;
  if (state.announcing === undefined) return;
  state.announcing = undefined;
  // Forget any planned move to another node (`handOver`), and any take-over that is not in the record yet.
  state.handOver = undefined;
  state.unrecorded = undefined;
  // The thread that replies to ARP and NDP is sent numbered address lists. The next is the first without this address.
  state.withdrawnGeneration = context.view.nextGeneration;
  context.effects.push({ type: "stopped-announcing", name: state.name, reason, epoch: state.record?.epoch ?? 0 });
}

/**
 * Whether the thread that replies to ARP and NDP has confirmed that it sends no more frames for the address. It
 * confirms by reporting the number (`appliedGeneration`) of the last address list that it has applied.
 */
export function isWithdrawalConfirmed(context: ElectionContext): boolean {
  return context.state.announcing === undefined && context.view.appliedGeneration >= context.state.withdrawnGeneration;
}

function recordedMoveReason(record: Holder | undefined): MoveReason {
  return (record?.reason ?? "first-holder") as MoveReason;
}
