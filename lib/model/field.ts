/**
 * Declares the fields of a custom resource. One declaration gives the type (`Values`), the parser (`parseFields`) and
 * the serialiser (`fieldsJson`), and test/crds compares it with the CRD:
 *
 *     const BFD_FIELDS = { intervalMs: field.withDefault(field.integer, 300) };
 *     const SPEC_FIELDS = { asn: field.required(field.integer), bfd: field.optionalObject(BFD_FIELDS) };
 *     type Spec = field.Values<typeof SPEC_FIELDS>; // { asn: number; bfd?: { intervalMs: number } }
 *
 * As in decode.ts, a value of the wrong type is treated as absent. A schema library would do the same job, but the
 * smallest that was measured (valibot) adds 1.7 MiB to each speaker.
 */
import { asBoolean, asInteger, asObject, asText, fields, items, type Json, type JsonObject } from "./decode.ts";

/** The result for a value that must not be guessed. It makes the enclosing list or object invalid too. */
export const INVALID = Symbol("invalid");

export interface Field<T> {
  /** `raw` is undefined if the field is absent. */
  parse(raw: Json | undefined): T | typeof INVALID;
  /** Returns undefined to omit the field. */
  toJson(value: NonNullable<T>): Json | undefined;
  /** See `named`. */
  readonly jsonName?: string;
  /** See `inline`. */
  readonly isInline?: boolean;
}

/** The fields of an object, in the order in which they are serialised. */
type Fields = Readonly<Record<string, Field<unknown>>>;

type ValueOf<F> = F extends Field<infer T> ? T : never;

/** The type of a parsed object. A field that can be undefined is optional. */
export type Values<F extends Fields> = {
  readonly [K in keyof F as undefined extends ValueOf<F[K]> ? never : K]: ValueOf<F[K]>;
} & {
  readonly [K in keyof F as undefined extends ValueOf<F[K]> ? K : never]?: ValueOf<F[K]>;
};

/** Returns undefined if a field is invalid. Absent fields get no property, which saves memory. */
export function parseFields<F extends Fields>(declared: F, raw: Json | undefined): Values<F> | undefined {
  const source = fields(raw);
  const values: Record<string, unknown> = {};
  for (const name in declared) {
    const field = declared[name] as Field<unknown>;
    const value = field.parse(field.isInline ? source : source[field.jsonName ?? name]);
    if (value === INVALID) return undefined;
    if (value !== undefined) values[name] = value;
  }
  return values as Values<F>;
}

/** Undefined values and undeclared properties are omitted, and the order is fixed, so equal values give equal JSON. */
export function fieldsJson<F extends Fields>(declared: F, values: Values<F>): JsonObject {
  const result: Record<string, Json> = {};
  for (const name in declared) {
    const field = declared[name] as Field<unknown>;
    const value = (values as Readonly<Record<string, NonNullable<unknown>>>)[name];
    const json = value === undefined ? undefined : field.toJson(value);
    if (field.isInline) Object.assign(result, json);
    else if (json !== undefined) result[field.jsonName ?? name] = json;
  }
  return result;
}

/**
 * Copies the declared fields, absent ones as undefined. The result is thus `Required`, which a hand-written copy that
 * omits an optional field is not.
 */
export function pickFields<F extends Fields>(declared: F, source: Values<F>): Required<Values<F>> {
  const values: Readonly<Record<string, unknown>> = source;
  return Object.fromEntries(Object.keys(declared).map((name) => [name, values[name]])) as Required<Values<F>>;
}

/** A field whose parsed value is JSON already. */
export function plain<T extends Json | undefined>(parse: (raw: Json | undefined) => T): Field<T> {
  return { parse, toJson: (value) => value };
}

export const text = plain(asText);
export const integer = plain(asInteger);
export const boolean = plain(asBoolean);
export const textOrEmpty = withDefault(text, "");

export function oneOf<const T extends string>(...choices: readonly T[]): Field<T | undefined> {
  return plain((raw) => choices.find((choice) => choice === raw));
}

/** An absent list is read as an empty one. */
export function list<T extends NonNullable<unknown>>(item: Field<T>): Field<readonly T[]> {
  return {
    parse(raw) {
      const values = items(raw).map(item.parse);
      return values.includes(INVALID) ? INVALID : (values as T[]);
    },
    toJson: (values) => values.map((value) => item.toJson(value) ?? null),
  };
}

/** An absent object is read as an empty one, so its fields get their defaults. */
export function object<F extends Fields>(declared: F): Field<Values<F>> {
  return { parse: (raw) => parseFields(declared, raw) ?? INVALID, toJson: (values) => fieldsJson(declared, values) };
}

/** For a block that turns a feature on, such as `bgp: {}`. Undefined unless the value is an object. */
export function optionalObject<F extends Fields>(declared: F): Field<Values<F> | undefined> {
  const { parse, toJson } = object(declared);
  return { parse: (raw) => asObject(raw) && parse(raw), toJson };
}

/** Nests some of the parent's JSON fields in an object of their own, like Go's `json:",inline"`. */
export function inline<F extends Fields>(declared: F): Field<Values<F>> {
  return { ...object(declared), isInline: true };
}

/** For a field whose name in JSON differs from that of its property. */
export function named<T>(jsonName: string, field: Field<T>): Field<T> {
  return { ...field, jsonName };
}

export function withDefault<T>(field: Field<T | undefined>, defaultValue: NoInfer<T>): Field<T> {
  return { ...field, parse: (raw) => field.parse(raw) ?? defaultValue };
}

/** Invalid if absent. */
export function required<T>(field: Field<T | undefined>): Field<T> {
  return { ...field, parse: (raw) => field.parse(raw) ?? INVALID };
}

/** Undefined if absent or null. Any other value is left to `field`, and so may be invalid. */
export function optional<T>(field: Field<T>): Field<T | undefined> {
  return { ...field, parse: (raw) => (raw === undefined || raw === null ? undefined : field.parse(raw)) };
}

/** Reads an empty list as undefined. */
export function nonEmpty<T>(field: Field<readonly T[]>): Field<readonly T[] | undefined> {
  return {
    ...field,
    parse(raw) {
      const values = field.parse(raw);
      return values !== INVALID && values.length === 0 ? undefined : values;
    },
  };
}

/** Does not serialise "", false, an empty list or an empty object, like Go's `omitempty`. */
export function omitEmpty<T>(field: Field<T>): Field<T> {
  return {
    ...field,
    toJson(value) {
      const json = field.toJson(value);
      const isEmpty = typeof json === "object" ? Object.keys(json ?? {}).length === 0 : json === "" || json === false;
      return isEmpty ? undefined : json;
    },
  };
}
