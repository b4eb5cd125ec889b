/**
 * A path between two nodes that works in one direction only, such as a bad member of a link aggregation between
 * switches. Each end declares the other failed, while all other nodes reach both.
 */
import { describe, expect, test } from "@jest/globals";
import { rendezvousOrder } from "../../../speaker/layer2/candidates/rendezvous.ts";
import { reportedBrokenPaths } from "../../../speaker/layer2/peers/broken-paths.ts";
import { isolatedInterfaces } from "../../../speaker/layer2/peers/verdicts.ts";
import { longTest } from "../../long-test.ts";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { allViolations, FOR_LONG_MS, firstSeeds, heldBy, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { nodeObject, serviceAddress } from "../world/objects.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** The failover time in a healthy cluster (architecture.md guarantees half a second). */
const FAILOVER_MS = 500;
const SEEDS = firstSeeds(IS_FULL ? 3 : 1);

interface BrokenPath {
  readonly cluster: Cluster;
  /** The two ends of the path. Frames from the first do not reach the second. */
  readonly ends: readonly [string, string];
  readonly third: string;
}

function brokenPath(seed: number, nodes: number): BrokenPath {
  const { cluster, holder, others } = settledCluster({ seed, nodes, addresses: 3 });
  const [other = "", third = ""] = others;
  cluster.network.blocked.add(`${holder}>${other}`);
  return { cluster, ends: [holder, other], third };
}

/** The end that took over from the other, and so has addresses to lose. */
function newHolder({ cluster, ends }: BrokenPath): string {
  return ends.find((node) => cluster.moves.some((move) => move.node === node)) ?? "";
}

/** The highest number of moves of any address. */
function mostMoves(cluster: Cluster): number {
  const counts = cluster.moves.map(({ name }) => cluster.moves.filter((other) => other.name === name).length);
  return Math.max(0, ...counts);
}

describe("other nodes reach both ends", () => {
  test.each(SEEDS.flatMap((seed) => [3, 4, 9].map((nodes) => [seed, nodes] as const)))(
    "an address moves at most once, and never back (seed %i, %i nodes)",
    (seed, nodes) => {
      const { cluster } = brokenPath(seed, nodes);
      cluster.run(3 * MINUTE_MS);
      expect(mostMoves(cluster)).toBeLessThanOrEqual(1);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test.each(SEEDS)("failover is as fast as usual when the new holder dies (seed %i)", (seed) => {
    const broken = brokenPath(seed, 3);
    const { cluster, third } = broken;
    cluster.run(20_000);
    const dead = newHolder(broken);
    expect(heldBy(cluster, dead)).not.toEqual([]);
    cluster.invariants.resetGaps();
    injectFault(cluster, "power", dead, FOR_LONG_MS);
    cluster.run(20_000);
    expect(cluster.moves.at(-1)?.node).toBe(third);
    expect(cluster.invariants.longestGapMs).toBeLessThan(FAILOVER_MS);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each(SEEDS)("failover is as fast as usual when the new holder dies during an API outage (seed %i)", (seed) => {
    const broken = brokenPath(seed, 3);
    const { cluster } = broken;
    cluster.run(20_000);
    const dead = newHolder(broken);
    cluster.setApiUp(false);
    cluster.run(5_000);
    expect(mostMoves(cluster)).toBe(1);
    cluster.invariants.resetGaps();
    injectFault(cluster, "power", dead, FOR_LONG_MS);
    cluster.run(10_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(FAILOVER_MS);
  });

  test.each(SEEDS)(
    "if the path breaks during an API outage, the record written afterwards decides (seed %i)",
    (seed) => {
      const { cluster, holder, others } = settledCluster({ seed, addresses: 3 });
      cluster.setApiUp(false);
      cluster.run(3_000);
      cluster.network.blocked.add(`${holder}>${others[0]}`);
      cluster.run(30_000);
      cluster.setApiUp(true);
      cluster.run(5_000);
      const before = cluster.moves.length;
      cluster.run(5 * MINUTE_MS);
      expect(cluster.moves.slice(before)).toEqual([]);
      expect(mostMoves(cluster)).toBeLessThanOrEqual(2);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  longTest("no address flaps when a third node dies that only one end monitors", () => {
    for (const seed of SEEDS) {
      const { cluster, third } = brokenPath(seed, 5);
      cluster.run(20_000);
      injectFault(cluster, "power", third, FOR_LONG_MS);
      cluster.run(5 * MINUTE_MS);
      expect(mostMoves(cluster)).toBeLessThanOrEqual(2);
      expect(allViolations(cluster)).toEqual([]);
    }
  });
});

/** The broken paths in the nodes' metrics and logs, as "n1: n2 eth0". */
function reportedBrokenPathLines(cluster: Cluster): readonly string[] {
  const all = [...cluster.processes].flatMap(([node, running]) => running.map(({ state }) => ({ node, state })));
  return all
    .flatMap(({ node, state }) =>
      reportedBrokenPaths(state.brokenPaths, isolatedInterfaces(state)).map((path) => `${node}: ${path}`),
    )
    .sort();
}

describe("a broken path is reported", () => {
  test.each(SEEDS.flatMap((seed) => [2, 3, 4].map((nodes) => [seed, nodes] as const)))(
    "by each end that lost addresses, until the path is repaired (seed %i, %i nodes)",
    (seed, nodes) => {
      const broken = brokenPath(seed, nodes);
      const { cluster, ends } = broken;
      cluster.run(10_000);
      const newHolders = ends.filter((node) => cluster.moves.some((move) => move.node === node));
      const lost = newHolders.map((by) => `${ends.find((node) => node !== by)}: ${by} eth0`);
      expect(lost).not.toEqual([]);
      expect(reportedBrokenPathLines(cluster)).toEqual(lost.sort());
      cluster.network.blocked.clear();
      cluster.run(3_000);
      expect(reportedBrokenPathLines(cluster)).toEqual([]);
    },
  );

  test.each(SEEDS)("not for a node that was off, or whose peer dies at once (seed %i)", (seed) => {
    const { cluster, holder } = settledCluster({ seed, addresses: 3 });
    injectFault(cluster, "power", holder, 5_000);
    cluster.run(1_000);
    injectFault(cluster, "power", cluster.holder(serviceAddress(0)) ?? "", FOR_LONG_MS);
    for (let seconds = 0; seconds < 30; seconds++) {
      cluster.run(1_000);
      expect(reportedBrokenPathLines(cluster)).toEqual([]);
    }
  });
});

test.each(SEEDS)("the broken path is detected again after the new holder's process is replaced (seed %i)", (seed) => {
  const broken = brokenPath(seed, 3);
  const { cluster } = broken;
  cluster.run(20_000);
  injectFault(cluster, "rolling-update", newHolder(broken), FOR_LONG_MS);
  cluster.run(MINUTE_MS);
  expect(mostMoves(cluster)).toBeLessThanOrEqual(2);
  expect(allViolations(cluster)).toEqual([]);
});

test.each(SEEDS)(
  "the previous holder takes over again if the new holder dies and the only other candidate is isolated (seed %i)",
  (seed) => {
    const { cluster } = settledCluster({ seed, nodes: 6, addresses: 2 });
    // These nodes are witnesses, but not candidates.
    for (const node of ["n4", "n5", "n6"]) cluster.api.putNode(node, nodeObject({ outOfService: true }));
    cluster.run(20_000);
    const address = serviceAddress(0);
    const holder = cluster.holder(address) ?? "";
    const [other = "", third = ""] = rendezvousOrder(
      address,
      ["n1", "n2", "n3"].filter((node) => node !== holder),
    );
    cluster.network.blocked.add(`${holder}>${other}`);
    cluster.network.blocked.add(`${other}>${holder}`);
    cluster.run(13_000);
    expect(cluster.holder(address)).toBe(other);
    injectFault(cluster, "dead-port", third, FOR_LONG_MS);
    cluster.run(15_000);
    cluster.resetOutages();
    // It still renews its Lease over another path.
    injectFault(cluster, "dead-port", other, FOR_LONG_MS);
    cluster.run(60_000);
    expect(cluster.holder(address)).toBe(holder);
    expect(cluster.longestOutageMs).toBeLessThan(35_000);
  },
);

describe("two nodes and a gateway, with no other candidate", () => {
  longTest.each(SEEDS)("the two back off for 30 s, doubling each time (seed %i)", (seed) => {
    const { cluster } = brokenPath(seed, 2);
    cluster.run(25_000);
    expect(mostMoves(cluster)).toBe(1);
    cluster.run(HOUR_MS);
    expect(mostMoves(cluster)).toBeLessThanOrEqual(14);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each(SEEDS)("a dead new holder is replaced once its Lease misses a renewal (seed %i)", (seed) => {
    const broken = brokenPath(seed, 2);
    const { cluster } = broken;
    cluster.run(20_000);
    cluster.invariants.resetGaps();
    injectFault(cluster, "power", newHolder(broken), FOR_LONG_MS);
    cluster.run(20_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(7_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each(SEEDS)(
    "a new holder with a dead port that still renews its Lease is replaced within 30 s (seed %i)",
    (seed) => {
      const broken = brokenPath(seed, 2);
      const { cluster } = broken;
      cluster.run(20_000);
      const dead = newHolder(broken);
      cluster.network.deaf.add(dead);
      cluster.network.mute.add(dead);
      cluster.run(32_000);
      expect(heldBy(cluster, dead)).toEqual([]);
    },
  );
});

test.each(SEEDS.flatMap((seed) => [2, 3].map((nodes) => [seed, nodes] as const)))(
  "failover is as fast as usual after the path is repaired (seed %i, %i nodes)",
  (seed, nodes) => {
    const broken = brokenPath(seed, nodes);
    const { cluster } = broken;
    cluster.run(20_000);
    cluster.network.blocked.clear();
    cluster.run(5_000);
    const dead = newHolder(broken);
    cluster.invariants.resetGaps();
    injectFault(cluster, "power", dead, FOR_LONG_MS);
    cluster.run(20_000);
    expect(heldBy(cluster, dead)).toEqual([]);
    expect(cluster.invariants.longestGapMs).toBeLessThan(FAILOVER_MS);
    expect(allViolations(cluster)).toEqual([]);
  },
);
