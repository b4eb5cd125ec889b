/** The part of the allocation state that pools with `spec.dhcp` use. A lease is identified by its MAC. */
import type { NameIndex } from "../../../lib/collections/name-index.ts";
import type { DhcpReport } from "../../../lib/model/dhcp.ts";
import { serviceKey } from "../../../lib/model/service.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { ClusterRange } from "../pools/cluster-ranges.ts";

/** A lease that a Service has or waits for. */
export interface LeaseNeed {
  readonly mac: string;
  readonly pool: string;
  /** The address that the Service has or requests. */
  readonly address?: string | undefined;
}

export interface NodeDhcpReport extends DhcpReport {
  readonly node: string;
}

export interface DhcpState {
  /** The result of each Service's latest plan, by `namespace/name`. The lease that the Service has comes first. */
  readonly needs: Map<string, readonly LeaseNeed[]>;
  /** The names of the VirtualIPs that have Services, by MAC. A MAC has two while its address changes. */
  readonly vipsByMac: NameIndex;
  /** What the running speakers report, by MAC. */
  reports: ReadonlyMap<string, NodeDhcpReport>;
  serviceCidrs: readonly ClusterRange[];
}

export interface ListedLease extends Omit<LeaseNeed, "address"> {
  /** The newest VirtualIP with this MAC. Undefined while the Services wait. */
  readonly vip: VirtualIP | undefined;
  /** The Services that have or need the lease, as `namespace/name`. */
  readonly users: ReadonlySet<string>;
}

interface LeaseSources {
  readonly dhcp: DhcpState;
  readonly vips: ReadonlyMap<string, VirtualIP>;
}

export function createDhcpState(): DhcpState {
  return { needs: new Map(), vipsByMac: new Map(), reports: new Map(), serviceCidrs: [] };
}

export function setLeaseNeeds({ needs }: DhcpState, key: string, list: readonly LeaseNeed[] | undefined): void {
  if (list === undefined) needs.delete(key);
  else needs.set(key, list);
}

/** The MAC under which the VirtualIP's lease must be renewed, or "" if there is none. */
export function leasedMacOf(vip: VirtualIP | undefined): string {
  return vip?.dhcp === undefined || vip.services.length === 0 || vip.address.includes(":") ? "" : vip.dhcp.mac;
}

/** The leases that VirtualIPs have, and then those that Services need, by MAC. Linear in the number of their Services. */
export function listLeases({ dhcp, vips }: LeaseSources): ReadonlyMap<string, ListedLease> {
  const leases = new Map<string, ListedLease & { readonly users: Set<string> }>();
  for (const [mac, names] of dhcp.vipsByMac) {
    const all = [...names].sort().flatMap((name) => vips.get(name) ?? []);
    const vip = all.reduce((a, b) => (b.meta.creationTimestamp > a.meta.creationTimestamp ? b : a));
    const users = new Set(all.flatMap(({ services }) => services.map(serviceKey)));
    leases.set(mac, { mac, pool: vip.pool, vip, users });
  }
  for (const [key, needs] of dhcp.needs) {
    for (const need of needs) {
      const lease = leases.get(need.mac) ?? { ...need, vip: undefined, users: new Set<string>() };
      lease.users.add(key);
      leases.set(need.mac, lease);
    }
  }
  return leases;
}

export function leasesOfPool(sources: LeaseSources, pool: string): readonly ListedLease[] {
  return [...listLeases(sources).values()].filter((lease) => lease.pool === pool);
}
