/**
 * Decides how to respond to a received ARP or NDP frame, and returns the kind of reply or a drop reason. It runs for
 * every frame, so it writes the reply into the caller's buffer and does not allocate.
 *
 *     request for a held address, on its interface  → reply
 *     anything else                                 → drop, with a reason
 *     another host claims an indexed address        → also reported by `detectClaim`
 *
 * It replies at once and always sets the Override flag, unlike RFC 4861 sections 7.2.7 and 7.2.8 and RFC 9131 section
 * 6.1.2, because clients would otherwise keep a dead node's MAC.
 */

import { isZero, macText, read16, sameBytes } from "../../sockets/bytes.ts";
import {
  ETHER_TYPE_ARP,
  ETHER_TYPE_IPV6,
  ETHER_TYPE_OFFSET,
  ETHERNET_HEADER_BYTES,
  ETHERNET_SOURCE_OFFSET,
  type EthernetDrop,
  isUnicastMac,
} from "../../sockets/ethernet.ts";
import {
  ARP_FRAME_BYTES,
  ARP_OPERATION_OFFSET,
  ARP_REPLY,
  ARP_REQUEST,
  ARP_SENDER_IP_OFFSET,
  ARP_SENDER_MAC_OFFSET,
  ARP_TARGET_IP_OFFSET,
  type ArpDropReason,
  isArpProbe,
  validateArp,
  writeArpReply,
} from "../packet/arp.ts";
import { IPV6_DESTINATION_OFFSET, IPV6_HEADER_BYTES, IPV6_SOURCE_OFFSET } from "../packet/ipv6.ts";
import {
  FLAG_SOLICITED,
  findLinkLayerOption,
  isSolicitedNodeGroup,
  isUnspecified,
  ND_FLAGS_OFFSET,
  ND_TARGET_OFFSET,
  type NdDrop,
  NEIGHBOR_ADVERTISEMENT,
  NEIGHBOR_SOLICITATION,
  TARGET_LINK_LAYER,
  validateNd,
} from "../packet/ndp.ts";
import { NA_BARE_FRAME_BYTES, NA_FRAME_BYTES, writeSolicitedAdvertisement } from "../packet/ndp-codec.ts";
import { type AddressIndex, findV4, findV6, type IndexedAddress } from "./address-index.ts";
import { hasMac } from "./mac-set.ts";

/**
 * The kind of frame that another host sent about an address:
 * - "announcement": a gratuitous ARP or unsolicited NA.
 * - "reply": a reply for the address.
 * - "probe": a duplicate address probe.
 * - "takeover-reply": a reply to the failure detector from an unexpected node. The detector probed an address of
 *   unresponsive node A, and node B replied because it has taken the address over.
 */
export type ClaimKind = "announcement" | "reply" | "probe" | "takeover-reply";

export type ResponderDrop =
  | EthernetDrop
  | ArpDropReason
  | NdDrop
  /** The frame is neither ARP nor IPv6. */
  | "ethernet-type"
  /** The source MAC is not a unicast address. */
  | "ethernet-source"
  /** An ARP reply or a neighbour advertisement. `detectClaim` decides whether it matters. */
  | "not-a-request"
  /** A gratuitous ARP request: the sender and target addresses are the same (RFC 5227 section 2.3). */
  | "announcement"
  | "unknown-address"
  /**
   * The address is in the index but not announced here: it is only observed, it is held on another interface, or this
   * node has paused its replies because a peer announced the address.
   */
  | "not-held-here"
  /**
   * Another node's kernel is resolving the IPv6 address. It gets no reply, for the reason given at
   * `isKernelSolicitation`. Processes on that node still reach the address through kube-proxy or its replacement, but
   * `ndisc6` gets no reply there.
   */
  | "peer-kernel";

/**
 * "na-reply-bare" is an advertisement without the link-layer address (RFC 4861 section 4.4 allows that). This node
 * sends it in reply to a peer's speaker. The peer's kernel receives the reply too, and must not learn this node's MAC
 * from it.
 */
export type FrameOutcome = "arp-reply" | "na-reply" | "na-reply-bare" | ResponderDrop;

export interface ReceivingInterface {
  readonly name: string;
  readonly mac: Uint8Array;
}

/** The length of the reply written for this outcome, or 0 for a drop. */
export function replyBytes(outcome: FrameOutcome): number {
  if (outcome === "arp-reply") return ARP_FRAME_BYTES;
  if (outcome === "na-reply") return NA_FRAME_BYTES;
  return outcome === "na-reply-bare" ? NA_BARE_FRAME_BYTES : 0;
}

