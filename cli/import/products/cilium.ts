/**
 * Imports from Cilium's LB IPAM: CiliumLoadBalancerIPPools of both API versions, and the L2 announcement policies and
 * BGP objects. The "settings" are Cilium's Helm values or the content of its ConfigMap.
 */
import type { ParsedRange } from "../../../lib/address/user-input.ts";
import { parseConditions } from "../../../lib/model/conditions.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import type { LabelSelector } from "../../../lib/model/selector.ts";
import { noteUnknownFields, readBoolean, readList, readName, readString } from "../input/fields.ts";
import { type FoundConfig, type FoundObject, noteUnknownKinds, type ProductMatchers } from "../input/find.ts";
import { addNote, addProblem, childLocation, type InputLocation, type Report } from "../input/report.ts";
import { readRanges, withoutFirstAndLast } from "../pools/addresses.ts";
import { type Advertisement, mergeAdvertisements } from "../pools/advertisements.ts";
import { type PoolDraft, readValidItems } from "../pools/pools.ts";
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
  const ofKind = (kind: string) => objects.filter(({ raw }) => raw["kind"] === kind);
  noteUnknownKinds(report, objects, [POOL_KIND, POLICY_KIND, ...BGP_KINDS]);
  if (ofKind(POOL_KIND).length > 0) {
    const text =
      "Cilium clears a Service's addresses when its pool is deleted. Before you delete Cilium's pools, every Service must request its current addresses. The patch commands do that for the Services in the input";
    addNote(report, "", text);
  }
  const advertised = readAdvertisedServices(report, objects);
  noteDefaultIpam(report, settings);
  const policies = ofKind(POLICY_KIND).flatMap((object) => readPolicy(report, object) ?? []);
  return readValidItems(report, ofKind(POOL_KIND), (object) => readPool(report, object, policies, advertised));
}

function noteDefaultIpam(report: Report, settings: readonly FoundObject[]): void {
  const values = settings.flatMap(({ raw }) => DEFAULT_IPAM_KEYS.flatMap((key) => readString(raw[key]) || []));
  if (values.every((value) => value === "lbipam")) return;
  const text =
    "Cilium's pools serve only Services with one of its classes. Berth handles every LoadBalancer Service without a class. To limit Berth to class berth.dev/l2, set BERTH_CLASS_LESS=false";
  addNote(report, "", text);
}

function readPool(
  report: Report,
  found: FoundObject,
  policies: readonly Advertisement[],
  advertised: readonly LabelSelector[],
): PoolDraft | undefined {
  const { raw, at } = found;
  const spec = fields(raw["spec"]);
  const location = childLocation(at, "spec");
  const name = readName(report, childLocation(at, "metadata"), raw["metadata"]);
  const noteSubject = `IPPool ${name}`;
  noteUnknownFields(report, at.object, location, spec, POOL_FIELDS);
  const conditions = parseConditions(fields(raw["status"])["conditions"]);
  if (conditions.some(({ type, status }) => /conflict/i.test(type) && status === "True")) {
    addNote(report, at.object, "Not imported: it overlaps another pool, so Cilium assigns no addresses from it");
    return undefined;
  }
  const selector = readSelector(report, childLocation(location, "serviceSelector"), spec["serviceSelector"] ?? {});
  if (selector === undefined) return undefined;
  const isDisabled = readBoolean(report, location, spec, "disabled") === true;
  if (isDisabled) {
    const text =
      "The pool is disabled in Cilium. Berth will not assign its addresses automatically, but Services can still request them";
    addNote(report, noteSubject, text);
  }
  const matching = policiesFor(policies, selector);
  const bgp = bgpRulesFor(report, advertised, selector);
  if (bgp === undefined && matching.length === 0) {
    const text = `No ${POLICY_KIND} in the input announces this pool, and no BGP advertisement does, but Berth will announce it from every node. If you have either, import it too`;
    addNote(report, noteSubject, text);
  }
  const access = convertSelector(report, noteSubject, selector);
  return {
    at,
    name,
    ranges: readBlocks(report, noteSubject, found),
    ...access,
    autoAssign: access.autoAssign && !isDisabled,
    l2: matching.length === 0 ? undefined : mergeAdvertisements(report, noteSubject, "Cilium", matching),
    bgp,
  };
}

/** `cidrs` is the name that `blocks` had until Cilium 1.15. Those versions reserve a CIDR's ends by default. */
function readBlocks(report: Report, noteSubject: string, { raw, at }: FoundObject): readonly ParsedRange[] {
  const spec = fields(raw["spec"]);
  const location = childLocation(at, "spec");
  const blocks = ["blocks", "cidrs"].flatMap((field) =>
    readList(spec[field]).map((block, index) => ({ block, at: childLocation(childLocation(location, field), index) })),
  );
  if (blocks.length === 0) return readRanges(report, noteSubject, childLocation(location, "blocks"), undefined);
  const ranges = blocks.flatMap(({ block, at }) => readBlock(report, noteSubject, at, block));
  const trimmed = ranges.map(withoutFirstAndLast);
  const allowsEnds = readBoolean(report, location, spec, "allowFirstLastIPs");
  if (allowsEnds === false || (allowsEnds === undefined && readList(spec["cidrs"]).length > 0)) return trimmed;
  const hasEnds = trimmed.some((range, index) => range !== ranges[index]);
  if (allowsEnds === undefined && hasEnds && raw["apiVersion"] === "cilium.io/v2alpha1") {
    const text =
      "The first and last address of each CIDR are included, as in Cilium 1.16 and later. Earlier versions reserve them. To keep them unused, add them to spec.excluded";
    addNote(report, noteSubject, text);
  }
  return ranges;
}

function readBlock(report: Report, noteSubject: string, at: InputLocation, block: Json): readonly ParsedRange[] {
  noteUnknownFields(report, noteSubject, at, fields(block), ["cidr", "start", "stop"]);
  const [cidr, start, stop] = ["cidr", "start", "stop"].map((field) => readString(fields(block)[field]));
  if (cidr) return readRanges(report, noteSubject, childLocation(at, "cidr"), cidr);
  if (start) return readRanges(report, noteSubject, at, stop ? `${start}-${stop}` : start);
  addProblem(
    report,
    at,
    readString(block) ?? stop ?? "",
    "must have cidr, or start with an optional stop in the same list item",
  );
  return [];
}

/** Splits Cilium's Service selector into an IPPool's rules. An IPPool cannot select Services by name. */
function convertSelector(
  report: Report,
  noteSubject: string,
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
    addNote(
      report,
      noteSubject,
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
