import { describe, expect, test } from "@jest/globals";
import { ObjectCache } from "../../../lib/kube/object-cache.ts";
import { asText, fields, type Json } from "../../../lib/model/decode.ts";

const thing = (name: string, resourceVersion: string, text: string): Json => ({
  metadata: { name, uid: `uid-${name}`, resourceVersion },
  text,
});
const textOf = (raw: Json) => asText(fields(raw)["text"]);
const whole = { type: "page", first: true, last: true, rolledBack: false } as const;
const first = { ...whole, last: false };
const last = { ...whole, first: false };

describe("a list that replaces everything", () => {
  test("does not parse an object again if its version is known", () => {
    const cache = new ObjectCache(textOf);
    cache.apply({ ...whole, items: [thing("a", "5", "old")] });
    const change = cache.apply({ ...whole, items: [thing("a", "5", "new")] });
    expect([change.changed, cache.get("a")]).toEqual([[], "old"]);
  });

  test("parses a known version again after a rollback", () => {
    const cache = new ObjectCache(textOf);
    cache.apply({ ...whole, items: [thing("a", "5", "old")] });
    const change = cache.apply({ ...whole, items: [thing("a", "5", "new")], rolledBack: true });
    expect([change.changed, cache.get("a")]).toEqual([["a"], "new"]);
  });

  test("parses each page on arrival and applies them after the last", () => {
    const read: string[] = [];
    const cache = new ObjectCache((raw) => {
      const text = textOf(raw);
      read.push(text ?? "");
      return text;
    });
    cache.apply({ ...whole, items: [thing("a", "1", "old"), thing("gone", "2", "old")] });
    const page = cache.apply({ ...first, items: [thing("b", "3", "new")] });
    expect([read, page.changed, cache.list()]).toEqual([["old", "old", "new"], [], ["old", "old"]]);
    expect(cache.apply({ ...last, items: [thing("a", "1", "old")] }).changed).toEqual(["b", "gone"]);
    expect(cache.list()).toEqual(["old", "new"]);
  });

  test("discards the pages of an abandoned list", () => {
    const cache = new ObjectCache(textOf);
    cache.apply({ ...first, items: [thing("gone", "1", "old")] });
    cache.apply({ ...first, items: [thing("a", "2", "new")] });
    expect(cache.apply({ ...last, items: [thing("b", "3", "new")] }).changed).toEqual(["a", "b"]);
  });
});
