/** The objects of a large cluster, and its kubelets' status updates. */
import { createHash } from "node:crypto";
import type { KubeApi } from "../../../lib/kube/api.ts";
import { apiPath } from "../../../lib/kube/path.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { SERVICE_NAME_LABEL } from "../../../lib/model/endpoint-slice.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import { COMPONENT_LABEL, SPEAKER_COMPONENT, speakerLeaseName } from "../../../lib/model/speaker-lease.ts";
import type { ClusterSize } from "./api.ts";

export const NAMESPACE = "berth-system";
export const LEASES_PATH = apiPath("coordination.k8s.io/v1", "leases", { namespace: NAMESPACE });
/** Half of them are announced by ARP, and half by BGP. */
export const SERVICES = 50;
export const ROUTER = { name: "router", address: "10.128.255.254" };
export const ROUTED_RANGE = `10.200.0.1-10.200.0.${SERVICES / 2}`;

export interface Workload {
  readonly layer2Services: number;
  readonly bgpServices: number;
  /** EndpointSlices that belong to no LoadBalancer Service. */
  readonly otherSlices: number;
  readonly endpointsPerSlice: number;
}

const DEFAULT_WORKLOAD: Workload = {
  layer2Services: SERVICES / 2,
  bgpServices: SERVICES / 2,
  otherSlices: 0,
  endpointsPerSlice: 5,
};
const PORTS = [{ name: "http", port: 80 }];
/** A kubelet reports at most 50. */
const IMAGES_PER_NODE = 40;
/** The kubelet's default nodeStatusReportFrequency. */
const STATUS_INTERVAL_MS = 300_000;
const CONCURRENT_WRITES = 8;
const LAYER2_LABELS = { "node-role.kubernetes.io/edge": "" };

export const nodeName = (index: number): string => `worker-${String(index).padStart(4, "0")}`;
export const nodeAddress = (index: number): string => `10.128.${128 + (index >> 7)}.${(index & 127) + 1}`;
const serviceName = (index: number): string => `web-${index}`;
const hash = (text: string): string => createHash("sha256").update(text).digest("hex");

/**
 * Creates the Nodes, pools and Services. Each node also gets a released speaker Lease, as in a cluster in which Berth
 * has run before.
 */
export async function createCluster(
  api: KubeApi,
  { nodes, layer2Nodes }: ClusterSize,
  { layer2Services, bgpServices, otherSlices, endpointsPerSlice } = DEFAULT_WORKLOAD,
): Promise<void> {
  const pools = apiPath(API_VERSION, "ippools");
  const l2 = { nodeSelector: { matchLabels: LAYER2_LABELS } };
  await api.patch(`${pools}/bench`, "merge", { spec: { addresses: ["10.128.0.0/21"], l2 } });
  const create = (path: string, kind: string, name: string, spec: Json) =>
    api.create(path, { apiVersion: API_VERSION, kind, metadata: { name }, spec });
  if (bgpServices > 0) {
    await create(pools, "IPPool", "routed", { addresses: [ROUTED_RANGE], bgp: {} });
    await create(apiPath(API_VERSION, "bgppeers"), "BGPPeer", ROUTER.name, { asn: 64500, addresses: [ROUTER.address] });
  }
  await forEachIndex(nodes, (index) => createNode(api, index, index < layer2Nodes));
  const services = layer2Services + bgpServices;
  await forEachIndex(services, (index) => createService(api, index, index < layer2Services ? "bench" : "routed"));
  await forEachIndex(services + otherSlices, (index) => createSlice(api, index, endpointsPerSlice, nodes));
}

/** Updates the Nodes' status in turn at the kubelets' rate, until the process exits. */
export function startKubelets(api: KubeApi, { nodes, slowdown }: ClusterSize): void {
  let next = 0;
  // An update fails while the server restarts. A kubelet would retry it, but the next one follows soon enough.
  setInterval(() => reportStatus(api, next++ % nodes).catch(() => undefined), (STATUS_INTERVAL_MS * slowdown) / nodes);
}

async function forEachIndex(count: number, action: (index: number) => Promise<void>): Promise<void> {
  const work = async (_: unknown, first: number): Promise<void> => {
    for (let index = first; index < count; index += CONCURRENT_WRITES) await action(index);
  };
  await Promise.all(Array.from({ length: CONCURRENT_WRITES }, work));
}

