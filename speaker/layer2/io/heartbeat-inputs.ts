import { assertNever } from "../../../lib/runtime/errors.ts";
import type { HeartbeatEvent } from "../../lease/heartbeat-types.ts";
import type { SpeakerInput } from "../node/state.ts";

/** Translates a heartbeat event into inputs for the main loop. */
export function heartbeatEventToInputs(event: HeartbeatEvent): readonly SpeakerInput[] {
  switch (event.type) {
    case "acting":
      return [{ type: "own-lease", phase: "acting", adopted: event.adopt !== "" }];
    case "lost":
      return [{ type: "own-lease", phase: "lost", adopted: false }];
    case "api-responded":
      return [{ type: "api", up: true }];
    case "api-unresponsive":
    case "api-unavailable":
      return [
        { type: "api", up: false },
        { type: "lease", input: { type: "watch-outage" } },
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
