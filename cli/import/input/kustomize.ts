/**
 * Reads what a Kustomization includes and what it changes. The import follows local resources, but applies no changes:
 * that would take a second implementation of Kustomize. It does not run `kubectl kustomize` either, which downloads
 * remote resources.
 */
import { asObject, asText, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { parseDocuments } from "./documents.ts";
import { decodeText } from "./encoding.ts";
import { readList, readStrings } from "./fields.ts";

/** A field of a Kustomization that changes or generates objects. */
export interface Change {
  readonly field: string;
  /** The field's content as `key: value` lines, or the content of a file that it names. */
  readonly text: string;
}

export interface Kustomization {
  /** A component's changes apply to the Kustomization that includes it. */
  readonly isComponent: boolean;
  /** Files, directories and URLs. */
  readonly resources: readonly string[];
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
/** These change nothing that a pool or a peer is made from. Any other field may, even one that is added later. */
// biome-ignore format: a table
const HARMLESS_FIELDS = [
  "apiVersion", "kind", "metadata", "namespace", "images", "replicas", "generatorOptions", "sortOptions",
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
    generatorFiles: files.filter(({ field }) => GENERATOR_FIELDS.includes(field)).map(({ path }) => path),
    changeFiles: files.filter(({ field }) => !GENERATOR_FIELDS.includes(field)),
    changes,
  };
}

export function readChanges(raw: JsonObject): readonly Change[] {
  return Object.keys(raw)
    .filter((field) => !RESOURCE_FIELDS.includes(field) && !HARMLESS_FIELDS.includes(field))
    .filter((field) => readList(raw[field]).length > 0)
    .map((field) => {
      const lines = listScalars(field, raw[field]).map(({ key, text }) =>
        text.includes("\n") ? text : `${key}: ${text}`,
      );
      return { field, text: lines.join("\n") };
    });
}

/** Returns the kinds that a change names, as its target or in a patch. */
export function namedKinds({ text }: Change): readonly string[] {
  return [...text.matchAll(/\bkind["']?\s*:\s*["']?(\w+)/g)].map(([, kind = ""]) => kind);
}

/** Returns every scalar within `value`, each with the nearest key. */
function listScalars(key: string, value: Json | undefined): readonly { key: string; text: string }[] {
  if (Array.isArray(value)) return value.flatMap((item) => listScalars(key, item));
  const raw = asObject(value);
  if (raw === undefined) return [{ key, text: String(value) }];
  return Object.entries(raw).flatMap(([field, item]) => listScalars(field, item));
}
