/** Imports from PureLB: ServiceGroups of both API versions, and the interfaces set in its LBNodeAgent. */

import type { Ip } from "../../../lib/address/ip.ts";
import { cidrRange, parseCidr, rangeContains } from "../../../lib/address/range.ts";
import { fields } from "../../../lib/model/decode.ts";
import type { L2Rules } from "../../../lib/model/selector.ts";
import { type FieldReader, objectReader, readersOfKind } from "../input/field-reader.ts";
import { readString } from "../input/fields.ts";
import { type FoundConfig, type FoundObject, noteUnknownKinds, type ProductMatchers } from "../input/find.ts";
import { addNote, type Report } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { readClusterFacts } from "../pools/checks.ts";
import { speakersOrHelmValues } from "../pools/placement.ts";
import { type PoolDraft, readPoolSpec, readValidItems } from "../pools/pools.ts";
import type { ServiceRules } from "../services/migration.ts";

/** The "settings" are the values of PureLB's Helm chart. */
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
  annotations: {
    all: /^purelb\.io\//,
    known: new RegExp(`/(${STATUS_ANNOTATIONS}|${CONVERTED_ANNOTATIONS}|skip-ipv6-dad|re-evaluate)$`),
  },
};

export function readPurelbPools(report: Report, found: FoundConfig): readonly PoolDraft[] {
  const objects = [
    ...found.objects,
    ...found.settings.flatMap((object) => readGroupFromHelmValues(objectReader(report, object))),
  ];
  const ofKind = (kind: string) => readersOfKind(report, objects, kind);
  noteUnknownKinds(report, objects, ["ServiceGroup", "LBNodeAgent", "BGPConfiguration", "BGPNodeStatus"]);
  for (const object of ofKind("BGPConfiguration"))
    object.note("Not imported. Recreate its neighbors as BGPPeers, and keep a copy until then");
  if (objects.length > 0) {
    const text =
      "PureLB adds addresses to node interfaces. IPPools report ReservedAddressInUse until PureLB is uninstalled and the addresses are removed. This is harmless. Berth adds no addresses to interfaces and always sends gratuitous ARP, so subnet, aggregation and the GARP settings were not imported";
    addNote(report, "", text);
  }
  const l2 = readInterfaces(report, ofKind("LBNodeAgent"));
  const nodeIps = readClusterFacts(found.clusterObjects, []).nodeAddresses.map(({ ip }) => ip);
  return readValidItems(report, ofKind("ServiceGroup"), (object) => readGroup(object, l2, nodeIps));
}

export function findPurelbSpeakers(found: FoundConfig): readonly FoundObject[] {
  return speakersOrHelmValues(found, "lbnodeagent");
}

/** The Helm values can define one ServiceGroup. */
function readGroupFromHelmValues(values: FieldReader): readonly FoundObject[] {
  const group = values.child("serviceGroup");
  const { name, spec } = group.raw;
  return group.isTrue("create") ? [{ raw: { kind: "ServiceGroup", metadata: { name }, spec }, at: group.at }] : [];
}

/**
 * Converts a ServiceGroup to a pool. In PureLB, a Service that does not name a group gets its address from the group
 * `default`, or from its namespace's default group, so only those groups get `autoAssign`.
 */
