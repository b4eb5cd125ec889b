/**
 * Imports from MetalLB: IPAddressPools with their advertisements, the older AddressPools, and the original ConfigMap
 * format. "Settings" are the content of that ConfigMap, or Helm values.
 *
 * `at` is a location in the input, and `at.object` is the kind and name of the object there, or "" outside an object. A
 * `PoolDraft` is an imported pool, expressed in the fields of Berth's IPPool but still under its original name.
 */
import type { BgpRules } from "../../../lib/model/bgp/rules.ts";
import { asInteger, fields, type Json } from "../../../lib/model/decode.ts";
import type { L2Rules } from "../../../lib/model/selector.ts";
import { joinWithLimit } from "../../../lib/model/text.ts";
import { FieldReader } from "../bgp/field-reader.ts";
import type { PeerDraft } from "../bgp/peer-fields.ts";
import {
  noteUnknownFields,
  readBoolean,
  readInteger,
  readList,
  readName,
  readString,
  readStringMap,
  readStrings,
} from "../input/fields.ts";
import {
  type FoundConfig,
  type FoundObject,
  findSpeakerContainer,
  noteUnknownKinds,
  type ProductMatchers,
} from "../input/find.ts";
import { addNote, addProblem, childLocation, type Report } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { mergeAdvertisements } from "../pools/advertisements.ts";
import { speakersOrHelmValues } from "../pools/placement.ts";
import { type PoolDraft, readValidItems, shiftPrioritiesAboveZero } from "../pools/pools.ts";
import { formatSelector, mergeSelectors, readSelectors } from "../pools/selectors.ts";
import {
  type CommunityAliases,
  readBgpRules,
  readCommunityAliases,
  readPeers,
  specReader,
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
  /** The prefix of the settings when they are passed to Helm as individual parameters. */
  helmParameterPrefix: "configInline.",
};

const POOL_KINDS = ["IPAddressPool", "AddressPool"];
/** Kinds that MetalLB writes itself. */
const STATUS_KINDS = ["ServiceL2Status", "ServiceBGPStatus", "ConfigurationState"];
const BGP_KINDS = ["BGPPeer", "BGPAdvertisement", "BFDProfile", "Community", FRR_KIND];
const POOL_FIELDS = ["addresses", "autoAssign", "avoidBuggyIPs", "serviceAllocation", "protocol", "bgpAdvertisements"];
const CONFIG_MAP_POOL_FIELDS = [
  "name",
  "protocol",
  "addresses",
  "auto-assign",
  "avoid-buggy-ips",
  "bgp-advertisements",
];
const CONFIG_MAP_FIELDS = ["address-pools", "peers", "bgp-communities", "bfd-profiles"];
const MAX_NAMES_PER_MESSAGE = 5;

interface Advertisements {
  readonly l2: readonly L2Advertisement[];
  readonly bgp: readonly { readonly appliesTo: PoolMatcher; readonly spec: FieldReader }[];
  readonly aliases: CommunityAliases;
}

export function readMetallbPools(report: Report, found: FoundConfig): readonly PoolDraft[] {
  noteUnknownKinds(report, found.objects, [...POOL_KINDS, ...BGP_KINDS, ...STATUS_KINDS, "L2Advertisement", "MetalLB"]);
  const objects = keepMetallbNamespace(report, found.objects);
  const ofKind = (...kinds: readonly string[]) =>
    objects.filter(({ raw }) => kinds.includes(readString(raw["kind"]) ?? ""));
  const pools = ofKind(...POOL_KINDS);
  const advertisements = {
    l2: ofKind("L2Advertisement").map((object) => readAdvertisement(report, object)),
    bgp: ofKind("BGPAdvertisement").map((object) => ({
      appliesTo: readPoolMatcher(report, object),
      spec: specReader(report, object),
    })),
    aliases: readCommunityAliases(ofKind("Community")),
  };
  noteMissingPools(report, ofKind("L2Advertisement", "BGPAdvertisement"), pools);
  noteFrrConfigurations(report, found.objects);
  noteLoadBalancerClass(report, [
    ...ofKind("MetalLB").map(({ raw }) => fields(raw["spec"])["loadBalancerClass"]),
    ...found.settings.map(({ raw }) => raw["loadBalancerClass"]),
    ...found.speakers
      .flatMap(({ raw }) => readStrings(findSpeakerContainer(raw, metallbMatchers)?.["args"]))
      .map((argument) => /^--lb-class=(.*)/.exec(argument)?.[1]),
  ]);
  const drafts = readValidItems(report, pools, (object) => readPool(report, object, advertisements));
  const configMaps = found.settings.filter(({ raw }) => "address-pools" in raw);
  if (pools.length === 0) return configMaps.flatMap((object) => readSettings(report, object));
  const ignoredNote = "address-pools was not imported: MetalLB ignores it when IPAddressPools exist";
  for (const { at } of configMaps) addNote(report, at.object || at.file, ignoredNote);
  // Priorities are shifted so that none is below 1, the minimum for an IPPool.
  return shiftPrioritiesAboveZero(drafts);
}

