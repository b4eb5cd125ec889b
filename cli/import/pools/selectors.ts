/** Several selectors of which one is enough, as one: an IPPool has one for each purpose, and all of it must hold. */
import type { Json } from "../../../lib/model/decode.ts";
import { fields } from "../../../lib/model/decode.ts";
import { type LabelSelector, parseLabelSelector } from "../../../lib/model/selector.ts";
import { labelsOf, listOf, textsOf } from "../input/fields.ts";
import { inside, type Place, type Report, refuse } from "../input/report.ts";

type Expression = LabelSelector["matchExpressions"][number];

/** A selector as it is compared: for each label the values that will do, and whatever else must hold. */
interface Demands {
  readonly values: ReadonlyMap<string, ReadonlySet<string>>;
  readonly others: ReadonlyMap<string, Expression>;
}

/** A list of label selectors; values that YAML takes for numbers or truths are text here. */
export function readSelectors(report: Report, at: Place, raw: Json | undefined): readonly LabelSelector[] {
  return listOf(raw).flatMap((item, index) => readSelector(report, inside(at, index), item) ?? []);
}

export function readSelector(report: Report, at: Place, raw: Json): LabelSelector | undefined {
  const { matchLabels, matchExpressions, ...unknown } = fields(raw);
  const [other] = Object.keys(unknown);
  const selector = parseLabelSelector({
    matchLabels: labelsOf(matchLabels),
    matchExpressions: listOf(matchExpressions).map((item) => ({
      ...fields(item),
      values: textsOf(fields(item)["values"]),
    })),
  });
  if (selector !== undefined && other === undefined) return selector;
  const form = "Use matchLabels, or matchExpressions with a key and the operator In, NotIn, Exists or DoesNotExist";
  refuse(report, other === undefined ? at : inside(at, other), "", `invalid label selector. ${form}`);
  return undefined;
}

/** What takes all that one of them takes, in as few selectors as possible: one, if they differ in a single label. */
export function eitherOf(selectors: readonly LabelSelector[]): readonly LabelSelector[] {
  const merged: Demands[] = [];
  for (const selector of selectors) {
    let next = demandsOf(selector);
    // Bounded: each turn takes one away.
    for (
      let at = merged.findIndex((one) => union(one, next));
      at >= 0;
      at = merged.findIndex((one) => union(one, next))
    ) {
      const [other] = merged.splice(at, 1);
      next = (other && union(other, next)) ?? next;
    }
    merged.push(next);
  }
  return merged.map(selectorOf);
}

/** For a message: `app=sip, media exists`. */
export function selectorText({ matchLabels, matchExpressions }: LabelSelector): string {
  const labels = Object.entries(matchLabels).map(([key, value]) => `${key}=${value}`);
  const others = matchExpressions.map(({ key, operator, values }) => `${key} ${operator} ${values.join(",")}`.trim());
  return [...labels, ...others].join(", ") || "everything";
}

function demandsOf({ matchLabels, matchExpressions }: LabelSelector): Demands {
  const values = new Map(Object.entries(matchLabels).map(([key, value]) => [key, new Set([value])]));
  const others = new Map<string, Expression>();
  for (const expression of matchExpressions) {
    if (expression.operator === "In" && !values.has(expression.key))
      values.set(expression.key, new Set(expression.values));
    else others.set(JSON.stringify(expression), expression);
  }
  return { values, others };
}

function selectorOf({ values, others }: Demands): LabelSelector {
  const single = [...values].filter(([, allowed]) => allowed.size === 1);
  const several = [...values].filter(([, allowed]) => allowed.size !== 1);
  return {
    matchLabels: Object.fromEntries(single.map(([key, [value = ""]]) => [key, value])),
    matchExpressions: [
      ...several.map(([key, allowed]) => ({ key, operator: "In" as const, values: [...allowed] })),
      ...others.values(),
    ],
  };
}

/** Exactly what the two take together; undefined if no single selector does. */
function union(left: Demands, right: Demands): Demands | undefined {
  if (covers(left, right)) return left;
  if (covers(right, left)) return right;
  const sameKeys =
    left.values.size === right.values.size && [...left.values.keys()].every((key) => right.values.has(key));
  const sameOthers = [...left.others.keys()].sort().join() === [...right.others.keys()].sort().join();
  if (!sameKeys || !sameOthers) return undefined;
  const different = [...left.values].filter(([key, allowed]) => !sameSet(allowed, right.values.get(key)));
  const [[key, allowed] = ["", new Set<string>()], ...more] = different;
  if (more.length > 0) return undefined;
  return { ...left, values: new Map(left.values).set(key, new Set([...allowed, ...(right.values.get(key) ?? [])])) };
}

/** Whether `wide` takes whatever `narrow` takes. */
function covers(wide: Demands, narrow: Demands): boolean {
  const isLoose = [...wide.values].every(([key, allowed]) => {
    const asked = narrow.values.get(key);
    return asked !== undefined && [...asked].every((value) => allowed.has(value));
  });
  return isLoose && [...wide.others.keys()].every((key) => narrow.others.has(key));
}

function sameSet(left: ReadonlySet<string>, right: ReadonlySet<string> | undefined): boolean {
  return right !== undefined && left.size === right.size && [...left].every((value) => right.has(value));
}
