/**
 * Serves /metrics on a host port that another program may already use (for example MetalLB's speaker in FRR mode).
 * Announcing addresses does not depend on the port. So if it is taken, the speaker carries on, reports the problem in
 * its log and in an event on its pod, and retries.
 */
import type { KubeApi } from "../../lib/kube/api.ts";
import { buildEvent } from "../../lib/model/event.ts";
import { type HealthOptions, type HealthServer, startHealthServer } from "../../lib/program/health.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { type Scheduler, systemScheduler } from "../../lib/runtime/scheduler.ts";
import { writeEvent } from "../write-event.ts";

const RETRY_MS = 60_000;
/** Kubernetes deletes events after an hour, so the warning is repeated a little sooner. */
const WARN_INTERVAL_MS = 50 * 60_000;

interface MetricsServerOptions extends HealthOptions {
  readonly api: Pick<KubeApi, "create">;
  readonly clock: Clock;
  /** If the name is empty, the speaker is not running in a pod and the problem is only logged. */
  readonly pod: { readonly namespace: string; readonly name: string; readonly uid: string };
  readonly scheduler?: Scheduler;
  readonly onListening?: (server: HealthServer) => void;
}

/** Tries to listen now, and then every minute until it succeeds. */
export function serveMetrics(options: MetricsServerOptions, lastWarnedMs = Number.NEGATIVE_INFINITY): void {
  const { clock, log, scheduler = systemScheduler, onListening } = options;
  startHealthServer(options).then(onListening, (thrown) => {
    const now = clock.monotonicMs();
    const isDue = now - lastWarnedMs >= WARN_INTERVAL_MS;
    if (isDue) {
      const note = `This speaker serves no metrics, but still announces its addresses: ${BerthError.from(thrown).message} (BERTH_HEALTH_PORT, or the Helm value speaker.metricsPort), or stop the process that uses this port`;
      log.warn({ port: options.port }, note);
      emitPortTakenEvent(options, note);
    }
    scheduler.after(RETRY_MS, () => serveMetrics(options, isDue ? now : lastWarnedMs));
  });
}

function emitPortTakenEvent({ api, clock, log, pod }: MetricsServerOptions, note: string): void {
  const { namespace, name, uid } = pod;
  if (name === "") return;
  const wallMs = clock.wallMs();
  const regarding = { kind: "Pod", apiVersion: "v1", namespace, name, uid };
  const content = { type: "Warning", reason: "MetricsPortTaken", action: "Listen", note } as const;
  const stamp = { wallMs, program: "speaker", instance: name } as const;
  const event = buildEvent(`${name}.${wallMs.toString(16)}`, { namespace, regarding }, content, stamp);
  void writeEvent({ api, log }, event);
}
