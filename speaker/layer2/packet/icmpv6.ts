/** The checksum of ICMPv6 (RFC 4443 section 2.3) over the pseudo-header of RFC 8200 section 8.1. */
import { read16 } from "../../sockets/bytes.ts";
import { IPV6_HEADER_BYTES, IPV6_SOURCE_OFFSET, ipv6End, NEXT_HEADER_ICMPV6 } from "./ipv6.ts";

export const ICMPV6_CHECKSUM_OFFSET = 2;

/**
 * Computes the checksum of the IPv6 packet at `offset`. If the checksum field is zero, the result is the value to write
 * there. For a received packet, the result is 0 exactly when the checksum is correct. `optionsBytes` is the length of
 * the extension headers before the ICMPv6 message, and must be even. Those headers are excluded from the sum.
 */
export function icmpv6Checksum(bytes: Uint8Array, offset: number, optionsBytes = 0): number {
  const end = ipv6End(bytes, offset);
  // The two addresses and the payload are contiguous, so one loop sums them. At most 65,575 bytes, so the sum fits in
  // 32 bits.
  const optionsOffset = offset + IPV6_HEADER_BYTES;
  let sum = end - optionsOffset - optionsBytes + NEXT_HEADER_ICMPV6;
  let index = offset + IPV6_SOURCE_OFFSET;
  for (; index + 1 < end; index += 2) sum += read16(bytes, index);
  if (index < end) sum += (bytes[index] as number) << 8;
  for (let option = optionsOffset; option < optionsOffset + optionsBytes; option += 2) sum -= read16(bytes, option);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
