/**
 * `kubectl berth explain svc/NAME`: why a Service has or lacks an address, and why that address may not be announced.
 */

import { vipsOfService } from "../../controller/ipam/allocation/allocations.ts";
import { withoutPriorNote } from "../../controller/ipam/allocation/prior-status.ts";
import { ASSIGNED_CONDITION } from "../../controller/ipam/allocation/published.ts";
import { addressWarning } from "../../controller/ipam/assignment/address-warnings.ts";
import { planService } from "../../controller/ipam/assignment/plan.ts";
import { findSplitKeys } from "../../controller/ipam/assignment/split-keys.ts";
import { otherWriterMessage } from "../../controller/ipam/rules/other-writers.ts";
import { describeUnknownAnnotations } from "../../controller/ipam/rules/unknown-annotations.ts";
import { noControllerMessage } from "../../controller/view/unreachable-nodes.ts";
import { hasActiveController } from "../../controller/view/view.ts";
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { findCondition, isProblemCondition } from "../../lib/model/conditions.ts";
import { LB_CLASS } from "../../lib/model/meta.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { ServiceDetails } from "../cluster/service-details.ts";
import { isStatusOverwritten, type Snapshot } from "../cluster/snapshot.ts";
import { formatList } from "../output/text.ts";
import { bgpLinks } from "./bgp.ts";
import { clusterTrafficLinks, otherServicesLinks, outageLinks } from "./dead-nodes.ts";
import { leaseLinks } from "./dhcp.ts";
import { buildExplanation, type Explanation, type Link, warningLink } from "./explanation.ts";
import { checkHolder, findEntryPoint } from "./holder.ts";
import { servicePrefixLinks } from "./ipv6-prefix.ts";
import { buildExplanationWithTest } from "./next-steps.ts";
import { describePools } from "./pools.ts";
import { returnRouteLinks } from "./return-route.ts";

export function explainService(snapshot: Snapshot, service: ServiceDetails): Explanation {
  const subject = `Service ${serviceKey(service.meta)}`;
  const specLink = serviceSpecLink(service);
  if (specLink.state === "broken") return buildExplanation(subject, [specLink], "");
  const vips = vipsOfService(snapshot.context.allocations, serviceKey(service.meta));
  const links = [
    specLink,
    controllerLink(snapshot),
    ...vips.flatMap((vip) => outsidePoolOrReservedLink(snapshot, vip) ?? []),
    ...servicePrefixLinks(snapshot.context, service, vips),
    addressLink(service, describePools(snapshot.context, service)),
    ...vips.flatMap((vip) => leaseLinks(vip, snapshot.wallMs)),
    ...sharingLinks(snapshot, vips),
    ...serviceWarningLinks(snapshot, service),
    ...clusterTrafficLinks(snapshot, service),
    ...vips.flatMap((vip) => announcementLinks(snapshot, vip)),
    ...(vips.length > 0 ? [...otherServicesLinks(snapshot), ...outageLinks(snapshot, vips)] : []),
  ];
  const vip = vips.find(({ address }) => address === service.ingress[0]?.ip) ?? vips[0];
  return buildExplanationWithTest(subject, links, service, vip && findEntryPoint(snapshot, vip));
}

export function announcementLinks(snapshot: Snapshot, vip: VirtualIP): readonly Link[] {
  const holderLinks = usesLayer2(vip) ? [checkHolder(snapshot, vip)] : [];
  return [...holderLinks, ...returnRouteLinks(snapshot, vip), ...bgpLinks(snapshot, vip)];
}

export function serviceWarningLinks(snapshot: Snapshot, service: Service): readonly Link[] {
  return [
    ...currentWarnings(snapshot, service).map((message) => warningLink("Warning", message)),
    ...(isStatusOverwritten(snapshot, service) ? [statusLink(snapshot, service)] : []),
  ];
}

/** The warnings that the controller would emit for the Service now. Events would be missing or outdated at times. */
export function currentWarnings({ context, wallMs }: Snapshot, service: Service): readonly string[] {
  const { notices = [] } = planService({ key: serviceKey(service.meta), service, context, classLess: true, wallMs });
  // This plan lacks the speakers' DHCP reports. The Service's condition says why there is no lease.
  return notices.filter(({ reason }) => reason !== "WaitingForLease").map(({ message }) => message);
}

