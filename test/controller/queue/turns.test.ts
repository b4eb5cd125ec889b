import { describe, expect, test } from "@jest/globals";
import { VipLocks } from "../../../controller/queue/turns.ts";

/** Returns locks in which `a` holds the lock on `x` and the others are waiting for it. */
function queueFor(x: string, ...others: readonly string[]): VipLocks {
  const turns = new VipLocks();
  expect(turns.tryAcquire("a", [x])).toBe(true);
  for (const one of others) expect(turns.tryAcquire(one, [x])).toBe(false);
  return turns;
}

describe("who may write to a VirtualIP", () => {
  test("one at a time, in the order in which they came", () => {
    const turns = queueFor("x", "b", "c");
    expect(turns.tryAcquire("d", ["y"])).toBe(true);
    expect(turns.release("a")).toEqual(["b"]);
    expect(turns.tryAcquire("b", ["x"])).toBe(true);
    expect(turns.release("b")).toEqual(["c"]);
    expect(turns.tryAcquire("c", ["x"])).toBe(true);
    expect(turns.release("c")).toEqual([]);
  });

  test("one that was called and has nothing to write any more calls the next", () => {
    const turns = queueFor("x", "b", "c");
    turns.release("a");
    expect(turns.release("b")).toEqual(["c"]);
  });

  test("one that was called while somebody else was faster waits again, and is not forgotten", () => {
    const turns = queueFor("x", "b", "c");
    turns.release("a");
    expect(turns.tryAcquire("late", ["x"])).toBe(true);
    expect(turns.tryAcquire("b", ["x"])).toBe(false);
    expect(turns.release("b")).toEqual([]);
    expect(turns.release("late")).toEqual(["c"]);
    expect(turns.release("c")).toEqual(["b"]);
  });

  test("of two families both or none: nobody keeps one while he waits for the other", () => {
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
