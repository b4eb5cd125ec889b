/**
 * Chooses the Services to which `doctor` connects, and interprets the results. A NodePort uses the same node,
 * kube-proxy, CNI and pods as the Service's address, but not Berth's announcement. Comparing the two therefore shows on
 * which side a fault is.
 *
 * A completed handshake does not show who replied. A control connection to an unused port would not either, because many
 * transparent proxies intercept only ports 80 and 443.
 */

import { ASSIGNED_CONDITION } from "../../controller/ipam/allocation/published.ts";
import { bgpNodesOf, listBgpReports } from "../../controller/view/bgp.ts";
import { findDeadEndpoints } from "../../controller/view/dead-nodes.ts";
import { parseIp } from "../../lib/address/ip.ts";
import { cidrRange, parseCidr, rangeContains } from "../../lib/address/range.ts";
import { announcementMode, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { serviceKey } from "../../lib/model/service.ts";
import type { PortMapping, ServiceDetails } from "../cluster/service-details.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { Link } from "../explain/chain.ts";
import { announcingHolder, findEntryPoint } from "../explain/holder.ts";
import {
  announcementRemedy,
  captureInstruction,
  type EntryPoint,
  type NodeAddress,
  nodeRemedy,
} from "../explain/next-steps.ts";
import { returnRouteLinks } from "../explain/return-route.ts";
import { announcementLinks } from "../explain/service.ts";
import { formatPorts, trafficLinks } from "../explain/traffic.ts";
import { formatList } from "../output/text.ts";
import { type AffectedAddress, type Finding, failure, skipped, warning } from "./finding.ts";
import { listRunningSpeakers } from "./speakers.ts";

/** A small sample is enough, because a network fault that blocks one address usually blocks the others too. */
export const MAX_SERVICES_TESTED = 5;

const UNANNOUNCED_NOTE =
  "no node is known to announce the address. A transparent proxy, another host or this machine's own kube-proxy may have accepted it, so test from another client";
const DOUBT_NOTE = "which proves little, because an address that is not announced did too";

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
  readonly attempt: Attempt;
  /** The attempts on the NodePort of the announcing node and of a standby node. Made only if `attempt` failed. */
  readonly viaHolder?: Attempt | undefined;
  readonly viaStandby?: Attempt | undefined;
}

export interface ConnectionFinding extends Finding {
  readonly failed?: FailedConnection;
}

interface FailedConnection {
  readonly cause: string;
  /** Equal for causes that differ only in the address and the NodePort, or if nothing in the cluster replied. */
  readonly key: string;
  readonly affected: Required<AffectedAddress>;
  /** What `explain` finds broken. A cause in the ports or endpoints says more than the VirtualIP's condition. */
  readonly fault: "traffic" | "announcement" | undefined;
}

/** Chooses the first address and TCP port of the first few Services. The findings say what is left out. */
export function chooseTargets({ services }: Snapshot): {
  readonly targets: readonly Target[];
  readonly omissions: readonly Finding[];
} {
  const assigned = services.filter(
    ({ conditions, ingress }) => conditions.some(({ type }) => type === ASSIGNED_CONDITION) && ingress[0]?.ip,
  );
  const candidates = assigned.flatMap((service) => {
    const port = service.ports.find(({ protocol }) => protocol === "TCP");
    return port === undefined ? [] : [{ service, address: service.ingress[0]?.ip ?? "", port }];
  });
  const targets = candidates.slice(0, MAX_SERVICES_TESTED);
  const omit = (what: string, omitted: readonly ServiceDetails[], reason: string): readonly Finding[] => {
    const names = formatList(omitted.map(({ meta }) => serviceKey(meta)));
    return omitted.length === 0 ? [] : [skipped(`Did not connect to ${what}${names}: ${reason}`)];
  };
  const withTcp = candidates.map(({ service }) => service);
  const partlyTested = withTcp
    .slice(0, targets.length)
    .filter(({ ports, ingress }) => ports.length > 1 || ingress.length > 1);
  const omissions = [
    ...omit("the other ports and addresses of ", partlyTested, "doctor tests one of each"),
    ...omit("", withTcp.slice(targets.length), `doctor tests only ${MAX_SERVICES_TESTED} Services`),
    ...omit("", [...new Set(assigned).difference(new Set(withTcp))], "doctor cannot test UDP or SCTP"),
  ];
  return { targets, omissions };
}

