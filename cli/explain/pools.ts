/** Explains which pools could allocate an address to a Service, and why the others cannot. */

import { findPoolSpace } from "../../controller/ipam/allocation/allocator.ts";
import { describeInvalidPool } from "../../controller/ipam/assignment/problems.ts";
import type { PlanContext } from "../../controller/ipam/context.ts";
import { lacksPrefix } from "../../controller/ipam/pools/dynamic-ipv6.ts";
import { size } from "../../controller/ipam/pools/interval-set.ts";
import { quotaProblem, ruleProblem } from "../../controller/ipam/rules/pool-rules.ts";
import {
  annotationName,
  familiesOf,
  POOL_ANNOTATIONS,
  requestedPoolsOf,
} from "../../controller/ipam/rules/requests.ts";
import { findLeases, formatLeaseCount } from "../../controller/view/dhcp.ts";
import type { Family } from "../../lib/address/ip.ts";
import type { Service } from "../../lib/model/service.ts";
import { editDistance } from "../../lib/model/text.ts";
import { formatList } from "../output/text.ts";

const MAX_TYPO_DISTANCE = 2;

/**
 * Returns one line per pool that the Service requests, or else per pool, in allocation order. Unusable and missing
 * pools come last.
 */
export function describePools(context: PlanContext, service: Service): readonly string[] {
  const requested = requestedPoolsOf(service) ?? [];
  const isRelevant = (name: string): boolean => requested.length === 0 || requested.includes(name);
  const usable = context.allocations.allocator.pools.map(({ name }) => name).filter(isRelevant);
  const unusable = [...context.pools].filter(([name]) => isRelevant(name) && !usable.includes(name));
  const others = [...context.pools.keys()].filter((name) => !isRelevant(name)).sort();
  const missing = requested.filter((name) => !context.pools.has(name));
  const annotation = annotationName(service, POOL_ANNOTATIONS);
  return [
    ...usable.map((name) => `${name}: ${describeAvailability(context, service, name, requested)}`),
    ...unusable.map(([name, entry]) => `${name}: ${describeInvalidPool(entry)}`),
    ...missing.map((name) => `${name}: IPPool not found${suggestName(name, others)}`),
    ...(others.length === 0 ? [] : [`not requested by ${annotation}: ${formatList(others)}`]),
  ];
}

/** Suggests a name that differs by a typo, or else by a prefix or suffix such as "-pool". */
function suggestName(wrong: string, names: readonly string[]): string {
  const [closest] = names
    .map((name) => ({ name, distance: editDistance(name, wrong) }))
    .filter(
      ({ name, distance }) =>
        (distance <= MAX_TYPO_DISTANCE && distance < name.length) ||
        `-${name}-`.includes(`-${wrong}-`) ||
        `-${wrong}-`.includes(`-${name}-`),
    )
    .sort((left, right) => left.distance - right.distance);
  return closest === undefined ? "" : `. Did you mean "${closest.name}"?`;
}

function describeAvailability(
  context: PlanContext,
  service: Service,
  name: string,
  requestedPools: readonly string[],
): string {
  const poolSpace = findPoolSpace(context.allocations.allocator, name);
  if (poolSpace === undefined) return "cannot be used";
  if (requestedPools.length === 0 && !poolSpace.pool.autoAssign) return "must be requested by name (autoAssign: false)";
  const restriction = ruleProblem(context, service, poolSpace.pool);
  if (restriction !== undefined) return restriction.message;
  const leases = findLeases(context, name);
  const perFamily = familiesOf(service).map((family: Family) => {
    if (family === 4 && leases !== undefined)
      return quotaProblem(context, service, family, poolSpace)?.message ?? formatLeaseCount(leases);
    if (family === 6 && poolSpace.pool.owned[6] === undefined && lacksPrefix(poolSpace.pool.dynamic))
      return "no IPv6 prefix";
    // Where two pools overlap, only one of them owns the shared addresses.
    if (poolSpace.pool.owned[family] === undefined) return `no IPv${family} addresses`;
    const free = size(poolSpace.free[family]);
    return free === 0n
      ? `no free IPv${family} addresses`
      : (quotaProblem(context, service, family, poolSpace)?.message ?? `${free} IPv${family} free`);
  });
  return perFamily.join(", ");
}
