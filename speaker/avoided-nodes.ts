/** The nodes whose pods avoidDeadNodes steers around. layer2/peers/dead-nodes.ts finds them, and nftables/ acts on them. */

export interface AvoidedNode {
  /**
   * - "suspected": its pods may be gone. Connections that they have answered are left alone.
   * - "dead": it stopped replying to probes.
   * - "confirmed": it has not replied for so long that open connections to its pods are reset.
   * - "long-dead": the same holds for connections to ClusterIPs.
   * - "restarted": it is alive again, so it causes no new rules. Existing rules still avoid its pods.
   */
  readonly state: "suspected" | "dead" | "confirmed" | "long-dead" | "restarted";
  /** The `spec.renewTime` of its speaker's Lease when it died; "" if it is only suspected. */
  readonly renewTime: string;
}

/** By name. Bounded by the speakers' Leases. */
export type AvoidedNodes = ReadonlyMap<string, AvoidedNode>;

/**
 * How long kube-proxy may go on using a pod that no longer runs. It usually takes a second. But if the dead node was a
 * server, kube-controller-manager may first have to be elected, and kube-proxy's watch hangs or backs off.
 */
export const PROXY_LAG_MS = 60_000;

export function isDead(node: AvoidedNode | undefined): boolean {
  return node?.state === "dead" || node?.state === "confirmed" || node?.state === "long-dead";
}
