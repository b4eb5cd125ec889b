/** Builds the one-screen overview for `kubectl berth status` and the web UI, with the problems first. */

import type { Family } from "../../lib/address/ip.ts";
import { type AnnouncementMode, announcementMode, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { findCondition } from "../../lib/model/conditions.ts";
import { findSpecWarnings, type IPPool } from "../../lib/model/ip-pool.ts";
import { expandNoPrefix } from "../../lib/model/messages.ts";
import {
  AGENT_NOT_READY_TAINT,
  isAgentNotReady,
  isDrained,
  isExcluded,
  isOutOfService,
  type Node,
} from "../../lib/model/node.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { readProxyState } from "../../lib/model/speaker-lease.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import { usedByText, type VirtualIP } from "../../lib/model/virtual-ip.ts";
import { findPoolSpace } from "../ipam/allocation/allocator.ts";
import type { PlanContext } from "../ipam/context.ts";
import { size } from "../ipam/pools/interval-set.ts";
import { type ClusterCauses, diagnoseAddress, diagnoseService, mayManageClassLess } from "./addresses.ts";
import {
  bgpNodesOf,
  describeDownPeers,
  groupSessions,
  listBgpReports,
  listSessions,
  type NodeSession,
  type SessionRow,
} from "./bgp.ts";
import { type DeadEndpointsRow, deadEndpointProblems, findDeadEndpoints } from "./dead-nodes.ts";
import { findDhcpCauses, findLeases, type LeaseRow, leaseRow } from "./dhcp.ts";
import { findPrefixState, formatSuffixes } from "./ipv6-prefix.ts";
import { clusterProblem, formatProblem, mergeProblems, type Problem } from "./problems.ts";
import { withoutSteered } from "./steering.ts";
import { findOutages, noControllerMessage, type Outage } from "./unreachable-nodes.ts";
import { type ClusterView, hasActiveController, hasSpeakerLeaseExpired, logAdvice } from "./view.ts";

const MAX_NODES_PER_CELL = 4;
const MAX_NODES_PER_MESSAGE = 8;

export interface Status {
  /** `problemDetails` as one line each. */
  readonly problems: readonly string[];
  /** One for each cause. */
  readonly problemDetails: readonly Problem[];
  readonly pools: readonly PoolRow[];
  readonly addresses: readonly AddressRow[];
  readonly pendingServices: readonly PendingRow[];
  readonly nodes: readonly NodeRow[];
  readonly bgpSessions: readonly SessionRow[];
  readonly endpointsOnDeadNodes: readonly DeadEndpointsRow[];
}

interface PoolRow {
  readonly name: string;
  readonly addresses: string;
  /** One entry for each family in which the pool has addresses. */
  readonly use: readonly FamilyUsage[];
  readonly mode: AnnouncementMode;
  /** Parts of the spec that probably do not do what their author meant. */
  readonly warnings: readonly string[];
}

interface FamilyUsage {
  readonly family: Family;
  readonly used: string;
  readonly total: string;
  /** The fraction of the addresses that is in use, from 0 to 1. */
  readonly share: number;
}

export interface AddressRow {
  readonly address: string;
  readonly services: string;
  /** The ports of those Services, such as "80/TCP,53/UDP". */
  readonly ports: string;
  readonly pool: string;
  readonly mode: AnnouncementMode;
  /** "Announced" if all is well. Otherwise why not, such as "NoEndpoint". */
  readonly status: string;
  /** The nodes that announce the address by BGP. The fields below are about layer 2. */
  readonly bgpNodes: readonly string[];
  /** The holder, or "" if there is none. */
  readonly node: string;
  /** Whether the holder announces the address. It stops while the Service has no endpoint, but stays the holder. */
  readonly isHolderAnnouncing: boolean;
  readonly interface: string;
  readonly mac: string;
  /** When the announcing node last changed, or "" if there has never been one. */
  readonly since: string;
  /** Why the announcing node last changed. */
  readonly reason: string;
  /** Absent unless the address is leased from a DHCP server. */
  readonly dhcp?: LeaseRow;
}

/** A Service that has no address. */
export interface PendingRow {
  /** `namespace/name`. */
  readonly service: string;
  readonly ports: string;
  /** Why it has none, such as "PoolExhausted". */
  readonly status: string;
}

export interface NodeRow {
  readonly name: string;
  /** "silent" means that the speaker's Lease has expired, and "missing" that no speaker holds a Lease for the node. */
  readonly speaker: "runs" | "silent" | "missing";
  /** The number of addresses that the node announces in layer 2. */
  readonly holds: number;
  /** The number of addresses that the node announces by BGP. */
  readonly bgpRoutes: number;
  readonly notes: readonly string[];
}

/**
 * `namespace` limits the addresses, and the problems of Services and addresses, to that namespace. Pools, nodes and
 * their problems affect every namespace, so they are always included.
 */
export function buildStatus(view: ClusterView, namespace?: string): Status {
  const reports = listBgpReports(view);
  const bgpNodes = new Map(view.vips.map((vip) => [vip, bgpNodesOf(reports, vip)]));
  const outages = findOutages(view);
  const nodes = nodeRows(view, [...bgpNodes.values()].flat(), outages);
  const { vips, services } = namespace === undefined ? view : objectsInNamespace(view, namespace);
  const pools = view.pools.map((pool) => poolRow(pool, view.context));
  const sessions = listSessions(reports);
  const causes = findClusterCauses(view, nodes, sessions, outages);
  const addresses = vips.map((vip) => {
    const { status, problems } = diagnoseAddress(vip, bgpNodes.get(vip) ?? [], view, causes);
    return { row: addressRow(vip, bgpNodes.get(vip) ?? [], status), problems };
  });
  const classLess = mayManageClassLess(view.services);
  const unserved = services.flatMap((service) => {
    const diagnosis = diagnoseService(service, classLess, causes);
    return diagnosis === undefined ? [] : { service, ...diagnosis };
  });
  const endpointsOnDeadNodes = findDeadEndpoints(view, services);
  const problemDetails = mergeProblems([
    ...deadEndpointProblems(withoutSteered(view, endpointsOnDeadNodes)),
    ...clusterMessages(view, causes).map(clusterProblem),
    ...[...unserved, ...addresses].flatMap(({ problems }) => problems),
  ]);
  return {
    problems: problemDetails.map(formatProblem),
    problemDetails,
    pools,
    addresses: addresses.map(({ row }) => row),
    pendingServices: unserved.flatMap(({ service, status }) => pendingRow(service, status) ?? []),
    nodes,
    bgpSessions: groupSessions(sessions),
    endpointsOnDeadNodes,
  };
}

function addressRow(vip: VirtualIP, bgpNodes: readonly string[], status: string): AddressRow {
  const { address, pool, services } = vip;
  const holder = usesLayer2(vip) ? vip.holder : undefined;
  const dhcp = leaseRow(vip);
  return {
    address,
    pool,
    services: usedByText(services),
    ports: formatPorts(services),
    mode: announcementMode(vip),
    status,
    bgpNodes,
    node: holder?.node ?? "",
    isHolderAnnouncing: Boolean(holder?.node) && findCondition(vip.conditions, "Announced")?.status !== "False",
    interface: holder?.interface ?? "",
    mac: holder?.mac ?? "",
    since: holder?.since ?? "",
    reason: holder?.reason ?? "",
    ...(dhcp && { dhcp }),
  };
}

/** A Service keeps its address while a request for another one fails, and is then not pending. */
function pendingRow(service: Service, status: string): PendingRow | undefined {
  if (service.ingress.length > 0) return undefined;
  return { service: serviceKey(service.meta), ports: formatPorts([service]), status };
}

/** The nodes that announce the address, such as "n1" or "BGP: n1, n2". Returns "" if none does. */
export function formatAnnouncers({ mode, node, isHolderAnnouncing, bgpNodes }: AddressRow): string {
  if (mode === "external") return "<external>";
  const bgp = bgpNodes.length === 0 ? "" : `BGP: ${joinWithLimit(bgpNodes, MAX_NODES_PER_CELL)}`;
  return [isHolderAnnouncing ? node : "", bgp].filter((text) => text !== "").join("; ");
}

function objectsInNamespace(
  { vips, services }: ClusterView,
  namespace: string,
): Pick<ClusterView, "vips" | "services"> {
  return {
    vips: vips.filter((vip) => vip.services.some((service) => service.namespace === namespace)),
    services: services.filter(({ meta }) => meta.namespace === namespace),
  };
}

function formatPorts(services: readonly Pick<Service, "ports">[]): string {
  return services.flatMap(({ ports }) => ports.map(({ port, protocol }) => `${port}/${protocol}`)).join();
}

function findClusterCauses(
  view: ClusterView,
  nodes: readonly NodeRow[],
  sessions: readonly NodeSession[],
  outages: readonly Outage[],
): ClusterCauses {
  const unreachable = new Set(outages.flatMap((outage) => outage.nodes));
  const silent = new Set(listSilentOnReadyNodes(view)).difference(unreachable);
  const nodesWithoutSpeaker = nodes
    .filter(({ name, speaker }) => speaker !== "runs" && !silent.has(name) && !unreachable.has(name))
    .map(({ name }) => name);
  const speakers =
    nodesWithoutSpeaker.length === 0
      ? []
      : [
          `No speaker is running on ${joinWithLimit(nodesWithoutSpeaker, MAX_NODES_PER_MESSAGE)}. Check: kubectl -n ${view.namespace} get pods -o wide`,
        ];
  return {
    noController: hasActiveController(view) ? undefined : noControllerMessage(view),
    noSpeaker: [
      ...speakers,
      ...(silent.size === 0 ? [] : [silentSpeakerMessage(view, [...silent])]),
      ...outages.map(({ message }) => message),
    ],
    ...findPoolCauses(view),
    dhcp: findDhcpCauses(view),
    downPeers: describeDownPeers(sessions),
    connectedPeers: [...new Set(sessions.flatMap(({ peer, isEstablished }) => (isEstablished ? peer : [])))],
    nodesWithSpeaker: new Set(nodes.flatMap(({ name, speaker }) => (speaker === "runs" ? name : []))),
  };
}

function findPoolCauses({ pools, context }: ClusterView): Pick<ClusterCauses, "pools" | "prefixes"> {
  const causes = { pools: new Map<string, string>(), prefixes: new Map<string, string>() };
  for (const { meta, conditions } of pools) {
    const line = (message: string): string => `IPPool ${meta.name}: ${message}`;
    const ready = findCondition(conditions, "Ready");
    const prefix = findPrefixState(context, meta.name);
    if (ready?.status === "False") causes.pools.set(meta.name, line(ready.message));
    if (prefix === undefined || prefix.isAdvertised) continue;
    // Before a pool's first prefix, Ready only refers to the condition that has the cause. The two then make one line.
    const merged = expandNoPrefix(ready?.message ?? "", prefix.message);
    if (merged !== undefined) causes.pools.set(meta.name, line(merged));
    causes.prefixes.set(meta.name, line(merged ?? prefix.message));
  }
  return causes;
}

function clusterMessages(view: ClusterView, causes: ClusterCauses): readonly string[] {
  const withoutAgent = view.nodes.filter(isAgentNotReady).map(({ meta }) => meta.name);
  return [
    ...(view.pools.length === 0 ? ["No IPPool found. Create one with free addresses from your network"] : []),
    ...(causes.noController === undefined ? [] : [causes.noController]),
    ...causes.noSpeaker,
    ...(withoutAgent.length === 0 ? [] : [agentNotReadyMessage(withoutAgent)]),
    ...causes.pools.values(),
    ...causes.prefixes.values(),
    ...causes.downPeers.values(),
  ];
}

/** The Ready nodes whose speaker has neither renewed nor released its Lease. */
export function listSilentOnReadyNodes(view: ClusterView): readonly string[] {
  const expired = view.speakers.filter(({ instance, node }) => instance !== "" && hasSpeakerLeaseExpired(view, node));
  const names = new Set(expired.map(({ node }) => node));
  return view.nodes.filter(({ meta, ready }) => ready && names.has(meta.name)).map(({ meta }) => meta.name);
}

/** For nodes from `listSilentOnReadyNodes`. A speaker reaches the API server through kube-proxy's rules. */
export function silentSpeakerMessage(view: ClusterView, nodes: readonly string[]): string {
  const names = joinWithLimit(nodes, MAX_NODES_PER_MESSAGE);
  const problem =
    nodes.length === 1
      ? `The speaker on ${names} is not renewing its Lease`
      : `The speakers on ${names} are not renewing their Leases`;
  return `${problem}. ${logAdvice(view)}. If the log shows connection errors, kube-proxy's rules are probably missing, as after a firewall reload: restart kube-proxy on the node`;
}

export function agentNotReadyMessage(nodes: readonly string[]): string {
  return `Cilium's agent is not ready on ${joinWithLimit(nodes, MAX_NODES_PER_MESSAGE)} (taint ${AGENT_NOT_READY_TAINT}), so new addresses and pods do not work there. Check: kubectl get pods -A -l k8s-app=cilium -o wide`;
}

function poolRow(pool: IPPool, context: PlanContext): PoolRow {
  const space = findPoolSpace(context.allocations.allocator, pool.meta.name);
  const leases = findLeases(context, pool.meta.name);
  const use = ([4, 6] as const).flatMap((family) => {
    const isLeased = family === 4 && leases !== undefined;
    const total = isLeased ? BigInt(leases.maxLeases) : size(space?.pool.allocatable[family]);
    if (total === 0n) return [];
    const used = isLeased ? leases.vips.length : total - size(space?.free[family]);
    return [{ family, used: String(used), total: String(total), share: Math.min(1, Number(used) / Number(total)) }];
  });
  // While the spec is invalid, the allocator has the last valid one.
  const mode = announcementMode(space?.pool ?? pool);
  const warnings = findSpecWarnings(pool).map(({ message }) => message);
  const addresses = [...(pool.dhcp ? ["DHCP"] : []), ...pool.addresses, ...formatSuffixes(pool)].join(", ");
  return { name: pool.meta.name, addresses, use, mode, warnings };
}

/** `bgpNodes` names each node once for every address that it announces by BGP. */
function nodeRows(view: ClusterView, bgpNodes: readonly string[], outages: readonly Outage[]): readonly NodeRow[] {
  const routesByNode = Map.groupBy(bgpNodes, (name) => name);
  // A speaker that shuts down clears its identity (`instance`) in its Lease, and then counts as missing.
  const speakers = new Map(view.speakers.filter((lease) => lease.instance !== "").map((lease) => [lease.node, lease]));
  const vipsByHolder = Map.groupBy(view.vips, ({ holder }) => holder?.node);
  const unreachable = new Set(outages.flatMap(({ nodes, isCertain }) => (isCertain ? nodes : [])));
  return view.nodes.map((node) => {
    const { name } = node.meta;
    const lease = speakers.get(name);
    const speaker = lease === undefined ? "missing" : hasSpeakerLeaseExpired(view, name) ? "silent" : "runs";
    const proxyNotes = lease === undefined ? [] : PROXY_NOTES[readProxyState(lease)];
    const notes = [...nodeNotes(node), ...(unreachable.has(name) ? ["unreachable"] : proxyNotes)];
    const bgpRoutes = routesByNode.get(name)?.length ?? 0;
    return { name, speaker, holds: vipsByHolder.get(name)?.length ?? 0, bgpRoutes, notes };
  });
}

const PROXY_NOTES = {
  ready: [],
  awaited: ["starting: waits up to a minute to see whether kube-proxy runs"],
  "not-ready": ["kube-proxy is not ready"],
} as const;

function nodeNotes(node: Node): readonly string[] {
  return [
    ...(node.ready ? [] : ["not Ready"]),
    ...(isAgentNotReady(node) ? ["Cilium's agent is not ready"] : []),
    ...(isExcluded(node) ? ["excluded by label: announces only if no other node can"] : []),
    /** "Drained" refers to the annotation set by `kubectl berth drain`, not to `kubectl drain`. */
    ...(isDrained(node) ? ["drained: announces only if no other node can (undo with kubectl berth undrain)"] : []),
    ...(isOutOfService(node) ? ["out of service"] : []),
  ];
}

/** Omits totals that are too large to be useful, such as that of a /64. */
export function formatUsage({ family, used, total }: FamilyUsage): string {
  return total.length > 7 ? `${used} of a large IPv${family} range` : `${used} of ${total} IPv${family}`;
}
