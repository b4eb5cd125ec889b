/**
 * Finds the cause of a failed test connection. A NodePort uses the same node, kube-proxy, CNI and pods as the Service's
 * address, but not Berth's announcement. Comparing the two therefore shows on which side a fault is.
 */

import { parseIp } from "../../lib/address/ip.ts";
import { cidrRange, parseCidr, rangeContains } from "../../lib/address/range.ts";
import type { Json } from "../../lib/model/decode.ts";
import { serviceKey } from "../../lib/model/service.ts";
import type { PortMapping, ServiceDetails } from "../cluster/service-details.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { clusterTrafficLinks } from "../explain/dead-nodes.ts";
import type { Link } from "../explain/explanation.ts";
import { findEntryPoint } from "../explain/holder.ts";
import {
  announcementRemedy,
  captureInstruction,
  type EntryPoint,
  isRoutedOnly,
  nodeRemedy,
} from "../explain/next-steps.ts";
import { returnRouteLinks } from "../explain/return-route.ts";
import { announcementLinks } from "../explain/service.ts";
import { formatPorts } from "../explain/traffic.ts";
import { formatList } from "../output/text.ts";

export interface Target {
  readonly service: ServiceDetails;
  readonly address: string;
  readonly port: PortMapping;
}

/** The result of one attempt to open a TCP connection. */
export interface Attempt {
  /** "no-route" means that there is no route to the address's network. */
  readonly outcome: "connected" | "refused" | "timed-out" | "no-route" | "failed";
  /** The outcome in words. */
  readonly text: string;
  /** This machine's source address, if it is known. */
  readonly source?: string | undefined;
}

export interface TestedTarget extends Target {
  /** The first attempt that failed, if any did. */
  readonly attempt: Attempt;
  /** How many of the attempts connected. */
  readonly accepted?: number;
  /** The attempts on the NodePort of the announcing node and of a standby node. Made only if none connected. */
  readonly viaHolder?: Attempt | undefined;
  readonly viaStandby?: Attempt | undefined;
}

export interface Cause {
  /**
   * - "traffic", "announcement": `explain` finds this fault too.
   * - "partial": some connections work.
   * - "address": the NodePort on the same node responds.
   * - "node": only the standby node's NodePort responds.
   * - "path": nothing responds for this Service, but another Service does.
   * - "cut-off": nothing in the cluster responds.
   */
  readonly type:
    | "traffic"
    | "announcement"
    | "partial"
    | "source-ranges"
    | "target-port"
    | "no-route"
    | "address"
    | "node"
    | "path"
    | "cut-off";
  /** What distinguishes two causes of one type. It leaves out the address and the NodePort, which always differ. */
  readonly details: Json;
  /** The diagnosis and the remedy. */
  readonly text: string;
}

/** Equal for connections that failed in the same way. */
export function causeKey({ type, details }: Cause): string {
  return JSON.stringify([type, details]);
}

export function entryPointOf(snapshot: Snapshot, { address }: Target): EntryPoint {
  const vip = snapshot.vips.find((other) => other.address === address);
  return vip === undefined ? { address } : findEntryPoint(snapshot, vip);
}

/** Needs the Service's EndpointSlices in the snapshot. */
export function causeInCluster(snapshot: Snapshot, { service, address, port }: Target): Cause | undefined {
  const findFault = (type: Cause["type"], links: readonly Link[]): Cause | undefined => {
    const broken = links.find(({ state }) => state === "broken");
    const text = broken?.wayOut ?? broken?.lines[0];
    // The remedy may be the message of a speaker's condition, which exists only as text.
    return text === undefined ? undefined : { type, details: text.replaceAll(address, ""), text };
  };
  const traffic = clusterTrafficLinks(snapshot, { ...service, ports: [port] });
  const announcement = vipsOf(snapshot, address).flatMap((vip) => announcementLinks(snapshot, vip));
  return findFault("traffic", traffic) ?? findFault("announcement", announcement);
}

/** A single attempt on a NodePort would succeed or fail by chance, so there is nothing to compare. */
export function causeOfPartialFailure(snapshot: Snapshot, target: TestedTarget): Cause | undefined {
  if (!target.accepted) return undefined;
  const nodes = isRoutedOnly(entryPointOf(snapshot, target)) ? "each announcing node" : "the announcing node";
  const text = `Connections are spread over the pods, so check that each pod listens, and that the pod network (the CNI, firewalls and NetworkPolicies) lets ${nodes} reach it`;
  return { type: "partial", details: nodes, text };
}

