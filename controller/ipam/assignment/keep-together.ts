/**
 * Holds back a change in one IP family while the address requested in the other is unavailable. It only reads the
 * allocation state.
 */
import { formatIp, sameIp } from "../../../lib/address/ip.ts";
import type { Service } from "../../../lib/model/service.ts";
import type { PlanContext } from "../context.ts";
import { evaluateConflict } from "../rules/quarantine.ts";
import type { AddressRequest } from "../rules/requests.ts";
import { type FamilyDecision, findCurrentAddress } from "./current-address.ts";

/**
 * If a requested address is unavailable, the Service keeps its current address in the other family too. Otherwise the
 * Service would give up one address without getting the pair that the user asked for.
 *
 * There is one exception. The current address is still replaced if Berth must quarantine it.
 */
export function keepFamiliesTogether(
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
