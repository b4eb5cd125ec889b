/**
 * Simulates overloaded nodes whose speakers stall repeatedly, and measures how long failover takes on them.
 *
 * With the API server down and every speaker starved of CPU, failover takes 0.6 s at the median and at most 3.3 s
 * (`make sim RUNS=0 OUTAGES=0 STALLS=1000`).
 */
import { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

const STALL_MAX_MS = 400;
const RUN_MAX_MS = 500;
/** The longest outage that docs/architecture.md allows in `stalledFailoverMs`. */
export const STALLED_FAILOVER_MAX_MS = 5_000;

/** Stalls the node's speakers until the returned function is called or the cluster is healed. */
export function stallRepeatedly(cluster: Cluster, node: string): () => void {
  const { timeline, random, stalling } = cluster;
  const stall = (): void => {
    if (!stalling.has(node)) return;
    // A process that another fault has stopped stays stopped.
    const running = (cluster.processes.get(node) ?? []).filter((process) => !process.frozen);
    for (const process of running) process.freeze();
    timeline.after(random() * STALL_MAX_MS, () => {
      for (const process of running) process.thaw();
      timeline.after(random() * RUN_MAX_MS, stall);
    });
  };
  stalling.add(node);
  timeline.after(random() * RUN_MAX_MS, stall);
  return () => stalling.delete(node);
}

/**
 * All three speakers stall; then the API server stops and the holder is unplugged. Returns the time until every client
 * reaches every address again, or a TCP client's longest outage within a minute, if that is longer.
 *
 * A UDP client's later outages do not count. It sends ARP requests whether or not a node has failed, and those that
 * arrive during a stall get no reply (speaker/layer2/worker/fence.ts).
 */
export function stalledFailoverMs(seed: number, leaseSeconds = 10): number {
  const cluster = new Cluster({ seed, leaseSeconds, nodes: 3, addresses: 2, addresses6: 2, drift: 0.02 });
  for (const node of ["n1", "n2"]) cluster.api.putNode(node, nodeObject({ outOfService: true }));
  cluster.run(8_000);
  for (const node of ["n1", "n2"]) cluster.api.putNode(node, nodeObject());
  cluster.run(6_500 + cluster.random() * 3_000);
  for (const node of cluster.names) stallRepeatedly(cluster, node);
  cluster.run(3_000);
  cluster.resetOutages();
  cluster.setApiUp(false);
  cluster.unplug("n3");
  const endMs = cluster.timeline.now + 60_000;
  const isRecovered = (): boolean =>
    cluster.hosts.every((host) => host.entries.values().every((entry) => entry.longestOutageMs > 0));
  while (!isRecovered() && cluster.timeline.now < endMs) cluster.run(20);
  const failoverMs = cluster.longestOutageMs;
  cluster.run(endMs - cluster.timeline.now);
  return Math.max(failoverMs, ...cluster.hosts.filter((host) => host.confirms).map((host) => host.longestOutageMs));
}
