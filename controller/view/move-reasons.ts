/** The values of `VirtualIP.status.holder.reason` in words. speaker/layer2/reasons.ts defines them. */

const REASON_TEXTS: ReadonlyMap<string, string> = new Map([
  ["first-holder", "Announced for the first time"],
  ["holder-unreachable", "The previous node stopped replying"],
  ["holder-speaker-silent", "The previous node's speaker stopped replying"],
  ["holder-address-silent", "The previous node stopped replying for this address"],
  ["holder-lease-expired", "The previous node's speaker stopped renewing its Lease"],
  ["holder-speaker-cut-off", "The previous node's speaker lost the API server, probably with kube-proxy's rules"],
  ["holder-node-gone", "The previous node or its Lease was deleted"],
  ["holder-released", "The previous node released the address"],
  ["holder-not-candidate", "The previous node is no longer eligible"],
  ["address-in-use", "A host outside the cluster uses the address"],
  ["hand-over-shutdown", "The previous node's speaker shut down"],
  ["hand-over-not-candidate", "The previous node is no longer eligible"],
  ["hand-over-no-endpoint", "The previous node has no ready endpoint left"],
  ["hand-over-node-not-ready", "The previous node is not Ready"],
  ["hand-over-preferred", "A preferred node is available"],
  ["hand-over-drained", "A user drained the previous node"],
  ["hand-over-asked", "A user requested the move"],
  ["hand-over-network-unavailable", "The previous node lost its pod network"],
  ["hand-over-agent-not-ready", "The previous node's Cilium agent is not ready"],
  ["hand-over-uplink-lost", "The previous node lost its gateway"],
  ["hand-over-isolated", "The previous node lost contact with all other hosts"],
  ["taken-back", "The node reclaimed its address"],
  ["interface-changed", "The node announces on another interface or MAC"],
  ["same-node-restart", "The node's speaker restarted"],
]);

/** Returns "" for an unknown reason, which a newer speaker may have written. */
export function describeMoveReason(reason: string): string {
  return REASON_TEXTS.get(reason) ?? "";
}
