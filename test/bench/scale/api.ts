/**
 * `scale/api`: the load that the speakers of a large cluster put on a real API server, at rest and across the server's
 * restart. `scale/api-1000` is the largest cluster, which takes as long as the others together. BERTH_BENCH_NODES
 * selects other clusters.
 *
 * The shipped watches and heartbeats, many to a process, and the controller run with 13 kB Nodes and 50 Services. There
 * are no elections and no kubelet Leases. To fit on two cores, the clocks run up to four times slower. All figures are
 * in that slowed time, and traffic has three samples.
 *
 * Recovery counts from killing the server, which takes 2 to 5 s to restart, until the watches are open. With 1,000
 * nodes, it transfers 1.2 GB and costs the server 95 s of CPU time.
 */
import { runInNamespace } from "../burst/measure.ts";

export const API_SCALE = "scale/api";
const SIZES_BY_NAME = { [API_SCALE]: "100:32,300:32:2,100:100:2", [`${API_SCALE}-1000`]: "1000:32:4" };
export const apiScaleNames: readonly string[] = Object.keys(SIZES_BY_NAME);

export interface ClusterSize {
  readonly nodes: number;
  /** How many of the nodes the layer 2 pool selects. */
  readonly layer2Nodes: number;
  /**
   * The clocks of Berth, the kubelets and the benchmark run this many times slower than real time, for a cluster that
   * would saturate the machine. That is like running on a CPU that is this many times faster.
   */
  readonly slowdown: number;
}

/** With fewer selected nodes, the controller adds another speaker to the layer 2 group. */
const LAYER2_NODES_MIN = 3;
const NODES_MAX = 5_000;

export function parseSizes(text: string): readonly ClusterSize[] {
  return text.split(",").map((item) => {
    const match = /^(\d+):(\d+)(?::([1-9]))?$/.exec(item);
    const size = { nodes: Number(match?.[1]), layer2Nodes: Number(match?.[2]), slowdown: Number(match?.[3] ?? 1) };
    if (LAYER2_NODES_MIN <= size.layer2Nodes && size.layer2Nodes <= size.nodes && size.nodes <= NODES_MAX) return size;
    throw new Error(
      `invalid BERTH_BENCH_NODES "${text}". Expected a list of NODES:LAYER2_NODES[:SLOWDOWN] such as 100:32,300:32:2, with ${LAYER2_NODES_MIN} <= LAYER2_NODES <= NODES <= ${NODES_MAX} and a SLOWDOWN from 1 to 9`,
    );
  });
}

/** Prints two figures for each cluster. */
export async function measureApiScale(chosen: ReadonlySet<string>): Promise<void> {
  const defaults = Object.entries(SIZES_BY_NAME).flatMap(([name, sizes]) => (chosen.has(name) ? sizes : []));
  if (defaults.length === 0) return;
  for (const size of parseSizes(process.env["BERTH_BENCH_NODES"] ?? defaults.join()))
    await runInNamespace(new URL("api-inside.ts", import.meta.url), [JSON.stringify(size)]);
}
