/** MetalLB's L2Advertisements: several for one pool add up, and an IPPool has one `l2` block. */
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import type { Labels } from "../../../lib/model/meta.ts";
import { type L2Rules, type LabelSelector, matchesSelector, type PreferredNodes } from "../../../lib/model/selector.ts";
import { noteUnknownFields, readInteger, readList, readStrings } from "../input/fields.ts";
import type { FoundObject } from "../input/find.ts";
import { addNote, addProblem, childLocation, type InputLocation, type Report } from "../input/report.ts";
import { formatSelector, mergeSelectors, readSelector, readSelectors } from "../pools/selectors.ts";

/** Whether an advertisement is for the pool of this name and these labels. */
export type PoolMatcher = (pool: string, labels: Labels) => boolean;

export interface Advertisement {
  readonly appliesTo: PoolMatcher;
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

export function readAdvertisement(report: Report, { raw, at }: FoundObject): Advertisement {
  const spec = fields(raw["spec"]);
  const location = childLocation(at, "spec");
  const selectors = (field: string) => readSelectors(report, childLocation(location, field), spec[field]);
  noteUnknownFields(report, at.object, location, spec, FIELDS);
  return {
    appliesTo: readPoolMatcher(report, { raw, at }),
    interfaces: readStrings(spec["interfaces"]),
    nodes: selectors("nodeSelectors"),
    preferred: readPreferred(report, childLocation(location, "preferredNodeSelectors"), spec),
    services: selectors("serviceSelectors"),
  };
}

/** By name or by label; with neither it takes every pool. */
export function readPoolMatcher(report: Report, { raw, at }: FoundObject): PoolMatcher {
  const spec = fields(raw["spec"]);
  const names = readStrings(spec["ipAddressPools"]);
  const selectors = readSelectors(
    report,
    childLocation(at, "spec.ipAddressPoolSelectors"),
    spec["ipAddressPoolSelectors"],
  );
  return (pool, labels) =>
    names.length + selectors.length === 0 ||
    names.includes(pool) ||
    selectors.some((selector) => matchesSelector(selector, labels));
}

function readPreferred(report: Report, at: InputLocation, spec: JsonObject): readonly PreferredNodes[] {
  return readList(spec["preferredNodeSelectors"]).flatMap((item, index) => {
    const location = childLocation(at, index);
    const entry = fields(item);
    const weight = readInteger(report, location, entry, "weight") ?? 0;
    const isValidWeight = weight >= 1 && weight <= 100;
    if (!isValidWeight)
      addProblem(report, childLocation(location, "weight"), String(weight), "must be between 1 and 100");
    const selector = readSelector(report, childLocation(location, "preference"), entry["preference"] ?? {});
    // To prefer every node is to prefer none.
    return selector === undefined || matchesEverything(selector) || !isValidWeight ? [] : [{ weight, selector }];
  });
}

const MATCH_ALL: LabelSelector = { matchLabels: {}, matchExpressions: [] };

/** All that the advertisements allow together, and what an IPPool cannot say. */
export function mergeAdvertisements(report: Report, about: string, advertisements: readonly Advertisement[]): L2Rules {
  const interfaces = advertisements.some((advertisement) => advertisement.interfaces.length === 0)
    ? []
    : advertisements.flatMap((advertisement) => advertisement.interfaces);
  const nodes = advertisements.some((advertisement) => advertisement.nodes.length === 0)
    ? []
    : mergeSelectors(advertisements.flatMap((advertisement) => advertisement.nodes));
  const [nodeSelector, ...others] = nodes;
  if (nodeSelector !== undefined && others.length > 0) {
    const omitted = others.map(formatSelector).join("; or ");
    const text = `Only nodes matching ${formatSelector(nodeSelector)} will announce this pool, because its nodeSelectors cannot be merged into one selector. Not imported: ${omitted}. Add a common label to all these nodes and select that label`;
    addNote(report, about, text);
  }
  if (hasPerNodeInterfaces(advertisements)) {
    const text = `An IPPool uses one list of interfaces for all nodes, but MetalLB used ${advertisements.map(formatInterfacesAndNodes).join(", and ")}. A node with several of these interfaces may announce on any of them`;
    addNote(report, about, text);
  }
  if (advertisements.some((advertisement) => advertisement.services.length > 0)) {
    const services = advertisements
      .flatMap((advertisement) => advertisement.services)
      .map(formatSelector)
      .join("; or ");
    const text = `Berth announces every Service with an address from this pool, but MetalLB selected Services by label (${services}). To separate the other Services, create a pool with a serviceSelector`;
    addNote(report, about, text);
  }
  const preferred = advertisements.flatMap((advertisement) => advertisement.preferred);
  return {
    interfaces: [...new Set(interfaces)],
    nodeSelector: matchesEverything(nodeSelector) ? undefined : nodeSelector,
    preferred,
  };
}

function matchesEverything(selector: LabelSelector | undefined): boolean {
  return selector === undefined || formatSelector(selector) === formatSelector(MATCH_ALL);
}

/** Whether nodes and interfaces differ together from one advertisement to the next. */
function hasPerNodeInterfaces(advertisements: readonly Advertisement[]): boolean {
  const differs = (keyOf: (advertisement: Advertisement) => string) => new Set(advertisements.map(keyOf)).size > 1;
  return (
    differs(({ interfaces }) => [...interfaces].sort().join()) &&
    differs(({ nodes }) => nodes.map(formatSelector).sort().join())
  );
}

function formatInterfacesAndNodes({ interfaces, nodes }: Advertisement): string {
  return `${interfaces.join(", ") || "every interface"} on ${nodes.map(formatSelector).join(" or ") || "every node"}`;
}
