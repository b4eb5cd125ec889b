/**
 * Plans the effects for one Service from a snapshot of the cluster. To assign an address, a plan writes the VirtualIP
 * first and the Service's status second. To release one, it clears the status first. The status therefore never shows
 * an address that the Service does not own. If a reconcile is interrupted after any effect, the next one completes the
 * work, even in another process.
 */

import { formatIp, type Ip, parseIp, sameIp, virtualIpName } from "../../../lib/address/ip.ts";
import { type DesiredCondition, findCondition, isConditionUpToDate } from "../../../lib/model/conditions.ts";
import { formatAssignedMessage, MAX_PROBLEM_BYTES } from "../../../lib/model/messages.ts";
import { SERVICE_FINALIZER } from "../../../lib/model/meta.ts";
import { type Ingress, type Service, serviceKey } from "../../../lib/model/service.ts";
import { truncateToBytes } from "../../../lib/model/text.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { ok, type Result } from "../../../lib/runtime/result.ts";
import { isSharedAddressBeingCreated, ownerOf, vipsOfService } from "../allocation/allocations.ts";
import { poolOf } from "../allocation/allocator.ts";
import { priorEntries, priorIps, withoutPriorNote, withPriorNote } from "../allocation/prior-status.ts";
import { ASSIGNED_CONDITION, findPublishedAddress, isPublished, publishedIps } from "../allocation/published.ts";
import type { PlanContext } from "../context.ts";
import { POOL_SETTLE_MS } from "../pools/pool-settling.ts";
import { resolvePool } from "../rules/pool-source.ts";
import { evaluateConflict } from "../rules/quarantine.ts";
import { type AddressRequest, isManagedByBerth, parseRequest, sharingKeyOf } from "../rules/requests.ts";
import { canShareWith } from "../rules/sharing.ts";
import {
  detectSharingConflict,
  type FamilyDecision,
  fulfilledRenumber,
  isDeleting,
  isVipBeingCreatedByOther,
  ownVips,
} from "./current-address.ts";
import { hostnameNotices, leaseNeedsOf, leaseWaitNotice, leaseWarnings } from "./dhcp-effects.ts";
import type { Effect, Plan, ReconcileOutcome, ServiceWrite } from "./effects.ts";
import { decideFamilies, keepCurrentAddresses } from "./families.ts";
import { planPrefixChange } from "./prefix-change.ts";
import { resolveSuffix } from "./suffix-request.ts";
import {
  externalIpNotices,
  lostAddressWarnings,
  notSharedNotices,
  notSharedWarnings,
  planQuarantine,
  planVipWrite,
  removeServiceFromVips,
  removeServiceOrDeleteVip,
} from "./vip-effects.ts";

interface PlanInput {
  /** The Service's `namespace/name`. */
  readonly key: string;
  readonly service: Service | undefined;
  readonly context: PlanContext;
  /** Whether Berth manages Services that have no loadBalancerClass. */
  readonly classLess: boolean;
  /** Unix time in milliseconds. Used to compute the end of a quarantine. */
  readonly wallMs: number;
  /** Whether a pool that contains this address may be about to arrive. If absent, none is expected. */
  readonly mayGetPool?: (ip: Ip) => boolean;
}

export function planService(input: PlanInput): Plan {
  const { service } = input;
  const stale = staleVips(input);
  if (service === undefined) {
    const effects = withConfirmation(stale.flatMap((vip) => removeServiceOrDeleteVip(vip, input.key, input.context)));
    return { effects, outcome: "released", isPending: false };
  }
  if (!isManagedByBerth(service, input.classLess)) return planRelease(service, stale, input);
  return planAssignment(service, stale, input);
}

/**
 * Whether the plan only restores what another program overwrote: it assigns nothing new and leaves Berth's condition
 * unchanged. The condition may report a problem, since the status of a pending Service can be overwritten too.
 */
export function isStatusRepair(service: Service, plan: Plan): boolean {
  if (!hasBerthCondition(service) || plan.outcome === "released" || plan.outcome === "not-ours") return false;
  const changesCondition = plan.effects.some(
    (effect) => effect.type === "write-service" && effect.condition !== undefined,
  );
  return !changesCondition && !plan.effects.some((effect) => effect.type === "create-vip");
}

/** VirtualIPs that still list a deleted Service of this name, recognised by its uid. */
function staleVips({ key, service, context }: PlanInput): readonly VirtualIP[] {
  const uid = service?.meta.uid;
  return vipsOfService(context.allocations, key).filter(
    (vip) => !isDeleting(vip) && !vip.services.some((entry) => serviceKey(entry) === key && entry.uid === uid),
  );
}

