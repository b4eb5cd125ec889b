/**
 * The heartbeat's role transitions: how a process reacts to a new version of its node's Lease. Pure, like the rest of
 * the heartbeat state machine.
 */
import { compareResourceVersions, higherResourceVersion } from "../../lib/kube/resource-version.ts";
import { isRenewed, type SpeakerLease } from "../../lib/model/speaker-lease.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import type { HeartbeatEffect, HeartbeatState } from "./heartbeat-types.ts";

export interface Transition {
  readonly state: HeartbeatState;
  readonly effects: readonly HeartbeatEffect[];
}

/** Applies what a successful call implies, apart from the Lease that it returned. */
export function applyCallSuccess(state: HeartbeatState, call: string | undefined, lease: SpeakerLease): Transition {
  if (call === "release" || call === "unqueue")
    return { state: { ...state, role: { type: "ended" } }, effects: [{ type: "ended" }] };
  if (call === "queue")
    return { state: { ...state, queuedOnce: true }, effects: [{ type: "queued", behind: lease.instance }] };
  if (call === "renew" && lease.leaving && !state.leavingEmitted && lease.nextInstance === "") {
    return { state: { ...state, leavingEmitted: true }, effects: [{ type: "leaving" }] };
  }
  return { state, effects: [] };
}

/**
 * Stores a Lease that is newer than the known one, or that was read after etcd was restored from a backup, and updates
 * the role.
 */
export function applyLease(state: HeartbeatState, lease: SpeakerLease, rolledBack: boolean, now: number): Transition {
  const version = lease.meta.resourceVersion;
  const isOlder = !rolledBack && compareResourceVersions(version, state.lease?.meta.resourceVersion ?? "") === "lower";
  // The watch delivered a newer version while this response was in flight.
  if (isOlder) return { state, effects: [] };
  const wasRenewed = state.lease === undefined || isRenewed(state.lease, lease);
  const highestVersion = rolledBack ? version : higherResourceVersion(state.highestVersion, version);
  const seen: HeartbeatState = {
    ...state,
    lease,
    isLeaseKnown: true,
    highestVersion,
    lastRenewalSeenMs: wasRenewed ? now : state.lastRenewalSeenMs,
  };
  const nextInstanceSinceMs = lease.nextInstance === state.lease?.nextInstance ? state.nextInstanceSinceMs : now;
  return updateRole({ ...seen, nextInstanceSinceMs }, lease, rolledBack, now);
}

function updateRole(state: HeartbeatState, lease: SpeakerLease, rolledBack: boolean, now: number): Transition {
  const isOwn = lease.instance === state.instance;
  switch (state.role.type) {
    case "waiting":
      if (!isOwn) return { state, effects: [] };
      // Renew at once: the previous process is waiting to see a renewal, and the node info may differ.
      return {
        state: { ...state, role: { type: "acting" }, dueMs: now },
        effects: [{ type: "acting", adopt: lease.previousInstance }],
      };
    case "acting":
      // After an etcd restore the Lease names an earlier process of this node. That process is dead and has not taken
      // over.
      if (isOwn || lease.instance === "" || rolledBack) return { state, effects: [] };
      // Detect the hand-over from the Lease itself. The watch may deliver it before the response arrives, and the
      // response may be lost.
      if (lease.previousInstance === state.instance) {
        const to = lease.instance;
        const role = { type: "handed", to, atRenewTime: lease.renewTime } as const;
        return { state: { ...state, role, dueMs: now }, effects: [{ type: "handed-over", to }] };
      }
      return {
        state: { ...state, role: { type: "lost", by: lease.instance } },
        effects: [{ type: "lost", by: lease.instance }],
      };
    case "handed":
      if (lease.instance === state.role.to && lease.renewTime === state.role.atRenewTime) {
        return { state, effects: [] };
      }
      return {
        state: { ...state, role: { type: "ended" } },
        effects: [{ type: "successor-acting" }, { type: "ended" }],
      };
    case "lost":
    case "ended":
      return { state, effects: [] };
    default:
      return assertNever(state.role);
  }
}
