/**
 * Fixtures for running only the failure detectors: which node holds which address, and each node's watch plan, built
 * with the real watcher ring.
 */
import type { SegmentPlan } from "../../../speaker/layer2/detector/types.ts";
import { nodesWatchedBy } from "../../../speaker/layer2/node/watch-plan.ts";
import { addressOf, linkLocalOf, macOf, serviceAddress } from "../world/objects.ts";

export const INTERFACE = "eth0";

export type HeldBy = ReadonlyMap<string, readonly string[]>;

/** Spreads addresses of both families round-robin over the given nodes. */
export function spreadAddresses(holders: readonly string[], addresses: number): HeldBy {
  const heldBy = new Map<string, string[]>();
  for (let index = 0; index < addresses; index++) {
    const name = holders[index % holders.length] ?? "";
    const address = serviceAddress(index >> 1, index % 2 === 0 ? 4 : 6);
    heldBy.set(name, [...(heldBy.get(name) ?? []), address]);
  }
  return heldBy;
}

export function buildSegmentPlan(name: string, names: readonly string[], heldBy: HeldBy): SegmentPlan {
  const others = names.filter((one) => one !== name);
  const watched = nodesWatchedBy(name, others);
  const stations = others.map((node) => ({
    node,
    mac: macOf(node),
    address4: addressOf(node),
    linkLocal: linkLocalOf(node),
    vips: heldBy.get(node) ?? [],
    watched: watched.has(node),
    isVoter: true,
    reportedUsGone: false,
  }));
  return { interface: INTERFACE, address4: addressOf(name), linkLocal: linkLocalOf(name), targets: stations };
}
