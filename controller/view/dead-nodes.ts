/**
 * Finds the nodes that seem dead and their ready endpoints, for `status`, `explain`, `doctor` and the web UI. Until
 * Kubernetes marks such a Node NotReady, kube-proxy keeps sending connections to its pods.
 *
 * This judges one snapshot and only warns. The controller, which sees Leases change over time, has its own rules for
 * marking pods. It can take 15 s to notice a node that held no address or whose clock is off, and a node whose speaker
 * had stopped before is missed until it is steered around or NotReady.
 */
import { announcementMode } from "../../lib/model/bgp/rules.ts";
import { findCondition } from "../../lib/model/conditions.ts";
import { hasOptedOutOfMarking, MARK_PODS_ANNOTATION, readGonePeers } from "../../lib/model/dead-nodes.ts";
import { isInLayer2 } from "../../lib/model/layer2-group.ts";
import { missedRenewalMs } from "../../lib/model/lease-seconds.ts";
import { hasUnreachableTaint, type Node } from "../../lib/model/node.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { isProxyUnseen, type SpeakerLease } from "../../lib/model/speaker-lease.ts";
import { isSteerable, readSteeringReport } from "../../lib/model/steering.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { vipsOfService } from "../ipam/allocation/allocations.ts";
import { type Problem, serviceProblem } from "./problems.ts";
import {
  type ClusterView,
  hasActiveController,
  hasSpeakerLeaseExpired,
  listRunningSpeakers,
  speakerLeaseAgeMs,
} from "./view.ts";

/**
 * What shows that a node is dead:
 * - "probes": other nodes found it gone, and its speaker has not renewed its Lease since.
 * - "not-ready": Kubernetes has marked the Node unreachable, and no speaker runs there.
 * - "steering": a holder steers around it, and its speaker has stopped. This includes a node that is rebooting.
 * - "leases": the Leases of its speaker and its kubelet have both expired.
 * - "speaker-lease": its speaker's Lease has expired, and its kubelet's was not read or is not due yet.
 */
export type DeathEvidence = "probes" | "not-ready" | "steering" | "leases" | "speaker-lease";

export interface DeadEndpointsRow {
  /** `namespace/name`. */
  readonly service: string;
  /** The nodes that seem dead and have a ready endpoint of the Service. Sorted. */
  readonly nodes: readonly string[];
  /** The weakest evidence among those nodes. */
  readonly evidence: DeathEvidence;
  /** What clients see, and the remedy. Absent with externalTrafficPolicy Local, where clients are not affected. */
  readonly advice?: string;
}

/** A kubelet renews its Lease every 10 s. */
const KUBELET_OVERDUE_MS = 15_000;
/** Had the kubelet stopped this long ago, the Node would be NotReady. The default grace period is 40 or 50 s. */
const NOT_READY_AFTER_MS = 120_000;
/** A holder record's time may be rounded down to the second. */
const SINCE_PRECISION_MS = 1_000;
const MAX_NAMES_PER_MESSAGE = 8;

const EVIDENCE_WEAKEST_FIRST: readonly DeathEvidence[] = ["speaker-lease", "leases", "steering", "not-ready", "probes"];
export const EVIDENCE_TEXTS: Readonly<Record<DeathEvidence, string>> = {
  probes: "no reply to probes",
  "not-ready": "neither the kubelet nor the speaker reports",
  steering: "other nodes found it down or shutting down",
  leases: "the speaker's and the kubelet's Lease have expired, though losing the API server also causes that",
  "speaker-lease": "the speaker's Lease has expired, though perhaps only the speaker has stopped",
};

const APPLY_MANIFEST = "kubectl apply -f deploy/optional/mark-pods-not-ready.yaml";

export function markPodsForbiddenMessage({ namespace }: ClusterView): string {
  const adaptation = namespace === "berth-system" ? "" : ` (in it, replace berth-system with ${namespace})`;
  return `markPodsNotReady is on, but the controller lacks its permissions. Run: ${APPLY_MANIFEST}${adaptation}. With Helm, upgrade with --set controller.markPodsNotReady=true`;
}

/** The Ready nodes that seem dead. Kubernetes itself removes the endpoints of a NotReady node. */
export function findDeadNodes(view: ClusterView): ReadonlyMap<string, DeathEvidence> {
  return findUnreachableNodes({ ...view, nodes: view.nodes.filter(({ ready }) => ready) });
}

