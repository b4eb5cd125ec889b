/** Estimates the other nodes' wall clocks from their Leases. */
import type { WallMsOf } from "../../lib/model/virtual-ip.ts";
import type { PeersState } from "./peer-leases.ts";

export interface Now {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/**
 * A peer's time is its last `renewTime` plus the time since that renewal was seen, which is at most a few seconds slow
 * for a running speaker. A node without a Lease is assumed to agree with this one.
 */
export function estimateWallClocks({ self, peers }: PeersState, now: Now): WallMsOf {
  return (node) => {
    const peer = node === self ? undefined : peers.get(node);
    if (peer === undefined) return now.wallMs;
    const renewedMs = Date.parse(peer.lease.renewTime);
    return Number.isNaN(renewedMs) ? now.wallMs : renewedMs + now.monotonicMs - peer.changedMs;
  };
}
