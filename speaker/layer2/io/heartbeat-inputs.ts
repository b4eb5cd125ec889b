import { assertNever } from "../../../lib/runtime/errors.ts";
import type { HeartbeatEffect } from "../../lease/heartbeat-types.ts";
import type { SpeakerInput } from "../node/state.ts";

/**
 * Translates an event from the heartbeat (the state machine that acquires and renews this node's Lease) into inputs for
 * the main loop of the speaker, Berth's per-node process. The less obvious events:
 * - "acting": the Lease now names this process, so it may announce addresses. `adopt` is the ID of the previous process
 *   if this one inherits its addresses, and otherwise "".
 * - "lost": another process has taken the Lease.
 * - "pulse-lost": a Lease request got no response from the API server.
 * - "leaving": the Lease now tells other nodes that this process is shutting down.
 * - "queued": in a rolling update, this is the new process, and it is waiting for the Lease.
 * - "handed-over": this is the old process, and it has passed the Lease to the new one.
 * - "successor-acting": this is the old process, and it has seen the new one renew the Lease.
 * - "rollback": etcd was restored from a backup.
 * - "ended": this process has given up the Lease or stopped waiting for it, so the heartbeat has stopped.
 *
 * Some events also require the watches to be restarted, which is left to the caller.
 */
export function heartbeatEventToInputs(event: Exclude<HeartbeatEffect, { type: "request" }>): readonly SpeakerInput[] {
  switch (event.type) {
    case "acting":
      return [{ type: "own-lease", phase: "acting", adopted: event.adopt !== "" }];
    case "lost":
      return [{ type: "own-lease", phase: "lost", adopted: false }];
    case "api-responded":
      return [{ type: "api", up: true }];
    case "pulse-lost":
      return [
        { type: "api", up: false },
        { type: "lease", input: { type: "pulse-lost" } },
      ];
    case "renewed":
      return [{ type: "lease", input: { type: "renewed", resourceVersion: event.resourceVersion } }];
    case "handed-over":
      return [{ type: "lease-event", event: "lease-transferred" }];
    case "leaving":
    case "successor-acting":
    case "ended":
      return [{ type: "lease-event", event: event.type }];
    case "queued":
    case "rollback":
      return [];
    default:
      return assertNever(event);
  }
}
