/**
 * Reads label selectors and merges alternatives. Other load balancers accept a list of selectors of which any one may
 * match, but an IPPool has only one selector each for namespaces, Services and nodes.
 */

import { fields } from "../../../lib/model/decode.ts";
import { type LabelSelector, matchesSelector, parseLabelSelector } from "../../../lib/model/selector.ts";
import type { FieldReader } from "../input/field-reader.ts";
import { readList, readStringMap, readStrings } from "../input/fields.ts";
import { addProblem, childLocation } from "../input/report.ts";

type Expression = LabelSelector["matchExpressions"][number];

/** A selector in a form that can be compared: the allowed values for each label, and all other expressions. */
interface Requirements {
  readonly values: ReadonlyMap<string, ReadonlySet<string>>;
  readonly otherExpressions: ReadonlyMap<string, Expression>;
}

/** Leaves out invalid selectors. */
export function readSelectors(items: readonly FieldReader[]): readonly LabelSelector[] {
  return items.flatMap((item) => readSelector(item) ?? []);
}

/**
 * Reports a problem and returns undefined if the selector is invalid. A missing selector matches everything. Values
 * that YAML parsed as numbers or booleans are converted to strings.
 */
export function readSelector({ report, at, raw }: FieldReader): LabelSelector | undefined {
  const { matchLabels, matchExpressions, ...unknown } = raw;
  const [unknownField] = Object.keys(unknown);
  const selector = parseLabelSelector({
    matchLabels: readStringMap(matchLabels),
    matchExpressions: readList(matchExpressions).map((item) => ({
      ...fields(item),
      values: readStrings(fields(item)["values"]),
    })),
  });
  const hasValidValues = selector?.matchExpressions.every(
    ({ operator, values }) => (operator === "In" || operator === "NotIn") === values.length > 0,
  );
  if (hasValidValues && unknownField === undefined) return selector;
  const remedy =
    "Use matchLabels, or matchExpressions with a key and the operator In or NotIn with values, or Exists or DoesNotExist without";
  const location = unknownField === undefined ? at : childLocation(at, unknownField);
  addProblem(report, location, "", `invalid label selector. ${remedy}`);
  return undefined;
}

/**
 * Returns the union of the selectors, merged as far as possible. Selectors that differ only in the values of one label
 * become a single selector.
 */
export function mergeSelectors(selectors: readonly LabelSelector[]): readonly LabelSelector[] {
  const merged: Requirements[] = [];
  for (const selector of selectors) {
    let next = toRequirements(selector);
    // The loop ends because each iteration removes one entry.
    for (
      let index = merged.findIndex((existing) => union(existing, next));
      index >= 0;
      index = merged.findIndex((existing) => union(existing, next))
    ) {
      const [other] = merged.splice(index, 1);
      next = (other && union(other, next)) ?? next;
    }
    merged.push(next);
  }
  return merged.map(toSelector);
}

/** Returns all terms of the selector, with each of its `matchLabels` as an In expression. */
export function toExpressions({ matchLabels, matchExpressions }: LabelSelector): readonly Expression[] {
  const labels = Object.entries(matchLabels).map(([key, value]) => ({ key, operator: "In" as const, values: [value] }));
  return [...labels, ...matchExpressions];
}

/** Returns the shortest selector with these terms. */
export function fromExpressions(matchExpressions: readonly Expression[]): LabelSelector {
  return toSelector(toRequirements({ matchLabels: {}, matchExpressions }));
}

/** Returns the selector for the objects that match both. Undefined matches everything. */
export function intersectSelectors(left: LabelSelector | undefined, right: LabelSelector | undefined): LabelSelector {
  return fromExpressions([left, right].flatMap((selector) => (selector === undefined ? [] : toExpressions(selector))));
}

/** Whether no object can match both selectors. False if that cannot be told from the values that one of them lists. */
export function areDisjoint(left: LabelSelector, right: LabelSelector): boolean {
  const all = [left, right].flatMap(toExpressions);
  return all.some(({ key, operator, values }) => {
    const sameKey = { matchLabels: {}, matchExpressions: all.filter((expression) => expression.key === key) };
    return operator === "In" && !values.some((value) => matchesSelector(sameKey, { [key]: value }));
  });
}

/** Whether `wide` is known to match everything that `narrow` matches. */
export function coversSelector(wide: LabelSelector, narrow: LabelSelector): boolean {
  return covers(toRequirements(wide), toRequirements(narrow));
}

/** Formats a selector for a message, such as `app=sip, media Exists`. */
export function formatSelector({ matchLabels, matchExpressions }: LabelSelector): string {
  const labels = Object.entries(matchLabels).map(([key, value]) => `${key}=${value}`);
  const others = matchExpressions.map(({ key, operator, values }) => `${key} ${operator} ${values.join(",")}`.trim());
  return [...labels, ...others].join(", ") || "everything";
}

export function matchesEverything(selector: LabelSelector | undefined): boolean {
  return selector === undefined || Object.keys(selector.matchLabels).length + selector.matchExpressions.length === 0;
}

function toRequirements({ matchLabels, matchExpressions }: LabelSelector): Requirements {
  const values = new Map(Object.entries(matchLabels).map(([key, value]) => [key, new Set([value])]));
  const otherExpressions = new Map<string, Expression>();
  for (const expression of matchExpressions) {
    if (expression.operator === "In" && !values.has(expression.key))
      values.set(expression.key, new Set(expression.values));
    else otherExpressions.set(JSON.stringify(expression), expression);
  }
  return { values, otherExpressions };
}

function toSelector({ values, otherExpressions }: Requirements): LabelSelector {
  const single = [...values].filter(([, allowed]) => allowed.size === 1);
  const several = [...values].filter(([, allowed]) => allowed.size !== 1);
  return {
    matchLabels: Object.fromEntries(single.map(([key, [value = ""]]) => [key, value])),
    matchExpressions: [
      ...several.map(([key, allowed]) => ({ key, operator: "In" as const, values: [...allowed] })),
      ...otherExpressions.values(),
    ],
  };
}

/** Returns the exact union of the two, or undefined if no single selector can express it. */
function union(left: Requirements, right: Requirements): Requirements | undefined {
  if (covers(left, right)) return left;
  if (covers(right, left)) return right;
  const sameKeys =
    left.values.size === right.values.size && [...left.values.keys()].every((key) => right.values.has(key));
  const sameOthers =
    [...left.otherExpressions.keys()].sort().join() === [...right.otherExpressions.keys()].sort().join();
  if (!sameKeys || !sameOthers) return undefined;
  const different = [...left.values].filter(([key, allowed]) => !sameSet(allowed, right.values.get(key)));
  const [[key, allowed] = ["", new Set<string>()], ...more] = different;
  if (more.length > 0) return undefined;
  return { ...left, values: new Map(left.values).set(key, new Set([...allowed, ...(right.values.get(key) ?? [])])) };
}

/** Whether `wide` matches everything that `narrow` matches. */
function covers(wide: Requirements, narrow: Requirements): boolean {
  const coversValues = [...wide.values].every(([key, allowed]) => {
    const narrowValues = narrow.values.get(key);
    return narrowValues !== undefined && [...narrowValues].every((value) => allowed.has(value));
  });
  return coversValues && [...wide.otherExpressions.keys()].every((key) => narrow.otherExpressions.has(key));
}

function sameSet(left: ReadonlySet<string>, right: ReadonlySet<string> | undefined): boolean {
  return right !== undefined && left.size === right.size && [...left].every((value) => right.has(value));
}
