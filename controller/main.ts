/**
 * The controller's entry point: parses the flags, starts the components and releases the leader's Lease on shutdown.
 */
import { randomUUID } from "node:crypto";
import { createKubeApi } from "../lib/kube/client.ts";
import { loadKubeConfig } from "../lib/kube/kubeconfig.ts";
import { createLogLevelHandler } from "../lib/kube/log-level.ts";
import { setUserTimeout } from "../lib/kube/user-timeout.ts";
import { instanceId } from "../lib/model/speaker-lease.ts";
import { startHealthServer } from "../lib/program/health.ts";
import { onShutdown } from "../lib/program/shutdown.ts";
import { type StartupSteps, startProgram } from "../lib/program/startup.ts";
import { systemClock } from "../lib/runtime/clock.ts";
import { BerthError } from "../lib/runtime/errors.ts";
import { createLogger, type ProgramLogger } from "../lib/runtime/log.ts";
import { systemRandom } from "../lib/runtime/random.ts";
import { App } from "./app.ts";
import { type ControllerFlags, readControllerFlags } from "./flags.ts";
import { controllerPreflight } from "./preflight.ts";

const flags = readControllerFlags(process.argv);
const log = createLogger({ name: "berth-controller", level: flags.logLevel });
start(flags, log).catch((thrown) => {
  log.error({ error: BerthError.from(thrown) }, "Failed to start controller");
  process.exit(1);
});

async function start(options: ControllerFlags, log: ProgramLogger): Promise<void> {
  const config = loadKubeConfig(options.kubeconfig);
  const api = createKubeApi({ config, userAgent: "berth-controller", onConnect: setUserTimeout });
  const { namespace, podName, classLess, concurrency } = options;
  const identity = instanceId(options.podUid, randomUUID());
  const app = new App({
    api,
    clock: systemClock,
    random: systemRandom,
    log,
    namespace,
    identity,
    podName,
    classLess,
    probeFreeAddresses: options.probeFreeAddresses,
    concurrency,
    leaseSeconds: options.leaseSeconds,
    onLogLevel: createLogLevelHandler(log, options.nodeName),
    // The web UI's code is loaded only if it is enabled.
    startWebUi: options.ui ? (await import("./web-ui/server.ts")).startWebUi : undefined,
  });
  const health = {
    port: options.healthPort,
    host: options.healthHost,
    readinessProblem: () => app.notReady(),
    livenessProblem: () => undefined,
    log,
  };
  onShutdown(() => app.stop(), log);
  const steps: StartupSteps = {
    preflight: () => controllerPreflight(api, namespace),
    /** Starts the watches and joins the leader election. */
    startWork: () => app.start(),
    notReady: health.readinessProblem,
    listen: async () => void (await startHealthServer(health)),
  };
  // `startupSocket` names the Unix socket on which the program answers its Kubernetes startup probe.
  await startProgram(options.startupSocket, steps, log);
}
