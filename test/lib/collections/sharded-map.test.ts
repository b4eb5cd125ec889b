import { expect, test } from "@jest/globals";
import { changedKeys, withChanges } from "../../../lib/collections/sharded-map.ts";
import { longTest } from "../../long-test.ts";
import { seededRandom } from "../../seeded-random.ts";

longTest("matches a Map under random changes, reports the changed keys, and leaves earlier versions intact", () => {
  const random = seededRandom(1);
  const below = (limit: number): number => Math.floor(random() * limit);
  let map: ReadonlyMap<string, number> = new Map();
  let expected = new Map<string, number>();
  for (let round = 0; round < 40; round++) {
    const changes = Array.from({ length: below(300) }, () => [`key-${below(2_500)}`, below(4) || undefined] as const);
    const [before, expectedBefore] = [map, expected];
    map = withChanges(before, changes);
    expected = new Map(expectedBefore);
    for (const [key, value] of changes) {
      if (value === undefined) expected.delete(key);
      else expected.set(key, value);
    }
    expect([map.size, Object.fromEntries(map)]).toEqual([expected.size, Object.fromEntries(expected)]);
    expect(Object.fromEntries(before)).toEqual(Object.fromEntries(expectedBefore));
    const keys = [...new Set(changes.map(([key]) => key))].sort();
    expect(keys.map((key) => [map.has(key), map.get(key)])).toEqual(
      keys.map((key) => [expected.has(key), expected.get(key)]),
    );
    expect(changedKeys(before, map).toSorted()).toEqual(
      keys.filter((key) => expectedBefore.get(key) !== expected.get(key)),
    );
  }
  expect(map).not.toBeInstanceOf(Map);
  const visited: [string, number][] = [];
  map.forEach((value, key) => void visited.push([key, value]));
  expect([[...map.keys()], [...map.values()]]).toEqual([
    visited.map(([key]) => key),
    visited.map(([, value]) => value),
  ]);
});

test.each([1, 2_000])("returns the same map of %d entries if the changes change nothing", (size) => {
  const map = withChanges(
    new Map<string, number>(),
    Array.from({ length: size }, (_, index) => [`key-${index}`, index]),
  );
  expect(
    withChanges(map, [
      ["key-0", 0],
      ["absent", undefined],
    ]),
  ).toBe(map);
});
