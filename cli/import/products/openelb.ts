/**
 * Imports from OpenELB (formerly Porter). Each Eip object is a pool with one range, and becomes a `PoolDraft`: the same
 * pool in the fields of Berth's IPPool. `at` is a location in the input, and `at.object` is the kind and name of the
 * object there.
 */
import { asText, fields, type JsonObject } from "../../../lib/model/decode.ts";
import type { L2Rules, LabelSelector } from "../../../lib/model/selector.ts";
import {
  noteUnknownFields,
  readBoolean,
  readInteger,
  readName,
  readString,
  readStringMap,
  readStrings,
} from "../input/fields.ts";
import type { FoundConfig, FoundObject, ProductMatchers } from "../input/find.ts";
import { addNote, addProblem, childLocation, type Report } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { type PoolDraft, readValidItems, shiftPrioritiesAboveZero } from "../pools/pools.ts";
import type { ServiceRules } from "../services/migration.ts";
import type { RecordedUse } from "../services/recorded-use.ts";

/**
 * How to recognise OpenELB's configuration in the input. It has only objects, and no settings in ConfigMaps or Helm
 * values. Strings that match `textPattern` are parsed as embedded YAML.
 */
export const openelbMatchers: ProductMatchers = {
  isProductObject: (apiVersion, kind) =>
    apiVersion.startsWith("network.kubesphere.io/") && ["Eip", "BgpConf", "BgpPeer"].includes(kind),
  isSettings: () => false,
  speakerImage: /openelb-speaker/,
  textPattern: /kind["']?\s*:\s*["']?(Eip|BgpConf|BgpPeer)\b/,
};

const ANNOTATION_DOMAIN = /^[a-z0-9.-]*\b(openelb|porter)\.kubesphere\.io\//;
const OPT_IN_ANNOTATION = "lb.kubesphere.io/v1alpha1";
const FIELDS = [
  "address",
  "protocol",
  "interface",
  "disable",
  "usingKnownIPs",
  "priority",
  "namespaces",
  "namespaceSelector",
];

/** Which Services OpenELB manages, and how they request an address or a pool from it. */
export const openelbServiceRules: ServiceRules = {
  product: "OpenELB",
  isManaged: ({ meta }) => OPT_IN_ANNOTATION in meta.annotations,
  readRequests: ({ meta }) => ({
    ips: readAnnotation(meta.annotations, "eip", "v1alpha1"),
    pool: readAnnotation(meta.annotations, "eip", "v1alpha2"),
  }),
  /** `all` matches OpenELB's annotations. Those that do not also match `known` are reported as unsupported. */
  annotations: { all: ANNOTATION_DOMAIN, known: /^(eip|protocol|layer2)\./ },
};

function readAnnotation(
  annotations: Readonly<Record<string, string>>,
  prefix: string,
  version: string,
): string | undefined {
  return ["openelb", "porter"]
    .map((name) => annotations[`${prefix}.${name}.kubesphere.io/${version}`])
    .find((text) => text !== undefined);
}

export function readOpenelbPools(report: Report, { objects }: FoundConfig): readonly PoolDraft[] {
  const eips = objects.filter(({ raw }) => raw["kind"] === "Eip");
  if (objects.length > 0) {
    const text = `OpenELB handles only Services with the ${OPT_IN_ANNOTATION} annotation. Berth handles every LoadBalancer Service without a class. To limit Berth to class berth.dev/l2, set BERTH_CLASS_LESS=false`;
    addNote(report, "", text);
  }
  const drafts = readValidItems(report, eips, (object) => readEip(report, object));
  const ranked = drafts.filter(({ priority }) => priority !== undefined);
  // Priorities that are all equal have no effect, so they are dropped.
  const isOrdered = new Set(ranked.map(({ priority }) => priority)).size > 1;
  return isOrdered ? shiftPrioritiesAboveZero(drafts) : drafts.map((draft) => ({ ...draft, priority: undefined }));
}

/** An Eip's `status.used` maps each assigned address to its Services. */
export function readOpenelbUse({ objects }: FoundConfig): readonly RecordedUse[] {
  return objects.flatMap(({ raw, at }) =>
    Object.entries(readStringMap(fields(raw["status"])["used"])).map(([address, users]) => ({
      source: at.object,
      address,
      users,
    })),
  );
}

/** Only the default Eip and Eips for specific namespaces assign addresses automatically. */
function readEip(report: Report, { raw, at }: FoundObject): PoolDraft {
  const spec = fields(raw["spec"]);
  const location = childLocation(at, "spec");
  const name = readName(report, childLocation(at, "metadata"), raw["metadata"]);
  const noteSubject = `IPPool ${name}`;
  noteUnknownFields(report, at.object, location, spec, FIELDS);
  const isDefault = Object.entries(readStringMap(fields(raw["metadata"])["annotations"])).some(
    ([annotation, value]) => annotation.endsWith(".kubesphere.io/is-default-eip") && value === "true",
  );
  const namespaceScope = {
    namespaces: readStrings(spec["namespaces"]),
    namespaceSelector: readNamespaceSelector(spec),
  };
  const isNamespaceScoped = namespaceScope.namespaces.length > 0 || namespaceScope.namespaceSelector !== undefined;
  const isDisabled = readBoolean(report, location, spec, "disable") === true;
  if (isDisabled)
    addNote(
      report,
      noteSubject,
      "The Eip is disabled in OpenELB. Berth will not assign its addresses automatically, but Services can still request the pool by name",
    );
  if (isDefault && isNamespaceScoped)
    addNote(
      report,
      noteSubject,
      "The default Eip applies to all namespaces, so its namespace restrictions were not imported",
    );
  if (!isDefault && isNamespaceScoped) {
    const text =
      "Services in other namespaces cannot use this pool, even if they request it by name. When it is full, Services in its namespaces get addresses from other pools";
    addNote(report, noteSubject, text);
  }
  const priority = readInteger(report, location, spec, "priority") ?? 0;
  const protocol = readString(spec["protocol"]) || "bgp";
  return {
    at,
    name,
    ranges: readRanges(report, noteSubject, childLocation(location, "address"), spec["address"]),
    autoAssign: !isDisabled && (isDefault || isNamespaceScoped),
    ...(isDefault || !isNamespaceScoped ? {} : { ...namespaceScope, priority }),
    ...(protocol === "bgp"
      ? { bgp: { peers: undefined } }
      : { l2: readInterface(report, noteSubject, protocol, spec, { raw, at }) }),
  };
}

function readNamespaceSelector(spec: JsonObject): LabelSelector | undefined {
  const matchLabels = readStringMap(spec["namespaceSelector"]);
  return Object.keys(matchLabels).length === 0 ? undefined : { matchLabels, matchExpressions: [] };
}

function readInterface(
  report: Report,
  noteSubject: string,
  protocol: string,
  spec: JsonObject,
  { at }: FoundObject,
): L2Rules | undefined {
  if (protocol !== "layer2" && protocol !== "vip") {
    addProblem(report, childLocation(at, "spec.protocol"), protocol, "must be one of: layer2, vip, bgp");
  }
  if (protocol === "vip")
    addNote(report, noteSubject, "Berth announces this pool like any other, so keepalived is not needed");
  const name = asText(spec["interface"])?.trim() ?? "";
  if (name === "") return undefined;
  // `preferred` lists the nodes to prefer for announcing the pool's addresses. An Eip names none.
  if (!name.startsWith("can_reach:")) return { interfaces: [name], nodeSelector: undefined, preferred: [] };
  const text = `${name} was not imported. Berth announces each address on the interface whose subnet contains it. To use another interface, set spec.l2.interfaces`;
  addNote(report, noteSubject, text);
  return undefined;
}
