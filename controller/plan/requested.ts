/** An address that a waiting Service requests by name goes to other Services last, unless they can share it. */
import type { Family } from "../../lib/address/ip.ts";
import type { Service } from "../../lib/model/service.ts";
import { type Choice, choose, isFree, type PoolSpace, poolOf } from "../books/allocator.ts";
import { drawOrder, roomIn } from "../rules/pool-rules.ts";
import type { AddressRequest } from "../rules/requests.ts";
import { goesWith } from "../rules/sharing.ts";
import type { Holding } from "./holding.ts";
import { explainRequestedIp, type World } from "./problems.ts";

/** Chooses a free address for each family. Only a family with no other free address gets a requested one. */
export function chooseRequestedLast(
  world: World,
  service: Service,
  families: readonly Family[],
  request: AddressRequest,
): ReadonlyMap<Family, Choice> {
  const { allocator, unrequested } = world.ledger;
  const order = drawOrder(world, service, request.pools);
  const room = (space: PoolSpace, some: readonly Family[]) => roomIn(world, service, space, some);
  const preferred = choose(unrequested, order, families, room);
  if (preferred.size === families.length) return preferred;
  const v4 = preferred.has(4) ? unrequested : allocator;
  const v6 = preferred.has(6) ? unrequested : allocator;
  const mixed = { ...allocator, free: { 4: v4.free[4], 6: v6.free[6] }, open: { 4: v4.open[4], 6: v6.open[6] } };
  return choose(mixed, order, families, room);
}

/** A free address that a compatible Service with the same sharing key requests. Avoiding it would split the key. */
export function findRequestedBySharer(
  world: World,
  service: Service,
  family: Family,
  { sharingKey, pools }: AddressRequest,
): Extract<Holding, { type: "create" }> | undefined {
  if (sharingKey === "") return undefined;
  const { allocator, requests } = world.ledger;
  for (const [other, ips] of requests) {
    const ip = ips.find((one) => one.family === family);
    if (ip === undefined || !goesWith(world, service, sharingKey, other, ip) || !isFree(allocator, ip)) continue;
    const pool = poolOf(allocator, ip);
    if (pool === undefined || (pools === undefined && !pool.autoAssign)) continue;
    if (explainRequestedIp(world, service, ip, pools, sharingKey) === undefined) return { type: "create", ip, pool };
  }
  return undefined;
}
