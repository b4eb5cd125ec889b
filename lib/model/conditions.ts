/**
 * Reads, compares and writes status conditions: a list keyed by type (Kubernetes API conventions, "Typical status
 * properties").
 */
import { asInteger, asText, fields, items, type Json } from "./decode.ts";
import type { Condition } from "./meta.ts";
import { MESSAGE_MAX_BYTES, truncateToBytes } from "./text.ts";

type ConditionStatus = Condition["status"];

/** A condition that should be set. The transition time and observed generation are added when it is written. */
export interface DesiredCondition {
  readonly type: string;
  readonly status: ConditionStatus;
  readonly reason: string;
  readonly message: string;
}

/** Parses a list of conditions, skipping entries without a type or a valid status. */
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

const DEAD_HOLDER_REASONS = [
  "NoHolder",
  "HolderDeleted",
  "HolderStopped",
  "HolderUnreachable",
  "HolderLeaseExpired",
] as const;
/** The reasons with which the controller replaces `Announced=True` for a holder that cannot do so itself. */
export type DeadHolderReason = (typeof DEAD_HOLDER_REASONS)[number];

export function isDeadHolderReason(reason: string | undefined): boolean {
  return DEAD_HOLDER_REASONS.some((one) => one === reason);
}

/**
 * Whether a condition of a VirtualIP reports a problem that keeps clients from the address, and so deserves an event:
 * - `Announced=False`: no node replies to ARP or NDP for the address.
 * - `Announced=Unknown` because the holder's Lease has expired: perhaps no node replies.
 * - `Conflict=True`: another host replies for it.
 * - `Unreachable=True`: it is announced, but a node's kernel drops or diverts client traffic.
 *
 * If a foreign host uses the address, both `Conflict=True` and `Announced=False` with reason AddressInUse are set. Only
 * `Conflict` counts, so that there is one event.
 */
export function isProblemCondition({ type, status, reason }: Pick<Condition, "type" | "status" | "reason">): boolean {
  if (type === "Announced") return (status === "False" && reason !== "AddressInUse") || isDeadHolderReason(reason);
  return (type === "Conflict" || type === "Unreachable") && status === "True";
}

/**
 * Whether the list already contains the desired condition. Timestamps are ignored, and the message is compared after
 * truncation.
 */
export function isConditionUpToDate(conditions: readonly Condition[], desired: DesiredCondition): boolean {
  const found = findCondition(conditions, desired.type);
  if (found?.status !== desired.status || found.reason !== desired.reason) return false;
  return found.message === truncateToBytes(desired.message, MESSAGE_MAX_BYTES);
}

/**
 * Builds the condition to write. lastTransitionTime changes only when the status does, and the message is truncated to
 * the API limit. `nowText` is in RFC 3339 format.
 */
export function stampCondition(
  conditions: readonly Condition[],
  desired: DesiredCondition,
  stamp: { readonly wallMs: number; readonly observedGeneration: number | undefined },
): Condition {
  const found = findCondition(conditions, desired.type);
  const keepsTransitionTime = found?.status === desired.status && found.lastTransitionTime !== "";
  return {
    ...desired,
    message: truncateToBytes(desired.message, MESSAGE_MAX_BYTES),
    lastTransitionTime: keepsTransitionTime ? found.lastTransitionTime : new Date(stamp.wallMs).toISOString(),
    observedGeneration: stamp.observedGeneration,
  };
}

/** Returns the list with this condition replacing the one of the same type, or appended if there is none. */
export function withCondition(conditions: readonly Condition[], condition: Condition): readonly Condition[] {
  const index = conditions.findIndex((old) => old.type === condition.type);
  return index < 0 ? [...conditions, condition] : conditions.with(index, condition);
}

export function conditionJson(condition: Condition): Json {
  const { type, status, reason, message, lastTransitionTime, observedGeneration } = condition;
  const json = { type, status, reason, message, lastTransitionTime };
  return observedGeneration === undefined ? json : { ...json, observedGeneration };
}
