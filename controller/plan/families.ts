/** Which address a Service has or gets in each of its families. Pure: it reads the ledger and changes nothing. */
import { type Family, formatIp, type Ip } from "../../lib/address/ip.ts";
import type { Service } from "../../lib/model/service.ts";
import { poolOf } from "../books/allocator.ts";
import { ownerOf } from "../books/ledger.ts";
import { publishedAndPriorIps } from "../books/prior-status.ts";
import { formatRenumberPending } from "../books/published.ts";
import { ipOfVipName } from "../books/vip-names.ts";
import type { DecidedAllocation } from "../rules/pool-rules.ts";
import { resolvePool } from "../rules/pool-source.ts";
import { describeConflict, evaluateConflict } from "../rules/quarantine.ts";
import { type AddressRequest, familiesOf } from "../rules/requests.ts";
import { describeSharingConflict, findJoinable, poolRefusal, shareRefusal } from "../rules/sharing.ts";
import { findPreviousAddress } from "./former.ts";
import {
  type CurrentAddress,
  type FamilyDecision,
  findCurrentAddress,
  findServiceEntry,
  fulfilledRenumber,
  isDeleting,
  satisfiesRequest,
} from "./holding.ts";
import { keepFamiliesTogether } from "./keep-together.ts";
import { explainNoChoice, explainRequestedIp, type PlanContext, type Problem } from "./problems.ts";
import { chooseRequestedLast, findRequestedBySharer } from "./requested.ts";

/** One decision per family of the Service, in its order. */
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
  const decisions = keepFamiliesTogether(context, service, request, combined).map((decision) =>
    withConflictProblem(context, service, withRenumberPending(service, decision, request), request.sharingKey),
  );
  return mustWithholdAll(service, decisions) ? withholdAll(decisions) : decisions;
}

/** The decisions of a Service whose request cannot be read: what it has stays, nothing new is given. */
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

type AllocationResult = Extract<CurrentAddress, { type: "create" | "join" }> | { readonly problem: Problem };

function allocate(
  context: PlanContext,
  service: Service,
  families: readonly Family[],
  request: AddressRequest,
  current: ReadonlyMap<Family, CurrentAddress | undefined>,
): ReadonlyMap<Family, AllocationResult> {
  const result = new Map<Family, AllocationResult>();
  const kept = [...current].filter(([family]) => !families.includes(family));
  /** The quotas count what this pass has decided already. */
  const currentContext = (): PlanContext => ({
    ...context,
    decided: uncountedAllocations(context, service, [...kept, ...result]),
  });
  for (const [family, ip] of request.ips) {
    if (families.includes(family)) result.set(family, allocateRequested(currentContext(), service, ip, request));
  }
  for (const family of families) {
    if (request.ips.has(family)) continue;
    const { vip } = findJoinable(currentContext(), service, family, request.sharingKey, request.pools);
    const ip = vip && ipOfVipName(vip.meta.name);
    const joined = vip !== undefined && ip !== undefined ? ({ type: "join", ip, vip } as const) : undefined;
    const found =
      joined ??
      findRequestedBySharer(currentContext(), service, family, request) ??
      (current.get(family) === undefined ? findPreviousAddress(currentContext(), service, family, request) : undefined);
    if (found !== undefined) result.set(family, found);
  }
  const rest = families.filter((family) => !result.has(family));
  const choices = chooseRequestedLast(currentContext(), service, rest, request);
  for (const [family, choice] of choices) result.set(family, { type: "create", ...choice });
  for (const family of rest) {
    if (!choices.has(family))
      result.set(family, { problem: explainNoChoice(currentContext(), service, family, request.pools) });
  }
  return result;
}

