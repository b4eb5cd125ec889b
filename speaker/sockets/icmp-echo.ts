/**
 * ICMP (RFC 792) and ICMPv6 (RFC 4443 section 4) echo messages, as seen by Linux raw sockets. An IPv4 packet arrives
 * with its IP header and an IPv6 packet without. The kernel computes the ICMPv6 checksum, but not the ICMP one.
 *
 *      0                   1                   2                   3
 *      0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
 *     +---------------+---------------+-------------------------------+
 *   0 | 8/128 request |   code = 0    |           checksum            |
 *     | 0/129 reply   |               |                               |
 *     +---------------+---------------+-------------------------------+
 *   4 |          identifier           |        sequence number        |
 *     +-------------------------------+-------------------------------+
 */
import { internetChecksum, read16, write16 } from "./bytes.ts";

const ECHO_BYTES = 8;
const TYPES = { 4: { request: 8, reply: 0 }, 6: { request: 128, reply: 129 } } as const;
const IPV4_HEADER_BYTES = 20;

export interface Echo {
  readonly family: 4 | 6;
  /** 16 bits each. */
  readonly identifier: number;
  readonly sequence: number;
}

export function encodeEchoRequest(echo: Echo): Uint8Array {
  const bytes = new Uint8Array(ECHO_BYTES);
  bytes[0] = TYPES[echo.family].request;
  write16(bytes, 4, echo.identifier);
  write16(bytes, 6, echo.sequence);
  if (echo.family === 4) write16(bytes, 2, internetChecksum(bytes, 0, bytes.length));
  return bytes;
}

/** Whether a packet received on a raw socket is the reply to this echo request. */
export function isEchoReply(bytes: Uint8Array, echo: Echo): boolean {
  const offset = echo.family === 6 ? 0 : ipv4HeaderBytes(bytes);
  if (bytes.length - offset < ECHO_BYTES) return false;
  if (bytes[offset] !== TYPES[echo.family].reply || bytes[offset + 1] !== 0) return false;
  if (echo.family === 4 && internetChecksum(bytes, offset, bytes.length) !== 0) return false;
  return read16(bytes, offset + 4) === echo.identifier && read16(bytes, offset + 6) === echo.sequence;
}

/** RFC 791 section 3.1: the low four bits of the first byte are the header length in 32-bit words. */
function ipv4HeaderBytes(bytes: Uint8Array): number {
  return Math.max(IPV4_HEADER_BYTES, ((bytes[0] ?? 0) & 0xf) * 4);
}
