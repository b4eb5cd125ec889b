/**
 * Imports from MetalLB: IPAddressPools with their advertisements, the older AddressPools, and the original ConfigMap
 * format. "Settings" are the content of that ConfigMap, or Helm values.
 */

import type { BgpRules } from "../../../lib/model/bgp/rules.ts";
import { asInteger, fields, type Json } from "../../../lib/model/decode.ts";
import type { L2Rules } from "../../../lib/model/selector.ts";
import type { PeerDraft } from "../bgp/peer-fields.ts";
import { FieldReader, objectReader, settingsReader } from "../input/field-reader.ts";
import { readString, readStrings } from "../input/fields.ts";
import {
  type FoundConfig,
  type FoundObject,
  findSpeakerContainer,
  noteUnknownKinds,
  type ProductMatchers,
} from "../input/find.ts";
import { addNote, formatShortList, type Report } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { mergeAdvertisements } from "../pools/advertisements.ts";
import { speakersOrHelmValues } from "../pools/placement.ts";
import { type PoolDraft, readPoolSpec, readValidItems, shiftPrioritiesAboveZero } from "../pools/pools.ts";
import { formatSelector, mergeSelectors, readSelectors } from "../pools/selectors.ts";
import {
  type CommunityAliases,
  readBgpRules,
  readCommunityAliases,
  readPeers,
  spellForConfigMap,
} from "./metallb-bgp.ts";
import { type L2Advertisement, type PoolMatcher, readAdvertisement, readPoolMatcher } from "./metallb-l2.ts";

const FRR_KIND = "FRRConfiguration";

