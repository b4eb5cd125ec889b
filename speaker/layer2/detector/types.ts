/** The failure detector's inputs and effects. detector.ts has the overview. */

/**
 * The hosts that this node probes, derived from the speakers' Leases and the holder records. A new plan replaces the
 * old one, but what the detector has learned about each target is kept.
 */
export interface ProbePlan {
  /** One for each local interface that carries VIPs. Bounded by the node's interfaces. */
  readonly segments: readonly SegmentPlan[];
}

export interface SegmentPlan {
  /** The name of the local interface. */
  readonly interface: string;
  /** This node's addresses on the interface, used as the source of probes. "" if there is none. */
  readonly address4: string;
  readonly linkLocal: string;
  /** All other known hosts on the segment: speakers first, then the gateway. Bounded by the number of nodes. */
  readonly targets: readonly TargetPlan[];
}

export interface TargetPlan {
  /** The node's name, or "" for the gateway. */
  readonly node: string;
  /** Lower case with colons. "" for the gateway, whose MAC is learned from its reply. */
  readonly mac: string;
  /** Other MACs that the target may reply from, if its interface is a bond. */
  readonly bondMacs?: readonly string[] | undefined;
  /** The addresses that the target's kernel replies for on this segment. "" if there is none. */
  readonly address4: string;
  readonly linkLocal: string;
  /**
   * The target has no usable address on this segment, so `address4` is taken from another of its interfaces. Its kernel
   * may never reply for that address here.
   */
  readonly isBorrowed?: boolean;
  /** The Service addresses that the target announces, sorted. */
  readonly vips: readonly string[];
  /**
   * Each target's VIPs are probed continuously by three nodes, and this node is one of them. The other nodes start
   * probing only when they receive an `Alarm`.
   */
  readonly monitored: boolean;
  /**
   * While the target has no VIPs, treat its node address as one, so that its pods can be avoided or marked if it dies.
   * This does not depend on the target's endpoints: marking removes them, and the verdict must outlast that.
   */
  readonly probesNodeAddress?: boolean;
  /**
   * The target counts when deciding which side of a network partition is the majority, and is relied on to monitor
   * other nodes. True for a gateway and for a node whose speaker's Lease has not expired, so that nodes that are
   * switched off cannot block a takeover.
   */
  readonly isVoter: boolean;
  /**
   * The target has found this node unresponsive (verdict `gone`). It is probed at once and its reply is reported, to
   * find out whether frames between the two get through in only one direction.
   */
  readonly reportedUsGone: boolean;
}

/**
 * Whether a probe is for a Service address, which the speaker replies to, or for the node's own address, which its
 * kernel replies to.
 */
export type ProbeKind = "vip" | "node";

/** A probe to send: an ARP request for IPv4, a neighbour solicitation for IPv6. */
export interface DetectorProbe {
  readonly interface: string;
  /** The address to resolve: a VIP or the target's own address. */
  readonly address: string;
  /** The sender address: this node's IPv4 or link-local address. */
  readonly source: string;
  /**
   * The destination MAC, or "" for broadcast (IPv4) or ff02::1 (IPv6). Broadcast is used for an `Alarm`, for the last
   * three probes of a burst and for a gateway whose MAC is not known yet.
   */
  readonly mac: string;
  /**
   * The IPv6 destination: the target's link-local address, or "" for ff02::1. Unused for IPv4. Unlike in RFC 4861
   * section 7.2.2, it is not the probed address, because the holder's kernel would forward such a probe.
   */
  readonly destination: string;
}

/** An ARP reply or solicited neighbour advertisement received in response to one of this node's probes. */
export interface DetectorReply {
  readonly interface: string;
  readonly address: string;
  readonly mac: string;
}

/** A broadcast probe from a known peer. It signals that the peer's unicast probes for this address got no reply. */
export interface Alarm {
  readonly interface: string;
  readonly address: string;
  readonly mac: string;
}

export type DetectorInput =
  | { readonly type: "plan"; readonly plan: ProbePlan }
  /** The replies and alarms received in one iteration of the worker's loop. Comes before `tick`. */
  | { readonly type: "heard"; readonly replies: readonly DetectorReply[]; readonly alarms: readonly Alarm[] }
  /**
   * This node may have missed incoming frames, because a receive queue overflowed or because this process stalled.
   * Pending probes prove nothing and must not count as lost.
   */
  | { readonly type: "gap" }
  /** A timer is due, and every frame that has arrived has been read. */
  | { readonly type: "tick" };

/**
 * The main thread acts on each report of a verdict for this long, and a monitor repeats its report every second. A
 * detector that is not a monitor of the target also drops its verdict after this time.
 */
export const VERDICT_TTL_MS = 3_000;

export type VerdictKind =
  /** Neither the VIPs nor the node's own address get a reply. The VIPs can move at once. */
  | "gone"
  /** The node's kernel replies, but its speaker does not reply for the VIPs. */
  | "silent"
  /** The speaker replies for some of its VIPs, but not for the listed ones. */
  | "addresses";

/**
 * The detector's finding that a target is unresponsive. Reported when it is reached and every second while it lasts.
 */
export interface Verdict {
  readonly node: string;
  readonly interface: string;
  readonly kind: VerdictKind;
  /**
   * This node cannot probe the target's own address. `silent` may then also mean that the target or this node is
   * disconnected.
   */
  readonly isKernelUnknown?: boolean;
  /** This node probes the target continuously, and repeats the verdict while it lasts. */
  readonly isMonitor?: boolean;
  /** The addresses that got no reply. For `gone` and `silent` these are at least three, or all if there are fewer. */
  readonly addresses: readonly string[];
  /**
   * This node plus the probed voters that replied in time. If `reachableVoters` is a small part of `voters`, this node
   * is itself cut off, or on the minority side of a partition.
   */
  readonly reachableVoters: number;
  /** This node, the unresponsive target, and all probed voters. */
  readonly voters: number;
  /** The other hosts that replied. They only prove that this node has connectivity. */
  readonly reachableNonVoters: number;
  readonly sinceLastReplyMs: number;
}

export type DetectorEffect =
  | { readonly type: "send-probe"; readonly probe: DetectorProbe }
  | { readonly type: "verdict"; readonly verdict: Verdict }
  /**
   * A target replies again after a verdict or a long absence, so it may have missed announcements. `node` is "" for the
   * gateway.
   */
  | { readonly type: "peer-returned"; readonly node: string; readonly interface: string }
  /**
   * This node probed the unresponsive target for a VIP, and a different node replied. That node has therefore already
   * taken the VIP over. The effect passes its reply on to the caller.
   */
  | ({ readonly type: "heard"; readonly kind: "takeover-reply" } & DetectorReply)
  /** Whether any host replies on the interface. Reported on the first reply and on each change. */
  | {
      readonly type: "connectivity";
      readonly interface: string;
      readonly connected: boolean;
      readonly sinceLastReplyMs: number;
    }
  /**
   * A peer replied for the first time, or replied after declaring this node gone. This proves that both are on the same
   * segment and that frames get through in both directions.
   */
  | { readonly type: "peer-reached"; readonly node: string; readonly interface: string };
