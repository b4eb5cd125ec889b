import type { Family } from "../../lib/address/ip.ts";
import type { EndpointSlice } from "../../lib/model/endpoint-slice.ts";

/** Endpoints of one Service and family: an IPv6 address is only ever translated to IPv6 endpoints. */
export interface FamilyEndpoints {
  /** Some endpoint takes traffic: ready, or terminating and still serving. */
  readonly hasAny: boolean;
  /** Nodes with an endpoint that is ready and not terminating. */
  readonly ready: ReadonlySet<string>;
  /** Nodes with an endpoint that takes traffic. */
  readonly serving: ReadonlySet<string>;
}

export type ServiceEndpoints = Readonly<Record<Family, FamilyEndpoints>>;

/** What is kept of a slice: a cluster has thousands, and hardly any of them belongs to an address of ours. */
export interface SliceSummary {
  /** `namespace/name`. */
  readonly service: string;
  readonly addressType: EndpointSlice["addressType"];
  readonly hasAny: boolean;
  readonly ready: readonly string[];
  readonly serving: readonly string[];
}

export function summariseSlice(slice: EndpointSlice): SliceSummary {
  const serving = slice.endpoints.filter((endpoint) => endpoint.ready || endpoint.serving);
  const ready = slice.endpoints.filter((endpoint) => endpoint.ready && !endpoint.terminating);
  const nodeNamesOf = (list: typeof serving) =>
    [...new Set(list.map((endpoint) => endpoint.nodeName))].filter((name) => name !== "");
  return {
    service: `${slice.meta.namespace}/${slice.service}`,
    addressType: slice.addressType,
    hasAny: serving.length > 0,
    ready: nodeNamesOf(ready),
    serving: nodeNamesOf(serving),
  };
}

/** An empty set takes 200 bytes, and nearly every Service of a cluster has two. */
const NO_ENDPOINTS: FamilyEndpoints = { hasAny: false, ready: new Set(), serving: new Set() };

/** Sums up the slices of one Service. */
export function mergeServiceSlices(slices: readonly SliceSummary[]): ServiceEndpoints {
  const mergeFamily = (type: SliceSummary["addressType"]): FamilyEndpoints => {
    const familySlices = slices.filter((slice) => slice.addressType === type);
    if (!familySlices.some((slice) => slice.hasAny)) return NO_ENDPOINTS;
    return {
      hasAny: true,
      ready: new Set(familySlices.flatMap((slice) => slice.ready)),
      serving: new Set(familySlices.flatMap((slice) => slice.serving)),
    };
  };
  return { 4: mergeFamily("IPv4"), 6: mergeFamily("IPv6") };
}
