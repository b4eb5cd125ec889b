/**
 * An address that nobody can hold, as of a Service without endpoints, has no holder who would hear that a foreign host uses it. The speaker
 * that tells the user why nobody holds it asks in his place: at first, now and then, and when such a host speaks (election.md section 10).
 */
import { lacksEndpoint } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { type ElectionContext, isDueElseWake } from "./draft.ts";
import type { Input } from "./inputs.ts";

/**
 * Whoever answers again after such a time asks first. A pod that is only restarted costs no question. The question takes some 300 ms, with hundreds of
 * addresses at once up to a second for each 160; the others judge that silence after 4 s at the earliest.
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
  // Endpoints often come a moment after the address; and what was answered until now nobody else can have taken yet.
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

/** False when the answers are to another question. */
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

/** What a host says of itself may be a mistake, or be forged: what it answers counts. */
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
