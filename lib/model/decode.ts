/**
 * Helpers that turn the untyped JSON of API objects into typed values. A field of the wrong type is treated as absent.
 * Each parser checks its own required fields.
 */
import type { Labels, ObjectMeta } from "./meta.ts";

export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json | undefined };

export type JsonObject = { readonly [key: string]: Json | undefined };

export function asObject(raw: Json | undefined): JsonObject | undefined {
  return typeof raw === "object" && raw !== null && !isList(raw) ? raw : undefined;
}

/** The object's fields, or an empty object if the value is not an object. */
export function fields(raw: Json | undefined): JsonObject {
  return asObject(raw) ?? {};
}

export function asText(raw: Json | undefined): string | undefined {
  return typeof raw === "string" ? raw : undefined;
}

export function asInteger(raw: Json | undefined): number | undefined {
  return typeof raw === "number" && Number.isSafeInteger(raw) ? raw : undefined;
}

export function asBoolean(raw: Json | undefined): boolean | undefined {
  return typeof raw === "boolean" ? raw : undefined;
}

/** The items of a list, or an empty list if the value is not a list. */
export function items(raw: Json | undefined): readonly Json[] {
  return isList(raw) ? raw : [];
}

/** The strings in a list. Items of other types are skipped. */
export function texts(raw: Json | undefined): readonly string[] {
  return items(raw).filter((item) => typeof item === "string");
}

/** Like `texts`, for names that never contain white space. A YAML block scalar can add a trailing newline or space. */
export function trimmedTexts(raw: Json | undefined): readonly string[] {
  return texts(raw).map((text) => text.trim());
}

/** The string-valued entries of an object, such as labels or annotations. */
export function textMap(raw: Json | undefined): Labels {
  const copy = { ...fields(raw) };
  for (const key of Object.keys(copy)) if (typeof copy[key] !== "string") delete copy[key];
  return copy as Labels;
}

/** Parses the metadata of any object (Kubernetes API conventions, "Metadata"). Returns undefined if it has no name. */
export function parseMeta(raw: Json): ObjectMeta | undefined {
  const meta = fields(fields(raw)["metadata"]);
  const name = asText(meta["name"]);
  if (name === undefined || name === "") return undefined;
  return {
    name,
    namespace: asText(meta["namespace"]) ?? "",
    uid: asText(meta["uid"]) ?? "",
    resourceVersion: asText(meta["resourceVersion"]) ?? "",
    generation: asInteger(meta["generation"]) ?? 0,
    creationTimestamp: asText(meta["creationTimestamp"]) ?? "",
    deletionTimestamp: asText(meta["deletionTimestamp"]),
    labels: textMap(meta["labels"]),
    annotations: textMap(meta["annotations"]),
    finalizers: texts(meta["finalizers"]),
  };
}

/**
 * Serialises a value with the keys of every object sorted, so that equal values give equal text whatever order they
 * were stored in.
 */
export function sortedJson(raw: Json | undefined): string {
  const sortKeys = (_key: string, value: Json): Json => {
    const object = asObject(value);
    return object === undefined
      ? value
      : Object.fromEntries(Object.entries(object).sort(([left], [right]) => (left < right ? -1 : 1)));
  };
  return JSON.stringify(raw, sortKeys) ?? "";
}

function isList(raw: Json | undefined): raw is readonly Json[] {
  return Array.isArray(raw);
}

/**
 * Parses JSON text, such as an annotation's value. Invalid JSON gives `[]`, which both `items` and `fields` read as
 * empty.
 */
export function parseJson(text: string): Json {
  try {
    return JSON.parse(text) as Json;
  } catch {
    return [];
  }
}

const LAST_APPLIED_ANNOTATION = "kubectl.kubernetes.io/last-applied-configuration";

/**
 * Returns a warning if the last `kubectl apply` had `FIELD:` without a value in the spec. YAML reads that as null, and
 * the API server drops it, so the feature that `FIELD: {}` would turn on stays off. Call it only while the feature is
 * off, because other ways to edit an object leave the annotation unchanged.
 *
 * `kubectl create` leaves no trace of the null. Marking the field `nullable` in the CRD would keep it in that case, but
 * server-side apply, which now rejects the null, would then accept it and turn the feature off.
 */
export function nullBlockWarning({ annotations }: ObjectMeta, field: string, feature: string): string | undefined {
  const applied = annotations[LAST_APPLIED_ANNOTATION];
  if (applied === undefined || fields(fields(parseJson(applied))["spec"])[field] !== null) return undefined;
  return `spec.${field} has no value, so ${feature} is off. Write "${field}: {}" to turn it on, or remove the line`;
}
