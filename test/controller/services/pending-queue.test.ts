import { describe, expect, test } from "@jest/globals";
import { PendingQueue } from "../../../controller/services/pending-queue.ts";

const second = (at: number): string => `2026-01-01T00:00:${String(at).padStart(2, "0")}Z`;

function queueOf(...kinds: readonly string[]): PendingQueue {
  const queue = new PendingQueue();
  // Insert in reverse, so that age order differs from arrival order.
  for (const [at, kind] of [...kinds.entries()].reverse())
    queue.add({ key: `ns/${at}`, createdAt: second(at), requestFingerprint: kind, requestedVips: [] });
  return queue;
}

describe("waking pending Services when an address is freed", () => {
  test("wakes the oldest sixteen, then one more after each reconcile", () => {
    const queue = queueOf(...Array.from({ length: 20 }, () => ""));
    expect(queue.wake()).toEqual(Array.from({ length: 16 }, (_, at) => `ns/${at}`));
    expect(queue.onReconciled("ns/3", true)).toEqual(["ns/16"]);
    expect(queue.onReconciled("ns/3", true)).toEqual([]);
    queue.remove("ns/17");
    expect(queue.onReconciled("ns/0", false)).toEqual(["ns/18"]);
  });

  test("skips identical requests after one fails, until the next address is freed", () => {
    const queue = queueOf(...Array.from({ length: 30 }, (_, at) => (at === 25 ? "other" : "same")));
    queue.wake();
    expect(queue.onReconciled("ns/0", true)).toEqual(["ns/25"]);
    expect(queue.onReconciled("ns/1", true)).toEqual([]);
    expect(queue.wake()).toHaveLength(16);
  });

  test("wakes the next identical request after one succeeds", () => {
    const queue = queueOf(...Array.from({ length: 30 }, () => "same"));
    queue.wake();
    queue.remove("ns/0");
    expect(queue.onReconciled("ns/0", false)).toEqual(["ns/16"]);
  });

  test("wakes every Service in turn when their requests all differ", () => {
    const queue = queueOf(...Array.from({ length: 40 }, () => ""));
    const woken = [...queue.wake()];
    for (let at = 0; at < woken.length; at++) woken.push(...queue.onReconciled(woken[at] ?? "", true));
    expect(woken).toEqual(Array.from({ length: 40 }, (_, at) => `ns/${at}`));
  });

  test("wakes no Service after a reconcile that the queue did not trigger", () => {
    const queue = queueOf("same", "same");
    expect(queue.onReconciled("ns/0", true)).toEqual([]);
    expect(queue.onReconciled("ns/9", false)).toEqual([]);
  });
});

test("finds a Service by its requested address while it is pending", () => {
  const queue = queueOf("");
  const asker = { key: "ns/9", createdAt: second(9), requestFingerprint: "" };
  queue.add({ ...asker, requestedVips: ["v4-1", "v6-1"] });
  queue.add({ ...asker, requestedVips: ["v6-1"] });
  expect([queue.requestersOf("v4-1"), queue.requestersOf("v6-1")]).toEqual([[], ["ns/9"]]);
  queue.remove("ns/9");
  expect(queue.requestersOf("v6-1")).toEqual([]);
});

describe("queue membership", () => {
  test("keeps a Service's position when its request changes, and forgets removed Services", () => {
    const queue = queueOf("", "", "");
    queue.add({ key: "ns/1", createdAt: second(1), requestFingerprint: "new", requestedVips: [] });
    queue.remove("ns/0");
    queue.remove("ns/0");
    expect(queue.all()).toEqual(["ns/1", "ns/2"]);
    expect(queue.size).toBe(2);
    queue.clear();
    expect(queue.all()).toEqual([]);
    expect(queue.wake()).toEqual([]);
  });
});
