/**
 * Builders for the API objects of the unit tests. Those named after a kind, such as `pool`, return JSON as the API
 * server serves it. Those that end in `Of` return the parsed object.
 */

import { parseIp, virtualIpName } from "../lib/address/ip.ts";
import type { Json, JsonObject } from "../lib/model/decode.ts";
import { fields } from "../lib/model/decode.ts";
import { type IPPool, parseIPPool } from "../lib/model/ip-pool.ts";
import { parseService, type Service, serviceKey } from "../lib/model/service.ts";
import { type Holder, parseVirtualIP, type VirtualIP } from "../lib/model/virtual-ip.ts";

export function must<T>(value: T | undefined): T {
  if (value === undefined) throw new Error("a test object cannot be read");
  return value;
}

type Strings = Readonly<Record<string, string>>;

const DELETED_AT = "2026-01-02T00:00:00Z";

/** Returns a copy in which these fields of the spec are replaced. */
export function withSpec(object: Json, spec: object): Json {
  // Spreading would call the getter of a Lease's renewal time, and so freeze it.
  const [old, added] = [fields(fields(object)["spec"]), spec].map(Object.getOwnPropertyDescriptors);
  return { ...fields(object), spec: Object.defineProperties({}, { ...old, ...added }) };
}

/** Returns a copy in which these fields of the metadata are replaced. */
export function withMetadata(object: Json, metadata: JsonObject): Json {
  return { ...fields(object), metadata: { ...fields(fields(object)["metadata"]), ...metadata } };
}

export function pool(name: string, addresses: readonly string[], spec: object = {}, metadata: JsonObject = {}): Json {
  return { metadata: { name, uid: name, generation: 1, ...metadata }, spec: { addresses, ...spec } };
}

interface PoolOptions {
  readonly excluded?: readonly string[];
  readonly autoAssign?: boolean;
  readonly avoidBuggyIPs?: boolean;
  readonly interfaces?: readonly string[];
  /** Labels of preferred nodes, with weight 10. */
  readonly preferred?: Strings;
  readonly generation?: number;
  readonly uid?: string;
  readonly priority?: number;
  readonly namespaces?: readonly string[];
  readonly namespaceSelector?: Strings;
  readonly serviceSelector?: Strings;
  readonly quota?: number;
  readonly deleting?: boolean;
  readonly finalizers?: readonly string[];
}

export function poolOf(name: string, addresses: readonly string[], options: PoolOptions = {}): IPPool {
  const {
    excluded = [],
    autoAssign = true,
    avoidBuggyIPs = false,
    interfaces = [],
    preferred,
    generation = 1,
    uid = `pool-${name}`,
  } = options;
  const weights = preferred === undefined ? {} : { preferred: [{ weight: 10, selector: { matchLabels: preferred } }] };
  const l2 = { interfaces, ...weights };
  const { priority, namespaces, quota, namespaceSelector, serviceSelector, finalizers = [] } = options;
  const spec = {
    excluded,
    autoAssign,
    avoidBuggyIPs,
    priority,
    namespaces,
    quota,
    ...(namespaceSelector === undefined ? {} : { namespaceSelector: { matchLabels: namespaceSelector } }),
    ...(serviceSelector === undefined ? {} : { serviceSelector: { matchLabels: serviceSelector } }),
    l2,
  };
  const deletionTimestamp = options.deleting ? DELETED_AT : undefined;
  const metadata = { uid, generation, resourceVersion: "1", finalizers, deletionTimestamp };
  return must(parseIPPool(pool(name, addresses, spec, metadata)));
}

export interface ServiceBodyOptions {
  readonly namespace?: string;
  readonly families?: readonly ("IPv4" | "IPv6")[];
  readonly policy?: "SingleStack" | "PreferDualStack" | "RequireDualStack";
  readonly annotations?: Strings;
  readonly labels?: Strings;
  readonly loadBalancerIP?: string;
  readonly loadBalancerClass?: string;
  readonly externalIPs?: readonly string[];
  readonly allocateLoadBalancerNodePorts?: boolean;
  readonly ports?: readonly (number | string)[];
  readonly local?: boolean;
  readonly selector?: Strings;
}

