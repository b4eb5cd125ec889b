/**
 * Checks whether a foreign host uses an address that no node announces.
 *
 * The holder normally notices a foreign host. But an address may have no candidates, for example because its Service
 * has no endpoints. One node, the reporter (`isReporter`), then reports the lack of candidates in a VirtualIP
 * condition. The reporter also probes the address soon after it is allocated, then periodically, and whenever a foreign
 * host announces it.
 */
import type { Placement } from "../candidates/placement.ts";
import { lacksEndpoint } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { type ElectionContext, isDueElseWake } from "./context.ts";
import type { Input } from "./types.ts";

/**
 * Tracks how long the address had no endpoints. After a long gap the holder probes for a foreign host before it
 * announces again; a quick pod restart needs no probe.
 *
 * The probe delays the announcement by about 300 ms. Probes are rate-limited, so with hundreds of addresses at once the
 * delay is up to a second per 160 addresses. The other nodes wait at least 4 s for the announcement before they treat
 * the holder as failed.
 */
export function trackIdleTime({ state, placement, now }: ElectionContext): void {
  if (lacksAllEndpoints(placement)) {
    state.idleSinceMs ??= now;
    return;
  }
  if (state.idleSinceMs !== undefined && now - state.idleSinceMs >= TIMES.probeAfterIdleMs) state.idleEndedMs = now;
  state.idleSinceMs = undefined;
}

/** Whether the address has no candidates, and this node is excluded for lack of an endpoint. */
export function lacksAllEndpoints({ candidates, eligibility }: Placement): boolean {
  return candidates.size === 0 && lacksEndpoint(eligibility.exclusion);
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
  const firstProbeDelayMs =
    state.record === undefined ? TIMES.newAddressProbeDelayMs : TIMES.withdrawnAddressProbeDelayMs;
  state.foreignHostCheck ??= { id: 0, lastProbedMs: undefined, dueMs: context.now + firstProbeDelayMs };
  if (state.task.kind === "write" || !isDueElseWake(context, state.foreignHostCheck.dueMs)) return;
  state.lastRequestId += 1;
  state.foreignHostCheck = {
    id: state.lastRequestId,
    lastProbedMs: state.foreignHostCheck.lastProbedMs,
    dueMs: context.now + TIMES.probeTimeoutMs,
  };
  context.effects.push({ type: "probe", id: state.lastRequestId, address: state.address, interface: iface.interface });
}

/** Stores the result and schedules the next probe. Returns false if the result belongs to a different probe. */
export function handlePeriodicCheckResult(
  context: ElectionContext,
  { id, sent, replies }: Extract<Input, { type: "probed" }>,
): boolean {
  const { state, now } = context;
  if (state.foreignHostCheck === undefined || state.foreignHostCheck.id !== id) return false;
  // A MAC is foreign if it belongs to no node and is not that of the last recorded holder.
  const mac = replies.find((replyMac) => !context.view.macOwners.has(replyMac) && replyMac !== state.record?.mac);
  if (sent) state.foreignHost = mac === undefined ? undefined : { mac, sinceMs: now };
  // Probe again in 2 s if the probe could not be sent, or in 60 s if a foreign host replied.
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

/**
 * A foreign host announced the address. That may be a mistake or forged, so it only brings the next probe forward. Does
 * nothing while a probe is in flight or a foreign host is already known.
 */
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
