import type { Berth } from "../e2e/berth.ts";

/** Runs the pods on other nodes, so that the demo shows the address moving and not a pod dying with its node. */
export async function runPodsOnOtherNodes(berth: Berth, node: string): Promise<void> {
  await berth.kubectl("cordon", node);
  const here = ["-l", "app=hello", "--field-selector", `spec.nodeName=${node}`];
  await berth.kubectl("delete", "pod", ...here, "--wait=true", "--grace-period=1", "--timeout=60s");
  await berth.rollout("hello");
}
