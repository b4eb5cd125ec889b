/** A holder that is no longer eligible hands its addresses over, whatever happens to the successor. */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import {
  ADDRESS,
  allViolations,
  beginHandOver,
  crossAnnouncements,
  post,
  setTrafficPolicy,
  settledCluster,
  vipOf,
} from "../fixtures.ts";
import { endpointsOn, nodeObject, SERVICE } from "../world/objects.ts";

describe("a hand-over leaves no gap", () => {
  test("in a healthy cluster", () => {
    const { cluster, holder } = settledCluster({ addresses: 4 });
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(8_000);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("if the two nodes' announcements cross while the API server is slow", () => {
    const { cluster, holder } = settledCluster();
    cluster.api.slowMs = 2_000;
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    crossAnnouncements(cluster, holder);
    cluster.run(12_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(1);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("if the only successor is briefly unplugged just as the record names it", () => {
    const { cluster, holder } = settledCluster({ nodes: 2 });
    const successor = beginHandOver(cluster, holder);
    injectFault(cluster, "unplug", successor, 200);
    cluster.run(12_000);
    expect(cluster.holder(ADDRESS)).toBe(successor);
    expect(cluster.moves).toHaveLength(1);
    expect(cluster.invariants.longestGapMs).toBeLessThan(1);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("if a lagging API server later shows the new holder the previous record", () => {
    const { cluster, holder } = settledCluster();
    const before = vipOf(cluster);
    const successor = beginHandOver(cluster, holder);
    cluster.run(5_000);
    post(cluster, successor, { type: "virtual-ip", name: ADDRESS, vip: before });
    cluster.run(5_000);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("with policy Local, if the last local endpoint terminates for only a second", () => {
    const { cluster, holder, others } = settledCluster();
    setTrafficPolicy(cluster, "Local");
    cluster.run(500);
    cluster.api.putEndpoints(SERVICE, endpointsOn(others, [holder, ...others]));
    cluster.run(1_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    cluster.api.putEndpoints(SERVICE, endpointsOn(others));
    cluster.run(5_000);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("no address is handed to a node", () => {
  test("that is shutting down", () => {
    const { cluster, holder, others } = settledCluster({ addresses: 24 });
    const [leaving = ""] = others;
    injectFault(cluster, "sigterm", leaving, 30_000);
    cluster.run(250);
    cluster.moves.length = 0;
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(15_000);
    expect(cluster.moves.map(({ node }) => node)).not.toContain(leaving);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([0, 1])("whose Lease shows that it has no carrier (standby %i)", (index) => {
    const { cluster, holder, others } = settledCluster({ addresses: 12 });
    cluster.unplug(others[index] ?? "");
    cluster.run(5_000);
    cluster.moves.length = 0;
    cluster.resetOutages();
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(8_000);
    expect(new Set(cluster.moves.map(({ reason }) => reason))).toEqual(new Set(["hand-over-not-candidate"]));
    expect(cluster.invariants.longestGapMs).toBe(0);
  });
});

test("if the successor's worker freezes before it announces, the next candidate gets the address after a second", () => {
  const { cluster, holder, others } = settledCluster();
  const first = beginHandOver(cluster, holder);
  for (const process of cluster.processes.get(first) ?? []) process.worker.freeze();
  cluster.run(2_500);
  const second = others.find((node) => node !== first);
  expect(cluster.holder(ADDRESS)).toBe(second);
  expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([second]);
  expect(cluster.invariants.longestGapMs).toBeLessThan(150);
});

test.each([500, 600, 700])(
  "a successor that pauses for %i ms before it announces is not declared failed",
  (pauseMs) => {
    const { cluster, holder } = settledCluster({ addresses: 6 });
    injectFault(cluster, "pause", beginHandOver(cluster, holder), pauseMs);
    cluster.run(8_000);
    // Its other addresses had been announced, so those are rightly taken over.
    const moves = cluster.moves.filter(({ name }) => name === ADDRESS);
    expect(moves.map(({ reason }) => reason)).not.toContain("holder-unreachable");
  },
);
