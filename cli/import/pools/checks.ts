/** Puts imported pools through the controller's own checks, and finds the pool that will own an address. */

import { type ClusterRanges, clusterRanges } from "../../../controller/ipam/pools/cluster-ranges.ts";
import { runs } from "../../../controller/ipam/pools/interval-set.ts";
import { isFatal, type PoolProblem } from "../../../controller/ipam/pools/pool-config.ts";
import { type ActivePool, activePools, type Pools, setPool } from "../../../controller/ipam/pools/pools.ts";
import {
  collectReservedAddresses,
  type ReservedAddress,
  reservedExternalIps,
} from "../../../controller/ipam/pools/reserved-addresses.ts";
import type { Family, Ip } from "../../../lib/address/ip.ts";
import { cidrRange, rangesOverlap } from "../../../lib/address/range.ts";
import { parseIPPool } from "../../../lib/model/ip-pool.ts";
import { parseNodeAddresses } from "../../../lib/model/node.ts";
import { parseServiceCidr, type Service, serviceKey } from "../../../lib/model/service.ts";
import type { FoundObject } from "../input/find.ts";
import { addNote, addProblem, formatShortList, type Report } from "../input/report.ts";
import { buildPoolObject, isBgpOnly, type NamedPool } from "./pools.ts";

/** What the input says about the rest of the cluster. */
export interface ClusterFacts {
  readonly nodeAddresses: readonly ReservedAddress[];
  readonly externalIps: readonly ReservedAddress[];
  readonly ranges: ClusterRanges;
}

/** Returns the pool that owns the address in Berth. Where pools overlap, only one does. */
export type FindOwner = (ip: Ip) => NamedPool | undefined;

/** A Node does not state the length of its subnets, so the usual ones are assumed. */
const USUAL_PREFIX_LENGTH = { 4: 24, 6: 64 } as const;

export function readClusterFacts(clusterObjects: readonly FoundObject[], services: readonly Service[]): ClusterFacts {
  const ofKind = (kind: string) => clusterObjects.filter(({ raw }) => raw["kind"] === kind);
  const nodes = ofKind("Node").flatMap(({ raw }) => parseNodeAddresses(raw) ?? []);
  const serviceCidrs = ofKind("ServiceCIDR").flatMap(({ raw }) => parseServiceCidr(raw) ?? []);
  return {
    nodeAddresses: collectReservedAddresses(nodes, []),
    externalIps: reservedExternalIps(new Map(services.map(({ meta, externalIPs }) => [serviceKey(meta), externalIPs]))),
    ranges: clusterRanges(serviceCidrs, nodes),
  };
}

/**
 * Reports what the controller would put in each pool's Ready condition. An invalid spec is an error, and the rest are
 * notes.
 */
export function checkPools(report: Report, pools: readonly NamedPool[], cluster: ClusterFacts): FindOwner {
  const byName = new Map(pools.map((pool) => [pool.newName, pool]));
  const entries: Pools = new Map(
    pools.flatMap((pool) => [...setPool(new Map(), pool.newName, parseIPPool({ ...buildPoolObject(pool, false) }))]),
  );
  for (const { newName, at } of pools) {
    for (const { reason, message } of entries.get(newName)?.compiled.problems ?? []) {
      if (isFatal(reason)) addProblem(report, at, "", `Berth would reject IPPool ${newName}: ${message}`);
      else addNote(report, `IPPool ${newName}`, message);
    }
  }
  const active = activePools(entries, [...cluster.nodeAddresses, ...cluster.externalIps], undefined, cluster.ranges);
  for (const pool of active) {
    for (const text of pool.problems.flatMap((problem) => describeProblem(pool, problem) ?? []))
      addNote(report, `IPPool ${pool.name}`, text);
  }
  const indexes = { 4: indexOwners(active, 4), 6: indexOwners(active, 6) };
  return ({ family, value }) => byName.get(indexes[family](value) ?? "");
}

/** Notes the layer 2 pools that name no interface and seem to lie outside the subnets of the Nodes in the input. */
export function noteForeignSubnets(report: Report, pools: readonly NamedPool[], { nodeAddresses }: ClusterFacts): void {
  if (nodeAddresses.length === 0) return;
  const perNode = nodeAddresses.map(({ ip }) =>
    cidrRange({ address: ip, prefixLength: USUAL_PREFIX_LENGTH[ip.family] }),
  );
  const subnets = [...new Map(perNode.map((subnet) => [subnet.last, subnet])).values()];
  for (const pool of pools) {
    if (isBgpOnly(pool) || pool.hasKnownSubnets || (pool.l2?.interfaces.length ?? 0) > 0) continue;
    const foreign = pool.ranges.filter(({ range }) => !subnets.some((subnet) => rangesOverlap(subnet, range)));
    if (foreign.length === 0) continue;
    const ranges = formatShortList(foreign.map(({ text }) => text));
    const text = `No Node has an address near ${ranges}. Outside the nodes' subnets, Berth announces addresses only if you set spec.l2.interfaces, such as [eth0]`;
    addNote(report, `IPPool ${pool.newName}`, text);
  }
}

function describeProblem({ access, reserved }: ActivePool, { reason, message }: PoolProblem): string | undefined {
  // The other pool reports the overlap, and the import has its own note on the first address of a /64.
  if (reason === "OverlapWon" || (reason === "Skipped" && reserved.length === 0)) return undefined;
  if (reason !== "Overlap" || access.namespaces.length === 0) return message;
  return `${message}. Until then, this pool cannot assign these addresses to Services in namespace ${access.namespaces.join(", ")}`;
}

/** Returns a binary search for the owner's name, because there may be thousands of pools and many more Services. */
function indexOwners(pools: readonly ActivePool[], family: Family): (value: bigint) => string | undefined {
  const sorted = pools
    .flatMap(({ name, owned }) => runs(owned[family]).map(({ first, last }) => ({ name, first, last })))
    .sort((left, right) => (left.first < right.first ? -1 : 1));
  return (value) => {
    let [low, high] = [0, sorted.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((sorted[middle]?.last ?? value) < value) low = middle + 1;
      else high = middle;
    }
    const run = sorted[low];
    return run !== undefined && run.first <= value ? run.name : undefined;
  };
}
