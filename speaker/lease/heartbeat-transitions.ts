/**
 * How a speaker process (an "instance") changes its role when it sees a new version of its node's Lease. Part of the
 * heartbeat, the pure state machine that acquires and renews that Lease.
 *
 * The roles are:
 * - "waiting": this process does not have the Lease yet.
 * - "acting": the Lease names this process.
 * - "handed": this process has passed the Lease to the next process on this node.
 * - "lost": another process has taken the Lease.
 * - "ended": this process has finished with the Lease.
 *
 * In the Lease, `instance` is the process that holds it, `nextInstance` the one that waits for it, and
 * `previousInstance` the one that passed it on.
 */
import { compareResourceVersions, higherResourceVersion } from "../../lib/kube/resource-version.ts";
import { isRenewed, type SpeakerLease } from "../../lib/model/speaker-lease.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import type { HeartbeatEffect, HeartbeatState } from "./heartbeat-types.ts";

export interface Transition {
  readonly state: HeartbeatState;
  readonly effects: readonly HeartbeatEffect[];
}

/**
 * Updates the state after a successful API call, according to the type of call. The Lease in the response is stored
 * separately, by `applyLease`. A "queue" call registers this process as waiting for the Lease, and "unqueue" undoes
 * that. `lease.leaving` means that the speaker is shutting down.
 */
export function applyCallSuccess(state: HeartbeatState, callType: string | undefined, lease: SpeakerLease): Transition {
  if (callType === "release" || callType === "unqueue")
    return { state: { ...state, role: { type: "ended" } }, effects: [{ type: "ended" }] };
  if (callType === "queue")
    // `queuedOnce`: from now on, do not displace another waiting process. `behind` is the process that has the Lease.
    return { state: { ...state, queuedOnce: true }, effects: [{ type: "queued", behind: lease.instance }] };
  if (callType === "renew" && lease.leaving && !state.leavingEmitted && lease.nextInstance === "") {
    return { state: { ...state, leavingEmitted: true }, effects: [{ type: "leaving" }] };
  }
  return { state, effects: [] };
}

/**
 * Stores a Lease and updates the role. A Lease older than the known one is ignored, unless `rolledBack` says that etcd
 * was restored from a backup.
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
      // Renew at once: the previous process waits to see a renewal before it exits, and the node details in the Lease's
      // annotations may be out of date.
      return {
        state: { ...state, role: { type: "acting" }, dueMs: now },
        /** `adopt` names the process whose addresses this one inherits, or is "" if the Lease was not handed over. */
        effects: [{ type: "acting", adopt: lease.previousInstance }],
      };
    case "acting":
      // After an etcd restore the Lease may name an earlier process of this node. That process is dead, so this one
      // keeps acting.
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
