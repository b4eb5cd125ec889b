/**
 * Decides which address a Service keeps or gets in each of its IP families. It only reads the allocation state. A
 * dual-stack Service's addresses change together, unless `berth.dev/renumber` names one family.
 */
import { type Family, formatIp, type Ip, sameIp } from "../../../lib/address/ip.ts";
import { formatOtherFamilyMissing, formatRenumberPending } from "../../../lib/model/messages.ts";
import type { Service } from "../../../lib/model/service.ts";
import { ownerOf } from "../allocation/allocations.ts";
import { poolOf } from "../allocation/allocator.ts";
import { publishedAndPriorIps } from "../allocation/prior-status.ts";
import { ipOfVipName } from "../allocation/vips.ts";
import type { PlanContext } from "../context.ts";
import type { DecidedAllocation } from "../rules/pool-rules.ts";
import { resolvePool } from "../rules/pool-source.ts";
import { describeConflict, evaluateConflict } from "../rules/quarantine.ts";
import { type AddressRequest, familiesOf } from "../rules/requests.ts";
import { describeSharingConflict, findJoinable, poolRefusal, shareRefusal } from "../rules/sharing.ts";
import {
  type FamilyDecision,
  findCurrentAddress,
  fulfilledRenumber,
  isDeleting,
  satisfiesRequest,
} from "./current-address.ts";
import { allocateLease, allocateRequestedLease, chooseDhcpPool, findOwnDhcpPool } from "./dhcp-lease.ts";
import { findPreviousAddress } from "./previous-address.ts";
import { explainNoChoice, explainRequestedIp, type Problem } from "./problems.ts";
import { chooseFreeAddresses, findRequestedBySharer } from "./requested.ts";
import type { AllocationResult, CurrentAddress } from "./service-address.ts";

/** Returns one decision per family, in the order of `spec.ipFamilies`. */
export function decideFamilies(
  context: PlanContext,
  service: Service,
  request: AddressRequest,
): readonly FamilyDecision[] {
  const families = familiesOf(service);
  const current = new Map(families.map((family) => [family, findCurrentAddress(context, service, family, request)]));
  const unmet = families.filter((family) => {
    const address = current.get(family);
    return address === undefined || !satisfiesRequest(context, service, address, family, request);
  });
  const allocated: ReadonlyMap<Family, AllocationResult> =
    unmet.length === 0 ? new Map() : allocate(context, service, unmet, request, current);
  const combined = families.map((family) => toDecision(family, current.get(family), allocated.get(family)));
  // For example, if the requested IPv4 address is unavailable, the Service also keeps its current IPv6 address.
  const decisions = keepFamiliesTogether(context, service, request, combined).map((decision) =>
    withConflictProblem(context, service, withRenumberPending(service, decision, request), request.sharingKey),
  );
  const final = mustWithholdAll(service, decisions) ? withholdAll(decisions) : decisions;
  // A withheld lease stays listed. It would otherwise be released and asked for again, without end.
  const need = allocated.get(4)?.need;
  return need === undefined
    ? final
    : final.map((decision) => (decision.family === 4 ? { ...decision, need } : decision));
}

/**
 * If a requested address is unavailable, the Service keeps its current address in the other family too. Otherwise the
 * Service would give up one address without getting the pair that the user asked for.
 *
 * There is one exception. The current address is still replaced if Berth must quarantine it.
 */
function keepFamiliesTogether(
  context: PlanContext,
  service: Service,
  request: AddressRequest,
  decisions: readonly FamilyDecision[],
): readonly FamilyDecision[] {
  const unmet = decisions.find(({ family, problem }) => request.ips.has(family) && problem !== undefined);
  const ip = unmet && request.ips.get(unmet.family);
  if (unmet?.problem === undefined || ip === undefined) return decisions;
  const { reason } = unmet.problem;
  return decisions.map((decision): FamilyDecision => {
    if (decision.family === unmet.family || decision.type === "none") return decision;
    // Pass no request, to get the address that clients use now. With the request, the lookup could return a new address
    // that an interrupted reconcile allocated but never wrote to the status.
    const current = findCurrentAddress(context, service, decision.family, undefined);
    if (current === undefined || sameIp(current.ip, decision.ip)) return decision;
    if (current.type === "keep" && evaluateConflict(context.allocations, current.vip) === "quarantine") return decision;
    const message = `${formatIp(current.ip)} is kept until ${formatIp(ip)} is also available`;
    // Replace the decision with one for the current address, and report why the change is held back.
    return { ...current, family: decision.family, problem: { reason, message } };
  });
}

