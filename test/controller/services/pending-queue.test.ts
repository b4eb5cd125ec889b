import { describe, expect, test } from "@jest/globals";
import { PendingQueue } from "../../../controller/services/pending-queue.ts";

const second = (at: number): string => `2026-01-01T00:00:${String(at).padStart(2, "0")}Z`;

function roomOf(...kinds: readonly string[]): PendingQueue {
  const room = new PendingQueue();
  // Insert in reverse, so that age order differs from arrival order.
  for (const [at, kind] of [...kinds.entries()].reverse())
    room.add({ key: `ns/${at}`, createdAt: second(at), requestFingerprint: kind, requestedVips: [] });
  return room;
}

describe("waking pending Services when an address is freed", () => {
  test("wakes the oldest sixteen, then one more after each reconcile", () => {
    const room = roomOf(...Array.from({ length: 20 }, () => ""));
    expect(room.wake()).toEqual(Array.from({ length: 16 }, (_, at) => `ns/${at}`));
    expect(room.onReconciled("ns/3", true)).toEqual(["ns/16"]);
    expect(room.onReconciled("ns/3", true)).toEqual([]);
    room.remove("ns/17");
    expect(room.onReconciled("ns/0", false)).toEqual(["ns/18"]);
  });

  test("skips identical requests after one fails, until the next address is freed", () => {
    const room = roomOf(...Array.from({ length: 30 }, (_, at) => (at === 25 ? "other" : "same")));
    room.wake();
    expect(room.onReconciled("ns/0", true)).toEqual(["ns/25"]);
    expect(room.onReconciled("ns/1", true)).toEqual([]);
    expect(room.wake()).toHaveLength(16);
  });

  test("wakes the next identical request after one succeeds", () => {
    const room = roomOf(...Array.from({ length: 30 }, () => "same"));
    room.wake();
    room.remove("ns/0");
    expect(room.onReconciled("ns/0", false)).toEqual(["ns/16"]);
  });

  test("wakes every Service in turn when their requests all differ", () => {
    const room = roomOf(...Array.from({ length: 40 }, () => ""));
    const queue = [...room.wake()];
    for (let at = 0; at < queue.length; at++) queue.push(...room.onReconciled(queue[at] ?? "", true));
    expect(queue).toEqual(Array.from({ length: 40 }, (_, at) => `ns/${at}`));
  });

  test("wakes no Service after a reconcile that the queue did not trigger", () => {
    const room = roomOf("same", "same");
    expect(room.onReconciled("ns/0", true)).toEqual([]);
    expect(room.onReconciled("ns/9", false)).toEqual([]);
  });
});

test("finds a Service by its requested address while it is pending", () => {
  const room = roomOf("");
  const asker = { key: "ns/9", createdAt: second(9), requestFingerprint: "" };
  room.add({ ...asker, requestedVips: ["v4-1", "v6-1"] });
  room.add({ ...asker, requestedVips: ["v6-1"] });
  expect([room.requestersOf("v4-1"), room.requestersOf("v6-1")]).toEqual([[], ["ns/9"]]);
  room.remove("ns/9");
  expect(room.requestersOf("v6-1")).toEqual([]);
});

describe("queue membership", () => {
  test("keeps a Service's position when its request changes, and forgets removed Services", () => {
    const room = roomOf("", "", "");
    room.add({ key: "ns/1", createdAt: second(1), requestFingerprint: "new", requestedVips: [] });
    room.remove("ns/0");
    room.remove("ns/0");
    expect(room.all()).toEqual(["ns/1", "ns/2"]);
    expect(room.size).toBe(2);
    room.clear();
    expect(room.all()).toEqual([]);
    expect(room.wake()).toEqual([]);
  });
});
