/** Reads from a VirtualIP which foreign host (a host outside the cluster) uses its address. */
import { findCondition } from "../../lib/model/conditions.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";

/** The MAC of the foreign host that the speakers currently report in the Conflict condition. */
export function reportedForeignMac(vip: VirtualIP): string | undefined {
  const condition = findCondition(vip.conditions, "Conflict");
  // Another node of the cluster can be in conflict too (AnsweredByKernel).
  if (condition?.status !== "True" || condition.reason !== "ForeignHost") return undefined;
  // The speakers' messages begin with the MAC.
  return /^[0-9a-f]{2}(:[0-9a-f]{2}){5}/.exec(condition.message)?.[0] ?? "unknown";
}

/** The MAC of the foreign host, from the quarantine entry or else the speakers' report. "" if there is none. */
export function knownForeignMac(vip: VirtualIP | undefined): string {
  if (vip === undefined) return "";
  return vip.quarantine?.mac ?? reportedForeignMac(vip) ?? "";
}