/** Examines the frame from `offset` to `end` in `bytes` and writes the reply, if any, to `out` at `outOffset`. */
export function respond(
  index: AddressIndex,
  receiver: ReceivingInterface,
  bytes: Uint8Array,
  offset: number,
  end: number,
  out: Uint8Array,
  outOffset: number,
): FrameOutcome {
  if (end - offset < ETHERNET_HEADER_BYTES) return "ethernet-short";
  if (!isUnicastMac(bytes, offset + ETHERNET_SOURCE_OFFSET)) return "ethernet-source";
  const payloadOffset = offset + ETHERNET_HEADER_BYTES;
  const etherType = read16(bytes, offset + ETHER_TYPE_OFFSET);
  if (etherType === ETHER_TYPE_ARP) return respondArp(index, receiver, bytes, payloadOffset, end, out, outOffset);
  if (etherType === ETHER_TYPE_IPV6) return respondNd(index, receiver, bytes, payloadOffset, end, out, outOffset);
  return "ethernet-type";
}

function respondArp(
  index: AddressIndex,
  receiver: ReceivingInterface,
  bytes: Uint8Array,
  offset: number,
  end: number,
  out: Uint8Array,
  outOffset: number,
): FrameOutcome {
  const problem = validateArp(bytes, offset, end);
  if (problem !== undefined) return problem;
  if (read16(bytes, offset + ARP_OPERATION_OFFSET) !== ARP_REQUEST) return "not-a-request";
  if (sameBytes(bytes, offset + ARP_SENDER_IP_OFFSET, bytes, offset + ARP_TARGET_IP_OFFSET, 4)) return "announcement";
  const indexed = findV4(index, bytes, offset + ARP_TARGET_IP_OFFSET);
  if (indexed === undefined) return "unknown-address";
  if (!indexed.interfaces.includes(receiver.name)) return "not-held-here";
  writeArpReply(bytes, offset, receiver.mac, out, outOffset);
  return "arp-reply";
}

function respondNd(
  index: AddressIndex,
  receiver: ReceivingInterface,
  bytes: Uint8Array,
  offset: number,
  end: number,
  out: Uint8Array,
  outOffset: number,
): FrameOutcome {
  const problem = validateNd(bytes, offset, end);
  if (problem !== undefined) return problem;
  if (bytes[offset + IPV6_HEADER_BYTES] !== NEIGHBOR_SOLICITATION) return "not-a-request";
  const indexed = findV6(index, bytes, offset + IPV6_HEADER_BYTES + ND_TARGET_OFFSET);
  if (indexed === undefined) return "unknown-address";
  if (!indexed.interfaces.includes(receiver.name)) return "not-held-here";
  const isPeer = hasMac(index.peers, bytes, offset - ETHERNET_HEADER_BYTES + ETHERNET_SOURCE_OFFSET);
  const isReplyToPeer = isPeer && !isUnspecified(bytes, offset + IPV6_SOURCE_OFFSET);
  if (isReplyToPeer && isKernelSolicitation(bytes, offset)) return "peer-kernel";
  writeSolicitedAdvertisement(bytes, offset, receiver.mac, out, outOffset, isReplyToPeer);
  return isReplyToPeer ? "na-reply-bare" : "na-reply";
}

/**
 * Whether the solicitation comes from a kernel. A peer's kernel resolves the address when it forwards a packet that
 * belongs to no known connection. If it got a reply, it would cache this node's MAC. Should that peer later become the
 * holder, its kernel would send clients ICMPv6 redirects to this node (RFC 4861 section 8.1).
 *
 * The destination shows the sender. A kernel sends to the solicited-node group, or to the address itself to confirm a
 * cache entry (sections 7.2.2 and 7.3.3). A speaker sends to a link-local address or to all nodes. The caller has
 * already ruled out duplicate address detection, which has no source address.
 */
function isKernelSolicitation(bytes: Uint8Array, offset: number): boolean {
  const destinationOffset = offset + IPV6_DESTINATION_OFFSET;
  if (isSolicitedNodeGroup(bytes, destinationOffset)) return true;
  return sameBytes(bytes, destinationOffset, bytes, offset + IPV6_HEADER_BYTES + ND_TARGET_OFFSET, 16);
}

/** A frame in which another host announces, replies for or probes an address in the index. */
export interface AddressClaim {
  readonly indexed: IndexedAddress;
  readonly mac: string;
  readonly kind: ClaimKind;
  /**
   * The frame is a reply, and the request had a sender IP address. The probes with which this node checks that its
   * peers are alive have one. Duplicate address probes do not (RFC 5227 section 2.1.1, RFC 4862 section 5.4.2).
   */
  readonly isDetectorReply: boolean;
}

/**
 * Detects another host claiming or probing an indexed address (RFC 5227 sections 2.1.1 and 2.4, RFC 4862 sections 5.4.3
 * and 5.4.4). Malformed frames are ignored. A typical frame, which claims nothing, costs one lookup.
 */
