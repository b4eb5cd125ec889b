import { expect, test } from "@jest/globals";
import { memoize, memoizeByIdentity } from "../../../lib/runtime/memoize.ts";

test("returns the same object for the same key, and forgets it once the cache is full", () => {
  const split = memoize((key) => key.split(","), 2);
  const first = split("a,b");
  expect(split("c")).toEqual(["c"]);
  expect(split("a,b")).toBe(first);
  split("d");
  expect(split("a,b")).toEqual(["a", "b"]);
  expect(split("a,b")).not.toBe(first);
});

test("throws each time that the function throws", () => {
  const parse = memoize((key) => new URL(key), 2);
  expect(() => parse("?")).toThrow("Invalid URL");
  expect(() => parse("?")).toThrow("Invalid URL");
});

test("memoizeByIdentity reuses a result only for the same object", () => {
  const keysOf = memoizeByIdentity((object: object) => Object.keys(object));
  const object = { a: 1 };
  expect(keysOf(object)).toEqual(["a"]);
  expect(keysOf(object)).toBe(keysOf(object));
  expect(keysOf({ ...object })).not.toBe(keysOf(object));
});
