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

export const API_VERSION = "berth.dev/v1alpha1";
/** The `spec.loadBalancerClass` that selects Berth. */
export const LB_CLASS = "berth.dev/l2";
/** The field manager name of Berth's controller. */
export const FIELD_MANAGER = "berth-controller";
/**
 * The three finalizers below were put on Services, VirtualIPs and IPPools by earlier versions of Berth. They are now
 * only removed, never added. Removing one needs a running controller, but `kubectl delete -f` on the manifest deletes
 * the controller first. The leftover finalizers would then block deletion of the CRDs, and of any namespace with a
 * Service that had an address.
 *
 * The controller needs no finalizer to release an address safely. It clears the Service's status, waits until no node
 * replies to ARP or NDP for the address, and only then deletes the VirtualIP.
 */
export const SERVICE_FINALIZER = "service.kubernetes.io/load-balancer-cleanup";
export const VIRTUAL_IP_FINALIZER = "berth.dev/held";
export const POOL_FINALIZER = "berth.dev/in-use";
