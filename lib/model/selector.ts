import { asInteger, asText, fields, type Json, parseAll, textMap, texts } from "./decode.ts";
import type { Labels } from "./meta.ts";

/**
 * The nodes and interfaces on which an address may be announced. This is the IPPool's `l2` block. It is copied into
 * each VirtualIP (the resource for one allocated address), so that the nodes need not read IPPools.
 */
export interface L2Rules {
  /** Names or globs (`eth*`). If empty, the interface whose connected subnet contains the address is used. */
  readonly interfaces: readonly string[];
  /** Selects Nodes by label, with equality and set-based terms. If absent, all nodes match. */
  readonly nodeSelector: LabelSelector | undefined;
  /** Which nodes are preferred. A node's preference is the sum of the weights of the entries that match it. */
  readonly preferred: readonly PreferredNodes[];
}

/**
 * Works like a pod's preferred node affinity: of two eligible nodes, the one with the larger sum of weights is
 * preferred.
 */
export interface PreferredNodes {
  /** 1 to 100. */
  readonly weight: number;
  readonly selector: LabelSelector;
}

export interface LabelSelector {
  readonly matchLabels: Labels;
  readonly matchExpressions: readonly {
    readonly key: string;
    readonly operator: "In" | "NotIn" | "Exists" | "DoesNotExist";
    readonly values: readonly string[];
  }[];
}

type Expression = LabelSelector["matchExpressions"][number];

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

/** Parses a metav1.LabelSelector. Returns undefined if an expression has an unknown operator or no key. */
export function parseLabelSelector(raw: Json): LabelSelector | undefined {
  const selector = fields(raw);
  const matchExpressions = parseAll(selector["matchExpressions"], parseExpression);
  return matchExpressions && { matchLabels: textMap(selector["matchLabels"]), matchExpressions };
}

function parseExpression(raw: Json): Expression | undefined {
  const expression = fields(raw);
  const key = asText(expression["key"]);
  const operator = asText(expression["operator"]);
  if (key === undefined || !isOperator(operator)) return undefined;
  return { key, operator, values: texts(expression["values"]) };
}

function isOperator(text: string | undefined): text is Expression["operator"] {
  return text === "In" || text === "NotIn" || text === "Exists" || text === "DoesNotExist";
}

/**
 * Parses the `l2` block of an IPPool or VirtualIP. Returns undefined if a selector is invalid, because a guess could
 * announce the address on the wrong nodes.
 */
export function parseL2Rules(raw: Json | undefined): L2Rules | undefined {
  const l2 = fields(raw);
  // A YAML block scalar can add a trailing newline or space. Interface names never contain white space.
  const interfaces = texts(l2["interfaces"]).map((name) => name.trim());
  const preferred = parseAll(l2["preferred"], parsePreferred);
  const rawSelector = l2["nodeSelector"];
  if (preferred === undefined) return undefined;
  if (rawSelector === undefined || rawSelector === null) return { interfaces, nodeSelector: undefined, preferred };
  const nodeSelector = parseLabelSelector(rawSelector);
  return nodeSelector && { interfaces, nodeSelector, preferred };
}

/** An entry without a selector is invalid: it would prefer every node. */
function parsePreferred(raw: Json): PreferredNodes | undefined {
  const entry = fields(raw);
  const weight = asInteger(entry["weight"]);
  const rawSelector = entry["selector"];
  if (weight === undefined || rawSelector === undefined || rawSelector === null) return undefined;
  const selector = parseLabelSelector(rawSelector);
  return selector && { weight, selector };
}

/** The sum of the weights of all entries whose selector matches the labels; 0 if none does. */
export function preferenceScore(preferred: readonly PreferredNodes[], labels: Labels): number {
  return preferred.reduce((sum, { weight, selector }) => sum + (matchesSelector(selector, labels) ? weight : 0), 0);
}

/** Serialises the `l2` block. Empty parts are omitted, so that equal rules give equal JSON. */
export function l2RulesJson(l2: L2Rules): Json {
  const { interfaces, nodeSelector, preferred } = l2;
  return {
    ...(interfaces.length > 0 ? { interfaces } : {}),
    ...(nodeSelector === undefined ? {} : { nodeSelector: labelSelectorJson(nodeSelector) }),
    ...(preferred.length > 0
      ? { preferred: preferred.map(({ weight, selector }) => ({ weight, selector: labelSelectorJson(selector) })) }
      : {}),
  };
}

export function labelSelectorJson(selector: LabelSelector): Json {
  const { matchLabels, matchExpressions } = selector;
  return {
    ...(Object.keys(matchLabels).length > 0 ? { matchLabels } : {}),
    ...(matchExpressions.length > 0
      ? {
          matchExpressions: matchExpressions.map(({ key, operator, values }) =>
            values.length > 0 ? { key, operator, values } : { key, operator },
          ),
        }
      : {}),
  };
}
