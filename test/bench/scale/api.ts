/**
 * `scale/api`: the load that the speakers of a large cluster put on a real API server, at rest and across the server's
 * restart. BERTH_BENCH_NODES selects the clusters.
 */
import { runInNamespace } from "../burst/measure.ts";

export const API_SCALE = "scale/api";

export interface ClusterSize {
  readonly nodes: number;
  /** How many of the nodes the layer 2 pool selects. */
  readonly layer2Nodes: number;
}

const DEFAULT_SIZES = "100:32,300:32,1000:32,100:100";
/** With fewer selected nodes, the controller adds another speaker to the layer 2 group. */
const LAYER2_NODES_MIN = 3;
const NODES_MAX = 5_000;

export function parseSizes(text: string): readonly ClusterSize[] {
  return text.split(",").map((item) => {
    const [, nodes = 0, layer2Nodes = 0] = (/^(\d+):(\d+)$/.exec(item) ?? []).map(Number);
    if (LAYER2_NODES_MIN <= layer2Nodes && layer2Nodes <= nodes && nodes <= NODES_MAX) return { nodes, layer2Nodes };
    throw new Error(
      `invalid BERTH_BENCH_NODES "${text}". Expected a list of NODES:LAYER2_NODES such as ${DEFAULT_SIZES}, with ${LAYER2_NODES_MIN} <= LAYER2_NODES <= NODES <= ${NODES_MAX}`,
    );
  });
}

/** Prints two figures for each cluster. */
export async function measureApiScale(): Promise<void> {
  for (const size of parseSizes(process.env["BERTH_BENCH_NODES"] ?? DEFAULT_SIZES))
    await runInNamespace(new URL("api-inside.ts", import.meta.url), [JSON.stringify(size)]);
}
