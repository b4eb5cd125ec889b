/**
 * Logs warnings and sends them as Kubernetes events, subject to a rate limit. An event that cannot be written is logged
 * and dropped, since the status conditions carry the same information.
 */

import { createHash } from "node:crypto";
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { asInteger, fields } from "../../lib/model/decode.ts";
import type { EventToWrite } from "../../lib/model/event.ts";
import { microTime, NOTE_MAX_BYTES, truncateToBytes } from "../../lib/model/text.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { eventsDropped } from "../metrics.ts";
import { admitEvent, initialEventLimiter } from "./limiter.ts";
import { type Warning, warningEvent } from "./warning.ts";

/** An object name can have 253 characters, including the hash that is appended. */
const MAX_NAME_PREFIX_LENGTH = 200;

interface WarningDeps {
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  /** Name of this pod: reportingInstance must not be empty. */
  readonly instance: string;
}

export function createWarningSender({ api, clock, log, instance }: WarningDeps): (warning: Warning) => void {
  let rateLimiter = initialEventLimiter;
  return (warning) => {
    const decision = admitEvent(rateLimiter, warning, clock.monotonicMs());
    rateLimiter = decision.limiter;
    const { kind, meta, reason, message } = warning;
    log.warn({ kind, namespace: meta.namespace, object: meta.name, reason }, truncateToBytes(message, NOTE_MAX_BYTES));
    if (!decision.admitted) {
      eventsDropped.inc({});
      return;
    }
    const [name, wallMs] = [eventName(warning), clock.wallMs()];
    createOrRepeatEvent(api, name, warningEvent(name, warning, wallMs, instance), wallMs).catch((thrown) => {
      log.warn({ error: BerthError.from(thrown), object: meta.name }, "Failed to write event");
    });
  };
}

/**
 * Creates the event. If this or another process has already created it, updates the event's `series` instead. The event
 * then keeps its age and count, and expires later.
 */
async function createOrRepeatEvent(api: KubeApi, name: string, event: EventToWrite, wallMs: number): Promise<void> {
  const { namespace, body } = event;
  try {
    await api.create(apiPath("events.k8s.io/v1", "events", { namespace }), body);
  } catch (thrown) {
    if (BerthError.from(thrown).code !== "conflict") throw thrown;
    const path = apiPath("events.k8s.io/v1", "events", { namespace, name });
    const count = asInteger(fields(fields(await api.get(path))["series"])["count"]) ?? 1;
    await api.patch(path, "merge", { series: { count: count + 1, lastObservedTime: microTime(wallMs) } });
  }
}

/** The same warning about the same object always gets the same name. */
function eventName({ meta, reason, message }: Warning): string {
  const text = JSON.stringify([meta.uid, reason, truncateToBytes(message, NOTE_MAX_BYTES)]);
  const hash = createHash("sha256").update(text).digest("hex");
  return `${meta.name.slice(0, MAX_NAME_PREFIX_LENGTH)}.${hash.slice(0, 16)}`;
}
