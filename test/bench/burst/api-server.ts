/**
 * Runs a real, empty API server in this process's network namespace: the lab's etcd and kube-apiserver with the lab's
 * flags, and Berth's manifest applied. There is no controller manager, scheduler or node.
 */
import { type ChildProcess, spawn } from "node:child_process";
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  COMPONENT_LABEL,
  FOREIGN_HOSTS_ANNOTATION,
  FOREIGN_HOSTS_MAX,
  INTERFACES_ANNOTATION,
  SPEAKER_COMPONENT,
  speakerLeaseName,
} from "../../../lib/model/speaker-lease.ts";
import { root } from "../../../scripts/image/names.ts";
import { controlPlanePrograms } from "../../lab/cluster/control-plane.ts";
import { createCredentials } from "../../lab/cluster/credentials.ts";
import { runOrThrow, waitFor } from "../../lab/host/run.ts";
import type { ClusterPaths } from "../../lab/paths.ts";
import { defaultOptions, outsideLink, planLab } from "../../lab/plan.ts";
import { cpuSeconds } from "../cpu-time.ts";

const NAMESPACE = "berth-system";
const POOL = {
  apiVersion: "berth.dev/v1alpha1",
  kind: "IPPool",
  metadata: { name: "bench" },
  spec: { addresses: ["10.128.0.0/16"] },
};

/** Logs each request of the controller's account when it is received (Kubernetes documentation, "Auditing"). */
const AUDIT_POLICY = {
  apiVersion: "audit.k8s.io/v1",
  kind: "Policy",
  omitStages: ["ResponseStarted", "ResponseComplete", "Panic"],
  rules: [{ level: "Metadata", users: [`system:serviceaccount:${NAMESPACE}:berth-controller`] }, { level: "None" }],
};

const CRD_REST_MS = 3_000;
/** The CPU time per second that etcd and the API server use when idle. */
const IDLE_S = 0.25;

const plan = planLab(defaultOptions);

/** Wraps a command so that it is killed when its parent exits for any reason. */
export function killedWithParent(argv: readonly string[]): string[] {
  return ["setpriv", "--pdeathsig", "KILL", ...argv];
}

/** Adds the addresses used in certificates and flags to the loopback interface of this process's network namespace. */
export async function prepareNamespace(): Promise<void> {
  const addresses = [plan.controlPlane.ipv4, plan.controlPlane.ipv6, outsideLink.controlPlane];
  await runOrThrow(["ip", "link", "set", "lo", "up"]);
  for (const address of addresses) await runOrThrow(["ip", "addr", "add", address, "dev", "lo"]);
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = new Promise((resolve) => child.once("exit", resolve));
  child.kill("SIGKILL");
  await exited;
}

export class ApiServer {
  readonly #cluster: string;
  readonly #directory: string;
  readonly #places: ClusterPaths;
  /** By program name, in the order in which they started. */
  readonly #children = new Map<string, ChildProcess>();

