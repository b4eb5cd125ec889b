import { type Json, parseMeta } from "./decode.ts";
import type { Labels } from "./meta.ts";

/**
 * The parts of a core/v1 Namespace that pools select on. Kubernetes labels every Namespace with its own name
 * (kubernetes.io/metadata.name).
 */
export interface Namespace {
  readonly name: string;
  readonly labels: Labels;
  /** Kept only for CLUSTER_NAMESPACE. */
  readonly uid?: string;
}

/** Its UID identifies the cluster. */
export const CLUSTER_NAMESPACE = "kube-system";

export function parseNamespace(raw: Json): Namespace | undefined {
  const meta = parseMeta(raw);
  return meta && { name: meta.name, labels: meta.labels, ...(meta.name === CLUSTER_NAMESPACE && { uid: meta.uid }) };
}
