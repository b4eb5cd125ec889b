/**
 * Builds the one-screen overview for `kubectl berth status` and the web UI, with the problems first. A `vip` is a
 * VirtualIP, the custom resource for one allocated address, and its `holder` is the node that announces the address.
 */

import type { Family } from "../../lib/address/ip.ts";
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { findCondition, isProblemCondition } from "../../lib/model/conditions.ts";
import type { IPPool } from "../../lib/model/ip-pool.ts";
import {
  AGENT_NOT_READY_TAINT,
  isAgentNotReady,
  isDrained,
  isExcluded,
  isOutOfService,
  type Node,
} from "../../lib/model/node.ts";
import type { Service } from "../../lib/model/service.ts";
import { readProxyState } from "../../lib/model/speaker-lease.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import { usedByText, type VirtualIP, type VirtualIPService } from "../../lib/model/virtual-ip.ts";
import { findPoolSpace, type PoolSpace } from "../allocation/allocator.ts";
import { withoutPriorNote } from "../allocation/prior-status.ts";
import { ASSIGNED_CONDITION } from "../allocation/published.ts";
import { outsidePoolWarning, problemsReportedBySpeakers } from "../plan/address-warnings.ts";
import { isManagedByBerth } from "../plan/plan.ts";
import { size } from "../pools/interval-set.ts";
import {
  type AnnouncementMode,
  announcementMode,
  bgpNodesOf,
  describeSessions,
  groupSessions,
  listBgpReports,
  listSessions,
  type SessionRow,
  usesBgp,
} from "./bgp.ts";
import { type DeadEndpointsRow, deadEndpointProblems, findDeadEndpoints } from "./dead-nodes.ts";
import { type ClusterView, hasActiveController, hasSpeakerLeaseExpired, noControllerMessage } from "./view.ts";

const MAX_NODES_PER_CELL = 4;
const MAX_NODES_PER_MESSAGE = 8;

export interface Status {
  readonly problems: readonly string[];
  readonly pools: readonly PoolRow[];
  readonly addresses: readonly AddressRow[];
  readonly nodes: readonly NodeRow[];
  readonly bgpSessions: readonly SessionRow[];
  readonly endpointsOnDeadNodes: readonly DeadEndpointsRow[];
}

export interface PoolRow {
  readonly name: string;
  readonly addresses: string;
  /** One entry for each family in which the pool has addresses. */
  readonly use: readonly FamilyUsage[];
}

export interface FamilyUsage {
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
  /** The nodes that announce the address by BGP. The fields below are about layer 2. */
  readonly bgpNodes: readonly string[];
  /** "" while no node announces the address. */
  readonly node: string;
  readonly interface: string;
  readonly mac: string;
  /** When the announcing node last changed, or "" if there has never been one. */
  readonly since: string;
  /** Why the announcing node last changed. */
  readonly reason: string;
}

export interface NodeRow {
  readonly name: string;
  /**
   * The state of the speaker, Berth's agent on the node. "silent" means that the speaker's Lease has expired, and
   * "missing" that no speaker holds a Lease for the node.
   */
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
  const nodes = nodeRows(view, [...bgpNodes.values()].flat());
  const { vips, services } = namespace === undefined ? view : objectsInNamespace(view, namespace);
  const addresses = vips.map((vip) => addressRow(vip, bgpNodes.get(vip) ?? []));
  const pools = view.pools.map((pool) =>
    poolRow(pool, findPoolSpace(view.context.allocations.allocator, pool.meta.name)),
  );
  const sessions = listSessions(reports);
  const endpointsOnDeadNodes = findDeadEndpoints(view, services);
  const problems = [
    ...deadEndpointProblems(endpointsOnDeadNodes),
    ...listProblems({ ...view, vips, services }, nodes, mayManageClassLess(view.services)),
    ...describeSessions(sessions.filter(({ isEstablished }) => !isEstablished)),
    ...addresses.flatMap(bgpProblem),
  ];
  return { problems, pools, addresses, nodes, bgpSessions: groupSessions(sessions), endpointsOnDeadNodes };
}

