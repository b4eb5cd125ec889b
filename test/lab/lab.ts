import { existsSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BerthError } from "../../lib/runtime/errors.ts";
import { apiGet } from "./cluster/api-probe.ts";
import {
  type ContainerRef,
  freezeContainers,
  killAllContainers,
  killContainers,
  processesOf,
  thawContainers,
} from "./cluster/containers.ts";
import { keepBusy } from "./host/busy.ts";
import { cleanUp } from "./host/cleanup.ts";
import type { ProcessId } from "./host/processes.ts";
import {
  inLabCgroup,
  type ProgramSpec,
  programProcess,
  restartProgram,
  startProgram,
  stopProgram,
} from "./host/programs.ts";
import {
  eventually,
  inNamespace,
  type Output,
  type RunOptions,
  run,
  runOrThrow,
  waitFor,
  waitUntil,
} from "./host/run.ts";
import {
  changeFaults,
  type Fault,
  type FaultChange,
  lossFaults,
  partitionFaults,
  renderFaults,
} from "./network/faults.ts";
import { setCable } from "./network/network.ts";
import { remoteNamespace } from "./network/remote-segment.ts";
import { createSecondSegment, removeSecondSegment } from "./network/second-segment.ts";
import { Capture, ConnectClient, Spawned } from "./network/spawned.ts";
import { faultsPath, kubeconfigPath, kubectlPath, loadedPath, logDir } from "./paths.ts";
import {
  bridgeName,
  defaultOptions,
  hostsOf,
  type LabHost,
  type LabNode,
  type LabOptions,
  switchNamespace,
} from "./plan.ts";
import { importImage, killNodePrograms, restartNodePrograms, startState } from "./start.ts";
import { type LabState, ownershipOf, readState, withLock } from "./state.ts";
import type { LogProgress } from "./toolchain/toolchain.ts";

/**
 * In a real cluster, these exit when they cannot renew their Leases. The lab runs them without leader election, so after
 * an outage they would act on stale caches for minutes: Nodes become NotReady, and new Services get no endpoints.
 */
const LEADER_ELECTED_PROGRAMS = ["kube-controller-manager", "kube-scheduler"];

export interface ConnectOptions {
  /**
   * "http" (port 8080 of the backend) or "tcp" (9000): a connection per attempt; "stream": one TCP; "udp": one flow.
   */
  readonly mode?: "http" | "tcp" | "stream" | "udp";
  /** The time between attempts. Defaults to 10. */
  readonly everyMs?: number;
  /** The time limit of each attempt. Defaults to 1,000. */
  readonly timeoutMs?: number;
  readonly method?: "GET" | "POST";
  /** The Host header. Defaults to the target. */
  readonly host?: string;
  /** A process of a pod on the client's node. The client then runs in that pod's network namespace. */
  readonly pod?: ProcessId;
}

/**
 * A running lab. Methods that take a host name accept n1…, c1…, "cp" (the control plane), "switch" or "remote" (the
 * client in network/remote-segment.ts).
 */
export class Lab {
  readonly #state: LabState;
  #hasRestartedApiServer = false;
  readonly kubeconfigPath = kubeconfigPath;
  readonly kubectlPath = kubectlPath;
  readonly logDir = logDir;
  readonly waitFor = waitFor;
  readonly waitUntil = waitUntil;
  readonly eventually = eventually;

  constructor(state: LabState) {
    this.#state = state;
  }

  get nodes(): readonly LabNode[] {
    return this.#state.plan.nodes;
  }
  /** The nodes that run the control plane. Its programs then have their node's name as a suffix. */
  get servers(): readonly LabNode[] {
    return this.#state.plan.servers;
  }
  get clients(): readonly LabHost[] {
    return this.#state.plan.clients;
  }
  get controlPlane(): LabHost {
    return this.#state.plan.controlPlane;
  }
  get options(): LabOptions {
    return this.#state.plan.options;
  }
  get kubernetesDescription(): string {
    return this.#state.toolchain.description;
  }
  /** Counts only restarts through this object. */
  get hasRestartedApiServer(): boolean {
    return this.#hasRestartedApiServer;
  }
  /** The static program with `backend`, `connect` and `get`; runs in any namespace. */
  get toolsPath(): string {
    return this.#state.toolchain.tools;
  }

