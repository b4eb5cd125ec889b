/**
 * The API watches of the speaker, Berth's agent on each node. It watches VirtualIPs (one per allocated address), Nodes,
 * Leases and EndpointSlices, parses them as they arrive, and reports each change as a WatchEvent.
 */
import type { Informer, KubeApi } from "../lib/kube/api.ts";
import { createInformer, type InformerDeps } from "../lib/kube/informer.ts";
import { apiPath } from "../lib/kube/path.ts";
import { parseEndpointSlice, SERVICE_NAME_LABEL } from "../lib/model/endpoint-slice.ts";
import { API_VERSION } from "../lib/model/meta.ts";
import { type NextAddresses, parseNextAddresses, readNextAddressesAnnotation } from "../lib/model/next-addresses.ts";
import { LOG_LEVEL_ANNOTATION, parseNode } from "../lib/model/node.ts";
import { LEASE_SELECTOR, parseSpeakerLease, type SpeakerLease } from "../lib/model/speaker-lease.ts";
import { parseVirtualIP, type VirtualIP } from "../lib/model/virtual-ip.ts";
import type { ServiceEndpoints, SliceSummary } from "./eligibility/endpoints.ts";
import { mergeServiceSlices, summariseSlice } from "./eligibility/endpoints.ts";
import { type NodeObjectInfo, toNodeObjectInfo } from "./eligibility/node.ts";

/**
 * A change in the cluster. An undefined object has been deleted. `next-addresses` lists the addresses that the
 * controller will allocate next, so that speakers can check that they are unused. `synced` is sent once, when all four
 * watches have their initial list.
 */
export type WatchEvent =
  | { readonly type: "virtual-ip"; readonly name: string; readonly vip: VirtualIP | undefined }
  /** `NodeObjectInfo` has the fields of a Node that affect announcing, such as its labels and readiness. */
  | { readonly type: "node"; readonly name: string; readonly node: NodeObjectInfo | undefined }
  | { readonly type: "endpoints"; readonly service: string; readonly endpoints: ServiceEndpoints | undefined }
  | { readonly type: "next-addresses"; readonly next: readonly NextAddresses[] }
  | { readonly type: "synced" };

export interface WatchOptions {
  readonly api: KubeApi;
  /** The namespace of the speakers' Leases. */
  readonly namespace: string;
  readonly deps: InformerDeps;
  readonly post: (event: WatchEvent) => void;
  /** Called for each change to a speaker's Lease, including this node's. `lease` is undefined if it was deleted. */
  readonly onLease: (name: string, lease: SpeakerLease | undefined) => void;
  /** Called for each change to a Node, with its berth.dev/log-level annotation, or undefined if it has none. */
  readonly onLogLevel: (node: string, value: string | undefined) => void;
}

export interface Watches {
  start(): void;
  stop(): void;
  /** Relists everything, after etcd was restored from a backup. */
  relist(): void;
  /**
   * Call it when the Lease watch has stopped delivering events. Relists the Leases, or all resources if `all` is set.
   * Skips informers that are already listing.
   */
  relistIfStale(all: boolean): void;
  /** Ends any back-off, because the API server is responding again. */
  retryNow(): void;
}

export function createWatches(options: WatchOptions): Watches {
  const { api, deps, post } = options;
  let unsyncedCount = 4;
  const onSynced = (): void => {
    unsyncedCount -= 1;
    if (unsyncedCount === 0) post({ type: "synced" });
  };
  const vips = createInformer(
    api,
    {
      path: apiPath(API_VERSION, "virtualips"),
      parse: parseVirtualIP,
      onChange: (name) => post({ type: "virtual-ip", name, vip: vips.get(name) }),
      onSynced,
    },
    deps,
  );
  const nodes = createInformer(
    api,
    {
      path: apiPath("v1", "nodes"),
      parse: (raw) => {
        const node = parseNode(raw);
        return node && { info: toNodeObjectInfo(node), logLevel: node.meta.annotations[LOG_LEVEL_ANNOTATION] };
      },
      onChange: (name) => {
        const node = nodes.get(name);
        post({ type: "node", name, node: node?.info });
        options.onLogLevel(name, node?.logLevel);
      },
      onSynced,
    },
    deps,
  );
  const leases = createLeaseInformer(options, onSynced);
  const slices = createSliceInformer(options, onSynced);
  const informers: readonly Pick<Informer<unknown>, "start" | "stop" | "relist" | "relistIfStale" | "retryNow">[] = [
    vips,
    nodes,
    leases,
    slices,
  ];
  return {
    start: () => informers.forEach((informer) => void informer.start()),
    stop: () => informers.forEach((informer) => void informer.stop()),
    relist: () => informers.forEach((informer) => void informer.relist()),
    relistIfStale: (everything) =>
      (everything ? informers : [leases]).forEach((informer) => void informer.relistIfStale()),
    retryNow: () => informers.forEach((informer) => void informer.retryNow()),
  };
}

