/**
 * An address without candidates, such as that of a Service without endpoints, has no holder to notice a foreign host
 * using it. The speaker that reports the missing candidates probes it instead: at first, periodically, and whenever a
 * foreign host announces it.
 */
import { lacksEndpoint } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { type ElectionContext, isDueElseWake } from "./context.ts";
import type { Input } from "./types.ts";

/**
 * Tracks how long the address had no endpoints. After a long gap the holder probes before it announces again; a quick
 * pod restart needs no probe. The probe takes about 300 ms, or up to a second per 160 addresses when there are
 * hundreds. Peers declare the holder failed after 4 s at the earliest.
 */
export function trackIdleTime({ state, placement, now }: ElectionContext): void {
  if (placement.ordered.length === 0 && lacksEndpoint(placement.eligibility.exclusion)) {
    state.idleSinceMs ??= now;
    return;
  }
  if (state.idleSinceMs !== undefined && now - state.idleSinceMs >= TIMES.probeAfterIdleMs) state.idleEndedMs = now;
  state.idleSinceMs = undefined;
}

export function probeForForeignHost(context: ElectionContext): void {
  const { state, placement, view } = context;
  const { exclusion, usable } = placement.eligibility;
  const iface = usable[0];
  const shouldProbe =
    placement.isReporter &&
    state.announcing === undefined &&
    exclusion !== "no-service" &&
    !state.deleting &&
    !view.shutdownRequested;
  if (!shouldProbe || iface === undefined) {
    state.foreignHostCheck = undefined;
    return;
  }
  // Endpoints often appear just after a new address. An address that was announced until now cannot have been taken
  // yet.
  const afterMs = state.record === undefined ? TIMES.leaseRankDelayMs : TIMES.conflictRetryMaxMs;
  state.foreignHostCheck ??= { id: 0, lastProbedMs: undefined, dueMs: context.now + afterMs };
  if (state.task.kind === "write" || !isDueElseWake(context, state.foreignHostCheck.dueMs)) return;
  state.lastRequestId += 1;
  state.foreignHostCheck = {
    id: state.lastRequestId,
    lastProbedMs: state.foreignHostCheck.lastProbedMs,
    dueMs: context.now + TIMES.probeTimeoutMs,
  };
  context.effects.push({ type: "probe", id: state.lastRequestId, address: state.address, interface: iface.interface });
}

/** Returns false if the result belongs to a different probe. */
export function handleForeignHostProbeResult(
  context: ElectionContext,
  { id, sent, replies }: Extract<Input, { type: "probed" }>,
): boolean {
  const { state, now } = context;
  if (state.foreignHostCheck === undefined || state.foreignHostCheck.id !== id) return false;
  const mac = replies.find((replyMac) => !context.view.macOwners.has(replyMac) && replyMac !== state.record?.mac);
  if (sent) state.foreignHost = mac === undefined ? undefined : { mac, sinceMs: now };
  const delayMs = !sent
    ? TIMES.peerRetryMs
    : mac === undefined
      ? TIMES.unheldProbeIntervalMs
      : TIMES.conflictRetryMaxMs;
  state.foreignHostCheck = {
    id: 0,
    lastProbedMs: sent ? now : state.foreignHostCheck.lastProbedMs,
    dueMs: now + delayMs,
  };
  return true;
}

/** An announcement may be a mistake or forged, so it only brings the next probe forward. */
export function onForeignHostSeen(context: ElectionContext): void {
  const { state } = context;
  if (state.foreignHostCheck === undefined || state.foreignHostCheck.id !== 0 || state.foreignHost !== undefined)
    return;
  const soonestMs = Math.max(
    context.now,
    (state.foreignHostCheck.lastProbedMs ?? Number.NEGATIVE_INFINITY) + TIMES.conflictRetryMs,
  );
  state.foreignHostCheck = { ...state.foreignHostCheck, dueMs: Math.min(state.foreignHostCheck.dueMs, soonestMs) };
}