export function detectClaim(
  index: AddressIndex,
  bytes: Uint8Array,
  offset: number,
  end: number,
): AddressClaim | undefined {
  if (end - offset < ETHERNET_HEADER_BYTES) return undefined;
  const payloadOffset = offset + ETHERNET_HEADER_BYTES;
  const etherType = read16(bytes, offset + ETHER_TYPE_OFFSET);
  if (etherType === ETHER_TYPE_ARP) return detectArpClaim(index, bytes, payloadOffset, end);
  return etherType === ETHER_TYPE_IPV6 ? detectNdClaim(index, bytes, payloadOffset, end) : undefined;
}

function detectArpClaim(index: AddressIndex, bytes: Uint8Array, offset: number, end: number): AddressClaim | undefined {
  if (validateArp(bytes, offset, end) !== undefined) return undefined;
  const isProbe = isArpProbe(bytes, offset);
  const indexed = findV4(index, bytes, offset + (isProbe ? ARP_TARGET_IP_OFFSET : ARP_SENDER_IP_OFFSET));
  if (indexed === undefined) return undefined;
  const isUnicast = ((bytes[offset - ETHERNET_HEADER_BYTES] as number) & 1) === 0;
  // Duplicate address probes are broadcast. A unicast one is a failure detection probe from a node without an IPv4
  // address.
  if (isProbe && isUnicast) return undefined;
  const mac = macText(bytes, offset + ARP_SENDER_MAC_OFFSET);
  if (isProbe) return { indexed, mac, kind: "probe", isDetectorReply: false };
  // A unicast reply responds to a request. Any other use of the sender field announces the address.
  const isReply = read16(bytes, offset + ARP_OPERATION_OFFSET) === ARP_REPLY && isUnicast;
  const isDetectorReply = isReply && !isZero(bytes, offset + ARP_TARGET_IP_OFFSET, 4);
  return { indexed, mac, kind: isReply ? "reply" : "announcement", isDetectorReply };
}

function detectNdClaim(index: AddressIndex, bytes: Uint8Array, offset: number, end: number): AddressClaim | undefined {
  if (end - offset < IPV6_HEADER_BYTES + ND_TARGET_OFFSET + 16) return undefined;
  const icmpOffset = offset + IPV6_HEADER_BYTES;
  const isAdvertisement = bytes[icmpOffset] === NEIGHBOR_ADVERTISEMENT;
  if (!isAdvertisement && !isUnspecified(bytes, offset + IPV6_SOURCE_OFFSET)) return undefined;
  const indexed = findV6(index, bytes, icmpOffset + ND_TARGET_OFFSET);
  if (indexed === undefined || validateNd(bytes, offset, end) !== undefined) return undefined;
  const sourceOffset = offset - ETHERNET_HEADER_BYTES + ETHERNET_SOURCE_OFFSET;
  if (!isAdvertisement) return { indexed, mac: macText(bytes, sourceOffset), kind: "probe", isDetectorReply: false };
  const optionOffset = findLinkLayerOption(bytes, offset, TARGET_LINK_LAYER);
  const solicited = ((bytes[icmpOffset + ND_FLAGS_OFFSET] as number) & FLAG_SOLICITED) !== 0;
  const mac = macText(bytes, optionOffset < 0 ? sourceOffset : optionOffset);
  return { indexed, mac, kind: solicited ? "reply" : "announcement", isDetectorReply: solicited };
}

/** A broadcast or multicast request for an indexed address. */
export interface BroadcastRequest {
  readonly address: string;
  readonly mac: string;
}

/**
 * Detects a possible alarm. When a holder stops replying, a peer alerts the other nodes by broadcasting a request for
 * the holder's address. A probe without a sender address (RFC 5227) is never an alarm. `respond` must already have
 * validated the frame and returned `not-held-here`.
 */
export function detectAlarm(
  index: AddressIndex,
  bytes: Uint8Array,
  offset: number,
  end: number,
): BroadcastRequest | undefined {
  if (end - offset < ETHERNET_HEADER_BYTES || ((bytes[offset] as number) & 1) === 0) return undefined;
  const payloadOffset = offset + ETHERNET_HEADER_BYTES;
  const isArp = read16(bytes, offset + ETHER_TYPE_OFFSET) === ETHER_TYPE_ARP;
  if (isArp ? isArpProbe(bytes, payloadOffset) : isUnspecified(bytes, payloadOffset + IPV6_SOURCE_OFFSET))
    return undefined;
  const indexed = isArp
    ? findV4(index, bytes, payloadOffset + ARP_TARGET_IP_OFFSET)
    : findV6(index, bytes, payloadOffset + IPV6_HEADER_BYTES + ND_TARGET_OFFSET);
  return indexed && { address: indexed.address, mac: macText(bytes, offset + ETHERNET_SOURCE_OFFSET) };
}
