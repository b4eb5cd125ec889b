import type { Family } from "../../lib/address/ip.ts";
import type { EndpointSlice } from "../../lib/model/endpoint-slice.ts";

/**
 * The endpoints of one Service in one IP family. Families are kept apart because kube-proxy forwards an address only to
 * endpoints of its own family.
 */
export interface FamilyEndpoints {
  /** At least one endpoint accepts traffic: it is ready, or terminating but still serving. */
  readonly hasAny: boolean;
  /** Nodes with an endpoint that is ready and not terminating. */
  readonly ready: ReadonlySet<string>;
  /** Nodes with an endpoint that accepts traffic. */
  readonly serving: ReadonlySet<string>;
}

export type ServiceEndpoints = Readonly<Record<Family, FamilyEndpoints>>;

/**
 * The little that is cached per EndpointSlice. A cluster has thousands, and few of them belong to a Service with a
 * virtual IP.
 */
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

/** Shared to save memory: an empty set takes 200 bytes, and nearly every Service would need two. */
const NO_ENDPOINTS: FamilyEndpoints = { hasAny: false, ready: new Set(), serving: new Set() };

/** Merges the slices of one Service. */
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
