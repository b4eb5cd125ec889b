/** MetalLB's L2Advertisements: several for one pool add up, and an IPPool has one `l2` block. */
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import type { Labels } from "../../../lib/model/meta.ts";
import { type L2Rules, type LabelSelector, matchesSelector, type PreferredNodes } from "../../../lib/model/selector.ts";
import { listOf, numberOf, tellUnknown, textsOf } from "../input/fields.ts";
import type { Found } from "../input/find.ts";
import { inside, type Place, type Report, refuse, tell } from "../input/report.ts";
import { eitherOf, readSelector, readSelectors, selectorText } from "../pools/selectors.ts";

/** Whether an advertisement is for the pool of this name and these labels. */
export type Taker = (pool: string, labels: Labels) => boolean;

export interface Advertisement {
  readonly takes: Taker;
  /** None: every interface. */
  readonly interfaces: readonly string[];
  /** None: every node. One of them is enough. */
  readonly nodes: readonly LabelSelector[];
  readonly preferred: readonly PreferredNodes[];
  /** None: every Service. */
  readonly services: readonly LabelSelector[];
}

const FIELDS = [
  "ipAddressPools",
  "ipAddressPoolSelectors",
  "nodeSelectors",
  "interfaces",
  "serviceSelectors",
  "preferredNodeSelectors",
];

export function readAdvertisement(report: Report, { raw, at }: Found): Advertisement {
  const spec = fields(raw["spec"]);
  const place = inside(at, "spec");
  const selectors = (field: string) => readSelectors(report, inside(place, field), spec[field]);
  tellUnknown(report, at.object, place, spec, FIELDS);
  return {
    takes: takerOf(report, { raw, at }),
    interfaces: textsOf(spec["interfaces"]),
    nodes: selectors("nodeSelectors"),
    preferred: readPreferred(report, inside(place, "preferredNodeSelectors"), spec),
    services: selectors("serviceSelectors"),
  };
}

/** By name or by label; with neither it takes every pool. */
export function takerOf(report: Report, { raw, at }: Found): Taker {
  const spec = fields(raw["spec"]);
  const names = textsOf(spec["ipAddressPools"]);
  const selectors = readSelectors(report, inside(at, "spec.ipAddressPoolSelectors"), spec["ipAddressPoolSelectors"]);
  return (pool, labels) =>
    names.length + selectors.length === 0 ||
    names.includes(pool) ||
    selectors.some((selector) => matchesSelector(selector, labels));
}

function readPreferred(report: Report, at: Place, spec: JsonObject): readonly PreferredNodes[] {
  return listOf(spec["preferredNodeSelectors"]).flatMap((item, index) => {
    const place = inside(at, index);
    const entry = fields(item);
    const weight = numberOf(report, place, entry, "weight") ?? 0;
    const isWeight = weight >= 1 && weight <= 100;
    if (!isWeight) refuse(report, inside(place, "weight"), String(weight), "must be between 1 and 100");
    const selector = readSelector(report, inside(place, "preference"), entry["preference"] ?? {});
    // To prefer every node is to prefer none.
    return selector === undefined || isAny(selector) || !isWeight ? [] : [{ weight, selector }];
  });
}

const ANY: LabelSelector = { matchLabels: {}, matchExpressions: [] };

/** All that the advertisements allow together, and what an IPPool cannot say. */
export function l2RulesOf(report: Report, about: string, taking: readonly Advertisement[]): L2Rules {
  const interfaces = taking.some((one) => one.interfaces.length === 0) ? [] : taking.flatMap((one) => one.interfaces);
  const nodes = taking.some((one) => one.nodes.length === 0) ? [] : eitherOf(taking.flatMap((one) => one.nodes));
  const [nodeSelector, ...others] = nodes;
  if (nodeSelector !== undefined && others.length > 0) {
    const left = others.map(selectorText).join("; or ");
    const text = `Only nodes matching ${selectorText(nodeSelector)} will announce this pool, because its nodeSelectors cannot be merged into one selector. Not imported: ${left}. Add a common label to all these nodes and select that label`;
    tell(report, about, text);
  }
  if (isPaired(taking)) {
    const text = `An IPPool uses one list of interfaces for all nodes, but MetalLB used ${taking.map(pairText).join(", and ")}. A node with several of these interfaces may announce on any of them`;
    tell(report, about, text);
  }
  if (taking.some((one) => one.services.length > 0)) {
    const services = taking
      .flatMap((one) => one.services)
      .map(selectorText)
      .join("; or ");
    const text = `Berth announces every Service with an address from this pool, but MetalLB selected Services by label (${services}). To separate the other Services, create a pool with a serviceSelector`;
    tell(report, about, text);
  }
  const preferred = taking.flatMap((one) => one.preferred);
  return {
    interfaces: [...new Set(interfaces)],
    nodeSelector: isAny(nodeSelector) ? undefined : nodeSelector,
    preferred,
  };
}

function isAny(selector: LabelSelector | undefined): boolean {
  return selector === undefined || selectorText(selector) === selectorText(ANY);
}

/** Whether nodes and interfaces differ together from one advertisement to the next. */
function isPaired(taking: readonly Advertisement[]): boolean {
  const differs = (textOf: (one: Advertisement) => string) => new Set(taking.map(textOf)).size > 1;
  return (
    differs(({ interfaces }) => [...interfaces].sort().join()) &&
    differs(({ nodes }) => nodes.map(selectorText).sort().join())
  );
}

function pairText({ interfaces, nodes }: Advertisement): string {
  return `${interfaces.join(", ") || "every interface"} on ${nodes.map(selectorText).join(" or ") || "every node"}`;
}