export function readMetallbPeers(report: Report, found: FoundConfig): readonly PeerDraft[] {
  const objects = keepMetallbNamespace(report, found.objects);
  const configMaps = objects.some(isPool) ? [] : found.settings.filter(({ raw }) => "address-pools" in raw);
  return readPeers(report, objects, configMaps);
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
  const generated = joinWithLimit(names.filter(isGenerated), MAX_NAMES_PER_MESSAGE);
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
  for (const { raw, at } of others) {
    const namespace = namespaceOf({ raw, at });
    const ranges = readStrings(fields(raw["spec"])["addresses"]).join(", ");
    const remedy = "MetalLB reads only one namespace. Make sure that you import only the namespace it uses";
    const omittedNote = `Not imported${ranges && ` (${ranges})`}: it is in namespace "${namespace}", but the other objects are in "${metallbNamespace}". ${remedy}`;
    if (metallbNamespace !== undefined) addNote(report, at.object, omittedNote);
    else
      addProblem(
        report,
        childLocation(at, "metadata.namespace"),
        namespace,
        `pools were found in several namespaces. ${remedy}`,
      );
  }
  return objects.filter((object) => !others.includes(object));
}

function readPool(report: Report, found: FoundObject, advertisements: Advertisements): PoolDraft {
  const { raw, at } = found;
  const spec = fields(raw["spec"]);
  const location = childLocation(at, "spec");
  const name = readName(report, childLocation(at, "metadata"), raw["metadata"]);
  noteUnknownFields(report, at.object, location, spec, POOL_FIELDS);
  const labels = readStringMap(fields(raw["metadata"])["labels"]);
  const status = fields(raw["status"]);
  const isLegacy = raw["kind"] === "AddressPool";
  const matching = advertisements.bgp.filter(({ appliesTo }) => appliesTo(name, labels)).map(({ spec }) => spec);
  const bgp = isLegacy
    ? readLegacyBgpRules(name, specReader(report, found), advertisements.aliases)
    : matching.length === 0
      ? undefined
      : readBgpRules(name, matching, advertisements.aliases);
  return {
    at,
    name,
    ranges: readRanges(report, `IPPool ${name}`, childLocation(location, "addresses"), spec["addresses"]),
    autoAssign: readBoolean(report, location, spec, "autoAssign") ?? true,
    avoidBuggyIPs: readBoolean(report, location, spec, "avoidBuggyIPs"),
    ...readServiceAllocation(report, found, name),
    l2: isLegacy ? undefined : readL2Rules(report, name, labels, advertisements.l2, bgp !== undefined),
    bgp,
    assignedCount: (asInteger(status["assignedIPv4"]) ?? 0) + (asInteger(status["assignedIPv6"]) ?? 0),
  };
}

/** An AddressPool, or a pool in the ConfigMap, has one protocol and contains its advertisements. */
function readLegacyBgpRules(name: string, pool: FieldReader, aliases: CommunityAliases): BgpRules | undefined {
  return pool.text("protocol") === "bgp" ? readBgpRules(name, pool.items("bgpAdvertisements"), aliases) : undefined;
}

