/**
 * Decodes the parts of an ICMPv6 redirect (RFC 4861 section 4.5) that Berth needs. Only redirects sent by this node's
 * own kernel are read.
 *
 *      0                   1                   2                   3
 *      0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
 *     +---------------+---------------+-------------------------------+
 *   0 |  type = 137   |   code = 0    |           checksum            |
 *     +---------------+---------------+-------------------------------+
 *   4 |                           reserved                            |
 *     +---------------------------------------------------------------+
 *   8 |                 target address (16 bytes) …                   |
 *     +---------------------------------------------------------------+
 *  24 |               destination address (16 bytes) …                |
 *     +---------------------------------------------------------------+
 *  40 |   options: the target's link-layer address, the packet itself |
 */
import { addressText, macText, read16, sameBytes } from "../../sockets/bytes.ts";
import {
  ETHER_TYPE_IPV6,
  ETHER_TYPE_OFFSET,
  ETHERNET_DESTINATION_OFFSET,
  ETHERNET_HEADER_BYTES,
} from "../../sockets/ethernet.ts";
import { IPV6_DESTINATION_OFFSET, IPV6_HEADER_BYTES, IPV6_NEXT_HEADER_OFFSET, NEXT_HEADER_ICMPV6 } from "./ipv6.ts";

export const ICMPV6_REDIRECT = 137;
const TARGET_OFFSET = 8;
const DESTINATION_OFFSET = 24;
const REDIRECT_BYTES = 40;

interface Redirect {
  /** The offset of the target address. The redirect tells the client to send to that address directly (on-link). */
  readonly targetOffset: number;
  /** The MAC and IPv6 address of the client that the redirect was sent to. */
  readonly mac: string;
  readonly address: string;
}

/**
 * Decodes the frame from `offset` to `end` if it is a redirect that declares its destination on-link. Otherwise returns
 * undefined.
 */
export function readRedirect(bytes: Uint8Array, offset: number, end: number): Redirect | undefined {
  const ipOffset = offset + ETHERNET_HEADER_BYTES;
  const icmpOffset = ipOffset + IPV6_HEADER_BYTES;
  if (end < icmpOffset + REDIRECT_BYTES || read16(bytes, offset + ETHER_TYPE_OFFSET) !== ETHER_TYPE_IPV6)
    return undefined;
  if (bytes[ipOffset + IPV6_NEXT_HEADER_OFFSET] !== NEXT_HEADER_ICMPV6 || bytes[icmpOffset] !== ICMPV6_REDIRECT)
    return undefined;
  if (!sameBytes(bytes, icmpOffset + TARGET_OFFSET, bytes, icmpOffset + DESTINATION_OFFSET, 16)) return undefined;
  return {
    targetOffset: icmpOffset + TARGET_OFFSET,
    mac: macText(bytes, offset + ETHERNET_DESTINATION_OFFSET),
    address: addressText(bytes, ipOffset + IPV6_DESTINATION_OFFSET, 16),
  };
}