export function entryPointOf(snapshot: Snapshot, { address }: Target): EntryPoint {
  const vip = snapshot.vips.find((other) => other.address === address);
  return vip === undefined ? { address } : findEntryPoint(snapshot, vip);
}

/**
 * Returns one finding per target.
 * @param dataPlaneHints Settings of the cluster's CNI that can block an address.
 * @param hasBackends Whether the snapshot includes the targets' EndpointSlices.
 */
export function describeConnections(
  snapshot: Snapshot,
  tested: readonly TestedTarget[],
  dataPlaneHints: readonly string[],
  hasBackends: boolean,
): readonly ConnectionFinding[] {
  const reachesCluster = tested.some(({ attempt, viaHolder, viaStandby }) =>
    [attempt, viaHolder, viaStandby].some(gotReply),
  );
  const unannounced = tested.filter(
    ({ attempt, address }) => attempt.outcome === "connected" && !mayBeAnnounced(snapshot, address),
  );
  return tested.map((target) => {
    const { service, address, port, attempt } = target;
    const subject = `${serviceKey(service.meta)}: ${address} port ${port.port}`;
    if (attempt.outcome === "connected") {
      const message = `${subject} accepted a connection from this machine`;
      if (unannounced.includes(target)) return warning(`${message}, but ${UNANNOUNCED_NOTE}`);
      return unannounced.length === 0 ? { isGood: true, message } : skipped(`${message}, ${DOUBT_NOTE}`);
    }
    const vips = snapshot.vips.filter((vip) => vip.address === address);
    const deadEndpoints = findDeadEndpoints(snapshot, [service]);
    const [trafficFault, announcementFault] = hasBackends
      ? [
          findRemedy(trafficLinks(snapshot, { ...service, ports: [port] }, deadEndpoints)),
          findRemedy(vips.flatMap((vip) => announcementLinks(snapshot, vip))),
        ]
      : [];
    const knownCause = trafficFault ?? announcementFault ?? causeInSpec(snapshot, target);
    const cause = knownCause ?? causeOnNetwork(snapshot, target, reachesCluster, dataPlaneHints);
    const isCutOff = knownCause === undefined && !reachesCluster && attempt.outcome !== "no-route";
    const message = `${subject} is not reachable from this machine (${attempt.text}). ${cause}`;
    const key = isCutOff ? "" : cause.replaceAll(address, "").replaceAll(`NodePort ${port.nodePort}`, "");
    const affected = { address, services: serviceKey(service.meta), connection: `port ${port.port}: ${attempt.text}` };
    const fault = trafficFault ? "traffic" : announcementFault ? "announcement" : undefined;
    return { isGood: false, message, failed: { cause, key, affected, fault } };
  });
}

/**
 * Appends the connections' findings so that each cause has one. A failed connection goes under the problem that was
 * already reported for its address, or else shares a finding with those that failed in the same way.
 */
export function addConnections(
  reported: readonly Finding[],
  connections: readonly ConnectionFinding[],
): readonly Finding[] {
  const failures = connections.flatMap(({ failed }) => failed ?? []);
  const explained = new Set<FailedConnection>();
  const annotate = (entry: AffectedAddress, cause: string): AffectedAddress => {
    const own = failures.filter((failed) => explains(cause, entry, failed));
    for (const failed of own) explained.add(failed);
    const texts = own.map(({ affected, fault, cause: ownCause }) =>
      fault === "traffic" && !cause.includes(ownCause) ? `${affected.connection}. ${ownCause}` : affected.connection,
    );
    return own.length === 0 ? entry : { ...entry, connection: texts.join("; ") };
  };
  const annotated = reported.map((finding) => {
    const { cause = "", affected } = finding;
    return affected === undefined ? finding : { ...finding, affected: affected.map((entry) => annotate(entry, cause)) };
  });
  const groups = Map.groupBy(
    failures.filter((failed) => !explained.has(failed)),
    ({ key }) => key,
  );
  return [
    ...annotated,
    ...connections.flatMap(({ failed, ...finding }) => {
      if (failed === undefined) return finding;
      const group = groups.get(failed.key);
      if (group?.[0] !== failed) return [];
      if (group.length === 1) return finding;
      return failure(
        `Not reachable from this machine. ${failed.cause}`,
        group.map(({ affected }) => affected),
      );
    }),
  ];
}

