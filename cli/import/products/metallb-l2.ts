/**
 * Converts MetalLB's L2Advertisements. Several can apply to one pool, so they are merged into the single `l2` block of
 * an IPPool.
 */
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import type { Labels } from "../../../lib/model/meta.ts";
import { type L2Rules, type LabelSelector, matchesSelector, type PreferredNodes } from "../../../lib/model/selector.ts";
import { noteUnknownFields, readInteger, readList, readStrings } from "../input/fields.ts";
import type { FoundObject } from "../input/find.ts";
import { addNote, addProblem, childLocation, type InputLocation, type Report } from "../input/report.ts";
import { formatSelector, mergeSelectors, readSelector, readSelectors } from "../pools/selectors.ts";

/** Whether an advertisement applies to the pool with this name and these labels. */
export type PoolMatcher = (pool: string, labels: Labels) => boolean;

export interface Advertisement {
  readonly appliesTo: PoolMatcher;
  /** Empty means every interface. */
  readonly interfaces: readonly string[];
  /** A node must match at least one selector. Empty means every node. */
  readonly nodes: readonly LabelSelector[];
  /** Weighted node selectors. Among the allowed nodes, those with the highest total weight are preferred. */
  readonly preferred: readonly PreferredNodes[];
  /** Empty means every Service. */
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

/** `raw` is the L2Advertisement's JSON. `at` is its location in the input, and `at.object` its kind and name. */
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

/** Matches pools by name or by label. An advertisement that has neither applies to every pool. */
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
    // A preference that matches every node has no effect.
    return selector === undefined || matchesEverything(selector) || !isValidWeight ? [] : [{ weight, selector }];
  });
}

const MATCH_ALL: LabelSelector = { matchLabels: {}, matchExpressions: [] };

/**
 * Merges the advertisements of one pool into one set of rules. Whatever an IPPool cannot express is reported to the
 * user in a note, which refers to the pool as `noteSubject`.
 */
export function mergeAdvertisements(
  report: Report,
  noteSubject: string,
  advertisements: readonly Advertisement[],
): L2Rules {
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
    addNote(report, noteSubject, text);
  }
  if (hasPerNodeInterfaces(advertisements)) {
    const text = `An IPPool uses one list of interfaces for all nodes, but MetalLB used ${advertisements.map(formatInterfacesAndNodes).join(", and ")}. A node with several of these interfaces may announce on any of them`;
    addNote(report, noteSubject, text);
  }
  if (advertisements.some((advertisement) => advertisement.services.length > 0)) {
    const services = advertisements
      .flatMap((advertisement) => advertisement.services)
      .map(formatSelector)
      .join("; or ");
    const text = `Berth announces every Service with an address from this pool, but MetalLB selected Services by label (${services}). To separate the other Services, create a pool with a serviceSelector`;
    addNote(report, noteSubject, text);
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

/**
 * Whether the advertisements differ in both nodes and interfaces. An IPPool cannot tie interfaces to particular nodes.
 */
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
