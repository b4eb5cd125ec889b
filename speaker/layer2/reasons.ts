/** The reasons why an address moves, why a node stops announcing it, and why a node may not announce it. */

import type { Holder } from "../../lib/model/virtual-ip.ts";
import type { EndpointExclusion } from "../eligibility/endpoints.ts";
import type { NodeExclusion } from "../eligibility/node.ts";

/** Faults of a node that is still announcing. The holder hands over to a healthy node, if there is one. */
const FAULT_REASONS = [
  /** The Node has the NetworkUnavailable condition. */
  "hand-over-network-unavailable",
  /** The Node has the taint node.cilium.io/agent-not-ready. */
  "hand-over-agent-not-ready",
  /** The optional uplink check found that the gateway has stopped replying. */
  "hand-over-uplink-lost",
  /**
   * No host has replied to the holder's probes since it began announcing, so its announcements probably reached no
   * peer.
   */
  "hand-over-isolated",
] as const;
export type FaultReason = (typeof FAULT_REASONS)[number];

/**
 * Why an address moved. Each move has exactly one reason, which appears in the holder record, the event, the metric and
 * the log.
 */
export const MOVE_REASONS = [
  /** The address has never had a holder. */
  "first-holder",
  /** Failure detector: neither the held addresses nor the node's own address replied. */
  "holder-unreachable",
  /** Failure detector: the node replies, but its speaker did not recover in time. */
  "holder-speaker-silent",
  /** Failure detector: the holder replies for its other addresses, but not for this one. */
  "holder-address-silent",
  "holder-lease-expired",
  /** The holder's speaker lost the API server while its kubelet did not, so kube-proxy's rules are probably missing. */
  "holder-speaker-cut-off",
  /** The holder's Node object or Lease no longer exists. */
  "holder-node-gone",
  /** The previous holder cleared the holder record or released its Lease. */
  "holder-released",
  /** The holder is no longer a candidate, and did not hand the address over. */
  "holder-not-candidate",
  /** Released, because a foreign host took the address while no node could announce it. */
  "address-in-use",
  "hand-over-shutdown",
  /** The holder handed over because it is no longer a candidate, or was labelled to be excluded from load balancers. */
  "hand-over-not-candidate",
  /** The holder handed over because it has no ready endpoint left to forward traffic to. */
  "hand-over-no-endpoint",
  /**
   * The holder's Node is not Ready. Either its kube-proxy has stopped too, or the externalTrafficPolicy is Local and the
   * node controller is about to remove its endpoints.
   */
  "hand-over-node-not-ready",
  /**
   * A better node has been a candidate throughout the delay for voluntary moves. It is better because the pool prefers
   * it, or because only the holder has the exclude-from-external-load-balancers label.
   */
  "hand-over-preferred",
  /** The user is draining addresses from the node. */
  "hand-over-drained",
  /** The user requested the move to this node. */
  "hand-over-asked",
  ...FAULT_REASONS,
  /** A node claimed or announced its own address again, for example after a failed hand-over or an etcd restore. */
  "taken-back",
  /** The holder is the same node, but announces on another interface. */
  "interface-changed",
  /** A new speaker process took the address from an earlier one on the same node. */
  "same-node-restart",
] as const;
export type MoveReason = (typeof MOVE_REASONS)[number];

/** Why the address moved to the node that the record names. */
export function recordedMoveReason(record: Holder | undefined): MoveReason {
  return (record?.reason ?? "first-holder") as MoveReason;
}

/**
 * Whether the move is voluntary, meaning that the holder could have kept the address. Voluntary moves are delayed, and
 * each recent one makes the delay longer. The take-over of an unannounced address is never delayed in this way.
 */
export function isVoluntary(reason: string): boolean {
  return VOLUNTARY_REASONS.has(reason);
}

const VOLUNTARY_REASONS: ReadonlySet<string> = new Set<MoveReason>(["hand-over-preferred", ...FAULT_REASONS]);

/** Why a node stopped announcing an address. Appears in the metric and the log. */
export type WithdrawalReason =
  /** The successor in a hand-over was seen announcing. */
  | "successor-heard"
  /** The successor in a hand-over was not seen announcing in time. */
  | "hand-over-timeout"
  /** The holder record names another node. */
  | "record-names-other"
  /** The holder record names no node. */
  | "released"
  /** The VirtualIP was deleted and recreated. */
  | "uid-changed"
  | "deleted"
  | "interface-unusable"
  | "no-endpoint"
  | "not-candidate"
  /** Two nodes took over from a failed holder, and the other one ranks higher. */
  | "first-in-line-heard"
  /** A peer announced the address, and the API server did not confirm this node as the holder in time. */
  | "peer-heard-without-api"
  /** A peer announced the address while this process was stalled. */
  | "peer-announced-in-gap"
  /** This process stalled, and must read the record again before it resumes. */
  | "fenced"
  /** This process no longer holds its node's Lease. */
  | "lease-lost";