function planAssignment(service: Service, stale: readonly VirtualIP[], input: PlanInput): Plan {
  const { context } = input;
  const parsed = parseRequest(service);
  const request = parsed.ok ? ok(resolveSuffix(context, service, parsed.value)) : parsed;
  // If another Service with the same sharing key is being assigned an address, wait: this one may be able to join it.
  const sharingKey = sharingKeyOf(service) ?? "";
  const joinsSoon =
    sharingKey !== "" && isSharedAddressBeingCreated(context.allocations, sharingKey, serviceKey(service.meta));
  if (joinsSoon || isVipBeingCreatedByOther(context, service)) {
    const leaseNeeds = context.allocations.dhcp.needs.get(serviceKey(service.meta));
    return { effects: [], outcome: "not-assigned", isPending: true, leaseNeeds };
  }
  const decisions = request.ok
    ? decideFamilies(context, service, request.value)
    : keepCurrentAddresses(context, service, { reason: "BadRequest", message: request.reason });
  const leaseNeeds = leaseNeedsOf(context, service, decisions);
  const plan = planWaitForPool(service, decisions, input) ?? planDecisions(service, request, decisions, stale, input);
  if (leaseNeeds === undefined) return plan;
  const notices = [...(plan.notices ?? []), ...hostnameNotices(service)];
  const leaseWait = leaseWaitNotice(decisions);
  // The outcome depends on the Service's own lease, so it is not retried as one of a group.
  return { ...plan, leaseNeeds, notices: leaseWait ? [leaseWait, ...notices] : notices, requestFingerprint: "" };
}

function planDecisions(
  service: Service,
  request: Result<AddressRequest>,
  decisions: readonly FamilyDecision[],
  stale: readonly VirtualIP[],
  { context, wallMs }: PlanInput,
): Plan {
  const validRequest = request.ok ? request.value : undefined;
  const assigned = decisions.flatMap((decision) => (decision.type === "none" ? [] : [decision.ip]));
  const ingress = assigned.map((ip) => ingressOf(service, ip));
  const kept = new Set(
    decisions.map((decision) => (decision.type === "keep" || decision.type === "join" ? decision.vip.meta.name : "")),
  );
  const surplus = ownVips(context, service).filter((vip) => !isDeleting(vip) && !kept.has(vip.meta.name));
  const condition = conditionOf(decisions, service, validRequest, context);
  const write = planStatusWrite(service, ingress, condition, context);
  const leftover = [...surplus, ...stale].filter((vip) => !kept.has(vip.meta.name));
  const toQuarantine = leftover.filter((vip) => evaluateConflict(context.allocations, vip) === "quarantine");
  const key = serviceKey(service.meta);
  const removals = [
    ...removeServiceFromVips(
      leftover.filter((vip) => !toQuarantine.includes(vip)),
      key,
    ),
    ...toQuarantine.flatMap((vip) => planQuarantine(vip, key, context, wallMs)),
  ];
  const isProblem = condition.reason !== "Assigned" && leaseWaitNotice(decisions) === undefined;
  const warn = isProblem && !isConditionUpToDate(withoutPriorNote(service.conditions), condition);
  const prefixChange = planPrefixChange(context, service, assigned);
  const effects: Effect[] = [
    ...prefixChange.checks,
    ...decisions.flatMap((decision) => planVipWrite(decision, service, validRequest, context)),
    ...(write === undefined ? [] : [write]),
    ...prefixChange.warnings,
    ...leaseWarnings(service, decisions, validRequest),
    ...(write === undefined ? withConfirmation(removals) : removals),
    ...(warn ? [{ type: "warn" as const, reason: condition.reason, message: condition.message }] : []),
    ...(request.ok ? notSharedWarnings(decisions, service, request.value, context) : []),
    ...lostAddressWarnings(decisions, service, sharingKeyOf(service) ?? "", context),
  ];
  const isPending = decisions.some((decision) => decision.problem !== undefined || decision.type === "await");
  const outcome = outcomeOf(condition);
  const notices = request.ok
    ? [
        ...notSharedNotices(decisions, service, request.value, context),
        ...externalIpNotices(service, request.value, context),
      ]
    : [];
  if (!isPending) return { effects, outcome, isPending, ...(notices.length === 0 ? {} : { notices }) };
  const requestedVips = [...(validRequest?.ips.values() ?? [])].map(virtualIpName);
  return {
    effects,
    outcome,
    isPending,
    requestFingerprint: fingerprintRequest(service, request, decisions),
    requestedVips,
  };
}

/**
 * Leaves a Service untouched while the decisions would drop an address that another load balancer assigned, and a pool
 * with that address may still arrive. The other IP family waits too, since publishing it would drop the address as well.
 */
