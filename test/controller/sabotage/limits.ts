/** Mutations of the rules for pool exclusions, which Services Berth manages, and write rate limits. */
import type { IPPoolSpec } from "../../../lib/model/ip-pool.ts";
import { type Broken, broken } from "./broken.ts";

type Events = typeof import("../../../controller/plan/events.ts");
type Planning = typeof import("../../../controller/plan/plan.ts");
type PoolConfig = typeof import("../../../controller/pools/pool-config.ts");
type PoolStatus = typeof import("../../../controller/plan/pool-status.ts");
type KeepTogether = typeof import("../../../controller/plan/keep-together.ts");

/** A mutation that overrides these fields in every pool's spec. */
function read(otherwise: Partial<IPPoolSpec>): (real: PoolConfig) => Partial<PoolConfig> {
  return ({ compilePool }) => ({ compilePool: (name, spec) => compilePool(name, { ...spec, ...otherwise }) });
}

export const LIMITS: readonly Broken[] = [
  broken<PoolConfig>("excluded addresses are not allocated", "pools/pool-config", read({ excluded: [] }), {
    by: "pools/pools",
  }),
  broken<PoolConfig>("avoidBuggyIPs skips .0 and .255", "pools/pool-config", read({ avoidBuggyIPs: false }), {
    by: "pools/pools",
  }),
  broken<PoolConfig>(
    "a pool without autoAssign allocates only on request",
    "pools/pool-config",
    read({ autoAssign: true }),
    { by: "scenarios/pools/drawing" },
  ),
  broken<KeepTogether>(
    "neither family changes while one requested address is unavailable",
    "plan/keep-together",
    () => ({ keepFamiliesTogether: (_world, _service, _request, decisions) => decisions }),
    { by: "scenarios/services/dual-stack" },
  ),
  broken<Planning>(
    "with --class-less=false Services without a class are left alone",
    "plan/plan",
    ({ planService }) => ({ planService: (input) => planService({ ...input, classLess: true }) }),
    { by: "scenarios/services/classes" },
  ),
  broken<Planning>(
    "a Service of another class does not keep an emptied VirtualIP alive",
    "plan/plan",
    () => ({ isManagedByBerth: () => true }),
    { by: "scenarios/services/classes" },
  ),
  broken<Events>(
    "events are rate-limited and repeated at most every ten minutes",
    "plan/events",
    () => ({ admitEvent: (limit) => ({ limit, admitted: true }) }),
    { by: "plan/events" },
  ),
  broken<PoolStatus>(
    "a pool's status is written at most once a second",
    "plan/pool-status",
    // The constant has a literal type, hence the cast.
    () => ({ MIN_STATUS_INTERVAL_MS: 0 as number as 1_000 }),
    { by: "scenarios/pools/pool-life" },
  ),
];
