import { fail, ok, type Result } from "../runtime/result.ts";

/** Length of an IEEE 802 MAC address in bytes. */
export const MAC_BYTES = 6;

const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** Parses six pairs of hexadecimal digits joined by ":". */
export function parseMac(text: string): Result<Uint8Array> {
  if (!/^[0-9a-fA-F]{2}(:[0-9a-fA-F]{2}){5}$/.test(text)) {
    return fail(`${JSON.stringify(text.slice(0, 40))} is not a MAC address such as 02:00:5e:10:00:01`);
  }
  return ok(Uint8Array.from(text.split(":"), (pair) => Number.parseInt(pair, 16)));
}

/** Formats the six bytes at `offset` in lower case. Throws if there are fewer, which is a programming error. */
export function formatMac(bytes: Uint8Array, offset = 0): string {
  if (bytes.length < offset + MAC_BYTES) throw new RangeError(`a MAC address must be ${MAC_BYTES} bytes`);
  const pairs: unknown[] = [];
  for (let index = 0; index < MAC_BYTES; index++) pairs.push(HEX[bytes[offset + index] as number]);
  return pairs.join(":");
}
