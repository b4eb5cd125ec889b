import { fields, type Json, parseMeta, texts } from "./decode.ts";

/** The API version that serves ServiceCIDRs since Kubernetes 1.33. */
export const SERVICE_CIDR_API = "networking.k8s.io/v1";

/** Ranges from which the API server allocates ClusterIPs. */
export interface ServiceCidr {
  readonly name: string;
  readonly cidrs: readonly string[];
}

export function parseServiceCidr(raw: Json): ServiceCidr | undefined {
  const meta = parseMeta(raw);
  // `fields` reads a JSON value as an object, and `texts` as a list of strings.
  return meta && { name: meta.name, cidrs: texts(fields(fields(raw)["spec"])["cidrs"]) };
}