/** Builds a Service as a user creates it, with the API server's defaults for unset fields. */
export function serviceBody(name: string, options: ServiceBodyOptions): { metadata: JsonObject; spec: JsonObject } {
  const { namespace = "default", families = ["IPv4"], annotations = {}, labels = {}, ports = [80] } = options;
  const spec = {
    type: "LoadBalancer",
    ipFamilies: families,
    ipFamilyPolicy: options.policy ?? (families.length > 1 ? "PreferDualStack" : "SingleStack"),
    externalTrafficPolicy: options.local === true ? "Local" : "Cluster",
    ports: ports.map(servicePort),
    selector: options.selector ?? { app: name },
    loadBalancerIP: options.loadBalancerIP,
    loadBalancerClass: options.loadBalancerClass,
    externalIPs: options.externalIPs,
    allocateLoadBalancerNodePorts: options.allocateLoadBalancerNodePorts,
  };
  // The round trip drops undefined fields.
  return JSON.parse(JSON.stringify({ metadata: { namespace, name, annotations, labels }, spec }));
}

/** @param text such as 80 or "53/UDP" */
function servicePort(text: number | string): Json {
  const [port = "", protocol = "TCP"] = String(text).split("/");
  return { name: `p${port}-${protocol.toLowerCase()}`, protocol, port: Number(port) };
}

export interface ServiceParts {
  readonly spec?: object;
  readonly ip?: string;
  /** The field manager that wrote the address into the status. */
  readonly writer?: string;
  readonly annotations?: Strings;
  /** The controller's condition. Its status is True unless the Service has no address. */
  readonly condition?: readonly [reason: string, message: string];
}

const INGRESS_FIELDS = { "f:status": { "f:loadBalancer": { "f:ingress": {} } } };

/** Builds a Service with its status. */
export function service(name: string, { spec, ip, writer, annotations = {}, condition }: ServiceParts = {}): Json {
  const body = serviceBody(name, { annotations });
  const managedFields = writer === undefined ? [] : [{ manager: writer, fieldsV1: INGRESS_FIELDS }];
  const conditions = condition === undefined ? [] : [assigned(condition[1], condition[0], ip ? "True" : "False")];
  return {
    metadata: { ...body.metadata, uid: name, managedFields },
    spec: { ...body.spec, ports: [{ port: 80, protocol: "TCP" }], ...spec },
    status: serviceStatus(ip === undefined ? [] : [ip], conditions),
  };
}

function serviceStatus(ips: readonly string[], conditions: readonly Json[]): Json {
  return { loadBalancer: { ingress: ips.map((ip) => ({ ip, ipMode: "VIP" })) }, conditions };
}

interface ServiceOptions extends Omit<ServiceBodyOptions, "ports" | "selector"> {
  readonly uid?: string;
  readonly type?: string;
  readonly ingress?: readonly string[];
  readonly finalizers?: readonly string[];
  readonly conditions?: readonly Strings[];
  readonly created?: string;
  readonly deleting?: boolean;
  readonly port?: number;
}

export function serviceOf(name: string, options: ServiceOptions = {}): Service {
  const { uid = `uid-${name}`, type = "LoadBalancer", port = 80, ingress = [], conditions = [] } = options;
  const body = serviceBody(name, { ...options, selector: {} });
  const metadata = {
    ...body.metadata,
    uid,
    resourceVersion: "5",
    creationTimestamp: options.created ?? "2026-01-01T00:00:00Z",
    deletionTimestamp: options.deleting ? DELETED_AT : undefined,
    finalizers: options.finalizers ?? [],
  };
  const spec = { ...body.spec, type, ports: [{ name: "http", protocol: "TCP", port }] };
  return must(parseService({ metadata, spec, status: serviceStatus(ingress, conditions) }));
}

export interface VipParts {
  readonly holder?: string;
  readonly epoch?: number;
  readonly conditions?: readonly object[];
}

/** Builds the VirtualIP of an address in the pool "lan", for the Service that `service` builds with this name. */
export function vip(address: string, name: string, { holder, epoch = 1, conditions = [] }: VipParts = {}): Json {
  const services = [{ namespace: "default", name, uid: name, ports: [{ port: 80, protocol: "TCP" }] }];
  const record = {
    node: holder,
    epoch,
    interface: "eth0",
    mac: "02:00:00:00:00:01",
    since: "2026-01-01T00:00:00Z",
    reason: "first-holder",
  };
  return {
    metadata: { name: vipName(address), uid: address },
    spec: { address, pool: "lan", services, l2: {} },
    status: { ...(holder === undefined ? {} : { holder: record }), conditions },
  } as Json;
}

