/**
 * The addresses that the controller gives next, as its own Lease names them: the speakers ask who lives there before anybody gets one
 * (election.md section 10). They come with a renewal that is written anyway.
 */
import { formatRange, type IpRange, parseRange } from "../address/range.ts";
import { asText, fields, items, type Json, parseMeta, texts } from "./decode.ts";
import { type L2Rules, l2RulesJson, parseL2Rules } from "./selector.ts";
import { COMPONENT_LABEL, CONTROLLER_COMPONENT, parseJson } from "./speaker-lease.ts";

export const NEXT_ADDRESSES_ANNOTATION = "berth.dev/next-addresses";

/** BOUNDED: of more pools the first in the order in which they are drawn from. */
const POOLS_MAX = 256;
/** BOUNDED, for both families together: a pool full of holes has a run for each free address. */
const RANGES_MAX = 128;

/** Of one pool. */
export interface NextAddresses {
  readonly pool: string;
  /** Where its addresses are announced. */
  readonly l2: L2Rules;
  /** In the order in which they are given, IPv4 first. */
  readonly ranges: readonly IpRange[];
}

/** As many of the pools, in their order, as `bytesMax` bytes of JSON take. */
export function serializeNextAddresses(pools: readonly NextAddresses[], bytesMax: number): string {
  const texts: string[] = [];
  let bytesLeft = bytesMax;
  for (const { pool, l2, ranges } of pools.slice(0, POOLS_MAX)) {
    const text = JSON.stringify({
      pool,
      l2: l2RulesJson({ ...l2, preferred: [] }),
      ranges: ranges.slice(0, RANGES_MAX).map(formatRange),
    });
    if (text.length > bytesLeft) continue;
    bytesLeft -= text.length + 1;
    texts.push(text);
  }
  return `[${texts.join()}]`;
}

/** The annotation of the controllers' Lease; "" where it has none, as with an older controller. undefined: it is another Lease. */
export function readNextAddressesAnnotation(raw: Json): string | undefined {
  const meta = parseMeta(raw);
  if (meta?.labels[COMPONENT_LABEL] !== CONTROLLER_COMPONENT) return undefined;
  return meta.annotations[NEXT_ADDRESSES_ANNOTATION] ?? "";
}

/** What cannot be read is left out: nobody asks there. */
export function parseNextAddresses(text: string): readonly NextAddresses[] {
  return items(parseJson(text))
    .slice(0, POOLS_MAX)
    .flatMap((item) => {
      const entry = fields(item);
      const pool = asText(entry["pool"]);
      const l2 = parseL2Rules(entry["l2"]);
      if (pool === undefined || l2 === undefined) return [];
      const ranges = texts(entry["ranges"])
        .slice(0, RANGES_MAX)
        .flatMap((rangeText) => {
          const range = parseRange(rangeText);
          return range.ok ? [range.value] : [];
        });
      return [{ pool, l2, ranges }];
    });
}
