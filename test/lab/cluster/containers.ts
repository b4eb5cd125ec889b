import { basename, join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { labGroup } from "../host/cgroups.ts";
import { groupsBelow, membersOf } from "../host/cleanup.ts";
import { identify, isStopped, type ProcessId, signal } from "../host/processes.ts";
import { runOrThrow, waitFor } from "../host/run.ts";
import { nodePaths } from "../paths.ts";

export interface ContainerRef {
  readonly node: string;
  readonly pod: string;
  /** Default: all containers of the pod (never its sandbox). */
  readonly container?: string;
  /** Default: any namespace. */
  readonly namespace?: string;
}

/**
 * Returns the processes of a pod's containers, if any, with their host PIDs. It queries the node's container runtime,
 * not the API server.
 */
export async function processesOf(recordRoot: string, ref: ContainerRef): Promise<ProcessId[]> {
  return (await processesByContainer(recordRoot, ref)).flat();
}

/** Each container's oldest process comes first. */
async function processesByContainer(recordRoot: string, ref: ContainerRef): Promise<ProcessId[][]> {
  const filter = [
    'labels."io.cri-containerd.kind"==container',
    `labels."io.kubernetes.pod.name"==${ref.pod}`,
    ...(ref.container === undefined ? [] : [`labels."io.kubernetes.container.name"==${ref.container}`]),
    ...(ref.namespace === undefined ? [] : [`labels."io.kubernetes.pod.namespace"==${ref.namespace}`]),
  ].join(",");
  const { socket } = nodePaths(ref.node);
  const ctr = ["ctr", "--address", socket, "--namespace", "k8s.io"];
  const list = await runOrThrow([...ctr, "containers", "list", "--quiet", filter]);
  const ids = new Set(list.split("\n").filter(Boolean));
  return groupsBelow(join(recordRoot, labGroup, ref.node))
    .filter((group) => ids.has(basename(group)))
    .map((group) => membersOf(group).flatMap((pid) => identify(pid) ?? []))
    .map((processes) => processes.toSorted((left, right) => left.startTicks - right.startTicks));
}

async function requireProcesses(recordRoot: string, ref: ContainerRef): Promise<ProcessId[][]> {
  const found = await processesByContainer(recordRoot, ref);
  if (found.flat().length === 0)
    throw new BerthError("not-found", `node ${ref.node} runs no container of pod ${ref.pod}`);
  return found;
}

/** Sends SIGSTOP to every process of a pod's containers, and waits until all have stopped. */
export async function freezeContainers(recordRoot: string, ref: ContainerRef): Promise<void> {
  await waitFor(`pod ${ref.pod} to be frozen`, async () => {
    const processes = (await requireProcesses(recordRoot, ref)).flat();
    for (const target of processes) signal(target, "SIGSTOP");
    return processes.every(({ pid }) => isStopped(pid)) ? true : undefined;
  });
}

/** Resumes a frozen pod with SIGCONT. */
export async function thawContainers(recordRoot: string, ref: ContainerRef): Promise<void> {
  for (const target of (await requireProcesses(recordRoot, ref)).flat()) signal(target, "SIGCONT");
}

/** Signals every process in a node's containers, including the pods' sandboxes. */
export function killAllContainers(recordRoot: string, node: string, name: NodeJS.Signals): void {
  const pids = groupsBelow(join(recordRoot, labGroup, node)).flatMap((group) => membersOf(group));
  for (const target of pids.flatMap((pid) => identify(pid) ?? [])) signal(target, name);
}

/** Sends a signal to the first process of each of the pod's containers, or SIGKILL to all of their processes. */
export async function killContainers(recordRoot: string, ref: ContainerRef, name: NodeJS.Signals): Promise<void> {
  const containers = await requireProcesses(recordRoot, ref);
  for (const target of containers.flatMap((processes) => (name === "SIGKILL" ? processes : processes.slice(0, 1))))
    signal(target, name);
}