/** All nodes that seem dead. If no Lease at all is renewed, the fault is more likely the API server's. */
export function findUnreachableNodes(view: ClusterView): ReadonlyMap<string, DeathEvidence> {
  const running = listRunningSpeakers(view);
  if (running.length === 0 && !hasActiveController(view)) return new Map();
  const leases = new Map(view.speakers.map((lease) => [lease.node, lease]));
  const reported = new Set(running.flatMap(({ meta, instance }) => readGonePeers(meta.annotations, instance)));
  const steered = Map.groupBy(
    running.flatMap((lease) => readSteeringReport(lease)?.deadNodes ?? []),
    ({ node }) => node,
  );
  const evidenceFor = (node: Node): DeathEvidence | undefined => {
    const { name } = node.meta;
    const lease = leases.get(name);
    if (lease === undefined || lease.instance === "")
      return hasUnreachableTaint(node) ? "not-ready" : steered.get(name) && "steering";
    // Steering outlasts a reboot, so the report counts only until the next renewal.
    if (speakerLeaseAgeMs(view, name) <= missedRenewalMs(lease))
      return steered.get(name)?.some(({ renewTime }) => renewTime === lease.renewTime) ? "steering" : undefined;
    if (reported.has(name) || wasFoundGone(view, lease)) return "probes";
    return steered.has(name) ? "steering" : findLeaseEvidence(view, node, lease, running);
  };
  return new Map(
    view.nodes.flatMap((node) => {
      const evidence = evidenceFor(node);
      return evidence === undefined ? [] : [[node.meta.name, evidence] as const];
    }),
  );
}

function findLeaseEvidence(
  view: ClusterView,
  node: Node,
  lease: SpeakerLease,
  running: readonly SpeakerLease[],
): DeathEvidence | undefined {
  if (!hasSpeakerLeaseExpired(view, lease.node) || isProbedHolder(view, lease, running)) return undefined;
  if (!node.ready) return hasUnreachableTaint(node) ? "not-ready" : undefined;
  // NaN if it was not read. Both renewal times come from the same node's clock.
  const kubeletMs = Date.parse(view.kubeletRenewTimes?.get(lease.node) ?? "");
  if (kubeletMs - Date.parse(lease.renewTime) > missedRenewalMs(lease)) return undefined;
  if (Math.abs(view.wallMs - kubeletMs) > KUBELET_OVERDUE_MS) return "leases";
  // If all speakers have stopped, they more likely share a cause, such as their credentials.
  return running.length > 0 && hasStoppedRecently(view, lease) ? "speaker-lease" : undefined;
}

/** Later, the Node's own state shows whether it is still down. A wrong clock can only suppress a warning. */
function hasStoppedRecently({ wallMs }: ClusterView, { renewTime }: SpeakerLease): boolean {
  return wallMs - Date.parse(renewTime) < NOT_READY_AFTER_MS;
}

/** The speakers' reports end soon after the node's addresses have moved, but the VirtualIPs' status stays. */
function wasFoundGone(view: ClusterView, lease: SpeakerLease): boolean {
  return view.vips.some((vip) =>
    vip.holder?.node === lease.node
      ? findCondition(vip.conditions, "Announced")?.reason === "HolderUnreachable"
      : vip.holder?.reason === "holder-unreachable" && hasMovedFrom(vip, lease) && hasStoppedRecently(view, lease),
  );
}

/**
 * Whether the address moved because this Lease's speaker stopped. The holder record does not name the previous holder,
 * so the two are matched by time. If the nodes' clocks differ, the match is missed.
 */
export function hasMovedFrom(
  { holder }: VirtualIP,
  { node, instance, renewTime, leaseSeconds }: SpeakerLease,
): boolean {
  if (!holder?.node || holder.node === node) return false;
  const [delayMs, leaseMs] = [Date.parse(holder.since) - Date.parse(renewTime), leaseSeconds * 1_000];
  if (holder.reason === "hand-over-shutdown") return instance === "" && Math.abs(delayMs) < leaseMs;
  if (holder.reason === "holder-lease-expired") return delayMs > 0 && delayMs < 2 * leaseMs;
  return holder.reason === "holder-unreachable" && delayMs > -SINCE_PRECISION_MS && delayMs < leaseMs;
}

/** An announcing holder is probed by the other speakers on its segment. If none reports it gone, it still replies. */
function isProbedHolder({ vips }: ClusterView, lease: SpeakerLease, running: readonly SpeakerLease[]): boolean {
  const segments = Object.values(lease.nodeInfo.segments);
  const sharesSegment = (peer: SpeakerLease): boolean =>
    isInLayer2(peer) && Object.values(peer.nodeInfo.segments).some((name) => segments.includes(name));
  const isAnnounced = ({ holder, conditions }: VirtualIP): boolean =>
    holder?.node === lease.node && findCondition(conditions, "Announced")?.status !== "False";
  return vips.some(isAnnounced) && running.some(sharesSegment);
}

