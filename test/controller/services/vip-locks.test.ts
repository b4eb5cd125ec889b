import { describe, expect, test } from "@jest/globals";
import { VipLocks } from "../../../controller/services/vip-locks.ts";

/** Returns locks in which `a` holds the lock on `x` and the others are waiting for it. */
function queueFor(x: string, ...others: readonly string[]): VipLocks {
  const turns = new VipLocks();
  expect(turns.tryAcquire("a", [x])).toBe(true);
  for (const one of others) expect(turns.tryAcquire(one, [x])).toBe(false);
  return turns;
}

describe("VirtualIP locks", () => {
  test("grants the lock to one Service at a time, in order of arrival", () => {
    const turns = queueFor("x", "b", "c");
    expect(turns.tryAcquire("d", ["y"])).toBe(true);
    expect(turns.release("a")).toEqual(["b"]);
    expect(turns.tryAcquire("b", ["x"])).toBe(true);
    expect(turns.release("b")).toEqual(["c"]);
    expect(turns.tryAcquire("c", ["x"])).toBe(true);
    expect(turns.release("c")).toEqual([]);
  });

  test("wakes the next waiter when a woken Service no longer needs the lock", () => {
    const turns = queueFor("x", "b", "c");
    turns.release("a");
    expect(turns.release("b")).toEqual(["c"]);
  });

  test("requeues a woken Service when another one acquired the lock first", () => {
    const turns = queueFor("x", "b", "c");
    turns.release("a");
    expect(turns.tryAcquire("late", ["x"])).toBe(true);
    expect(turns.tryAcquire("b", ["x"])).toBe(false);
    expect(turns.release("b")).toEqual([]);
    expect(turns.release("late")).toEqual(["c"]);
    expect(turns.release("c")).toEqual(["b"]);
  });

  test("acquires the locks of both families or neither, so that none is held while waiting", () => {
    const turns = queueFor("x", "b");
    expect(turns.tryAcquire("c", ["y", "x"])).toBe(false);
    expect(turns.tryAcquire("d", ["y"])).toBe(true);
    expect(turns.release("a")).toEqual(["b"]);
    expect(turns.release("b")).toEqual(["c"]);
    expect(turns.tryAcquire("c", ["y", "x"])).toBe(false);
    expect(turns.release("c")).toEqual([]);
    expect(turns.release("d")).toEqual(["c"]);
    expect(turns.tryAcquire("c", ["y", "x"])).toBe(true);
  });
});
