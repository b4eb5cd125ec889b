/** A paused holder resumes during an API outage, after the node that replaced it has shut down. */
import { expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { type Fault, injectFault } from "../faults.ts";
import { allViolations, cachedNodes, firstSeeds } from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";

/** The pause, the etcd restore with its API outage, and the shutdown matter. The other faults set the timing. */
const FAULTS: readonly (readonly [atMs: number, fault: Fault, node: string, durationMs: number])[] = [
  [12_271, "freeze", "n3", 3_433],
  [15_670, "power", "n1", 1_670],
  [22_653, "cut-off", "n3", 13_085],
  [24_180, "mute", "n1", 526],
  [33_524, "pause", "n2", 15_872],
  [37_203, "roll-back", "n3", 51_738],
  [37_204, "sigterm", "n3", 460],
  [42_348, "cut-off", "n1", 545],
];

// The seed decides the timing, and whether the API server is down until the restore.
test.each(firstSeeds(IS_FULL ? 12 : 1))(
  "clients return to the resumed holder before the API server is back (seed %i)",
  (seed) => {
    const cluster = new Cluster({ seed, nodes: 3, addresses: 2, addresses6: 1, drift: 0.02 });
    for (const [atMs, fault, node, durationMs] of FAULTS)
      cluster.timeline.after(atMs, () => injectFault(cluster, fault, node, durationMs));
    cluster.run(65_000);
    for (const address of cluster.api.vips.keys())
      expect(cachedNodes(cluster, address)).toEqual(cluster.invariants.announcingNodes(address));
    cluster.run(40_000);
    expect(allViolations(cluster)).toEqual([]);
  },
);