/** Returns a row for each of these Services that has an address from Berth and a ready endpoint on a dead node. */
export function findDeadEndpoints(view: ClusterView, services: readonly Service[]): readonly DeadEndpointsRow[] {
  const deadNodes = findDeadNodes(view);
  if (deadNodes.size === 0) return [];
  const withAddress = new Set(view.vips.flatMap((vip) => vip.services.map(serviceKey)));
  const slicesByService = Map.groupBy(view.slices ?? [], ({ service }) => service);
  const steering = findSteeringState(view);
  return services.flatMap((service) => {
    const key = serviceKey(service.meta);
    const readyNodes = [...new Set(slicesByService.get(key)?.flatMap(({ ready }) => ready))];
    const nodes = readyNodes.filter((node) => deadNodes.has(node)).sort();
    const evidence = EVIDENCE_WEAKEST_FIRST.find((kind) => nodes.some((node) => deadNodes.get(node) === kind));
    if (evidence === undefined || !withAddress.has(key)) return [];
    const row = { service: key, nodes, evidence };
    if (service.externalTrafficPolicy === "Local") return [row];
    const condition = evidence === "probes" ? "So" : "If so,";
    const advice =
      nodes.length === readyNodes.length
        ? `${condition} all connections fail, because no other node has a ready pod. Run the pods on several nodes`
        : `${condition} a share of new connections fails until Kubernetes marks the Node NotReady, about 50 s after it died. ${remedyFor(view, service, nodes, steering)}`;
    return [{ ...row, advice }];
  });
}

/** "unavailable": the setting is off, and a node has no kube-proxy. */
type SteeringState = "on" | "off" | "unavailable";

function findSteeringState({ speakers }: ClusterView): SteeringState {
  if (speakers.some((lease) => readSteeringReport(lease) !== undefined)) return "on";
  return speakers.some(isProxyUnseen) ? "unavailable" : "off";
}

/** Whether avoidDeadNodes would keep all of the Service's new connections away from these nodes. */
function wouldBeSteered({ context, speakers }: ClusterView, service: Service, nodes: readonly string[]): boolean {
  return (
    isSteerable(service) &&
    service.ports.every(({ protocol }) => protocol !== "SCTP") &&
    vipsOfService(context.allocations, serviceKey(service.meta)).every((vip) => announcementMode(vip) === "layer2") &&
    speakers.every((lease) => !nodes.includes(lease.node) || isInLayer2(lease))
  );
}

function remedyFor(view: ClusterView, service: Service, nodes: readonly string[], steering: SteeringState): string {
  const { meta } = service;
  if (view.controller?.markPods === "forbidden") return markPodsForbiddenMessage(view);
  if (view.controller?.markPods !== "true") {
    if (steering === "on" && hasOptedOutOfMarking(meta.annotations))
      return `avoidDeadNodes is on, but the Service opts out with its annotation ${MARK_PODS_ANNOTATION}. To avoid this, remove it, or set externalTrafficPolicy: Local`;
    const others = `set externalTrafficPolicy: Local, or turn on markPodsNotReady with the Helm value controller.markPodsNotReady=true or with: ${APPLY_MANIFEST}`;
    // The Leases do not show whether kube-proxy uses IPVS.
    return steering === "off" && wouldBeSteered(view, service, nodes)
      ? `To avoid this, turn on avoidDeadNodes with the Helm value speaker.avoidDeadNodes=true or the manifest deploy/recommended/berth.yaml. It needs kube-proxy in iptables or nftables mode. Otherwise ${others}`
      : `To avoid this, ${others}`;
  }
  if (hasOptedOutOfMarking(meta.annotations))
    return `markPodsNotReady is on, but the Service opts out. To avoid this, remove its annotation ${MARK_PODS_ANNOTATION}, or set externalTrafficPolicy: Local`;
  return `markPodsNotReady is on, but the controller has not marked these pods. It skips a pod if any Service that selects it opts out or would lose its last ready endpoint. Check: kubectl -n ${view.namespace} logs -l app.kubernetes.io/component=controller`;
}

/** Returns text such as "n3 seems dead (no reply to probes)". */
export function describeDeadNodes({ nodes, evidence }: Pick<DeadEndpointsRow, "nodes" | "evidence">): string {
  const verb = evidence !== "probes" ? "may be" : nodes.length === 1 ? "seems" : "seem";
  return `${joinWithLimit(nodes, MAX_NAMES_PER_MESSAGE)} ${verb} dead (${EVIDENCE_TEXTS[evidence]})`;
}

/** Returns the problems that affect clients. */
export function deadEndpointProblems(rows: readonly DeadEndpointsRow[]): readonly Problem[] {
  return rows.flatMap((row) =>
    row.advice === undefined
      ? []
      : serviceProblem(row.service, `Ready endpoints still get traffic, but ${describeDeadNodes(row)}. ${row.advice}`),
  );
}
