/** Creates the informers for all resources that the controller watches. */

import type { Informer, InformerOptions, KubeApi } from "../lib/kube/api.ts";
import { createInformer, type InformerDeps } from "../lib/kube/informer.ts";
import { apiPath } from "../lib/kube/path.ts";
import { type PeerWithStatus, parsePeerWithStatus } from "../lib/model/bgp/peer.ts";
import type { Json } from "../lib/model/decode.ts";
import { type IPPool, parseIPPool } from "../lib/model/ip-pool.ts";
import { API_VERSION } from "../lib/model/meta.ts";
import { type Namespace, parseNamespace } from "../lib/model/namespace.ts";
import { type Node, type NodeAddressList, parseNode, parseNodeAddresses } from "../lib/model/node.ts";
import { parseServiceCidr, SERVICE_CIDR_API, type Service, type ServiceCidr } from "../lib/model/service.ts";
import {
  nodeOfLeaseKey,
  parseSpeakerLease,
  SPEAKER_LEASE_SELECTOR,
  type SpeakerLease,
} from "../lib/model/speaker-lease.ts";
import { parseVirtualIP, type VirtualIP } from "../lib/model/virtual-ip.ts";
import { parseServiceWithRelevantAnnotations } from "./ipam/rules/relevant-annotations.ts";
import { RestartableInformer } from "./leases/restartable-informer.ts";
import { type LeaseSummary, parseLeaseSummary } from "./leases/summary.ts";
import { LeaseTracker } from "./leases/tracker.ts";

/** The few fields that the controller needs, plus the full object if the web UI is enabled. */
type WithFullObject<Summary, Full> = Summary & { readonly full?: Full | undefined };

/** An object was added, changed or deleted. The cache already has its new state. */
export interface WatchEvent {
  readonly resource:
    | "services"
    | "virtualips"
    | "ippools"
    | "namespaces"
    | "nodes"
    | "leases"
    | "servicecidrs"
    | "bgppeers";
  /** The object's name, or `namespace/name`. */
  readonly key: string;
  /** For a Lease: whether its speaker has renewed it. */
  readonly isRenewal?: boolean;
}

export interface WatchHandlers {
  onWatchEvent(event: WatchEvent): void;
  /** Called when all caches have synced, and again when the speakers' Leases have synced after a restart. */
  onSynced(): void;
}

export interface Watches {
  readonly services: Informer<Service>;
  readonly vips: Informer<VirtualIP>;
  readonly pools: Informer<IPPool>;
  readonly namespaces: Informer<Namespace>;
  readonly nodes: Informer<WithFullObject<NodeAddressList, Node>>;
  /** The speakers' Leases. This informer may be stopped and started on its own, and is empty while stopped. */
  readonly leases: Informer<WithFullObject<LeaseSummary, SpeakerLease>>;
  /** When each of those Leases was last renewed. */
  readonly renewals: LeaseTracker;
  readonly serviceCidrs: Informer<ServiceCidr>;
  readonly bgpPeers: Informer<PeerWithStatus>;
  /** The resources whose first list has not arrived yet. */
  missing(): readonly string[];
  start(): void;
  stop(): void;
  /** Lists everything again. Used after etcd was restored from a backup. */
  relist(): void;
  /** Ends any back-off, because the API server is responding again. */
  retryNow(): void;
}

/** `namespace` is Berth's own, which holds the speakers' Leases. The web UI needs `keepFullObjects`. */
export function createWatches(
  api: KubeApi,
  namespace: string,
  handlers: WatchHandlers,
  deps: InformerDeps,
  keepFullObjects = false,
): Watches {
  /** In the order of creation. */
  const informers = new Map<WatchEvent["resource"], Informer<unknown>>();
  const renewals = new LeaseTracker();
  const onSynced = (): void => {
    if (watches.missing().length === 0) handlers.onSynced();
  };
  function watch<T>(
    apiVersion: string,
    resource: WatchEvent["resource"],
    parse: (raw: Json) => T | undefined,
    options: Partial<InformerOptions<T>> = {},
  ): Informer<T> {
    const onChange = (key: string) => handlers.onWatchEvent({ resource, key });
    const defaults = { path: apiPath(apiVersion, resource), parse, onChange, onSynced };
    const informer = createInformer<T>(api, { ...defaults, ...options }, deps);
    informers.set(resource, informer);
    return informer;
  }
  const onLease = (key: string): void => {
    const node = nodeOfLeaseKey(key);
    const isRenewal = node !== undefined && renewals.observe(node, watches.leases.get(key), deps.clock.monotonicMs());
    handlers.onWatchEvent({ resource: "leases", key, isRenewal });
  };
  const readNode = keepFullObjects ? withFullObject(parseNodeAddresses, parseNode) : parseNodeAddresses;
  const leaseOptions = {
    path: apiPath("coordination.k8s.io/v1", "leases", { namespace }),
    query: { labelSelector: SPEAKER_LEASE_SELECTOR },
    parse: keepFullObjects ? withFullObject(parseLeaseSummary, parseSpeakerLease) : parseLeaseSummary,
    onChange: onLease,
    onSynced,
  };
  const leases = new RestartableInformer(() => {
    renewals.clear();
    return createInformer(api, leaseOptions, deps);
  });
  informers.set("leases", leases);
  const watches: Watches = {
    services: watch("v1", "services", parseServiceWithRelevantAnnotations),
    vips: watch(API_VERSION, "virtualips", parseVirtualIP),
    pools: watch(API_VERSION, "ippools", parseIPPool),
    namespaces: watch("v1", "namespaces", parseNamespace),
    nodes: watch("v1", "nodes", readNode),
    leases,
    renewals,
    serviceCidrs: watch(SERVICE_CIDR_API, "servicecidrs", parseServiceCidr, { isOptional: true }),
    // Optional, because a manifest from before BGP mode has neither the CRD nor the permission.
    bgpPeers: watch(API_VERSION, "bgppeers", parsePeerWithStatus, { isOptional: true }),
    missing: () => [...informers].flatMap(([resource, { synced }]) => (synced ? [] : [resource])),
    start: () => informers.forEach((informer) => void informer.start()),
    stop: () => informers.forEach((informer) => void informer.stop()),
    relist: () => informers.forEach((informer) => void informer.relist()),
    retryNow: () => informers.forEach((informer) => void informer.retryNow()),
  };
  return watches;
}

function withFullObject<Summary extends object, Full>(
  parseSummary: (raw: Json) => Summary | undefined,
  parseFull: (raw: Json) => Full | undefined,
): (raw: Json) => WithFullObject<Summary, Full> | undefined {
  return (raw) => {
    const summary = parseSummary(raw);
    return summary && { ...summary, full: parseFull(raw) };
  };
}
