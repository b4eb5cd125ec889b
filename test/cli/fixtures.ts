/** Fixtures for a small cluster: raw API objects, loaded with the CLI's own reader. */

import { observeCluster } from "../../cli/cluster/dead-nodes.ts";
import { readBackends } from "../../cli/cluster/read.ts";
import type { Snapshot } from "../../cli/cluster/snapshot.ts";
import { parseSubject, relatedServices } from "../../cli/cluster/subject.ts";
import { parseIp, virtualIpName } from "../../lib/address/ip.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { KubeError } from "../../lib/kube/errors.ts";
import type { Json } from "../../lib/model/decode.ts";
import { parseMeta } from "../../lib/model/decode.ts";
import { clientOf } from "../lib/kube/memory-api.ts";

/** Objects keyed by the last segment of their list's URL path. */
export type Lists = Readonly<Record<string, readonly Json[]>>;

/** Returns the list or the single object that the path names. Namespaces and selectors are ignored. */
export function lookUp(lists: Lists, path: string): Json | undefined {
  const [resource = "", name = ""] = path.split("/").slice(-2);
  const list = lists[name];
  return list === undefined ? lists[resource]?.find((object) => parseMeta(object)?.name === name) : { items: list };
}

/**
 * A read-only client for these lists. Unlike MemoryApi, it serves the objects as they are at each request, with their
 * status and any renewal time that follows the clock.
 */
export function fakeApiFor(lists: Lists): KubeApi {
  return clientOf(async (verb, path) => {
    if (verb !== "get") throw new Error("the command only reads");
    const found = lookUp(lists, path);
    if (found === undefined) throw new KubeError("not-found", "404 page not found", { status: 404 });
    return found;
  });
}

export const noSleep = async (): Promise<void> => undefined;

/** Reads the cluster and finds the expired Leases, without really waiting. */
export function observe(api: KubeApi, allowNotInstalled = false): Promise<Snapshot> {
  return observeCluster({ api, sleep: noSleep }, allowNotInstalled);
}

/** Resolves `subject` and reads the cluster as the CLI would for it. */
export async function loadSubject(lists: Lists, subject: string) {
  const api = fakeApiFor(lists);
  const cluster = await observe(api);
  const found = parseSubject(subject, "default", cluster.services);
  if (!found.ok) throw new Error(found.reason);
  const snapshot: Snapshot = { ...cluster, ...(await readBackends(api, relatedServices(cluster, found.value))) };
  return { snapshot, subject: found.value };
}

export const pool = (name: string, addresses: readonly string[], spec: object = {}): Json =>
  ({ metadata: { name, uid: name, generation: 1 }, spec: { addresses, ...spec } }) as Json;

export interface ServiceParts {
  readonly spec?: object;
  readonly ip?: string;
  /** The field manager that wrote the address into the status. */
  readonly writer?: string;
  readonly annotations?: Readonly<Record<string, string>>;
  /** Reason and message of the controller's condition. Its status is True unless the Service has no address. */
  readonly told?: readonly [reason: string, message: string];
}

const INGRESS = { "f:status": { "f:loadBalancer": { "f:ingress": {} } } };

export const service = (name: string, { spec = {}, ip, writer, annotations = {}, told }: ServiceParts = {}): Json =>
  ({
    metadata: {
      name,
      namespace: "default",
      uid: name,
      annotations,
      managedFields: writer === undefined ? [] : [{ manager: writer, fieldsV1: INGRESS }],
    },
    spec: {
      type: "LoadBalancer",
      ipFamilies: ["IPv4"],
      selector: { app: name },
      ports: [{ port: 80, protocol: "TCP" }],
      ...spec,
    },
    status: {
      loadBalancer: ip === undefined ? {} : { ingress: [{ ip, ipMode: "VIP" }] },
      conditions:
        told === undefined
          ? []
          : [{ type: "berth.dev/AddressAssigned", status: ip ? "True" : "False", reason: told[0], message: told[1] }],
    },
  }) as Json;

export interface VipParts {
  readonly holder?: string;
  readonly epoch?: number;
  readonly conditions?: readonly object[];
}

export function vip(address: string, name: string, { holder, epoch = 1, conditions = [] }: VipParts = {}): Json {
  const ip = parseIp(address);
  if (!ip.ok) throw new Error(ip.reason);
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
    metadata: { name: virtualIpName(ip.value), uid: address },
    spec: { address, pool: "lan", services, l2: {} },
    status: { ...(holder === undefined ? {} : { holder: record }), conditions },
  } as Json;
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

type Texts = Readonly<Record<string, string>>;

export const node = (name: string, labels: Texts = {}, annotations: Texts = {}): Json => ({
  metadata: { name, labels, annotations },
  status: { conditions: [{ type: "Ready", status: "True" }], addresses: [] },
});

/** @param agoMs time since the speaker last renewed the Lease */
export function speaker(name: string, agoMs = 0, annotations: Readonly<Record<string, string>> = {}): Json {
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

/** A healthy cluster with two nodes and one pool. */
export const HEALTHY_CLUSTER: Lists = {
  ippools: [pool("lan", ["10.0.0.10-10.0.0.11"])],
  virtualips: [vip("10.0.0.10", "web", { holder: "n1" })],
  services: [service("web", { ip: "10.0.0.10", told: ["Assigned", "10.0.0.10 from IPPool lan"] })],
  endpointslices: [slice("web", "n2")],
  pods: [pod({ containerPort: 80 })],
  nodes: [node("n1"), node("n2")],
  namespaces: [{ metadata: { name: "default" } }],
  leases: [speaker("n1"), speaker("n2"), controller()],
};
