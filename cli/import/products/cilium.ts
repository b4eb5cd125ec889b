/**
 * Imports from Cilium's LB IPAM: CiliumLoadBalancerIPPools of both API versions, and the L2 announcement policies and
 * BGP objects. The "settings" are Cilium's Helm values or the content of its ConfigMap.
 */

import type { ParsedRange } from "../../../lib/address/user-input.ts";
import { parseConditions } from "../../../lib/model/conditions.ts";
import type { Json } from "../../../lib/model/decode.ts";
import type { LabelSelector } from "../../../lib/model/selector.ts";
import { type FieldReader, readersOfKind } from "../input/field-reader.ts";
import { readList, readString } from "../input/fields.ts";
import { type FoundConfig, type FoundObject, noteUnknownKinds, type ProductMatchers } from "../input/find.ts";
import { addNote, addProblem, type Report } from "../input/report.ts";
import { readRange, readRanges, withoutFirstAndLast } from "../pools/addresses.ts";
import { type Advertisement, mergeAdvertisements } from "../pools/advertisements.ts";
import { type PoolDraft, readPoolSpec, readValidItems } from "../pools/pools.ts";
import { formatSelector, fromExpressions, readSelector, toExpressions } from "../pools/selectors.ts";
import type { ServiceRules } from "../services/migration.ts";
import { BGP_KINDS, bgpRulesFor, readAdvertisedServices } from "./cilium-bgp.ts";
import { policiesFor, readPolicy } from "./cilium-l2.ts";

const POOL_KIND = "CiliumLoadBalancerIPPool";
const POLICY_KIND = "CiliumL2AnnouncementPolicy";
const POOL_FIELDS = ["blocks", "cidrs", "allowFirstLastIPs", "disabled", "serviceSelector"];
/** In Cilium's Service selectors, these keys stand for the Service's namespace and name. */
const NAMESPACE_KEY = "io.kubernetes.service.namespace";
const NAME_KEY = "io.kubernetes.service.name";
/** The setting for Services without a class, as named in the Helm values and in the ConfigMap. */
const DEFAULT_IPAM_KEYS = ["defaultLBServiceIPAM", "default-lb-service-ipam"];

