/**
 * The layer 2 group is the speakers that take part in the election for ARP and NDP. Each of them watches all Nodes and
 * the Leases of the whole group, so its API traffic grows with the square of its size. The other speakers watch only
 * their own Node and Lease.
 *
 * A speaker's Lease has an annotation and a label with the same key. Without them, the speaker is in the group.
 * - The controller sets the annotation to "false" if no pool needs the speaker, which may then leave.
 * - The speaker sets the label to "false" once it has left, which hides the Lease from the group's watches.
 */
import type { ObjectMeta } from "./meta.ts";

export const LAYER2_KEY = "berth.dev/layer2";
export const LAYER2_GROUP_SELECTOR = `${LAYER2_KEY}!=false`;
/** The largest group that has been measured against a real API server (`make bench ONLY=scale/api`). */
export const LAYER2_NODES_MAX = 100;

export function isInLayer2(lease: { readonly meta: Pick<ObjectMeta, "labels"> }): boolean {
  return lease.meta.labels[LAYER2_KEY] !== "false";
}

export function mayLeaveLayer2(lease: { readonly meta: Pick<ObjectMeta, "annotations"> }): boolean {
  return lease.meta.annotations[LAYER2_KEY] === "false";
}
