/** The checks of `explain` for what a node's death does to a Service. They need cluster-wide access. */

import { findDeadEndpoints } from "../../controller/view/dead-nodes.ts";
import { findSteeredAddresses, withoutSteered } from "../../controller/view/steering.ts";
import { serviceKey } from "../../lib/model/service.ts";
import { formatSelector, type ServiceDetails } from "../cluster/service-details.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { formatList } from "../output/text.ts";
import type { Link } from "./explanation.ts";
import { trafficLinks } from "./traffic.ts";

/** `trafficLinks`, with what is known about dead nodes. */
export function clusterTrafficLinks(snapshot: Snapshot, service: ServiceDetails): readonly Link[] {
  const deadEndpoints = findDeadEndpoints(snapshot, [service]);
  return [
    ...trafficLinks(snapshot, service, withoutSteered(snapshot, deadEndpoints)),
    ...steeringLinks(snapshot, service),
    ...(deadEndpoints.length === 0 ? singleNodeLinks(snapshot, service) : []),
  ];
}

function steeringLinks(snapshot: Snapshot, service: ServiceDetails): readonly Link[] {
  const lines = findSteeredAddresses(snapshot, service).map(
    ({ address, holder, deadNodes }) =>
      `${holder} steers new connections to ${address} around the pods on ${formatList(deadNodes)}, which ${deadNodes.length === 1 ? "seems" : "seem"} dead`,
  );
  return lines.length === 0 ? [] : [{ what: "Steering", state: "open", lines }];
}

/** The endpoints of a Service without a selector need not be pods. */
function singleNodeLinks({ nodes, slices }: Snapshot, { meta, selector }: ServiceDetails): readonly Link[] {
  if (nodes.length < 2 || formatSelector(selector) === "") return [];
  const key = serviceKey(meta);
  const [node, ...others] = new Set(slices.flatMap(({ service, ready }) => (service === key ? ready : [])));
  if (node === undefined || others.length > 0) return [];
  const line = `all ready pods are on ${node}; if that node dies, the Service is down until a pod starts elsewhere`;
  return [{ what: "Redundancy", state: "open", lines: [line] }];
}
