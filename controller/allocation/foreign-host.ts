/**
 * Finds out which foreign host uses the address of a VirtualIP. A foreign host is a host outside the cluster, and a
 * VirtualIP is the custom resource for one allocated address. The speakers, Berth's agents on the nodes, detect such
 * hosts and report them in the VirtualIP's conditions.
 */
import { findCondition } from "../../lib/model/conditions.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";

/**
 * The MAC of the foreign host that the Conflict condition currently reports, or "unknown" if the message has no MAC.
 */
export function reportedForeignMac(vip: VirtualIP): string | undefined {
  const condition = findCondition(vip.conditions, "Conflict");
  // A conflict with one of the cluster's own nodes has a different reason (AnsweredByKernel) and does not count here.
  if (condition?.status !== "True" || condition.reason !== "ForeignHost") return undefined;
  // The speakers' messages begin with the MAC.
  return /^[0-9a-f]{2}(:[0-9a-f]{2}){5}/.exec(condition.message)?.[0] ?? "unknown";
}

/**
 * The MAC of the foreign host, or "" if there is none. Berth may have quarantined the address, that is, withheld it
 * from Services because of that host. The MAC then comes from the quarantine entry instead of the Conflict condition.
 */
export function knownForeignMac(vip: VirtualIP | undefined): string {
  if (vip === undefined) return "";
  return vip.quarantine?.mac ?? reportedForeignMac(vip) ?? "";
}
