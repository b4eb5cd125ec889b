/**
 * Tests merging selectors that are combined with OR. They are merged only if the result matches exactly the same
 * labels.
 */
import { expect, test } from "@jest/globals";
import { mergeSelectors } from "../../../cli/import/pools/selectors.ts";
import type { Labels } from "../../../lib/model/meta.ts";
import { type LabelSelector, matchesSelector } from "../../../lib/model/selector.ts";

type Expression = LabelSelector["matchExpressions"][number];

const VALUES = [undefined, "x", "y", "z"];
const every: readonly Labels[] = VALUES.flatMap((a) =>
  VALUES.map((b) => ({ ...(a === undefined ? {} : { a }), ...(b === undefined ? {} : { b }) })),
);

const by = (matchLabels: Labels, ...matchExpressions: readonly Expression[]): LabelSelector => ({
  matchLabels,
  matchExpressions,
});
const among = (key: string, ...values: readonly string[]): Expression => ({ key, operator: "In", values });
const all: readonly LabelSelector[] = [
  by({}),
  by({ a: "x" }),
  by({ a: "y" }),
  by({ b: "x" }),
  by({ a: "x", b: "x" }),
  by({ a: "x", b: "y" }),
  by({}, among("a", "x", "z")),
  by({ b: "x" }, among("a", "y", "z")),
  by({ a: "x" }, among("a", "y")),
  by({}, { key: "a", operator: "Exists", values: [] }),
  by({}, { key: "b", operator: "DoesNotExist", values: [] }),
  by({ a: "x" }, { key: "b", operator: "NotIn", values: ["x"] }),
];

test("preserves the matched labels for every combination of three selectors", () => {
  const takes = (selectors: readonly LabelSelector[]) =>
    every.map((labels) => selectors.some((one) => matchesSelector(one, labels)));
  for (const first of all) {
    for (const second of all) {
      for (const third of all) {
        const merged = mergeSelectors([first, second, third]);
        expect({ first, second, third, takes: takes(merged) }).toEqual({
          first,
          second,
          third,
          takes: takes([first, second, third]),
        });
      }
    }
  }
});

test.each([
  {
    name: "merges several values of the same label",
    given: [by({ a: "x" }), by({ a: "y" }), by({ a: "z" })],
    merged: [by({}, among("a", "x", "y", "z"))],
  },
  {
    name: "keeps only a selector that covers the others",
    given: [by({ a: "x", b: "y" }), by({ a: "x" })],
    merged: [by({ a: "x" })],
  },
  { name: "everything", given: [by({ a: "x" }), by({})], merged: [by({})] },
  {
    name: "keeps selectors on different labels separate",
    given: [by({ a: "x" }), by({ b: "x" })],
    merged: [by({ a: "x" }), by({ b: "x" })],
  },
])("$name", ({ given, merged }) => {
  expect(mergeSelectors(given)).toEqual(merged);
});
