/**
 * Converts advertisements: the rules for where another load balancer announces a pool. Several can apply to one pool,
 * so they are merged into the single `l2` block of an IPPool.
 */

import type { L2Rules, LabelSelector, PreferredNodes } from "../../../lib/model/selector.ts";
import type { FieldReader } from "../input/field-reader.ts";
import { formatSelector, matchesEverything, mergeSelectors } from "./selectors.ts";

export interface Advertisement {
  /** Empty means every interface. */
  readonly interfaces: readonly string[];
  /** A node must match at least one selector. Empty means every node. */
  readonly nodes: readonly LabelSelector[];
  /** Weighted node selectors. Among the allowed nodes, those with the highest total weight are preferred. */
  readonly preferred: readonly PreferredNodes[];
  /** Empty means every Service. */
  readonly services: readonly LabelSelector[];
}

/**
 * Merges the advertisements of one pool into one set of rules. Whatever an IPPool cannot express is reported in a note.
 */
export function mergeAdvertisements(
  pool: FieldReader,
  product: string,
  advertisements: readonly Advertisement[],
): L2Rules {
  const interfaces = advertisements.some((advertisement) => advertisement.interfaces.length === 0)
    ? []
    : advertisements.flatMap((advertisement) => advertisement.interfaces);
  const nodes = advertisements.some((advertisement) => advertisement.nodes.length === 0)
    ? []
    : mergeSelectors(advertisements.flatMap((advertisement) => advertisement.nodes));
  const [nodeSelector, ...others] = nodes;
  if (nodeSelector !== undefined && others.length > 0) {
    const omitted = others.map(formatSelector).join("; or ");
    const text = `Only nodes matching ${formatSelector(nodeSelector)} will announce this pool, because its nodeSelectors cannot be merged into one selector. Not imported: ${omitted}. Add a common label to all these nodes and select that label`;
    pool.note(text);
  }
  if (hasPerNodeInterfaces(advertisements)) {
    const text = `An IPPool uses one list of interfaces for all nodes, but ${product} used ${advertisements.map(formatInterfacesAndNodes).join(", and ")}. A node with several of these interfaces may announce on any of them`;
    pool.note(text);
  }
  if (advertisements.some((advertisement) => advertisement.services.length > 0)) {
    const services = advertisements
      .flatMap((advertisement) => advertisement.services)
      .map(formatSelector)
      .join("; or ");
    const text = `Berth announces every Service with an address from this pool, but ${product} selected Services by label (${services}). To separate the other Services, create a pool with a serviceSelector`;
    pool.note(text);
  }
  const preferred = advertisements.flatMap((advertisement) => advertisement.preferred);
  return {
    interfaces: [...new Set(interfaces)],
    nodeSelector: matchesEverything(nodeSelector) ? undefined : nodeSelector,
    preferred,
  };
}

/**
 * Whether the advertisements differ in both nodes and interfaces. An IPPool cannot tie interfaces to particular nodes.
 */
function hasPerNodeInterfaces(advertisements: readonly Advertisement[]): boolean {
  const differs = (keyOf: (advertisement: Advertisement) => string) => new Set(advertisements.map(keyOf)).size > 1;
  return (
    differs(({ interfaces }) => [...interfaces].sort().join()) &&
    differs(({ nodes }) => nodes.map(formatSelector).sort().join())
  );
}

function formatInterfacesAndNodes({ interfaces, nodes }: Advertisement): string {
  return `${interfaces.join(", ") || "every interface"} on ${nodes.map(formatSelector).join(" or ") || "every node"}`;
}
