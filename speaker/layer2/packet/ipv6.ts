/**
 * The fixed IPv6 header (RFC 8200 section 3). An NDP message must follow it directly, and is dropped as
 * `ip6-next-header` if there is an extension header (RFC 6980 section 5 forbids fragments, and no system sends other
 * kinds). MLD messages do have an extension header, see mld.ts.
 *
 *      0                   1                   2                   3
 *      0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
 *     +-------+---------------+---------------------------------------+
 *   0 | ver=6 | traffic class |              flow label               |
 *     +-------+---------------+-------+---------------+---------------+
 *   4 |       payload length          |  next header  |   hop limit   |
 *     +-------------------------------+---------------+---------------+
 *   8 |                    source (16 bytes) …                        |
 *     +---------------------------------------------------------------+
 *  24 |                  destination (16 bytes) …                     |
 *     +---------------------------------------------------------------+
 */
import { read16, write16 } from "../../sockets/bytes.ts";

export const IPV6_HEADER_BYTES = 40;
export const IPV6_PAYLOAD_LENGTH_OFFSET = 4;
export const IPV6_NEXT_HEADER_OFFSET = 6;
export const IPV6_HOP_LIMIT_OFFSET = 7;
export const IPV6_SOURCE_OFFSET = 8;
export const IPV6_DESTINATION_OFFSET = 24;
export const NEXT_HEADER_HOP_BY_HOP = 0;
export const NEXT_HEADER_ICMPV6 = 58;

export type Ipv6DropReason = "ip6-short" | "ip6-version" | "ip6-length" | "ip6-next-header" | "ip6-source";

/**
 * Returns the drop reason if the ICMPv6 packet at `offset` has an invalid IPv6 header. Bytes after the payload are
 * padding. Does not allocate.
 */
export function validateIpv6(bytes: Uint8Array, offset: number, end: number): Ipv6DropReason | undefined {
  if (end - offset < IPV6_HEADER_BYTES) return "ip6-short";
  if ((bytes[offset] as number) >> 4 !== 6) return "ip6-version";
  if (read16(bytes, offset + IPV6_PAYLOAD_LENGTH_OFFSET) > end - offset - IPV6_HEADER_BYTES) return "ip6-length";
  if (bytes[offset + IPV6_NEXT_HEADER_OFFSET] !== NEXT_HEADER_ICMPV6) return "ip6-next-header";
  // A multicast source is never valid (RFC 4291 section 2.7).
  if (bytes[offset + IPV6_SOURCE_OFFSET] === 0xff) return "ip6-source";
  return undefined;
}

/** The end offset of the payload of the validated packet at `offset`. */
export function ipv6End(bytes: Uint8Array, offset: number): number {
  return offset + IPV6_HEADER_BYTES + read16(bytes, offset + IPV6_PAYLOAD_LENGTH_OFFSET);
}

/**
 * Writes the header except for the two addresses: next header ICMPv6, hop limit 255, no traffic class and no flow
 * label.
 */
export function writeIpv6Header(out: Uint8Array, offset: number, payloadBytes: number): void {
  write16(out, offset, 0x6000);
  write16(out, offset + 2, 0);
  write16(out, offset + IPV6_PAYLOAD_LENGTH_OFFSET, payloadBytes);
  out[offset + IPV6_NEXT_HEADER_OFFSET] = NEXT_HEADER_ICMPV6;
  out[offset + IPV6_HOP_LIMIT_OFFSET] = 255;
}