function readGroup(object: FieldReader, l2: L2Rules | undefined, nodeIps: readonly Ip[]): PoolDraft | undefined {
  const { name, pool } = readPoolSpec(object, SPEC_FIELDS);
  const isRemote = pool.value("local") === undefined;
  if (isRemote && pool.value("remote") === undefined) {
    const remedy = "To assign these addresses to new Services, create an IPPool with the range";
    const text = `Not imported, because its addresses come from an external source (Netbox or another service). ${remedy}`;
    object.note(text);
    return undefined;
  }
  const body = pool.child(isRemote ? "remote" : "local");
  body.about(object.subject).noteUnknown(POOL_FIELDS);
  noteAllocationDifferences(body);
  const namespaces = pool.strings("namespaces");
  const enforcesNamespaces = pool.isTrue("enforceNamespaces");
  if (enforcesNamespaces && namespaces.length > 0) {
    const selector = `namespaceSelector: { matchExpressions: [{ key: kubernetes.io/metadata.name, operator: NotIn, values: [${namespaces.join(", ")}] }] }`;
    const text = `When this pool is full, Services in ${namespaces.join(", ")} get addresses from the unrestricted pools. To prevent that, add this to those pools: ${selector}`;
    pool.note(text);
  }
  const isNamespaceDefault = pool.isTrue("namespaceDefault");
  const entries = listEntries(body);
  if (isRemote) pool.note(`PureLB routes this group. ${ROUTING_REMEDY}`);
  // Only version 2 distinguishes remote groups from local ones.
  const readLocal = () =>
    object.value("apiVersion") === "purelb.io/v2" ? { l2 } : readV1Announcement(pool, entries, l2, nodeIps);
  return {
    at: object.at,
    name,
    // In PureLB, a CIDR starts at the address as written, not at the network address.
    ranges: entries.flatMap((entry) => readRanges(entry, "pool", "from-here")),
    autoAssign: name === "default" || (isNamespaceDefault && namespaces.length > 0),
    namespaces,
    ...(isRemote ? { bgp: { peers: undefined } } : readLocal()),
  };
}

/** Ranges can be in the group itself, in one entry per IP family, or in lists of entries. */
function listEntries(body: FieldReader): readonly FieldReader[] {
  const entries = ["v4pool", "v6pool", "v4pools", "v6pools"].flatMap((field) => {
    const items = body.items(field);
    // The location of a single entry has no index.
    return items.length === 0 || Array.isArray(body.value(field)) ? items : body.child(field);
  });
  return body.value("pool") !== undefined || entries.length === 0 ? [body, ...entries] : entries;
}

/**
 * Version 1 routes an address that is not in a subnet of the node's interface. A Node does not list the addresses of
 * all its interfaces, so a pool keeps layer 2 unless its aggregation, which only routes use, confirms the guess.
 */
function readV1Announcement(
  pool: FieldReader,
  entries: readonly FieldReader[],
  l2: L2Rules | undefined,
  nodeIps: readonly Ip[],
): Partial<PoolDraft> {
  if (nodeIps.length === 0) {
    const text =
      "PureLB routes a local group whose subnet is on no node, and Berth then needs spec.bgp: {} and a BGPPeer. To check that, import the Nodes too";
    addNote(pool.report, "", text);
    return { l2 };
  }
  const subnets = entries.flatMap((entry) => {
    const text = entry.text("subnet");
    const cidr = parseCidr(text);
    const isAggregated = (entry.text("aggregation") || "default") !== "default";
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
  pool.note(text);
  const bothL2 = l2 ?? { interfaces: [], nodeSelector: undefined, preferred: [] };
  return { l2: isOnlyRouted ? undefined : bothL2, bgp: { peers: undefined }, hasKnownSubnets };
}

function noteAllocationDifferences(pool: FieldReader): void {
  if (pool.isTrue("multiPool")) {
    const text =
      "multiPool is not supported: Berth assigns one address per IP family, not one per range. Each Service keeps the first address of each family in its status";
    pool.note(text);
  }
  if (pool.isTrue("balancePools")) {
    pool.note(
      "balancePools is not supported: Berth assigns the lowest free address first, instead of alternating between ranges",
    );
  }
}

/**
 * In PureLB, `default` means the interface of the default route. Berth's default is the interface whose subnet contains
 * the address.
 */
function readInterfaces(report: Report, agents: readonly FieldReader[]): L2Rules | undefined {
  const names = agents.flatMap((agent) => {
    const spec = agent.child("spec").raw;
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
