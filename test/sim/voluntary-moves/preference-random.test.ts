/**
 * Node preference and lost uplinks combined with random faults. The invariants must hold, and the preferred node must
 * end up with every address.
 */
import { expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { planFaults } from "../random/faults.ts";
import { converge } from "../random/random-run.ts";
import { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

/** With this seed, a hand-over to the preferred node is taken back. */
const FIRST_SEED = 4;
const SEEDS = IS_FULL ? 13 : 1;
const PREFERRED = "n2";

interface Run {
  readonly seed: number;
  readonly wrong: readonly string[];
}

/** n2 is preferred. Uplinks fail and recover among the other faults. */
function run(seed: number): Run {
  const cluster = new Cluster({ seed, nodes: 3, addresses: 3 });
  const selector = { matchLabels: { edge: "yes" }, matchExpressions: [] };
  for (const vip of cluster.api.vips.values()) {
    cluster.api.putVip({ ...vip, l2: { ...vip.l2, preferred: [{ weight: 10, selector }] } });
  }
  const label = (): void => cluster.api.putNode(PREFERRED, nodeObject({ labels: { edge: "yes" } }));
  label();
  cluster.run(5_000);
  const setUplink = (node: string, lost: readonly string[]): void => {
    for (const process of cluster.processes.get(node) ?? []) process.post({ type: "uplink", lost });
  };
  for (let index = 0; index < 4; index++) {
    const node = cluster.names[Math.floor(cluster.random() * 3)] ?? "";
    const atMs = cluster.random() * 30_000;
    cluster.timeline.after(atMs, () => setUplink(node, ["eth0"]));
    cluster.timeline.after(atMs + cluster.random() * 20_000, () => setUplink(node, []));
  }
  const planned = planFaults(cluster, 40_000, 3);
  cluster.run(Math.max(planned.endsMs, 60_000));
  cluster.heal();
  for (const node of cluster.names) setUplink(node, []);
  // The simulated node controller drops labels when it updates a Node.
  label();
  converge(cluster);
  const wrong = [...cluster.invariants.violations, ...cluster.invariants.convergenceErrors()];
  // Long enough for the 30 s back-off to have doubled for each of a handful of voluntary moves.
  cluster.run(1_000_000);
  for (const vip of cluster.api.vips.values()) {
    if (vip.holder?.node !== PREFERRED) wrong.push(`${vip.address} stands on ${vip.holder?.node} at last`);
  }
  wrong.push(...cluster.invariants.violations.slice(0, 5), ...cluster.invariants.convergenceErrors());
  return { seed, wrong: wrong.length === 0 ? [] : [...planned.lines, ...wrong] };
}

test(`the invariants hold and the preferred node ends up with every address (seeds: ${SEEDS})`, () => {
  const bad: Run[] = [];
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const done = run(seed);
    if (done.wrong.length > 0) bad.push(done);
  }
  expect(bad).toEqual([]);
});
