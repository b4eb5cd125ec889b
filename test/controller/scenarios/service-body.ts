/** Builds a Service object from the options that a scenario specifies. */
import type { Json } from "../../../lib/model/decode.ts";

export interface ServiceBodyOptions {
  readonly namespace?: string;
  readonly families?: readonly ("IPv4" | "IPv6")[];
  readonly policy?: "SingleStack" | "PreferDualStack" | "RequireDualStack";
  readonly annotations?: Readonly<Record<string, string>>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly loadBalancerIP?: string;
  readonly loadBalancerClass?: string;
  readonly externalIPs?: readonly string[];
  readonly allocateLoadBalancerNodePorts?: boolean;
  readonly ports?: readonly (number | string)[];
  readonly local?: boolean;
  readonly selector?: Readonly<Record<string, string>>;
}

/** Builds the Service as the API server stores it, with defaults for unset fields. */
export function serviceBody(name: string, serviceOptions: ServiceBodyOptions): Json {
  const { namespace = "default", families = ["IPv4"], annotations = {}, labels = {} } = serviceOptions;
  const spec = {
    type: "LoadBalancer",
    ipFamilies: families,
    ipFamilyPolicy: serviceOptions.policy ?? (families.length > 1 ? "PreferDualStack" : "SingleStack"),
    externalTrafficPolicy: serviceOptions.local === true ? "Local" : "Cluster",
    ports: portsOf(serviceOptions.ports ?? [80]),
    selector: serviceOptions.selector ?? { app: name },
    loadBalancerIP: serviceOptions.loadBalancerIP,
    loadBalancerClass: serviceOptions.loadBalancerClass,
    externalIPs: serviceOptions.externalIPs,
    allocateLoadBalancerNodePorts: serviceOptions.allocateLoadBalancerNodePorts,
  };
  const body = { metadata: { namespace, name, annotations, labels }, spec };
  // The round trip drops undefined fields.
  return JSON.parse(JSON.stringify(body));
}

function portsOf(ports: readonly (number | string)[]): readonly Json[] {
  return ports.map((one) => {
    const [port = "", protocol = "TCP"] = String(one).split("/");
    return { name: `p${port}-${protocol.toLowerCase()}`, protocol, port: Number(port) };
  });
}
