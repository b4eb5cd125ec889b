/**
 * Neighbour solicitation and advertisement (RFC 4861 sections 4.3 and 4.4; validation: sections 7.1.1 and 7.1.2;
 * duplicate address detection: RFC 4862 section 5.4), with the link-layer address options (section 4.6.1).
 *
 *      0                   1                   2                   3
 *      0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
 *     +---------------+---------------+-------------------------------+
 *   0 | type 135, 136 |   code = 0    |           checksum            |
 *     +-+-+-+---------+---------------+-------------------------------+
 *   4 |R|S|O|        reserved (the flags are of the advertisement)    |
 *     +-+-+-+---------------------------------------------------------+
 *   8 |                     target (16 bytes) …                       |
 *     +---------------+---------------+-------------------------------+
 *  24 | option type   | length, 8 B   |  1: source, 2: target MAC …   |
 *     +---------------+---------------+-------------------------------+
 */
import { isZero, read32 } from "../../sockets/bytes.ts";
import { ICMPV6_CHECKSUM_OFFSET, icmpv6Checksum } from "./icmpv6.ts";
import {
  IPV6_DESTINATION_OFFSET,
  IPV6_HEADER_BYTES,
  IPV6_HOP_LIMIT_OFFSET,
  IPV6_SOURCE_OFFSET,
  type Ipv6DropReason,
  ipv6End,
  validateIpv6,
} from "./ipv6.ts";

export const NEIGHBOR_SOLICITATION = 135;
export const NEIGHBOR_ADVERTISEMENT = 136;
export const ND_MESSAGE_BYTES = 24;
export const ND_FLAGS_OFFSET = 4;
export const ND_TARGET_OFFSET = 8;
export const SOURCE_LINK_LAYER = 1;
export const TARGET_LINK_LAYER = 2;
export const LINK_LAYER_OPTION_BYTES = 8;
export const FLAG_ROUTER = 0x80;
export const FLAG_SOLICITED = 0x40;
export const FLAG_OVERRIDE = 0x20;

/**
 * The reasons for dropping an invalid packet. Each names the check that failed, and "dad" is duplicate address
 * detection.
 */
export type NdDrop =
  | Ipv6DropReason
  | "nd-hop-limit"
  | "nd-short"
  | "nd-type"
  | "nd-code"
  | "nd-checksum"
  | "nd-target"
  | "nd-option-length"
  | "nd-option-address"
  | "nd-dad-destination"
  | "nd-dad-source-option"
  | "nd-solicited-multicast";

/**
 * Returns the drop reason if the IPv6 packet at `offset` is not a valid solicitation or advertisement. Does not
 * allocate.
 */
export function validateNd(bytes: Uint8Array, offset: number, end: number): NdDrop | undefined {
  const headerProblem = validateIpv6(bytes, offset, end);
  if (headerProblem !== undefined) return headerProblem;
  // Every router decrements the hop limit, so 255 proves that the sender is on this link (RFC 4861 section 3.1).
  if (bytes[offset + IPV6_HOP_LIMIT_OFFSET] !== 255) return "nd-hop-limit";
  const icmpOffset = offset + IPV6_HEADER_BYTES;
  const icmpEnd = ipv6End(bytes, offset);
  if (icmpEnd - icmpOffset < ND_MESSAGE_BYTES) return "nd-short";
  const type = bytes[icmpOffset];
  if (type !== NEIGHBOR_SOLICITATION && type !== NEIGHBOR_ADVERTISEMENT) return "nd-type";
  if (bytes[icmpOffset + 1] !== 0) return "nd-code";
  if (icmpv6Checksum(bytes, offset) !== 0) return "nd-checksum";
  if (bytes[icmpOffset + ND_TARGET_OFFSET] === 0xff) return "nd-target";
  const optionsProblem = validateOptions(bytes, icmpOffset, icmpEnd);
  if (optionsProblem !== undefined) return optionsProblem;
  return type === NEIGHBOR_SOLICITATION ? validateSolicitation(bytes, offset) : validateAdvertisement(bytes, offset);
}

/** RFC 4861 section 4.6: a length of zero is invalid; on Ethernet the link-layer address options have length 1. */
function validateOptions(bytes: Uint8Array, icmpOffset: number, icmpEnd: number): NdDrop | undefined {
  let offset = icmpOffset + ND_MESSAGE_BYTES;
  while (offset < icmpEnd) {
    if (offset + 2 > icmpEnd) return "nd-option-length";
    const length = (bytes[offset + 1] as number) * 8;
    if (length === 0 || offset + length > icmpEnd) return "nd-option-length";
    const type = bytes[offset];
    const addressOption = type === SOURCE_LINK_LAYER || type === TARGET_LINK_LAYER;
    if (addressOption && length !== LINK_LAYER_OPTION_BYTES) return "nd-option-address";
    offset += length;
  }
  return undefined;
}

/** RFC 4861 section 7.1.1, the rules for an unspecified source. */
function validateSolicitation(bytes: Uint8Array, offset: number): NdDrop | undefined {
  if (!isUnspecified(bytes, offset + IPV6_SOURCE_OFFSET)) return undefined;
  if (!isSolicitedNodeGroup(bytes, offset + IPV6_DESTINATION_OFFSET)) return "nd-dad-destination";
  return findLinkLayerOption(bytes, offset, SOURCE_LINK_LAYER) < 0 ? undefined : "nd-dad-source-option";
}

/** RFC 4861 section 7.1.2: a multicast advertisement must not have the solicited flag. */
function validateAdvertisement(bytes: Uint8Array, offset: number): NdDrop | undefined {
  const solicited = ((bytes[offset + IPV6_HEADER_BYTES + ND_FLAGS_OFFSET] as number) & FLAG_SOLICITED) !== 0;
  return solicited && bytes[offset + IPV6_DESTINATION_OFFSET] === 0xff ? "nd-solicited-multicast" : undefined;
}

/**
 * The offset of the MAC in the first option of this type in the validated packet at `offset`, or -1 if there is none.
 */
export function findLinkLayerOption(bytes: Uint8Array, offset: number, optionType: number): number {
  const icmpEnd = ipv6End(bytes, offset);
  let optionOffset = offset + IPV6_HEADER_BYTES + ND_MESSAGE_BYTES;
  while (optionOffset < icmpEnd) {
    if (bytes[optionOffset] === optionType) return optionOffset + 2;
    optionOffset += (bytes[optionOffset + 1] as number) * 8;
  }
  return -1;
}

export function isUnspecified(bytes: Uint8Array, offset: number): boolean {
  return isZero(bytes, offset, 16);
}

/** ff02::1:ff00:0/104 (RFC 4291 section 2.7.1). */
export function isSolicitedNodeGroup(bytes: Uint8Array, offset: number): boolean {
  return (
    read32(bytes, offset) === (0xff02_0000 | 0) &&
    read32(bytes, offset + 4) === 0 &&
    read32(bytes, offset + 8) === 1 &&
    bytes[offset + 12] === 0xff
  );
}

/** Fills in the checksum of the complete packet at `offset`. */
export function writeChecksum(out: Uint8Array, offset: number): void {
  const field = offset + IPV6_HEADER_BYTES + ICMPV6_CHECKSUM_OFFSET;
  out[field] = 0;
  out[field + 1] = 0;
  const sum = icmpv6Checksum(out, offset);
  out[field] = sum >>> 8;
  out[field + 1] = sum & 0xff;
}
