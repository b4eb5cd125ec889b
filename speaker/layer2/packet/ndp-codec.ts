import { addressBytes, copyBytes, fillBytes, macBytes, write16 } from "../../sockets/bytes.ts";
import {
  ETHER_TYPE_IPV6,
  ETHER_TYPE_OFFSET,
  ETHERNET_HEADER_BYTES,
  ETHERNET_SOURCE_OFFSET,
  isUnicastMac,
} from "../../sockets/ethernet.ts";
import { IPV6_DESTINATION_OFFSET, IPV6_HEADER_BYTES, IPV6_SOURCE_OFFSET, writeIpv6Header } from "./ipv6.ts";
import {
  FLAG_OVERRIDE,
  FLAG_ROUTER,
  FLAG_SOLICITED,
  findLinkLayerOption,
  isUnspecified,
  LINK_LAYER_OPTION_BYTES,
  ND_FLAGS_OFFSET,
  ND_MESSAGE_BYTES,
  ND_TARGET_OFFSET,
  NEIGHBOR_ADVERTISEMENT,
  NEIGHBOR_SOLICITATION,
  SOURCE_LINK_LAYER,
  TARGET_LINK_LAYER,
  writeChecksum,
} from "./ndp.ts";

export const ALL_NODES = "ff02::1";
/** The size of an advertisement frame without a link-layer address option ("bare") and with one. */
export const NA_BARE_FRAME_BYTES = ETHERNET_HEADER_BYTES + IPV6_HEADER_BYTES + ND_MESSAGE_BYTES;
export const NA_FRAME_BYTES = NA_BARE_FRAME_BYTES + LINK_LAYER_OPTION_BYTES;

interface NeighborSolicitation {
  readonly type: "solicitation";
  readonly source: string;
  readonly destination: string;
  readonly target: string;
  /** The source link-layer address option, if there is one. */
  readonly linkLayer?: string;
}

interface NeighborAdvertisement {
  readonly type: "advertisement";
  readonly source: string;
  readonly destination: string;
  readonly target: string;
  readonly router: boolean;
  readonly solicited: boolean;
  readonly override: boolean;
  /** The target link-layer address option, if there is one. */
  readonly linkLayer?: string;
}

export type NdMessage = NeighborSolicitation | NeighborAdvertisement;

/** Writes the IPv6 packet at `offset` and returns its end offset. Throws on malformed addresses. */
export function encodeNd(message: NdMessage, out: Uint8Array, offset: number): number {
  const isSolicitation = message.type === "solicitation";
  const icmpOffset = offset + IPV6_HEADER_BYTES;
  const length = ND_MESSAGE_BYTES + (message.linkLayer === undefined ? 0 : LINK_LAYER_OPTION_BYTES);
  writeIpv6Header(out, offset, length);
  copyBytes(addressBytes(message.source, 16), 0, out, offset + IPV6_SOURCE_OFFSET, 16);
  copyBytes(addressBytes(message.destination, 16), 0, out, offset + IPV6_DESTINATION_OFFSET, 16);
  writeNdHeader(
    out,
    icmpOffset,
    isSolicitation ? NEIGHBOR_SOLICITATION : NEIGHBOR_ADVERTISEMENT,
    isSolicitation ? 0 : encodeFlags(message),
  );
  copyBytes(addressBytes(message.target, 16), 0, out, icmpOffset + ND_TARGET_OFFSET, 16);
  if (message.linkLayer !== undefined) {
    const type = isSolicitation ? SOURCE_LINK_LAYER : TARGET_LINK_LAYER;
    writeLinkLayerOption(out, icmpOffset + ND_MESSAGE_BYTES, type, macBytes(message.linkLayer));
  }
  writeChecksum(out, offset);
  return icmpOffset + length;
}

/**
 * Writes the complete reply frame for the validated solicitation whose IPv6 packet is at `requestOffset` (RFC 4861
 * section 7.2.4). The router flag is clear and the override flag is set. The reply is solicited and unicast, unless the
 * request came from `::`, in which case it is unsolicited and sent to all nodes.
 *
 * If the request has no usable source link-layer option, the reply goes to its Ethernet source. `omitLinkLayer` leaves
 * out the link-layer option, which is allowed in reply to a unicast solicitation (RFC 4861 section 4.4).
 */
