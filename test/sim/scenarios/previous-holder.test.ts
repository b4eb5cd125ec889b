/**
 * The record permanently names the node that handed the address over, but its announcements may be treated as in flight
 * only briefly.
 */
import { expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, firstSeeds, settledCluster } from "../fixtures.ts";
import { nodeObject } from "../world/objects.ts";

test.each(firstSeeds(5))(
  "without the API server, a holder withdraws when the node that handed over to it long ago takes over (seed %i)",
  (seed) => {
    const { cluster, holder: from } = settledCluster({ seed });
    cluster.api.putNode(from, nodeObject({ outOfService: true }));
    cluster.run(2_000);
    cluster.api.putNode(from, nodeObject());
    cluster.run(12_000);
    const record = cluster.api.vips.get(ADDRESS)?.holder;
    expect(record).toMatchObject({ from });
    cluster.moves.length = 0;
    cluster.resetOutages();
    injectFault(cluster, "api-down", from, 10_000);
    cluster.run(1_000);
    injectFault(cluster, "mute", record?.node ?? "", 1_500);
    cluster.run(8_000);
    expect(cluster.moves).toMatchObject([{ node: from, reason: "holder-unreachable" }]);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toHaveLength(1);
    // Two reads that time out.
    expect(cluster.invariants.longestOverlapMs).toBeLessThanOrEqual(400);
    cluster.run(10_000);
    expect(allViolations(cluster)).toEqual([]);
  },
);

test.each([
  ["has crashed: the address is handed to another node", true, ["hand-over-shutdown"]],
  ["still waits: nothing moves", false, []],
])("SIGTERM long after a new process queued, which %s", (_, hasCrashed, reasons) => {
  const { cluster, holder } = settledCluster();
  const [old] = cluster.processes.get(holder) ?? [];
  const next = cluster.start(holder);
  cluster.run(2_000);
  expect(cluster.api.leases.get(holder)?.nextInstance).toBe(next.instance);
  if (hasCrashed) next.kill();
  cluster.run(35_000);
  old?.shutDown();
  cluster.run(20_000);
  expect(cluster.moves.map(({ reason }) => reason)).toEqual(reasons);
  expect(cluster.invariants.longestGapMs).toBe(0);
});
