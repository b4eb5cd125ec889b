/** The election's API calls, emitted as effects: reading the VirtualIP, and writing its record by compare-and-set. */
import type { Holder } from "../../../lib/model/virtual-ip.ts";
import { backoffMs } from "../../../lib/rate/backoff.ts";
import type { Candidate } from "../candidates/order.ts";
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { hasAnnounceBudget } from "./candidate-order.ts";
import { type ElectionContext, isDueElseWake, type LocalInterface, stopAnnouncing } from "./context.ts";
import type { ReadReason } from "./state.ts";

/**
 * Schedules a GET of the VirtualIP. If one is already pending, the more important of the two reasons is kept. The most
 * important is `after-withdrawal`, then `peer-announced`.
 */
export function requestRead(context: ElectionContext, reason: ReadReason): void {
  const { state } = context;
  const previous = state.pendingRead?.reason;
  if (previous === "after-withdrawal" && reason !== "after-withdrawal") return;
  // Keep `peer-announced`: clients saw the peer's announcement last, so if the read confirms this node it must announce
  // again.
  const keptReason = previous === "peer-announced" && reason !== "after-withdrawal" ? previous : reason;
  // Discard any request in flight (id 0 means not sent yet). It was sent before this event, so its response would prove
  // nothing.
  state.pendingRead = { reason: keptReason, sinceMs: context.now, id: 0, failed: false };
}

/** Delays the next write or read. The first failure is retried at once; after that the delay doubles each time. */
export function backOffApiCalls(context: ElectionContext): void {
  const { state } = context;
  state.failures = Math.min(state.failures + 1, 10);
  const backoff = { minMs: TIMES.apiRetryMs, maxMs: TIMES.apiRetryMaxMs };
  const pauseMs = state.failures === 1 ? 0 : backoffMs(backoff, state.failures - 2);
  state.retryAtMs = Math.max(state.retryAtMs, context.now + pauseMs);
}

/**
 * Whether a write of the record is likely to succeed. It can fail although the Lease is renewed, for example because an
 * admission webhook is down.
 */
export function canWriteRecord({ view, state }: ElectionContext): boolean {
  return view.hasApi && state.failures === 0;
}

/**
 * The epoch for the next write. It exceeds every epoch seen for this VirtualIP, not only the current one, in case etcd
 * was restored from a backup.
 */
export function nextEpoch(context: ElectionContext): number {
  return Math.max(context.state.record?.epoch ?? 0, context.state.highestEpoch) + 1;
}

type HolderFields = Pick<Holder, "node" | "instance" | "interface" | "mac" | "from">;

/**
 * Emits a compare-and-set that replaces the holder record with `holder`. Returns false if the API server is
 * unavailable, a write is in flight, or the retry delay has not passed. In the last case, the election runs again when
 * the delay ends.
 */
function writeRecord(
  context: ElectionContext,
  action: "claim" | "hand-over" | "release",
  holder: HolderFields,
  reason: MoveReason,
): boolean {
  const { state } = context;
  if (!context.view.hasApi || state.task.kind === "write" || !isDueElseWake(context, state.retryAtMs)) return false;
  const epoch = nextEpoch(context);
  // If another node announces the address before the write returns, its name will be stored here.
  state.announcerDuringWrite = "";
  state.task = { kind: "write", action, to: holder.node, epoch, reason };
  context.effects.push({
    type: "compare-and-set",
    name: state.name,
    uid: state.uid,
    fromEpoch: state.record?.epoch,
    resourceVersion: state.resourceVersion,
    hasNoStatus: state.conditions.length === 0,
    holder: { ...holder, epoch, reason },
  });
  return true;
}

/** Writes this node into the record. `from` names a previous holder that is shutting down and still announcing. */
export function claimAddress(context: ElectionContext, iface: LocalInterface, reason: MoveReason, from = ""): boolean {
  const { node, instance } = context.view;
  return writeRecord(context, "claim", { node, instance, interface: iface.interface, mac: iface.mac, from }, reason);
}

/**
 * Hands the address over by writing the successor into the record. If this node is still announcing, it puts its own
 * name in the record's `from` field, which shows the successor that both will announce for a moment. Two nodes are not
 * meant to announce together at any other time.
 */
export function handOverTo(context: ElectionContext, successor: Candidate, reason: MoveReason): boolean {
  const from = context.state.announcing === undefined ? "" : context.view.node;
  // The successor can send only so many announcements a second, so wait while too many addresses are moving to it.
  if (from !== "" && !hasAnnounceBudget(context, successor.node)) return false;
  return writeRecord(
    context,
    "hand-over",
    { node: successor.node, instance: successor.instance, interface: successor.interface, mac: successor.mac, from },
    reason,
  );
}

/** Writes a record that names no node. Its `instance` then identifies the process that released the address. */
export function releaseAddress(context: ElectionContext, reason: MoveReason): boolean {
  return writeRecord(
    context,
    "release",
    { node: "", instance: context.view.instance, interface: "", mac: "", from: "" },
    reason,
  );
}

/**
 * Sends the pending read as soon as possible. If a peer is announcing the same address, limits how long this node keeps
 * announcing while it waits for the response.
 */
export function advancePendingRead(context: ElectionContext): void {
  const { state } = context;
  const pendingRead = state.pendingRead;
  if (pendingRead === undefined) return;
  if (
    pendingRead.id === 0 &&
    context.view.hasApi &&
    state.task.kind !== "write" &&
    isDueElseWake(context, state.retryAtMs)
  ) {
    state.lastRequestId += 1;
    state.pendingRead = {
      ...pendingRead,
      id: state.lastRequestId,
      sinceMs: pendingRead.failed ? pendingRead.sinceMs : context.now,
    };
    context.effects.push({ type: "read", name: state.name, id: state.lastRequestId });
  }
  if (pendingRead.reason !== "peer-announced" || state.announcing === undefined) return;
  // Unless the read confirms this node in time, leave the address to the peer, whose announcement clients have seen.
  if (context.view.hasApi && !pendingRead.failed && !isDueElseWake(context, pendingRead.sinceMs + TIMES.confirmReadMs))
    return;
  stopAnnouncing(context, "peer-heard-without-api");
  // Mark the overdue read as failed. This node may then send ARP or NDP probes for the address without waiting for the
  // response, and announce again if no peer replies. Do not mark it if this process stalled during the read: the API
  // server may not be slow at all, and another node may have taken the address in the meantime.
  const failed = pendingRead.failed || pendingRead.sinceMs > context.view.stalledMs;
  state.pendingRead = {
    ...(state.pendingRead ?? pendingRead),
    reason: "after-withdrawal",
    sinceMs: context.now,
    failed,
  };
}