/**
 * Watches the Leases of the speakers and of the controller. Of the controller's Lease, only one string is cached: the
 * annotation that lists the addresses to be allocated next.
 */
function createLeaseInformer(options: WatchOptions, onSynced: () => void): Informer<SpeakerLease | string> {
  /** The node of each Lease, needed once the object has been deleted. Bounded by the number of Leases. */
  const nodeByLease = new Map<string, string>();
  /**
   * The controller's last list of the addresses that it will allocate next. Most renewals of its Lease leave it
   * unchanged.
   */
  let lastNextAddresses = "";
  const leases: Informer<SpeakerLease | string> = createInformer<SpeakerLease | string>(
    options.api,
    {
      path: apiPath("coordination.k8s.io/v1", "leases", { namespace: options.namespace }),
      query: { labelSelector: LEASE_SELECTOR },
      parse: (raw) => parseSpeakerLease(raw) ?? readNextAddressesAnnotation(raw),
      onChange: (key) => {
        const lease = leases.get(key);
        if (typeof lease === "string") {
          if (lease !== lastNextAddresses) options.post({ type: "next-addresses", next: parseNextAddresses(lease) });
          lastNextAddresses = lease;
          return;
        }
        const node = lease?.node ?? nodeByLease.get(key);
        if (node === undefined) return;
        if (lease === undefined) nodeByLease.delete(key);
        else nodeByLease.set(key, node);
        options.onLease(node, lease);
      },
      onSynced,
    },
    options.deps,
  );
  return leases;
}

function createSliceInformer(options: WatchOptions, onSynced: () => void): Informer<SliceSummary> {
  const { post } = options;
  /** The Service that each slice last belonged to, and the slices of each Service. Bounded by the number of slices. */
  const serviceBySlice = new Map<string, string>();
  const slicesByService = new Map<string, Set<string>>();
  const postEndpoints = (service: string): void => {
    const keys = [...(slicesByService.get(service) ?? [])].sort();
    const summaries = keys.map((key) => slices.get(key)).filter((summary) => summary !== undefined);
    post({ type: "endpoints", service, endpoints: summaries.length === 0 ? undefined : mergeServiceSlices(summaries) });
  };
  const slices: Informer<SliceSummary> = createInformer(
    options.api,
    {
      path: apiPath("discovery.k8s.io/v1", "endpointslices"),
      // Skip slices that belong to no Service.
      query: { labelSelector: SERVICE_NAME_LABEL },
      parse: (raw) => {
        const slice = parseEndpointSlice(raw);
        return slice && summariseSlice(slice);
      },
      onChange: (key) => {
        const before = serviceBySlice.get(key);
        const after = slices.get(key)?.service;
        if (before !== undefined && before !== after) {
          slicesByService.get(before)?.delete(key);
          if (slicesByService.get(before)?.size === 0) slicesByService.delete(before);
          serviceBySlice.delete(key);
          postEndpoints(before);
        }
        if (after === undefined) return;
        serviceBySlice.set(key, after);
        slicesByService.set(after, (slicesByService.get(after) ?? new Set()).add(key));
        postEndpoints(after);
      },
      onSynced,
    },
    options.deps,
  );
  return slices;
}