/** What the pools do not count yet of what this pass writes: what comes to the Service, and what goes on to another pool. */
function uncountedAllocations(
  { allocations }: PlanContext,
  service: Service,
  decisions: readonly (readonly [Family, CurrentAddress | AllocationResult | undefined])[],
): readonly DecidedAllocation[] {
  return decisions.flatMap(([family, decision]): readonly DecidedAllocation[] => {
    if (decision === undefined || !("ip" in decision) || decision.type === "await") return [];
    if (decision.type === "create") return [{ family, pool: decision.pool.name }];
    const { name } = resolvePool(decision.vip, service, allocations);
    if (name === decision.vip.pool) {
      const namespaceHasAddress = decision.vip.services.some(({ namespace }) => namespace === service.meta.namespace);
      return decision.type === "keep" ? [] : [{ family, pool: namespaceHasAddress ? undefined : name }];
    }
    return [{ family, pool: name }];
  });
}

/** The address that was asked for: free, or of Services that this one can be among. */
function allocateRequested(context: PlanContext, service: Service, ip: Ip, request: AddressRequest): AllocationResult {
  const { pools, sharingKey } = request;
  const owner = ownerOf(context.allocations, ip);
  if (owner.type === "vip" && owner.vip.services.length > 0 && !isDeleting(owner.vip)) {
    const { vip } = owner;
    const shares = shareRefusal(context, service, sharingKey, vip) === undefined;
    if (shares && poolRefusal(context, service, vip, pools, true) === undefined) return { type: "join", ip, vip };
  }
  const previous = owner.type === "vip" ? findPreviousAddress(context, service, ip.family, request) : undefined;
  if (previous !== undefined) return previous;
  const problem = explainRequestedIp(context, service, ip, pools, sharingKey);
  const pool = poolOf(context.allocations.allocator, ip);
  if (problem !== undefined) return { problem };
  if (pool !== undefined && owner.type === "nobody") return { type: "create", ip, pool };
  return { problem: { reason: "AddressInUse", message: `${formatIp(ip)} is in use` } };
}

/** Of an address that stays although another one was wished for: that the wish waits. Who asks for one by name is told of that one. */
function withRenumberPending(service: Service, decision: FamilyDecision, request: AddressRequest): FamilyDecision {
  const { problem, family } = decision;
  const isRenumberRequested = request.renumber !== "" && !request.ips.has(family);
  if (problem === undefined || decision.type === "none" || !isRenumberRequested) return decision;
  const entry = decision.type === "create" ? undefined : findServiceEntry(decision.vip, service);
  if (fulfilledRenumber(service, decision.ip, entry, request) === request.renumber) return decision;
  return { ...decision, problem: { ...problem, message: formatRenumberPending(request.renumber, problem.message) } };
}

/**
 * What its owner should know of an address that stays: that a foreign host uses it, or that the Services which share it do
 * not go together any more. Nothing is taken away for that.
 */
function withConflictProblem(
  context: PlanContext,
  service: Service,
  decision: FamilyDecision,
  key: string,
): FamilyDecision {
  if (decision.type !== "keep" && decision.type !== "join") return decision;
  const verdict = evaluateConflict(context.allocations, decision.vip);
  const foreign = describeConflict(verdict, decision.vip);
  if (foreign !== undefined) {
    const message = decision.problem === undefined ? foreign : `${foreign}; ${decision.problem.message}`;
    return { ...decision, problem: { reason: verdict === "proxy-arp" ? "ProxyARP" : "AddressConflict", message } };
  }
  if (decision.problem !== undefined) return decision;
  const message = describeSharingConflict(context, service, key, decision.vip);
  return message === undefined ? decision : { ...decision, problem: { reason: "SharingConflict", message } };
}

/** What is held stays until what was asked for instead is there. */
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
 * RequireDualStack gives both or none, as MetalLB does: an address of a Service that is turned into one goes again if the
 * other family has none. What once was whole is never taken apart. The address may be another Service's before the policy is turned back: whoever
 * does not want to risk it writes PreferDualStack.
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
    const message = `IPv${family} address not assigned until the other IP family has one too (ipFamilyPolicy: RequireDualStack)`;
    return { type: "none", family, problem: { reason: "OtherFamilyMissing", message } };
  });
}