export const metallbMatchers: ProductMatchers = {
  isProductObject: (apiVersion, kind) =>
    apiVersion.startsWith("metallb.io/") || (apiVersion.startsWith("frrk8s.metallb.io/") && kind === FRR_KIND),
  isSettings: (raw) =>
    "address-pools" in raw || "speaker" in raw || ("loadBalancerClass" in raw && "configInline" in raw),
  speakerImage: /metallb.*speaker|(^|\/)speaker([:@]|$)/,
  /**
   * Recognises a string that contains MetalLB's configuration, such as embedded YAML or a Kustomize patch. Calico and
   * Berth have a kind named BGPPeer too.
   */
  textPattern:
    /address-pools["']?\s*:|kind["']?\s*:\s*["']?(IPAddressPool|AddressPool|L2Advertisement|BGPAdvertisement)\b|^(?=.*metallb\.io).*kind["']?\s*:\s*["']?(BGPPeer|BFDProfile|Community)\b/s,
  helmParameterPrefix: "configInline.",
};

const POOL_KINDS = ["IPAddressPool", "AddressPool"];
/** Kinds that MetalLB writes itself. */
const STATUS_KINDS = ["ServiceL2Status", "ServiceBGPStatus", "ConfigurationState"];
const BGP_KINDS = ["BGPPeer", "BGPAdvertisement", "BFDProfile", "Community", FRR_KIND];
const POOL_FIELDS = ["addresses", "autoAssign", "avoidBuggyIPs", "serviceAllocation", "protocol", "bgpAdvertisements"];
const CONFIG_MAP_POOL_FIELDS = ["name", "protocol", "addresses", "autoAssign", "avoidBuggyIPs", "bgpAdvertisements"];
const ALLOCATION_FIELDS = ["priority", "namespaces", "namespaceSelectors", "serviceSelectors"];
const CONFIG_MAP_FIELDS = ["address-pools", "peers", "bgp-communities", "bfd-profiles"];

interface Advertisements {
  readonly l2: readonly L2Advertisement[];
  readonly bgp: readonly { readonly appliesTo: PoolMatcher; readonly spec: FieldReader }[];
  readonly aliases: CommunityAliases;
}

export function readMetallbPools(report: Report, found: FoundConfig): readonly PoolDraft[] {
  noteUnknownKinds(report, found.objects, [...POOL_KINDS, ...BGP_KINDS, ...STATUS_KINDS, "L2Advertisement", "MetalLB"]);
  const objects = keepMetallbNamespace(report, found.objects);
  const ofKind = (...kinds: readonly string[]) =>
    objects.map((object) => objectReader(report, object)).filter((object) => kinds.includes(object.text("kind")));
  const specsOf = (...kinds: readonly string[]) => ofKind(...kinds).map((object) => object.child("spec"));
  const pools = ofKind(...POOL_KINDS);
  const advertisements = {
    l2: specsOf("L2Advertisement").map(readAdvertisement),
    bgp: specsOf("BGPAdvertisement").map((spec) => ({ appliesTo: readPoolMatcher(spec), spec })),
    aliases: readCommunityAliases(ofKind("Community")),
  };
  noteMissingPools(specsOf("L2Advertisement", "BGPAdvertisement"), pools);
  noteFrrConfigurations(report, found.objects);
  noteLoadBalancerClass(report, [
    ...specsOf("MetalLB").map((spec) => spec.value("loadBalancerClass")),
    ...found.settings.map(({ raw }) => raw["loadBalancerClass"]),
    ...found.speakers
      .flatMap(({ raw }) => readStrings(findSpeakerContainer(raw, metallbMatchers)?.["args"]))
      .map((argument) => /^--lb-class=(.*)/.exec(argument)?.[1]),
  ]);
  const drafts = readValidItems(report, pools, (object) => readPool(object, advertisements));
  const configMaps = findConfigMaps(found).map((object) => settingsReader(report, object));
  if (pools.length === 0) return configMaps.flatMap(readSettings);
  const ignoredNote = "address-pools was not imported: MetalLB ignores it when IPAddressPools exist";
  for (const configMap of configMaps) configMap.note(ignoredNote);
  return shiftPrioritiesAboveZero(drafts);
}

export function readMetallbPeers(report: Report, found: FoundConfig): readonly PeerDraft[] {
  const objects = keepMetallbNamespace(report, found.objects);
  const configMaps = objects.some(isPool) ? [] : findConfigMaps(found);
  return readPeers(report, objects, configMaps);
}

function findConfigMaps({ settings }: FoundConfig): readonly FoundObject[] {
  return settings.filter(({ raw }) => "address-pools" in raw);
}

function isPool({ raw }: FoundObject): boolean {
  return POOL_KINDS.includes(readString(raw["kind"]) ?? "");
}

/** Prints only names, because the objects can contain passwords. MetalLB's speakers write one for each node. */
function noteFrrConfigurations(report: Report, objects: readonly FoundObject[]): void {
  const names = objects.filter(({ raw }) => raw["kind"] === FRR_KIND).map(({ at }) => at.object);
  if (names.length === 0) return;
  const isGenerated = (name: string) => name.startsWith(`${FRR_KIND} metallb-`);
  const text =
    "Not imported. Recreate its neighbors as BGPPeers if Berth should announce to them. Berth does not receive routes, and cannot share a router with frr-k8s on the same node";
  for (const name of names) if (!isGenerated(name)) addNote(report, name, text);
  const generated = formatShortList(names.filter(isGenerated));
  const remedy =
    "frr-k8s keeps these sessions open after MetalLB's speakers stop. Stop it too before you apply the BGPPeers";
  if (generated !== "") addNote(report, generated, `Not imported, because MetalLB generates them. ${remedy}`);
}

/** MetalLB's operator takes the speakers' placement from a MetalLB object. */
export function findMetallbSpeakers(found: FoundConfig): readonly FoundObject[] {
  const speakers = speakersOrHelmValues(found, "speaker");
  if (speakers.length > 0) return speakers;
  return found.objects
    .filter(({ raw }) => raw["kind"] === "MetalLB")
    .map(({ raw, at }) => {
      const { nodeSelector, speakerConfig } = fields(raw["spec"]);
      return { raw: { nodeSelector, affinity: fields(speakerConfig)["affinity"] }, at };
    });
}

/**
 * Drops the objects outside MetalLB's own namespace, because MetalLB ignores them. That namespace is assumed to be the
 * one that contains the pools. If several contain pools, it is the one that also has other MetalLB objects, such as
 * advertisements, or else metallb-system.
 */
function keepMetallbNamespace(report: Report, all: readonly FoundObject[]): readonly FoundObject[] {
  // frr-k8s has its own namespace.
  const objects = all.filter(({ raw }) => raw["kind"] !== FRR_KIND);
  const namespaceOf = ({ raw }: FoundObject): string => readString(fields(raw["metadata"])["namespace"]) ?? "";
  const namespacesOf = (subset: readonly FoundObject[]) => [
    ...new Set(subset.map(namespaceOf).filter((name) => name !== "")),
  ];
  const poolNamespaces = namespacesOf(objects.filter(isPool));
  const withOtherObjects = poolNamespaces.filter((name) =>
    objects.some((object) => !isPool(object) && namespaceOf(object) === name),
  );
  const defaultNamespace = poolNamespaces.filter((name) => name === "metallb-system");
  const [metallbNamespace] =
    [poolNamespaces, withOtherObjects, defaultNamespace].find(({ length }) => length === 1) ?? [];
  const others = objects.filter(
    (object) => poolNamespaces.length > 0 && !["", metallbNamespace].includes(namespaceOf(object)),
  );
  for (const object of others.map((other) => objectReader(report, other))) {
    const namespace = namespaceOf(object);
    const ranges = object.child("spec").strings("addresses").join(", ");
    const remedy = "MetalLB reads only one namespace. Make sure that you import only the namespace it uses";
    const omittedNote = `Not imported${ranges && ` (${ranges})`}: it is in namespace "${namespace}", but the other objects are in "${metallbNamespace}". ${remedy}`;
    if (metallbNamespace !== undefined) object.note(omittedNote);
    else object.child("metadata").reject("namespace", `pools were found in several namespaces. ${remedy}`);
  }
  return objects.filter((object) => !others.includes(object));
}

function readPool(object: FieldReader, { l2, bgp: bgpAdvertisements, aliases }: Advertisements): PoolDraft {
  const { name, pool } = readPoolSpec(object, POOL_FIELDS);
  const labels = object.child("metadata").stringMap("labels");
  const status = object.child("status").raw;
  const isLegacy = object.value("kind") === "AddressPool";
  const matching = bgpAdvertisements.filter(({ appliesTo }) => appliesTo(name, labels)).map(({ spec }) => spec);
  const bgp = isLegacy
    ? readLegacyBgpRules(pool, object.child("spec"), aliases)
    : matching.length === 0
      ? undefined
      : readBgpRules(pool, matching, aliases);
  return {
    at: object.at,
    name,
    ranges: readRanges(pool, "addresses"),
    autoAssign: pool.boolean("autoAssign") ?? true,
    avoidBuggyIPs: pool.boolean("avoidBuggyIPs"),
    ...readServiceAllocation(pool, object.child("spec").child("serviceAllocation")),
    l2: isLegacy ? undefined : readL2Rules(pool, name, labels, l2, bgp !== undefined),
    bgp,
    assignedCount: (asInteger(status["assignedIPv4"]) ?? 0) + (asInteger(status["assignedIPv6"]) ?? 0),
  };
}

/** An AddressPool, or a pool in the ConfigMap, has one protocol and contains its advertisements. */
function readLegacyBgpRules(pool: FieldReader, spec: FieldReader, aliases: CommunityAliases): BgpRules | undefined {
  return spec.text("protocol") === "bgp" ? readBgpRules(pool, spec.items("bgpAdvertisements"), aliases) : undefined;
}

function readL2Rules(
  pool: FieldReader,
  name: string,
  labels: Readonly<Record<string, string>>,
  advertisements: readonly L2Advertisement[],
  usesBgp: boolean,
): L2Rules | undefined {
  const matching = advertisements.filter(({ appliesTo }) => appliesTo(name, labels));
  if (matching.length > 0) return mergeAdvertisements(pool, "MetalLB", matching);
  if (advertisements.length > 0 && !usesBgp) {
    const text =
      "No advertisement selects this pool, so MetalLB does not announce its addresses. Berth will announce them. If another program such as Calico does that, set spec.bgp.peers to []";
    pool.note(text);
  }
  if (advertisements.length === 0 && !usesBgp) {
    const text =
      "No L2Advertisement found in the input. If you have any that select nodes or interfaces, import them together with the pools";
    addNote(pool.report, "", text);
  }
  return undefined;
}

/** Reads `serviceAllocation`. MetalLB accepts a match on any of several selectors, but an IPPool has only one. */
function readServiceAllocation(pool: FieldReader, allocation: FieldReader): Partial<PoolDraft> {
  allocation.noteUnknown(ALLOCATION_FIELDS);
  const readMergedSelector = (field: string) => {
    const [first, ...others] = mergeSelectors(readSelectors(allocation.items(field)));
    if (others.length > 0 && first !== undefined) {
      const omitted = others.map(formatSelector).join("; or ");
      const text = `This pool is restricted to ${formatSelector(first)}, because its ${field} cannot be merged into one selector. Not imported: ${omitted}. Add a common label to all the selected objects and select that label`;
      pool.note(text);
    }
    return first;
  };
  return {
    // In MetalLB, priority 0 means no priority.
    priority: allocation.integer("priority") || undefined,
    namespaces: allocation.strings("namespaces"),
    namespaceSelector: readMergedSelector("namespaceSelectors"),
    serviceSelector: readMergedSelector("serviceSelectors"),
  };
}

/** Reads the ConfigMap format of MetalLB 0.12 and earlier, which also appears as `configInline` in Helm values. */
function readSettings(settings: FieldReader): readonly PoolDraft[] {
  settings.noteUnknown(CONFIG_MAP_FIELDS);
  const aliases = new Map(Object.entries(settings.stringMap("bgp-communities")));
  return readValidItems(settings.report, settings.items("address-pools"), (item) => readConfigMapPool(item, aliases));
}

function readConfigMapPool(item: FieldReader, aliases: CommunityAliases): PoolDraft {
  const name = item.requiredName("pool");
  // An item's index does not tell the user which pool an error is about.
  const at = { ...item.at, object: [item.at.object, name && `pool ${name}`].filter(Boolean).join(", ") };
  const pool = new FieldReader(item.report, `IPPool ${name}`, at, item.raw, spellForConfigMap);
  pool.noteUnknown(CONFIG_MAP_POOL_FIELDS);
  return {
    at,
    name,
    ranges: readRanges(pool, "addresses"),
    autoAssign: pool.boolean("autoAssign") ?? true,
    avoidBuggyIPs: pool.boolean("avoidBuggyIPs"),
    bgp: readLegacyBgpRules(pool, pool, aliases),
  };
}

function noteMissingPools(advertisements: readonly FieldReader[], pools: readonly FieldReader[]): void {
  const known = pools.map((pool) => readString(pool.child("metadata").value("name")));
  for (const spec of advertisements) {
    const missing = spec.strings("ipAddressPools").filter((name) => !known.includes(name));
    if (missing.length > 0)
      spec.note(`References pool ${missing.join(", ")}, which is not in the input. If it exists, import it too`);
  }
}

function noteLoadBalancerClass(report: Report, classes: readonly (Json | undefined)[]): void {
  for (const raw of classes) {
    const name = readString(raw) ?? "";
    if (name === "") continue;
    const text = `MetalLB handles only loadBalancerClass "${name}". Berth handles berth.dev/l2 and Services without a class. The class cannot be edited, so recreate each Service of class "${name}", or change its type to ClusterIP and back. Use class berth.dev/l2 or no class, and put its current address in the berth.dev/ips annotation. If another load balancer handles Services without a class, set BERTH_CLASS_LESS=false`;
    addNote(report, "", text);
  }
}
