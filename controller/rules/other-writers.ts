/** Programs that write the status of Berth's Services as well, and how each is told to leave them alone. */

/** The name by which Berth's controller writes. */
export const FIELD_MANAGER = "berth-controller";

export const END_SERVICELB = "start every k3s server with --disable=servicelb (RKE2: without --enable-servicelb)";

interface OtherWriter {
  /** The name by which it writes. */
  readonly manager: RegExp;
  readonly program: string;
  readonly wayOut: string;
}

const WRITERS: readonly OtherWriter[] = [
  {
    manager: /^(k3s|rke2)/,
    program: "ServiceLB, the built-in load balancer of k3s and RKE2",
    wayOut: END_SERVICELB,
  },
  {
    manager: /^controller$/,
    program: "another controller, possibly MetalLB",
    wayOut: "if it is MetalLB, run kubectl delete deployment controller -n metallb-system",
  },
  {
    manager: /^kube-vip/,
    program: "kube-vip",
    wayOut: "remove svc_enable from kube-vip's environment and delete kube-vip-cloud-provider",
  },
  {
    manager: /^cilium/,
    program: "Cilium",
    wayOut:
      "delete its pools (kubectl get ciliumloadbalancerippools), or create the Service with loadBalancerClass berth.dev/l2",
  },
  {
    manager: /^(kube-controllers|calico)/,
    program: "Calico",
    wayOut: "remove LoadBalancer from allowedUses in its IPPools",
  },
  {
    manager: /cloud-controller-manager/,
    program: "the cloud controller manager",
    wayOut:
      "disable its service controller (--controllers=*,-service), or create the Service with loadBalancerClass berth.dev/l2",
  },
];

const knownWriter = (manager: string | undefined) =>
  manager === undefined ? undefined : WRITERS.find((one) => one.manager.test(manager));

/** How the program that writes under this name is made to stop. */
export function otherWriterWayOut(manager: string | undefined): string {
  return knownWriter(manager)?.wayOut ?? "stop that program, or configure it to ignore this Service";
}

/**
 * What the owner of a Service is told when its status had to be set right; undefined for what may have been a slip of somebody's hand.
 * @param manager who wrote the list of addresses; undefined where somebody has emptied it, so that nobody has it
 * @param isRepeated it has happened a short while ago as well
 */
export function otherWriterMessage(manager: string | undefined, isRepeated: boolean): string | undefined {
  const known = knownWriter(manager);
  if (known === undefined && !isRepeated) return undefined;
  const gap = "Berth restores them each time, but new connections may fail until it does";
  if (manager === undefined) {
    return `Another program is clearing the addresses in this Service's status. ${gap}. On k3s, the cause is ServiceLB: ${END_SERVICELB}`;
  }
  const who = known === undefined ? `"${manager}"` : `${known.program} (field manager "${manager}")`;
  return `The addresses in this Service's status are also written by ${who}. ${gap}. To fix: ${otherWriterWayOut(manager)}`;
}
