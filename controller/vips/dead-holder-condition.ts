/** The Announced condition of a layer 2 address that no speaker reports on. */
import type { DeadHolderReason, DesiredCondition } from "../../lib/model/conditions.ts";

/** What the controller knows about the holder. Only after "lease-expired" may it still be announcing. */
export type HolderFate = "address-released" | "node-deleted" | "lease-released" | "reported-gone" | "lease-expired";

/** `namespace` is Berth's. */
export function deadHolderCondition(
  address: string,
  node: string,
  fate: HolderFate,
  namespace: string,
): DesiredCondition {
  const speakers = `Check the speakers: kubectl -n ${namespace} get pods -o wide`;
  const others =
    "To take over, a node must be eligible for the pool and, with externalTrafficPolicy Local, have a ready pod";
  const texts: Record<HolderFate, readonly [DeadHolderReason, string, string]> = {
    "address-released": ["NoHolder", "its last holder released it", speakers],
    "node-deleted": ["HolderDeleted", `Node ${node} was deleted`, others],
    "lease-released": ["HolderStopped", `the speaker on ${node} has stopped`, speakers],
    "reported-gone": ["HolderUnreachable", `other nodes cannot reach ${node}`, `Check that node. ${others}`],
    "lease-expired": [
      "HolderLeaseExpired",
      `the speaker on ${node} is down or has lost the API server`,
      `Check that node. ${speakers}`,
    ],
  };
  const [reason, cause, remedy] = texts[fate];
  const [status, claim] =
    fate === "lease-expired" ? (["Unknown", "might not be"] as const) : (["False", "is not"] as const);
  const message = `${address} ${claim} announced by ARP or NDP: ${cause}, and no other node has taken over. ${remedy}`;
  return { type: "Announced", status, reason, message };
}
