/**
 * Builds the heartbeat's API requests. Writes are JSON patches (RFC 6902) that test the fields they rely on and touch
 * nothing else, so an annotation written by another process survives every renewal. The API server returns 422 if a
 * test fails.
 */
import { apiPath, pointerSegment, speakerLeasePath } from "../../lib/kube/path.ts";
import type { Json } from "../../lib/model/decode.ts";
import {
  COMPONENT_LABEL,
  FENCED_BY_ANNOTATION,
  hasNodeInfoLabels,
  LEAVING_ANNOTATION,
  NEXT_INSTANCE_ANNOTATION,
  nodeInfoAnnotations,
  nodeInfoLabels,
  PREVIOUS_INSTANCE_ANNOTATION,
  SPEAKER_COMPONENT,
  type SpeakerLease,
  serializeSpeakerLease,
  speakerLeaseName,
} from "../../lib/model/speaker-lease.ts";
import { microTime } from "../../lib/model/text.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import type { LeaseCall } from "./heartbeat-types.ts";

type LeaseRequest =
  | { readonly verb: "get"; readonly path: string }
  | { readonly verb: "create"; readonly path: string; readonly body: Json }
  | { readonly verb: "patch"; readonly path: string; readonly body: Json };

interface LeaseContext {
  readonly namespace: string;
  readonly node: string;
  readonly instance: string;
  readonly leaseSeconds: number;
  /** The wall-clock time to write as renewTime. */
  readonly wallMs: number;
}

const LEASE_API_VERSION = "coordination.k8s.io/v1";

/** One operation of a JSON patch. It is a type alias because an interface would not be assignable to Json. */
type PatchOperation = { readonly op: "test" | "add" | "remove"; readonly path: string; readonly value?: Json };

export function buildLeaseRequest(call: LeaseCall, context: LeaseContext): LeaseRequest {
  const { namespace, node } = context;
  const path = speakerLeasePath(namespace, node);
  const patch = (operations: readonly PatchOperation[]): LeaseRequest => ({ verb: "patch", path, body: operations });
  switch (call.type) {
    case "read":
      return { verb: "get", path };
    case "create":
      return {
        verb: "create",
        path: apiPath(LEASE_API_VERSION, "leases", { namespace }),
        body: newLease(call.nodeInfo, context),
      };
    case "take":
      return patch(takeOverPatch(call, context));
    case "renew":
      return patch(renewalPatch(call, context));
    case "queue":
      return patch([
        { op: "test", path: "/metadata/resourceVersion", value: call.from.meta.resourceVersion },
        ...ensureAnnotationsMap(call.from),
        { op: "add", path: annotationPath(NEXT_INSTANCE_ANNOTATION), value: context.instance },
      ]);
    case "unqueue":
      return patch([
        { op: "test", path: annotationPath(NEXT_INSTANCE_ANNOTATION), value: context.instance },
        { op: "remove", path: annotationPath(NEXT_INSTANCE_ANNOTATION) },
      ]);
    case "hand-over":
      return patch(handOverPatch(call, context));
    case "release":
      // A released Lease has no holderIdentity, which client-go treats like an empty one.
      return patch([...testHolderIdentity(context), { op: "remove", path: "/spec/holderIdentity" }]);
    default:
      return assertNever(call);
  }
}

function newLease(nodeInfo: SpeakerLease["nodeInfo"], context: LeaseContext): Json {
  return serializeSpeakerLease({
    meta: {
      name: speakerLeaseName(context.node),
      namespace: context.namespace,
      uid: "",
      resourceVersion: "",
      generation: 0,
      creationTimestamp: "",
      deletionTimestamp: undefined,
      labels: {},
      annotations: {},
      finalizers: [],
    },
    node: context.node,
    instance: context.instance,
    transitions: 0,
    renewTime: microTime(context.wallMs),
    leaseSeconds: context.leaseSeconds,
    nodeInfo,
    leaving: false,
    nextInstance: "",
    previousInstance: "",
  });
}

/**
 * Takes the Lease without a hand-over, so the new process inherits no addresses. All lifecycle annotations of the old
 * process are removed. That includes `fenced-by`, which older Berth versions write on the Lease of a node whose
 * addresses they took over.
 */
