/** The checks of `explain` for what a node's death does to a Service. They need cluster-wide access. */

import {
  describeDeadNodes,
  findDeadEndpoints,
  findDeadNodes,
  markPodsForbiddenMessage,
} from "../../controller/view/dead-nodes.ts";
import { findSteeredAddresses, withoutSteered } from "../../controller/view/steering.ts";
import { findOutages } from "../../controller/view/unreachable-nodes.ts";
import { parseMarkScope } from "../../lib/model/dead-nodes.ts";
import { serviceKey } from "../../lib/model/service.ts";
import { readSteeringReport, STEER_BACKENDS_ANNOTATION } from "../../lib/model/steering.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { formatSelector, type ServiceDetails } from "../cluster/service-details.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { formatList } from "../output/text.ts";
import type { Link } from "./explanation.ts";
import { trafficLinks } from "./traffic.ts";

const MAX_SERVICES_PER_LINE = 5;

/** `trafficLinks`, with what is known about dead nodes. */
export function clusterTrafficLinks(snapshot: Snapshot, service: ServiceDetails): readonly Link[] {
  const deadEndpoints = findDeadEndpoints(snapshot, [service]);
  return [
    ...trafficLinks(snapshot, service, withoutSteered(snapshot, deadEndpoints)),
    ...steeringLinks(snapshot, service),
    ...(deadEndpoints.length === 0 ? singleNodeLinks(snapshot, service) : []),
  ];
}

/** A node may be switched off for weeks, so it is a warning only for the addresses that it has affected. */
export function outageLinks(snapshot: Snapshot, vips: readonly VirtualIP[]): readonly Link[] {
  return findOutages(snapshot).map(({ addresses, findings, message }) => ({
    what: "Nodes",
    state: "open",
    lines: findings,
    ...(vips.some(({ address }) => addresses.includes(address)) && { wayOut: message }),
  }));
}

function steeringLinks(snapshot: Snapshot, service: ServiceDetails): readonly Link[] {
  const steered = findSteeredAddresses(snapshot, service);
  const lines = steered.map(({ address, holder, deadNodes, isSuspected }) => {
    const finding = isSuspected ? "may be rebooting or off" : `${deadNodes.length === 1 ? "seems" : "seem"} dead`;
    return `${holder} steers new connections to ${address} around the pods on ${formatList(deadNodes)}, which ${finding}`;
  });
  const suspects = new Set(steered.flatMap(({ deadNodes, isSuspected }) => (isSuspected ? deadNodes : [])));
  const wayOut = `The kubelet accepts no connections on ${formatList([...suspects])}. If this persists, check that the kubelet or k3s is running`;
  return lines.length === 0 ? [] : [{ what: "Steering", state: "open", lines, ...(suspects.size > 0 && { wayOut }) }];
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

/**
 * Names the Services without an address from Berth that have a ready endpoint on a dead node. An ingress forwards to
 * such Services, but Berth does not know to which, so this only warns. Headless Services are left out, because
 * markPodsNotReady spares them.
 */
export function otherServicesLinks(snapshot: Snapshot): readonly Link[] {
  const withAddress = new Set(snapshot.vips.flatMap((vip) => vip.services.map(serviceKey)));
  const proxied = snapshot.services.filter(({ clusterIPs }) => !clusterIPs.includes("None"));
  const others = new Set(proxied.map(({ meta }) => serviceKey(meta))).difference(withAddress);
  const findings = [...findDeadNodes(snapshot)].flatMap(([node, evidence]) => {
    const slices = snapshot.slices.filter(({ service, ready }) => others.has(service) && ready.includes(node));
    if (slices.length === 0) return [];
    const names = joinWithLimit([...new Set(slices.map(({ service }) => service))].sort(), MAX_SERVICES_PER_LINE);
    return `${describeDeadNodes({ nodes: [node], evidence })}, but still has ready endpoints of ${names}`;
  });
  if (findings.length === 0) return [];
  const lines = findings.sort();
  const wayOut = `${lines.join(". ")}. If this address leads to those, as through an ingress, requests can fail until Kubernetes marks the Node NotReady, about 50 s after it died. ${remedyForOtherServices(snapshot)}`;
  return [{ what: "Other Services", state: "open", lines, wayOut }];
}

function remedyForOtherServices(snapshot: Snapshot): string {
  const { controller, namespace } = snapshot;
  if (snapshot.speakers.some((lease) => readSteeringReport(lease)?.isAll))
    return `avoidDeadNodes=all avoids that for replicated Services, if the ingress controller's Service has the annotation ${STEER_BACKENDS_ANNOTATION}=true. See docs/announcing.md#avoiddeadnodesall`;
  if (controller?.markPods === "forbidden") return markPodsForbiddenMessage(snapshot);
  if (controller?.markPods === "true" && parseMarkScope(controller.markScopeText) === "all")
    return `markPodsNotReady covers all Services, but the controller has not marked these pods. Check: kubectl -n ${namespace} logs -l app.kubernetes.io/component=controller`;
  return "avoidDeadNodes covers them only with the value all. To shorten that time, set the Helm value controller.markPodsNotReady=all, or see docs/announcing.md#markpodsnotready";
}
