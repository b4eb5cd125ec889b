/** Reads MetalLB's L2Advertisements. */

import type { Labels } from "../../../lib/model/meta.ts";
import { matchesSelector, type PreferredNodes } from "../../../lib/model/selector.ts";
import type { FieldReader } from "../input/field-reader.ts";
import type { Advertisement } from "../pools/advertisements.ts";
import { matchesEverything, readSelector, readSelectors } from "../pools/selectors.ts";

/** Whether an advertisement applies to the pool with this name and these labels. */
export type PoolMatcher = (pool: string, labels: Labels) => boolean;

export interface L2Advertisement extends Advertisement {
  readonly appliesTo: PoolMatcher;
}

const FIELDS = [
  "ipAddressPools",
  "ipAddressPoolSelectors",
  "nodeSelectors",
  "interfaces",
  "serviceSelectors",
  "preferredNodeSelectors",
];

/** @param spec the spec of an L2Advertisement */
export function readAdvertisement(spec: FieldReader): L2Advertisement {
  spec.noteUnknown(FIELDS);
  return {
    appliesTo: readPoolMatcher(spec),
    interfaces: spec.strings("interfaces"),
    nodes: readSelectors(spec.items("nodeSelectors")),
    preferred: spec.items("preferredNodeSelectors").flatMap((item) => readPreferred(item) ?? []),
    services: readSelectors(spec.items("serviceSelectors")),
  };
}

/** Matches pools by name or by label. An advertisement that has neither applies to every pool. */
export function readPoolMatcher(spec: FieldReader): PoolMatcher {
  const names = spec.strings("ipAddressPools");
  const selectors = readSelectors(spec.items("ipAddressPoolSelectors"));
  return (pool, labels) =>
    names.length + selectors.length === 0 ||
    names.includes(pool) ||
    selectors.some((selector) => matchesSelector(selector, labels));
}

function readPreferred(item: FieldReader): PreferredNodes | undefined {
  const weight = item.integer("weight") ?? 0;
  const isValidWeight = weight >= 1 && weight <= 100;
  if (!isValidWeight) item.reject("weight", "must be between 1 and 100", String(weight));
  const selector = readSelector(item.child("preference"));
  // A preference that matches every node has no effect.
  return selector === undefined || matchesEverything(selector) || !isValidWeight ? undefined : { weight, selector };
}
