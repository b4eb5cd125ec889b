/** Reads the cluster, and lets the controller's own books say what they make of it. */

import { LEADER_LEASE, readLease } from "../../controller/leader/leader-loop.ts";
import { worldOf } from "../../controller/shell/cluster-state.ts";
import type { Cache } from "../../controller/shell/watches.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { isForbidden, isMissingOrForbidden } from "../../lib/kube/errors.ts";
import { apiPath, objectKey } from "../../lib/kube/path.ts";
import { fields, items, type Json, parseMeta } from "../../lib/model/decode.ts";
import { parseEndpointSlice, SERVICE_NAME_LABEL } from "../../lib/model/endpoint-slice.ts";
import { parseIPPool } from "../../lib/model/ip-pool.ts";
import { API_VERSION, type ObjectMeta } from "../../lib/model/meta.ts";
import { parseNamespace } from "../../lib/model/namespace.ts";
import { parseNode, parseNodeAddresses } from "../../lib/model/node.ts";
import { parseService, type Service } from "../../lib/model/service.ts";
import { parseServiceCidr, SERVICE_CIDR_API, type ServiceCidr } from "../../lib/model/service-cidr.ts";
import { LEASE_SELECTOR, parseNetworksText, parseSpeakerLease } from "../../lib/model/speaker-lease.ts";
import { parseVirtualIP } from "../../lib/model/virtual-ip.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { type SliceFacts, sliceFacts } from "../../speaker/candidates/endpoints.ts";
import type { Snapshot } from "../snapshot.ts";
import { during } from "./progress.ts";

/** Thousands of objects come in one answer. */
const LIST_TIMEOUT_MS = 30_000;

/** Throws "not-found" where Berth is not installed, unless `isOptional`: then there are no pools. */
export async function readCluster(api: KubeApi, isOptional = false): Promise<Snapshot> {
  const list = (apiVersion: string, resource: string) =>
    listOf(api, apiVersion, resource).catch((thrown: unknown) => {
      if (isOptional && thrown instanceof BerthError && thrown.code === "not-found") return [];
      throw thrown;
    });
  const lists = Promise.all([
    list(API_VERSION, "ippools"),
    list(API_VERSION, "virtualips"),
    list("v1", "services"),
    list("v1", "nodes"),
    list("v1", "namespaces"),
    leasesOf(api),
    serviceCidrsOf(api),
  ]);
  const [pools, vips, services, nodes, namespaces, leases, serviceCidrs] = await during("reading the cluster", lists);
  const parsed = {
    pools: pools.flatMap((raw) => parseIPPool(raw) ?? []),
    vips: vips.flatMap((raw) => parseVirtualIP(raw) ?? []),
    services: services.flatMap((raw) => parseService(raw) ?? []),
  };
  const byMeta = <T extends { readonly meta: ObjectMeta }>(all: readonly T[]) =>
    cacheOf(all, ({ meta }) => objectKey(meta.namespace, meta.name));
  const networks = leases.flatMap((raw) => parseNetworksText(raw) ?? []);
  const world = worldOf({
    services: byMeta(parsed.services),
    vips: byMeta(parsed.vips),
    pools: byMeta(parsed.pools),
    namespaces: cacheOf(
      namespaces.flatMap((raw) => parseNamespace(raw) ?? []),
      ({ name }) => name,
    ),
    nodes: cacheOf(
      nodes.flatMap((raw) => parseNodeAddresses(raw) ?? []),
      ({ name }) => name,
    ),
    leases: cacheOf(networks, ({ node }) => node),
    serviceCidrs: cacheOf(serviceCidrs, ({ name }) => name),
    clock: systemClock,
  });
  return {
    ...parsed,
    nodes: nodes.flatMap((raw) => parseNode(raw) ?? []),
    speakers: leases.flatMap((raw) => parseSpeakerLease(raw) ?? []),
    slices: [],
    controller: leases.filter((raw) => parseMeta(raw)?.name === LEADER_LEASE).map(readLease)[0],
    world,
    wallMs: systemClock.wallMs(),
  };
}

/** The endpoints of these Services. */
export async function readSlices(api: KubeApi, services: readonly Service[]): Promise<readonly SliceFacts[]> {
  const lists = services.map(({ meta }) => {
    const path = apiPath("discovery.k8s.io/v1", "endpointslices", { namespace: meta.namespace });
    return itemsOf(api, path, { labelSelector: `${SERVICE_NAME_LABEL}=${meta.name}` });
  });
  const all = await Promise.all(lists);
  return all.flat().flatMap((raw) => {
    const slice = parseEndpointSlice(raw);
    return slice === undefined ? [] : [sliceFacts(slice)];
  });
}

async function listOf(api: KubeApi, apiVersion: string, resource: string): Promise<readonly Json[]> {
  try {
    return await itemsOf(api, apiPath(apiVersion, resource));
  } catch (thrown) {
    if (apiVersion !== API_VERSION || BerthError.from(thrown).code !== "not-found") throw thrown;
    throw new BerthError(
      "not-found",
      "Berth is not installed in this cluster. To install it, run: kubectl apply -f deploy/berth.yaml",
      {
        cause: thrown,
      },
    );
  }
}

async function serviceCidrsOf(api: KubeApi): Promise<readonly ServiceCidr[]> {
  try {
    return (await listOf(api, SERVICE_CIDR_API, "servicecidrs")).flatMap((raw) => parseServiceCidr(raw) ?? []);
  } catch (thrown) {
    if (isMissingOrForbidden(thrown)) return [];
    throw thrown;
  }
}

/** Wherever Berth lives; who may not look everywhere, as its own controller, looks where it lives by its manifest. */
async function leasesOf(api: KubeApi): Promise<readonly Json[]> {
  const read = (at: { readonly namespace?: string }) =>
    itemsOf(api, apiPath("coordination.k8s.io/v1", "leases", at), { labelSelector: LEASE_SELECTOR });
  try {
    return await read({});
  } catch (thrown) {
    if (!isForbidden(thrown)) throw thrown;
    return read({ namespace: process.env["POD_NAMESPACE"] || "berth-system" });
  }
}

export async function itemsOf(
  api: KubeApi,
  path: string,
  query: Readonly<Record<string, string>> = {},
): Promise<readonly Json[]> {
  return items(fields(await api.get(path, { query, timeoutMs: LIST_TIMEOUT_MS }))["items"]);
}

function cacheOf<T>(all: readonly T[], keyOf: (one: T) => string): Cache<T> {
  const byKey = new Map(all.map((one) => [keyOf(one), one]));
  return { get: (key) => byKey.get(key), list: () => all };
}
