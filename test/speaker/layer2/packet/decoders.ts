/** Decodes frames into plain objects for tests. The speaker reads fields in place instead, to avoid allocating. */
import { fail, ok, type Result } from "../../../../lib/runtime/result.ts";
import {
  ARP_FRAME_BYTES,
  ARP_OPERATION_OFFSET,
  ARP_REQUEST,
  ARP_SENDER_IP_OFFSET,
  ARP_SENDER_MAC_OFFSET,
  ARP_TARGET_IP_OFFSET,
  ARP_TARGET_MAC_OFFSET,
  type ArpDropReason,
  type ArpPacket,
  validateArp,
} from "../../../../speaker/layer2/packet/arp.ts";
import {
  IPV6_DESTINATION_OFFSET,
  IPV6_HEADER_BYTES,
  IPV6_SOURCE_OFFSET,
} from "../../../../speaker/layer2/packet/ipv6.ts";
import {
  FLAG_OVERRIDE,
  FLAG_ROUTER,
  FLAG_SOLICITED,
  findLinkLayerOption,
  ND_FLAGS_OFFSET,
  ND_TARGET_OFFSET,
  type NdDrop,
  NEIGHBOR_SOLICITATION,
  SOURCE_LINK_LAYER,
  TARGET_LINK_LAYER,
  validateNd,
} from "../../../../speaker/layer2/packet/ndp.ts";
import { NA_FRAME_BYTES, type NdMessage } from "../../../../speaker/layer2/packet/ndp-codec.ts";
import { addressText, macText, read16 } from "../../../../speaker/sockets/bytes.ts";
import {
  ETHER_TYPE_OFFSET,
  ETHERNET_HEADER_BYTES,
  ETHERNET_SOURCE_OFFSET,
  type EthernetDrop,
  type EthernetHeader,
} from "../../../../speaker/sockets/ethernet.ts";

export const MAX_REPLY_BYTES = Math.max(ARP_FRAME_BYTES, NA_FRAME_BYTES);

/** Decodes the header at `offset`. `end` is the end of the frame. */
export function decodeEthernet(bytes: Uint8Array, offset: number, end: number): Result<EthernetHeader, EthernetDrop> {
  if (end - offset < ETHERNET_HEADER_BYTES) return fail("ethernet-short");
  return ok({
    destination: macText(bytes, offset),
    source: macText(bytes, offset + ETHERNET_SOURCE_OFFSET),
    etherType: read16(bytes, offset + ETHER_TYPE_OFFSET),
  });
}

/** Decodes the packet at `offset`. `end` is the end of the frame. */
export function decodeArp(bytes: Uint8Array, offset: number, end: number): Result<ArpPacket, ArpDropReason> {
  const problem = validateArp(bytes, offset, end);
  if (problem !== undefined) return fail(problem);
  return ok({
    operation: read16(bytes, offset + ARP_OPERATION_OFFSET) === ARP_REQUEST ? "request" : "reply",
    senderMac: macText(bytes, offset + ARP_SENDER_MAC_OFFSET),
    senderIp: addressText(bytes, offset + ARP_SENDER_IP_OFFSET, 4),
    targetMac: macText(bytes, offset + ARP_TARGET_MAC_OFFSET),
    targetIp: addressText(bytes, offset + ARP_TARGET_IP_OFFSET, 4),
  });
}

/**
 * Decodes the IPv6 packet at `offset`. `end` is the end of the frame. Unknown options are skipped (RFC 4861 section
 * 4.6).
 */
export function decodeNd(bytes: Uint8Array, offset: number, end: number): Result<NdMessage, NdDrop> {
  const problem = validateNd(bytes, offset, end);
  if (problem !== undefined) return fail(problem);
  const icmpOffset = offset + IPV6_HEADER_BYTES;
  const isSolicitation = bytes[icmpOffset] === NEIGHBOR_SOLICITATION;
  const optionOffset = findLinkLayerOption(bytes, offset, isSolicitation ? SOURCE_LINK_LAYER : TARGET_LINK_LAYER);
  const common = {
    source: addressText(bytes, offset + IPV6_SOURCE_OFFSET, 16),
    destination: addressText(bytes, offset + IPV6_DESTINATION_OFFSET, 16),
    target: addressText(bytes, icmpOffset + ND_TARGET_OFFSET, 16),
    ...(optionOffset < 0 ? {} : { linkLayer: macText(bytes, optionOffset) }),
  };
  if (isSolicitation) return ok({ type: "solicitation", ...common });
  const flags = bytes[icmpOffset + ND_FLAGS_OFFSET] as number;
  return ok({
    type: "advertisement",
    ...common,
    router: (flags & FLAG_ROUTER) !== 0,
    solicited: (flags & FLAG_SOLICITED) !== 0,
    override: (flags & FLAG_OVERRIDE) !== 0,
  });
}