export const ciliumMatchers: ProductMatchers = {
  // Most of Cilium's kinds, such as network policies, have nothing to do with load balancing.
  isProductObject: (apiVersion, kind) =>
    apiVersion.startsWith("cilium.io/") && /^Cilium(L2|LoadBalancer|BGP)/i.test(kind),
  isSettings: (raw) => DEFAULT_IPAM_KEYS.some((key) => key in raw),
  textPattern: /kind["']?\s*:\s*["']?Cilium(LoadBalancerIPPool|L2AnnouncementPolicy|BGP\w+)\b/,
};

/** Each annotation also has an older name, such as io.cilium/lb-ipam-ips. */
const ANNOTATION_PREFIX = /^(lbipam\.cilium\.io\/|io\.cilium\/lb-ipam-)/;
const CLASSES = ["io.cilium/l2-announcer", "io.cilium/bgp-control-plane"];

export const ciliumServiceRules: ServiceRules = {
  product: "Cilium",
  isManaged: ({ meta, loadBalancerClass = "", conditions }) =>
    CLASSES.includes(loadBalancerClass) ||
    conditions.some(({ type }) => /cilium.*ipam/i.test(type)) ||
    Object.keys(meta.annotations).some((name) => ANNOTATION_PREFIX.test(name)),
  // Node IPAM publishes the nodes' own addresses and uses no pool.
  isIgnored: ({ loadBalancerClass }) => loadBalancerClass === "io.cilium/node",
  readRequests: ({ meta: { annotations } }) => {
    const read = (name: string) =>
      annotations[`lbipam.cilium.io/${name}`] || annotations[`io.cilium/lb-ipam-${name}`] || undefined;
    return { ips: read("ips"), sharingKey: read("sharing-key") };
  },
  clearsStatus: true,
  annotations: { all: ANNOTATION_PREFIX, known: /[/-](ips|sharing-key)$/ },
};

export function readCiliumPools(report: Report, { objects, settings }: FoundConfig): readonly PoolDraft[] {
  const ofKind = (kind: string) => readersOfKind(report, objects, kind);
  noteUnknownKinds(report, objects, [POOL_KIND, POLICY_KIND, ...BGP_KINDS]);
  if (ofKind(POOL_KIND).length > 0) {
    const text =
      "Cilium clears a Service's addresses when its pool is deleted. Before you delete Cilium's pools, every Service must request its current addresses. The patch commands do that for the Services in the input";
    addNote(report, "", text);
  }
  const advertised = readAdvertisedServices(report, objects);
  noteDefaultIpam(report, settings);
  const policies = ofKind(POLICY_KIND).flatMap((object) => readPolicy(object.child("spec")) ?? []);
  return readValidItems(report, ofKind(POOL_KIND), (object) => readPool(object, policies, advertised));
}

function noteDefaultIpam(report: Report, settings: readonly FoundObject[]): void {
  const values = settings.flatMap(({ raw }) => DEFAULT_IPAM_KEYS.flatMap((key) => readString(raw[key]) || []));
  if (values.every((value) => value === "lbipam")) return;
  const text =
    "Cilium's pools serve only Services with one of its classes. Berth handles every LoadBalancer Service without a class. To limit Berth to class berth.dev/l2, set BERTH_CLASS_LESS=false";
  addNote(report, "", text);
}

function readPool(
  object: FieldReader,
  policies: readonly Advertisement[],
  advertised: readonly LabelSelector[],
): PoolDraft | undefined {
  const { name, pool } = readPoolSpec(object, POOL_FIELDS);
  const conditions = parseConditions(object.child("status").value("conditions"));
  if (conditions.some(({ type, status }) => /conflict/i.test(type) && status === "True")) {
    object.note("Not imported: it overlaps another pool, so Cilium assigns no addresses from it");
    return undefined;
  }
  const selector = readSelector(pool.child("serviceSelector"));
  if (selector === undefined) return undefined;
  const isDisabled = pool.isTrue("disabled");
  if (isDisabled) {
    const text =
      "The pool is disabled in Cilium. Berth will not assign its addresses automatically, but Services can still request them";
    pool.note(text);
  }
  const matching = policiesFor(policies, selector);
  const bgp = bgpRulesFor(pool.report, advertised, selector);
  if (bgp === undefined && matching.length === 0) {
    const text = `No ${POLICY_KIND} in the input announces this pool, and no BGP advertisement does, but Berth will announce it from every node. If you have either, import it too`;
    pool.note(text);
  }
  const access = convertSelector(pool, selector);
  return {
    at: object.at,
    name,
    ranges: readBlocks(pool, object.value("apiVersion") === "cilium.io/v2alpha1"),
    ...access,
    autoAssign: access.autoAssign && !isDisabled,
    l2: matching.length === 0 ? undefined : mergeAdvertisements(pool, "Cilium", matching),
    bgp,
  };
}

/** `cidrs` is the name that `blocks` had until Cilium 1.15. Those versions reserve a CIDR's ends by default. */
function readBlocks(pool: FieldReader, isAlphaVersion: boolean): readonly ParsedRange[] {
  const blocks = ["blocks", "cidrs"].flatMap((field) => {
    const values = readList(pool.value(field));
    return pool.items(field).map((block, index) => ({ block, value: values[index] }));
  });
  if (blocks.length === 0) return readRanges(pool, "blocks");
  const ranges = blocks.flatMap(({ block, value }) => readBlock(block, value));
  const trimmed = ranges.map(withoutFirstAndLast);
  const allowsEnds = pool.boolean("allowFirstLastIPs");
  if (allowsEnds === false || (allowsEnds === undefined && pool.items("cidrs").length > 0)) return trimmed;
  const hasEnds = trimmed.some((range, index) => range !== ranges[index]);
  if (allowsEnds === undefined && hasEnds && isAlphaVersion) {
    const text =
      "The first and last address of each CIDR are included, as in Cilium 1.16 and later. Earlier versions reserve them. To keep them unused, add them to spec.excluded";
    pool.note(text);
  }
  return ranges;
}

/** @param value the list item itself, which the problem quotes if it is not an object */
function readBlock(block: FieldReader, value: Json | undefined): readonly ParsedRange[] {
  block.noteUnknown(["cidr", "start", "stop"]);
  const [start, stop] = [block.text("start"), block.text("stop")];
  if (block.text("cidr") !== "") return readRanges(block, "cidr");
  if (start !== "") return readRange(block, block.at, stop === "" ? start : `${start}-${stop}`);
  const reason = "must have cidr, or start with an optional stop in the same list item";
  addProblem(block.report, block.at, readString(value) ?? stop, reason);
  return [];
}

/** Splits Cilium's Service selector into an IPPool's rules. An IPPool cannot select Services by name. */
function convertSelector(
  pool: FieldReader,
  selector: LabelSelector,
): Pick<PoolDraft, "autoAssign" | "namespaces" | "namespaceSelector" | "serviceSelector"> {
  const {
    byNamespace = [],
    byName = [],
    byLabel = [],
  } = Object.groupBy(toExpressions(selector), ({ key }) =>
    key === NAMESPACE_KEY ? "byNamespace" : key === NAME_KEY ? "byName" : "byLabel",
  );
  // Without the list of names, other Services would take the addresses that are meant for those names.
  const autoAssign = !byName.some(({ operator }) => operator === "In");
  if (byName.length > 0) {
    const outcome = autoAssign
      ? "The Services that it excludes can get addresses from this pool. To prevent that, exclude them by label"
      : "The pool has autoAssign: false instead. Name it in the berth.dev/pool annotation of these Services";
    pool.note(
      `An IPPool cannot select Services by name, so ${formatSelector(fromExpressions(byName))} was not imported. ${outcome}`,
    );
  }
  const serviceSelector = byLabel.length === 0 ? undefined : fromExpressions(byLabel);
  const [first, ...others] = byNamespace;
  if (first === undefined || (first.operator === "In" && others.length === 0))
    return { autoAssign, serviceSelector, namespaces: first?.values };
  const byNamespaceLabel = byNamespace.map((expression) => ({ ...expression, key: "kubernetes.io/metadata.name" }));
  return { autoAssign, serviceSelector, namespaceSelector: fromExpressions(byNamespaceLabel) };
}
