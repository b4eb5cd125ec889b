/** Reads the configuration of another load balancer (a "product") from files, standard input or the cluster. */
import { createReadStream } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { KubeApi } from "../../lib/kube/api.ts";
import { isForbidden } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { asText, fields, type JsonObject, parseMeta } from "../../lib/model/decode.ts";
import { SERVICE_CIDR_API } from "../../lib/model/service.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Product } from "../import/import.ts";
import { findSpeakerContainer, type Source, type SourceList } from "../import/input/find.ts";
import { MAX_INPUT_BYTES, TOO_LARGE } from "../import/input/limits.ts";
import { metallbMatchers } from "../import/products/metallb.ts";
import { listItems } from "./cluster.ts";
import { withProgress } from "./progress.ts";

interface Resource {
  readonly apiVersion: string;
  readonly kind: string;
  /** Undefined for all namespaces. */
  readonly namespace?: string;
  /** The import works without it, so a missing permission is only a warning. */
  readonly isOptional?: boolean;
  /** Read only if the cluster does not serve `apiVersion`, because it lacks fields. */
  readonly olderVersion?: string;
}

const resources = (apiVersion: string, ...kinds: readonly string[]): readonly Resource[] =>
  kinds.map((kind) => ({ apiVersion, kind }));

/** Each product's configuration, in the versions that are in use. Those that the cluster does not serve are skipped. */
const CONFIG_RESOURCES: Readonly<Record<Product, readonly Resource[]>> = {
  metallb: resources("metallb.io/v1beta1", "IPAddressPool", "L2Advertisement", "BGPAdvertisement", "AddressPool"),
  openelb: resources("network.kubesphere.io/v1alpha2", "Eip"),
  purelb: ["purelb.io/v2", "purelb.io/v1"].flatMap((version) => resources(version, "ServiceGroup", "LBNodeAgent")),
  "kube-vip": [
    { apiVersion: "v1", kind: "ConfigMap", namespace: "kube-system" },
    { apiVersion: "apps/v1", kind: "DaemonSet", namespace: "kube-system" },
  ],
  cilium: [
    ...resources("cilium.io/v2", "CiliumLoadBalancerIPPool", "CiliumBGPClusterConfig"),
    ...resources(
      "cilium.io/v2alpha1",
      "CiliumLoadBalancerIPPool",
      "CiliumL2AnnouncementPolicy",
      "CiliumBGPClusterConfig",
      "CiliumBGPPeeringPolicy",
    ),
  ],
};

/** Optional, because a layer 2 import does not need them. */
const BGP_RESOURCES: Readonly<Partial<Record<Product, readonly Resource[]>>> = {
  metallb: [
    { apiVersion: "metallb.io/v1beta2", kind: "BGPPeer", olderVersion: "metallb.io/v1beta1" },
    ...resources("metallb.io/v1beta1", "BFDProfile", "Community"),
    ...resources("frrk8s.metallb.io/v1beta1", "FRRConfiguration"),
  ],
  openelb: resources("network.kubesphere.io/v1alpha2", "BgpConf", "BgpPeer"),
};

const CILIUM_SETTINGS: Resource = { apiVersion: "v1", kind: "ConfigMap", isOptional: true };

/** What every import is checked against. */
const CONTEXT_RESOURCES: readonly Resource[] = [
  { apiVersion: "v1", kind: "Service" },
  { apiVersion: "v1", kind: "Node", isOptional: true },
  { apiVersion: "apps/v1", kind: "DaemonSet", isOptional: true },
  { apiVersion: SERVICE_CIDR_API, kind: "ServiceCIDR", isOptional: true },
];

export const PRODUCTS = Object.keys(CONFIG_RESOURCES) as readonly Product[];

/** The files that kubectl reads from a directory. */
const MANIFEST_NAME = /\.(ya?ml|json)$/;
const CHUNK_BYTES = 1024 * 1024;

/**
 * Reads files, the manifests in directories, and standard input for `-`. Throws "bad-flag" if one cannot be read, and
 * as soon as they exceed MAX_INPUT_BYTES together.
 */
