/** Checks that, once all faults have cleared, no running node stays avoided. */
import { PROXY_LAG_MS } from "../../../speaker/avoided-nodes.ts";
import type { Cluster } from "../world/cluster.ts";

/** The main loop runs at least once a second. */
const TICK_MS = 1_100;

/** Call it after the cluster has converged. A node that has restarted may be a last resort for PROXY_LAG_MS. */
export function checkAvoidedNodes({ processes, retired }: Cluster): readonly string[] {
  return [...processes.values()].flat().flatMap((process) => {
    const { deadNodes, avoidedNodes } = process.state;
    const isRecent = (node: string) => process.msSince(deadNodes.get(node)?.restartedMs ?? 0) < PROXY_LAG_MS + TICK_MS;
    // A dead node that is not avoided, because too many seem dead, would still disable steering.
    return [...new Map([...deadNodes, ...avoidedNodes])]
      .filter(([node, { state }]) => !retired.has(node) && !(state === "restarted" && isRecent(node)))
      .map(([node, { state }]) => `avoided: ${process.node} still counts the running node ${node} as ${state}`);
  });
}