/** The decisions for a Service whose request is invalid: it keeps its addresses and gets no new ones. */
export function keepCurrentAddresses(
  context: PlanContext,
  service: Service,
  problem: Problem,
): readonly FamilyDecision[] {
  return familiesOf(service).map((family) => {
    const current = findCurrentAddress(context, service, family, undefined);
    return current === undefined ? { type: "none", family, problem } : { ...current, family, problem };
  });
}

function allocate(
  context: PlanContext,
  service: Service,
  families: readonly Family[],
  request: AddressRequest,
  current: ReadonlyMap<Family, CurrentAddress | undefined>,
): ReadonlyMap<Family, AllocationResult> {
  const result = new Map<Family, AllocationResult>();
  const kept = [...current].filter(([family]) => !families.includes(family));
  /** `decided` makes the addresses that were already chosen in this reconcile count towards the quota. */
  const currentContext = (): PlanContext => ({
    ...context,
    decided: uncountedAllocations(context, service, [...kept, ...result]),
  });
  for (const [family, ip] of request.ips) {
    if (families.includes(family))
      result.set(family, allocateRequested(currentContext(), service, ip, request, current.get(family)));
  }
  const ownDhcpPool = families.includes(4) && !result.has(4) && findOwnDhcpPool(context, current.get(4), request);
  if (ownDhcpPool) result.set(4, allocateLease(currentContext(), service, ownDhcpPool, request));
  for (const family of families) {
    if (result.has(family)) continue;
    const { vip } = findJoinable(currentContext(), service, family, request.sharingKey, request.pools);
    const ip = vip && ipOfVipName(vip.meta.name);
    const joined = vip !== undefined && ip !== undefined ? ({ type: "join", ip, vip } as const) : undefined;
    // Prefer an address that a sharer already has, then a free one that a sharer requests, then the one that this
    // Service had before it was recreated or stopped being a LoadBalancer.
    const found =
      joined ??
      findRequestedBySharer(currentContext(), service, family, request) ??
      (current.get(family) === undefined ? findPreviousAddress(currentContext(), service, family, request) : undefined);
    if (found !== undefined) result.set(family, found);
  }
  if (families.includes(4) && !result.has(4) && context.allocations.allocator.dhcpPools.length > 0) {
    const rival = chooseFreeAddresses(currentContext(), service, [4], request).get(4)?.pool;
    const pool = chooseDhcpPool(currentContext(), service, request, rival);
    if (pool !== undefined) result.set(4, allocateLease(currentContext(), service, pool, request));
  }
  const rest = families.filter((family) => !result.has(family));
  const choices = chooseFreeAddresses(currentContext(), service, rest, request);
  for (const [family, choice] of choices) result.set(family, { type: "create", ...choice });
  for (const family of rest) {
    if (!choices.has(family))
      result.set(family, { problem: explainNoChoice(currentContext(), service, family, request.pools) });
  }
  return result;
}

/**
 * The decisions of this reconcile that pool usage does not include yet: new addresses, awaited leases, and addresses
 * that move to another pool.
 */
function uncountedAllocations(
  { allocations }: PlanContext,
  service: Service,
  decisions: readonly (readonly [Family, CurrentAddress | AllocationResult | undefined])[],
): readonly DecidedAllocation[] {
  return decisions.flatMap(([family, decision]): readonly DecidedAllocation[] => {
    if (decision === undefined) return [];
    if (!("ip" in decision)) return decision.need === undefined ? [] : [{ family, pool: decision.need.pool }];
    if (decision.type === "await") return [];
    if (decision.type === "create") return [{ family, pool: decision.pool.name }];
    const { name } = resolvePool(decision.vip, service, allocations);
    if (name === decision.vip.pool) {
      const namespaceHasAddress = decision.vip.services.some(({ namespace }) => namespace === service.meta.namespace);
      // A shared address that the namespace already has does not count again towards the namespace's quota.
      return decision.type === "keep" ? [] : [{ family, pool: namespaceHasAddress ? undefined : name }];
    }
    return [{ family, pool: name }];
  });
}

