/** Turns the decisions about one Service into warnings and writes to VirtualIPs. */
import { formatIp, parseIp, sameIp, virtualIpName } from "../../../lib/address/ip.ts";
import { inheritedSettings } from "../../../lib/model/ip-pool.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import { usedByText, type VirtualIP, type VirtualIPSpec, virtualIPSpecJson } from "../../../lib/model/virtual-ip.ts";
import { assertNever } from "../../../lib/runtime/errors.ts";
import { type Owner, ownerOf } from "../allocation/allocations.ts";
import { findPoolSpace, poolOf } from "../allocation/allocator.ts";
import { claimedIps, publishedAddresses } from "../allocation/published.ts";
import { awaitsPool, holderOf } from "../allocation/vips.ts";
import type { PlanContext } from "../context.ts";
import { findDhcpPool } from "../rules/dhcp-rules.ts";
import { createQuarantine } from "../rules/quarantine.ts";
import { type AddressRequest, annotationName, IPS_ANNOTATIONS, sharingKeyOf } from "../rules/requests.ts";
import { findJoinable } from "../rules/sharing.ts";
import { type FamilyDecision, fulfilledRenumber, isLost } from "./current-address.ts";
import type { Effect, Notice } from "./effects.ts";
import { buildServiceEntry, buildVipSpec, withoutService, withReportedServer } from "./vip-spec.ts";

/** Creates the decision's VirtualIP, or updates its copy of the Service's and the pool's settings. */
export function planVipWrite(
  decision: FamilyDecision,
  service: Service,
  request: AddressRequest | undefined,
  context: PlanContext,
): readonly Effect[] {
  const sharingKey = sharingKeyOf(service);
  const hasPool = ({ pool }: VirtualIPSpec) => findPoolSpace(context.allocations.allocator, pool) !== undefined;
  switch (decision.type) {
    case "create": {
      const { ip, pool, inUseBefore, predecessor, mac } = decision;
      const entry = buildServiceEntry(service, fulfilledRenumber(service, decision, request));
      const moved = predecessor && buildVipSpec(predecessor, service, entry, sharingKey, context);
      const spec = {
        address: formatIp(ip),
        pool: pool.name,
        services: moved?.services ?? [entry],
        sharingKey: moved?.sharingKey ?? sharingKey,
        inUseBefore,
        dhcp: mac === undefined ? undefined : withReportedServer(context, { mac }, formatIp(ip)),
        ...inheritedSettings(pool),
      };
      return [{ type: "create-vip", name: virtualIpName(ip), spec, awaitsPool: ip.family === 4 && !hasPool(spec) }];
    }
    case "keep":
    case "join": {
      const { vip } = decision;
      const entry = buildServiceEntry(service, fulfilledRenumber(service, decision, request));
      const spec = buildVipSpec(vip, service, entry, sharingKey, context);
      // A Service that only joins the address leaves the lease to one that has it.
      const lacksLease = spec.dhcp === undefined && findDhcpPool(context.allocations, spec.pool) !== undefined;
      const hasFoundPool = awaitsPool(vip) && hasPool(spec) && !lacksLease;
      // A decision for a DHCP lease can have a modified copy of the VirtualIP.
      if (!hasFoundPool && isSpecUpToDate(context.allocations.vips.get(vip.meta.name) ?? vip, spec)) return [];
      const { name, uid, resourceVersion } = vip.meta;
      return [{ type: "update-vip", name, uid, resourceVersion, spec, hasFoundPool }];
    }
    case "await":
    case "none":
      return [];
    default:
      return assertNever(decision);
  }
}

/** Warns a Service that has a sharing key but gets a new address of its own, and gives the reason. */
export function notSharedWarnings(
  decisions: readonly FamilyDecision[],
  service: Service,
  request: AddressRequest,
  context: PlanContext,
): readonly Effect[] {
  const newAddresses = decisions.filter(
    (decision) =>
      decision.type === "create" &&
      decision.predecessor === undefined &&
      !claimedIps(service).some((ip) => sameIp(ip, decision.ip)),
  );
  return explainNotShared(newAddresses, service, request, context).map((notice) => ({ type: "warn", ...notice }));
}

