import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BerthError } from "../../lib/runtime/errors.ts";
import { apiGet, readyNodes } from "./cluster/api-probe.ts";
import { controlPlanePrograms } from "./cluster/control-plane.ts";
import { createCredentials } from "./cluster/credentials.ts";
import { isCriReady } from "./cluster/cri-probe.ts";
import {
  containerdConfig,
  kubeletArguments,
  kubeletConfig,
  podNetwork,
  proxyArguments,
} from "./cluster/node-config.ts";
import { enableControllers } from "./host/cgroup-controllers.ts";
import { type CgroupLayout, chooseCgroups, labGroup, programsGroup } from "./host/cgroups.ts";
import { cleanUp } from "./host/cleanup.ts";
import { inNodeMounts, mountsKeeper, mountsReady } from "./host/mounts.ts";
import { identify } from "./host/processes.ts";
import {
  logPath,
  type ProgramSpec,
  programNames,
  programProcess,
  restartProgram,
  startProgram,
  stopProgram,
} from "./host/programs.ts";
import { inNamespace, run, runOrThrow, shellQuote, waitFor, waitUntil, writeScript } from "./host/run.ts";
import { startWatchdog } from "./host/watchdog.ts";
import { createNetwork } from "./network/network.ts";
import {
  controllersBackupPath,
  dataDir,
  kubeconfigPath,
  kubectlPath,
  labPaths,
  logDir,
  nodePaths,
  runDir,
} from "./paths.ts";
import { type LabNode, type LabOptions, planLab } from "./plan.ts";
import { missingForLab, refuseIfMissing } from "./prerequisites.ts";
import { bootId, type LabState, readState, refuseWhenUp, withLock, writeState } from "./state.ts";
import { cniPlugins, ensurePackages } from "./toolchain/packages.ts";
import { kineProgram, type LogProgress, prepareToolchain, type Toolchain } from "./toolchain/toolchain.ts";

function chooseLayout(): CgroupLayout {
  const layout = chooseCgroups(readFileSync("/proc/self/mountinfo", "utf8"));
  if (!layout.ok) throw new BerthError("os", layout.reason);
  return layout.value;
}

/**
 * The pods of all nodes share one cgroup. With the default CPU weight, a single busy process elsewhere on the machine
 * would starve the whole cluster, so it gets eight times that.
 */
const WEIGHTS = { "cpu.shares": "8192", "cpu.weight": "800" } as const;

/**
 * Creates the cgroup of the lab's programs, and one for each node's containers in every hierarchy, as the kubelet
 * expects.
 */
function createGroups(state: LabState): void {
  const { recordRoot, roots } = state.cgroups;
  mkdirSync(join(recordRoot, programsGroup), { recursive: true });
  if (state.cgroups.version === 2) enableControllers(recordRoot, controllersBackupPath);
  for (const root of roots) {
    for (const group of [labGroup, ...state.plan.nodes.map((node) => `${labGroup}/${node.name}`)]) {
      mkdirSync(join(root, group), { recursive: true });
      // In v1, a new cpuset cgroup has no CPUs or memory nodes, and accepts no process until it does.
      if (!existsSync(join(root, "cpuset.cpu_exclusive"))) continue;
      for (const file of ["cpuset.cpus", "cpuset.mems"])
        writeFileSync(join(root, group, file), readFileSync(join(root, file)));
    }
    for (const [file, weight] of Object.entries(WEIGHTS)) {
      // With version 2 the control plane and the kubelets share one group, which competes with the nodes' groups.
      const paths = [labGroup, programsGroup].map((group) => join(root, group, file));
      for (const path of paths.filter(existsSync)) writeFileSync(path, weight);
    }
  }
}

/** Imports a docker-archive or OCI archive into one node's containerd. */
export async function importImage(node: LabNode, tarPath: string): Promise<void> {
  const { socket } = nodePaths(node.name);
  await runOrThrow(["ctr", "--address", socket, "--namespace", "k8s.io", "image", "import", tarPath], {
    timeoutMs: 180_000,
  });
}

