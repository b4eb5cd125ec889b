/** Imports from OpenELB (formerly Porter). Each Eip object is a pool with one range. */

import { asText, fields } from "../../../lib/model/decode.ts";
import type { L2Rules, LabelSelector } from "../../../lib/model/selector.ts";
import { type FieldReader, readersOfKind } from "../input/field-reader.ts";
import { readStringMap } from "../input/fields.ts";
import type { FoundConfig, ProductMatchers } from "../input/find.ts";
import { addNote, type Report } from "../input/report.ts";
import { readRanges } from "../pools/addresses.ts";
import { type PoolDraft, readPoolSpec, readValidItems, shiftPrioritiesAboveZero } from "../pools/pools.ts";
import type { ServiceRules } from "../services/migration.ts";
import type { RecordedUse } from "../services/recorded-use.ts";

/** OpenELB has only objects, and no settings in ConfigMaps or Helm values. */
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

export const openelbServiceRules: ServiceRules = {
  product: "OpenELB",
  isManaged: ({ meta }) => OPT_IN_ANNOTATION in meta.annotations,
  readRequests: ({ meta }) => ({
    ips: readAnnotation(meta.annotations, "eip", "v1alpha1"),
    pool: readAnnotation(meta.annotations, "eip", "v1alpha2"),
  }),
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
  if (objects.length > 0) {
    const text = `OpenELB handles only Services with the ${OPT_IN_ANNOTATION} annotation. Berth handles every LoadBalancer Service without a class. To limit Berth to class berth.dev/l2, set BERTH_CLASS_LESS=false`;
    addNote(report, "", text);
  }
  const drafts = readValidItems(report, readersOfKind(report, objects, "Eip"), readEip);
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
function readEip(object: FieldReader): PoolDraft {
  const { name, pool } = readPoolSpec(object, FIELDS);
  const isDefault = Object.entries(object.child("metadata").stringMap("annotations")).some(
    ([annotation, value]) => annotation.endsWith(".kubesphere.io/is-default-eip") && value === "true",
  );
  const namespaceScope = { namespaces: pool.strings("namespaces"), namespaceSelector: readNamespaceSelector(pool) };
  const isNamespaceScoped = namespaceScope.namespaces.length > 0 || namespaceScope.namespaceSelector !== undefined;
  const isDisabled = pool.isTrue("disable");
  if (isDisabled)
    pool.note(
      "The Eip is disabled in OpenELB. Berth will not assign its addresses automatically, but Services can still request the pool by name",
    );
  if (isDefault && isNamespaceScoped)
    pool.note("The default Eip applies to all namespaces, so its namespace restrictions were not imported");
  if (!isDefault && isNamespaceScoped) {
    const text =
      "Services in other namespaces cannot use this pool, even if they request it by name. When it is full, Services in its namespaces get addresses from other pools";
    pool.note(text);
  }
  const priority = pool.integer("priority") ?? 0;
  const protocol = pool.text("protocol") || "bgp";
  return {
    at: object.at,
    name,
    ranges: readRanges(pool, "address"),
    autoAssign: !isDisabled && (isDefault || isNamespaceScoped),
    ...(isDefault || !isNamespaceScoped ? {} : { ...namespaceScope, priority }),
    ...(protocol === "bgp" ? { bgp: { peers: undefined } } : { l2: readInterface(pool, protocol) }),
  };
}

function readNamespaceSelector(pool: FieldReader): LabelSelector | undefined {
  const matchLabels = pool.stringMap("namespaceSelector");
  return Object.keys(matchLabels).length === 0 ? undefined : { matchLabels, matchExpressions: [] };
}

function readInterface(pool: FieldReader, protocol: string): L2Rules | undefined {
  if (protocol !== "layer2" && protocol !== "vip") pool.reject("protocol", "must be one of: layer2, vip, bgp");
  if (protocol === "vip") pool.note("Berth announces this pool like any other, so keepalived is not needed");
  const name = asText(pool.value("interface"))?.trim() ?? "";
  if (name === "") return undefined;
  if (!name.startsWith("can_reach:")) return { interfaces: [name], nodeSelector: undefined, preferred: [] };
  const text = `${name} was not imported. Berth announces each address on the interface whose subnet contains it. To use another interface, set spec.l2.interfaces`;
  pool.note(text);
  return undefined;
}
