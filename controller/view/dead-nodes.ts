/**
 * Finds ready endpoints on nodes that seem dead, for `status`, `explain`, `doctor` and the web UI. Until Kubernetes marks
 * such a Node NotReady, kube-proxy keeps sending connections to its pods.
 *
 * This judges one snapshot and only warns. The controller, which sees Leases change over time, has its own rules for
 * marking pods. It can take 15 s to notice a node that held no address or whose clock is off, and a node whose speaker
 * had stopped before is missed.
 */
import { announcementMode } from "../../lib/model/bgp/rules.ts";
import { hasOptedOutOfMarking, MARK_PODS_ANNOTATION, readGonePeers } from "../../lib/model/dead-nodes.ts";
import { isInLayer2 } from "../../lib/model/layer2-group.ts";
import { missedRenewalMs } from "../../lib/model/lease-seconds.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { isProxyUnseen, type SpeakerLease } from "../../lib/model/speaker-lease.ts";
import { isSteerable, readSteeringReport } from "../../lib/model/steering.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import { vipsOfService } from "../ipam/allocation/allocations.ts";
import { type Problem, serviceProblem } from "./problems.ts";
import { type ClusterView, hasActiveController, hasSpeakerLeaseExpired, speakerLeaseAgeMs } from "./view.ts";

/**
 * What shows that a node is dead:
 * - "probes": other nodes found it gone, and its speaker has not renewed its Lease since.
 * - "leases": the Leases of its speaker and its kubelet have both expired.
 * - "speaker-lease": its speaker's Lease has expired, and its kubelet's was not read.
 */
type DeathEvidence = "probes" | "leases" | "speaker-lease";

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

const EVIDENCE_WEAKEST_FIRST: readonly DeathEvidence[] = ["speaker-lease", "leases", "probes"];
const EVIDENCE_TEXTS: Readonly<Record<DeathEvidence, string>> = {
  probes: "no reply to probes",
  leases: "the speaker's and the kubelet's Lease have expired, though losing the API server also causes that",
  "speaker-lease": "the speaker's Lease has expired, though perhaps only the speaker has stopped",
};

const APPLY_MANIFEST = "kubectl apply -f deploy/optional/mark-pods-not-ready.yaml";

export function markPodsForbiddenMessage({ namespace }: ClusterView): string {
  const adaptation = namespace === "berth-system" ? "" : ` (in it, replace berth-system with ${namespace})`;
  return `markPodsNotReady is on, but the controller lacks its permissions. Run: ${APPLY_MANIFEST}${adaptation}. With Helm, upgrade with --set controller.markPodsNotReady=true`;
}

/**
 * Returns the Ready nodes that seem dead. Kubernetes itself removes the endpoints of a NotReady node. If no Lease at all
 * is renewed, the fault is more likely the API server's.
 */
export function findDeadNodes(view: ClusterView): ReadonlyMap<string, DeathEvidence> {
  const speakers = view.speakers.filter(({ instance }) => instance !== "");
  const running = speakers.filter(({ node }) => !hasSpeakerLeaseExpired(view, node));
  if (running.length === 0 && !hasActiveController(view)) return new Map();
  const reported = new Set(running.flatMap(({ meta, instance }) => readGonePeers(meta.annotations, instance)));
  const readyNodes = new Set(view.nodes.filter(({ ready }) => ready).map(({ meta }) => meta.name));
  const evidenceFor = (lease: SpeakerLease): DeathEvidence | undefined => {
    if (reported.has(lease.node) || precedesFailover(view, lease)) return "probes";
    if (!hasSpeakerLeaseExpired(view, lease.node) || isProbedHolder(view, lease, running)) return undefined;
    const kubeletRenewTime = view.kubeletRenewTimes?.get(lease.node);
    if (kubeletRenewTime !== undefined) return hasKubeletStopped(view, lease, kubeletRenewTime) ? "leases" : undefined;
    // A wrong clock can only suppress this warning.
    return view.wallMs - Date.parse(lease.renewTime) < NOT_READY_AFTER_MS ? "speaker-lease" : undefined;
  };
  const overdue = speakers.filter(
    (lease) => readyNodes.has(lease.node) && speakerLeaseAgeMs(view, lease.node) > missedRenewalMs(lease),
  );
  return new Map(
    overdue.flatMap((lease) => {
      const evidence = evidenceFor(lease);
      return evidence === undefined ? [] : [[lease.node, evidence] as const];
    }),
  );
}

/**
 * Whether the kubelet stopped together with the speaker whose Lease has expired. Both renewal times come from the same
 * node's clock. One that looks recent here only delays the warning, since the kubelet's next renewal may not be due yet.
 */
function hasKubeletStopped({ wallMs }: ClusterView, lease: SpeakerLease, kubeletRenewTime: string): boolean {
  const kubeletMs = Date.parse(kubeletRenewTime);
  return (
    kubeletMs - Date.parse(lease.renewTime) <= missedRenewalMs(lease) &&
    Math.abs(wallMs - kubeletMs) > KUBELET_OVERDUE_MS
  );
}

/**
 * Whether an address was taken from a gone node just after this Lease's last renewal. The speakers' reports end soon
 * after the node's addresses have moved, but the holder record stays. It does not name the previous holder, so the two
 * are matched by time. If the nodes' clocks differ, the match is missed and the weaker evidence remains.
 */
function precedesFailover({ vips }: ClusterView, { renewTime, leaseSeconds }: SpeakerLease): boolean {
  return vips.some(({ holder }) => {
    if (holder?.reason !== "holder-unreachable") return false;
    const delayMs = Date.parse(holder.since) - Date.parse(renewTime);
    return delayMs > -SINCE_PRECISION_MS && delayMs < leaseSeconds * 1_000;
  });
}

/** A holder is probed by the other speakers on its segment. If none of them reports it gone, it still replies. */
function isProbedHolder({ vips }: ClusterView, lease: SpeakerLease, running: readonly SpeakerLease[]): boolean {
  const segments = Object.values(lease.nodeInfo.segments);
  const sharesSegment = (peer: SpeakerLease): boolean =>
    isInLayer2(peer) && Object.values(peer.nodeInfo.segments).some((name) => segments.includes(name));
  return vips.some(({ holder }) => holder?.node === lease.node) && running.some(sharesSegment);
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