async function startContainerd(state: LabState, node: LabNode, cniPluginsDir: string): Promise<void> {
  const paths = nodePaths(node.name);
  for (const directory of [paths.dir, paths.stateDir, paths.cniDir, paths.kubeletDir])
    mkdirSync(directory, { recursive: true });
  const config = join(paths.dir, "containerd.toml");
  writeFileSync(config, containerdConfig(node, cniPluginsDir));
  writeFileSync(join(paths.cniDir, "10-lab.conflist"), podNetwork(node));
  writeFileSync(join(paths.dir, "kubelet.json"), kubeletConfig(state.plan, node));
  startProgram(mountsKeeper(node), state.cgroups.recordRoot);
  await waitWhileProgramsRun(`the mount namespace of ${node.name}`, async () =>
    mountsReady(node.name) ? true : undefined,
  );
  const argv = inNodeMounts(node.name, ["containerd", "--config", config]);
  startProgram({ name: `containerd-${node.name}`, namespace: node.namespace, argv }, state.cgroups.recordRoot);
  await waitForContainerd(node);
  await importImage(node, state.toolchain.images);
}

/** The kubelet exits if containerd is not ready at start-up, and the lab has no systemd to restart it. */
function waitForContainerd({ name }: { readonly name: string }): Promise<void> {
  return waitUntil(`containerd-${name} to be ready`, () => isCriReady(nodePaths(name).socket));
}

/** The daemons that turn a network namespace into a node, in start order. It has either kube-proxy or Cilium. */
const nodeProgramNames = (node: string): readonly string[] =>
  ["containerd", "kube-proxy", "cilium", "kubelet"]
    .map((daemon) => `${daemon}-${node}`)
    .filter((name) => programNames().includes(name));

/** Kills all daemons of a node at once, as in a crash. Its containers keep running. */
export async function killNodePrograms(node: string): Promise<void> {
  await Promise.all(nodeProgramNames(node).map((name) => stopProgram(name, "SIGKILL")));
}

export async function restartNodePrograms(node: string, recordRoot: string): Promise<void> {
  const [containerd = "", ...others] = nodeProgramNames(node);
  restartProgram(containerd, recordRoot);
  await waitForContainerd({ name: node });
  for (const name of others) restartProgram(name, recordRoot);
}

function nodePrograms(state: LabState, node: LabNode): ProgramSpec[] {
  const { namespace } = node;
  const command = (args: readonly string[]): string[] => inNodeMounts(node.name, [state.toolchain.cluster, ...args]);
  return [
    { name: `kubelet-${node.name}`, namespace, argv: command(kubeletArguments(state.plan, node)) },
    { name: `kube-proxy-${node.name}`, namespace, argv: command(proxyArguments(state.plan, node)) },
  ];
}

/** Names of programs that should run and do not. */
export function deadPrograms(): string[] {
  return programNames().filter((name) => programProcess(name) === undefined);
}

/** Like `waitFor`, but throws BerthError "os" with the end of the log as soon as a program has died. */
async function waitWhileProgramsRun<T>(
  what: string,
  probe: () => Promise<T | undefined>,
  timeoutMs = 60_000,
): Promise<T> {
  const outcome = await waitFor<{ value: T } | { dead: string }>(
    what,
    async () => {
      const dead = deadPrograms()[0];
      if (dead !== undefined) return { dead };
      const value = await probe();
      return value === undefined ? undefined : { value };
    },
    { timeoutMs, everyMs: 150 },
  );
  if ("value" in outcome) return outcome.value;
  const tail = readFileSync(logPath(outcome.dead), "utf8").trim().split("\n").slice(-8).join("\n");
  throw new BerthError("os", `${outcome.dead} exited while the lab was waiting for ${what}:\n${tail}`);
}

async function proxyHealthy(node: LabNode): Promise<boolean> {
  const probe = ["curl", "--silent", "--fail", "--max-time", "1", `http://${node.ipv4}:10256/healthz`];
  return (await run(inNamespace(node.namespace, probe))).code === 0;
}

async function waitForNodes(state: LabState, log: LogProgress): Promise<void> {
  const { nodes } = state.plan;
  let reported: string[] = [];
  await waitWhileProgramsRun("all nodes to be Ready", async () => {
    const ready = readyNodes(await apiGet("/api/v1/nodes"));
    for (const name of ready.filter((name) => !reported.includes(name))) log(`node ${name} is Ready`);
    reported = ready;
    return ready.length === nodes.length ? true : undefined;
  });
  await waitWhileProgramsRun("kube-proxy to be healthy on all nodes", async () => {
    const healthy = await Promise.all(nodes.map(proxyHealthy));
    return healthy.every(Boolean) ? true : undefined;
  });
}

/**
 * The wrapper always uses the lab's cluster, so that the caller's KUBECONFIG or proxy cannot redirect a test's
 * commands.
 */
