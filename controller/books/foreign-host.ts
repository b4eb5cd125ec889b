/** Which host outside the cluster uses an address, as its VirtualIP says. */
import { findCondition } from "../../lib/model/conditions.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";

/** The MAC of the foreign host that the speakers have found, if they still say so. */
export function reportedForeignMac(vip: VirtualIP): string | undefined {
  const condition = findCondition(vip.conditions, "Conflict");
  // Another node of the cluster can be in conflict too (AnsweredByKernel).
  if (condition?.status !== "True" || condition.reason !== "ForeignHost") return undefined;
  // The speakers' messages begin with the MAC.
  return /^[0-9a-f]{2}(:[0-9a-f]{2}){5}/.exec(condition.message)?.[0] ?? "unknown";
}

/** The foreign host that uses the address, by the speakers or by the controller's own record; "" without one. */
export function knownForeignMac(vip: VirtualIP | undefined): string {
  if (vip === undefined) return "";
  return vip.quarantine?.mac ?? reportedForeignMac(vip) ?? "";
}
