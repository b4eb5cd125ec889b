/**
 * Works out from EndpointSlices which nodes have endpoints for the Services of a VirtualIP. This limits which nodes may
 * announce the address.
 */
import type { Family } from "../../lib/address/ip.ts";
import type { EndpointSlice, SliceBackends } from "../../lib/model/endpoint-slice.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";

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
  /** Cilium serves the Service on every node, without endpoints. Both sets are then empty. */
  readonly isOnEveryNode?: true;
}

export type ServiceEndpoints = Readonly<Record<Family, FamilyEndpoints>>;

/**
 * The few fields that are cached per EndpointSlice, to save memory. A cluster has thousands of slices, and few of them
 * belong to a Service with a VirtualIP. `hasAny`, `ready` and `serving` have the same meaning as in FamilyEndpoints.
 */
export interface SliceSummary {
  /** The slice's Service, as `namespace/name`. */
  readonly service: string;
  readonly addressType: EndpointSlice["addressType"];
  readonly hasAny: boolean;
  readonly ready: readonly string[];
  readonly serving: readonly string[];
  readonly isPlaceholder?: true;
  /** Cached only with avoidDeadNodes. */
  readonly backends?: SliceBackends;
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
    ...(slice.isPlaceholder ? { isPlaceholder: true } : {}),
  };
}

/**
 * Shared to save memory: an empty set takes 200 bytes, and nearly every Service has no endpoints in one of the two
 * families.
 */
const NO_ENDPOINTS: FamilyEndpoints = { hasAny: false, ready: new Set(), serving: new Set() };
const ON_EVERY_NODE: FamilyEndpoints = { ...NO_ENDPOINTS, hasAny: true, isOnEveryNode: true };

/**
 * Merges the slices of one Service. A Gateway with TCP or UDP routes has real endpoints beside Cilium's placeholder.
 * They take precedence, because with externalTrafficPolicy Local only their nodes serve every port.
 */
export function mergeServiceSlices(slices: readonly SliceSummary[]): ServiceEndpoints {
  const mergeFamily = (type: SliceSummary["addressType"]): FamilyEndpoints => {
    const familySlices = slices.filter((slice) => slice.addressType === type);
    const hasNodes = familySlices.some((slice) => slice.serving.length > 0);
    if (!hasNodes && slices.some((slice) => slice.isPlaceholder)) return ON_EVERY_NODE;
    if (!familySlices.some((slice) => slice.hasAny)) return NO_ENDPOINTS;
    return {
      hasAny: true,
      ready: new Set(familySlices.flatMap((slice) => slice.ready)),
      serving: new Set(familySlices.flatMap((slice) => slice.serving)),
    };
  };
  return { 4: mergeFamily("IPv4"), 6: mergeFamily("IPv6") };
}

/**
 * The combined endpoints of all Services that share an address. To announce the address, a node needs an endpoint of
 * each of those Services that has externalTrafficPolicy Local.
 */
export interface AddressEndpoints {
  /** At least one Service uses the address. */
  readonly hasServices: boolean;
  /**
   * At least one of the Services has a ready or serving endpoint somewhere. One Service is enough, so that a Service
   * without endpoints does not make the shared address unreachable for the others.
   */
  readonly hasAny: boolean;
  /**
   * With externalTrafficPolicy Local, the nodes that have a ready endpoint. undefined with Cluster, where any node will
   * do.
   */
  readonly readyNodes: ReadonlySet<string> | undefined;
  /** With externalTrafficPolicy Local, the nodes that have an endpoint that still serves traffic, ready or not. */
  readonly servingNodes: ReadonlySet<string> | undefined;
}

/** Endpoints that exclude no node. */
export const ANY_ENDPOINT: AddressEndpoints = {
  hasServices: true,
  hasAny: true,
  readyNodes: undefined,
  servingNodes: undefined,
};

export function addressEndpoints(
  vip: VirtualIP,
  family: Family,
  byService: ReadonlyMap<string, ServiceEndpoints>,
): AddressEndpoints {
  const found = vip.services.map((service) => ({
    local: service.externalTrafficPolicy === "Local",
    endpoints: byService.get(`${service.namespace}/${service.name}`)?.[family],
  }));
  const local = found.filter((entry) => entry.local && !entry.endpoints?.isOnEveryNode).map((entry) => entry.endpoints);
  return {
    hasServices: found.length > 0,
    hasAny: found.some((entry) => entry.endpoints?.hasAny === true),
    readyNodes: intersection(local.map((localEndpoints) => localEndpoints?.ready)),
    servingNodes: intersection(local.map((localEndpoints) => localEndpoints?.serving)),
  };
}

/** Returns undefined for an empty list. An undefined element counts as an empty set. */
function intersection(sets: readonly (ReadonlySet<string> | undefined)[]): ReadonlySet<string> | undefined {
  const [first, ...rest] = sets.map((set) => set ?? new Set<string>());
  return first === undefined ? undefined : rest.reduce((left, right) => left.intersection(right), first);
}

export type EndpointExclusion = "no-endpoint" | "local-endpoint-terminating" | "no-local-endpoint";

/** Why the endpoints keep a node from announcing the address, if they do. */
export function endpointExclusion(endpoints: AddressEndpoints, node: string): EndpointExclusion | undefined {
  if (!endpoints.hasAny) return "no-endpoint";
  if (endpoints.readyNodes === undefined || endpoints.readyNodes.has(node)) return undefined;
  return endpoints.servingNodes?.has(node) === true ? "local-endpoint-terminating" : "no-local-endpoint";
}
