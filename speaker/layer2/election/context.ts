import type { Candidate } from "../candidates/order.ts";
import type { Placement } from "../candidates/placement.ts";
import type { MoveReason, WithdrawalReason } from "../reasons.ts";
import { recordedMoveReason } from "../reasons.ts";
import type { AddressState } from "./state.ts";
import type { Effect, SpeakerView } from "./types.ts";

type Writable<T> = { -readonly [K in keyof T]: T[K] };

const NO_TASK = { kind: "none" } as const;

export interface ElectionContext {
  readonly state: Writable<AddressState>;
  readonly view: SpeakerView;
  readonly placement: Placement;
  readonly now: number;
  readonly effects: Effect[];
  /** When the next step is due even without an input; Infinity if never. */
  wakeAt: number;
}

/** The interface on which this node announces the address, or would. */
export interface LocalInterface {
  readonly interface: string;
  readonly mac: string;
}

export function createContext(
  state: AddressState,
  view: SpeakerView,
  placement: Placement,
  now: number,
): ElectionContext {
  return { state: { ...state }, view, placement, now, effects: [], wakeAt: Number.POSITIVE_INFINITY };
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

/** Ends the operation in progress. If it is a write, another may then start before its response arrives. */
export function endTask(context: ElectionContext): void {
  context.state.task = NO_TASK;
}

/** Ends a wait or a probe. A write cannot be cancelled, so it stays the task until its result is known. */
export function endTaskUnlessWriting(context: ElectionContext): void {
  if (context.state.task.kind !== "write") endTask(context);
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
  const lastResort = context.placement.candidates.get(context.view.node)?.lastResort ?? 0;
  state.announcing = {
    interface: iface.interface,
    mac: iface.mac,
    sinceMs: context.now,
    generation: context.view.nextGeneration,
    lastResort,
  };
  // The probe that follows an idle period is no longer needed.
  endTask(context);
  state.idleEndedMs = undefined;
  state.deferredHandOver = undefined;
  context.effects.push({ type: "announce", address: state.address, interface: iface.interface, reason });
  if (epoch > state.reportedEpoch)
    context.effects.push({ type: "started-announcing", name: state.name, reason, epoch, interface: iface.interface });
  state.reportedEpoch = Math.max(state.reportedEpoch, epoch);
}

/** Repeats the announcements of an address that this node is announcing, to win back clients from another MAC. */
export function reannounce({ state, effects }: ElectionContext, reason: MoveReason = "taken-back"): void {
  if (state.announcing === undefined) return;
  effects.push({ type: "announce", address: state.address, interface: state.announcing.interface, reason });
}

export function stopAnnouncing(context: ElectionContext, reason: WithdrawalReason): void {
  const { state } = context;
  if (state.announcing === undefined) return;
  state.announcing = undefined;
  state.handOver = undefined;
  state.unrecorded = undefined;
  state.withdrawnGeneration = context.view.nextGeneration;
  context.effects.push({ type: "stopped-announcing", name: state.name, reason, epoch: state.record?.epoch ?? 0 });
}

/** Whether the worker has confirmed that it sends no more frames for the address. */
export function isWithdrawalConfirmed(context: ElectionContext): boolean {
  return context.state.announcing === undefined && context.view.appliedGeneration >= context.state.withdrawnGeneration;
}

/** The successor in a deferred hand-over, unless the record has changed since. */
export function deferredSuccessor({ state: { deferredHandOver, record } }: ElectionContext): Candidate | undefined {
  return deferredHandOver?.epoch === record?.epoch ? deferredHandOver?.to : undefined;
}
