/** The state of the cluster that a Service's addresses are decided from. */

import type { Service } from "../../../lib/model/service.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { Pools } from "../pools/pools.ts";
import type { RuleContext } from "../rules/pool-rules.ts";
export interface PlanContext extends RuleContext {
  readonly pools: Pools;
  /** By `namespace/name`. */
  readonly serviceOf?: (key: string) => Service | undefined;
  /** Whether a live speaker still announces a BGP route to the address. */
  readonly isRouted?: (vip: VirtualIP) => boolean;
}
