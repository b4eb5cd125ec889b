import { type Json, parseMeta } from "./decode.ts";
import type { Labels } from "./meta.ts";

/**
 * The parts of a core/v1 Namespace that pools select on. Kubernetes labels every Namespace with its own name
 * (kubernetes.io/metadata.name).
 */
export interface Namespace {
  readonly name: string;
  readonly labels: Labels;
}

export function parseNamespace(raw: Json): Namespace | undefined {
  const meta = parseMeta(raw);
  return meta && { name: meta.name, labels: meta.labels };
}