/** A problem such as an address outside its pool does not explain a failed connection, so it takes a known fault. */
function explains(problem: string, entry: AffectedAddress, { affected, fault, cause }: FailedConnection): boolean {
  if (fault === undefined || !entry.services.split(",").includes(affected.services)) return false;
  return entry.address === "" ? problem.includes(cause) : entry.address === affected.address;
}

/** Whether a running speaker announces the address, or its pool leaves that to another program. */
function mayBeAnnounced(snapshot: Snapshot, address: string): boolean {
  const vip = snapshot.vips.find((other) => other.address === address);
  if (vip === undefined) return false;
  if (announcementMode(vip) === "external" || bgpNodesOf(listBgpReports(snapshot), vip).length > 0) return true;
  const holder = usesLayer2(vip) ? announcingHolder(vip) : undefined;
  return listRunningSpeakers(snapshot).some(({ node }) => node === holder?.node);
}

/** Returns a fault that `explain` would find too. */
function findRemedy(links: readonly Link[]): string | undefined {
  const broken = links.find(({ state }) => state === "broken");
  return broken?.wayOut ?? broken?.lines[0];
}

/** Names the source ranges or the targetPort if they fit the way in which the connection failed. */
function causeInSpec(
  { containerPorts }: Snapshot,
  { service, port, attempt, viaHolder }: TestedTarget,
): string | undefined {
  if (attempt.outcome === "timed-out" && isExcludedSource(service, attempt.source)) {
    const ranges = formatList(service.sourceRanges);
    return `spec.loadBalancerSourceRanges allows only ${ranges}, and this machine is ${attempt.source}. If it should have access, add its network`;
  }
  if (attempt.outcome !== "refused" || viaHolder?.outcome === "connected") return undefined;
  const confirmation = viaHolder?.outcome === "refused" ? "The NodePort refuses connections too. " : "";
  const declared = containerPorts.get(serviceKey(service.meta));
  const hint = declared === undefined ? "" : ` (they declare ${formatPorts(declared)})`;
  return `${confirmation}Most likely the pods do not listen on targetPort ${port.targetPort}${hint}. Correct the targetPort, or else look for a firewall that rejects connections`;
}

function causeOnNetwork(
  snapshot: Snapshot,
  target: TestedTarget,
  reachesCluster: boolean,
  dataPlaneHints: readonly string[],
): string {
  const { service, address, port, attempt, viaHolder, viaStandby } = target;
  if (attempt.outcome === "no-route")
    return "Add a route to the address's network, or run doctor on a machine that is connected to it";
  const entry = entryPointOf(snapshot, target);
  const routeHints = snapshot.vips
    .filter((vip) => vip.address === address)
    .flatMap((vip) => returnRouteLinks(snapshot, vip).flatMap(({ wayOut }) => wayOut ?? []));
  const nodePortOn = (node: NodeAddress | undefined): string => `${port.nodePort} on ${node?.node} (${node?.ip})`;
  if (gotReply(viaHolder)) {
    const natHint =
      service.sourceRanges.length === 0
        ? []
        : ["If this machine is behind NAT, spec.loadBalancerSourceRanges must include the translated address"];
    const finding = `NodePort ${nodePortOn(entry.holder)} responds, so the fault is specific to the address: ${announcementRemedy(entry)}`;
    return [finding, ...natHint, ...routeHints, ...dataPlaneHints].join(". ");
  }
  const comparison =
    viaHolder === undefined
      ? "No NodePort was available for comparison"
      : `NodePort ${nodePortOn(entry.holder)}, which does not depend on Berth, fails too (${viaHolder.text})`;
  if (gotReply(viaStandby))
    return `${comparison}, but it responds on ${entry.standby?.node}. The fault is on ${entry.holder?.node} or between it and the pods: ${nodeRemedy(entry)}`;
  const steps =
    viaHolder === undefined
      ? `Run ${captureInstruction(entry)}. If no packets arrive, ${announcementRemedy(entry)}. Otherwise ${nodeRemedy(entry)}`
      : `${reachesCluster ? "This machine reaches other Services, so" : "If it is,"} ${nodeRemedy(entry)}`;
  const networkHint = reachesCluster ? [] : ["Check that this machine is on the nodes' network"];
  return [comparison, ...networkHint, steps, ...routeHints, ...dataPlaneHints].join(". ");
}

/** A refusal also proves that packets travel in both directions. */
function gotReply(attempt: Attempt | undefined): boolean {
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
