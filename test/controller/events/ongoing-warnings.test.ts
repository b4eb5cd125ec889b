import { expect, test } from "@jest/globals";
import { vipReminders } from "../../../controller/events/ongoing-warnings.ts";
import type { Condition } from "../../../lib/model/meta.ts";
import { vipOf } from "../../objects.ts";

const HOUR_MS = 3_600_000;
const SINCE = "2026-01-01T00:00:00Z";

/**
 * Returns the minutes until each reminder is due for a condition that is `ageMs` old. Empty if it needs no reminder.
 */
function dueInMinutes(type: string, status: Condition["status"], reason: string, ageMs: number): readonly number[] {
  const condition = { type, status, reason, message: "m", lastTransitionTime: SINCE, observedGeneration: undefined };
  const vip = { ...vipOf("10.0.0.1", undefined), conditions: [condition] };
  return vipReminders(vip, 1_000, Date.parse(SINCE) + ageMs).map(({ dueMs }) => (dueMs - 1_000) / 60_000);
}

test.each([
  ["Announced", "False", "NoNode", 0, [58]],
  ["Announced", "False", "NoNode", HOUR_MS / 2, [28]],
  ["Announced", "False", "NoNode", 5 * HOUR_MS, [0]],
  ["Announced", "False", "NoEndpoint", 0, [5]],
  ["Announced", "True", "Announced", HOUR_MS, []],
  ["Announced", "False", "AddressInUse", 0, []],
  ["Conflict", "True", "ForeignHost", 0, [58]],
  ["Conflict", "False", "NoConflict", HOUR_MS, []],
  ["InPool", "False", "OutsideSpec", HOUR_MS, []],
] as const)("condition %s=%s (%s), %d ms old, is reported in %j minutes", (type, status, reason, ageMs, minutes) => {
  expect(dueInMinutes(type, status, reason, ageMs)).toEqual(minutes);
});
