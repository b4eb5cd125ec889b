/**
 * A set of IP addresses, stored as one bitmap for each block of 256. Every renewal of a speaker's Lease carries such a
 * set, so its text must stay short however many gaps there are: 5,000 addresses of one pool take about 1.2 KB.
 */
import { compareIps, formatIp, type Ip } from "../../address/ip.ts";
import { type IpRange, parseRange } from "../../address/range.ts";

/** Maps each block's key (`blockOf`) to a bitmap with one bit (`bitOf`) for each of its addresses in the set. */
export type AddressSet = ReadonlyMap<bigint, bigint>;

/** With this many IPv6 items, the text takes 175 KB of an object's 256 KB of annotations at the very most. */
const ITEMS_MAX = 2_000;
/** Bounds the memory that a malformed text can take. */
const BLOCKS_MAX = 4_096;
/** With more ranges, a block's bitmap is shorter. */
const RANGES_PER_BLOCK_MAX = 2;
const BITS = Array.from({ length: 256 }, (_, index) => 1n << BigInt(index));

/** The key of the address's block: the address without its last byte, followed by one bit for the family. */
export const blockOf = ({ family, value }: Ip): bigint => ((value >> 8n) << 1n) | (family === 6 ? 1n : 0n);
/** The address's bit in its block's bitmap. The last byte gives its position. */
export const bitOf = ({ value }: Ip): bigint => BITS[Number(value & 0xffn)] ?? 0n;
const firstOf = (block: bigint): Ip => ({ family: block & 1n ? 6 : 4, value: (block >> 1n) << 8n });

export function addBits(set: Map<bigint, bigint>, block: bigint, bits: bigint): void {
  if (bits !== 0n) set.set(block, (set.get(block) ?? 0n) | bits);
}

export function includesIp(set: AddressSet, ip: Ip): boolean {
  return ((set.get(blockOf(ip)) ?? 0n) & bitOf(ip)) !== 0n;
}

/**
 * Each item is an address, a range ("10.0.0.1-10.0.0.9"), or a block's first address and its bitmap in base64
 * ("10.0.0.0+…"). Equal sets give equal items. Beyond ITEMS_MAX items, the highest addresses are left out.
 */
export function formatAddressSet(set: AddressSet): readonly string[] {
  const blocks = [...set].map(([block, bits]) => ({ ...firstOf(block), bits })).sort(compareIps);
  const items: (IpRange | string)[] = [];
  for (const { family, value, bits } of blocks) {
    const digits = bits.toString(2);
    const runs = [...digits.matchAll(/1+/g)].reverse();
    if (runs.length > RANGES_PER_BLOCK_MAX) {
      const bitmap = Buffer.from(bits.toString(16).padStart(64, "0"), "hex").toString("base64url");
      items.push(`${formatIp({ family, value })}+${bitmap}`);
      continue;
    }
    for (const run of runs) {
      const last = value + BigInt(digits.length - 1 - run.index);
      const first = last - BigInt(run[0].length - 1);
      const previous = items.at(-1);
      if (typeof previous === "object" && previous.family === family && previous.last + 1n === first)
        items[items.length - 1] = { ...previous, last };
      else items.push({ family, first, last });
    }
  }
  return items.slice(0, ITEMS_MAX).map((item) => (typeof item === "string" ? item : formatEnds(item)));
}

function formatEnds({ family, first, last }: IpRange): string {
  return [...new Set([first, last])].map((value) => formatIp({ family, value })).join("-");
}

/** Skips invalid items. */
export function parseAddressSet(items: readonly string[]): AddressSet {
  const set = new Map<bigint, bigint>();
  let blocksLeft = BLOCKS_MAX;
  for (const item of items) {
    const [text = "", bitmap] = item.split("+");
    const range = parseRange(text);
    if (!range.ok) continue;
    const { family, first, last } = range.value;
    for (let value = first; value <= last && blocksLeft-- > 0; value = (value | 0xffn) + 1n) {
      const end = last < (value | 0xffn) ? last : value | 0xffn;
      const bits = bitmap === undefined ? (2n << (end & 0xffn)) - bitOf({ family, value }) : parseBitmap(bitmap);
      addBits(set, blockOf({ family, value }), bits);
    }
  }
  return set;
}

function parseBitmap(text: string): bigint {
  return /^[\w-]{43}$/.test(text) ? BigInt(`0x${Buffer.from(text, "base64url").toString("hex")}`) : 0n;
}
