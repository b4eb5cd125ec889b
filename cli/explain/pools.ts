/** Explains which pools could allocate an address to a Service, and why the others cannot. */
import { findPoolSpace } from "../../controller/allocation/allocator.ts";
import { describeInvalidPool, type PlanContext } from "../../controller/plan/problems.ts";
import { size } from "../../controller/pools/interval-set.ts";
import { quotaProblem, ruleProblem } from "../../controller/rules/pool-rules.ts";
import { familiesOf, requestedPoolsOf } from "../../controller/rules/requests.ts";
import type { Family } from "../../lib/address/ip.ts";
import type { Service } from "../../lib/model/service.ts";

/** Returns one line per pool, in allocation order. Unusable and missing pools come last. */
export function describePools(context: PlanContext, service: Service): readonly string[] {
  const { pools: usablePools } = context.allocations.allocator;
  const requestedPools = requestedPoolsOf(service) ?? [];
  const usableLines = usablePools.map(
    ({ name }) => `${name}: ${describeAvailability(context, service, name, requestedPools)}`,
  );
  const unusablePools = [...context.pools].filter(([name]) => !usablePools.some((pool) => pool.name === name));
  const unusableLines = unusablePools.map(([name, entry]) => `${name}: ${describeInvalidPool(entry)}`);
  const missingLines = requestedPools
    .filter((name) => !context.pools.has(name))
    .map((name) => `${name}: IPPool not found`);
  return [...usableLines, ...unusableLines, ...missingLines];
}

function describeAvailability(
  context: PlanContext,
  service: Service,
  name: string,
  requestedPools: readonly string[],
): string {
  // `poolSpace` holds the pool's settings and its free addresses.
  const poolSpace = findPoolSpace(context.allocations.allocator, name);
  if (poolSpace === undefined) return "cannot be used";
  if (requestedPools.length > 0 && !requestedPools.includes(name))
    return `the Service requests ${requestedPools.join(" or ")}`;
  if (requestedPools.length === 0 && !poolSpace.pool.autoAssign) return "must be requested by name (autoAssign: false)";
  // `ruleProblem` checks the pool's access rules: it returns a problem if the pool is being deleted, or does not allow
  // the Service's namespace or labels.
  const restriction = ruleProblem(context, service, poolSpace.pool);
  if (restriction !== undefined) return restriction.message;
  const perFamily = familiesOf(service).map((family: Family) => {
    // `owned` has the addresses that belong to this pool, free or not. Where two pools overlap, only one of them owns
    // the shared addresses.
    if (poolSpace.pool.owned[family] === undefined) return `no IPv${family} addresses`;
    const free = size(poolSpace.free[family]);
    return free === 0n
      ? `no free IPv${family} addresses`
      : (quotaProblem(context, service, family, poolSpace)?.message ?? `${free} IPv${family} free`);
  });
  return perFamily.join(", ");
}
