/** Reads the configuration of another load balancer (a "product") from files, standard input or the cluster. */
import { createReadStream } from "node:fs";
import { readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname, isAbsolute, join, resolve, sep } from "node:path";
import type { KubeApi } from "../../lib/kube/api.ts";
import { isForbidden } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { asText, fields, type JsonObject, parseMeta } from "../../lib/model/decode.ts";
import { SERVICE_CIDR_API } from "../../lib/model/service.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { listItems } from "../cluster/read.ts";
import { withProgress } from "../output/progress.ts";
import type { Product } from "./import.ts";
import { findSpeakerContainer } from "./input/find.ts";
import { KUSTOMIZATION_NAME, MANIFEST_NAME, parseKustomization, readChangeFile } from "./input/kustomize.ts";
import { MAX_INPUT_BYTES, TOO_LARGE } from "./input/limits.ts";
import type { Source, SourceFile, SourceKustomization, SourceList } from "./input/sources.ts";
import { metallbMatchers } from "./products/metallb.ts";

interface Resource {
  readonly apiVersion: string;
  readonly kind: string;
  /** Undefined for all namespaces. */
  readonly namespace?: string;
  /** The import works without it, so a missing permission is only a warning. */
  readonly isOptional?: boolean;
  /** Read only if the cluster does not serve `apiVersion`. */
  readonly olderVersion?: string;
}

const resources = (apiVersion: string, ...kinds: readonly string[]): readonly Resource[] =>
  kinds.map((kind) => ({ apiVersion, kind }));
const withOlderVersion = (olderVersion: string, all: readonly Resource[]): readonly Resource[] =>
  all.map((resource) => ({ ...resource, olderVersion }));

