/** Reads and writes big-endian fields at an offset without allocating. Callers must check the bounds. */
import { formatIp, ipFromBytes, ipToBytes, parseIp } from "../../lib/address/ip.ts";
import { formatMac, parseMac } from "../../lib/address/mac.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { memoize } from "../../lib/runtime/memoize.ts";

export function read16(bytes: Uint8Array, offset: number): number {
  return ((bytes[offset] as number) << 8) | (bytes[offset + 1] as number);
}

/** Returns a signed 32-bit integer. V8 stores those without allocating, so they can be map keys on the hot path. */
export function read32(bytes: Uint8Array, offset: number): number {
  return (read16(bytes, offset) << 16) | read16(bytes, offset + 2);
}

export function write16(out: Uint8Array, offset: number, value: number): void {
  out[offset] = (value >>> 8) & 0xff;
  out[offset + 1] = value & 0xff;
}

/** Uses a loop, because `set` on a subarray allocates an object and the copies are at most 16 bytes. */
export function copyBytes(from: Uint8Array, fromOffset: number, out: Uint8Array, offset: number, length: number): void {
  for (let index = 0; index < length; index++) out[offset + index] = from[fromOffset + index] as number;
}

export function fillBytes(out: Uint8Array, offset: number, length: number, value: number): void {
  for (let index = 0; index < length; index++) out[offset + index] = value;
}

export function sameBytes(
  left: Uint8Array,
  leftOffset: number,
  right: Uint8Array,
  rightOffset: number,
  length: number,
): boolean {
  for (let index = 0; index < length; index++) {
    if (left[leftOffset + index] !== right[rightOffset + index]) return false;
  }
  return true;
}

export function isZero(bytes: Uint8Array, offset: number, length: number): boolean {
  for (let index = 0; index < length; index++) if (bytes[offset + index] !== 0) return false;
  return true;
}

/** Formats the 4 or 16 bytes at `offset` as an IP address in canonical form. */
export function addressText(bytes: Uint8Array, offset: number, length: 4 | 16): string {
  return formatIp(ipFromBytes(bytes.subarray(offset, offset + length)));
}

export function macText(bytes: Uint8Array, offset: number): string {
  return formatMac(bytes, offset);
}

/** The failure detector writes the same few addresses into its probes ten times a second. */
const MAX_CACHED_ADDRESSES = 256;

const cachedIpBytes = memoize((text) => {
  const ip = parseIp(text);
  if (!ip.ok) throw new BerthError("internal", ip.reason);
  return ipToBytes(ip.value);
}, MAX_CACHED_ADDRESSES);

/**
 * Parses an IP address from a trusted source. Invalid input is a programming error and throws. The result is shared and
 * must not be modified.
 */
export function addressBytes(text: string, length: 4 | 16): Uint8Array {
  const bytes = cachedIpBytes(text);
  if (bytes.length !== length) throw new BerthError("internal", `${text} has the wrong address family`);
  return bytes;
}

/** Like `addressBytes`, for a MAC. */
export const macBytes: (text: string) => Uint8Array = memoize((text) => {
  const mac = parseMac(text);
  if (!mac.ok) throw new BerthError("internal", mac.reason);
  return mac.value;
}, MAX_CACHED_ADDRESSES);

/** RFC 1071: the complement of the ones' complement sum of the 16-bit words from `offset` to `end`. */
export function internetChecksum(bytes: Uint8Array, offset: number, end: number): number {
  let sum = 0;
  for (let index = offset; index < end; index += 2)
    sum += ((bytes[index] as number) << 8) | (index + 1 < end ? (bytes[index + 1] as number) : 0);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