function writeKubectl(toolchain: Toolchain): void {
  const environment = `KUBECONFIG=${kubeconfigPath} KUBECACHEDIR=${join(runDir, "kube-cache")} NO_PROXY='*'`;
  // Debian and Ubuntu mount /run with noexec, so only a link to the script can be there.
  const script = join(dataDir, "kubectl");
  writeScript(script, `#!/bin/sh\n${environment} exec ${shellQuote(toolchain.cluster)} kubectl "$@"\n`);
  symlinkSync(script, kubectlPath);
}

/** Like Promise.all, but throws only once all have settled, so that nothing is still running during clean-up. */
async function settleAll(work: readonly Promise<unknown>[]): Promise<void> {
  const outcomes = await Promise.allSettled(work);
  const failed = outcomes.find((outcome) => outcome.status === "rejected");
  if (failed !== undefined) throw failed.reason;
}

async function bringUp(state: LabState, cniPluginsDir: string, log: LogProgress): Promise<void> {
  const { plan, cgroups, toolchain } = state;
  const start = (spec: ProgramSpec): unknown => startProgram(spec, cgroups.recordRoot);
  await settleAll([createNetwork(plan), createCredentials(plan)]);
  log("network and keys created");
  const programs = controlPlanePrograms(plan, toolchain.cluster, labPaths, toolchain.kine);
  programs.first.forEach(start);
  const containerds = settleAll(plan.nodes.map((node) => startContainerd(state, node, cniPluginsDir)));
  const api = waitWhileProgramsRun("the API server", async () =>
    (await apiGet("/readyz")) === "ok" ? true : undefined,
  ).then(() => {
    log("API server ready");
    programs.second.forEach(start);
  });
  await settleAll([containerds.then(() => log("containerd running on all nodes, images loaded")), api]);
  for (const node of plan.nodes) nodePrograms(state, node).forEach(start);
  await waitForNodes(state, log);
  // The NodeRestriction admission plugin does not let a kubelet set this label.
  const labelled = plan.nodes.filter((node) => node.controlPlane).map((node) => node.name);
  if (labelled.length > 0)
    await runOrThrow([kubectlPath, "label", "node", ...labelled, "node-role.kubernetes.io/control-plane="]);
}

/** The lab does not load the module itself: that would put the machine's own bridges behind its firewall. */
function reportBridgeNetfilter(log: LogProgress): void {
  if (existsSync("/proc/sys/net/bridge")) return;
  log(
    "br_netfilter is not loaded, so a pod cannot reach a pod on the same node through a Service. " +
      "The demo works without it. To load it: sudo modprobe br_netfilter",
  );
}

interface StartOptions extends LabOptions {
  /** Keep the lab after this process exits. Otherwise it is stopped soon afterwards. */
  readonly keep: boolean;
  readonly log: LogProgress;
}

/** Starts the machine's lab, after cleaning up an interrupted one. Throws BerthError "conflict" if one is running. */
export function startState(options: StartOptions): Promise<LabState> {
  const { keep, log, ...labOptions } = options;
  const plan = planLab(labOptions);
  refuseIfMissing("the lab", missingForLab());
  return withLock(async () => {
    refuseWhenUp(readState());
    reportBridgeNetfilter(log);
    await ensurePackages(log);
    const cniPluginsDir = await cniPlugins(log);
    const toolchain = {
      ...(await prepareToolchain(log, plan.options.kubernetes)),
      ...(plan.options.datastore === "kine" && { kine: await kineProgram(log) }),
    };
    await cleanUp();
    const owner = identify(process.pid);
    if (owner === undefined) throw new BerthError("os", "/proc is not mounted");
    const starting: LabState = { phase: "starting", bootId: bootId(), owner, plan, cgroups: chooseLayout(), toolchain };
    writeState(starting);
    try {
      rmSync(logDir, { recursive: true, force: true });
      for (const directory of [logDir, dataDir, runDir]) mkdirSync(directory, { recursive: true });
      startWatchdog(owner);
      createGroups(starting);
      writeKubectl(toolchain);
      await bringUp(starting, cniPluginsDir, log);
    } catch (thrown) {
      log(`the lab failed to start; the logs of all its programs are in ${logDir}`);
      await cleanUp();
      throw thrown;
    }
    const { owner: _, ...kept } = starting;
    const up: LabState = { ...(keep ? kept : starting), phase: "up" };
    writeState(up);
    return up;
  });
}
