/** The objects in the fake API server: two nodes, their Leases, and addresses held by one of them. */
import { formatIp, type Ip, parseIp, virtualIpName } from "../../../lib/address/ip.ts";
import { conditionJson } from "../../../lib/model/conditions.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { SERVICE_NAME_LABEL } from "../../../lib/model/endpoint-slice.ts";
import { type SpeakerLease, serializeSpeakerLease, speakerLeaseName } from "../../../lib/model/speaker-lease.ts";
import { holderJson, virtualIPJson } from "../../../lib/model/virtual-ip.ts";
import { berthNamespace } from "../../e2e/berth.ts";

export const NODE = "measured";
const PEER = "peer";
export const INTERFACE = "eth0";

const LEASES = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases`;
export const PEER_LEASE = [LEASES, speakerLeaseName(PEER)] as const;

export interface NodeInterface {
  readonly mac: string;
  readonly address4: string;
  readonly linkLocal: string;
}

export interface ClusterOptions {
  /** How many addresses of each family the measured node holds. */
  readonly addresses: number;
  readonly node: NodeInterface;
  readonly peer: NodeInterface;
}

export const FIRST = { 4: "10.77.64.0", 6: "fd77::1:0" } as const;
const SUBNETS = ["10.77.0.0/16", "fd77::/64"];
const SERVICE = { namespace: "default", name: "web" };
const BEFORE = "2026-01-01T00:00:00.000000Z";

/** Returns the objects by collection path. */
export function clusterObjects(options: ClusterOptions): Readonly<Record<string, readonly Json[]>> {
  const { addresses, node, peer } = options;
  return {
    "/apis/berth.dev/v1alpha1/virtualips": [
      ...addressesFrom(FIRST[4], addresses).map((ip) => heldAddress(ip, node)),
      ...addressesFrom(FIRST[6], addresses).map((ip) => heldAddress(ip, node)),
    ],
    "/api/v1/nodes": [nodeObject(NODE), nodeObject(PEER)],
    [LEASES]: [leaseObject(NODE, node), leaseObject(PEER, peer)],
    "/apis/discovery.k8s.io/v1/endpointslices": [sliceObject("IPv4", "10.244.0.1"), sliceObject("IPv6", "fd44::1")],
  };
}

function addressesFrom(text: string, count: number): readonly Ip[] {
  const first = parseIp(text);
  if (!first.ok) throw new Error(first.reason);
  return Array.from({ length: count }, (_, index) => ({ ...first.value, value: first.value.value + BigInt(index) }));
}

/** A VirtualIP that the previous speaker on the node held and announced. */
function heldAddress(ip: Ip, { mac }: NodeInterface): Json {
  const name = virtualIpName(ip);
  const address = formatIp(ip);
  const port = { name: "", protocol: "TCP", port: 80 } as const;
  const service = { ...SERVICE, uid: "service-uid", externalTrafficPolicy: "Cluster", ports: [port] } as const;
  const spec = {
    address,
    pool: "bench",
    services: [service],
    l2: { interfaces: [], nodeSelector: undefined, preferred: [] },
  };
  const object = virtualIPJson(name, spec) as { readonly metadata: object };
  const holder = { node: NODE, instance: "before/1", epoch: 1, since: BEFORE, interface: INTERFACE, mac };
  const announced = {
    type: "Announced",
    status: "True",
    reason: "Announced",
    message: `Node ${NODE} announces ${address} on ${INTERFACE} with MAC ${mac}`,
    lastTransitionTime: BEFORE,
    observedGeneration: undefined,
  } as const;
  return {
    ...object,
    metadata: { ...object.metadata, uid: `uid-${name}`, generation: 1, creationTimestamp: BEFORE },
    status: {
      holder: holderJson({ ...holder, from: "", reason: "first-holder" }),
      conditions: [conditionJson(announced)],
    },
  } as Json;
}

function nodeObject(name: string): Json {
  const metadata = { name, uid: `node-${name}`, labels: { "kubernetes.io/hostname": name } };
  return { metadata, status: { conditions: [{ type: "Ready", status: "True" }] } };
}

function leaseObject(node: string, { mac, address4, linkLocal }: NodeInterface): Json {
  const one = { name: INTERFACE, mac, subnets: SUBNETS, carrier: true, linkLocal, address4, addresses: [address4] };
  const meta: SpeakerLease["meta"] = {
    name: speakerLeaseName(node),
    namespace: berthNamespace,
    uid: `lease-${node}`,
    resourceVersion: "",
    generation: 1,
    creationTimestamp: BEFORE,
    deletionTimestamp: undefined,
    labels: {},
    annotations: {},
    finalizers: [],
  };
  return serializeSpeakerLease({
    meta,
    node,
    instance: "before/1",
    transitions: 0,
    leaseSeconds: 10,
    renewTime: BEFORE,
    nodeInfo: {
      interfaces: [one],
      proxyReady: true,
      kernelOwnedAddresses: [],
      uplinkLost: [],
      segments: {},
      connectivity: {},
      announcesDespiteExcludeLabel: true,
    },
    leaving: false,
    nextInstance: "",
    previousInstance: "",
  });
}

function sliceObject(addressType: "IPv4" | "IPv6", address: string): Json {
  const { namespace, name: service } = SERVICE;
  const name = `${service}-${addressType.toLowerCase()}`;
  const metadata = { namespace, name, uid: `uid-${name}`, labels: { [SERVICE_NAME_LABEL]: service } };
  const endpoint = { addresses: [address], nodeName: PEER, conditions: { ready: true } };
  return { metadata, addressType, ports: [{ name: "", protocol: "TCP", port: 80 }], endpoints: [endpoint] };
}
