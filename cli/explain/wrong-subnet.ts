/** The advice of `explain` and `doctor` for a layer 2 pool outside the nodes' subnets. */

import { outsidePoolWarning } from "../../controller/ipam/assignment/address-warnings.ts";
import { followsPrefix } from "../../controller/view/ipv6-prefix.ts";
import { type Family, parseIp } from "../../lib/address/ip.ts";
import { CHART_POOL_ANNOTATION } from "../../lib/model/ip-pool.ts";
import { formatSubnetAdvice } from "../../lib/model/pool-advice.ts";
import type { L2Rules } from "../../lib/model/selector.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { findLanSubnets, isOutsideAllSubnets } from "../../speaker/layer2/candidates/lan-subnets.ts";
import { listNodesWithSpeakers, type Snapshot } from "../cluster/snapshot.ts";

/** Unlike a speaker, the plugin sees whether the chart manages the pool, and so gives only the commands that apply. */
export function adviseOnSubnet(snapshot: Snapshot, pool: string, l2: L2Rules, family: Family): string {
  const subnets = findLanSubnets(listNodesWithSpeakers(snapshot), l2, family);
  const isChartPool = snapshot.context.pools.get(pool)?.pool.meta.annotations[CHART_POOL_ANNOTATION] === pool;
  return formatSubnetAdvice({ pool, family, subnets, isChartPool });
}

/** Returns undefined if a node is in the address's subnet, or if a DHCP server or a router chose that subnet. */
export function describeWrongSubnet(snapshot: Snapshot, vip: VirtualIP): string | undefined {
  const ip = parseIp(vip.address);
  if (!ip.ok || vip.dhcp !== undefined || followsPrefix(snapshot.context, vip)) return undefined;
  if (!isOutsideAllSubnets(listNodesWithSpeakers(snapshot), ip.value)) return undefined;
  return (
    outsidePoolWarning(vip, snapshot.context)?.message ??
    `No node has an interface for ${vip.address} from IPPool "${vip.pool}". ${adviseOnSubnet(snapshot, vip.pool, vip.l2, ip.value.family)}`
  );
}
