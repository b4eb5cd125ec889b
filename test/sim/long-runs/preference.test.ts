/** Node preference and lost uplinks combined with random faults. */
import { expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { planFaults } from "../faults.ts";
import { allViolations, EDGE, firstSeeds, heldBy, post, preferEdgeNodes } from "../fixtures.ts";
import { converge } from "../random/random-run.ts";
import { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

const PREFERRED = "n2";

test.each(firstSeeds(IS_FULL ? 16 : 1))(
  "the invariants hold and the preferred node ends up with every address (seed %i)",
  (seed) => {
    const cluster = new Cluster({ seed, nodes: 3, addresses: 3 });
    preferEdgeNodes(cluster);
    const label = (): void => cluster.api.putNode(PREFERRED, nodeObject({ labels: EDGE }));
    label();
    cluster.run(5_000);
    const setUplink = (node: string, lost: readonly string[]): void => post(cluster, node, { type: "uplink", lost });
    for (let index = 0; index < 4; index++) {
      const node = cluster.names[Math.floor(cluster.random() * 3)] ?? "";
      const atMs = cluster.random() * 30_000;
      cluster.timeline.after(atMs, () => setUplink(node, ["eth0"]));
      cluster.timeline.after(atMs + cluster.random() * 20_000, () => setUplink(node, []));
    }
    const { lines: faults, endsMs } = planFaults(cluster, 40_000, 3);
    cluster.run(Math.max(endsMs, 60_000));
    cluster.heal();
    for (const node of cluster.names) setUplink(node, []);
    // The simulated node controller drops labels when it updates a Node.
    label();
    converge(cluster);
    expect({ faults, violations: allViolations(cluster) }).toEqual({ faults, violations: [] });
    // Long enough for the 30 s back-off to have doubled for each of a handful of voluntary moves.
    cluster.run(1_000_000);
    expect(heldBy(cluster, PREFERRED)).toHaveLength(3);
    expect(allViolations(cluster)).toEqual([]);
  },
);
