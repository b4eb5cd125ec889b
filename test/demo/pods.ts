import type { Berth } from "../e2e/berth.ts";
import { backend } from "../e2e/manifests.ts";

/** Runs one "hello" pod on every node, except on `spared`. */
export async function runPods(berth: Berth, spared?: string): Promise<void> {
  const nodes = berth.lab.nodes.map(({ name }) => name).filter((name) => name !== spared);
  await berth.apply(backend("hello", nodes, "default", { cpu: "250m" }));
  await berth.rollout("hello");
}
