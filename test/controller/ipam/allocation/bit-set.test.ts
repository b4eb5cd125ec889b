import { describe, expect, test } from "@jest/globals";
import { createBitSet, intersection, withBitFlipped } from "../../../../controller/ipam/allocation/bit-set.ts";

describe("bit set", () => {
  test("returns the intersection in ascending order", () => {
    const one = createBitSet([0, 31, 32, 63, 64, 95], 96);
    const other = createBitSet([0, 1, 31, 63, 64, 94], 96);
    expect([...intersection(one, other)]).toEqual([0, 31, 63, 64]);
    expect([...intersection(createBitSet([], 0), createBitSet([], 0))]).toEqual([]);
  });

  test("returns a new set when a bit is flipped", () => {
    const before = createBitSet([31], 40);
    const after = withBitFlipped(withBitFlipped(before, 31), 33);
    expect([...intersection(before, before)]).toEqual([31]);
    expect([...intersection(after, after)]).toEqual([33]);
  });
});
