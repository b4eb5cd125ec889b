/**
 * Runs the controller as shipped: the program and Node.js from the built image, with the manifest's flags, user and
 * permissions.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { appDirectory, imageEnvironment, nativeRootFs, userId } from "../../../scripts/image/names.ts";
import { waitFor } from "../../lab/host/run.ts";
import { killedWithParent, monitorProcess, shippedNodeCommand, stopProcess } from "../processes.ts";
import type { ApiServer } from "./api-server.ts";
import { sumOfMetric } from "./plan.ts";

const METRICS = "http://127.0.0.1:7472/metrics";

export class MeasuredController {
  readonly #child: ChildProcess;
  readonly #readPid: () => number;

  private constructor(argv: readonly string[]) {
    const [command = "", ...args] = argv;
    this.#child = spawn(command, args, {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...imageEnvironment, PATH: process.env["PATH"], POD_NAME: "bench", POD_UID: crypto.randomUUID() },
    });
    this.#readPid = monitorProcess("the controller", this.#child);
  }

  static start(server: ApiServer, nodeFlags: readonly string[] = []): MeasuredController {
    const [node, program] = [shippedNodeCommand("controller"), join(nativeRootFs, appDirectory, "controller.js")];
    const id = String(userId);
    const user = ["--reuid", id, "--regid", id, "--clear-groups", "--bounding-set=-all", "--no-new-privs"];
    // Extra Node.js flags, for profiling.
    const extra = (process.env["BERTH_BENCH_NODE_FLAGS"] ?? "").split(" ").filter((flag) => flag !== "");
    extra.push(...nodeFlags);
    const argv = [...killedWithParent(user), ...node, ...extra, program, "--kubeconfig", server.controllerKubeconfig];
    return new MeasuredController(argv);
  }

  /** Throws with the controller's last output if it has exited. */
  get pid(): number {
    return this.#readPid();
  }

  /**
   * Waits until the controller is the leader, has reconciled this many Services, each with its address, and is idle.
   */
  async settled(services: number): Promise<void> {
    const settled = async (): Promise<true | undefined> => {
      if (this.pid === 0) return undefined;
      const metrics = await (await fetch(METRICS)).text();
      const leads = sumOfMetric(metrics, "berth_leader") === 1;
      const passes = sumOfMetric(metrics, "berth_service_passes_total", 'outcome="assigned"');
      const pools = sumOfMetric(metrics, "berth_reconcile_total");
      return leads && pools > 0 && passes >= services && sumOfMetric(metrics, "berth_queue_depth") === 0
        ? true
        : undefined;
    };
    await waitFor("the controller to become idle", settled, { timeoutMs: 120_000, everyMs: 20 });
  }

  /** Stops the controller gracefully, so that it releases its Lease. */
  stop(): Promise<void> {
    return stopProcess(this.#child, "SIGTERM");
  }
}