function planWaitForPool(
  service: Service,
  decisions: readonly FamilyDecision[],
  { context, mayGetPool }: PlanInput,
): Plan | undefined {
  if (decisions.every(({ type }) => type === "none") || ownVips(context, service).length > 0) return undefined;
  const prior = priorIps(service);
  const replaced = decisions
    .filter((decision) => decision.type === "none" || !prior.some((ip) => sameIp(ip, decision.ip)))
    .flatMap(({ family }) => prior.filter((ip) => ip.family === family));
  const awaited = replaced.find((ip) => poolOf(context.allocations.allocator, ip) === undefined && mayGetPool?.(ip));
  if (awaited === undefined) return undefined;
  const message = `Another load balancer assigned ${formatIp(awaited)}, which is in no IPPool. Add it to one, or the Service loses it once no IPPool has changed for ${POOL_SETTLE_MS / 1000} s`;
  return { effects: [], outcome: "not-assigned", isPending: true, notices: [{ reason: "AddressNotInPool", message }] };
}

/**
 * Serialises everything that decides whether the Service can get an address, so that pending Services with identical
 * requests can be retried as a group. Returns "" if the outcome is specific to this Service.
 */
function fingerprintRequest(
  service: Service,
  request: Result<AddressRequest>,
  decisions: readonly FamilyDecision[],
): string {
  const hasAnyAddress =
    decisions.some((decision) => decision.type !== "none") || service.ingress.length > 0 || isPublished(service);
  if (hasAnyAddress || !request.ok || request.value.ips.size > 0 || request.value.sharingKey !== "") return "";
  const { meta, ipFamilies, ipFamilyPolicy } = service;
  return JSON.stringify([meta.namespace, meta.labels, ipFamilies, ipFamilyPolicy, request.value.pools ?? null]);
}

function outcomeOf(condition: DesiredCondition): ReconcileOutcome {
  if (condition.status === "False") return "not-assigned";
  return condition.reason === "Assigned" ? "assigned" : "partly-assigned";
}

/**
 * The single patch that publishes both the addresses and the condition. Undefined if both are up to date. If Berth has
 * no address for the Service, ingress entries from an earlier load balancer may stay. The condition's message then
 * lists them.
 */
function planStatusWrite(
  service: Service,
  ingress: readonly Ingress[],
  condition: DesiredCondition,
  context: PlanContext,
): ServiceWrite | undefined {
  const wanted = ingress.length > 0 ? ingress : ingressWithoutAddress(service, context);
  const conditionWithNote = ingress.length > 0 ? condition : withPriorNote(condition, wanted);
  const write: ServiceWrite = {
    type: "write-service",
    ingress: sameIngress(service.ingress, wanted) ? undefined : wanted,
    removeFinalizer: hasOldFinalizer(service),
    condition: isConditionUpToDate(service.conditions, conditionWithNote) ? undefined : conditionWithNote,
  };
  return isEmptyWrite(write) ? undefined : write;
}

/**
 * The ingress entries to keep for a Service that Berth has no address for. Entries that Berth published, or that
 * appeared while the Service was pending, are removed. Entries that another load balancer wrote before Berth managed
 * the Service stay, unless the address has another owner. If there is no IPPool at all, that load balancer is
 * presumably still in charge, so the entries that it added later stay too.
 */
function ingressWithoutAddress(service: Service, context: PlanContext): readonly Ingress[] {
  if (isPublished(service)) return [];
  const found = context.pools.size === 0 ? service.ingress : priorEntries(service);
  return found.filter((entry) => {
    const ip = parseIp(entry.ip);
    if (!ip.ok) return true;
    const owner = ownerOf(context.allocations, ip.value);
    if (owner.type !== "claim" || owner.claim.uid === service.meta.uid)
      return owner.type !== "vip" && owner.type !== "creating";
    return canShareWith(context, service, sharingKeyOf(service) ?? "", owner.claim.key, ip.value);
  });
}

/**
 * The ingress entries that Berth did not write. A Service that has moved to another load balancer may already have
 * entries from it. An entry is Berth's if its address is in the message of Berth's condition or belongs to one of the
 * Service's VirtualIPs.
 */
function ingressOfOthers(service: Service, context: PlanContext): readonly Ingress[] {
  const own = new Set([...publishedIps(service).map(formatIp), ...ownVips(context, service).map((vip) => vip.address)]);
  return service.ingress.filter(({ ip }) => !own.has(ip));
}

/**
 * Removes everything that Berth wrote for a Service that it does not manage. The condition and the finalizer are
 * removed last.
 */
