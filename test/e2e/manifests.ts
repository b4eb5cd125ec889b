import { readFileSync } from "node:fs";
import { loadAll } from "js-yaml";
import { sourceDir } from "../lab/paths.ts";
import { backendImage } from "../lab/toolchain/toolchain.ts";

export interface ServiceOptions {
  readonly namespace?: string;
  readonly policy?: "Cluster" | "Local";
  readonly families?: "SingleStack" | "PreferDualStack" | "RequireDualStack";
  readonly ipFamilies?: readonly ("IPv4" | "IPv6")[];
  readonly annotations?: Readonly<Record<string, string>>;
  readonly type?: "LoadBalancer" | "ClusterIP";
  /** The backend to select. Defaults to the Service's name. */
  readonly app?: string;
  /** HTTP ports to use instead of the default ports. */
  readonly ports?: readonly number[];
  readonly labels?: Readonly<Record<string, string>>;
  /** Further fields of the spec. */
  readonly spec?: object;
}

/** A LoadBalancer Service on port 80 (HTTP) and 9000 (TCP and UDP lines) of the lab's backend. */
export function service(name: string, options: ServiceOptions = {}): object {
  const { namespace: ns = "default", annotations = {}, labels = {} } = options;
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace: ns, annotations, labels },
    spec: {
      type: options.type ?? "LoadBalancer",
      ...(options.type === "ClusterIP" ? {} : { externalTrafficPolicy: options.policy ?? "Cluster" }),
      ipFamilyPolicy: options.families ?? "SingleStack",
      ...(options.ipFamilies === undefined ? {} : { ipFamilies: options.ipFamilies }),
      selector: { app: options.app ?? name },
      ports: options.ports?.map((port) => ({ name: `http-${port}`, port, targetPort: 8080 })) ?? [
        { name: "http", port: 80, targetPort: 8080 },
        { name: "lines", port: 9000, targetPort: 9000 },
        { name: "datagrams", port: 9000, targetPort: 9000, protocol: "UDP" },
      ],
      ...options.spec,
    },
  };
}

/** A backend that keeps serving for this many seconds after SIGTERM outlasts every node's rules for it. */
export const LINGER_S = 5;

/** The lab's backend includes these in each reply. */
const POD_IDENTITY = [
  { name: "POD_NAME", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } },
  { name: "NODE_NAME", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } },
];

export interface BackendOptions {
  /** Keep serving for this many seconds after the pod is deleted, like a server with a preStop hook. */
  readonly lingerS?: number;
  /** The CPU request, such as "250m". Without one, any busy loop on the node starves the pod. */
  readonly cpu?: string;
}

/** Pods of the lab's backend, on the named nodes only where nodes are given (one pod each, by anti-affinity). */
export function backend(
  name: string,
  nodes: readonly string[],
  namespace = "default",
  { lingerS = 0, cpu }: BackendOptions = {},
): object {
  const labels = { app: name };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace },
    spec: {
      replicas: nodes.length,
      selector: { matchLabels: labels },
      strategy: { type: "Recreate" },
      template: {
        metadata: { labels },
        spec: {
          terminationGracePeriodSeconds: 2 * lingerS || 1,
          tolerations: [{ operator: "Exists" }],
          affinity: {
            nodeAffinity: {
              requiredDuringSchedulingIgnoredDuringExecution: {
                nodeSelectorTerms: [
                  { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: nodes }] },
                ],
              },
            },
            podAntiAffinity: {
              requiredDuringSchedulingIgnoredDuringExecution: [
                { labelSelector: { matchLabels: labels }, topologyKey: "kubernetes.io/hostname" },
              ],
            },
          },
          containers: [
            {
              name: "backend",
              image: backendImage,
              imagePullPolicy: "Never",
              ...(cpu === undefined ? {} : { resources: { requests: { cpu } } }),
              env: [...POD_IDENTITY, ...(lingerS > 0 ? [{ name: "LINGER", value: `${lingerS}s` }] : [])],
              readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 1 },
            },
          ],
        },
      },
    },
  };
}

/** Runs the container on every node. `podSpec` has further fields. An update replaces all pods at once. */
export function daemonSet(name: string, namespace: string, container: object, podSpec: object = {}): object {
  const labels = { app: name };
  const defaults = { name, imagePullPolicy: "Never", env: POD_IDENTITY, resources: { requests: { cpu: "200m" } } };
  const containers = [{ ...defaults, ...container }];
  const spec = { terminationGracePeriodSeconds: 1, tolerations: [{ operator: "Exists" }], containers, ...podSpec };
  return {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name, namespace },
    spec: {
      selector: { matchLabels: labels },
      updateStrategy: { rollingUpdate: { maxUnavailable: "100%" } },
      template: { metadata: { labels }, spec },
    },
  };
}

export function pool(name: string, addresses: readonly string[], spec: object = {}): object {
  return {
    apiVersion: "berth.dev/v1alpha1",
    kind: "IPPool",
    metadata: { name },
    spec: { addresses, ...spec },
  };
}

/** A pool with autoAssign off, which only Services that name it can use. */
export function manualPool(name: string, addresses: readonly string[], spec: object = {}): object {
  return pool(name, addresses, { autoAssign: false, ...spec });
}

/** A BGPPeer for a router in AS 64500, as in docs/bgp.md. */
export function bgpPeer(name: string, spec: object): object {
  return { apiVersion: "berth.dev/v1alpha1", kind: "BGPPeer", metadata: { name }, spec: { asn: 64500, ...spec } };
}

/** A label selector for the named nodes. */
export function onNodes(...values: readonly string[]): object {
  return { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values }] };
}

/** Returns a pool's `l2` block that allows only this node, or any node if undefined. */
export function onlyOn(node: string | undefined): object {
  return node === undefined ? {} : { nodeSelector: { matchLabels: { "kubernetes.io/hostname": node } } };
}

export function namespace(name: string): object {
  return { apiVersion: "v1", kind: "Namespace", metadata: { name } };
}

export const examplesDir = `${sourceDir}../../examples`;

/** Replaces the nodes' subnets in a text from the manual with the lab's. */
export function withLabSubnets(text: string): string {
  return text.replaceAll("192.168.1.", "10.99.0.").replaceAll("fd00:1::", "fd99::");
}

/**
 * The objects in examples/NAME.yaml, with the lab's subnets. The lab cannot pull images, so its backend replaces each
 * container. It listens on the same ports.
 */
export function example(name: string): readonly object[] {
  const text = readFileSync(`${examplesDir}/${name}.yaml`, "utf8");
  const objects = loadAll(withLabSubnets(text));
  const container = { name: "backend", image: backendImage, imagePullPolicy: "Never", env: POD_IDENTITY };
  return JSON.parse(JSON.stringify(objects), (key, value) => (key === "containers" ? [container] : value));
}

/** Several objects as one text that `kubectl apply -f -` reads. */
export function manifest(...objects: readonly object[]): string {
  return JSON.stringify({ apiVersion: "v1", kind: "List", items: objects });
}