/** Names the source ranges or the targetPort if they fit the way in which the connection failed. */
export function causeInSpec(
  { containerPorts }: Snapshot,
  { service, port, attempt, viaHolder }: TestedTarget,
): Cause | undefined {
  if (attempt.outcome === "timed-out" && isExcludedSource(service, attempt.source)) {
    const ranges = formatList(service.sourceRanges);
    const text = `spec.loadBalancerSourceRanges allows only ${ranges}, and this machine is ${attempt.source}. If it should have access, add its network`;
    return { type: "source-ranges", details: { ranges, source: attempt.source }, text };
  }
  if (attempt.outcome !== "refused" || viaHolder?.outcome === "connected") return undefined;
  const isConfirmed = viaHolder?.outcome === "refused";
  const confirmation = isConfirmed ? "The NodePort refuses connections too. " : "";
  const ports = containerPorts.get(serviceKey(service.meta));
  const declared = ports && formatPorts(ports);
  const hint = declared === undefined ? "" : ` (they declare ${declared})`;
  const text = `${confirmation}Most likely the pods do not listen on targetPort ${port.targetPort}${hint}. Correct the targetPort, or else look for a firewall that rejects connections`;
  return { type: "target-port", details: { isConfirmed, targetPort: port.targetPort, declared }, text };
}

/**
 * @param reachesCluster Whether any connection to any Service got a reply.
 * @param dataPlaneHints Settings of the cluster's CNI that can block an address.
 */
export function causeOnNetwork(
  snapshot: Snapshot,
  target: TestedTarget,
  reachesCluster: boolean,
  dataPlaneHints: readonly string[],
): Cause {
  const { service, address, port, attempt, viaHolder, viaStandby } = target;
  if (attempt.outcome === "no-route") {
    const text = "Add a route to the address's network, or run doctor on a machine that is connected to it";
    return { type: "no-route", details: null, text };
  }
  const entry = entryPointOf(snapshot, target);
  const { mode, holder, standby } = entry;
  const routeHints = vipsOf(snapshot, address).flatMap((vip) =>
    returnRouteLinks(snapshot, vip).flatMap(({ wayOut }) => wayOut ?? []),
  );
  const hints = [...routeHints, ...dataPlaneHints];
  const nodePort = `NodePort ${port.nodePort} on ${holder?.node} (${holder?.ip})`;
  const announcer = { mode, node: holder?.node, mac: holder?.mac };
  if (gotReply(viaHolder)) {
    const natHint =
      service.sourceRanges.length === 0
        ? []
        : ["If this machine is behind NAT, spec.loadBalancerSourceRanges must include the translated address"];
    const finding = `${nodePort} responds, so the fault is specific to the address: ${announcementRemedy(entry)}`;
    const details = { announcer, nodeIp: holder?.ip, natHint, hints };
    return { type: "address", details, text: [finding, ...natHint, ...hints].join(". ") };
  }
  const comparison =
    viaHolder === undefined
      ? "No NodePort was available for comparison"
      : `${nodePort}, which does not depend on Berth, fails too (${viaHolder.text})`;
  const nodePortFailure = { nodeIp: holder?.ip, error: viaHolder?.text, isRoutedOnly: isRoutedOnly(entry) };
  if (gotReply(viaStandby)) {
    const text = `${comparison}, but it responds on ${standby?.node}. The fault is on ${holder?.node} or between it and the pods: ${nodeRemedy(entry)}`;
    return { type: "node", details: { nodePortFailure, standby: standby?.node }, text };
  }
  const steps =
    viaHolder === undefined
      ? `Run ${captureInstruction(entry)}. If no packets arrive, ${announcementRemedy(entry)}. Otherwise ${nodeRemedy(entry)}`
      : `${reachesCluster ? "This machine reaches other Services, so" : "If it is,"} ${nodeRemedy(entry)}`;
  if (!reachesCluster) {
    const text = [comparison, "Check that this machine is on the nodes' network", steps, ...hints].join(". ");
    return { type: "cut-off", details: null, text };
  }
  // The remedy for a routed address names neither the standby node nor a command for one IP family.
  const isRouted = isRoutedOnly(entry);
  const evidence =
    viaHolder === undefined ? { announcer, isIpv6: !isRouted && address.includes(":") } : nodePortFailure;
  const details = { evidence, standby: isRouted ? standby !== undefined : standby?.node, hints };
  return { type: "path", details, text: [comparison, steps, ...hints].join(". ") };
}

function vipsOf({ vips }: Snapshot, address: string): Snapshot["vips"] {
  return vips.filter((vip) => vip.address === address);
}

/** A refusal also proves that packets travel in both directions. */
export function gotReply(attempt: Attempt | undefined): boolean {
  return attempt?.outcome === "connected" || attempt?.outcome === "refused";
}

/** kube-proxy applies only the ranges of the connection's IP family, and allows all clients if there are none. */
function isExcludedSource({ sourceRanges }: ServiceDetails, source = ""): boolean {
  const ip = parseIp(source);
  if (!ip.ok) return false;
  const ranges = sourceRanges
    .map(parseCidr)
    .flatMap((cidr) => (cidr.ok && cidr.value.address.family === ip.value.family ? [cidrRange(cidr.value)] : []));
  return ranges.length > 0 && !ranges.some((range) => rangeContains(range, ip.value));
}
