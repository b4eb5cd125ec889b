/**
 * The state of one address while a step works on it, and how it begins to answer and falls silent. A draft never leaves the step: what goes in
 * and comes out is plain and frozen by type.
 */
import type { Holder } from "../../lib/model/virtual-ip.ts";
import type { Placement } from "../candidates/place.ts";
import type { MoveReason, WithdrawalReason } from "../reasons.ts";
import type { Effect, SpeakerView } from "./inputs.ts";
import type { AddressState } from "./state.ts";

type Writable<T> = { -readonly [K in keyof T]: T[K] };

export interface ElectionContext {
  readonly state: Writable<AddressState>;
  readonly view: SpeakerView;
  readonly placement: Placement;
  readonly now: number;
  readonly effects: Effect[];
  wakeAt: number;
}

/** Where this node answers, or would. */
export interface LocalInterface {
  readonly interface: string;
  readonly mac: string;
}

export function scheduleWake(context: ElectionContext, atMs: number): void {
  if (atMs < context.wakeAt) context.wakeAt = atMs;
}

/** Whether `atMs` has come; asks for a tick at that time if not. */
export function isDueElseWake(context: ElectionContext, atMs: number): boolean {
  if (context.now >= atMs) return true;
  scheduleWake(context, atMs);
  return false;
}

/**
 * Whether the record makes this process the holder: its instance is named, or it was given the place of the one that is. Given it, the names are
 * not compared: records keep the instance that has won them, which after some updates is not the one before, so that an update writes nothing.
 */
export function isRecordedHolder(context: ElectionContext): boolean {
  const { record } = context.state;
  return (
    record !== undefined &&
    record.node === context.view.node &&
    (record.instance === context.view.instance || context.view.adopted)
  );
}

/** Starts to answer: the record names this node. */
export function announceAsHolder(context: ElectionContext, iface: LocalInterface): void {
  startAnnouncing(context, iface, recordedMoveReason(context.state.record), context.state.record?.epoch ?? 0);
}

/** The record is still the one that the address was taken under. */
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
  const lastResort =
    context.placement.ordered.find((candidate) => candidate.node === context.view.node)?.lastResort ?? 0;
  state.announcing = {
    interface: iface.interface,
    mac: iface.mac,
    sinceMs: context.now,
    generation: context.view.nextGeneration,
    lastResort,
  };
  state.task = { kind: "none" };
  state.idleEndedMs = undefined;
  context.effects.push({ type: "announce", address: state.address, interface: iface.interface, reason });
  if (epoch > state.reportedEpoch)
    context.effects.push({ type: "moved", name: state.name, reason, epoch, interface: iface.interface });
  state.reportedEpoch = Math.max(state.reportedEpoch, epoch);
}

export function stopAnnouncing(context: ElectionContext, reason: WithdrawalReason): void {
  const { state } = context;
  if (state.announcing === undefined) return;
  state.announcing = undefined;
  state.handOver = undefined;
  state.unrecorded = undefined;
  state.withdrawnGeneration = context.view.nextGeneration;
  context.effects.push({ type: "yielded", name: state.name, reason, epoch: state.record?.epoch ?? 0 });
}

/** The worker has confirmed that no frame leaves for the address any more (S5). */
export function isWithdrawalConfirmed(context: ElectionContext): boolean {
  return context.state.announcing === undefined && context.view.appliedGeneration >= context.state.withdrawnGeneration;
}

function recordedMoveReason(record: Holder | undefined): MoveReason {
  return (record?.reason ?? "first-holder") as MoveReason;
}
