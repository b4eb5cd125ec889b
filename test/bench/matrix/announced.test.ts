import { expect, test } from "@jest/globals";
import { contradiction } from "./announced.ts";

test.each([
  ["True", true, true, undefined],
  ["True", false, true, "Announced is True, but no node replies"],
  ["False", false, false, undefined],
  ["False", true, true, "Announced is False, but a node replies"],
  ["Unknown", true, true, undefined],
  ["Unknown", false, true, undefined],
  ["Unknown", true, false, "Announced is Unknown, but no Lease has expired"],
  [undefined, true, false, "Announced is missing"],
])("%s with reply %s and expired Lease %s", (status, hasReply, hasExpiredLease, expected) => {
  expect(contradiction({ status, hasReply, hasExpiredLease })).toBe(expected);
});
