/**
 * The startup sequence of the controller and the speaker. In a rolling update, the new pod starts while the old pod
 * still runs. The startup probe passes only after the last step, so a pod that cannot work never replaces one that
 * does.
 */
import { BerthError } from "../runtime/errors.ts";
import type { Logger } from "../runtime/log.ts";
import { type Scheduler, systemScheduler } from "../runtime/scheduler.ts";
import { serveStartupSocket } from "./startup-socket.ts";

export interface StartupSteps {
  /**
   * Returns the problems that would stop the program from working, without side effects. Repeated until there are none.
   */
  preflight(): Promise<readonly string[]>;
  /**
   * Starts the program's real work: its watches, and competing for its Lease. From here on, the old pod may hand its
   * work over to this process.
   */
  startWork(): void;
  /** Returns why the program could not take over the old pod's work now, or undefined if it could. */
  notReady(): string | undefined;
  /**
   * Opens the TCP ports. This comes last because the old and the new pod can share a port (SO_REUSEPORT). A broken new
   * pod would receive some of the probes meant for the healthy old pod, and fail them.
   */
  listen(): Promise<void>;
}

const PREFLIGHT_RETRY_MS = 2_000;
const POLL_MS = 250;
/**
 * The program must stay ready this long before the startup probe passes, which catches a crash soon after the start.
 * minReadySeconds would do the same, but if another rolling update begins within seconds, Kubernetes loses track of
 * that waiting period and leaves the old pod running.
 */
const STABLE_MS = 5_000;

/**
 * Runs the steps, and reports their progress to the startup probe on the socket `socketName`. That name is "" if the
 * manifest has no startup probe. The checks are then skipped, and the ports are opened before `startWork`.
 */
export async function startProgram(socketName: string, steps: StartupSteps, log: Logger): Promise<void> {
  if (socketName === "") {
    await steps.listen();
    steps.startWork();
    return;
  }
  const startup = new Startup(steps, log, systemScheduler);
  await serveStartupSocket(socketName, () => startup.problem);
  await startup.run();
}

export class Startup {
  /** Why the startup probe fails. Once the program has started, this stays undefined. */
  problem: string | undefined = "waiting for the API server to respond to the startup checks";
  readonly #steps: StartupSteps;
  readonly #log: Logger;
  readonly #scheduler: Scheduler;

  constructor(steps: StartupSteps, log: Logger, scheduler: Scheduler) {
    this.#steps = steps;
    this.#log = log;
    this.#scheduler = scheduler;
  }

  /** Waits for as long as there is a problem. Rejects when a port cannot be opened. */
  async run(): Promise<void> {
    await this.#passPreflight();
    this.#steps.startWork();
    await this.#stayReady();
    await this.#steps.listen();
    this.problem = undefined;
    this.#log.info({}, "Startup checks passed");
  }

  async #passPreflight(): Promise<void> {
    for (;;) {
      const problems = await this.#steps
        .preflight()
        .catch((thrown) => [`a request to the API server failed: ${BerthError.from(thrown).message}`]);
      if (problems.length === 0) return;
      const reason = problems.join("; ");
      if (reason !== this.problem) this.#log.error({ reason }, "Startup checks failed, retrying");
      this.problem = reason;
      await this.#sleep(PREFLIGHT_RETRY_MS);
    }
  }

  async #stayReady(): Promise<void> {
    let readyMs = 0;
    while (readyMs < STABLE_MS) {
      await this.#sleep(POLL_MS);
      const reason = this.#steps.notReady();
      readyMs = reason === undefined ? readyMs + POLL_MS : 0;
      this.problem = reason ?? `the process has been ready for less than ${STABLE_MS / 1_000} s`;
    }
  }

  #sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.#scheduler.after(delayMs, resolve));
  }
}
