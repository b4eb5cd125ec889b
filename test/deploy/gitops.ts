/** The health rules of the common GitOps controllers, for the kinds that Berth installs or manages. */
import { asInteger, asText, fields, items, type Json } from "../../lib/model/decode.ts";

type FluxStatus = "Current" | "InProgress" | "Failed" | "Terminating";
type ArgoHealth = "Healthy" | "Progressing" | "none";

/** Flux waits until every object is Current (kubernetes-sigs/cli-utils, pkg/kstatus/status). */
export function fluxStatus(object: Json): FluxStatus {
  const { metadata, status, kind, spec } = fields(object);
  const { deletionTimestamp, generation } = fields(metadata);
  if (deletionTimestamp !== undefined) return "Terminating";
  const observed = asInteger(fields(status)["observedGeneration"]);
  if (generation !== undefined && observed !== undefined && observed !== generation) return "InProgress";
  const conditions = conditionsOf(object);
  if (conditions.get("Reconciling") === "True") return "InProgress";
  if (conditions.get("Stalled") === "True") return "Failed";
  if (kind === "Service") {
    const { type, clusterIP } = fields(spec);
    return type === "LoadBalancer" && (asText(clusterIP) ?? "") === "" ? "InProgress" : "Current";
  }
  return (conditions.get("Ready") ?? "True") === "True" ? "Current" : "InProgress";
}

/**
 * Argo CD gives an application the health of its worst object, ignoring kinds that it has no rule for
 * (argoproj/gitops-engine, pkg/health).
 */
export function argoHealth(object: Json): ArgoHealth {
  const { metadata, status, kind, spec } = fields(object);
  if (fields(metadata)["deletionTimestamp"] !== undefined) return "Progressing";
  if (kind !== "Service") return "none";
  const isWaiting = items(fields(fields(status)["loadBalancer"])["ingress"]).length === 0;
  return fields(spec)["type"] === "LoadBalancer" && isWaiting ? "Progressing" : "Healthy";
}

/**
 * Returns the fields that the API server stores differently from how they were written, which Argo CD would report as
 * out of sync for ever. Added fields do not count, even inside list items.
 */
export function changedFields(written: Json | undefined, stored: Json | undefined, path = ""): readonly string[] {
  if (Array.isArray(written) && Array.isArray(stored) && written.length === stored.length) {
    return written.flatMap((item, at) => changedFields(item, stored[at], `${path}[${at}]`));
  }
  if (typeof written === "object" && written !== null && !Array.isArray(written)) {
    const found = fields(stored);
    return Object.entries(written).flatMap(([key, value]) => changedFields(value, found[key], `${path}.${key}`));
  }
  return written === stored ? [] : [`${path}: ${JSON.stringify(written)} is ${JSON.stringify(stored)}`];
}

function conditionsOf(object: Json): ReadonlyMap<unknown, unknown> {
  const conditions = items(fields(fields(object)["status"])["conditions"]).map(fields);
  return new Map(conditions.map(({ type, status }) => [type, status]));
}
