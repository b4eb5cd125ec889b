/** Warnings about an address that stays assigned. Events, `explain` and `doctor` use the same texts. */
import { isTrouble } from "../../lib/model/conditions.ts";
import type { Condition } from "../../lib/model/meta.ts";
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { clusterUseOf } from "../books/allocator.ts";
import { familyOfName, ipOfName } from "../books/vip-names.ts";
import { isMoving, isOutsidePool } from "../rules/pool-source.ts";
import { asksByName, RENUMBER_ANNOTATION } from "../rules/requests.ts";
import type { Told } from "./effects.ts";
import type { World } from "./problems.ts";

/** The address is no longer in its pool. Berth never renumbers by itself, since clients may still use the address. */
export function outsidePoolWarning(vip: VirtualIP, world: World): Told | undefined {
  const { ledger, pools, serviceOf = () => undefined } = world;
  if (vip.services.length === 0 || !isOutsidePool(vip, world) || isMoving(vip, serviceOf, ledger)) return undefined;
  const deleted = pools.has(vip.pool) ? "" : ", which was deleted";
  const remedy = remedyFor(vip, world, `run kubectl berth renumber ${vip.pool}`);
  return {
    reason: "AddressOutsidePool",
    message: `${vip.address} is no longer in IPPool "${vip.pool}"${deleted}: ${remedy}`,
  };
}

/** The address left its pool, or the cluster itself uses it. */
export function addressWarning(vip: VirtualIP, world: World): Told | undefined {
  const use = clusterUseOf(world.ledger.allocator, ipOfName(vip.meta.name));
  if (use === undefined) return outsidePoolWarning(vip, world);
  const remedy = remedyFor(vip, world, `annotate the Service with ${RENUMBER_ANNOTATION}`);
  return { reason: "ReservedAddressInUse", message: `${vip.address} is ${use}: ${remedy}` };
}

/** The faults that speakers report. Their advice to set `l2.interfaces` is wrong for an address that left its pool. */
export function speakerTroubles(vip: VirtualIP, world: World): readonly Condition[] {
  const isMisleading = ({ reason }: Condition) =>
    reason === "NoInterface" && outsidePoolWarning(vip, world) !== undefined;
  return vip.conditions.filter((one) => isTrouble(one) && !isMisleading(one));
}

function remedyFor(vip: VirtualIP, { serviceOf }: World, howToRenumber: string): string {
  const services = vip.services.flatMap((one) => serviceOf?.(serviceKey(one)) ?? []);
  const requester = services.find((one) => asksByName(one, familyOfName(vip.meta.name)));
  if (requester === undefined) return `to get a new address, ${howToRenumber}`;
  return `${serviceKey(requester.meta)} requests this address explicitly. Change the request, or remove it and ${howToRenumber}`;
}