/** Each product's configuration, in the versions that are in use. Those that the cluster does not serve are skipped. */
const CONFIG_RESOURCES: Readonly<Record<Product, readonly Resource[]>> = {
  metallb: resources("metallb.io/v1beta1", "IPAddressPool", "L2Advertisement", "BGPAdvertisement", "AddressPool"),
  openelb: resources("network.kubesphere.io/v1alpha2", "Eip"),
  purelb: withOlderVersion("purelb.io/v1", resources("purelb.io/v2", "ServiceGroup", "LBNodeAgent")),
  "kube-vip": [
    { apiVersion: "v1", kind: "ConfigMap", namespace: "kube-system" },
    { apiVersion: "apps/v1", kind: "DaemonSet", namespace: "kube-system" },
  ],
  cilium: [
    ...resources("cilium.io/v2", "CiliumLoadBalancerIPPool"),
    ...resources("cilium.io/v2alpha1", "CiliumLoadBalancerIPPool", "CiliumL2AnnouncementPolicy"),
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
  cilium: [
    ...withOlderVersion(
      "cilium.io/v2alpha1",
      resources("cilium.io/v2", "CiliumBGPClusterConfig", "CiliumBGPPeerConfig", "CiliumBGPAdvertisement"),
    ),
    ...resources("cilium.io/v2alpha1", "CiliumBGPPeeringPolicy"),
  ],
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

const CHUNK_BYTES = 1024 * 1024;
const NOT_LOCAL =
  "is not a local file or a Kustomize directory, and was not read. If it has pools, peers or Services, import the output of `kubectl kustomize`";

/** A file or a skipped subdirectory. `key` is its real path, which identifies it. */
interface Entry {
  readonly path: string;
  readonly key: string;
  readonly origin: "argument" | "directory" | "skipped";
}

interface Reader {
  totalBytes: number;
  /** What Kustomizations have loaded, by real path. Undefined while it is loading. */
  readonly loaded: Map<string, Source | undefined>;
  /** The real paths of the files that Kustomizations name. */
  readonly listed: Set<string>;
}

/**
 * Reads files, the manifests in directories, the local files that Kustomizations list, and standard input for `-`.
 * Throws "bad-flag" if one cannot be read, and as soon as they exceed MAX_INPUT_BYTES together.
 */
export async function readFiles(paths: readonly string[], isRecursive = false): Promise<readonly Source[]> {
  const entries = await listEntries(paths, isRecursive);
  if (entries.every(({ origin }) => origin === "skipped")) {
    const remedy = isRecursive ? "" : ". To read subdirectories, add -R";
    throw new BerthError("bad-flag", `no .yaml, .yml or .json files in ${paths.join(", ")}${remedy}`);
  }
  const reader: Reader = { totalBytes: 0, loaded: new Map(), listed: new Set() };
  const kustomizations = new Map<string, string>();
  for (const { path, key, origin } of entries) {
    if (origin === "skipped" || !KUSTOMIZATION_NAME.test(basename(path))) continue;
    if ("resources" in (await loadOnce(reader, path, key))) kustomizations.set(dirname(resolve(path)), path);
  }
  const sources: Source[] = [];
  for (const { path, key, origin } of entries) {
    if (origin === "skipped") {
      if (!reader.listed.values().some((listed) => listed.startsWith(key + sep)))
        sources.push({ name: path, warning: "Skipped. To read subdirectories, add -R" });
    } else if (!reader.listed.has(key)) {
      const unlistedIn = path === "-" ? undefined : findAbove(kustomizations, resolve(path));
      sources.push(
        reader.loaded.get(key) ?? {
          ...(await readFile(reader, path)),
          isFromDirectory: origin === "directory",
          unlistedIn,
        },
      );
    }
  }
  return sources;
}

/** Returns each entry once. A file that is both named and in a named directory counts as named. */
async function listEntries(paths: readonly string[], isRecursive: boolean): Promise<readonly Entry[]> {
  const entries = new Map<string, Entry>();
  const add = async (path: string, origin: Entry["origin"]): Promise<void> => {
    // A pipe has no real path, and reading reports any other failure.
    const key = path === "-" ? path : await realpath(path).catch(() => path);
    if (origin === "argument" || !entries.has(key)) entries.set(key, { path, key, origin });
  };
  // Like kubectl, this does not follow symbolic links to subdirectories, so the recursion ends.
  const addDirectory = async (directory: string): Promise<void> => {
    const children = await namingPath(directory, () => readdir(directory, { withFileTypes: true }));
    for (const child of children.toSorted((left, right) => (left.name < right.name ? -1 : 1))) {
      const path = join(directory, child.name);
      if (!child.isDirectory()) {
        if (MANIFEST_NAME.test(child.name) || KUSTOMIZATION_NAME.test(child.name)) await add(path, "directory");
      } else if (isRecursive) await addDirectory(path);
      else if (!child.name.startsWith(".")) await add(path, "skipped");
    }
  };
  for (const path of paths) {
    const isDirectory = path !== "-" && (await namingPath(path, () => stat(path))).isDirectory();
    await (isDirectory ? addDirectory(path) : add(path, "argument"));
  }
  return [...entries.values()];
}

/** Returns the value for the nearest directory that contains `path`. */
function findAbove(byDirectory: ReadonlyMap<string, string>, path: string): string | undefined {
  const parent = dirname(path);
  return parent === path ? undefined : (byDirectory.get(parent) ?? findAbove(byDirectory, parent));
}

async function readFile(reader: Reader, path: string): Promise<SourceFile> {
  const name = path === "-" ? "standard input" : path;
  const chunks: Buffer[] = [];
  await namingPath(name, async () => {
    for await (const chunk of path === "-" ? process.stdin : createReadStream(path, { highWaterMark: CHUNK_BYTES })) {
      reader.totalBytes += chunk.length;
      if (reader.totalBytes > MAX_INPUT_BYTES) throw new BerthError("bad-flag", TOO_LARGE);
      chunks.push(chunk);
    }
  });
  const absolute = path === "-" ? undefined : resolve(path).replaceAll(sep, "/");
  return { name, path: absolute, content: Buffer.concat(chunks) };
}

/** Reads a file and, if it is a Kustomization, the files that it names. */
async function loadOnce(reader: Reader, path: string, key: string): Promise<Source> {
  const earlier = reader.loaded.get(key);
  if (earlier !== undefined) return earlier;
  if (reader.loaded.has(key))
    throw new BerthError("bad-flag", `${path} includes itself. Remove the cycle from its resources`);
  reader.loaded.set(key, undefined);
  const file = { ...(await readFile(reader, path)), isFromDirectory: true };
  const source = (KUSTOMIZATION_NAME.test(basename(path)) && (await loadKustomization(reader, file))) || file;
  reader.loaded.set(key, source);
  return source;
}

async function loadKustomization(
  reader: Reader,
  { name, path = name, content }: SourceFile,
): Promise<SourceKustomization | undefined> {
  const parsed = parseKustomization(content);
  if (parsed === undefined) return undefined;
  const directory = dirname(name);
  const load = async (reference: string): Promise<Source | undefined> => {
    const path = await findLocalFile(isAbsolute(reference) ? reference : join(directory, reference));
    if (path === undefined) return undefined;
    const key = await realpath(path);
    reader.listed.add(key);
    return loadOnce(reader, path, key);
  };
  const resources: Source[] = [];
  for (const reference of parsed.resources) {
    // A URL can contain a user name, a password or a token.
    const shown = reference.replace(/\/\/[^/]*@/, "//").replace(/\?.*/, "");
    resources.push((await load(reference)) ?? { name, warning: `${shown} ${NOT_LOCAL}` });
  }
  for (const reference of parsed.generatorFiles) resources.push(...[(await load(reference)) ?? []].flat());
  const inherited = resources.flatMap((source) => ("resources" in source && source.isComponent ? source.changes : []));
  const changes = [...parsed.changes, ...new Set(inherited)];
  for (const reference of parsed.components)
    if ((await load(reference)) === undefined) changes.push({ field: "components", text: "", value: [] });
  for (const { field, path } of parsed.changeFiles) {
    const file = await load(path);
    if (file !== undefined && "content" in file) changes.push(readChangeFile(field, file.content));
  }
  return { name, path, directory, isComponent: parsed.isComponent, resources, changes };
}

/** Returns the path of a regular file, or that of a directory's Kustomization. */
async function findLocalFile(path: string): Promise<string | undefined> {
  const stats = await stat(path).catch(() => undefined);
  if (!stats?.isDirectory()) return stats?.isFile() ? path : undefined;
  const name = (await namingPath(path, () => readdir(path))).sort().find((child) => KUSTOMIZATION_NAME.test(child));
  return name === undefined ? undefined : join(path, name);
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
