/**
 * The annotation on the controller's Lease that lists the addresses it will allocate next. Speakers probe them with
 * ARP or NDP, to find a foreign host on an address before a Service gets it. The list is written with the regular Lease
 * renewal, so it costs no extra requests.
 */
import { formatRange, type IpRange, parseRange } from "../address/range.ts";
import { asText, fields, items, parseJson, texts } from "./decode.ts";
import { type L2Rules, l2RulesJson, parseL2Rules } from "./selector.ts";

export const NEXT_ADDRESSES_ANNOTATION = "berth.dev/next-addresses";

/** At most this many pools are listed: those that the controller tries first when it allocates. */
const POOLS_MAX = 256;
/**
 * The most ranges listed per pool, for both IP families together. A fragmented pool could otherwise have one range per
 * free address.
 */
const RANGES_MAX = 128;

/** The next addresses of one pool. */
export interface NextAddresses {
  readonly pool: string;
  /** The nodes and interfaces on which the pool's addresses are announced. */
  readonly l2: L2Rules;
  /** In allocation order, IPv4 first. */
  readonly ranges: readonly IpRange[];
}

/** Serialises the pools in order, skipping any that would take the JSON over `bytesMax` bytes. */
export function serializeNextAddresses(pools: readonly NextAddresses[], bytesMax: number): string {
  const texts: string[] = [];
  let bytesLeft = bytesMax;
  for (const { pool, l2, ranges } of pools.slice(0, POOLS_MAX)) {
    const text = JSON.stringify({
      pool,
      /** `preferred` ranks the nodes that may announce an address. It is not published. */
      l2: l2RulesJson({ ...l2, preferred: [] }),
      ranges: ranges.slice(0, RANGES_MAX).map(formatRange),
    });
    if (text.length > bytesLeft) continue;
    bytesLeft -= text.length + 1;
    texts.push(text);
  }
  return `[${texts.join()}]`;
}

/** Parses the annotation. Invalid entries are skipped, so their addresses are not probed. */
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
