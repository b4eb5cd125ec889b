/** Other programs that write to the status of Berth's Services, and how to stop each of them. */

import { LB_CLASS } from "../../../lib/model/meta.ts";

export const DISABLE_SERVICELB_HINT =
  "start every k3s server with --disable=servicelb (RKE2: without --enable-servicelb)";

interface OtherWriter {
  /** Matches the program's field manager name. */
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
    remedy: "set svc_enable to false in kube-vip's environment and delete kube-vip-cloud-provider",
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

/** How to stop the program that writes with this field manager name. */
export function otherWriterRemedy(manager: string | undefined): string {
  return findKnownWriter(manager)?.remedy ?? "stop that program, or configure it to ignore this Service";
}

/**
 * The warning for a Service whose status had to be repaired. Undefined if the cause may have been a one-off manual
 * edit.
 * @param manager the Service's `ingressWriter`, or undefined if the list was emptied and no field manager shows by whom
 * @param isRepeated whether the status was also repaired recently
 * @param hasAddress whether Berth has assigned the Service an address
 */
export function otherWriterMessage(
  manager: string | undefined,
  isRepeated: boolean,
  hasAddress = true,
): string | undefined {
  const known = findKnownWriter(manager);
  if (known === undefined && !isRepeated) return undefined;
  const impact = "Berth restores them each time, but new connections may fail until it does";
  if (manager === undefined) {
    return `Another program is clearing the addresses in this Service's status. ${impact}. On k3s, the cause is ServiceLB: ${DISABLE_SERVICELB_HINT}`;
  }
  const writerName = known === undefined ? `"${manager}"` : `${known.program} (field manager "${manager}")`;
  if (!hasAddress)
    return `Addresses are written to this Service's status by ${writerName}. Berth clears them, because it manages the Service and has no address for it. To run both load balancers, set the chart value loadBalancerClass=${LB_CLASS} (the controller's --class-less=false), and give only Berth's Services that class. To use only Berth: ${otherWriterRemedy(manager)}`;
  return `The addresses in this Service's status are also written by ${writerName}. ${impact}. To fix: ${otherWriterRemedy(manager)}`;
}
