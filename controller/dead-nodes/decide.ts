/** Decides which pods of a dead node are marked not ready. */
import { hasOptedOutOfMarking, type MarkScope } from "../../lib/model/dead-nodes.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { isHeadless, type Service } from "../../lib/model/service.ts";
import { isManagedByBerth } from "../ipam/rules/requests.ts";
import type { PodRef, PodSlice } from "./objects.ts";

export interface ServiceView {
  readonly slices: readonly PodSlice[];
  /** `key` is `namespace/name`. */
  serviceOf(key: string): Service | undefined;
  /** Whether Berth manages Services that have no loadBalancerClass. */
  readonly classLess: boolean;
  readonly scope: MarkScope;
}

interface MarkInput extends ServiceView {
  readonly node: string;
  /** All nodes that seem dead. */
  readonly suspects: ReadonlySet<string>;
}

interface MarkDecision {
  readonly pod: PodRef;
  /** Why the pod must be left ready, as a clause; undefined if it is to be marked. */
  readonly objection: string | undefined;
}

/** By default, Kubernetes evicts a NotReady node's pods after this long. */
const OUT_OF_USE_AFTER_MS = 300_000;

/**
 * Whether more than half of the nodes seem dead. The fault is then more likely the network's or the API server's. Nodes
 * that have long been NotReady, such as those that are switched off, say nothing about that and are not counted.
 */
export function isMajoritySuspected(
  nodes: readonly NodeAddressList[],
  suspects: ReadonlySet<string>,
  wallMs: number,
): boolean {
  const isOutOfUse = ({ notReadySince }: NodeAddressList) =>
    notReadySince !== undefined && wallMs - Date.parse(notReadySince) >= OUT_OF_USE_AFTER_MS;
  const counted = nodes.filter((node) => !isOutOfUse(node));
  return counted.filter(({ name }) => suspects.has(name)).length * 2 > counted.length;
}

/**
 * Returns a decision for each of the node's ready pods in the scope, or none if the node does not seem dead.
 * Readiness belongs to the pod, so every Service that selects the pod has a say, whether or not it is Berth's.
 */
export function decideMarks(input: MarkInput): readonly MarkDecision[] {
  const { node, suspects, slices } = input;
  const pods = suspects.has(node) ? podsInScope(input, node) : [];
  if (pods.length === 0) return [];
  // kube-proxy uses only the endpoints of an address's own IP family.
  const familyOf = ({ service, addressType }: PodSlice) => `${service} ${addressType}`;
  const surviving = new Set(
    slices.filter(({ endpoints }) => endpoints.some((one) => one.ready && !suspects.has(one.node))).map(familyOf),
  );
  const objections = new Map<string, string>();
  for (const slice of slices) {
    for (const { pod, ready } of slice.endpoints.filter((endpoint) => endpoint.node === node)) {
      if (pod === undefined) continue;
      if (hasOptedOutOfMarking(input.serviceOf(slice.service)?.meta.annotations ?? {}))
        objections.set(pod.uid, `Service ${slice.service} has opted out`);
      else if (ready && !surviving.has(familyOf(slice)))
        objections.set(pod.uid, `Service ${slice.service} has no other ready endpoint on a live node`);
    }
  }
  return pods.map((pod) => ({ pod, objection: objections.get(pod.uid) }));
}

/**
 * The node's pods that are ready endpoints of a Service in the scope. A headless Service's pods tend to be members of a
 * database or a quorum, whose operator may start a failover on a mark, so only a Berth address brings them into scope.
 */
function podsInScope(view: ServiceView, node: string): readonly PodRef[] {
  const behindBerth = new Map<string, PodRef>();
  const others = new Map<string, PodRef>();
  const spared = new Set<string>();
  for (const slice of view.slices) {
    for (const { pod, node: podNode, ready } of slice.endpoints) {
      if (pod === undefined || podNode !== node) continue;
      const service = view.serviceOf(slice.service);
      // A Service that is not cached yet may be headless.
      if (service === undefined || isHeadless(service)) spared.add(pod.uid);
      if (service === undefined || !ready) continue;
      if (isManagedByBerth(service, view.classLess)) behindBerth.set(pod.uid, pod);
      else if (view.scope === "all") others.set(pod.uid, pod);
    }
  }
  const added = [...others.values()].filter(({ uid }) => !spared.has(uid) && !behindBerth.has(uid));
  return [...behindBerth.values(), ...added];
}

/** The node's pods that may have a mark. Every Service counts, since the rules may have changed after the marking. */
export function notReadyPods(slices: readonly PodSlice[], node: string): readonly PodRef[] {
  const pods = new Map<string, PodRef>();
  for (const { endpoints } of slices)
    for (const { pod, node: podNode, serving } of endpoints)
      if (pod !== undefined && podNode === node && !serving) pods.set(pod.uid, pod);
  return [...pods.values()];
}