/** Why a node is not a candidate for an address. Appears in the `Announced` condition when there are no candidates. */
export type ExclusionReason =
  | "no-service"
  | NodeExclusion
  | EndpointExclusion
  | "no-speaker"
  | "speaker-lease-expired"
  | "speaker-leaving"
  /**
   * The address is configured on the node, so its kernel replies to ARP or NDP for it, whichever node is the holder.
   */
  | "answered-by-kernel"
  /** No interface is in the address's subnet. */
  | "no-interface"
  /** The node has none of the interfaces that the pool lists. */
  | "no-such-interface"
  | "no-carrier";

export function lacksEndpoint(exclusion: ExclusionReason | undefined): boolean {
  return exclusion === "no-endpoint" || exclusion === "no-local-endpoint";
}

/**
 * The exclusions in words a user can act on, for the message of a condition.
 * @param sharer See `ExcludedNode`.
 */
export function exclusionText(reason: ExclusionReason, sharer?: string): string {
  if (sharer !== undefined) return `it has no ready endpoint of ${sharer} (externalTrafficPolicy Local)`;
  return EXCLUSION_TEXTS[reason];
}

const EXCLUSION_TEXTS: Readonly<Record<ExclusionReason, string>> = {
  "no-service": "no Service uses the address",
  "no-endpoint": "the Service has no ready endpoint",
  "node-unknown": "the Node object was not found",
  "out-of-service": "the node has the out-of-service taint",
  "exclude-label":
    "the node has the exclude-from-external-load-balancers label and its speaker enforces it strictly. Remove the label, or disable --strict-exclude-label (older speakers are always strict)",
  "node-selector": "the node does not match the pool's nodeSelector",
  "no-speaker": "no speaker is running on the node",
  "speaker-lease-expired": "its speaker has not renewed its Lease",
  "speaker-leaving": "its speaker is shutting down",
  "answered-by-kernel":
    "its kernel treats the address as local and replies to ARP or NDP for it (for kube-proxy in ipvs mode, set strictARP: true, which sets arp_ignore to 1; remove the address from any interface; remove any local route with ip route del local ADDRESS)",
  "no-interface": "no interface is in the address's subnet",
  "no-such-interface":
    "it has none of the interfaces listed in the pool's spec.l2.interfaces, or Berth cannot use them (it skips non-Ethernet links, bridge ports, bond members, and a veth without a subnet unless it is named like eth1)",
  "no-carrier": "the interface has no carrier",
  "local-endpoint-terminating": "its last ready endpoint is terminating (externalTrafficPolicy Local)",
  "no-local-endpoint": "it has no ready endpoint (externalTrafficPolicy Local)",
};

/** Reason of the condition `Announced` while it is False because no node can hold the address. */
export type AnnounceFailure =
  | "NoService"
  | "NoEndpoint"
  | "NoNodeSelected"
  | "NodesExcluded"
  | "InterfaceNotFound"
  | "NoInterface"
  | "NoCarrier"
  | "NoLocalEndpoint"
  | "AnsweredByKernel"
  | "NoSpeaker"
  /** Nodes are excluded for different reasons, which the message lists. */
  | "NoCandidate";

const FAILURE_BY_EXCLUSION: Readonly<Record<ExclusionReason, AnnounceFailure>> = {
  "no-service": "NoService",
  "no-endpoint": "NoEndpoint",
  "node-unknown": "NoCandidate",
  "out-of-service": "NodesExcluded",
  "exclude-label": "NodesExcluded",
  "node-selector": "NoNodeSelected",
  "no-speaker": "NoSpeaker",
  "speaker-lease-expired": "NoSpeaker",
  "speaker-leaving": "NoSpeaker",
  "answered-by-kernel": "AnsweredByKernel",
  "no-interface": "NoInterface",
  "no-such-interface": "InterfaceNotFound",
  "no-carrier": "NoCarrier",
  "local-endpoint-terminating": "NoLocalEndpoint",
  "no-local-endpoint": "NoLocalEndpoint",
};

const DELIBERATE_EXCLUSIONS: ReadonlySet<AnnounceFailure> = new Set(["NoNodeSelected", "NodesExcluded"]);

/**
 * The single reason why no node can hold the address. Nodes that the operator excluded on purpose are ignored, unless
 * all nodes are excluded in that way.
 */
export function summariseExclusions(excluded: readonly { readonly reason: ExclusionReason }[]): AnnounceFailure {
  const reasons = new Set(excluded.map((exclusion) => FAILURE_BY_EXCLUSION[exclusion.reason]));
  for (const serviceWide of ["NoService", "NoEndpoint"] as const) if (reasons.has(serviceWide)) return serviceWide;
  const unplanned = reasons.difference(DELIBERATE_EXCLUSIONS);
  const [only, ...others] = unplanned.size > 0 ? unplanned : reasons;
  return only === undefined || others.length > 0 ? "NoCandidate" : only;
}