function readL2Rules(
  report: Report,
  name: string,
  labels: Readonly<Record<string, string>>,
  advertisements: readonly L2Advertisement[],
  usesBgp: boolean,
): L2Rules | undefined {
  const noteSubject = `IPPool ${name}`;
  const matching = advertisements.filter(({ appliesTo }) => appliesTo(name, labels));
  if (matching.length > 0) return mergeAdvertisements(report, noteSubject, "MetalLB", matching);
  if (advertisements.length > 0 && !usesBgp) {
    const text =
      "No advertisement selects this pool, so MetalLB does not announce its addresses. Berth will announce them. If another program such as Calico does that, set spec.bgp.peers to []";
    addNote(report, noteSubject, text);
  }
  if (advertisements.length === 0 && !usesBgp) {
    const text =
      "No L2Advertisement found in the input. If you have any that select nodes or interfaces, import them together with the pools";
    addNote(report, "", text);
  }
  return undefined;
}

/** Reads `serviceAllocation`. MetalLB accepts a match on any of several selectors, but an IPPool has only one. */
function readServiceAllocation(report: Report, { raw, at }: FoundObject, name: string): Partial<PoolDraft> {
  const allocation = fields(fields(raw["spec"])["serviceAllocation"]);
  const location = childLocation(at, "spec.serviceAllocation");
  noteUnknownFields(report, at.object, location, allocation, [
    "priority",
    "namespaces",
    "namespaceSelectors",
    "serviceSelectors",
  ]);
  const readMergedSelector = (field: string) => {
    const [first, ...others] = mergeSelectors(readSelectors(report, childLocation(location, field), allocation[field]));
    if (others.length > 0 && first !== undefined) {
      const omitted = others.map(formatSelector).join("; or ");
      const text = `This pool is restricted to ${formatSelector(first)}, because its ${field} cannot be merged into one selector. Not imported: ${omitted}. Add a common label to all the selected objects and select that label`;
      addNote(report, `IPPool ${name}`, text);
    }
    return first;
  };
  return {
    // In MetalLB, priority 0 means no priority.
    priority: readInteger(report, location, allocation, "priority") || undefined,
    namespaces: readStrings(allocation["namespaces"]),
    namespaceSelector: readMergedSelector("namespaceSelectors"),
    serviceSelector: readMergedSelector("serviceSelectors"),
  };
}

/** Reads the ConfigMap format of MetalLB 0.12 and earlier, which also appears as `configInline` in Helm values. */
function readSettings(report: Report, { raw, at }: FoundObject): readonly PoolDraft[] {
  noteUnknownFields(report, at.object || at.file, at, raw, CONFIG_MAP_FIELDS);
  const aliases = new Map(Object.entries(readStringMap(raw["bgp-communities"])));
  const list = childLocation(at, "address-pools");
  const items = readList(raw["address-pools"]).map((item, index) => ({ item, at: childLocation(list, index) }));
  return readValidItems(report, items, ({ item, at: location }) => readConfigMapPool(report, item, location, aliases));
}

function readConfigMapPool(
  report: Report,
  item: Json,
  itemAt: FoundObject["at"],
  aliases: CommunityAliases,
): PoolDraft {
  const raw = fields(item);
  const name = readName(report, itemAt, raw);
  // An item's index does not tell the user which pool an error is about.
  const at = { ...itemAt, object: [itemAt.object, name && `pool ${name}`].filter(Boolean).join(", ") };
  noteUnknownFields(report, `IPPool ${name}`, at, raw, CONFIG_MAP_POOL_FIELDS);
  return {
    at,
    name,
    ranges: readRanges(report, `IPPool ${name}`, childLocation(at, "addresses"), raw["addresses"]),
    autoAssign: readBoolean(report, at, raw, "auto-assign") ?? true,
    avoidBuggyIPs: readBoolean(report, at, raw, "avoid-buggy-ips"),
    bgp: readLegacyBgpRules(name, new FieldReader(report, `IPPool ${name}`, at, raw, spellForConfigMap), aliases),
  };
}

function noteMissingPools(report: Report, advertisements: readonly FoundObject[], pools: readonly FoundObject[]): void {
  const known = pools.map(({ raw }) => readString(fields(raw["metadata"])["name"]));
  for (const { raw, at } of advertisements) {
    const missing = readStrings(fields(raw["spec"])["ipAddressPools"]).filter((name) => !known.includes(name));
    if (missing.length > 0)
      addNote(
        report,
        at.object,
        `References pool ${missing.join(", ")}, which is not in the input. If it exists, import it too`,
      );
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