function planRelease(service: Service, stale: readonly VirtualIP[], { key, context }: PlanInput): Plan {
  const own = ownVips(context, service).filter((vip) => !isDeleting(vip));
  if (!hasBerthCondition(service) && own.length === 0) {
    const effects = withConfirmation(removeServiceFromVips(stale, key));
    return { effects, outcome: effects.length > 0 ? "released" : "not-ours", isPending: false };
  }
  const remaining = ingressOfOthers(service, context);
  const mustClear = remaining.length < service.ingress.length;
  const removals = removeServiceFromVips([...own, ...stale], key);
  const clearIngress: ServiceWrite = {
    type: "write-service",
    ingress: remaining,
    removeFinalizer: false,
    condition: undefined,
  };
  const removeMarkers: ServiceWrite = {
    type: "write-service",
    ingress: undefined,
    removeFinalizer: service.meta.finalizers.includes(SERVICE_FINALIZER),
    condition: hasBerthCondition(service) ? null : undefined,
  };
  const effects = [
    ...(mustClear ? [clearIngress, ...removals] : withConfirmation(removals)),
    ...(isEmptyWrite(removeMarkers) ? [] : [removeMarkers]),
  ];
  return { effects, outcome: "released", isPending: false };
}

/**
 * Berth writes its condition in the same patch as its addresses, so the condition shows that Berth wrote the status.
 */
function hasBerthCondition(service: Service): boolean {
  return findCondition(service.conditions, ASSIGNED_CONDITION) !== undefined;
}

/**
 * Whether the Service has the finalizer that an earlier version of Berth added. Other load balancers use the same
 * finalizer, so it is Berth's only if the Service has Berth's condition.
 */
function hasOldFinalizer(service: Service): boolean {
  return hasBerthCondition(service) && service.meta.finalizers.includes(SERVICE_FINALIZER);
}

/**
 * The problems that an address can have although it is assigned and satisfies the request:
 * - AddressConflict: a foreign host uses the address.
 * - ProxyARP: such a host seems to reply for every address.
 * - SharingConflict: the Services that share the address are not compatible.
 */
const INFORMATIONAL_REASONS: ReadonlySet<string> = new Set(["AddressConflict", "ProxyARP", "SharingConflict"]);

function conditionOf(
  decisions: readonly FamilyDecision[],
  service: Service,
  request: AddressRequest | undefined,
  context: PlanContext,
): DesiredCondition {
  const assigned = decisions.flatMap((decision) => {
    if (decision.type === "none") return [];
    const vip = decision.type === "create" ? undefined : decision.vip;
    const pool =
      decision.type === "create" ? decision.pool.name : resolvePool(decision.vip, service, context.allocations).name;
    const renumber = fulfilledRenumber(service, decision, request);
    const hasSharingConflict = detectSharingConflict(context, service, decision.ip, vip, sharingKeyOf(service) ?? "");
    return [{ ip: decision.ip, pool, renumber, hasSharingConflict }];
  });
  const problems = decisions.flatMap((decision) => (decision.problem === undefined ? [] : [decision.problem]));
  const message = formatAssignedMessage(assigned, [...new Set(problems.map((problem) => problem.message))]);
  const type = ASSIGNED_CONDITION;
  if (assigned.length === 0) {
    // With RequireDualStack, a family gets OtherFamilyMissing if the other family has no address. Report the other
    // family's problem, which is the cause.
    const reason = problems.find((problem) => problem.reason !== "OtherFamilyMissing")?.reason ?? "BadRequest";
    return { type, status: "False", reason, message: truncateToBytes(message, MAX_PROBLEM_BYTES) };
  }
  if (problems.length === 0) return { type, status: "True", reason: "Assigned", message };
  if (decisions.some((decision) => decision.type === "none"))
    return { type, status: "True", reason: "PartlyAssigned", message };
  const informational = problems.find((problem) => INFORMATIONAL_REASONS.has(problem.reason));
  return { type, status: "True", reason: informational?.reason ?? "RequestNotMet", message };
}

/** Prepends a fresh read of the Service, so that a stale cache cannot cause an address to be released. */
function withConfirmation(effects: readonly Effect[]): readonly Effect[] {
  return effects.length === 0 ? [] : [{ type: "confirm-service" }, ...effects];
}

/** Keeps a hostname that another controller added to Berth's entry, but not one from an earlier load balancer. */
function ingressOf(service: Service, ip: Ip): Ingress {
  const address = formatIp(ip);
  const named = service.ingress.find((entry) => entry.ip === address && entry.hostname !== "");
  const hostname = named && findPublishedAddress(service, ip) ? named.hostname : "";
  return { ip: address, ipMode: "VIP", hostname };
}

function sameIngress(left: readonly Ingress[], right: readonly Ingress[]): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}

function isEmptyWrite(write: ServiceWrite): boolean {
  return write.ingress === undefined && !write.removeFinalizer && write.condition === undefined;
}