  /** Throws BerthError "not-found" for an unknown name. */
  host(name: string): LabHost {
    const found = hostsOf(this.#state.plan).find((host) => host.name === name);
    if (found === undefined) throw new BerthError("not-found", `the lab has no host named ${name}`);
    return found;
  }

  node(name: string): LabNode {
    const found = this.nodes.find((node) => node.name === name);
    if (found === undefined) throw new BerthError("not-found", `the lab has no node named ${name}`);
    return found;
  }

  namespaceOf(name: string): string {
    if (name === "remote") return remoteNamespace;
    return name === "switch" ? switchNamespace : this.host(name).namespace;
  }

  /** Runs a command to completion in a host's network namespace. */
  exec(name: string, argv: readonly string[], options: RunOptions = {}): Promise<Output> {
    return run(inNamespace(this.namespaceOf(name), argv), options);
  }

  /** Starts a command in a host's network namespace. It runs until it is stopped. */
  spawn(name: string, argv: readonly string[]): Spawned {
    return new Spawned(inLabCgroup(this.#state.cgroups.recordRoot, inNamespace(this.namespaceOf(name), argv)));
  }

  /** Runs kubectl as the cluster's admin and returns its output, whatever the exit code. */
  kubectl(args: readonly string[], options: RunOptions = {}): Promise<Output> {
    return run([kubectlPath, ...args], { timeoutMs: 60_000, ...options });
  }

  /**
   * Sends a GET as the cluster's admin and parses the response. A busy server may take seconds for hundreds of objects.
   * Throws BerthError "api-unreachable" or "api-refused".
   */
  async get<T>(path: string): Promise<T> {
    return JSON.parse(await apiGet(path, 10_000)) as T;
  }

  /** Applies a manifest: a file's path, or YAML text. */
  async apply(manifest: string): Promise<void> {
    const isFile = !manifest.includes("\n") && existsSync(manifest);
    const source = isFile ? [manifest] : ["-"];
    await runOrThrow([kubectlPath, "apply", "-f", ...source], {
      timeoutMs: 60_000,
      ...(isFile ? {} : { input: manifest }),
    });
  }

  /**
   * Loads a docker-archive or OCI archive into all nodes, for pods with imagePullPolicy Never. Unpacking takes seconds
   * on each node, so the last archive is not loaded again unless its file has changed.
   */
  async loadImage(tarPath: string): Promise<void> {
    const { size, mtimeMs } = statSync(tarPath);
    const archive = `${resolve(tarPath)} ${size} ${mtimeMs}`;
    if (existsSync(loadedPath) && readFileSync(loadedPath, "utf8") === archive) return;
    await Promise.all(this.nodes.map((node) => importImage(node, tarPath)));
    writeFileSync(loadedPath, archive);
  }

  /** Runs `perCore` busy loops per CPU for `seconds`, each with the CPU weight of all pods of one node. */
  keepBusy(perCore: number, seconds: number): Promise<void> {
    return keepBusy(this.#state.cgroups.roots, perCore, seconds);
  }

  pullCable(name: string): Promise<void> {
    return setCable(this.host(name), false);
  }
  plugCable(name: string): Promise<void> {
    return setCable(this.host(name), true);
  }

  /** Connects every node and client to a second L2 segment, as eth1. */
  addSecondSegment(): Promise<void> {
    return createSecondSegment([...this.nodes, ...this.clients]);
  }
  removeSecondSegment(): Promise<void> {
    return removeSecondSegment([...this.nodes, ...this.clients]);
  }

  processesOf(ref: ContainerRef): Promise<ProcessId[]> {
    return processesOf(this.#state.cgroups.recordRoot, ref);
  }
  /** Freezes all processes of a pod's containers. The kubelet may eventually kill them. */
  freeze(ref: ContainerRef): Promise<void> {
    return freezeContainers(this.#state.cgroups.recordRoot, ref);
  }
  thaw(ref: ContainerRef): Promise<void> {
    return thawContainers(this.#state.cgroups.recordRoot, ref);
  }
  /** Kills a pod's containers as a crash would; the kubelet starts them again. */
  kill(ref: ContainerRef, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    return killContainers(this.#state.cgroups.recordRoot, ref, signal);
  }
  killAllContainers(node: string, signal: NodeJS.Signals = "SIGKILL"): void {
    killAllContainers(this.#state.cgroups.recordRoot, this.node(node).name, signal);
  }

  /** The switch's current drop rules. */
  faults(): readonly Fault[] {
    return existsSync(faultsPath) ? (JSON.parse(readFileSync(faultsPath, "utf8")) as Fault[]) : [];
  }

  async #change(change: FaultChange): Promise<void> {
    const faults = changeFaults(this.faults(), change);
    await runOrThrow(inNamespace(switchNamespace, ["nft", renderFaults(faults)]));
    writeFileSync(`${faultsPath}.new`, JSON.stringify(faults));
    renameSync(`${faultsPath}.new`, faultsPath);
  }

  /** Adds drop rules to the switch, replacing those with the same labels. */
  addFaults(faults: readonly Fault[]): Promise<void> {
    for (const name of faults.flatMap((fault) => [...(fault.from ?? []), ...(fault.to ?? [])])) this.host(name);
    return this.#change({ kind: "add", faults });
  }
  removeFaults(label: string): Promise<void> {
    return this.#change({ kind: "remove", label });
  }

  /**
   * Drops everything but ARP between the node, including its pods, and the control plane. Its other traffic is
   * unaffected.
   */
  cutFromApi(name: string): Promise<void> {
    const match = "ether type { ip, ip6 }";
    const faults = partitionFaults(`api ${this.node(name).name}`, [name], [this.controlPlane.name]);
    return this.addFaults(faults.map((fault) => ({ ...fault, match })));
  }
  restoreApi(name: string): Promise<void> {
    return this.removeFaults(`api ${this.node(name).name}`);
  }

  /** Drops all frames between the two groups. Hosts in neither group reach both. Replaces an earlier partition. */
  partition(groupA: readonly string[], groupB: readonly string[]): Promise<void> {
    return this.addFaults(partitionFaults("partition", groupA, groupB));
  }
  /** Removes all of the switch's drop rules and plugs in every cable. */
  async heal(): Promise<void> {
    await this.#change({ kind: "clear" });
    await Promise.all(hostsOf(this.#state.plan).map((host) => setCable(host, true)));
  }
  /**
   * Drops a percentage of all frames, or of those that match, on a host's link in each direction. 0 removes the rule.
   */
  lose(name: string, percent: number, match?: string): Promise<void> {
    const faults = lossFaults(this.host(name).name, percent, match);
    return percent <= 0 ? this.removeFaults(`loss ${name}`) : this.addFaults(faults);
  }

  /** Starts an additional daemon, which has its own log and stops with the lab. */
  addProgram(spec: ProgramSpec): void {
    startProgram(spec, this.#state.cgroups.recordRoot);
  }
  /**
   * Stops a program of the lab (kube-apiserver, kubelet-n1, kube-proxy-n1, containerd-n1, etcd…) and waits for it to
   * exit.
   */
  stopProgram(name: string, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    return stopProgram(name, signal);
  }
  /** Restarts a stopped program with the same command. `extraFlags` apply until its next restart. */
  startProgram(name: string, extraFlags: readonly string[] = []): void {
    restartProgram(name, this.#state.cgroups.recordRoot, extraFlags);
  }
  /**
   * Kills a node's kubelet, kube-proxy or Cilium agent, and containerd at the same time. Its containers keep running.
   */
  killNodePrograms(name: string): Promise<void> {
    return killNodePrograms(this.node(name).name);
  }
  /** Also kills its containers, and clears its nftables rules and conntrack entries, as a loss of power would. */
  async wipeNode(name: string): Promise<void> {
    await this.killNodePrograms(name);
    this.killAllContainers(name);
    await runOrThrow(inNamespace(this.namespaceOf(name), ["sh", "-c", "nft flush ruleset && conntrack -F"]));
  }
  /** Restarts a node's daemons, each once its dependencies are up. */
  restartNodePrograms(name: string): Promise<void> {
    return restartNodePrograms(this.node(name).name, this.#state.cgroups.recordRoot);
  }
  programProcess(name: string): ProcessId | undefined {
    return programProcess(name);
  }

  /** Default SIGKILL: connections are reset, as when the machine of the API server crashes. */
  async stopControlPlane(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    await Promise.all([...LEADER_ELECTED_PROGRAMS, "kube-apiserver"].map((name) => this.stopProgram(name, signal)));
  }
  /** Starts those of its programs that are not running. */
  async startControlPlane(apiServerFlags: readonly string[] = []): Promise<void> {
    this.#hasRestartedApiServer = true;
    this.startProgram("kube-apiserver", apiServerFlags);
    const ready = async (): Promise<true | undefined> => ((await apiGet("/readyz")) === "ok" ? true : undefined);
    await waitFor("the API server to be ready again", ready, { timeoutMs: 60_000 });
    for (const name of LEADER_ELECTED_PROGRAMS) this.startProgram(name);
  }
  /** For an outage of a few seconds, which the rest of a real control plane survives. */
  async restartApiServer({ downMs }: { readonly downMs: number }): Promise<void> {
    await this.stopProgram("kube-apiserver", "SIGKILL");
    await sleep(downMs);
    await this.startControlPlane();
  }

  /**
   * Starts a capture on a host's eth0 ("n1"), another of its devices ("n1%eth1"), its switch port ("port:n1") or the
   * whole "switch".
   */
  async capture(where: string, filter = ""): Promise<Capture> {
    const port = /^port:(.*)$/.exec(where)?.[1];
    const [host = "", own = host === "switch" ? bridgeName : "eth0"] = where.split("%");
    const device = port === undefined ? own : this.host(port).port;
    const namespace = port === undefined ? this.namespaceOf(host) : switchNamespace;
    // Limit the snapshot length. Otherwise each frame takes the buffer space of a segmentation-offloaded one, only 32
    // fit (measured), and a burst of announcements is lost.
    const options = "-n -U --immediate-mode -s 2048 -B 16384 -w -".split(" ");
    const tcpdump = ["tcpdump", "-i", device, ...options, ...filter.split(" ")];
    const argv = inNamespace(namespace, tcpdump.filter(Boolean));
    const capture = new Capture(inLabCgroup(this.#state.cgroups.recordRoot, argv));
    await capture.ready();
    return capture;
  }

  /** Starts a client that keeps connecting to ADDRESS:PORT (IPv6 in brackets) until it is finished. */
  connect(client: string, target: string, options: ConnectOptions = {}): ConnectClient {
    const { mode = "http", everyMs = 10, timeoutMs = 1000, method = "GET", host = target, pod } = options;
    const flags = [`--mode=${mode}`, `--every=${everyMs}`, `--timeout=${timeoutMs}`, "--lines"];
    const argv = [this.toolsPath, "connect", ...flags, `--method=${method}`, `--host=${host}`, target];
    return new ConnectClient(this.spawn(client, pod ? ["nsenter", `--target=${pod.pid}`, "--net", ...argv] : argv));
  }

  /** Ends the lab and removes all of it; the logs stay in logDir. */
  stop(): Promise<void> {
    return stopLab();
  }
}

/**
 * Stops the machine's lab, if any, even if it was interrupted. Throws BerthError "conflict" while a lab is starting.
 */
export function stopLab(): Promise<void> {
  return withLock(cleanUp);
}

export interface StartLabOptions extends Partial<LabOptions> {
  /** Keep the lab after this process exits. By default it is stopped soon afterwards. */
  readonly keep?: boolean;
  /**
   * Receives a progress line for every step. By default they go to standard error, with the seconds since the start.
   */
  readonly log?: LogProgress;
}

function logWithSeconds(): LogProgress {
  const startedAt = performance.now();
  return (line) =>
    process.stderr.write(`lab ${((performance.now() - startedAt) / 1000).toFixed(1).padStart(5)} s  ${line}\n`);
}

/** Starts the machine's one lab and returns when all nodes are Ready. BerthError "conflict" when one is up already. */
export async function startLab(options: StartLabOptions = {}): Promise<Lab> {
  return new Lab(await startState({ ...defaultOptions, keep: false, log: logWithSeconds(), ...options }));
}

/** Connects to the running lab; BerthError "not-found" when none is up. */
export function attach(): Lab {
  const state = readState();
  const ownership = ownershipOf(state);
  if (state === undefined || state.phase !== "up" || ownership === "none" || ownership === "left-over") {
    throw new BerthError("not-found", "no lab is running; start one with `make lab-up`");
  }
  return new Lab(state);
}
