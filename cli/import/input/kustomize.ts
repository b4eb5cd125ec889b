/**
 * Reads what a Kustomization includes and what it changes. The import follows local resources, but applies no changes:
 * that would take a second implementation of Kustomize. It does not run `kubectl kustomize` either, which downloads
 * remote resources.
 */
import { asObject, asText, fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { parseDocuments } from "./documents.ts";
import { decodeText } from "./encoding.ts";
import { readList, readString, readStrings } from "./fields.ts";

/** A field of a Kustomization that changes or generates objects. */
export interface Change {
  readonly field: string;
  /** The field's content as `key: value` lines, or the content of a file that it names. */
  readonly text: string;
  /** The same content, parsed. */
  readonly value: Json | undefined;
}

export interface Kustomization {
  /** A component's changes apply to the Kustomization that includes it. */
  readonly isComponent: boolean;
  /** Files, directories and URLs. */
  readonly resources: readonly string[];
  readonly components: readonly string[];
  /** Files that become ConfigMaps, Secrets or Helm values. They hold whole settings, so they are read like resources. */
  readonly generatorFiles: readonly string[];
  /** Files that hold patches or other fragments. */
  readonly changeFiles: readonly { readonly field: string; readonly path: string }[];
  readonly changes: readonly Change[];
}

export const KUSTOMIZATION_NAME = /^(kustomization\.ya?ml|Kustomization)$/;
/** The files that kubectl reads from a directory. */
export const MANIFEST_NAME = /\.(ya?ml|json)$/;

const RESOURCE_FIELDS = ["resources", "bases", "components"];
const GENERATOR_FIELDS = ["configMapGenerator", "secretGenerator", "helmCharts"];
/** These change nothing that a pool, a peer or a Service's patch is made from. Any other field may, even one that is added later. */
// biome-ignore format: a table
const HARMLESS_FIELDS = [
  "apiVersion", "kind", "metadata", "images", "replicas", "generatorOptions", "sortOptions",
  "buildMetadata", "crds", "configurations", "openapi", "helmGlobals",
];

/** Returns undefined if the file is not a single Kustomization, for example because it is invalid or one of Flux's. */
export function parseKustomization(content: Uint8Array | string): Kustomization | undefined {
  const parsed = parseDocuments(decodeText(content).text, { bytes: 0 });
  if (!parsed.ok) return undefined;
  // An empty Kustomization lists no files.
  const [first = {}, ...others] = parsed.value.values.filter((value) => value !== null);
  const raw = asObject(first);
  if (raw === undefined || others.length > 0) return undefined;
  if (asText(raw["apiVersion"])?.startsWith("kustomize.config.k8s.io/") === false) return undefined;
  const changes = readChanges(raw);
  const files = changes.flatMap(({ field }) =>
    listScalars(field, raw[field]).flatMap(({ text }) =>
      // A generator's file can be written as KEY=PATH.
      MANIFEST_NAME.test(text) && !text.includes("\n") ? { field, path: text.replace(/^[^=/]*=/, "") } : [],
    ),
  );
  return {
    isComponent: raw["kind"] === "Component",
    resources: RESOURCE_FIELDS.flatMap((field) => readStrings(raw[field])),
    components: readStrings(raw["components"]),
    generatorFiles: files.filter(({ field }) => GENERATOR_FIELDS.includes(field)).map(({ path }) => path),
    changeFiles: files.filter(({ field }) => !GENERATOR_FIELDS.includes(field)),
    changes,
  };
}

export function readChanges(raw: JsonObject): readonly Change[] {
  return Object.keys(raw)
    .filter((field) => !RESOURCE_FIELDS.includes(field) && !HARMLESS_FIELDS.includes(field))
    .filter((field) => readList(raw[field]).length > 0)
    .map((field) => ({ field, text: formatFields(field, raw[field]), value: raw[field] }));
}

/** Returns the change in a file that `field` names. */
export function readChangeFile(field: string, content: Uint8Array | string): Change {
  const { text } = decodeText(content);
  const parsed = parseDocuments(text, { bytes: 0 });
  return { field, text, value: parsed.ok ? parsed.value.values.flat() : text };
}

/** Returns every scalar within `value` as a `key: value` line. */
export function formatFields(field: string, value: Json | undefined): string {
  return listScalars(field, value)
    .map(({ key, text }) => (text.includes("\n") ? text : `${key}: ${text}`))
    .join("\n");
}

/** The type may be a variable. */
export function mayBeLoadBalancer({ spec }: JsonObject): boolean {
  return !/^(ClusterIP|NodePort|ExternalName|)$/.test(readString(fields(spec)["type"] ?? "") ?? "a template");
}

/** False only if the change cannot affect the Service. Of a selector, only the kind is compared. */
export function mayChangeService({ field, value }: Change, service: JsonObject): boolean {
  const namespace = readString(fields(service["metadata"])["namespace"]) ?? "";
  // Without a value, the field sets only a missing namespace.
  if (/namespace$/i.test(field)) return namespace !== (value ?? namespace) || namespace === "";
  if (/^(patches|replacements)/.test(field)) return readList(value).some(selectsServices);
  return ![...GENERATOR_FIELDS, "generators", "vars", "validators", "version"].includes(field);
}

/** `entry` is a patch or a replacement: an item of the field, or of a file that the field names. */
function selectsServices(entry: Json | undefined): boolean {
  if (typeof entry === "string") {
    const isFile = !/[\n:]/.test(entry);
    // A manifest is read as a change of its own.
    return isFile ? !MANIFEST_NAME.test(entry) : namedKinds({ text: entry }).includes("Service");
  }
  const { target, targets, patch, path, kind, op } = fields(entry);
  const selectors = target ? [target] : readList(targets).map((item) => fields(item)["select"]);
  // A selector's kind is a regular expression.
  if (selectors.length > 0)
    return selectors.some((one) => !/^(?!Service$)\w+$/.test(readString(fields(one)["kind"]) ?? ""));
  return op === undefined && (kind === "Service" || ((patch ?? path) !== undefined && selectsServices(patch ?? path)));
}

/** Returns the kinds that a change names, as its target or in a patch. */
export function namedKinds({ text }: Pick<Change, "text">): readonly string[] {
  return [...text.matchAll(/\bkind["']?\s*:\s*["']?(\w+)/g)].map(([, kind = ""]) => kind);
}

/** Returns every scalar within `value`, each with the nearest key. */
function listScalars(key: string, value: Json | undefined): readonly { key: string; text: string }[] {
  if (Array.isArray(value)) return value.flatMap((item) => listScalars(key, item));
  const raw = asObject(value);
  if (raw === undefined) return [{ key, text: String(value) }];
  return Object.entries(raw).flatMap(([field, item]) => listScalars(field, item));
}
