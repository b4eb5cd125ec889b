/**
 * The first candidate's announcements are rate-limited, so the second candidate, 100 ms later, has not seen them all.
 * Both then announce without a record.
 */
import { expect, test } from "@jest/globals";
import { longTest } from "../../long-test.ts";
import { begin } from "../random/faults.ts";
import { ADDRESS, allOnFirst, FOR_LONG_MS, settled, unsound } from "./story.ts";

longTest.each([1, 2, 3])(
  "with 200 addresses and API calls of two seconds, one of the two nodes keeps announcing (seed %i)",
  (seed) => {
    const cluster = allOnFirst({ seed, addresses: 200 });
    cluster.api.slowMs = 2_000;
    begin(cluster, "power", "n1", FOR_LONG_MS);
    cluster.run(20_000);
    // Make sure that the race actually happened.
    expect(cluster.moves.length).toBeGreaterThan(200);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(cluster.invariants.longestMs).toBeLessThan(250);
    expect(unsound(cluster)).toEqual([]);
  },
);

test("if the failed holder announces between the new holder's rounds, a third node without API access trusts the last announcer", () => {
  const { cluster, holder } = settled();
  const { wire } = cluster;
  const order = cluster.processes.get(holder)?.[0]?.state.placements.get(ADDRESS)?.ordered ?? [];
  const [taker = "", third = ""] = order.map(({ node }) => node).filter((node) => node !== holder);
  cluster.setReach(third, false);
  wire.deaf.add(holder);
  wire.mute.add(holder);
  cluster.run(500);
  expect(cluster.moves).toMatchObject([{ node: taker, reason: "holder-unreachable" }]);
  // The old holder can send again, but still not receive. The new holder confirms its record and announces again.
  wire.mute.delete(holder);
  wire.announce(holder, ADDRESS, "request");
  wire.announce(holder, ADDRESS, "reply");
  cluster.run(200);
  expect(cluster.processes.get(third)?.[0]?.state.addresses.get(ADDRESS)?.lastAnnouncer?.node).toBe(taker);
  // The verdict on the old holder remains, and is reported again within a second.
  cluster.run(4_000);
  expect(cluster.moves).toHaveLength(1);
  expect(cluster.invariants.longestMs).toBe(0);
  cluster.heal();
  cluster.run(10_000);
  expect(unsound(cluster)).toEqual([]);
});

test.each([1, 2, 3, 5, 6])(
  "a node without API access that took over an address recorded for another withdraws within a second of seeing it (seed %i)",
  (seed) => {
    const { cluster, holder } = settled({ seed });
    const { wire } = cluster;
    const order = cluster.processes.get(holder)?.[0]?.state.placements.get(ADDRESS)?.ordered ?? [];
    const [taker = "", named = ""] = order.map(({ node }) => node).filter((node) => node !== holder);
    cluster.setReach(taker, false);
    cluster.run(13_000);
    wire.mute.add(named);
    cluster.run(2_000);
    cluster.unplug(holder);
    cluster.run(400);
    expect(cluster.invariants.answering(ADDRESS)).toEqual([named, taker].sort());
    expect(cluster.holder(ADDRESS)).toBe(named);
    wire.mute.delete(named);
    cluster.run(400);
    // Both nodes announce their addresses to the returning node, which restarts their rounds.
    cluster.plug(holder);
    cluster.run(2_000);
    expect(cluster.invariants.answering(ADDRESS)).toEqual([named]);
    expect(unsound(cluster)).toEqual([]);
  },
);
