/**
 * The watches that all protocols share: VirtualIPs, Nodes, Leases and EndpointSlices. Objects are parsed as they
 * arrive, and each change is reported as a WatchEvent.
 */
import { parseIp, virtualIpName } from "../lib/address/ip.ts";
import type { Informer } from "../lib/kube/api.ts";
import { createInformer } from "../lib/kube/informer.ts";
import { apiPath } from "../lib/kube/path.ts";
import {
  parseEndpointSlice,
  parseSliceBackends,
  SERVICE_NAME_LABEL,
  type SliceBackends,
} from "../lib/model/endpoint-slice.ts";
import { API_VERSION } from "../lib/model/meta.ts";
import type { NodeNetwork } from "../lib/model/node.ts";
import { parseVirtualIP, type VirtualIP } from "../lib/model/virtual-ip.ts";
import type { ServiceEndpoints, SliceSummary } from "./eligibility/endpoints.ts";
import { mergeServiceSlices, summariseSlice } from "./eligibility/endpoints.ts";
import type { HeartbeatEvent } from "./lease/heartbeat-types.ts";
import { type NodeWatchEvent, NodeWatches, type NodeWatchOptions, type WatchScope } from "./node-watches.ts";

/**
 * A change in the cluster. An undefined object has been deleted. `synced` is sent once, when all four watches have
 * their initial list.
 */
export type WatchEvent =
  | { readonly type: "virtual-ip"; readonly name: string; readonly vip: VirtualIP | undefined }
  | NodeWatchEvent
  | { readonly type: "endpoints"; readonly service: string; readonly endpoints: ServiceEndpoints | undefined }
  | { readonly type: "synced" };

interface WatchOptions extends NodeWatchOptions {
  readonly post: (event: WatchEvent) => void;
  /** Whether to cache what `backendsOf` returns. "all" includes headless Services. */
  readonly cachesBackends?: boolean | "all";
}

export class Watches {
  readonly #vips: Informer<VirtualIP>;
  readonly #nodes: NodeWatches;
  readonly #slices: Informer<SliceSummary>;
  /** The keys of the slices of each Service. Bounded by the number of slices. */
  readonly #slicesByService = new Map<string, Set<string>>();

  constructor(options: WatchOptions) {
    const { api, deps, post } = options;
    let unsyncedCount = 4;
    const onSynced = (): void => {
      unsyncedCount -= 1;
      if (unsyncedCount === 0) post({ type: "synced" });
    };
    const onChange = (name: string): void => post({ type: "virtual-ip", name, vip: this.#vips.get(name) });
    const path = apiPath(API_VERSION, "virtualips");
    this.#vips = createInformer(api, { path, parse: parseVirtualIP, onChange, onSynced }, deps);
    this.#nodes = new NodeWatches(options, onSynced);
    this.#slices = createSliceInformer(options, this.#slicesByService, onSynced);
  }

  /** Starts with the scope "own". */
  start(): void {
    for (const informer of this.#informers) informer.start();
  }

  /** Call it only after the event `synced`. It cancels an unfinished change of scope. */
  setScope(scope: WatchScope): void {
    this.#nodes.setScope(scope);
  }

  /** Whether a VirtualIP has the address, whichever protocol announces it. */
  hasVirtualIp(address: string): boolean {
    const ip = parseIp(address);
    return ip.ok && this.#vips.get(virtualIpName(ip.value)) !== undefined;
  }

  /** The slices of a Service, given as `namespace/name`. */
  backendsOf(service: string): readonly SliceBackends[] {
    return [...(this.#slicesByService.get(service) ?? [])]
      .sort()
      .flatMap((key) => this.#slices.get(key)?.backends ?? []);
  }

  /** The Services that have slices, whether or not they exist. */
  servicesWithSlices(): readonly string[] {
    return [...this.#slicesByService.keys()];
  }

  networkOf(node: string): NodeNetwork | undefined {
    return this.#nodes.networkOf(node);
  }

  relistSlices(): void {
    this.#slices.relistIfStale();
  }

  onHeartbeatEvent(event: HeartbeatEvent): void {
    recoverInformers(event, this.#informers);
  }

  /**
   * Call it when the Lease watch has stopped delivering events. Relists the Leases, or all resources if `all` is set.
   * Skips informers that are already listing.
   */
  relistIfStale(all: boolean): void {
    for (const informer of all ? this.#informers : [this.#nodes.leases]) informer.relistIfStale();
  }

  get #informers(): readonly Informer<unknown>[] {
    return [this.#vips, ...this.#nodes.informers, this.#slices];
  }
}

/** Ends any back-off when the API server responds again, and relists after etcd was restored from a backup. */
export function recoverInformers(event: HeartbeatEvent, informers: readonly Informer<unknown>[]): void {
  if (event.type === "api-responded" && event.restored) for (const informer of informers) informer.retryNow();
  if (event.type === "rollback") for (const informer of informers) informer.relist();
}

function createSliceInformer(
  options: WatchOptions,
  slicesByService: Map<string, Set<string>>,
  onSynced: () => void,
): Informer<SliceSummary> {
  const { post } = options;
  /** The Service that each slice last belonged to. Bounded by the number of slices. */
  const serviceBySlice = new Map<string, string>();
  const postEndpoints = (service: string): void => {
    const keys = [...(slicesByService.get(service) ?? [])].sort();
    const summaries = keys.map((key) => slices.get(key)).filter((summary) => summary !== undefined);
    post({ type: "endpoints", service, endpoints: summaries.length === 0 ? undefined : mergeServiceSlices(summaries) });
  };
  // A headless Service cannot have the type LoadBalancer.
  const withoutHeadless = options.cachesBackends === "all" ? "" : ",!service.kubernetes.io/headless";
  const slices: Informer<SliceSummary> = createInformer(
    options.api,
    {
      path: apiPath("discovery.k8s.io/v1", "endpointslices"),
      query: { labelSelector: SERVICE_NAME_LABEL + withoutHeadless },
      parse: (raw) => {
        const slice = parseEndpointSlice(raw);
        const summary = slice && summariseSlice(slice);
        return summary && options.cachesBackends ? { ...summary, backends: parseSliceBackends(raw) } : summary;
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