  private constructor(cluster: string) {
    this.#cluster = cluster;
    this.#directory = mkdtempSync(join(tmpdir(), "berth-bench-"));
    // The controller does not run as root and must read its kubeconfig here. The keys are in a separate directory.
    chmodSync(this.#directory, 0o755);
    this.#places = {
      pkiDir: join(this.#directory, "pki"),
      dataDir: join(this.#directory, "data"),
      kubeconfigPath: join(this.#directory, "admin.kubeconfig"),
    };
  }

  /**
   * `cluster` is the lab's Kubernetes binary. Call `prepareNamespace` once first. Auditing slows the server down.
   * `slowdown` lengthens the request timeout, a quarter of which a request may spend queued, for clients with slow clocks.
   */
  static async start(cluster: string, { isAudited = false, slowdown = 1 } = {}): Promise<ApiServer> {
    const server = new ApiServer(cluster);
    try {
      await server.#start([`--request-timeout=${slowdown}m`, ...(isAudited ? server.#auditFlags() : [])]);
      return server;
    } catch (thrown) {
      await server.stop();
      throw thrown;
    }
  }

  /** The administrator is exempt from the API server's flow control. */
  get adminKubeconfig(): string {
    return this.#places.kubeconfigPath;
  }

  /** Has the permissions that deploy/berth.yaml gives the controller, and is world-readable. */
  get controllerKubeconfig(): string {
    return join(this.#directory, "controller.kubeconfig");
  }

  /** Has the speaker's permissions. */
  get speakerKubeconfig(): string {
    return join(this.#directory, "speaker.kubeconfig");
  }

  /** The CPU time of the program's current process. */
  cpuSeconds(program: "etcd" | "kube-apiserver"): number {
    return cpuSeconds(this.#children.get(program)?.pid ?? 0);
  }

  /** Kills kube-apiserver, starts it again at once, and waits until it is ready. etcd keeps running. */
  async restart(): Promise<void> {
    const child = this.#children.get("kube-apiserver");
    if (child === undefined) throw new Error("the API server is not running");
    await kill(child);
    this.#spawn("kube-apiserver", child.spawnargs);
    await this.#waitUntilReady();
  }

  async kubectl(args: readonly string[], input?: string): Promise<string> {
    const argv = [this.#cluster, "kubectl", `--kubeconfig=${this.adminKubeconfig}`, ...args];
    return runOrThrow(argv, { timeoutMs: 60_000, ...(input === undefined ? {} : { input }) });
  }

  /** Returns the command of the controller's container in the manifest. */
  async controllerCommand(): Promise<readonly string[]> {
    const path = "-ojsonpath={.spec.template.spec.containers[0].command}";
    return JSON.parse(await this.kubectl(["-n", NAMESPACE, "get", "deployment", "berth-controller", path]));
  }

  /**
   * Simulates a speaker that reports as many foreign hosts as a Lease can list, spread over the first 1,024 addresses
   * of the pool.
   */
  async reportForeignHosts(): Promise<void> {
    const macs = Object.fromEntries(
      Array.from({ length: FOREIGN_HOSTS_MAX }, (_, at) => {
        return [`10.128.${at >> 6}.${(at & 63) * 4 + 2}`, `02:aa:00:00:00:${at.toString(16).padStart(2, "0")}`];
      }),
    );
    const instance = "bench/1";
    const eth0 = { name: "eth0", mac: "02:00:00:00:00:01", subnets: ["10.128.0.0/16"], carrier: true };
    const annotations = {
      [INTERFACES_ANNOTATION]: JSON.stringify([eth0]),
      [FOREIGN_HOSTS_ANNOTATION]: JSON.stringify({ instance, macs }),
    };
    const labels = { [COMPONENT_LABEL]: SPEAKER_COMPONENT };
    const metadata = { name: speakerLeaseName("n1"), namespace: NAMESPACE, labels, annotations };
    const lease = { apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata, spec: { holderIdentity: instance } };
    const node = { apiVersion: "v1", kind: "Node", metadata: { name: "n1" } };
    const list = { apiVersion: "v1", kind: "List", items: [node, lease] };
    await this.kubectl(["apply", "--server-side", "-f", "-"], JSON.stringify(list));
  }

  metrics(): Promise<string> {
    return this.kubectl(["get", "--raw", "/metrics"]);
  }

  /** Returns the audit log of the controller's requests so far. Empty unless auditing is on. */
  audit(): readonly string[] {
    const path = this.#auditLog;
    return existsSync(path) ? readFileSync(path, "utf8").trimEnd().split("\n") : [];
  }

  async stop(): Promise<void> {
    for (const child of [...this.#children.values()].reverse()) await kill(child);
    rmSync(this.#directory, { recursive: true, force: true });
  }

  get #auditLog(): string {
    return join(this.#directory, "audit.log");
  }

  #auditFlags(): readonly string[] {
    const policy = join(this.#directory, "audit.json");
    writeFileSync(policy, JSON.stringify(AUDIT_POLICY));
    return [`--audit-policy-file=${policy}`, `--audit-log-path=${this.#auditLog}`];
  }

  async #start(serverFlags: readonly string[]): Promise<void> {
    mkdirSync(this.#places.dataDir);
    await createCredentials(plan, this.#places);
    for (const { name, argv } of controlPlanePrograms(plan, this.#cluster, this.#places).first)
      this.#spawn(name, killedWithParent(name === "kube-apiserver" ? [...argv, ...serverFlags] : argv));
    await this.#waitUntilReady();
    await this.kubectl(["apply", "--server-side", "-f", join(root, "deploy/berth.yaml")]);
    await this.kubectl(["wait", "--for=condition=Established", "crd", "--all", "--timeout=60s"]);
    const pool = async (): Promise<true> => {
      await this.kubectl(["apply", "--server-side", "-f", "-"], JSON.stringify(POOL));
      return true;
    };
    await waitFor("the pool", pool, { timeoutMs: 60_000 });
    await this.#writeKubeconfig("berth-controller", this.controllerKubeconfig);
    await this.#writeKubeconfig("berth-speaker", this.speakerKubeconfig);
    await this.#rest();
  }

  #spawn(name: string, [command = "", ...args]: readonly string[]): void {
    const log = openSync(join(this.#directory, `${name}.log`), "a");
    this.#children.set(name, spawn(command, args, { stdio: ["ignore", log, log] }));
    closeSync(log);
  }

  async #waitUntilReady(): Promise<void> {
    const ready = async (): Promise<true> => {
      await this.kubectl(["get", "--raw", "/readyz"]);
      await this.kubectl(["get", "namespace", "default"]);
      return true;
    };
    await waitFor("the API server", ready, { timeoutMs: 120_000 }).catch((thrown) => {
      throw new Error(`the API server failed to start: ${this.#lastWords()}`, { cause: thrown });
    });
  }

  /**
   * Waits out the start-up effects that a running cluster does not have. For two seconds after a CRD is established,
   * every creation of its objects sleeps for two seconds, and the API server stays busy with its schemas for some
   * seconds more.
   */
  async #rest(): Promise<void> {
    await sleep(CRD_REST_MS);
    const idle = async (): Promise<true | undefined> => {
      const used = (): number => this.cpuSeconds("etcd") + this.cpuSeconds("kube-apiserver");
      const before = used();
      await sleep(1_000);
      return used() - before < IDLE_S ? true : undefined;
    };
    await waitFor("the API server to become idle", idle, { timeoutMs: 60_000 });
  }

  async #writeKubeconfig(account: string, path: string): Promise<void> {
    const token = await this.kubectl(["-n", NAMESPACE, "create", "token", account, "--duration=2h"]);
    const admin = JSON.parse(readFileSync(this.adminKubeconfig, "utf8"));
    const user = admin.users[0].name;
    const config = { ...admin, users: [{ name: user, user: { token: token.trim() } }] };
    writeFileSync(path, JSON.stringify(config), { mode: 0o644 });
  }

  #lastWords(): string {
    return readFileSync(join(this.#directory, "kube-apiserver.log"), "utf8").slice(-2_000);
  }
}
