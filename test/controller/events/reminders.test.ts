import { expect, test } from "@jest/globals";
import { REMINDER_INTERVAL_MS, Reminders } from "../../../controller/events/reminders.ts";

const reminderOf = (message: string, dueMs: number) => ({ reason: "NoPool", message, dueMs });
const texts = (found: ReturnType<Reminders["takeDue"]>) => found.map((one) => `${one.name} ${one.reminder.message}`);

test("emits a reminder when due and then periodically, however often it is set, and times each one separately", () => {
  const reminders = new Reminders();
  reminders.set("service", "a", [reminderOf("x", 10)]);
  expect(texts(reminders.takeDue(9))).toEqual([]);
  expect(texts(reminders.takeDue(10))).toEqual(["a x"]);
  reminders.set("service", "a", [reminderOf("x", 11), reminderOf("y", 20)]);
  expect(texts(reminders.takeDue(20))).toEqual(["a y"]);
  expect(texts(reminders.takeDue(10 + REMINDER_INTERVAL_MS))).toEqual(["a x"]);
  reminders.set("service", "a", []);
  expect(texts(reminders.takeDue(Number.MAX_SAFE_INTEGER))).toEqual([]);
});

test("emits thousands of reminders in batches", () => {
  const reminders = new Reminders();
  for (let at = 0; at < 100; at++) reminders.set("service", `${at}`, [reminderOf("x", 0)]);
  const found = [0, 1, 2, 3].map((now) => texts(reminders.takeDue(now)));
  expect(found.map((one) => one.length)).toEqual([40, 40, 20, 0]);
  expect(new Set(found.flat()).size).toBe(100);
});
