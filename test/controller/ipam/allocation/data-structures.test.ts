/** Compares the data structures that speed up choosing among thousands of pools with naive implementations. */
import { describe, expect, test } from "@jest/globals";
import { createBitSet, intersection, withBitFlipped } from "../../../../controller/ipam/allocation/bit-set.ts";
import { createPersistentList, entryAt, withEntry } from "../../../../controller/ipam/allocation/persistent-list.ts";
import { seededRandom } from "../../../../lib/runtime/random.ts";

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

describe("persistent list", () => {
  test.each([0, 1, 31, 32, 33, 1_024, 1_025, 40_000])("replaces one of %d entries", (length) => {
    const plain = Array.from({ length }, (_, at) => at);
    const list = createPersistentList(plain);
    const random = seededRandom(length);
    let changed = list;
    for (let round = 0; round < Math.min(length, 100); round++) {
      const at = Math.floor(random() * length);
      plain[at] = -round;
      changed = withEntry(changed, at, -round);
    }
    expect(plain.map((_, at) => entryAt(changed, at))).toEqual(plain);
    expect(plain.every((_, at) => entryAt(list, at) === at)).toBe(true);
    expect(entryAt(list, length)).toBeUndefined();
  });
});
