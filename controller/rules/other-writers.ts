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
    program: "ServiceLB, the load balancer that comes with k3s and RKE2,",
    wayOut: END_SERVICELB,
  },
  {
    manager: /^controller$/,
    program: "another controller, as MetalLB's is called,",
    wayOut: "if it is MetalLB: kubectl delete deployment controller -n metallb-system",
  },
  {
    manager: /^kube-vip/,
    program: "kube-vip",
    wayOut: "take svc_enable out of kube-vip's environment and delete kube-vip-cloud-provider",
  },
  {
    manager: /^cilium/,
    program: "Cilium",
    wayOut:
      "delete its pools (kubectl get ciliumloadbalancerippools), or give the Service the class berth.dev/l2 at its creation",
  },
  {
    manager: /^(kube-controllers|calico)/,
    program: "Calico",
    wayOut: "take LoadBalancer out of allowedUses in its IPPools",
  },
  {
    manager: /cloud-controller-manager/,
    program: "the cloud's controller",
    wayOut:
      "switch its service controller off (--controllers=*,-service), or give the Service the class berth.dev/l2 at its creation",
  },
];

const knownWriter = (manager: string | undefined) =>
  manager === undefined ? undefined : WRITERS.find((one) => one.manager.test(manager));

/** How the program that writes under this name is made to stop. */
export function otherWriterWayOut(manager: string | undefined): string {
  return knownWriter(manager)?.wayOut ?? "end that program, or tell it to leave this Service alone";
}

/**
 * What the owner of a Service is told when its status had to be set right; undefined for what may have been a slip of somebody's hand.
 * @param manager who wrote the list of addresses; undefined where somebody has emptied it, so that nobody has it
 * @param isRepeated it has happened a short while ago as well
 */
export function otherWriterMessage(manager: string | undefined, isRepeated: boolean): string | undefined {
  const known = knownWriter(manager);
  if (known === undefined && !isRepeated) return undefined;
  const gap = "Berth sets it right each time, and until then new connections may fail";
  if (manager === undefined) {
    return `Somebody empties the addresses in the status of this Service. ${gap}. On k3s that is ServiceLB: ${END_SERVICELB}`;
  }
  const who = known === undefined ? `"${manager}"` : `${known.program} writing as "${manager}"`;
  return `Not Berth alone writes the addresses in the status of this Service, but also ${who}. ${gap}. The way out: ${otherWriterWayOut(manager)}`;
}
