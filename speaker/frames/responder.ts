/**
 * The responder: one received frame and the table in, the reply or a named drop reason out. It writes the reply where
 * it is told and allocates nothing, because it runs for every frame.
 *
 *     request for an address of the table, on its interface  → reply
 *     anything else                                          → drop, with its reason
 *     whoever else speaks as an owner of a known address     → besides, heard (`hear`)
 */
import {
  ARP_FRAME_BYTES,
  ARP_OPERATION_OFFSET,
  ARP_REPLY,
  ARP_REQUEST,
  ARP_SENDER_IP_OFFSET,
  ARP_SENDER_MAC_OFFSET,
  ARP_TARGET_IP_OFFSET,
  type ArpDrop,
  isArpProbe,
  validateArp,
  writeArpReply,
} from "../packet/arp.ts";
import { isZero, macText, read16, sameBytes } from "../packet/bytes.ts";
import {
  ETHER_TYPE_ARP,
  ETHER_TYPE_IPV6,
  ETHER_TYPE_OFFSET,
  ETHERNET_HEADER_BYTES,
  ETHERNET_SOURCE_OFFSET,
  type EthernetDrop,
  isUnicastMac,
} from "../packet/ethernet.ts";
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
import type { ClaimKind } from "./messages.ts";

export type ResponderDrop =
  | EthernetDrop
  | ArpDrop
  | NdDrop
  | "ethernet-type"
  | "ethernet-source"
  /** Nobody asked: an ARP reply or an advertisement. `hear` says whether it matters. */
  | "not-a-request"
  /** A request in which the sender claims the very address it asks for (RFC 5227 section 2.3). */
  | "announcement"
  | "unknown-address"
  /** Known, but not answered here: listened for, lost, or held on another interface. */
  | "not-held-here"
  /**
   * The kernel of another node of the cluster wants to know who holds the IPv6 address, and must not (redirects.ts). Processes there reach the
   * address all the same where kube-proxy, or what replaces it, translates; `ndisc6` gets no answer.
   */
  | "peer-kernel";

/** "na-reply-bare": without the link-layer address, for the speaker of another node, whose kernel hears it too (RFC 4861 section 4.4 allows it). */
export type FrameOutcome = "arp-reply" | "na-reply" | "na-reply-bare" | ResponderDrop;

/** The most that a reply needs. */
export const MAX_REPLY_BYTES = Math.max(ARP_FRAME_BYTES, NA_FRAME_BYTES);

export interface ReceivingInterface {
  readonly name: string;
  readonly mac: Uint8Array;
}

/** The length of the frame that this outcome has written; 0 for a drop. */
export function replyBytes(outcome: FrameOutcome): number {
  if (outcome === "arp-reply") return ARP_FRAME_BYTES;
  if (outcome === "na-reply") return NA_FRAME_BYTES;
  return outcome === "na-reply-bare" ? NA_BARE_FRAME_BYTES : 0;
}

/** Looks at the frame in `bytes` from `at` up to `end` and writes the reply, if there is one, to `out` at `outAt`. */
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
 * Whether a kernel resolves the address, as that of another node does when it forwards a packet that belongs to no connection it
 * knows. It would keep the answer, and as the next holder send it to clients in a redirect (RFC 4861 section 8.1), who would then
 * turn to the holder before it. A kernel asks the solicited-node group, or the address itself to confirm what it has (sections
 * 7.2.2, 7.3.3); the questions of speakers go to a link-local address or to all nodes, and a probe has no source.
 *
 * The answer to a speaker reaches its kernel too: it has no link-layer option, so that a kernel which is just asking learns nothing.
 */
function isKernelSolicitation(bytes: Uint8Array, offset: number): boolean {
  const destinationOffset = offset + IPV6_DESTINATION_OFFSET;
  if (isSolicitedNodeGroup(bytes, destinationOffset)) return true;
  return sameBytes(bytes, destinationOffset, bytes, offset + IPV6_HEADER_BYTES + ND_TARGET_OFFSET, 16);
}

export interface AddressClaim {
  readonly indexed: IndexedAddress;
  readonly mac: string;
  readonly how: ClaimKind;
  /** It answers who has told an address of its own, as the detector does; a probe tells none (RFC 5227 section 2.1.1, RFC 4862 section 5.4.2). */
  readonly isLivenessReply: boolean;
}

/**
 * Who else speaks for a known address in this frame, if anybody (RFC 5227 sections 2.1.1 and 2.4, RFC 4862 5.4.3 and
 * 5.4.4). Malformed frames tell nothing. Costs one look-up for the usual frame that tells nothing.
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
  // Who probes asks everybody. A node without an IPv4 address asks one station whether it lives: that is about the station.
  if (isProbe && isUnicast) return undefined;
  const mac = macText(bytes, offset + ARP_SENDER_MAC_OFFSET);
  if (isProbe) return { indexed, mac, how: "probe", isLivenessReply: false };
  // A reply to one station answers a question; every other use of the sender field claims the address before all.
  const isReply = read16(bytes, offset + ARP_OPERATION_OFFSET) === ARP_REPLY && isUnicast;
  const isLivenessReply = isReply && !isZero(bytes, offset + ARP_TARGET_IP_OFFSET, 4);
  return { indexed, mac, how: isReply ? "answer" : "announcement", isLivenessReply };
}

function detectNdClaim(index: AddressIndex, bytes: Uint8Array, offset: number, end: number): AddressClaim | undefined {
  if (end - offset < IPV6_HEADER_BYTES + ND_TARGET_OFFSET + 16) return undefined;
  const icmpOffset = offset + IPV6_HEADER_BYTES;
  const isAdvertisement = bytes[icmpOffset] === NEIGHBOR_ADVERTISEMENT;
  if (!isAdvertisement && !isUnspecified(bytes, offset + IPV6_SOURCE_OFFSET)) return undefined;
  const indexed = findV6(index, bytes, icmpOffset + ND_TARGET_OFFSET);
  if (indexed === undefined || validateNd(bytes, offset, end) !== undefined) return undefined;
  const sourceOffset = offset - ETHERNET_HEADER_BYTES + ETHERNET_SOURCE_OFFSET;
  if (!isAdvertisement) return { indexed, mac: macText(bytes, sourceOffset), how: "probe", isLivenessReply: false };
  const optionOffset = findLinkLayerOption(bytes, offset, TARGET_LINK_LAYER);
  const solicited = ((bytes[icmpOffset + ND_FLAGS_OFFSET] as number) & FLAG_SOLICITED) !== 0;
  const mac = macText(bytes, optionOffset < 0 ? sourceOffset : optionOffset);
  return { indexed, mac, how: solicited ? "answer" : "announcement", isLivenessReply: solicited };
}

/** Somebody asks everybody for a known address. */
export interface BroadcastRequest {
  readonly address: string;
  readonly mac: string;
}

/**
 * Who asks everybody for a known address that is not answered here (election.md section 4: the alarm). The frame is one that
 * `respond` has checked and found `not-held-here`; a probe without a sender address (RFC 5227) is nobody's alarm.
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