async function createNode(api: KubeApi, index: number, isSelected: boolean): Promise<void> {
  const name = nodeName(index);
  const labels = {
    "beta.kubernetes.io/arch": "amd64",
    "beta.kubernetes.io/os": "linux",
    "kubernetes.io/arch": "amd64",
    "kubernetes.io/hostname": name,
    "kubernetes.io/os": "linux",
    "topology.kubernetes.io/zone": `rack-${index % 25}`,
    ...(isSelected ? LAYER2_LABELS : {}),
  };
  const annotations = {
    "csi.volume.kubernetes.io/nodeid": JSON.stringify({ "storage.example.com": name }),
    "node.alpha.kubernetes.io/ttl": "30",
    "volumes.kubernetes.io/controller-managed-attach-detach": "true",
  };
  const podCIDR = `10.${32 + (index >> 8)}.${index & 255}.0/24`;
  await api.create(apiPath("v1", "nodes"), { metadata: { name, labels, annotations }, spec: { podCIDR } });
  await reportStatus(api, index);
  const metadata = { name: speakerLeaseName(name), labels: { [COMPONENT_LABEL]: SPEAKER_COMPONENT } };
  await api.create(
    LEASES_PATH,
    { metadata, spec: { leaseTransitions: 0 } },
    { query: { fieldManager: "berth-speaker" } },
  );
}

function reportStatus(api: KubeApi, index: number): Promise<Json> {
  const name = nodeName(index);
  const condition = (type: string, status: string, reason: string, message: string): Json => ({
    ...{ type, status, reason, message },
    ...{ lastHeartbeatTime: new Date().toISOString(), lastTransitionTime: "2026-01-01T00:00:00Z" },
  });
  const resources = {
    cpu: "32",
    "ephemeral-storage": "959786032Ki",
    "hugepages-2Mi": "0",
    memory: "256Gi",
    pods: "110",
  };
  const status = {
    addresses: [
      { type: "InternalIP", address: nodeAddress(index) },
      { type: "Hostname", address: name },
    ],
    capacity: resources,
    allocatable: resources,
    conditions: [
      condition("NetworkUnavailable", "False", "RouteCreated", "the pod network is running on this node"),
      condition("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
      condition("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
      condition("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
      condition("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
    ],
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    nodeInfo: {
      ...{ machineID: hash(name).slice(0, 32), systemUUID: hash(name).slice(0, 36), bootID: hash(name).slice(-36) },
      ...{ kernelVersion: "6.12.0-1-amd64", osImage: "Debian GNU/Linux 13", operatingSystem: "linux" },
      ...{ containerRuntimeVersion: "containerd://2.1.0", kubeletVersion: "v1.34.0", architecture: "amd64" },
    },
    images: Array.from({ length: IMAGES_PER_NODE }, (_, image) => {
      const repository = `registry.example.com/team-${image % 7}/application-${image}`;
      return { names: [`${repository}@sha256:${hash(repository)}`, `${repository}:v1.2.3`], sizeBytes: 123_456_789 };
    }),
  };
  const path = `${apiPath("v1", "nodes", { name })}/status`;
  return api.patch(path, "merge", { status }, { query: { fieldManager: "kubelet" } });
}

async function createService(api: KubeApi, index: number, pool: string): Promise<void> {
  await api.create(apiPath("v1", "services", { namespace: "default" }), {
    metadata: { name: serviceName(index), annotations: { "berth.dev/pool": pool } },
    spec: { type: "LoadBalancer", allocateLoadBalancerNodePorts: false, ports: PORTS },
  });
}

async function createSlice(api: KubeApi, index: number, pods: number, nodes: number): Promise<void> {
  const [name, namespace] = [serviceName(index), "default"];
  const endpoints = Array.from({ length: pods }, (_, pod) => ({
    addresses: [`10.${32 + (index >> 8)}.${index & 255}.${pod + 2}`],
    conditions: { ready: true, serving: true, terminating: false },
    nodeName: nodeName((index * pods + pod) % nodes),
    targetRef: { kind: "Pod", namespace, name: `${name}-7d9f8c6b5d-${pod}`, uid: hash(name + pod).slice(0, 36) },
  }));
  const metadata = { name, labels: { [SERVICE_NAME_LABEL]: name } };
  const slices = apiPath("discovery.k8s.io/v1", "endpointslices", { namespace });
  await api.create(slices, { metadata, addressType: "IPv4", ports: PORTS, endpoints });
}
