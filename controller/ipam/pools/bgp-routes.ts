/** Checks a pool's `bgp.routes` for the errors that the CRD's schema cannot find. */
import { type Family, formatIp } from "../../../lib/address/ip.ts";
import { cidrRange, formatRange } from "../../../lib/address/range.ts";
import { parseCommunity } from "../../../lib/model/bgp/attributes.ts";
import type { BgpRules } from "../../../lib/model/bgp/rules.ts";
import { type IntervalSet, runs } from "./interval-set.ts";

/**
 * Returns one message for each error.
 * @param addresses `spec.addresses` without `spec.excluded`.
 */
export function checkRoutes(bgp: BgpRules | undefined, addresses: Readonly<Record<Family, IntervalSet>>): string[] {
  return (bgp?.routes ?? []).flatMap(({ peers = [], prefixLength, attributes: { communities = [] } }, index) =>
    [
      ...peers
        .filter((name) => bgp?.peers?.includes(name) === false)
        .map((name) => `peers: ${JSON.stringify(name)} is not in spec.bgp.peers. Add it there, or remove it here`),
      ...communities.map(parseCommunity).flatMap((parsed) => (parsed.ok ? [] : [`communities: ${parsed.reason}`])),
      ...checkAggregate(4, prefixLength?.[4], addresses[4]),
      ...checkAggregate(6, prefixLength?.[6], addresses[6]),
    ].map((message) => `spec.bgp.routes[${index}].${message}`),
  );
}

/** An aggregate that reaches beyond the pool would draw traffic away from other hosts. */
function checkAggregate(family: Family, prefixLength: number | undefined, addresses: IntervalSet): string[] {
  if (prefixLength === undefined) return [];
  const aggregateOf = (value: bigint) => cidrRange({ address: { family, value }, prefixLength });
  for (const run of runs(addresses)) {
    const outside = [run.first, run.last]
      .map(aggregateOf)
      .find(({ first, last }) => first < run.first || last > run.last);
    if (outside === undefined) continue;
    const aggregate = `${formatIp({ family, value: outside.first })}/${prefixLength}`;
    return [
      `prefixLength.ipv${family}: ${prefixLength} gives ${aggregate}, which reaches beyond the pool's range ${formatRange({ family, ...run })}. Use a longer prefix, or add the whole aggregate to the pool and exclude none of it`,
    ];
  }
  return [];
}
