/**
 * The state of one address while a step works on it, and how it begins to answer and falls silent. A draft never leaves the step: what goes in
 * and comes out is plain and frozen by type.
 */
import type { Holder } from "../../lib/model/virtual-ip.ts";
import type { Place } from "../candidates/place.ts";
import type { MoveReason, YieldReason } from "../reasons.ts";
import type { Effect, View } from "./inputs.ts";
import type { AddressState } from "./state.ts";

type Writable<T> = { -readonly [K in keyof T]: T[K] };

export interface Draft {
  readonly s: Writable<AddressState>;
  readonly view: View;
  readonly place: Place;
  readonly now: number;
  readonly effects: Effect[];
  wakeAt: number;
}

/** Where this node answers, or would. */
export interface On {
  readonly interface: string;
  readonly mac: string;
}

export function wake(d: Draft, atMs: number): void {
  if (atMs < d.wakeAt) d.wakeAt = atMs;
}

/** Whether `atMs` has come; asks for a tick at that time if not. */
export function due(d: Draft, atMs: number): boolean {
  if (d.now >= atMs) return true;
  wake(d, atMs);
  return false;
}

/**
 * Whether the record makes this process the holder: its instance is named, or it was given the place of the one that is. Given it, the names are
 * not compared: records keep the instance that has won them, which after some updates is not the one before, so that an update writes nothing.
 */
export function isMine(d: Draft): boolean {
  const { record } = d.s;
  return record !== undefined && record.node === d.view.node && (record.instance === d.view.instance || d.view.adopted);
}

/** Starts to answer: the record names this node. */
export function serve(d: Draft, on: On): void {
  begin(d, on, reasonOf(d.s.record), d.s.record?.epoch ?? 0);
}

/** The record is still the one that the address was taken under. */
export function isUnrecorded(d: Draft): boolean {
  return d.s.unrecorded !== undefined && d.s.unrecorded.epoch === d.s.record?.epoch;
}

export function begin(d: Draft, on: On, reason: MoveReason, epoch: number): void {
  const { s } = d;
  const lastResort = d.place.ordered.find((one) => one.node === d.view.node)?.lastResort ?? 0;
  s.serving = { interface: on.interface, mac: on.mac, sinceMs: d.now, generation: d.view.nextGeneration, lastResort };
  s.task = { kind: "none" };
  s.resumedMs = undefined;
  d.effects.push({ type: "announce", address: s.address, interface: on.interface, reason });
  if (epoch > s.toldEpoch) d.effects.push({ type: "moved", name: s.name, reason, epoch, interface: on.interface });
  s.toldEpoch = Math.max(s.toldEpoch, epoch);
}

export function fallSilent(d: Draft, reason: YieldReason): void {
  const { s } = d;
  if (s.serving === undefined) return;
  s.serving = undefined;
  s.handOver = undefined;
  s.unrecorded = undefined;
  s.silentGeneration = d.view.nextGeneration;
  d.effects.push({ type: "yielded", name: s.name, reason, epoch: s.record?.epoch ?? 0 });
}

/** The worker has confirmed that no frame leaves for the address any more (S5). */
export function silenceConfirmed(d: Draft): boolean {
  return d.s.serving === undefined && d.view.appliedGeneration >= d.s.silentGeneration;
}

function reasonOf(record: Holder | undefined): MoveReason {
  return (record?.reason ?? "first-holder") as MoveReason;
}
