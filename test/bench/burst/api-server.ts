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
import { berthNamespace, manifestPath } from "../../e2e/berth.ts";
import { manifest, pool } from "../../e2e/manifests.ts";
import { controlPlanePrograms } from "../../lab/cluster/control-plane.ts";
import { createCredentials } from "../../lab/cluster/credentials.ts";
import { eventually, runOrThrow, waitFor } from "../../lab/host/run.ts";
import type { ClusterPaths } from "../../lab/paths.ts";
import { defaultOptions, outsideLink, planLab } from "../../lab/plan.ts";
import { cpuSeconds, killedWithParent, stopProcess } from "../processes.ts";

const POOL = pool("bench", ["10.128.0.0/16"]);

/** Logs each request of the controller's account when it is received (Kubernetes documentation, "Auditing"). */
const AUDIT_POLICY = {
  apiVersion: "audit.k8s.io/v1",
  kind: "Policy",
  omitStages: ["ResponseStarted", "ResponseComplete", "Panic"],
  rules: [
    { level: "Metadata", users: [`system:serviceaccount:${berthNamespace}:berth-controller`] },
    { level: "None" },
  ],
};

const CRD_SETTLE_MS = 3_000;
/** The CPU time per second that etcd and the API server use when idle. */
const IDLE_S = 0.25;

const plan = planLab(defaultOptions);

/** Adds the addresses used in certificates and flags to the loopback interface of this process's network namespace. */
export async function prepareNamespace(): Promise<void> {
  const addresses = [plan.controlPlane.ipv4, plan.controlPlane.ipv6, outsideLink.controlPlane];
  await runOrThrow(["ip", "link", "set", "lo", "up"]);
  for (const address of addresses) await runOrThrow(["ip", "addr", "add", address, "dev", "lo"]);
}

export class ApiServer {
  readonly #cluster: string;
  readonly #directory: string;
  readonly #paths: ClusterPaths;
  /** By program name, in the order in which they started. */
  readonly #children = new Map<string, ChildProcess>();

  private constructor(cluster: string) {
    this.#cluster = cluster;
    this.#directory = mkdtempSync(join(tmpdir(), "berth-bench-"));
    // The controller does not run as root and must read its kubeconfig here. The keys are in a separate directory.
    chmodSync(this.#directory, 0o755);
    this.#paths = {
      pkiDir: join(this.#directory, "pki"),
      dataDir: join(this.#directory, "data"),
      kubeconfigPath: join(this.#directory, "admin.kubeconfig"),
    };
  }

  /**
   * `cluster` is the lab's Kubernetes binary. Call `prepareNamespace` once first. Auditing slows the server down.
   * `slowdown` lengthens the request timeout, a quarter of which a request may spend queued, for clients with slow
   * clocks.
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
    return this.#paths.kubeconfigPath;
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
    await stopProcess(child);
    this.#spawn("kube-apiserver", child.spawnargs);
    await this.#waitUntilReady();
  }

  async kubectl(args: readonly string[], input?: string): Promise<string> {
    const argv = [this.#cluster, "kubectl", `--kubeconfig=${this.adminKubeconfig}`, ...args];
    return runOrThrow(argv, { timeoutMs: 60_000, ...(input === undefined ? {} : { input }) });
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
    const metadata = { name: speakerLeaseName("n1"), namespace: berthNamespace, labels, annotations };
    const lease = { apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata, spec: { holderIdentity: instance } };
    const node = { apiVersion: "v1", kind: "Node", metadata: { name: "n1" } };
    await this.kubectl(["apply", "--server-side", "-f", "-"], manifest(node, lease));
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
    for (const child of [...this.#children.values()].reverse()) await stopProcess(child);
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
    mkdirSync(this.#paths.dataDir);
    await createCredentials(plan, this.#paths);
    for (const { name, argv } of controlPlanePrograms(plan, this.#cluster, this.#paths).first)
      this.#spawn(name, killedWithParent(name === "kube-apiserver" ? [...argv, ...serverFlags] : argv));
    await this.#waitUntilReady();
    await this.kubectl(["apply", "--server-side", "-f", manifestPath]);
    await this.kubectl(["wait", "--for=condition=Established", "crd", "--all", "--timeout=60s"]);
    const createPool = () => this.kubectl(["apply", "--server-side", "-f", "-"], JSON.stringify(POOL));
    await eventually("the pool", createPool, { timeoutMs: 60_000 });
    await this.#writeKubeconfig("berth-controller", this.controllerKubeconfig);
    await this.#writeKubeconfig("berth-speaker", this.speakerKubeconfig);
    await this.#waitUntilIdle();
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
      throw new Error(`the API server failed to start: ${this.#logTail()}`, { cause: thrown });
    });
  }

  /**
   * Waits out the start-up effects that a running cluster does not have. For two seconds after a CRD is established,
   * every creation of its objects sleeps for two seconds, and the API server stays busy with its schemas for some
   * seconds more.
   */
  async #waitUntilIdle(): Promise<void> {
    await sleep(CRD_SETTLE_MS);
    const idle = async (): Promise<true | undefined> => {
      const used = (): number => this.cpuSeconds("etcd") + this.cpuSeconds("kube-apiserver");
      const before = used();
      await sleep(1_000);
      return used() - before < IDLE_S ? true : undefined;
    };
    await waitFor("the API server to become idle", idle, { timeoutMs: 60_000 });
  }

  async #writeKubeconfig(account: string, path: string): Promise<void> {
    const token = await this.kubectl(["-n", berthNamespace, "create", "token", account, "--duration=2h"]);
    const admin = JSON.parse(readFileSync(this.adminKubeconfig, "utf8"));
    const user = admin.users[0].name;
    const config = { ...admin, users: [{ name: user, user: { token: token.trim() } }] };
    writeFileSync(path, JSON.stringify(config), { mode: 0o644 });
  }

  #logTail(): string {
    return readFileSync(join(this.#directory, "kube-apiserver.log"), "utf8").slice(-2_000);
  }
}