function addressRow(vip: VirtualIP, bgpNodes: readonly string[]): AddressRow {
  const { address, pool, services } = vip;
  const holder = usesLayer2(vip) ? vip.holder : undefined;
  return {
    address,
    pool,
    services: usedByText(services),
    ports: formatPorts(services),
    mode: announcementMode(vip),
    bgpNodes,
    node: holder?.node ?? "",
    interface: holder?.interface ?? "",
    mac: holder?.mac ?? "",
    since: holder?.since ?? "",
    reason: holder?.reason ?? "",
  };
}

/** An address without ports has no Service: it is being released, or is quarantined. */
function bgpProblem({ address, services, ports, mode, bgpNodes }: AddressRow): readonly string[] {
  if (!usesBgp(mode) || bgpNodes.length > 0 || ports === "") return [];
  return [`${address} (${services}): no node announces it by BGP. To see why, run: kubectl berth explain ${address}`];
}

/** The nodes that announce the address, such as "n1" or "BGP: n1, n2". Returns "" if none does. */
export function formatAnnouncers({ mode, node, bgpNodes }: AddressRow): string {
  if (mode === "external") return "<external>";
  const bgp = bgpNodes.length === 0 ? "" : `BGP: ${joinWithLimit(bgpNodes, MAX_NODES_PER_CELL)}`;
  return [node, bgp].filter((text) => text !== "").join("; ");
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

function formatPorts(services: readonly VirtualIPService[]): string {
  return services.flatMap(({ ports }) => ports.map(({ port, protocol }) => `${port}/${protocol}`)).join();
}

/**
 * The controller does not publish its --class-less flag, but it sets its condition on every Service that it manages. If
 * only Services with a loadBalancerClass have that condition, those without one belong to another load balancer.
 */
function mayManageClassLess(services: readonly Service[]): boolean {
  const processed = services.filter(({ conditions }) => findCondition(conditions, ASSIGNED_CONDITION) !== undefined);
  return processed.length === 0 || processed.some(({ loadBalancerClass }) => loadBalancerClass === undefined);
}

function listProblems(view: ClusterView, nodes: readonly NodeRow[], classLess: boolean): readonly string[] {
  const withoutAgent = view.nodes.filter(isAgentNotReady).map(({ meta }) => meta.name);
  const silent = new Set(listSilentOnReadyNodes(view));
  const nodesWithoutSpeaker = nodes
    .filter(({ name, speaker }) => speaker !== "runs" && !silent.has(name))
    .map(({ name }) => name);
  const speakers =
    nodesWithoutSpeaker.length === 0
      ? []
      : [
          `No speaker is running on ${joinWithLimit(nodesWithoutSpeaker, MAX_NODES_PER_MESSAGE)}. Check: kubectl -n ${view.namespace} get pods -o wide`,
        ];
  return [
    ...(view.pools.length === 0 ? ["No IPPool found. Create one with free addresses from your network"] : []),
    ...(hasActiveController(view) ? [] : [noControllerMessage(view)]),
    ...speakers,
    ...(silent.size === 0 ? [] : [silentSpeakerMessage(view, [...silent])]),
    ...(withoutAgent.length === 0 ? [] : [agentNotReadyMessage(withoutAgent)]),
    // After a pool is edited or deleted, an assigned address may no longer be in it. That is reported here only if the
    // VirtualIP also has a problem condition. If the address still works, only `kubectl berth doctor` reports it.
    ...outsidePoolProblems(
      view,
      view.vips.filter(({ conditions }) => conditions.some(isProblemCondition)),
    ),
    ...view.pools.flatMap(({ meta, conditions }) => {
      const ready = findCondition(conditions, "Ready");
      return ready?.status === "False" ? [`ippool/${meta.name}: ${ready.message}`] : [];
    }),
    ...view.services.flatMap((service) => serviceProblem(service, classLess)),
    ...view.vips
      .filter(usesLayer2)
      .flatMap((vip) =>
        problemsReportedBySpeakers(vip, view.context).map(
          (condition) => `${vip.address} (${usedByText(vip.services)}): ${condition.message}`,
        ),
      ),
  ];
}

/** The Ready nodes whose speaker has neither renewed nor released its Lease. */
export function listSilentOnReadyNodes(view: ClusterView): readonly string[] {
  const expired = view.speakers.filter(({ instance, node }) => instance !== "" && hasSpeakerLeaseExpired(view, node));
  const names = new Set(expired.map(({ node }) => node));
  return view.nodes.filter(({ meta, ready }) => ready && names.has(meta.name)).map(({ meta }) => meta.name);
}

/** For nodes from `listSilentOnReadyNodes`. A speaker reaches the API server through kube-proxy's rules. */
export function silentSpeakerMessage({ namespace }: ClusterView, nodes: readonly string[]): string {
  const names = joinWithLimit(nodes, MAX_NODES_PER_MESSAGE);
  const problem =
    nodes.length === 1
      ? `The speaker on ${names} is not renewing its Lease`
      : `The speakers on ${names} are not renewing their Leases`;
  return `${problem}. If the node is up and the pod is running (kubectl -n ${namespace} get pods -o wide), kube-proxy's rules are probably missing, as after a firewall reload: restart kube-proxy on the node`;
}

export function agentNotReadyMessage(nodes: readonly string[]): string {
  return `Cilium's agent is not ready on ${joinWithLimit(nodes, MAX_NODES_PER_MESSAGE)} (taint ${AGENT_NOT_READY_TAINT}), so new addresses and pods do not work there. Check: kubectl get pods -A -l k8s-app=cilium -o wide`;
}

export function outsidePoolProblems(view: ClusterView, vips: ClusterView["vips"]): readonly string[] {
  return vips.flatMap((vip) => {
    const warning = outsidePoolWarning(vip, view.context);
    return warning === undefined ? [] : [`${usedByText(vip.services)}: ${warning.message}`];
  });
}

function serviceProblem(service: Service, classLess: boolean): readonly string[] {
  if (!isManagedByBerth(service, classLess)) return [];
  // The message may end in a note with addresses from an earlier load balancer, "(before: …)". Leave that note out.
  const condition = findCondition(withoutPriorNote(service.conditions), ASSIGNED_CONDITION);
  const subject = `svc/${service.meta.name} in ${service.meta.namespace}`;
  if (condition !== undefined) return condition.reason === "Assigned" ? [] : [`${subject}: ${condition.message}`];
  if (service.ingress.length > 0) return [];
  const note =
    service.loadBalancerClass === undefined
      ? ". It has no loadBalancerClass, so this is expected if the controller runs with BERTH_CLASS_LESS=false"
      : "";
  return [`${subject}: not yet processed by the controller${note}`];
}

function poolRow({ meta, addresses }: IPPool, space: PoolSpace | undefined): PoolRow {
  const use = ([4, 6] as const).flatMap((family) => {
    const total = size(space?.pool.allocatable[family]);
    if (total === 0n) return [];
    const used = total - size(space?.free[family]);
    return [{ family, used: String(used), total: String(total), share: Number(used) / Number(total) }];
  });
  return { name: meta.name, addresses: addresses.join(", "), use };
}

/** `bgpNodes` names each node once for every address that it announces by BGP. */
function nodeRows(view: ClusterView, bgpNodes: readonly string[]): readonly NodeRow[] {
  const routesByNode = Map.groupBy(bgpNodes, (name) => name);
  // A speaker that shuts down clears its identity (`instance`) in its Lease, and then counts as missing.
  const speakers = new Map(view.speakers.filter((lease) => lease.instance !== "").map((lease) => [lease.node, lease]));
  const vipsByHolder = Map.groupBy(view.vips, ({ holder }) => holder?.node);
  return view.nodes.map((node) => {
    const { name } = node.meta;
    const lease = speakers.get(name);
    const speaker = lease === undefined ? "missing" : hasSpeakerLeaseExpired(view, name) ? "silent" : "runs";
    const notes = [...nodeNotes(node), ...(lease === undefined ? [] : PROXY_NOTES[readProxyState(lease)])];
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
