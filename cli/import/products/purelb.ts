/** Imports from PureLB: ServiceGroups of both API versions, and the interfaces set in its LBNodeAgent. */
import type { Ip } from "../../../lib/address/ip.ts";
import { cidrRange, parseCidr, rangeContains } from "../../../lib/address/range.ts";
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import type { L2Rules } from "../../../lib/model/selector.ts";
import { noteUnknownFields, readBoolean, readList, readName, readString, readStrings } from "../input/fields.ts";
import { type FoundConfig, type FoundObject, noteUnknownKinds, type ProductMatchers } from "../input/find.ts";
import { addNote, childLocation, type InputLocation, type Report } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { readClusterFacts } from "../pools/checks.ts";
import { speakersOrHelmValues } from "../pools/placement.ts";
import { type PoolDraft, readValidItems } from "../pools/pools.ts";
import type { ServiceRules } from "../services/migration.ts";

/**
 * How to find PureLB's configuration in the input: as Kubernetes objects, as Helm values (the "settings"), or as YAML
 * embedded in a string (`textPattern`).
 */
export const purelbMatchers: ProductMatchers = {
  isProductObject: (apiVersion) => /^(bgp\.)?purelb\.io\//.test(apiVersion),
  isSettings: (raw) => "serviceGroup" in raw || "lbnodeagent" in raw,
  speakerImage: /lbnodeagent/,
  textPattern: /kind["']?\s*:\s*["']?ServiceGroup\b/,
};

const SPEC_FIELDS = [
  "local",
  "remote",
  "netbox",
  "egw",
  "external",
  "namespaces",
  "enforceNamespaces",
  "namespaceDefault",
];
const POOL_FIELDS = [
  "subnet",
  "pool",
  "aggregation",
  "v4pool",
  "v6pool",
  "v4pools",
  "v6pools",
  "multiPool",
  "balancePools",
];
const ROUTING_REMEDY =
  "A routing daemon will not find Berth's addresses on an interface, so Berth needs a BGPPeer for the router or for that daemon";
const STATUS_ANNOTATIONS = "allocated-by|allocated-from|pool-type|announcing-IPv4|announcing-IPv6";
const CONVERTED_ANNOTATIONS = "service-group|addresses|allow-shared-ip";

export const purelbServiceRules: ServiceRules = {
  product: "PureLB",
  isManaged: ({ meta, loadBalancerClass }) =>
    meta.annotations["purelb.io/allocated-by"] !== undefined || loadBalancerClass?.startsWith("purelb.io/") === true,
  readRequests: ({ meta: { annotations } }) => ({
    ips: annotations["purelb.io/addresses"],
    pool: annotations["purelb.io/service-group"],
    sharingKey: annotations["purelb.io/allow-shared-ip"],
  }),
  /** The annotations that match `all` but not `known` are reported as unsupported. */
  annotations: {
    all: /^purelb\.io\//,
    known: new RegExp(`/(${STATUS_ANNOTATIONS}|${CONVERTED_ANNOTATIONS}|skip-ipv6-dad|re-evaluate)$`),
  },
};

export function readPurelbPools(report: Report, found: FoundConfig): readonly PoolDraft[] {
  const objects = [...found.objects, ...found.settings.flatMap((object) => readGroupFromHelmValues(report, object))];
  const ofKind = (kind: string) => objects.filter(({ raw }) => raw["kind"] === kind);
  noteUnknownKinds(report, objects, ["ServiceGroup", "LBNodeAgent", "BGPConfiguration", "BGPNodeStatus"]);
  for (const { at } of ofKind("BGPConfiguration"))
    addNote(report, at.object, "Not imported. Recreate its neighbors as BGPPeers, and keep a copy until then");
  if (objects.length > 0) {
    const text =
      "PureLB adds addresses to node interfaces. IPPools report ReservedAddressInUse until PureLB is uninstalled and the addresses are removed. This is harmless. Berth adds no addresses to interfaces and always sends gratuitous ARP, so subnet, aggregation and the GARP settings were not imported";
    addNote(report, "", text);
  }
  const l2 = readInterfaces(report, ofKind("LBNodeAgent"));
  const nodeIps = readClusterFacts(found.clusterObjects, []).nodeAddresses.map(({ ip }) => ip);
  return readValidItems(report, ofKind("ServiceGroup"), (object) => readGroup(report, object, l2, nodeIps));
}

export function findPurelbSpeakers(found: FoundConfig): readonly FoundObject[] {
  return speakersOrHelmValues(found, "lbnodeagent");
}

/** The Helm values can define one ServiceGroup. */
function readGroupFromHelmValues(report: Report, { raw, at }: FoundObject): readonly FoundObject[] {
  const { name, spec } = fields(raw["serviceGroup"]);
  const location = childLocation(at, "serviceGroup");
  if (readBoolean(report, location, fields(raw["serviceGroup"]), "create") !== true) return [];
  return [{ raw: { kind: "ServiceGroup", metadata: { name }, spec }, at: location }];
}

/**
 * Converts a ServiceGroup to a pool. In PureLB, a Service that does not name a group gets its address from the group
 * `default`, or from its namespace's default group, so only those groups get `autoAssign`.
 */
function readGroup(
  report: Report,
  { raw, at }: FoundObject,
  l2: L2Rules | undefined,
  nodeIps: readonly Ip[],
): PoolDraft | undefined {
  const spec = fields(raw["spec"]);
  const location = childLocation(at, "spec");
  const name = readName(report, childLocation(at, "metadata"), raw["metadata"]);
  const noteSubject = `IPPool ${name}`;
  noteUnknownFields(report, at.object, location, spec, SPEC_FIELDS);
  const isRemote = spec["local"] === undefined;
  const kind = isRemote ? "remote" : "local";
  if (isRemote && spec["remote"] === undefined) {
    const remedy = "To assign these addresses to new Services, create an IPPool with the range";
    const text = `Not imported, because its addresses come from an external source (Netbox or another service). ${remedy}`;
    addNote(report, at.object, text);
    return undefined;
  }
  const body = fields(spec[kind]);
  const bodyLocation = childLocation(location, kind);
  noteUnknownFields(report, at.object, bodyLocation, body, POOL_FIELDS);
  noteAllocationDifferences(report, noteSubject, bodyLocation, body);
  const namespaces = readStrings(spec["namespaces"]);
  const enforcesNamespaces = readBoolean(report, location, spec, "enforceNamespaces") === true;
  if (enforcesNamespaces && namespaces.length > 0) {
    const selector = `namespaceSelector: { matchExpressions: [{ key: kubernetes.io/metadata.name, operator: NotIn, values: [${namespaces.join(", ")}] }] }`;
    const text = `When this pool is full, Services in ${namespaces.join(", ")} get addresses from the unrestricted pools. To prevent that, add this to those pools: ${selector}`;
    addNote(report, noteSubject, text);
  }
  const isNamespaceDefault = readBoolean(report, location, spec, "namespaceDefault") === true;
  const entries = listEntries(bodyLocation, body);
  if (isRemote) addNote(report, noteSubject, `PureLB routes this group. ${ROUTING_REMEDY}`);
  // Only version 2 distinguishes remote groups from local ones.
  const readLocal = () =>
    raw["apiVersion"] === "purelb.io/v2" ? { l2 } : readV1Announcement(report, noteSubject, entries, l2, nodeIps);
  return {
    at,
    name,
    // In PureLB, a CIDR starts at the address as written, not at the network address.
    ranges: entries.flatMap(({ raw, at }) =>
      readRanges(report, noteSubject, childLocation(at, "pool"), raw["pool"], "from-here"),
    ),
    autoAssign: name === "default" || (isNamespaceDefault && namespaces.length > 0),
    namespaces,
    ...(isRemote ? { bgp: { peers: undefined } } : readLocal()),
  };
}

/** Ranges can be in the group itself, in one entry per IP family, or in lists of entries. */
function listEntries(at: InputLocation, body: JsonObject): readonly FoundObject[] {
  const entries = ["v4pool", "v6pool", "v4pools", "v6pools"].flatMap((field) => {
    const isList = Array.isArray(body[field]);
    return readList(body[field]).map((entry, index) => ({
      raw: fields(entry),
      at: isList ? childLocation(childLocation(at, field), index) : childLocation(at, field),
    }));
  });
  return body["pool"] !== undefined || entries.length === 0 ? [{ raw: body, at }, ...entries] : entries;
}

/**
 * Version 1 routes an address that is not in a subnet of the node's interface. A Node does not list the addresses of
 * all its interfaces, so a pool keeps layer 2 unless its aggregation, which only routes use, confirms the guess.
 */
function readV1Announcement(
  report: Report,
  noteSubject: string,
  entries: readonly FoundObject[],
  l2: L2Rules | undefined,
  nodeIps: readonly Ip[],
): Partial<PoolDraft> {
  if (nodeIps.length === 0) {
    const text =
      "PureLB routes a local group whose subnet is on no node, and Berth then needs spec.bgp: {} and a BGPPeer. To check that, import the Nodes too";
    addNote(report, "", text);
    return { l2 };
  }
  const subnets = entries.flatMap(({ raw }) => {
    const text = readString(raw["subnet"]) ?? "";
    const cidr = parseCidr(text);
    const isAggregated = (readString(raw["aggregation"]) || "default") !== "default";
    return cidr.ok ? { text, range: cidrRange(cidr.value), isAggregated } : [];
  });
  const routed = subnets.filter(({ range }) => !nodeIps.some((ip) => rangeContains(range, ip)));
  const hasKnownSubnets = subnets.length === entries.length;
  if (routed.length === 0) return { l2, hasKnownSubnets };
  const isOnlyRouted = routed.length === entries.length && routed.every(({ isAggregated }) => isAggregated);
  const otherwise = isOnlyRouted
    ? "replace spec.bgp with spec.l2: {}"
    : `remove spec.bgp instead${routed.length === entries.length ? ", and otherwise spec.l2" : ""}`;
  const text = `No Node has an address in ${routed.map((subnet) => subnet.text).join(", ")}, so PureLB probably routes these addresses. ${ROUTING_REMEDY}. If the nodes do have an interface in that subnet, ${otherwise}`;
  addNote(report, noteSubject, text);
  const bothL2 = l2 ?? { interfaces: [], nodeSelector: undefined, preferred: [] };
  return { l2: isOnlyRouted ? undefined : bothL2, bgp: { peers: undefined }, hasKnownSubnets };
}

function noteAllocationDifferences(report: Report, noteSubject: string, at: InputLocation, body: JsonObject): void {
  if (readBoolean(report, at, body, "multiPool") === true) {
    const text =
      "multiPool is not supported: Berth assigns one address per IP family, not one per range. Each Service keeps the first address of each family in its status";
    addNote(report, noteSubject, text);
  }
  if (readBoolean(report, at, body, "balancePools") === true) {
    addNote(
      report,
      noteSubject,
      "balancePools is not supported: Berth assigns the lowest free address first, instead of alternating between ranges",
    );
  }
}

/**
 * In PureLB, `default` means the interface of the default route. Berth's default is the interface whose subnet contains
 * the address.
 */
function readInterfaces(report: Report, agents: readonly FoundObject[]): L2Rules | undefined {
  const names = agents.flatMap(({ raw }) => {
    const spec = fields(raw["spec"]);
    const local = fields(spec["local"]);
    const name = readString(local["localint"] ?? local["localInterface"] ?? spec["localInterface"]) ?? "default";
    return name === "default" || name === "" ? [] : [name];
  });
  const [name, ...others] = [...new Set(names)];
  if (name === undefined) return undefined;
  if (others.length === 0 && /^[\w.@:-]+$/.test(name))
    return { interfaces: [name], nodeSelector: undefined, preferred: [] };
  const text = `PureLB announces on the interfaces ${names.join(" and ")}, which cannot be converted to a single interface name. If the subnet does not identify the interface, set spec.l2.interfaces in the IPPools to names or globs such as en*`;
  addNote(report, "", text);
  return undefined;
}
