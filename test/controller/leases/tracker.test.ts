import { expect, test } from "@jest/globals";
import { LeaseTracker } from "../../../controller/leases/tracker.ts";

/** Has seen a new version of the Lease of n1 at each of these times. */
function seenAt(...timesMs: readonly number[]): LeaseTracker {
  const tracker = new LeaseTracker();
  for (const atMs of timesMs)
    tracker.observe("n1", { instance: "pod/1", renewTime: `${atMs}`, leaseSeconds: 10 }, atMs);
  return tracker;
}

test.each([
  ["seen once", [1_000], {}, "unconfirmed", 11_000],
  ["renewed", [0, 3_000], {}, "fresh", 13_000],
  ["of a kubelet", [0, 3_000], { timeout: "kubelet" }, "fresh", 14_000],
  ["that reports foreign hosts", [0, 3_000], { timeout: "foreignHosts" }, "fresh", 63_000],
  ["renewed before an outage", [0, 3_000], { sinceMs: 90_000 }, "unconfirmed", 100_000],
  ["renewed as an outage ended", [0, 90_000], { sinceMs: 90_000 }, "unconfirmed", 100_000],
  ["renewed after an outage", [0, 90_001], { sinceMs: 90_000 }, "fresh", 100_001],
  ["first seen after an outage", [91_000], { sinceMs: 90_000 }, "unconfirmed", 101_000],
  ["missing after an outage", [], { sinceMs: 90_000 }, "unconfirmed", 100_000],
] as const)("a Lease %s (seen at %j, with %j) is %s until %i ms", (_, timesMs, options, state, expiryMs) => {
  const tracker = seenAt(...timesMs);
  expect(tracker.expiryMs("n1", options)).toBe(expiryMs);
  expect(tracker.state("n1", expiryMs - 1, options)).toBe(state);
  expect(tracker.state("n1", expiryMs, options)).toBe("expired");
});

test("a write that is no renewal neither confirms a Lease nor delays its expiry", () => {
  const tracker = seenAt(0);
  tracker.observe("n1", { instance: "pod/1", renewTime: "0", leaseSeconds: 10 }, 5_000);
  expect([tracker.state("n1", 5_000), tracker.state("n1", 10_000)]).toEqual(["unconfirmed", "expired"]);
});

test("a Lease that was just released is fresh", () => {
  const tracker = seenAt(0);
  tracker.observe("n1", { instance: "", renewTime: "0", leaseSeconds: 10 }, 20_000);
  expect(tracker.state("n1", 20_000)).toBe("fresh");
});

test.each<[string, (tracker: LeaseTracker) => void]>([
  ["it was deleted", (tracker) => tracker.observe("n1", undefined, 4_000)],
  ["a new watch has started", (tracker) => tracker.clear()],
])("a Lease is expired once %s, and unconfirmed when it appears again", (_, forget) => {
  const tracker = seenAt(0, 3_000);
  forget(tracker);
  expect(tracker.state("n1", 4_000)).toBe("expired");
  tracker.observe("n1", { instance: "pod/1", renewTime: "5000", leaseSeconds: 10 }, 5_000);
  expect(tracker.state("n1", 5_000)).toBe("unconfirmed");
});

test("a speaker's Lease expires after its latest duration, but a kubelet's does not", () => {
  const tracker = seenAt(0);
  tracker.observe("n1", { instance: "pod/2", renewTime: "1000", leaseSeconds: 40 }, 1_000);
  expect([tracker.expiryMs("n1"), tracker.expiryMs("n1", { timeout: "kubelet" })]).toEqual([41_000, 12_000]);
  tracker.observe("n1", { instance: "pod/3", renewTime: "2000", leaseSeconds: 10 }, 2_000);
  expect(tracker.expiryMs("n1")).toBe(12_000);
});