export function writeSolicitedAdvertisement(
  request: Uint8Array,
  requestOffset: number,
  mac: Uint8Array,
  out: Uint8Array,
  offset: number,
  omitLinkLayer = false,
): number {
  const ipOffset = offset + ETHERNET_HEADER_BYTES;
  const icmpOffset = ipOffset + IPV6_HEADER_BYTES;
  const targetOffset = requestOffset + IPV6_HEADER_BYTES + ND_TARGET_OFFSET;
  const duplicateDetection = isUnspecified(request, requestOffset + IPV6_SOURCE_OFFSET);
  copyBytes(mac, 0, out, offset + ETHERNET_SOURCE_OFFSET, 6);
  write16(out, offset + ETHER_TYPE_OFFSET, ETHER_TYPE_IPV6);
  writeIpv6Header(out, ipOffset, omitLinkLayer ? ND_MESSAGE_BYTES : ND_MESSAGE_BYTES + LINK_LAYER_OPTION_BYTES);
  copyBytes(request, targetOffset, out, ipOffset + IPV6_SOURCE_OFFSET, 16);
  if (duplicateDetection) {
    writeAllNodesDestination(out, offset, ipOffset);
  } else {
    copyBytes(request, requesterMacOffset(request, requestOffset), out, offset, 6);
    copyBytes(request, requestOffset + IPV6_SOURCE_OFFSET, out, ipOffset + IPV6_DESTINATION_OFFSET, 16);
  }
  writeNdHeader(
    out,
    icmpOffset,
    NEIGHBOR_ADVERTISEMENT,
    duplicateDetection ? FLAG_OVERRIDE : FLAG_OVERRIDE | FLAG_SOLICITED,
  );
  copyBytes(request, targetOffset, out, icmpOffset + ND_TARGET_OFFSET, 16);
  if (!omitLinkLayer) writeLinkLayerOption(out, icmpOffset + ND_MESSAGE_BYTES, TARGET_LINK_LAYER, mac);
  writeChecksum(out, ipOffset);
  return offset + (omitLinkLayer ? NA_BARE_FRAME_BYTES : NA_FRAME_BYTES);
}

function requesterMacOffset(request: Uint8Array, requestOffset: number): number {
  const optionOffset = findLinkLayerOption(request, requestOffset, SOURCE_LINK_LAYER);
  if (optionOffset >= 0 && isUnicastMac(request, optionOffset)) return optionOffset;
  return requestOffset - ETHERNET_HEADER_BYTES + ETHERNET_SOURCE_OFFSET;
}

/** Sets the destination to ff02::1 and 33:33:00:00:00:01. */
function writeAllNodesDestination(out: Uint8Array, offset: number, ipOffset: number): void {
  write16(out, offset, 0x3333);
  fillBytes(out, offset + 2, 3, 0);
  out[offset + 5] = 1;
  const destination = ipOffset + IPV6_DESTINATION_OFFSET;
  write16(out, destination, 0xff02);
  fillBytes(out, destination + 2, 13, 0);
  out[destination + 15] = 1;
}

function encodeFlags(message: NeighborAdvertisement): number {
  return (
    (message.router ? FLAG_ROUTER : 0) |
    (message.solicited ? FLAG_SOLICITED : 0) |
    (message.override ? FLAG_OVERRIDE : 0)
  );
}

function writeNdHeader(out: Uint8Array, offset: number, type: number, flags: number): void {
  out[offset] = type;
  fillBytes(out, offset + 1, ND_TARGET_OFFSET - 1, 0);
  out[offset + ND_FLAGS_OFFSET] = flags;
}

function writeLinkLayerOption(out: Uint8Array, offset: number, type: number, mac: Uint8Array): void {
  out[offset] = type;
  out[offset + 1] = 1;
  copyBytes(mac, 0, out, offset + 2, 6);
}
