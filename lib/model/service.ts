import { parseConditions } from "./conditions.ts";
import { asInteger, asText, fields, items, type Json, parseMeta, textMap, texts } from "./decode.ts";
import { type Condition, FIELD_MANAGER, type Labels, type ObjectMeta, type PortProtocol } from "./meta.ts";
import type { ExternalTrafficPolicy } from "./virtual-ip.ts";

type IpFamily = "IPv4" | "IPv6";
type IpFamilyPolicy = "SingleStack" | "PreferDualStack" | "RequireDualStack";

export interface ServicePort {
  readonly name: string;
  readonly protocol: PortProtocol;
  readonly port: number;
}

/** One entry of status.loadBalancer.ingress. */
export interface Ingress {
  readonly ip: string;
  /** "" when absent. */
  readonly ipMode: string;
  /** Set by cloud load balancers and DNS controllers. Berth never adds one. */
  readonly hostname: string;
  /** Per-port status, set by cloud load balancers. Berth never writes it. Absent if empty. */
  readonly ports?: readonly IngressPort[];
}

/** core/v1 PortStatus. */
interface IngressPort {
  readonly port: number;
  readonly protocol: string;
  /** "" when absent. */
  readonly error: string;
}

/** The parts of a core/v1 Service that decide its addresses. */
export interface Service {
  readonly meta: ObjectMeta;
  readonly type: string;
  /** undefined if the Service sets no class. */
  readonly loadBalancerClass: string | undefined;
  /** The deprecated way to request a specific address; "" when absent. */
  readonly loadBalancerIP: string;
  /** Addresses that kube-proxy handles on every node if traffic for them arrives. Berth does not announce them. */
  readonly externalIPs: readonly string[];
  /** `["None"]` for a headless Service. */
  readonly clusterIPs: readonly string[];
  /** Set by the API server for every Service but ExternalName ones, in the user's order. */
  readonly ipFamilies: readonly IpFamily[];
  readonly ipFamilyPolicy: IpFamilyPolicy;
  readonly externalTrafficPolicy: ExternalTrafficPolicy;
  readonly ports: readonly ServicePort[];
  readonly selector: Labels;
  /** `spec.loadBalancerSourceRanges`, without the surrounding spaces that the API server allows. Absent if empty. */
  readonly sourceRanges?: readonly string[];
  /** `spec.sessionAffinity` is ClientIP. */
  readonly hasSessionAffinity?: true;
  /** `spec.internalTrafficPolicy` is Local. */
  readonly isInternallyLocal?: true;
  readonly ingress: readonly Ingress[];
  readonly conditions: readonly Condition[];
  /**
   * The field manager that last wrote the ingress list. An empty list has none, so this is then the last program other
   * than Berth that wrote any part of the status. Absent if there is no such manager.
   */
  readonly ingressWriter?: string;
}

export function parseService(raw: Json): Service | undefined {
  const meta = parseMeta(raw);
  if (meta === undefined) return undefined;
  const spec = fields(fields(raw)["spec"]);
  const status = fields(fields(raw)["status"]);
  const ingressWriter = findIngressWriter(raw);
  const sourceRanges = texts(spec["loadBalancerSourceRanges"]).map((range) => range.trim());
  return {
    meta,
    type: asText(spec["type"]) ?? "ClusterIP",
    loadBalancerClass: asText(spec["loadBalancerClass"]),
    loadBalancerIP: asText(spec["loadBalancerIP"]) ?? "",
    externalIPs: texts(spec["externalIPs"]),
    clusterIPs: texts(spec["clusterIPs"]),
    ipFamilies: texts(spec["ipFamilies"]).filter((family) => family === "IPv4" || family === "IPv6"),
    ipFamilyPolicy: parsePolicy(spec["ipFamilyPolicy"]),
    externalTrafficPolicy: spec["externalTrafficPolicy"] === "Local" ? "Local" : "Cluster",
    ports: items(spec["ports"]).flatMap(parsePort),
    selector: textMap(spec["selector"]),
    ...(sourceRanges.length === 0 ? {} : { sourceRanges }),
    ...(spec["sessionAffinity"] === "ClientIP" ? { hasSessionAffinity: true } : {}),
    ...(spec["internalTrafficPolicy"] === "Local" ? { isInternallyLocal: true } : {}),
    ingress: items(fields(status["loadBalancer"])["ingress"]).map(parseIngress),
    conditions: parseConditions(status["conditions"]),
    ...(ingressWriter === undefined ? {} : { ingressWriter }),
  };
}

/**
 * Finds the field manager of status.loadBalancer.ingress in `metadata.managedFields`. The list is atomic, so the
 * manager that changed it last is its only owner. A program that empties the list can be identified only if it also
 * wrote another field, as Cilium does with its condition.
 */
function findIngressWriter(raw: Json): string | undefined {
  const entries = items(fields(fields(raw)["metadata"])["managedFields"]).map(fields);
  const owner = entries.find(({ fieldsV1 }) => {
    const status = fields(fields(fieldsV1)["f:status"]);
    return "f:ingress" in fields(status["f:loadBalancer"]);
  });
  // The API server sorts the entries of each operation by time.
  const writer =
    owner ?? entries.findLast(({ subresource, manager }) => subresource === "status" && manager !== FIELD_MANAGER);
  return asText(writer?.["manager"]);
}

function parseIngress(raw: Json): Ingress {
  const entry = fields(raw);
  const text = (field: string) => asText(entry[field]) ?? "";
  const ports = items(entry["ports"]).map((item) => {
    const { port, protocol, error } = fields(item);
    return { port: asInteger(port) ?? 0, protocol: asText(protocol) ?? "", error: asText(error) ?? "" };
  });
  const ingress = { ip: text("ip"), ipMode: text("ipMode"), hostname: text("hostname") };
  return ports.length === 0 ? ingress : { ...ingress, ports };
}

function parsePolicy(raw: Json | undefined): IpFamilyPolicy {
  return raw === "PreferDualStack" || raw === "RequireDualStack" ? raw : "SingleStack";
}

export function parsePort(raw: Json): readonly ServicePort[] {
  const { name, protocol = "TCP", port } = fields(raw);
  const number = asInteger(port);
  if (number === undefined || !(protocol === "TCP" || protocol === "UDP" || protocol === "SCTP")) return [];
  return [{ name: asText(name) ?? "", protocol, port: number }];
}

export function isHeadless({ clusterIPs }: Service): boolean {
  return clusterIPs.includes("None");
}

export function serviceKey(meta: { readonly namespace: string; readonly name: string }): string {
  return `${meta.namespace}/${meta.name}`;
}

/** The API version that serves ServiceCIDRs since Kubernetes 1.33. */
export const SERVICE_CIDR_API = "networking.k8s.io/v1";

/** Ranges from which the API server allocates ClusterIPs. */
export interface ServiceCidr {
  readonly name: string;
  readonly cidrs: readonly string[];
}

export function parseServiceCidr(raw: Json): ServiceCidr | undefined {
  const meta = parseMeta(raw);
  return meta && { name: meta.name, cidrs: texts(fields(fields(raw)["spec"])["cidrs"]) };
}
