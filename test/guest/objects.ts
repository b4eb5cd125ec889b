/** The Kubernetes objects of the guest tests, including those that kubelets and controllers would normally create. */
import { berthNamespace } from "../e2e/berth.ts";
import { namespace, pool, service } from "../e2e/manifests.ts";
import { endpointSlice, readyNode } from "../lab/cluster/bare-cluster.ts";
import { apiAddressOf, NODES, SEGMENTS, vipsOf } from "./network.ts";

/** Every node has these addresses, with a web server that stands in for a pod. */
export const BACKEND = { IPv4: "10.245.0.1", IPv6: "fd45::1", port: 8080 } as const;

/** The nodes, and for each segment a pool and a dual-stack Service of the same name. */
export const clusterObjects: readonly object[] = [
  namespace(berthNamespace),
  ...NODES.map((name) => readyNode(name, apiAddressOf(name))),
  ...SEGMENTS.flatMap((name) => [
    pool(
      name,
      vipsOf(name).map((vip) => `${vip}-${vip}`),
    ),
    service(name, { families: "RequireDualStack", ports: [80], annotations: { "berth.dev/pool": name } }),
    endpointSlice(name, "IPv4", BACKEND.port, [{ address: BACKEND.IPv4, nodeName: "n1" }]),
    endpointSlice(name, "IPv6", BACKEND.port, [{ address: BACKEND.IPv6, nodeName: "n1" }]),
  ]),
];
