/** What is written to VirtualIPs for the decisions about one Service. */
import { formatIp, parseIp, sameIp, virtualIpName } from "../../lib/address/ip.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { usedByText, type VirtualIP, type VirtualIPSpec, virtualIPSpecJson } from "../../lib/model/virtual-ip.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { poolOf } from "../books/allocator.ts";
import { type Owner, ownerOf } from "../books/ledger.ts";
import { claimedIps, publishedAddresses } from "../books/published.ts";
import { quarantineOf } from "../rules/quarantine.ts";
import { type AddressRequest, askedKey, IPS_ANNOTATION } from "../rules/requests.ts";
import { findJoinable } from "../rules/sharing.ts";
import type { Effect, Told } from "./effects.ts";
import { entryIn, type FamilyDecision, fulfilledWish, isLost } from "./holding.ts";
import type { World } from "./problems.ts";
import { holderOf } from "./vip-release.ts";
import { entryOf, specFor, withoutService } from "./vip-spec.ts";

/** What brings the VirtualIP of a decision to where it should be: made, or its copy of Service and pool brought up to date. */
export function giveVip(
  decision: FamilyDecision,
  service: Service,
  request: AddressRequest | undefined,
  world: World,
): readonly Effect[] {
  const sharingKey = askedKey(service);
  switch (decision.type) {
    case "create": {
      const { ip, pool, inUseBefore } = decision;
      const services = [entryOf(service, fulfilledWish(service, ip, undefined, request))];
      const spec = { address: formatIp(ip), pool: pool.name, services, l2: pool.l2, sharingKey, inUseBefore };
      return [{ type: "create-vip", name: virtualIpName(ip), spec }];
    }
    case "keep":
    case "join": {
      const { vip, ip } = decision;
      const entry = entryOf(service, fulfilledWish(service, ip, entryIn(vip, service), request));
      const spec = specFor(vip, service, entry, sharingKey, world);
      if (saysAll(vip, spec)) return [];
      const { name, uid, resourceVersion } = vip.meta;
      return [{ type: "update-vip", name, uid, resourceVersion, spec }];
    }
    case "await":
    case "none":
      return [];
    default:
      return assertNever(decision);
  }
}

/** Who has a sharing key and gets a new address of his own is told why. */
export function notShared(
  decisions: readonly FamilyDecision[],
  service: Service,
  request: AddressRequest,
  world: World,
): readonly Effect[] {
  const fresh = decisions.filter(
    (one) => one.type === "create" && !claimedIps(service).some((ip) => sameIp(ip, one.ip)),
  );
  return whyAlone(fresh, service, request, world).map((one) => ({ type: "warn", ...one }));
}

/** The same for as long as it is so. */
export function stillAlone(
  decisions: readonly FamilyDecision[],
  service: Service,
  request: AddressRequest,
  world: World,
): readonly Told[] {
  const alone = decisions.filter((one) => one.type === "keep" && one.vip.services.length === 1);
  return whyAlone(alone, service, request, world);
}

/** `spec.externalIPs` looks like the field for the EXTERNAL-IP column, and is none: whoever has an address of a pool there meant to ask for it. */
export function externalWish(service: Service, { ips }: AddressRequest, { ledger }: World): readonly Told[] {
  const meant = service.externalIPs.flatMap((text) => {
    const ip = parseIp(text);
    const isWish = ip.ok && !ips.has(ip.value.family) && poolOf(ledger.allocator, ip.value) !== undefined;
    return isWish ? [formatIp(ip.value)] : [];
  });
  if (meant.length === 0) return [];
  const message = `Addresses in spec.externalIPs are neither assigned nor announced. Use the annotation ${IPS_ANNOTATION}: ${meant.join()} instead`;
  return [{ reason: "ExternalIPs", message }];
}

function whyAlone(
  decisions: readonly FamilyDecision[],
  service: Service,
  { sharingKey, pools }: AddressRequest,
  world: World,
): readonly Told[] {
  return decisions.flatMap((one) => {
    const { refusal } = findJoinable(world, service, one.family, sharingKey, pools);
    if (refusal === undefined || one.type === "none") return [];
    return [{ reason: "NotShared", message: `${formatIp(one.ip)} is assigned to this Service only: ${refusal}` }];
  });
}

/**
 * What Berth has published for a Service and has to give up since the VirtualIP is another's (a backup that was put back, a
 * status that was copied): the one case in which an address changes without a wish, and not in silence.
 */
export function lostAddresses(
  decisions: readonly FamilyDecision[],
  service: Service,
  sharingKey: string,
  world: World,
): readonly Effect[] {
  return publishedAddresses(service).flatMap((given) => {
    const { ip } = given;
    const decision = decisions.find((one) => one.family === ip.family);
    if (decision === undefined || !isLost(world, service, given, sharingKey)) return [];
    if (decision.type !== "none" && sameIp(decision.ip, ip)) return [];
    const instead = decision.type === "none" ? "no address in its place" : formatIp(decision.ip);
    const message = `${formatIp(ip)} belongs to ${ownerText(ownerOf(world.ledger, ip))}. This Service now has ${instead}`;
    return [{ type: "warn" as const, reason: "AddressLost", message }];
  });
}

function ownerText(owner: Owner): string {
  if (owner.type === "claim") return `${owner.claim.key} according to its status`;
  if (owner.type === "vip")
    return `${owner.vip.services.map(serviceKey).join(", ") || "no Service"} according to its VirtualIP`;
  return "no Service";
}

/** An address that a foreign host uses is kept from everybody for a while; the last Service that leaves it puts it aside. */
export function putAside(vip: VirtualIP, key: string, world: World, wallMs: number): readonly Effect[] {
  if (withoutService(vip, key).services.length > 0) return dropAll([vip], key);
  const { name, uid, resourceVersion } = vip.meta;
  const { address, pool, l2 } = vip;
  const quarantine = quarantineOf(world.ledger, vip, wallMs);
  const message = `${address} was released before it was announced: it is in use by a host with MAC ${quarantine.mac}`;
  return [
    { type: "update-vip", name, uid, resourceVersion, spec: { address, pool, services: [], l2, quarantine } },
    { type: "warn", reason: "AddressConflict", message },
  ];
}

/** Takes the Service out of them. */
export function dropAll(vips: readonly VirtualIP[], key: string): readonly Effect[] {
  return vips.map((vip): Effect => {
    const { name, uid, resourceVersion } = vip.meta;
    return { type: "update-vip", name, uid, resourceVersion, spec: withoutService(vip, key) };
  });
}

/** Of a Service that is gone. A VirtualIP is emptied in order to wait for somebody: where there is nobody, that write is saved. */
export function dropOrDelete(vip: VirtualIP, key: string, { ledger }: World): readonly Effect[] {
  const { name, uid, resourceVersion, finalizers } = vip.meta;
  const isWanted = withoutService(vip, key).services.length > 0 || ledger.claims.has(name);
  if (isWanted || holderOf(vip) !== undefined || finalizers.length > 0) return dropAll([vip], key);
  return [{ type: "delete-vip", name, uid, resourceVersion, address: vip.address }];
}

/** Both sides are built by the same code, so their keys stand in the same order; `usedBy` is built anew in both, so it is compared as it stands. */
function saysAll(vip: VirtualIP, spec: VirtualIPSpec): boolean {
  const isSame = JSON.stringify(virtualIPSpecJson(spec)) === JSON.stringify(virtualIPSpecJson(vip));
  return isSame && vip.usedBy === usedByText(spec.services);
}
