import { describe, expect, test } from "@jest/globals";
import { ASSUMPTION_TTL_MS, createAssumeCache } from "../../../controller/cluster/assume-cache.ts";

describe("assume cache", () => {
  interface Thing {
    readonly meta: { readonly uid: string; readonly resourceVersion: string };
  }
  const thing = (resourceVersion: string): Thing => ({ meta: { uid: "uid", resourceVersion } });

  test("returns an assumed write until the cache has it or a newer version", () => {
    const cache = new Map([["a", thing("1")]]);
    const believed = createAssumeCache<Thing>((key) => cache.get(key));
    believed.assume("a", thing("5"), 0);
    expect(believed.get("a")).toEqual(thing("5"));
    // An earlier write by another client arrives.
    cache.set("a", thing("3"));
    expect(believed.get("a")).toEqual(thing("5"));
    cache.set("a", thing("6"));
    expect(believed.get("a")).toEqual(thing("6"));
    cache.set("a", thing("1"));
    expect(believed.get("a")).toEqual(thing("1"));
  });

  test("drops an assumption when versions cannot be compared or etcd is restored", () => {
    const cache = new Map([["a", thing("x")]]);
    const believed = createAssumeCache<Thing>((key) => cache.get(key));
    believed.assume("a", thing("y"), 0);
    cache.set("a", thing("z"));
    expect(believed.get("a")).toEqual(thing("z"));
    cache.set("a", thing("2"));
    believed.assume("a", thing("5"), 0);
    believed.expire(Number.POSITIVE_INFINITY);
    expect(believed.get("a")).toEqual(thing("2"));
  });

  test("assumes the creation and the deletion of an object", () => {
    const cache = new Map([["old", thing("1")]]);
    const believed = createAssumeCache<Thing>((key) => cache.get(key));
    believed.assume("new", thing("5"), 0);
    believed.assume("old", undefined, 0);
    expect([believed.get("new"), believed.get("old")]).toEqual([thing("5"), undefined]);
    cache.set("new", thing("7"));
    cache.delete("old");
    expect([believed.get("new"), believed.get("old")]).toEqual([thing("7"), undefined]);
  });

  test("distinguishes its own writes from other clients' when the watch delivers them", () => {
    const cache = new Map([["a", thing("1")]]);
    const believed = createAssumeCache<Thing>((key) => cache.get(key));
    believed.assume("a", thing("5"), 0);
    expect(believed.isConfirmed("a")).toBe(false);
    cache.set("a", thing("6"));
    expect(believed.isConfirmed("a")).toBe(false);
    cache.set("a", thing("5"));
    expect(believed.isConfirmed("a")).toBe(true);
    believed.assume("gone", undefined, 0);
    expect(believed.isConfirmed("gone")).toBe(false);
  });

  test.each(["5", "6"])("does not keep write 5 if the watch delivered version %s before the response", (version) => {
    const cache = new Map([["a", thing(version)]]);
    const believed = createAssumeCache<Thing>((key) => cache.get(key));
    believed.assume("a", thing("5"), 0);
    expect(believed.get("a")).toEqual(thing(version));
    expect(believed.expire(ASSUMPTION_TTL_MS)).toEqual([]);
  });

  test("expires an assumption that the watch never confirms", () => {
    const believed = createAssumeCache<Thing>(() => undefined);
    believed.assume("ghost", thing("5"), 0);
    expect(believed.expire(ASSUMPTION_TTL_MS - 1)).toEqual([]);
    expect(believed.expire(ASSUMPTION_TTL_MS)).toEqual(["ghost"]);
    expect(believed.get("ghost")).toBeUndefined();
  });
});