function vipName(address: string): string {
  const ip = parseIp(address);
  if (!ip.ok) throw new Error(ip.reason);
  return virtualIpName(ip.value);
}

interface VipOptions {
  readonly pool?: string;
  readonly deleting?: boolean;
  readonly holder?: Partial<Holder>;
  readonly finalizers?: readonly string[];
  readonly interfaces?: readonly string[];
  readonly uid?: string;
}

/** Builds the VirtualIP of an address, for a Service from `serviceOf` or for no Service. */
export function vipOf(address: string, user: Service | undefined, options: VipOptions = {}): VirtualIP {
  const { uid = `vip-${address}`, holder, interfaces = [], finalizers = [] } = options;
  const deletionTimestamp = options.deleting ? DELETED_AT : undefined;
  const services = (user === undefined ? [] : [user]).map(({ meta, externalTrafficPolicy, ports }) => ({
    namespace: meta.namespace,
    name: meta.name,
    uid: meta.uid,
    externalTrafficPolicy,
    ports: ports.map((port) => ({ ...port })),
  }));
  const usedBy = user === undefined ? "" : serviceKey(user.meta);
  return must(
    parseVirtualIP({
      metadata: { name: vipName(address), uid, resourceVersion: "9", finalizers, deletionTimestamp },
      spec: { address, pool: options.pool ?? "first", usedBy, services, l2: { interfaces } },
      ...(holder === undefined ? {} : { status: { holder: { node: "n1", epoch: 1, ...holder } } }),
    }),
  );
}

export const slice = (name: string, node: string, ready = true): Json => ({
  metadata: { name: `${name}-1`, namespace: "default", labels: { "kubernetes.io/service-name": name } },
  addressType: "IPv4",
  endpoints: [{ nodeName: node, conditions: { ready } }],
  ports: [{ port: 80 }],
});

export const pod = (...ports: readonly Json[]): Json => ({
  metadata: { name: "pod" },
  spec: { containers: [{ ports }] },
});

/**
 * A Lease that is always fresh, or that was last renewed `agoMs` before it is first read. The time is taken then,
 * because a test may run minutes after its tables were built.
 */
function leaseSpec(holderIdentity: string, agoMs: number): Json {
  let renewedMs: number | undefined;
  return {
    holderIdentity,
    get renewTime() {
      renewedMs ??= Date.now() - agoMs;
      return new Date(agoMs === 0 ? Date.now() : renewedMs).toISOString();
    },
  };
}

export const node = (name: string, labels: Strings = {}, annotations: Strings = {}): Json => ({
  metadata: { name, labels, annotations },
  status: { conditions: [{ type: "Ready", status: "True" }], addresses: [] },
});

/** A Node that Kubernetes marked NotReady `agoMs` before it is read, because its kubelet stopped reporting. */
export function unreachableNode(name: string, agoMs = 0): Json {
  const ready = {
    type: "Ready",
    status: "Unknown",
    get lastTransitionTime() {
      return new Date(Date.now() - agoMs).toISOString();
    },
  };
  return {
    metadata: { name },
    spec: { taints: [{ key: "node.kubernetes.io/unreachable", effect: "NoSchedule" }] },
    status: { conditions: [ready] },
  };
}

/** @param agoMs time since the speaker last renewed the Lease */
export function speaker(name: string, agoMs = 0, annotations: Strings = {}): Json {
  const facts = [{ name: "eth0", mac: "02:00:00:00:00:01", subnets: ["10.0.0.0/24"], carrier: true }];
  return {
    metadata: {
      name: `berth-speaker-${name}`,
      annotations: { "berth.dev/interfaces": JSON.stringify(facts), ...annotations },
    },
    spec: leaseSpec(`${name}/1`, agoMs),
  };
}

export const controller = (agoMs = 0): Json => ({
  metadata: { name: "berth-controller", labels: { "berth.dev/component": "controller" } },
  spec: leaseSpec("c/1", agoMs),
});

/** An empty cache, for resources that a test does not need. */
export const noCache = { get: () => undefined, list: () => [] };

/** Builds Berth's Service condition as it is after an assignment. */
export function assigned(message: string, reason = "Assigned", status = "True"): Strings {
  return { type: "berth.dev/AddressAssigned", status, reason, message, lastTransitionTime: "2026-01-01T00:00:00Z" };
}

export const CLEANUP_FINALIZER = "service.kubernetes.io/load-balancer-cleanup";
