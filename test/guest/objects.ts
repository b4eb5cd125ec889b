/** The Kubernetes objects of the guest tests, including those that kubelets and controllers would normally create. */
import { berthNamespace } from "../e2e/berth.ts";
import { namespace, pool, service } from "../e2e/manifests.ts";
import { apiAddressOf, type Host, NODES, SEGMENTS, type Segment, vipsOf } from "./network.ts";

/** Every node has these addresses, with a web server that stands in for a pod. */
export const BACKEND = { IPv4: "10.245.0.1", IPv6: "fd45::1", port: 8080 } as const;

function node(name: Host): object {
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, labels: { name } },
    status: {
      conditions: [{ type: "Ready", status: "True" }],
      addresses: [{ type: "InternalIP", address: apiAddressOf(name) }],
    },
  };
}

function endpointSlice(name: Segment, addressType: "IPv4" | "IPv6"): object {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: `${name}-${addressType.toLowerCase()}`, labels: { "kubernetes.io/service-name": name } },
    addressType,
    ports: [{ name: "http-80", port: BACKEND.port }],
    endpoints: [{ addresses: [BACKEND[addressType]], nodeName: "n1", conditions: { ready: true } }],
  };
}

/** The nodes, and for each segment a pool and a dual-stack Service of the same name. */
export const clusterObjects: readonly object[] = [
  namespace(berthNamespace),
  ...NODES.map(node),
  ...SEGMENTS.flatMap((name) => [
    pool(
      name,
      vipsOf(name).map((vip) => `${vip}-${vip}`),
    ),
    service(name, { families: "RequireDualStack", ports: [80], annotations: { "berth.dev/pool": name } }),
    endpointSlice(name, "IPv4"),
    endpointSlice(name, "IPv6"),
  ]),
];