/**
 * Returns the NotShared warning for a Service that has a sharing key but is alone on its existing address. A `Notice`
 * is a warning that is repeated for as long as it applies, whereas a "warn" effect is sent once.
 */
export function notSharedNotices(
  decisions: readonly FamilyDecision[],
  service: Service,
  request: AddressRequest,
  context: PlanContext,
): readonly Notice[] {
  const unshared = decisions.filter((decision) => decision.type === "keep" && decision.vip.services.length === 1);
  return explainNotShared(unshared, service, request, context);
}

/**
 * Warns about pool addresses in `spec.externalIPs`. That field is easily mistaken for the source of kubectl's
 * EXTERNAL-IP column, so the user probably meant to request the address from Berth.
 */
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
  const message = `Addresses in spec.externalIPs are neither assigned nor announced. Use the annotation ${annotationName(service, IPS_ANNOTATIONS)}: ${poolAddresses.join()} instead`;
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
 * Warns if the Service loses an address that Berth wrote to its status, because the address now has another owner. This
 * can happen after a backup was restored or a status was copied. It is the only case in which an address in use changes
 * without the user asking, so it must be reported.
 */
export function lostAddressWarnings(
  decisions: readonly FamilyDecision[],
  service: Service,
  sharingKey: string,
  context: PlanContext,
): readonly Effect[] {
  return publishedAddresses(service).flatMap((published) => {
    const { ip } = published;
    const decision = decisions.find((candidate) => candidate.family === ip.family);
    if (decision === undefined || !isLost(context, service, published, sharingKey)) return [];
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

/**
 * Removes the Service from an address that a foreign host uses. If it is the last Service, the address is quarantined:
 * its VirtualIP stays, without Services, so that the address is not allocated again for a while.
 */
export function planQuarantine(vip: VirtualIP, key: string, context: PlanContext, wallMs: number): readonly Effect[] {
  const spec = withoutService(vip, key);
  if (spec.services.length > 0) return removeServiceFromVips([vip], key);
  const { name, uid, resourceVersion } = vip.meta;
  const quarantine = createQuarantine(context.allocations, vip, wallMs);
  const message = `${vip.address} was released before it was announced: it is in use by a host with MAC ${quarantine.mac}`;
  return [
    { type: "update-vip", name, uid, resourceVersion, spec: { ...spec, quarantine } },
    { type: "warn", reason: "AddressConflict", message },
  ];
}

export function removeServiceFromVips(vips: readonly VirtualIP[], key: string): readonly Effect[] {
  return vips.map((vip): Effect => {
    const { name, uid, resourceVersion } = vip.meta;
    return { type: "update-vip", name, uid, resourceVersion, spec: withoutService(vip, key) };
  });
}

/**
 * Releases the address of a deleted Service. Normally this only removes the Service from the VirtualIP. The VirtualIP
 * is deleted later, once the holder has stopped announcing it and its BGP routes are withdrawn. If there is nothing to
 * wait for, the VirtualIP is deleted directly, which saves a write.
 */
export function removeServiceOrDeleteVip(vip: VirtualIP, key: string, context: PlanContext): readonly Effect[] {
  const { allocations, isRouted } = context;
  const { name, uid, resourceVersion, finalizers } = vip.meta;
  const isStillUsed = withoutService(vip, key).services.length > 0 || allocations.claims.has(name);
  const isAnnounced = holderOf(vip) !== undefined || isRouted?.(vip) === true;
  if (isStillUsed || isAnnounced || finalizers.length > 0) return removeServiceFromVips([vip], key);
  return [{ type: "delete-vip", name, uid, resourceVersion, address: vip.address }];
}

/**
 * Compares the JSON text, which is safe because the same function serialises both specs, with the same key order. That
 * function recomputes `usedBy` (the list of Services as display text), so the stored `usedBy` is compared separately.
 */
function isSpecUpToDate(vip: VirtualIP, spec: VirtualIPSpec): boolean {
  const isSame = JSON.stringify(virtualIPSpecJson(spec)) === JSON.stringify(virtualIPSpecJson(vip));
  return isSame && vip.usedBy === usedByText(spec.services);
}
