import { runOrThrow } from "../host/run.ts";
import type { Lab } from "../lab.ts";
import type { LabNode } from "../plan.ts";

/**
 * Prepares a node for a real pod network: deletes its static routes to the other nodes' pods, and publishes its own pod
 * subnets in its Node. Returns the other nodes' pod subnets.
 */
export async function handOverPodRoutes(lab: Lab, node: LabNode): Promise<readonly string[]> {
  const remoteSubnets = lab.nodes.filter((other) => other !== node).flatMap((one) => [one.podCidr4, one.podCidr6]);
  for (const subnet of remoteSubnets) await runOrThrow(["ip", "-n", node.namespace, "route", "delete", subnet]);
  const spec = { podCIDR: node.podCidr4, podCIDRs: [node.podCidr4, node.podCidr6] };
  await runOrThrow([lab.kubectlPath, "patch", "node", node.name, "--patch", JSON.stringify({ spec })]);
  return remoteSubnets;
}
