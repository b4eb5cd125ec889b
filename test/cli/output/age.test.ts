import { expect, test } from "@jest/globals";
import { formatAge } from "../../../cli/output/age.ts";

const TIMESTAMP = "2026-01-01T00:00:00.000Z";
const [MINUTE, HOUR, DAY] = [60, 3600, 86_400];

test.each([
  [-30, "0s"],
  [0.9, "0s"],
  [45, "45s"],
  [119, "119s"],
  [2 * MINUTE, "2m"],
  [3 * MINUTE + 12, "3m12s"],
  [179 * MINUTE + 59, "179m"],
  [5 * HOUR, "5h"],
  [5 * HOUR + 7 * MINUTE, "5h7m"],
  [47 * HOUR + 30 * MINUTE, "47h"],
  [2 * DAY + 3 * HOUR, "2d3h"],
  [400 * DAY + HOUR, "400d"],
  [740 * DAY, "2y10d"],
  [3000 * DAY, "8y"],
])("%d seconds are shown as %s", (seconds, age) => {
  expect(formatAge(TIMESTAMP, Date.parse(TIMESTAMP) + seconds * 1000)).toBe(age);
});

test.each(["", "soon"])("the age of %j is unknown", (timestamp) => {
  expect(formatAge(timestamp, 0)).toBe("<unknown>");
});
