/** The state of the cluster that a Service's addresses are decided from, and how it is built from the caches. */

import type { Cache } from "../../lib/kube/informer.ts";
import type { IPPool } from "../../lib/model/ip-pool.ts";
import { CLUSTER_NAMESPACE, type Namespace } from "../../lib/model/namespace.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { LeaseTracker } from "../leases/tracker.ts";
import {
  type Allocations,
  createAllocations,
  setPools,
  setRequests,
  setService,
  setVip,
} from "./allocation/allocations.ts";
import { activePools, type Pools, setPool } from "./pools/pools.ts";
import { type ReservedAddressCaches, ReservedAddressSource } from "./pools/reserved-address-source.ts";
import type { RuleContext } from "./rules/pool-rules.ts";
import { isProxyRuledOut } from "./rules/quarantine.ts";
import { requestedIps } from "./rules/requests.ts";
import { recordSharingInfo } from "./rules/sharing.ts";

export interface PlanContext extends RuleContext {
  readonly pools: Pools;
  /** By `namespace/name`. */
  readonly serviceOf?: (key: string) => Service | undefined;
  /** Whether a live speaker still announces a BGP route to the address. */
  readonly isRouted?: (vip: VirtualIP) => boolean;
}

export interface Caches extends ReservedAddressCaches {
  readonly services: Cache<Service>;
  readonly vips: Cache<VirtualIP>;
  readonly pools: Cache<IPPool>;
  readonly namespaces: Cache<Namespace>;
}

/** The context that a newly elected controller would build from these caches. */
export function buildPlanContext(caches: Caches): PlanContext {
  const renewals = new LeaseTracker();
  for (const lease of caches.leases.list()) renewals.observe(lease.node, lease, caches.clock.monotonicMs());
  const reserved = new ReservedAddressSource(caches, renewals);
  const pools = loadPools(caches, new Map());
  const allocations = loadAllocations(caches, reserved);
  rebuildAllocator(allocations, pools, reserved);
  return {
    allocations,
    pools,
    namespaceLabels: (name) => caches.namespaces.get(name)?.labels,
    clusterUid: caches.namespaces.get(CLUSTER_NAMESPACE)?.uid,
    serviceOf: (key) => caches.services.get(key),
  };
}

/** `known` supplies the last valid spec of a pool whose current spec is invalid. */
export function loadPools({ pools }: Caches, known: Pools): Pools {
  const existing: Pools = new Map([...known].filter(([name]) => pools.get(name) !== undefined));
  return pools.list().reduce((all, pool) => setPool(all, pool.meta.name, pool), existing);
}

/** Records all VirtualIPs and Services. The result has no pools until `rebuildAllocator` is called. */
export function loadAllocations({ vips, services }: Caches, reserved: ReservedAddressSource): Allocations {
  const allocations = createAllocations();
  for (const vip of vips.list()) setVip(allocations, vip.meta.name, vip);
  for (const service of services.list()) {
    const key = serviceKey(service.meta);
    setService(allocations, key, service);
    setRequests(allocations, key, requestedIps(service));
    reserved.recordService(key, service);
    recordSharingInfo(allocations, key, service);
  }
  return allocations;
}

/** Call it after the pools or the reserved addresses have changed. */
export function rebuildAllocator(allocations: Allocations, pools: Pools, source: ReservedAddressSource): void {
  allocations.poolsWithUnansweredProbe = source.poolsWithUnansweredProbe();
  const { reserved, unknownSubnets, ranges } = source.read((ip) => isProxyRuledOut(allocations, pools, ip));
  setPools(allocations, activePools(pools, reserved, unknownSubnets, ranges));
  allocations.reserved = reserved;
  allocations.dhcp.serviceCidrs = ranges.services;
}
