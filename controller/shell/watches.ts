/** The lists that the controller watches. */
import type { Informer, InformerOptions, KubeApi } from "../../lib/kube/api.ts";
import { createInformer, type InformerDeps } from "../../lib/kube/informer.ts";
import { apiPath } from "../../lib/kube/path.ts";
import type { Json } from "../../lib/model/decode.ts";
import { type IPPool, parseIPPool } from "../../lib/model/ip-pool.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { type Namespace, parseNamespace } from "../../lib/model/namespace.ts";
import { type Node, type NodeAddressList, parseNode, parseNodeAddresses } from "../../lib/model/node.ts";
import type { Service } from "../../lib/model/service.ts";
import { parseServiceCidr, SERVICE_CIDR_API, type ServiceCidr } from "../../lib/model/service-cidr.ts";
import {
  type NetworksText,
  parseNetworksText,
  parseSpeakerLease,
  SPEAKER_LEASE_SELECTOR,
  type SpeakerLease,
} from "../../lib/model/speaker-lease.ts";
import { parseVirtualIP, type VirtualIP } from "../../lib/model/virtual-ip.ts";
import { parseNarrowService } from "../rules/narrow-service.ts";

/** A cache as the controller needs it; an Informer is one. */
export interface Cache<T> {
  get(key: string): T | undefined;
  list(): readonly T[];
}

/** The little that the controller needs of an object, and the whole where a page shows it. */
export type Kept<Little, Whole> = Little & { readonly whole?: Whole | undefined };

export interface ListHandlers {
  onService(key: string): void;
  onVip(name: string): void;
  onPool(name: string): void;
  onNamespace(name: string): void;
  onNode(name: string): void;
  onLease(key: string): void;
  onServiceCidr(): void;
  /** All lists are complete; called once. */
  onSynced(): void;
}

export interface Watches {
  readonly services: Informer<Service>;
  readonly vips: Informer<VirtualIP>;
  readonly pools: Informer<IPPool>;
  readonly namespaces: Informer<Namespace>;
  readonly nodes: Informer<Kept<NodeAddressList, Node>>;
  readonly leases: Informer<Kept<NetworksText, SpeakerLease>>;
  readonly serviceCidrs: Informer<ServiceCidr>;
  /** The lists that have not arrived yet, by resource. */
  missing(): readonly string[];
  start(): void;
  stop(): void;
  /** Lists everything again: the API server's store went back. */
  relist(): void;
  /** The API answers again: pauses after failures end now. */
  retryNow(): void;
}

/** `namespace` is Berth's own, where the speakers' Leases are. `isShown`: a page shows what is watched. */
export function createWatches(
  api: KubeApi,
  namespace: string,
  handlers: ListHandlers,
  deps: InformerDeps,
  isShown = false,
): Watches {
  let open = 7;
  const onSynced = (): void => {
    open -= 1;
    if (open === 0) handlers.onSynced();
  };
  function informer<T>(
    path: string,
    parse: (raw: Json) => T | undefined,
    onChange: (key: string) => void,
    options: Pick<InformerOptions<T>, "query" | "isOptional"> = {},
  ): Informer<T> {
    return createInformer<T>(api, { ...options, path, parse, onChange, onSynced }, deps);
  }
  const services = informer(apiPath("v1", "services"), parseNarrowService, (key) => handlers.onService(key));
  const vips = informer(apiPath(API_VERSION, "virtualips"), parseVirtualIP, (key) => handlers.onVip(key));
  const pools = informer(apiPath(API_VERSION, "ippools"), parseIPPool, (key) => handlers.onPool(key));
  const namespaces = informer(apiPath("v1", "namespaces"), parseNamespace, (key) => handlers.onNamespace(key));
  const readNode = isShown ? withWhole(parseNodeAddresses, parseNode) : parseNodeAddresses;
  const nodes = informer(apiPath("v1", "nodes"), readNode, (key) => handlers.onNode(key));
  const leasePath = apiPath("coordination.k8s.io/v1", "leases", { namespace });
  const onLease = (key: string) => handlers.onLease(key);
  const readLease = isShown ? withWhole(parseNetworksText, parseSpeakerLease) : parseNetworksText;
  const leases = informer(leasePath, readLease, onLease, { query: { labelSelector: SPEAKER_LEASE_SELECTOR } });
  const cidrPath = apiPath(SERVICE_CIDR_API, "servicecidrs");
  const serviceCidrs = informer(cidrPath, parseServiceCidr, () => handlers.onServiceCidr(), { isOptional: true });
  const named = { services, virtualips: vips, ippools: pools, namespaces, nodes, leases, servicecidrs: serviceCidrs };
  const all: readonly Pick<Informer<unknown>, "start" | "stop" | "relist" | "retryNow">[] = Object.values(named);
  return {
    services,
    vips,
    pools,
    namespaces,
    nodes,
    leases,
    serviceCidrs,
    missing: () => Object.entries(named).flatMap(([resource, one]) => (one.synced ? [] : [resource])),
    start: () => all.forEach((one) => void one.start()),
    stop: () => all.forEach((one) => void one.stop()),
    relist: () => all.forEach((one) => void one.relist()),
    retryNow: () => all.forEach((one) => void one.retryNow()),
  };
}

function withWhole<Little extends object, Whole>(
  parseLittle: (raw: Json) => Little | undefined,
  parseWhole: (raw: Json) => Whole | undefined,
): (raw: Json) => Kept<Little, Whole> | undefined {
  return (raw) => {
    const little = parseLittle(raw);
    return little && { ...little, whole: parseWhole(raw) };
  };
}
