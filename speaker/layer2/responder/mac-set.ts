/** A set of MAC addresses that is fast enough to be checked for every frame. */
import { MAC_BYTES, parseMac } from "../../../lib/address/mac.ts";
import { read32, sameBytes } from "../../sockets/bytes.ts";

/**
 * Keyed by the last four bytes, which distinguish most interfaces. V8 looks up such small integers without allocating.
 */
export type MacSet = ReadonlyMap<number, readonly Uint8Array[]>;

const KEY_OFFSET = MAC_BYTES - 4;

/** Strings that are not MAC addresses are left out, since no frame can come from them. */
export function createMacSet(macs: Iterable<string>): MacSet {
  const set = new Map<number, Uint8Array[]>();
  for (const text of new Set(macs)) {
    const mac = parseMac(text);
    if (!mac.ok) continue;
    const key = read32(mac.value, KEY_OFFSET);
    set.set(key, [...(set.get(key) ?? []), mac.value]);
  }
  return set;
}

/** Whether the six bytes at `offset` are in the set. Does not allocate. */
export function hasMac(set: MacSet, bytes: Uint8Array, offset: number): boolean {
  const bucket = set.get(read32(bytes, offset + KEY_OFFSET));
  if (bucket === undefined) return false;
  for (let position = 0; position < bucket.length; position++) {
    if (sameBytes(bucket[position] as Uint8Array, 0, bytes, offset, MAC_BYTES)) return true;
  }
  return false;
}
