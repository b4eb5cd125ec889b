/** Handles SIGTERM and SIGINT. */
import { BerthError } from "../runtime/errors.ts";
import type { Logger } from "../runtime/log.ts";

type ShutdownSignal = "SIGTERM" | "SIGINT";

/** The part of `process` that is used here. Tests supply a fake. */
interface ProcessLike {
  on(signal: ShutdownSignal, listener: (signal: ShutdownSignal) => void): unknown;
  exit(code: number): void;
}

/**
 * Runs the handler on the first SIGTERM or SIGINT, then exits with 0, or with 1 if the handler failed. The handler must
 * limit its own duration, because the kubelet kills the process after terminationGracePeriodSeconds. A second signal
 * exits immediately.
 *
 * Call it before acquiring any Lease. An earlier signal simply ends the process, unless that is PID 1 (pid_namespaces(7)).
 * No handler can be installed early enough to cover Node's own start, so the pods set shareProcessNamespace.
 */
export function onShutdown(
  handler: (signal: ShutdownSignal) => Promise<void>,
  log: Logger,
  target: ProcessLike = process,
): void {
  let isShuttingDown = false;
  const onSignal = (signal: ShutdownSignal): void => {
    if (isShuttingDown) {
      log.warn({ signal }, "Received second signal, exiting immediately");
      target.exit(1);
      return;
    }
    isShuttingDown = true;
    log.info({ signal }, "Shutting down");
    runHandler(handler, signal).then(
      () => {
        log.info({ signal }, "Shutdown complete");
        target.exit(0);
      },
      (thrown) => {
        log.error({ signal, error: BerthError.from(thrown) }, "Shutdown failed");
        target.exit(1);
      },
    );
  };
  target.on("SIGTERM", onSignal);
  target.on("SIGINT", onSignal);
}

/** Turns a synchronous exception from the handler into a rejection, so that it does not crash the process. */
async function runHandler(handler: (signal: ShutdownSignal) => Promise<void>, signal: ShutdownSignal): Promise<void> {
  await handler(signal);
}
