/**
 * `memory/scale/…`: the anonymous memory of one speaker that starts in a cluster too large for the lab. It runs as
 * shipped, against a real API server, and no other speaker runs. `value` is its use after 90 s, and `peak` the most
 * until then.
 */
import { runInNamespace } from "../burst/measure.ts";
import type { ClusterSize } from "./api.ts";
import type { Workload } from "./api-cluster.ts";

export interface MemoryScenario {
  readonly name: string;
  readonly size: ClusterSize;
  readonly workload: Workload;
}

const SCENARIOS: readonly MemoryScenario[] = [
  {
    name: "memory/scale/addresses",
    size: { nodes: 1, layer2Nodes: 1, slowdown: 1 },
    workload: { layer2Services: 1_000, bgpServices: 0, otherSlices: 0, endpointsPerSlice: 1 },
  },
  {
    name: "memory/scale/nodes",
    size: { nodes: 5_000, layer2Nodes: 32, slowdown: 1 },
    workload: { layer2Services: 0, bgpServices: 0, otherSlices: 10_000, endpointsPerSlice: 10 },
  },
];

export const memoryScaleNames: readonly string[] = SCENARIOS.map(({ name }) => name);

export async function measureMemoryScale(chosen: ReadonlySet<string>): Promise<void> {
  for (const scenario of SCENARIOS.filter(({ name }) => chosen.has(name)))
    await runInNamespace(new URL("memory-inside.ts", import.meta.url), [JSON.stringify(scenario)]);
}
