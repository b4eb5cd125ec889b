/**
 * The JSON patches for pods/status that mark a pod not ready and undo the mark. Kubernetes' node lifecycle controller
 * makes the same write (MarkPodsNotReady), but only once the Node is NotReady.
 */
import { MARK_REASON } from "../../lib/model/dead-nodes.ts";
import { asText, fields, items, type Json, type JsonObject } from "../../lib/model/decode.ts";
import { formatPodMark } from "../../lib/model/messages.ts";
import type { NodeStatus, PodRef } from "./objects.ts";

/** `pod` is the whole object. Returns undefined if it needs no change. */
export type PodPatcher = (pod: Json, ref: PodRef, node: NodeStatus, wallMs: number) => Json | undefined;

export const markPatch: PodPatcher = (pod, ref, node, wallMs) => {
  if (!isTrue(pod, "Ready")) return undefined;
  return readyPatch(pod, ref, node, { status: "False", reason: MARK_REASON, message: formatPodMark(node) }, wallMs);
};

/**
 * A kubelet normally restores the condition, but only after several seconds, and not always (kubernetes/kubernetes
 * issue 80968). After a reboot the rest of the pod's status is stale, so the mark stays until the kubelet replaces it.
 * So does the mark of a pod whose containers or readiness gates are not ready.
 */
export const undoPatch: PodPatcher = (pod, ref, node, wallMs) => {
  const { status, reason, message } = conditionOf(pod, "Ready");
  const isOwnMark = status === "False" && reason === MARK_REASON && message === formatPodMark(node);
  const gates = items(fields(fields(pod)["spec"])["readinessGates"]).map((gate) => fields(gate)["conditionType"]);
  if (!isOwnMark || !["ContainersReady", ...gates].every((type) => isTrue(pod, type))) return undefined;
  return readyPatch(pod, ref, node, { status: "True" }, wallMs);
};

/** Returns undefined if the pod has been replaced by another of the same name. */
function readyPatch(pod: Json, { uid }: PodRef, node: NodeStatus, state: JsonObject, wallMs: number): Json | undefined {
  const { metadata, spec } = fields(pod);
  if (fields(metadata)["uid"] !== uid || fields(spec)["nodeName"] !== node.name) return undefined;
  const ready = { type: "Ready", ...state, lastTransitionTime: new Date(wallMs).toISOString() };
  const conditions = conditionsOf(pod).map((one) => (one["type"] === "Ready" ? ready : one));
  return [
    { op: "test", path: "/metadata/uid", value: uid },
    { op: "test", path: "/spec/nodeName", value: node.name },
    // Unlike a failed test, an old resourceVersion gives a conflict. That is routine, since both replicas write.
    { op: "replace", path: "/metadata/resourceVersion", value: asText(fields(metadata)["resourceVersion"]) ?? "" },
    { op: "replace", path: "/status/conditions", value: conditions },
  ];
}

function conditionsOf(pod: Json): readonly JsonObject[] {
  return items(fields(fields(pod)["status"])["conditions"]).map(fields);
}

function conditionOf(pod: Json, type: Json | undefined): JsonObject {
  return conditionsOf(pod).find((condition) => condition["type"] === type) ?? {};
}

function isTrue(pod: Json, type: Json | undefined): boolean {
  return conditionOf(pod, type)["status"] === "True";
}