function takeOverPatch(call: Extract<LeaseCall, { type: "take" }>, context: LeaseContext): readonly PatchOperation[] {
  const { meta, transitions } = call.from;
  const lifecycleKeys = new Set([
    LEAVING_ANNOTATION,
    NEXT_INSTANCE_ANNOTATION,
    PREVIOUS_INSTANCE_ANNOTATION,
    FENCED_BY_ANNOTATION,
  ]);
  const kept = Object.entries(meta.annotations).filter(([key]) => !lifecycleKeys.has(key));
  const annotations = { ...Object.fromEntries(kept), ...nodeInfoAnnotations(call.nodeInfo) };
  const time = microTime(context.wallMs);
  return [
    { op: "test", path: "/metadata/resourceVersion", value: meta.resourceVersion },
    { op: "add", path: "/metadata/labels", value: leaseLabels(call.from, call.nodeInfo) },
    { op: "add", path: "/metadata/annotations", value: annotations },
    { op: "add", path: "/spec/holderIdentity", value: context.instance },
    { op: "add", path: "/spec/acquireTime", value: time },
    { op: "add", path: "/spec/renewTime", value: time },
    setDuration(context),
    { op: "add", path: "/spec/leaseTransitions", value: transitions + 1 },
  ];
}

function renewalPatch(call: Extract<LeaseCall, { type: "renew" }>, context: LeaseContext): readonly PatchOperation[] {
  const { from, nodeInfo, leaving } = call;
  const operations: PatchOperation[] = [
    ...testHolderIdentity(context),
    { op: "add", path: "/spec/renewTime", value: microTime(context.wallMs) },
    setDuration(context),
    // managedFields would be a third of every response and watch event. This value clears them (Kubernetes
    // documentation, "Server-Side Apply", "Clearing managedFields").
    { op: "add", path: "/metadata/managedFields", value: [{}] },
  ];
  if (nodeInfo !== undefined || leaving) operations.push(...ensureAnnotationsMap(from));
  if (nodeInfo !== undefined) {
    for (const [key, value] of Object.entries(nodeInfoAnnotations(nodeInfo))) {
      operations.push({ op: "add", path: annotationPath(key), value });
    }
    if (!hasNodeInfoLabels(from, nodeInfo))
      operations.push({ op: "add", path: "/metadata/labels", value: leaseLabels(from, nodeInfo) });
  }
  if (leaving) operations.push({ op: "add", path: annotationPath(LEAVING_ANNOTATION), value: "true" });
  else if (LEAVING_ANNOTATION in from.meta.annotations) {
    operations.push({ op: "remove", path: annotationPath(LEAVING_ANNOTATION) });
  }
  if (call.removesNextInstance) {
    operations.push(
      { op: "test", path: annotationPath(NEXT_INSTANCE_ANNOTATION), value: from.nextInstance },
      { op: "remove", path: annotationPath(NEXT_INSTANCE_ANNOTATION) },
    );
  }
  if (FENCED_BY_ANNOTATION in from.meta.annotations) {
    operations.push({ op: "remove", path: annotationPath(FENCED_BY_ANNOTATION) });
  }
  return operations;
}

/**
 * Passes the Lease to the queued process. `previous-instance` lets it carry on announcing this process's addresses as
 * they are. The node and MAC stay the same, so no address moves.
 */
function handOverPatch(
  call: Extract<LeaseCall, { type: "hand-over" }>,
  context: LeaseContext,
): readonly PatchOperation[] {
  const operations: PatchOperation[] = [
    ...testHolderIdentity(context),
    { op: "test", path: annotationPath(NEXT_INSTANCE_ANNOTATION), value: call.to },
    { op: "remove", path: annotationPath(NEXT_INSTANCE_ANNOTATION) },
    { op: "add", path: annotationPath(PREVIOUS_INSTANCE_ANNOTATION), value: context.instance },
    { op: "add", path: "/spec/holderIdentity", value: call.to },
    { op: "add", path: "/spec/renewTime", value: microTime(context.wallMs) },
    { op: "add", path: "/spec/leaseTransitions", value: call.from.transitions + 1 },
  ];
  if (LEAVING_ANNOTATION in call.from.meta.annotations) {
    operations.push({ op: "remove", path: annotationPath(LEAVING_ANNOTATION) });
  }
  return operations;
}

function leaseLabels({ meta }: SpeakerLease, nodeInfo: SpeakerLease["nodeInfo"]): Json {
  return { ...meta.labels, ...nodeInfoLabels(nodeInfo), [COMPONENT_LABEL]: SPEAKER_COMPONENT };
}

function setDuration({ leaseSeconds }: LeaseContext): PatchOperation {
  return { op: "add", path: "/spec/leaseDurationSeconds", value: leaseSeconds };
}

function testHolderIdentity(context: LeaseContext): readonly PatchOperation[] {
  return [{ op: "test", path: "/spec/holderIdentity", value: context.instance }];
}

/** Adding a single annotation fails if the object has no annotations map. */
function ensureAnnotationsMap(lease: SpeakerLease): readonly PatchOperation[] {
  return Object.keys(lease.meta.annotations).length > 0
    ? []
    : [{ op: "add", path: "/metadata/annotations", value: {} }];
}

function annotationPath(key: string): string {
  return `/metadata/annotations/${pointerSegment(key)}`;
}
