/** The parts of ObjectMeta that Berth reads (Kubernetes API conventions, "Metadata"). */
export interface ObjectMeta {
  readonly name: string;
  /** "" for cluster-scoped objects. */
  readonly namespace: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation: number;
  readonly creationTimestamp: string;
  readonly deletionTimestamp: string | undefined;
  readonly labels: Labels;
  readonly annotations: Labels;
  readonly finalizers: readonly string[];
}

export type Labels = Readonly<Record<string, string>>;
export type PortProtocol = "TCP" | "UDP" | "SCTP";

export interface Condition {
  readonly type: string;
  readonly status: "True" | "False" | "Unknown";
  readonly reason: string;
  readonly message: string;
  readonly lastTransitionTime: string;
  readonly observedGeneration: number | undefined;
}

export const GROUP = "berth.dev";
export const API_VERSION = "berth.dev/v1alpha1";
export const LB_CLASS = "berth.dev/l2";
/**
 * Finalizers that earlier versions of Berth put on Services, VirtualIPs and IPPools. They are removed wherever they are
 * found and never added. Only a running controller can remove a finalizer, and `kubectl delete -f` on the manifest
 * deletes the controller first. That would block deletion of the CRDs, and of any namespace with a Service that had an
 * address. The controller now gets the same safety from the order of its writes when it releases an address.
 */
export const SERVICE_FINALIZER = "service.kubernetes.io/load-balancer-cleanup";
export const HELD_FINALIZER = "berth.dev/held";
export const POOL_FINALIZER = "berth.dev/in-use";
