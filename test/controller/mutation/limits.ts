/** Mutations of the rules for pool exclusions, which Services Berth manages, and write rate limits. */
import type { IPPoolSpec } from "../../../lib/model/ip-pool.ts";
import { defineMutation, type Mutation } from "./mutation.ts";

type Events = typeof import("../../../controller/plan/events.ts");
type Planning = typeof import("../../../controller/plan/plan.ts");
type PoolConfig = typeof import("../../../controller/pools/pool-config.ts");
type PoolStatus = typeof import("../../../controller/plan/pool-status.ts");
type KeepTogether = typeof import("../../../controller/plan/keep-together.ts");

/** A mutation that overrides these fields in every pool's spec. */
function overrideSpec(otherwise: Partial<IPPoolSpec>): (real: PoolConfig) => Partial<PoolConfig> {
  return ({ compilePool }) => ({ compilePool: (name, spec) => compilePool(name, { ...spec, ...otherwise }) });
}

export const LIMIT_MUTATIONS: readonly Mutation[] = [
  defineMutation<PoolConfig>(
    "excluded addresses are not allocated",
    "pools/pool-config",
    overrideSpec({ excluded: [] }),
    {
      by: "pools/pools",
    },
  ),
  defineMutation<PoolConfig>(
    "avoidBuggyIPs skips .0 and .255",
    "pools/pool-config",
    overrideSpec({ avoidBuggyIPs: false }),
    {
      by: "pools/pools",
    },
  ),
  defineMutation<PoolConfig>(
    "a pool without autoAssign allocates only on request",
    "pools/pool-config",
    overrideSpec({ autoAssign: true }),
    { by: "scenarios/pools/pool-selection" },
  ),
  defineMutation<KeepTogether>(
    "neither family changes while one requested address is unavailable",
    "plan/keep-together",
    () => ({ keepFamiliesTogether: (_world, _service, _request, decisions) => decisions }),
    { by: "scenarios/services/dual-stack" },
  ),
  defineMutation<Planning>(
    "with --class-less=false Services without a class are left alone",
    "plan/plan",
    ({ planService }) => ({ planService: (input) => planService({ ...input, classLess: true }) }),
    { by: "scenarios/services/classes" },
  ),
  defineMutation<Planning>(
    "a Service of another class does not keep an emptied VirtualIP alive",
    "plan/plan",
    () => ({ isManagedByBerth: () => true }),
    { by: "scenarios/services/classes" },
  ),
  defineMutation<Events>(
    "events are rate-limited and repeated at most every ten minutes",
    "plan/events",
    () => ({ admitEvent: (limit) => ({ limit, admitted: true }) }),
    { by: "plan/events" },
  ),
  defineMutation<PoolStatus>(
    "a pool's status is written at most once a second",
    "plan/pool-status",
    // The constant has a literal type, hence the cast.
    () => ({ MIN_STATUS_INTERVAL_MS: 0 as number as 1_000 }),
    { by: "scenarios/pools/pool-lifecycle" },
  ),
];
