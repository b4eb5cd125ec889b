/** What the record says, as this node has learned it: by events, by reads, by the outcome of its own writes (election.md section 1). */
import { moveToOf, type VirtualIP } from "../../lib/model/virtual-ip.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { TIMES } from "../times.ts";
import { noteMove } from "./by-choice.ts";
import { backOff, needRead } from "./calls.ts";
import { type Draft, fallSilent, isMine } from "./draft.ts";
import type { ReadResult, WriteResult } from "./inputs.ts";
import type { AddressState } from "./state.ts";
import { initialState } from "./state.ts";

/** An event of the watch. One that goes back behind a known epoch is not acted on: a read decides (F6). */
export function onSeen(d: Draft, vip: VirtualIP, by: AddressState["recordBy"] = "watch"): void {
  if (vip.meta.uid !== d.s.uid) {
    replace(d, vip);
    return;
  }
  if (epochOf(vip) < (d.s.record?.epoch ?? 0)) {
    needRead(d, "lower-epoch");
    return;
  }
  accept(d, vip, by);
}

export function onRead(d: Draft, id: number, result: ReadResult): void {
  const { s } = d;
  const reading = s.reading;
  if (reading === undefined || reading.id !== id) return;
  switch (result.kind) {
    case "failed":
      backOff(d);
      s.reading = { ...reading, id: 0, failed: true };
      // The API server was already unreachable when the peer probed, but this node did not know yet (onAsked).
      if (reading.why === "peer-asks" && !reading.failed) reassert(d);
      return;
    case "gone":
      s.reading = undefined;
      forget(d);
      return;
    case "found":
      if (result.vip.meta.uid !== s.uid) {
        replace(d, result.vip);
        return;
      }
      if (epochOf(result.vip) < (s.record?.epoch ?? 0) && s.recordSeenMs >= reading.sinceMs) {
        // The higher epoch was learned after the question was asked, so the answer is merely older.
        s.reading = { ...reading, id: 0, sinceMs: d.now };
        return;
      }
      s.reading = undefined;
      accept(d, result.vip, "answer");
      if (reading.why === "peer-heard") reassert(d);
      return;
    default:
      assertNever(result);
  }
}

export function onWritten(d: Draft, epoch: number, result: WriteResult): void {
  const { s } = d;
  if (s.task.kind === "write" && s.task.epoch === epoch) s.task = { kind: "none" };
  switch (result.kind) {
    case "ok":
      s.failures = 0;
      s.retryAtMs = Math.min(s.retryAtMs, d.now);
      // A late answer about the object that was there before this one: its record is nobody's any more (A1).
      if (result.vip.meta.uid !== s.uid) return;
      onSeen(d, result.vip, "answer");
      if (s.handOver?.epoch === epoch) s.handOver = { ...s.handOver, named: true };
      return;
    case "refused":
    case "unknown":
      // The intent is dropped; what to do now is decided from a fresh read (F4).
      backOff(d);
      needRead(d, "write-outcome");
      return;
    default:
      assertNever(result);
  }
}

/** Takes over what the object says, the record included, also a lower one that a read has confirmed. */
function accept(d: Draft, vip: VirtualIP, by: AddressState["recordBy"]): void {
  const { s } = d;
  const before = s.record;
  s.resourceVersion = vip.meta.resourceVersion;
  s.deleting = vip.meta.deletionTimestamp !== undefined;
  s.conditions = vip.conditions;
  s.record = vip.holder;
  s.moveTo = moveToOf(vip);
  s.topEpoch = Math.max(s.topEpoch, epochOf(vip));
  if (by === "answer") s.recordBy = by;
  if (before?.epoch === vip.holder?.epoch) return;
  s.recordBy = by;
  s.recordSeenMs = d.now;
  // Refusals of the past were about the past: an address that nobody answers must not wait for them (E13).
  s.failures = 0;
  s.handOver = undefined;
  // Recorded only after its announcements ended: another node may have drawn clients meanwhile, unheard by this one.
  if (s.unrecorded !== undefined && d.now >= s.unrecorded.sinceMs + TIMES.announcedMs) reassert(d);
  s.unrecorded = undefined;
  s.better = [];
  s.fault = undefined;
  noteMove(d);
  noteMissed(d, before);
  // The record has come to the epoch of the write under way, by us or by another: its answer would tell nothing new.
  if (s.task.kind === "write" && epochOf(vip) >= s.task.epoch) s.task = { kind: "none" };
  if (s.serving === undefined || isMine(d) || vip.holder?.from !== d.view.node || vip.holder.node === "") return;
  s.handOver = { to: vip.holder.node, epoch: vip.holder.epoch, untilMs: d.now + TIMES.handOverMs, named: false };
  if (s.heardEarly === vip.holder.node) fallSilent(d, "successor-heard");
}

/** A peer has found this node gone, and it runs. Whoever was stopped was gone indeed. */
function noteMissed(d: Draft, before: AddressState["record"]): void {
  const { record } = d.s;
  if (before === undefined || record === undefined || !d.view.acting || d.now < d.view.stalledMs + TIMES.backlogMs)
    return;
  const isOwn = before.node === d.view.node && (before.instance === d.view.instance || d.view.adopted);
  if (!isOwn || record.node === d.view.node || record.reason !== "holder-unreachable") return;
  d.effects.push({ type: "missed", by: record.node, interface: before.interface });
}

/** The same address for somebody else: nothing known of the former object holds, and nothing is answered (A1). */
function replace(d: Draft, vip: VirtualIP): void {
  fallSilent(d, "uid-changed");
  const { silentGeneration } = d.s;
  Object.assign(d.s, initialState(vip, d.now), { silentGeneration, serial: d.s.serial });
}

/** The object is gone; the watch will say so too and end this machine. */
function forget(d: Draft): void {
  fallSilent(d, "deleted");
  d.s.record = undefined;
  d.s.deleting = true;
}

/** The record confirmed this node against a peer that announced: say it once again (rule Y). */
function reassert(d: Draft): void {
  const { s } = d;
  if (s.serving === undefined || !isMine(d) || s.record === undefined) return;
  d.effects.push({ type: "announce", address: s.address, interface: s.serving.interface, reason: "taken-back" });
}

function epochOf(vip: VirtualIP): number {
  return vip.holder?.epoch ?? 0;
}