export function serviceSpecLink(service: Service): Link {
  const { type, loadBalancerClass, ipFamilies, externalTrafficPolicy, externalIPs, meta } = service;
  const label = "Service";
  if (type !== "LoadBalancer") {
    const patch = `kubectl -n ${meta.namespace} patch svc ${meta.name} -p '{"spec":{"type":"LoadBalancer"}}'`;
    return {
      what: label,
      state: "broken",
      lines: [`type is ${type}`],
      wayOut: `Only Services of type LoadBalancer get an address. To change the type, run: ${patch}`,
    };
  }
  if (loadBalancerClass !== undefined && loadBalancerClass !== LB_CLASS) {
    const remedy = `spec.loadBalancerClass cannot be changed. Recreate the Service with class ${LB_CLASS} or without a class`;
    return {
      what: label,
      state: "broken",
      lines: [`spec.loadBalancerClass "${loadBalancerClass}" belongs to another load balancer`],
      wayOut: remedy,
    };
  }
  const annotationWarning = describeUnknownAnnotations(service);
  const lines = [`${ipFamilies.join(" and ")}, externalTrafficPolicy ${externalTrafficPolicy}`];
  if (externalIPs.length > 0)
    lines.push(`spec.externalIPs: ${formatList(externalIPs)} (Berth does not announce this field)`);
  if (annotationWarning === undefined) return { what: label, state: "ok", lines };
  return { what: label, state: "open", lines: [...lines, annotationWarning], wayOut: annotationWarning };
}

export function controllerLink(snapshot: Snapshot): Link {
  const label = "Controller";
  if (hasActiveController(snapshot)) return { what: label, state: "ok", lines: ["running"] };
  const lines = ["no active controller, so addresses are not being assigned"];
  return { what: label, state: "broken", lines, wayOut: noControllerMessage(snapshot) };
}

/** @param pools Lines that say what each pool could assign. They are shown if the request is not met. */
export function addressLink(service: Service, pools: readonly string[]): Link {
  const label = "Address";
  // The controller may append the Service's earlier addresses to the message, as "(before: …)". That note is left out.
  const assigned = findCondition(withoutPriorNote(service.conditions), ASSIGNED_CONDITION);
  if (assigned === undefined) {
    const lines = ["the controller has not reported a status for this Service yet", ...pools];
    return {
      what: label,
      state: "broken",
      lines,
      wayOut: "No address is assigned yet. If this persists, check the controller logs",
    };
  }
  if (assigned.status === "True" && assigned.reason === "Assigned")
    return { what: label, state: "ok", lines: [assigned.message] };
  return {
    what: label,
    state: assigned.status === "True" ? "open" : "broken",
    lines: [assigned.message, ...pools],
    wayOut: assigned.message,
  };
}

/** Warns if the address is no longer in its pool, or if the cluster itself uses it, for example for a node. */
export function outsidePoolOrReservedLink({ context }: Snapshot, vip: VirtualIP): Link | undefined {
  const warning = addressWarning(vip, context);
  // The lease has a link of its own.
  if (warning === undefined || warning.reason === "NotLeased") return undefined;
  const stillWorks = warning.reason === "AddressOutsidePool" && !vip.conditions.some(isProblemCondition);
  return { what: "Pool", state: stillWorks ? "open" : "broken", lines: [warning.message], wayOut: warning.message };
}

/** Warns if Services with the same sharing key have different addresses. */
function sharingLinks({ context }: Snapshot, vips: readonly VirtualIP[]): readonly Link[] {
  const splits = findSplitKeys(context);
  const messages = vips.flatMap(({ meta }) => splits.get(meta.name)?.message ?? []);
  return messages.map((message) => warningLink("Sharing", message));
}

/** Reports that another program overwrote the addresses in the Service's status. */
function statusLink(snapshot: Snapshot, service: Service): Link {
  const { ingress, ingressWriter } = service;
  const addresses = ingress.map(({ ip, hostname }) => ip || hostname);
  const change = addresses.length === 0 ? "cleared the addresses" : `set the address to ${formatList(addresses)}`;
  const line = `"${ingressWriter}" ${change}`;
  return { what: "Status", state: "broken", lines: [line], wayOut: describeOtherWriter(snapshot, service) };
}

export function describeOtherWriter({ context }: Snapshot, { meta, ingressWriter }: Service): string {
  // `true` says that the status was overwritten repeatedly. Otherwise an unknown program would get no message.
  return otherWriterMessage(ingressWriter, true, vipsOfService(context.allocations, serviceKey(meta)).length > 0) ?? "";
}
