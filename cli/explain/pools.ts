/** Which pools a Service could draw from, and what keeps it from the others. */
import { spaceOf } from "../../controller/books/allocator.ts";
import { unusableText, type World } from "../../controller/plan/problems.ts";
import { size } from "../../controller/pools/interval-set.ts";
import { quotaProblem, ruleProblem } from "../../controller/rules/pool-rules.ts";
import { askedPools, familiesOf } from "../../controller/rules/requests.ts";
import type { Family } from "../../lib/address/ip.ts";
import type { Service } from "../../lib/model/service.ts";

/** A line for each pool, in the order in which they are drawn from; pools that cannot be used come last. */
export function poolLines(world: World, service: Service): readonly string[] {
  const { pools } = world.ledger.allocator;
  const named = askedPools(service) ?? [];
  const active = pools.map(({ name }) => `${name}: ${verdictOn(world, service, name, named)}`);
  const idle = [...world.pools].filter(([name]) => !pools.some((one) => one.name === name));
  const broken = idle.map(([name, entry]) => `${name}: ${unusableText(entry)}`);
  const missing = named.filter((name) => !world.pools.has(name)).map((name) => `${name}: IPPool not found`);
  return [...active, ...broken, ...missing];
}

function verdictOn(world: World, service: Service, name: string, named: readonly string[]): string {
  const space = spaceOf(world.ledger.allocator, name);
  if (space === undefined) return "cannot be used";
  if (named.length > 0 && !named.includes(name)) return `the Service requests ${named.join(" or ")}`;
  if (named.length === 0 && !space.pool.autoAssign) return "must be requested by name (autoAssign: false)";
  const rule = ruleProblem(world, service, space.pool);
  if (rule !== undefined) return rule.message;
  const verdicts = familiesOf(service).map((family: Family) => {
    if (space.pool.whole[family] === undefined) return `no IPv${family} addresses`;
    const free = size(space.free[family]);
    return free === 0n
      ? `no free IPv${family} addresses`
      : (quotaProblem(world, service, family, space)?.message ?? `${free} IPv${family} free`);
  });
  return verdicts.join(", ");
}
