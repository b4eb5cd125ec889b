/** What is written to VirtualIPs for the decisions about one Service. */
import { formatIp, parseIp, sameIp, virtualIpName } from "../../lib/address/ip.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { usedByText, type VirtualIP, type VirtualIPSpec, virtualIPSpecJson } from "../../lib/model/virtual-ip.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { poolOf } from "../books/allocator.ts";
import { type Owner, ownerOf } from "../books/ledger.ts";
import { claimedIps, publishedAddresses } from "../books/published.ts";
import { createQuarantine } from "../rules/quarantine.ts";
import { type AddressRequest, IPS_ANNOTATION, sharingKeyOf } from "../rules/requests.ts";
import { findJoinable } from "../rules/sharing.ts";
import type { Effect, Notice } from "./effects.ts";
import { type FamilyDecision, findServiceEntry, fulfilledRenumber, isLost } from "./holding.ts";
import type { PlanContext } from "./problems.ts";
import { holderOf } from "./vip-release.ts";
import { buildServiceEntry, buildVipSpec, withoutService } from "./vip-spec.ts";

/** What brings the VirtualIP of a decision to where it should be: made, or its copy of Service and pool brought up to date. */
export function planVipWrite(
  decision: FamilyDecision,
  service: Service,
  request: AddressRequest | undefined,
  context: PlanContext,
): readonly Effect[] {
  const sharingKey = sharingKeyOf(service);
  switch (decision.type) {
    case "create": {
      const { ip, pool, inUseBefore } = decision;
      const services = [buildServiceEntry(service, fulfilledRenumber(service, ip, undefined, request))];
      const spec = { address: formatIp(ip), pool: pool.name, services, l2: pool.l2, sharingKey, inUseBefore };
      return [{ type: "create-vip", name: virtualIpName(ip), spec }];
    }
    case "keep":
    case "join": {
      const { vip, ip } = decision;
      const entry = buildServiceEntry(service, fulfilledRenumber(service, ip, findServiceEntry(vip, service), request));
      const spec = buildVipSpec(vip, service, entry, sharingKey, context);
      if (isSpecUpToDate(vip, spec)) return [];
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
export function notSharedWarnings(
  decisions: readonly FamilyDecision[],
  service: Service,
  request: AddressRequest,
  context: PlanContext,
): readonly Effect[] {
  const newAddresses = decisions.filter(
    (decision) => decision.type === "create" && !claimedIps(service).some((ip) => sameIp(ip, decision.ip)),
  );
  return explainNotShared(newAddresses, service, request, context).map((notice) => ({ type: "warn", ...notice }));
}

/** The same for as long as it is so. */
export function notSharedNotices(
  decisions: readonly FamilyDecision[],
  service: Service,
  request: AddressRequest,
  context: PlanContext,
): readonly Notice[] {
  const unshared = decisions.filter((decision) => decision.type === "keep" && decision.vip.services.length === 1);
  return explainNotShared(unshared, service, request, context);
}

/** `spec.externalIPs` looks like the field for the EXTERNAL-IP column, and is none: whoever has an address of a pool there meant to ask for it. */
export function externalIpNotices(
  service: Service,
  { ips }: AddressRequest,
  { allocations }: PlanContext,
): readonly Notice[] {
  const poolAddresses = service.externalIPs.flatMap((text) => {
    const ip = parseIp(text);
    const looksLikeRequest =
      ip.ok && !ips.has(ip.value.family) && poolOf(allocations.allocator, ip.value) !== undefined;
    return looksLikeRequest ? [formatIp(ip.value)] : [];
  });
  if (poolAddresses.length === 0) return [];
  const message = `Addresses in spec.externalIPs are neither assigned nor announced. Use the annotation ${IPS_ANNOTATION}: ${poolAddresses.join()} instead`;
  return [{ reason: "ExternalIPs", message }];
}

function explainNotShared(
  decisions: readonly FamilyDecision[],
  service: Service,
  { sharingKey, pools }: AddressRequest,
  context: PlanContext,
): readonly Notice[] {
  return decisions.flatMap((decision) => {
    const { refusal } = findJoinable(context, service, decision.family, sharingKey, pools);
    if (refusal === undefined || decision.type === "none") return [];
    return [{ reason: "NotShared", message: `${formatIp(decision.ip)} is assigned to this Service only: ${refusal}` }];
  });
}

/**
 * What Berth has published for a Service and has to give up since the VirtualIP is another's (a backup that was put back, a
 * status that was copied): the one case in which an address changes without a wish, and not in silence.
 */
export function lostAddressWarnings(
  decisions: readonly FamilyDecision[],
  service: Service,
  sharingKey: string,
  context: PlanContext,
): readonly Effect[] {
  return publishedAddresses(service).flatMap((record) => {
    const { ip } = record;
    const decision = decisions.find((candidate) => candidate.family === ip.family);
    if (decision === undefined || !isLost(context, service, record, sharingKey)) return [];
    if (decision.type !== "none" && sameIp(decision.ip, ip)) return [];
    const instead = decision.type === "none" ? "no address in its place" : formatIp(decision.ip);
    const message = `${formatIp(ip)} belongs to ${describeOwner(ownerOf(context.allocations, ip))}. This Service now has ${instead}`;
    return [{ type: "warn" as const, reason: "AddressLost", message }];
  });
}

function describeOwner(owner: Owner): string {
  if (owner.type === "claim") return `${owner.claim.key} according to its status`;
  if (owner.type === "vip")
    return `${owner.vip.services.map(serviceKey).join(", ") || "no Service"} according to its VirtualIP`;
  return "no Service";
}

/** An address that a foreign host uses is kept from everybody for a while; the last Service that leaves it puts it aside. */
export function planQuarantine(vip: VirtualIP, key: string, context: PlanContext, wallMs: number): readonly Effect[] {
  if (withoutService(vip, key).services.length > 0) return removeServiceFromVips([vip], key);
  const { name, uid, resourceVersion } = vip.meta;
  const { address, pool, l2 } = vip;
  const quarantine = createQuarantine(context.allocations, vip, wallMs);
  const message = `${address} was released before it was announced: it is in use by a host with MAC ${quarantine.mac}`;
  return [
    { type: "update-vip", name, uid, resourceVersion, spec: { address, pool, services: [], l2, quarantine } },
    { type: "warn", reason: "AddressConflict", message },
  ];
}

/** Takes the Service out of them. */
export function removeServiceFromVips(vips: readonly VirtualIP[], key: string): readonly Effect[] {
  return vips.map((vip): Effect => {
    const { name, uid, resourceVersion } = vip.meta;
    return { type: "update-vip", name, uid, resourceVersion, spec: withoutService(vip, key) };
  });
}

/** Of a Service that is gone. A VirtualIP is emptied in order to wait for somebody: where there is nobody, that write is saved. */
export function removeServiceOrDeleteVip(vip: VirtualIP, key: string, { allocations }: PlanContext): readonly Effect[] {
  const { name, uid, resourceVersion, finalizers } = vip.meta;
  const isStillUsed = withoutService(vip, key).services.length > 0 || allocations.claims.has(name);
  if (isStillUsed || holderOf(vip) !== undefined || finalizers.length > 0) return removeServiceFromVips([vip], key);
  return [{ type: "delete-vip", name, uid, resourceVersion, address: vip.address }];
}

/** Both sides are built by the same code, so their keys stand in the same order; `usedBy` is built anew in both, so it is compared as it stands. */
function isSpecUpToDate(vip: VirtualIP, spec: VirtualIPSpec): boolean {
  const isSame = JSON.stringify(virtualIPSpecJson(spec)) === JSON.stringify(virtualIPSpecJson(vip));
  return isSame && vip.usedBy === usedByText(spec.services);
}
