/** The cluster of the two demos without the lab. Its programs and files last only as long as this process. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { build } from "esbuild";
import { bundleOptions } from "../../scripts/image/bundle.ts";
import { root } from "../../scripts/image/names.ts";
import { killedWithParent } from "../bench/processes.ts";
import { berthNamespace } from "../e2e/berth.ts";
import { example, namespace, service } from "../e2e/manifests.ts";
import { BareCluster, type BareClusterOptions, STARTUP } from "../lab/cluster/bare-cluster.ts";
import { inNamespace, waitFor } from "../lab/host/run.ts";
import { Spawned } from "../lab/network/spawned.ts";
import { cacheDir } from "../lab/paths.ts";
import { defaultOptions, planLab } from "../lab/plan.ts";
import { heading, log, show } from "./common.ts";

export const plan = planLab({ ...defaultOptions, clients: 1 });
const logDir = join(cacheDir(), "demo-logs");

/** Bundles the programs as the image does, which makes them start much faster. The addons stay in the clone. */
async function bundlePrograms(directory: string): Promise<void> {
  const programs = {
    controller: "controller/main.ts",
    speaker: "speaker/main.ts",
    "frame-worker": "speaker/layer2/worker/frame-worker.ts",
  };
  await build(bundleOptions(programs, directory, ["koffi", "raw-socket"]));
  symlinkSync(join(root, "node_modules"), join(directory, "node_modules"));
}

export class SmallCluster {
  readonly api: BareCluster;
  readonly #directory: string;
  readonly #namespace: string | undefined;
  readonly #daemons: Spawned[] = [];

  constructor(options: Omit<BareClusterOptions, "plan" | "directory">) {
    mkdirSync(logDir, { recursive: true });
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
      process.on(signal, () => process.exit(128 + constants.signals[signal]));
    const directory = mkdtempSync(join(tmpdir(), "berth-demo-"));
    process.on("exit", () => {
      for (const daemon of this.#daemons) daemon.signal("SIGKILL");
      rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
    });
    this.api = new BareCluster({ ...options, plan, directory });
    this.#directory = directory;
    this.#namespace = options.namespace;
  }

  /** Starts a program, by default beside the API server. If it exits, the demo fails with the end of its log. */
  startDaemon(name: string, argv: readonly string[], netns = this.#namespace): void {
    const logPath = join(logDir, `${name}.log`);
    // In its own session, the program does not receive Ctrl-C, which would look like a crash.
    const logged = ["setsid", "env", "NO_PROXY=*", "sh", "-c", 'exec "$@" >"$0" 2>&1', logPath, ...argv];
    const daemon = new Spawned(killedWithParent(netns === undefined ? logged : inNamespace(netns, logged)));
    this.#daemons.push(daemon);
    void daemon.wait().then(() => {
      const output = daemon.stderr || readFileSync(logPath, "utf8").slice(-1000);
      console.error(`error: ${name} exited:\n${output}`);
      process.exit(1);
    });
  }

  berthCommand(program: "controller" | "speaker", flags: readonly string[]): string[] {
    return [process.execPath, join(this.#directory, `${program}.js`), this.api.kubeconfigFlag, ...flags];
  }

  /** Starts the control plane and the controller, with a pool, the Service "hello" and these objects. */
  async start(objects: readonly object[], controllerFlags: readonly string[] = []): Promise<void> {
    log(`starting etcd and the API server; logs are in ${logDir}`);
    await Promise.all([this.api.start((name, argv) => this.startDaemon(name, argv)), bundlePrograms(this.#directory)]);
    log("applying examples/first-pool.yaml with the demo's subnets, and a Service");
    const hello = service("hello", { ports: [80] });
    await this.api.apply([namespace(berthNamespace), ...example("first-pool"), hello, ...objects]);
    log("starting Berth's controller");
    this.startDaemon("controller", this.berthCommand("controller", controllerFlags));
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return this.api.kubectl(args);
  }

  /** Waits for the Service's address, shows the Service and returns the address. */
  async showService(): Promise<string> {
    const read = async () =>
      (await this.kubectl("get", "svc", "hello", "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}")) || undefined;
    const address = await waitFor("the Service's address", read, STARTUP);
    heading("A Service of type LoadBalancer gets its address");
    await show(this, "get", "svc", "hello");
    return address;
  }
}
