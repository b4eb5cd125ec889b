/**
 * Works out from EndpointSlices which nodes have endpoints for the Services of a VirtualIP. This limits which nodes may
 * announce the address.
 */
import type { Family } from "../../lib/address/ip.ts";
import type { EndpointSlice, SliceBackends } from "../../lib/model/endpoint-slice.ts";
import { formatSharingAdvice } from "../../lib/model/sharing-advice.ts";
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
 * each of those Services that has externalTrafficPolicy Local and a ready endpoint somewhere.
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
  /** If the address is shared, the Services that restrict `readyNodes`, by `namespace/name`. Never empty. */
  readonly localSharers?: readonly { readonly service: string; readonly ready: ReadonlySet<string> }[];
}

/** Endpoints that exclude no node. */
export const ANY_ENDPOINT: AddressEndpoints = {
  hasServices: true,
  hasAny: true,
  readyNodes: undefined,
  servingNodes: undefined,
};

/**
 * A Service without a ready endpoint never restricts where the others are announced, although its terminating pods may
 * then lose traffic. If no Service has a ready endpoint, a node may announce as long as it can serve any of them.
 */
export function addressEndpoints(
  vip: VirtualIP,
  family: Family,
  byService: ReadonlyMap<string, ServiceEndpoints>,
): AddressEndpoints {
  const found = vip.services.map(({ namespace, name, externalTrafficPolicy }) => {
    const service = `${namespace}/${name}`;
    const { hasAny, ready, serving, isOnEveryNode } = byService.get(service)?.[family] ?? NO_ENDPOINTS;
    const isLocal = externalTrafficPolicy === "Local" && !isOnEveryNode;
    // Endpoints that are on no node serve only the policy Cluster.
    const isReady = ready.size > 0 || (!isLocal && hasAny && serving.size === 0);
    return { service, hasAny, ready, serving, isLocal, isReady };
  });
  const unrestricted = { ...ANY_ENDPOINT, hasServices: found.length > 0, hasAny: found.some(({ hasAny }) => hasAny) };
  const local = found.filter(({ isLocal }) => isLocal);
  if (!found.some(({ isReady }) => isReady)) {
    if (local.length === 0 || found.some(({ isLocal, hasAny }) => !isLocal && hasAny)) return unrestricted;
    const servingNodes = local.map(({ serving }) => serving).reduce((left, right) => left.union(right));
    return { ...unrestricted, readyNodes: NO_ENDPOINTS.ready, servingNodes };
  }
  const required = local.filter(({ isReady }) => isReady);
  if (required.length === 0) return unrestricted;
  return {
    ...unrestricted,
    readyNodes: required.map(({ ready }) => ready).reduce((left, right) => left.intersection(right)),
    servingNodes: required.map(({ serving }) => serving).reduce((left, right) => left.intersection(right)),
    ...(found.length > 1 ? { localSharers: required } : {}),
  };
}

/** The remedy for a shared address that no node can announce, if its Local Services restrict the nodes. */
export function sharingAdvice({ localSharers }: AddressEndpoints): string | undefined {
  return localSharers && formatSharingAdvice(localSharers.map(({ service }) => service));
}

export type EndpointExclusion = "no-endpoint" | "local-endpoint-terminating" | "no-local-endpoint";

/** Why the endpoints keep a node from announcing the address, if they do. */
export function endpointExclusion(endpoints: AddressEndpoints, node: string): EndpointExclusion | undefined {
  if (!endpoints.hasAny) return "no-endpoint";
  if (endpoints.readyNodes === undefined || endpoints.readyNodes.has(node)) return undefined;
  return endpoints.servingNodes?.has(node) === true ? "local-endpoint-terminating" : "no-local-endpoint";
}
