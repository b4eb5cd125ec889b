/** What a Service asks for by name in one family holds the other one back. Pure: it reads the ledger and changes nothing. */
import { formatIp, sameIp } from "../../lib/address/ip.ts";
import type { Service } from "../../lib/model/service.ts";
import { evaluateConflict } from "../rules/quarantine.ts";
import type { AddressRequest } from "../rules/requests.ts";
import { type FamilyDecision, findCurrentAddress } from "./holding.ts";
import type { PlanContext } from "./problems.ts";

/**
 * Who asks for addresses by name and cannot have one of them stays as he was, in the other family too: one that is half followed would
 * have cost an address that he did not mean to give up alone. What a foreign host uses is left all the same.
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
    // Not what fulfils the request, which may be the new address of a pass that was cut off, but what clients use.
    const current = findCurrentAddress(context, service, decision.family, undefined);
    if (current === undefined || sameIp(current.ip, decision.ip)) return decision;
    if (current.type === "keep" && evaluateConflict(context.allocations, current.vip) === "quarantine") return decision;
    const message = `${formatIp(current.ip)} is kept until ${formatIp(ip)} is also available`;
    return { ...current, family: decision.family, problem: { reason, message } };
  });
}
