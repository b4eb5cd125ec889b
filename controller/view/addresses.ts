/** Works out whether each address is announced and each Service has an address, and if not, why. */

import { announcementMode, selectsPeer, usesBgp, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { findCondition, isProblemCondition } from "../../lib/model/conditions.ts";
import { parsePoolNotReady, reportsPrefixWait } from "../../lib/model/messages.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { withoutPriorNote } from "../ipam/allocation/prior-status.ts";
import { ASSIGNED_CONDITION } from "../ipam/allocation/published.ts";
import { outsidePoolWarning, problemsReportedBySpeakers } from "../ipam/assignment/address-warnings.ts";
import { isManagedByBerth } from "../ipam/rules/requests.ts";
import { type DhcpCauses, describeLeaseWait, describeVipFault, type LeaseFault } from "./dhcp.ts";
import { followsPrefix } from "./ipv6-prefix.ts";
import { addressProblem, type Problem, serviceProblem } from "./problems.ts";
import type { ClusterView } from "./view.ts";

/** The messages of cluster-wide problems. An address or Service that suffers from one is listed under its message. */
export interface ClusterCauses {
  readonly noController: string | undefined;
  /** About nodes whose speaker does not run. */
  readonly noSpeaker: readonly string[];
  /** By the name of an IPPool that is not Ready. */
  readonly pools: ReadonlyMap<string, string>;
  /** By the name of an IPPool whose IPv6 prefix is missing or no longer advertised. */
  readonly prefixes: ReadonlyMap<string, string>;
  readonly dhcp: DhcpCauses;
  /** By the name of a BGPPeer with a session that is down. */
  readonly downPeers: ReadonlyMap<string, string>;
  readonly connectedPeers: readonly string[];
  readonly nodesWithSpeaker: ReadonlySet<string>;
}

interface Diagnosis {
  /** In CamelCase. For a problem, it is the reason of the condition that reports it. */
  readonly status: string;
  readonly problems: readonly Problem[];
}

/** Reasons that the controller writes for a BGP address. Any other is left over from layer 2, or from an old speaker. */
const BGP_REASONS: ReadonlySet<string> = new Set(["NoPeer", "NoRoute"]);

export function diagnoseAddress(
  vip: VirtualIP,
  bgpNodes: readonly string[],
  view: ClusterView,
  causes: ClusterCauses,
): Diagnosis {
  const mode = announcementMode(vip);
  const isInUse = vip.services.length > 0;
  const layer2 = usesLayer2(vip) ? diagnoseLayer2(vip, view, causes) : undefined;
  // A Service without endpoints has no route either, which is not a second problem.
  const lacksRoute = usesBgp(mode) && isInUse && bgpNodes.length === 0 && layer2?.status !== "NoEndpoint";
  const bgp = lacksRoute ? diagnoseMissingRoute(vip, causes) : undefined;
  // If an address that is no longer in its pool still works, only `kubectl berth doctor` reports it.
  const outsidePool = vip.conditions.some(isProblemCondition) ? outsidePoolProblems(view, [vip]) : [];
  const leaseFault = describeVipFault(vip);
  const lease = leaseFault ? [addressProblem(vip, leaseCause(leaseFault, causes))] : [];
  const problems = [...outsidePool, ...lease, ...(layer2?.problems ?? []), ...(bgp?.problems ?? [])];
  if (!isInUse) return { status: vip.quarantine === undefined ? "Releasing" : "Quarantined", problems };
  if (mode === "external") return { status: "AllocateOnly", problems };
  const status = layer2?.status ?? bgp?.status ?? (mode === "bgp" ? "Announced" : holderStatus(vip, causes));
  return { status: status === "Announced" && leaseFault ? "NotRenewed" : status, problems };
}

function leaseCause({ message, lacksClient }: LeaseFault, { nodesWithSpeaker, noSpeaker }: ClusterCauses): string {
  return (lacksClient && nodesWithSpeaker.size === 0 && noSpeaker[0]) || message;
}

/** A speaker that no longer renews its Lease may be dead, or may still announce without the API server. */
function holderStatus({ holder }: VirtualIP, { nodesWithSpeaker }: ClusterCauses): string {
  if (!holder?.node) return "NoHolder";
  return nodesWithSpeaker.has(holder.node) ? "Announced" : "Unknown";
}

function diagnoseLayer2(vip: VirtualIP, { context }: ClusterView, causes: ClusterCauses): Diagnosis | undefined {
  const announced = findCondition(vip.conditions, "Announced");
  const fault = announced?.status === "False" ? announced : vip.conditions.find(isProblemCondition);
  if (fault === undefined) return undefined;
  const lostPrefix = fault.reason === "NoInterface" && followsPrefix(context, vip) && causes.prefixes.get(vip.pool);
  if (lostPrefix) return { status: fault.reason, problems: [addressProblem(vip, lostPrefix)] };
  const messages = problemsReportedBySpeakers(vip, context).flatMap(({ reason, message }) =>
    reason === "NoSpeaker" && causes.noSpeaker.length > 0 ? causes.noSpeaker : message,
  );
  return {
    status: fault.status === "Unknown" ? "Unknown" : fault.reason,
    problems: messages.map((message) => addressProblem(vip, message)),
  };
}

function diagnoseMissingRoute(vip: VirtualIP, causes: ClusterCauses): Diagnosis {
  const diagnosis = (status: string, messages: readonly string[]): Diagnosis => ({
    status,
    problems: messages.map((message) => addressProblem(vip, message)),
  });
  if (causes.nodesWithSpeaker.size === 0 && causes.noSpeaker.length > 0)
    return diagnosis("NoSpeaker", causes.noSpeaker);
  const isSelected = (peer: string): boolean => vip.bgp !== undefined && selectsPeer(vip.bgp, peer);
  const down = [...causes.downPeers].flatMap(([peer, message]) => (isSelected(peer) ? message : []));
  if (down.length > 0 && !causes.connectedPeers.some(isSelected)) return diagnosis("NoSession", down);
  const announced = findCondition(vip.conditions, "Announced");
  if (announced !== undefined && BGP_REASONS.has(announced.reason))
    return diagnosis(announced.reason, [announced.message]);
  return diagnosis("NoRoute", ["No node announces the address by BGP. To see why, run: kubectl berth explain ADDRESS"]);
}

export function outsidePoolProblems(view: ClusterView, vips: readonly VirtualIP[]): readonly Problem[] {
  return vips.flatMap((vip) => {
    const warning = outsidePoolWarning(vip, view.context);
    return warning === undefined ? [] : addressProblem(vip, warning.message);
  });
}

/**
 * The controller does not publish its --class-less flag, but it sets its condition on every Service that it manages. If
 * only Services with a loadBalancerClass have that condition, those without one belong to another load balancer.
 */
export function mayManageClassLess(services: readonly Service[]): boolean {
  const processed = services.filter(({ conditions }) => findCondition(conditions, ASSIGNED_CONDITION) !== undefined);
  return processed.length === 0 || processed.some(({ loadBalancerClass }) => loadBalancerClass === undefined);
}

/** Returns undefined if the Service has what it requests, or belongs to another load balancer. */
export function diagnoseService(service: Service, classLess: boolean, causes: ClusterCauses): Diagnosis | undefined {
  if (!isManagedByBerth(service, classLess)) return undefined;
  const diagnosis = (status: string, message: string): Diagnosis => ({
    status,
    problems: [serviceProblem(serviceKey(service.meta), message)],
  });
  // The message may end in a note with addresses from an earlier load balancer, "(before: …)". Leave that note out.
  const condition = findCondition(withoutPriorNote(service.conditions), ASSIGNED_CONDITION);
  if (condition !== undefined) {
    const { reason, message } = condition;
    if (reason === "Assigned") return undefined;
    const leaseWait = describeLeaseWait(message, causes.dhcp);
    if (leaseWait !== undefined) return diagnosis(reason, leaseCause(leaseWait, causes));
    const invalidPool = reason === "PoolNotReady" ? parsePoolNotReady(message) : undefined;
    // A pending Service with another reason has a second cause, which only its own message names.
    const prefixes = reason === "PoolNotReady" || condition.status === "True" ? [...causes.prefixes] : [];
    const [, missingPrefix] = prefixes.find(([pool]) => reportsPrefixWait(message, pool)) ?? [];
    return diagnosis(reason, missingPrefix ?? causes.pools.get(invalidPool ?? "") ?? message);
  }
  if (service.ingress.length > 0) return undefined;
  const note =
    service.loadBalancerClass === undefined
      ? ". It has no loadBalancerClass, so this is expected if the controller runs with BERTH_CLASS_LESS=false"
      : "";
  return diagnosis("NotProcessed", causes.noController ?? `The controller has not yet processed the Service${note}`);
}
