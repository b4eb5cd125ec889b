/** What this node asks of the API server about an address: reads, and the compare-and-set of the record (election.md section 1). */
import type { Holder } from "../../lib/model/virtual-ip.ts";
import type { Candidate } from "../candidates/order.ts";
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { type ElectionContext, isDueElseWake, type LocalInterface, stopAnnouncing } from "./draft.ts";
import { hasAnnounceBudget } from "./line.ts";
import type { ReadReason } from "./state.ts";

/** Asks for a GET; `was-silent` is the strictest reason and is never weakened by another, and `peer-heard` only by that. */
export function requestRead(context: ElectionContext, reason: ReadReason): void {
  const { state } = context;
  const previous = state.pendingRead?.reason;
  if (previous === "after-withdrawal" && reason !== "after-withdrawal") return;
  // Whatever else is to be read: clients have heard the peer last, and whoever is confirmed against it must say so (rule Y).
  const strictest = previous === "peer-announced" && reason !== "after-withdrawal" ? previous : reason;
  // A request that is under way was asked before this came up: its answer would prove nothing.
  state.pendingRead = { reason: strictest, sinceMs: context.now, id: 0, failed: false };
}

/** No write or read before a pause that doubles with each failure; the first one costs nothing. */
export function backOffApiCalls(context: ElectionContext): void {
  const { state } = context;
  state.failures = Math.min(state.failures + 1, 10);
  const pauseMs =
    state.failures === 1 ? 0 : Math.min(TIMES.apiRetryMs * 2 ** (state.failures - 2), TIMES.apiRetryMaxMs);
  state.retryAtMs = Math.max(state.retryAtMs, context.now + pauseMs);
}

/** The next epoch for this uid: above all that were ever seen, should the API server have been rolled back. */
export function nextEpoch(context: ElectionContext): number {
  return Math.max(context.state.record?.epoch ?? 0, context.state.highestEpoch) + 1;
}

type HolderFields = Pick<Holder, "node" | "instance" | "interface" | "mac" | "from">;

/** Emits the compare-and-set. False when it must wait for the API or for the pause after a failure. */
export function writeRecord(
  context: ElectionContext,
  action: "claim" | "hand-over" | "release",
  to: HolderFields,
  reason: MoveReason,
): boolean {
  const { state } = context;
  if (!context.view.hasApi || state.task.kind === "write" || !isDueElseWake(context, state.retryAtMs)) return false;
  const epoch = nextEpoch(context);
  state.seenDuringWrite = "";
  state.task = { kind: "write", action, to: to.node, epoch, reason };
  context.effects.push({
    type: "compare-and-set",
    name: state.name,
    uid: state.uid,
    fromEpoch: state.record?.epoch,
    resourceVersion: state.resourceVersion,
    hasNoStatus: state.conditions.length === 0,
    holder: { ...to, epoch, reason },
  });
  return true;
}

/** `from`: the node that still answers, if it is known to leave. */
export function claimAddress(context: ElectionContext, iface: LocalInterface, reason: MoveReason, from = ""): boolean {
  const { node, instance } = context.view;
  return writeRecord(context, "claim", { node, instance, interface: iface.interface, mac: iface.mac, from }, reason);
}

/** Names the successor. While this node still answers the record says so (`from`), the one permitted overlap (section 8). */
export function handOverTo(context: ElectionContext, to: Candidate, reason: MoveReason): boolean {
  const from = context.state.announcing === undefined ? "" : context.view.node;
  if (from !== "" && !hasAnnounceBudget(context, to.node)) return false;
  return writeRecord(
    context,
    "hand-over",
    { node: to.node, instance: to.instance, interface: to.interface, mac: to.mac, from },
    reason,
  );
}

export function releaseAddress(context: ElectionContext, reason: MoveReason): boolean {
  return writeRecord(
    context,
    "release",
    { node: "", instance: context.view.instance, interface: "", mac: "", from: "" },
    reason,
  );
}

/** Sends the read that is needed as soon as it can be asked, and waits for it no longer than clients can (rule Y). */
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
  // Rule Y: without a confirmation in time the other one, whom clients hear, has it.
  if (context.view.hasApi && !pendingRead.failed && !isDueElseWake(context, pendingRead.sinceMs + TIMES.confirmReadMs))
    return;
  stopAnnouncing(context, "peer-heard-without-api");
  // A server that is so slow is as good as none: this node may come back before its answer. Not if it was stopped meanwhile (S3).
  const failed = pendingRead.failed || pendingRead.sinceMs > context.view.stalledMs;
  state.pendingRead = {
    ...(state.pendingRead ?? pendingRead),
    reason: "after-withdrawal",
    sinceMs: context.now,
    failed,
  };
}
