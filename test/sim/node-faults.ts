/** The faults that depend on where the control plane runs. Each returns the function that clears it. */
import type { Cluster } from "./world/cluster.ts";

/** In these faults, this node is the only server, unless a test names another. */
const SERVER = "n1";
/** In a reboot: from the stop of k3s until the containers get SIGTERM, and until the link goes down. */
export const SIGTERM_AFTER_MS = 100;
const LINK_DOWN_AFTER_MS = 12_000;

/** The node's containers keep running. */
export function stopK3s(cluster: Cluster, node: string, server = SERVER): () => void {
  cluster.setK3sRunning(node, false);
  if (node === server) cluster.setApiUp(false);
  return () => {
    cluster.setK3sRunning(node, true);
    if (node === server) cluster.setApiUp(true);
  };
}

/** @param pod the pod in which the speaker starts again; a new one by default */
export function powerOff(cluster: Cluster, node: string, pod?: string): () => void {
  cluster.kill(node);
  cluster.network.off.add(node);
  cluster.unplug(node);
  return () => {
    cluster.network.off.delete(node);
    cluster.plug(node);
    if (!cluster.isUp(node)) cluster.start(node, pod);
  };
}

/** Without a drain, in systemd's order. */
export function reboot(cluster: Cluster, node: string, lengthMs: number, server = SERVER): () => void {
  const startK3s = stopK3s(cluster, node, server);
  const pod = cluster.podOf(node);
  let powerOn = (): void => {};
  cluster.afterUnlessHealed(Math.min(SIGTERM_AFTER_MS, lengthMs / 4), () => {
    for (const process of cluster.processes.get(node) ?? []) process.shutDown();
  });
  cluster.afterUnlessHealed(Math.min(LINK_DOWN_AFTER_MS, lengthMs / 2), () => {
    powerOn = powerOff(cluster, node, pod);
  });
  return () => {
    startK3s();
    powerOn();
  };
}

/** No node has a carrier for three fifths of the time. For the rest, the ports have one but do not forward. */
export function rebootSwitch(cluster: Cluster, lengthMs: number, server = SERVER): () => void {
  const { activeNodes, network } = cluster;
  const agents = activeNodes.filter((node) => node !== server);
  for (const node of agents) cluster.setApiReachable(node, false);
  for (const [index, node] of activeNodes.entries()) {
    network.sides.set(node, 2 + index);
    cluster.unplug(node);
    cluster.afterUnlessHealed(0.6 * lengthMs, () => cluster.plug(node));
  }
  return () => {
    for (const node of activeNodes) network.sides.delete(node);
    for (const node of agents) cluster.setApiReachable(node, true);
  };
}