/** Allocates a specific address, which must be free or used by Services that this one can share it with. */
function allocateRequested(
  context: PlanContext,
  service: Service,
  ip: Ip,
  request: AddressRequest,
  current: CurrentAddress | undefined,
): AllocationResult {
  const { pools, sharingKey } = request;
  const owner = ownerOf(context.allocations, ip);
  if (owner.type === "vip" && owner.vip.services.length > 0 && !isDeleting(owner.vip)) {
    const { vip } = owner;
    const shares = shareRefusal(context, service, sharingKey, vip) === undefined;
    // `true` says that the Service requests this exact address, so the pool need not have autoAssign.
    if (shares && poolRefusal(context, service, vip, pools, true) === undefined) return { type: "join", ip, vip };
  }
  const previous = owner.type === "vip" ? findPreviousAddress(context, service, ip.family, request) : undefined;
  const found = previous ?? allocateRequestedLease(context, service, ip, request, current);
  if (found !== undefined) return found;
  const problem = explainRequestedIp(context, service, ip, pools, sharingKey);
  const pool = poolOf(context.allocations.allocator, ip);
  if (problem !== undefined) return { problem };
  if (pool !== undefined && owner.type === "nobody") return { type: "create", ip, pool };
  return { problem: { reason: "AddressInUse", message: `${formatIp(ip)} is in use` } };
}

/**
 * If the Service keeps its address despite a renumber request, rewords the problem to say that this request is pending.
 * Skipped if the Service requests a specific address, since renumbering does not apply then.
 */
function withRenumberPending(service: Service, decision: FamilyDecision, request: AddressRequest): FamilyDecision {
  const { problem, family } = decision;
  const isRenumberRequested = request.renumber !== "" && !request.ips.has(family);
  if (problem === undefined || decision.type === "none" || !isRenumberRequested) return decision;
  // The current address already satisfies this value of the annotation, so nothing is pending.
  if (fulfilledRenumber(service, decision, request) === request.renumber) return decision;
  return { ...decision, problem: { ...problem, message: formatRenumberPending(request.renumber, problem.message) } };
}

/**
 * Reports that a foreign host uses an address that the Service keeps, or that the Services sharing it have become
 * incompatible. The address stays assigned in both cases.
 */
function withConflictProblem(
  context: PlanContext,
  service: Service,
  decision: FamilyDecision,
  sharingKey: string,
): FamilyDecision {
  if (decision.type !== "keep" && decision.type !== "join") return decision;
  const conflictDecision = evaluateConflict(context.allocations, decision.vip);
  const foreignHostMessage = describeConflict(conflictDecision, decision.vip);
  if (foreignHostMessage !== undefined) {
    const message =
      decision.problem === undefined ? foreignHostMessage : `${foreignHostMessage}; ${decision.problem.message}`;
    return {
      ...decision,
      problem: { reason: conflictDecision === "proxy-arp" ? "ProxyARP" : "AddressConflict", message },
    };
  }
  if (decision.problem !== undefined) return decision;
  const message = describeSharingConflict(context, service, sharingKey, decision.vip);
  return message === undefined ? decision : { ...decision, problem: { reason: "SharingConflict", message } };
}

/** The current address stays until its replacement is available. */
function toDecision(
  family: Family,
  current: CurrentAddress | undefined,
  allocated: AllocationResult | undefined,
): FamilyDecision {
  if (allocated !== undefined && "ip" in allocated) return { ...allocated, family, problem: undefined };
  const problem = allocated?.problem;
  return current === undefined ? { type: "none", family, problem } : { ...current, family, problem };
}

/**
 * Whether the Service must get no address at all: RequireDualStack assigns both families or neither, as in MetalLB. A
 * single-stack Service that is changed to this policy therefore loses its address if none is available in the other
 * family, and another Service may get that address before the user changes the policy back. PreferDualStack avoids this
 * risk. A Service that already had both addresses is exempt.
 */
function mustWithholdAll(service: Service, decisions: readonly FamilyDecision[]): boolean {
  if (service.ipFamilyPolicy !== "RequireDualStack" || !decisions.some((decision) => decision.type === "none"))
    return false;
  const existingIps = publishedAndPriorIps(service);
  return !decisions.every(({ family }) => existingIps.some((ip) => ip.family === family));
}

function withholdAll(decisions: readonly FamilyDecision[]): readonly FamilyDecision[] {
  return decisions.map(({ family, problem, ...rest }) => {
    if (rest.type === "none" || problem !== undefined) return { type: "none", family, problem };
    const message = formatOtherFamilyMissing(family);
    return { type: "none", family, problem: { reason: "OtherFamilyMissing", message } };
  });
}
