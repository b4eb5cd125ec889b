import { expect, test } from "@jest/globals";
import { parseLeaderLease } from "../../../lib/model/leader-lease.ts";
import { parseRenewal } from "../../../lib/model/speaker-lease.ts";

test.each([
  [null, 10, 10],
  ["40", 10, 10],
  [-1, 10, 10],
  [8, 10, 10],
  [32, 32, 40],
  [48, 48, 60],
  [86_400, 60, 60],
])("a duration of %j means leaseSeconds %i for a speaker and %i for a leader", (leaseDurationSeconds, ...expected) => {
  const raw = { metadata: { name: "lease" }, spec: { leaseDurationSeconds } };
  expect([parseRenewal(raw).leaseSeconds, parseLeaderLease(raw).leaseSeconds]).toEqual(expected);
});
