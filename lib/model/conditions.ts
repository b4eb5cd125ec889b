/** Conditions (Kubernetes API conventions, "Typical status properties"): a list keyed by type. */
import { asInteger, asText, fields, items, type Json } from "./decode.ts";
import type { Condition } from "./meta.ts";
import { MESSAGE_MAX_BYTES, truncateToBytes } from "./text.ts";

export type ConditionStatus = Condition["status"];

/** What a decision says; the time and generation come with the write. */
export interface DesiredCondition {
  readonly type: string;
  readonly status: ConditionStatus;
  readonly reason: string;
  readonly message: string;
}

/** The conditions that can be read; one without type or status is left out. */
export function parseConditions(raw: Json | undefined): readonly Condition[] {
  return items(raw).flatMap((item) => {
    const condition = fields(item);
    const type = asText(condition["type"]);
    const status = asText(condition["status"]);
    if (type === undefined || (status !== "True" && status !== "False" && status !== "Unknown")) return [];
    return [
      {
        type,
        status,
        reason: asText(condition["reason"]) ?? "",
        message: asText(condition["message"]) ?? "",
        lastTransitionTime: asText(condition["lastTransitionTime"]) ?? "",
        observedGeneration: asInteger(condition["observedGeneration"]),
      },
    ];
  });
}

export function findCondition(conditions: readonly Condition[], type: string): Condition | undefined {
  return conditions.find((condition) => condition.type === type);
}

/**
 * Whether a condition of a VirtualIP says what keeps its clients from it, to be told in an event too. That a foreign host is why nobody
 * announces it stands in two conditions, and is told once.
 */
export function isProblemCondition({ type, status, reason }: Pick<Condition, "type" | "status" | "reason">): boolean {
  if (type === "Announced") return status === "False" && reason !== "AddressInUse";
  return (type === "Conflict" || type === "Unreachable") && status === "True";
}

/** Whether the list already says what the claim says, as far as it fits, whatever the times. */
export function isConditionUpToDate(conditions: readonly Condition[], desired: DesiredCondition): boolean {
  const found = findCondition(conditions, desired.type);
  if (found?.status !== desired.status || found.reason !== desired.reason) return false;
  return found.message === truncateToBytes(desired.message, MESSAGE_MAX_BYTES);
}

/** The condition to write: lastTransitionTime moves only with the status, the message is cut to what fits. `nowText` is RFC 3339. */
export function stampCondition(
  conditions: readonly Condition[],
  desired: DesiredCondition,
  at: { readonly nowText: string; readonly observedGeneration: number | undefined },
): Condition {
  const found = findCondition(conditions, desired.type);
  const keepsTransitionTime = found?.status === desired.status && found.lastTransitionTime !== "";
  return {
    ...desired,
    message: truncateToBytes(desired.message, MESSAGE_MAX_BYTES),
    lastTransitionTime: keepsTransitionTime ? found.lastTransitionTime : at.nowText,
    observedGeneration: at.observedGeneration,
  };
}

/** The list with this condition in place of the one of its type, or at the end. */
export function withCondition(conditions: readonly Condition[], condition: Condition): readonly Condition[] {
  const index = conditions.findIndex((old) => old.type === condition.type);
  return index < 0 ? [...conditions, condition] : conditions.with(index, condition);
}

export function conditionJson(condition: Condition): Json {
  const { type, status, reason, message, lastTransitionTime, observedGeneration } = condition;
  const json = { type, status, reason, message, lastTransitionTime };
  return observedGeneration === undefined ? json : { ...json, observedGeneration };
}
