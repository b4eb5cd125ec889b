/** Label selectors, and the `l2` block that IPPools and VirtualIPs share. */
import { type Json, textMap, texts, trimmedTexts } from "./decode.ts";
import * as field from "./field.ts";
import type { Labels } from "./meta.ts";

const EXPRESSION_FIELDS = {
  key: field.required(field.text),
  operator: field.required(field.oneOf("In", "NotIn", "Exists", "DoesNotExist")),
  values: field.omitEmpty(field.plain(texts)),
};
type Expression = field.Values<typeof EXPRESSION_FIELDS>;

/** Speakers of different versions compare hashes of parsed selectors, so the order of these fields must not change. */
const SELECTOR_FIELDS = {
  matchLabels: field.omitEmpty(field.plain(textMap)),
  matchExpressions: field.omitEmpty(field.list(field.object(EXPRESSION_FIELDS))),
};
/** A metav1.LabelSelector. */
export type LabelSelector = field.Values<typeof SELECTOR_FIELDS>;

/** An invalid selector makes the whole object invalid, because a guess could select the wrong nodes or Services. */
export const optionalSelector = field.optional(field.object(SELECTOR_FIELDS));

/** Works like a pod's preferred node affinity. */
const PREFERRED_FIELDS = {
  /** 1 to 100. */
  weight: field.required(field.integer),
  /** Required, because an absent selector would prefer every node. */
  selector: field.required(optionalSelector),
};
export type PreferredNodes = field.Values<typeof PREFERRED_FIELDS>;

export const L2_FIELDS = {
  /** Names or globs (`eth*`). If empty, the interface whose connected subnet contains the address is used. */
  interfaces: field.omitEmpty(field.plain(trimmedTexts)),
  /** If absent, all nodes match. */
  nodeSelector: optionalSelector,
  /** Of two eligible nodes, the one with the larger sum of the weights of its matching entries is preferred. */
  preferred: field.omitEmpty(field.list(field.object(PREFERRED_FIELDS))),
};
/** The nodes and interfaces on which an address may be announced. */
export type L2Rules = field.Values<typeof L2_FIELDS>;

/**
 * Whether the labels satisfy the selector (Kubernetes, "Labels and Selectors"). An absent or empty selector matches
 * everything.
 */
export function matchesSelector(selector: LabelSelector | undefined, labels: Labels): boolean {
  if (selector === undefined) return true;
  return (
    Object.entries(selector.matchLabels).every(([key, value]) => labels[key] === value) &&
    selector.matchExpressions.every((expression) => matchesExpression(expression, labels))
  );
}

/** For `l2.interfaces`. `*` matches any run of characters and `?` matches one. All other characters are literal. */
export function matchesGlob(glob: string, name: string): boolean {
  const pattern = glob
    .replace(/[.+^${}()|[\]\\]/g, "\\$&")
    .replaceAll("*", ".*")
    .replaceAll("?", ".");
  return new RegExp(`^${pattern}$`).test(name);
}

/** The keys of the labels on which the selector's result depends. */
export function selectorLabelKeys(selector: LabelSelector | undefined): readonly string[] {
  return selector ? [...Object.keys(selector.matchLabels), ...selector.matchExpressions.map(({ key }) => key)] : [];
}

/** As in Kubernetes, NotIn also matches objects that lack the label. */
function matchesExpression(expression: Expression, labels: Labels): boolean {
  const value = Object.hasOwn(labels, expression.key) ? labels[expression.key] : undefined;
  switch (expression.operator) {
    case "In":
      return value !== undefined && expression.values.includes(value);
    case "NotIn":
      return value === undefined || !expression.values.includes(value);
    case "Exists":
      return value !== undefined;
    case "DoesNotExist":
      return value === undefined;
  }
}

/** The sum of the weights of all entries whose selector matches the labels; 0 if none does. */
export function preferenceScore(preferred: readonly PreferredNodes[], labels: Labels): number {
  return preferred.reduce((sum, { weight, selector }) => sum + (matchesSelector(selector, labels) ? weight : 0), 0);
}

/** Returns undefined if an expression has an unknown operator or no key. */
export function parseLabelSelector(raw: Json): LabelSelector | undefined {
  return field.parseFields(SELECTOR_FIELDS, raw);
}

export function labelSelectorJson(selector: LabelSelector): Json {
  return field.fieldsJson(SELECTOR_FIELDS, selector);
}

/** Returns undefined if a selector is invalid. */
export function parseL2Rules(raw: Json | undefined): L2Rules | undefined {
  return field.parseFields(L2_FIELDS, raw);
}

export function l2RulesJson(l2: L2Rules): Json {
  return field.fieldsJson(L2_FIELDS, l2);
}
