/** Sends an event to the API server. One that cannot be written is dropped, since the log has the same information. */
import type { KubeApi } from "../lib/kube/api.ts";
import { isTransient } from "../lib/kube/errors.ts";
import { apiPath } from "../lib/kube/path.ts";
import type { EventToWrite } from "../lib/model/event.ts";
import { BerthError } from "../lib/runtime/errors.ts";
import type { Logger } from "../lib/runtime/log.ts";

/**
 * Resolves with "unreachable" if the API server is unreachable or unavailable, and never rejects.
 * `logFields` are added to the log entry for a failure.
 */
export async function writeEvent(
  { api, log }: { readonly api: Pick<KubeApi, "create">; readonly log: Logger },
  { namespace, body }: EventToWrite,
  logFields: Readonly<Record<string, string>> = {},
): Promise<"done" | "unreachable"> {
  try {
    await api.create(apiPath("events.k8s.io/v1", "events", { namespace }), body);
  } catch (thrown) {
    const error = BerthError.from(thrown);
    log.debug({ ...logFields, error: error.message }, "Failed to write event");
    if (isTransient(error)) return "unreachable";
  }
  return "done";
}
