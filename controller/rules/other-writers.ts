/** Programs that write the status of Berth's Services as well, and how each is told to leave them alone. */

/** The name by which Berth's controller writes. */
export const FIELD_MANAGER = "berth-controller";

export const DISABLE_SERVICELB_HINT =
  "start every k3s server with --disable=servicelb (RKE2: without --enable-servicelb)";

interface OtherWriter {
  /** The name by which it writes. */
  readonly manager: RegExp;
  readonly program: string;
  readonly remedy: string;
}

const KNOWN_WRITERS: readonly OtherWriter[] = [
  {
    manager: /^(k3s|rke2)/,
    program: "ServiceLB, the built-in load balancer of k3s and RKE2",
    remedy: DISABLE_SERVICELB_HINT,
  },
  {
    manager: /^controller$/,
    program: "another controller, possibly MetalLB",
    remedy: "if it is MetalLB, run kubectl delete deployment controller -n metallb-system",
  },
  {
    manager: /^kube-vip/,
    program: "kube-vip",
    remedy: "remove svc_enable from kube-vip's environment and delete kube-vip-cloud-provider",
  },
  {
    manager: /^cilium/,
    program: "Cilium",
    remedy:
      "delete its pools (kubectl get ciliumloadbalancerippools), or create the Service with loadBalancerClass berth.dev/l2",
  },
  {
    manager: /^(kube-controllers|calico)/,
    program: "Calico",
    remedy: "remove LoadBalancer from allowedUses in its IPPools",
  },
  {
    manager: /cloud-controller-manager/,
    program: "the cloud controller manager",
    remedy:
      "disable its service controller (--controllers=*,-service), or create the Service with loadBalancerClass berth.dev/l2",
  },
];

const findKnownWriter = (manager: string | undefined) =>
  manager === undefined ? undefined : KNOWN_WRITERS.find((writer) => writer.manager.test(manager));

/** How the program that writes under this name is made to stop. */
export function otherWriterRemedy(manager: string | undefined): string {
  return findKnownWriter(manager)?.remedy ?? "stop that program, or configure it to ignore this Service";
}

/**
 * What the owner of a Service is told when its status had to be set right; undefined for what may have been a slip of somebody's hand.
 * @param manager who wrote the list of addresses; undefined where somebody has emptied it, so that nobody has it
 * @param isRepeated it has happened a short while ago as well
 */
export function otherWriterMessage(manager: string | undefined, isRepeated: boolean): string | undefined {
  const known = findKnownWriter(manager);
  if (known === undefined && !isRepeated) return undefined;
  const impact = "Berth restores them each time, but new connections may fail until it does";
  if (manager === undefined) {
    return `Another program is clearing the addresses in this Service's status. ${impact}. On k3s, the cause is ServiceLB: ${DISABLE_SERVICELB_HINT}`;
  }
  const writerName = known === undefined ? `"${manager}"` : `${known.program} (field manager "${manager}")`;
  return `The addresses in this Service's status are also written by ${writerName}. ${impact}. To fix: ${otherWriterRemedy(manager)}`;
}