export async function readFiles(paths: readonly string[], isRecursive = false): Promise<readonly Source[]> {
  const sources: Source[] = [];
  let totalBytes = 0;
  const readFile = async (path: string, isFromDirectory: boolean): Promise<void> => {
    const name = path === "-" ? "standard input" : path;
    const chunks: Buffer[] = [];
    await namingPath(name, async () => {
      for await (const chunk of path === "-" ? process.stdin : createReadStream(path, { highWaterMark: CHUNK_BYTES })) {
        totalBytes += chunk.length;
        if (totalBytes > MAX_INPUT_BYTES) throw new BerthError("bad-flag", TOO_LARGE);
        chunks.push(chunk);
      }
    });
    sources.push({ name, content: Buffer.concat(chunks), isFromDirectory });
  };
  // Like kubectl, this does not follow symbolic links to subdirectories, so the recursion ends.
  const readDirectory = async (directory: string): Promise<void> => {
    const entries = await namingPath(directory, () => readdir(directory, { withFileTypes: true }));
    for (const entry of entries.toSorted((left, right) => (left.name < right.name ? -1 : 1))) {
      const path = join(directory, entry.name);
      if (!entry.isDirectory()) {
        if (MANIFEST_NAME.test(entry.name)) await readFile(path, true);
      } else if (isRecursive) await readDirectory(path);
      else if (!entry.name.startsWith("."))
        sources.push({ name: path, warning: "Skipped. To read subdirectories, add -R" });
    }
  };
  for (const path of paths) {
    const isDirectory = path !== "-" && (await namingPath(path, () => stat(path))).isDirectory();
    await (isDirectory ? readDirectory(path) : readFile(path, false));
  }
  if (sources.some((source) => "content" in source)) return sources;
  const remedy = isRecursive ? "" : ". To read subdirectories, add -R";
  throw new BerthError("bad-flag", `no .yaml, .yml or .json files in ${paths.join(", ")}${remedy}`);
}

async function namingPath<T>(name: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (thrown) {
    throw new BerthError("bad-flag", `cannot read ${name}: ${BerthError.from(thrown).message}`, { cause: thrown });
  }
}

/** Throws "not-found" if the cluster has no configuration for the product. */
export async function readProductConfig(api: KubeApi, product: Product): Promise<readonly Source[]> {
  const listAll = (all: readonly Resource[]) => Promise.all(all.map((resource) => listResource(api, resource)));
  const bgp = (BGP_RESOURCES[product] ?? []).map((resource) => ({ ...resource, isOptional: true }));
  const [config, context] = await withProgress(
    "reading the cluster",
    Promise.all([listAll(CONFIG_RESOURCES[product]), listAll([...bgp, ...CONTEXT_RESOURCES])]),
  );
  if (product === "metallb" && !config.some(hasObjects)) config.push(...(await listMetallbConfigMaps(api, context)));
  if (product === "cilium")
    context.push(await listResource(api, CILIUM_SETTINGS, { fieldSelector: "metadata.name=cilium-config" }));
  if (config.some(hasObjects)) return [...config, ...context];
  const skipped = config.flatMap((source) => ("warning" in source ? `. ${source.name}: ${source.warning}` : []));
  const remedy = "Use --context to select another cluster, or pass the files it was installed from";
  throw new BerthError("not-found", `no ${product} configuration found in this cluster. ${remedy}${skipped.join("")}`);
}

/** MetalLB 0.12 and earlier reads the key `config` of a ConfigMap in its own namespace, which Helm lets users choose. */
async function listMetallbConfigMaps(api: KubeApi, context: readonly Source[]): Promise<readonly Source[]> {
  const speakers = context
    .flatMap((source) => (hasObjects(source) ? source.objects : []))
    .filter((raw) => findSpeakerContainer(raw, metallbMatchers) !== undefined);
  const namespaces = new Set(speakers.flatMap((raw) => parseMeta(raw)?.namespace ?? []));
  const lists = (namespaces.size > 0 ? [...namespaces] : ["metallb-system"]).map((namespace) =>
    listResource(api, { apiVersion: "v1", kind: "ConfigMap", namespace, isOptional: true }),
  );
  const isConfig = ({ data }: JsonObject) => metallbMatchers.textPattern.test(asText(fields(data)["config"]) ?? "");
  return (await Promise.all(lists)).map((list) =>
    hasObjects(list) ? { ...list, objects: list.objects.filter(isConfig) } : list,
  );
}

function hasObjects(source: Source): source is SourceList {
  return "objects" in source && source.objects.length > 0;
}

/** The API server leaves the kind out of list items, so it is added here. */
async function listResource(
  api: KubeApi,
  { apiVersion, kind, isOptional = false, olderVersion, ...scope }: Resource,
  query: Readonly<Record<string, string>> = {},
): Promise<Source> {
  const plural = `${kind.toLowerCase().replace(/y$/, "ie")}s`;
  const name = apiPath(apiVersion, plural, scope);
  try {
    return {
      name,
      objects: (await listItems(api, name, query)).map((item) => ({ ...fields(item), apiVersion, kind })),
    };
  } catch (thrown) {
    if (BerthError.from(thrown).code === "not-found")
      return olderVersion === undefined
        ? { name, objects: [] }
        : listResource(api, { ...scope, apiVersion: olderVersion, kind, isOptional }, query);
    if (!isOptional || !isForbidden(thrown)) throw thrown;
    return { name, warning: `Not checked, because you do not have permission to list ${plural}` };
  }
}
