/** Creates the informers for all resources that the controller watches. */
import type { Informer, InformerOptions, KubeApi } from "../lib/kube/api.ts";
import { createInformer, type InformerDeps } from "../lib/kube/informer.ts";
import { apiPath } from "../lib/kube/path.ts";
import type { Json } from "../lib/model/decode.ts";
import { type IPPool, parseIPPool } from "../lib/model/ip-pool.ts";
import { API_VERSION } from "../lib/model/meta.ts";
import { type Namespace, parseNamespace } from "../lib/model/namespace.ts";
import { type Node, type NodeAddressList, parseNode, parseNodeAddresses } from "../lib/model/node.ts";
import type { Service } from "../lib/model/service.ts";
import { parseServiceCidr, SERVICE_CIDR_API, type ServiceCidr } from "../lib/model/service.ts";
import { parseSpeakerLease, SPEAKER_LEASE_SELECTOR, type SpeakerLease } from "../lib/model/speaker-lease.ts";
import { parseVirtualIP, type VirtualIP } from "../lib/model/virtual-ip.ts";
import { type PeerWithStatus, parsePeerWithStatus } from "./bgp/peer-status.ts";
import { parseServiceWithRelevantAnnotations } from "./ipam/rules/relevant-annotations.ts";
import { type LeaseSummary, parseLeaseSummary } from "./leases/summary.ts";

/** The few fields that the controller needs, plus the full object if the web UI is enabled. */
export type WithFullObject<Summary, Full> = Summary & { readonly full?: Full | undefined };

export interface WatchHandlers {
  onService(key: string): void;
  /** A VirtualIP, the custom resource for one allocated address, was added, changed or deleted. */
  onVip(name: string): void;
  onPool(name: string): void;
  onNamespace(name: string): void;
  onNode(name: string): void;
  onLease(key: string): void;
  onServiceCidr(): void;
  onBgpPeer(name: string): void;
  /** Called once, when all caches have synced. */
  onSynced(): void;
}

export interface Watches {
  readonly services: Informer<Service>;
  readonly vips: Informer<VirtualIP>;
  readonly pools: Informer<IPPool>;
  readonly namespaces: Informer<Namespace>;
  readonly nodes: Informer<WithFullObject<NodeAddressList, Node>>;
  /**
   * The Leases of the speakers, Berth's agents on the nodes. `LeaseSummary` holds the unparsed annotations in which
   * a speaker describes its node's networks and BGP sessions.
   */
  readonly leases: Informer<WithFullObject<LeaseSummary, SpeakerLease>>;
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
  // Starts at the number of informers created below.
  let unsyncedCount = 8;
  const onSynced = (): void => {
    unsyncedCount -= 1;
    if (unsyncedCount === 0) handlers.onSynced();
  };
  function informer<T>(
    path: string,
    parse: (raw: Json) => T | undefined,
    onChange: (key: string) => void,
    options: Pick<InformerOptions<T>, "query" | "isOptional"> = {},
  ): Informer<T> {
    return createInformer<T>(api, { ...options, path, parse, onChange, onSynced }, deps);
  }
  const services = informer(apiPath("v1", "services"), parseServiceWithRelevantAnnotations, (key) =>
    handlers.onService(key),
  );
  const vips = informer(apiPath(API_VERSION, "virtualips"), parseVirtualIP, (key) => handlers.onVip(key));
  const pools = informer(apiPath(API_VERSION, "ippools"), parseIPPool, (key) => handlers.onPool(key));
  const namespaces = informer(apiPath("v1", "namespaces"), parseNamespace, (key) => handlers.onNamespace(key));
  const readNode = keepFullObjects ? withFullObject(parseNodeAddresses, parseNode) : parseNodeAddresses;
  const nodes = informer(apiPath("v1", "nodes"), readNode, (key) => handlers.onNode(key));
  const leasePath = apiPath("coordination.k8s.io/v1", "leases", { namespace });
  const onLease = (key: string) => handlers.onLease(key);
  const readLease = keepFullObjects ? withFullObject(parseLeaseSummary, parseSpeakerLease) : parseLeaseSummary;
  const leases = informer(leasePath, readLease, onLease, { query: { labelSelector: SPEAKER_LEASE_SELECTOR } });
  const cidrPath = apiPath(SERVICE_CIDR_API, "servicecidrs");
  const serviceCidrs = informer(cidrPath, parseServiceCidr, () => handlers.onServiceCidr(), { isOptional: true });
  // Optional, because a manifest from before BGP mode has neither the CRD nor the permission.
  const peerPath = apiPath(API_VERSION, "bgppeers");
  const bgpPeers = informer(peerPath, parsePeerWithStatus, (key) => handlers.onBgpPeer(key), { isOptional: true });
  const byResource = {
    services,
    virtualips: vips,
    ippools: pools,
    namespaces,
    nodes,
    leases,
    servicecidrs: serviceCidrs,
    bgppeers: bgpPeers,
  };
  const all: readonly Pick<Informer<unknown>, "start" | "stop" | "relist" | "retryNow">[] = Object.values(byResource);
  return {
    services,
    vips,
    pools,
    namespaces,
    nodes,
    leases,
    serviceCidrs,
    bgpPeers,
    missing: () => Object.entries(byResource).flatMap(([resource, watch]) => (watch.synced ? [] : [resource])),
    start: () => all.forEach((watch) => void watch.start()),
    stop: () => all.forEach((watch) => void watch.stop()),
    relist: () => all.forEach((watch) => void watch.relist()),
    retryNow: () => all.forEach((watch) => void watch.retryNow()),
  };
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
