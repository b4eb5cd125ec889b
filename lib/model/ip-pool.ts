import { type BgpRules, NO_LAYER2, parseBgpRules, usesLayer2 } from "./bgp/rules.ts";
import { parseConditions } from "./conditions.ts";
import {
  asBoolean,
  asInteger,
  asObject,
  asText,
  fields,
  type Json,
  type JsonObject,
  nullBlockWarning,
  parseMeta,
  texts,
} from "./decode.ts";
import type { Condition, ObjectMeta } from "./meta.ts";
import { type L2Rules, type LabelSelector, parseL2Rules, parseLabelSelector } from "./selector.ts";

/**
 * The spec of an IPPool. Address ranges stay as text here: the controller validates them and reports each problem in
 * the pool's conditions.
 */
export interface IPPoolSpec {
  readonly addresses: readonly string[];
  readonly excluded: readonly string[];
  /** If false, only Services that request this pool or one of its addresses get an address from it. */
  readonly autoAssign: boolean;
  /** Skips IPv4 addresses that end in .0 or .255, which some old equipment rejects. */
  readonly avoidBuggyIPs: boolean;
  /** 1 or more. Pools with lower values are tried first, and pools without a priority last. */
  readonly priority: number | undefined;
  readonly access: PoolAccess;
  /** The maximum number of addresses per namespace; undefined for no limit. */
  readonly quota: number | undefined;
  readonly sharing: Sharing;
  /** The nodes and interfaces on which the pool's addresses may be announced. NO_LAYER2 if it uses only BGP. */
  readonly l2: L2Rules;
  /** Absent unless the pool uses BGP. */
  readonly bgp?: BgpRules | undefined;
  /** The unparsed spec, as it was applied. */
  readonly raw: JsonObject;
}

/** A parsed IPPool: its spec, metadata and status. */
export interface IPPool extends IPPoolSpec {
  readonly meta: ObjectMeta;
  readonly status: IPPoolStatus;
  /**
   * The parsed status.lastValidSpec: the last valid spec, which the controller saves and keeps using while the current
   * spec is invalid. Undefined if the field is absent or cannot be parsed.
   */
  readonly lastValid: IPPoolSpec | undefined;
  readonly conditions: readonly Condition[];
}

/** Which Services may share an address. */
export type Sharing = "SameNamespace" | "AcrossNamespaces";

/**
 * Which Services may get addresses from a pool. The two namespace rules are ORed. If neither is set, all namespaces are
 * allowed.
 */
export interface PoolAccess {
  readonly namespaces: readonly string[];
  readonly namespaceSelector: LabelSelector | undefined;
  /** ANDed with the namespace rules. */
  readonly serviceSelector: LabelSelector | undefined;
}

/**
 * The status of an IPPool. Address counts are capped at 2^53 - 1, the largest integer that every JSON parser represents
 * exactly.
 */
export interface IPPoolStatus {
  readonly observedGeneration: number;
  /** spec.addresses joined into one string, because a kubectl column shows only the first item of a list. */
  readonly addresses: string;
  readonly totalIPv4: number;
  readonly totalIPv6: number;
  readonly assignedIPv4: number;
  readonly assignedIPv6: number;
  readonly availableIPv4: number;
  readonly availableIPv6: number;
}

/**
 * Parses an IPPool. Returns undefined only if it has no name or an invalid selector. Ignoring an invalid selector could
 * open the pool to any Service, so the whole pool is rejected. The current CRD schema does not admit invalid selectors.
 */
export function parseIPPool(raw: Json): IPPool | undefined {
  const meta = parseMeta(raw);
  const spec = parseSpec(fields(fields(raw)["spec"]));
  if (meta === undefined || spec === undefined) return undefined;
  const status = fields(fields(raw)["status"]);
  return {
    ...spec,
    meta,
    status: parseStatus(status),
    lastValid: parseLastValid(status["lastValidSpec"]),
    conditions: parseConditions(status["conditions"]),
  };
}

function parseSpec(spec: JsonObject): IPPoolSpec | undefined {
  const bgp = parseBgpRules(spec["bgp"]);
  const l2 = bgp !== undefined && asObject(spec["l2"]) === undefined ? NO_LAYER2 : parseL2Rules(spec["l2"]);
  const access = parsePoolAccess(spec);
  if (l2 === undefined || access === undefined) return undefined;
  return {
    addresses: texts(spec["addresses"]),
    excluded: texts(spec["excluded"]),
    autoAssign: asBoolean(spec["autoAssign"]) ?? true,
    avoidBuggyIPs: asBoolean(spec["avoidBuggyIPs"]) ?? false,
    priority: asPositiveInteger(spec["priority"]),
    access,
    quota: asPositiveInteger(spec["quota"]),
    sharing: spec["sharing"] === "AcrossNamespaces" ? "AcrossNamespaces" : "SameNamespace",
    l2,
    bgp,
    raw: spec,
  };
}

/**
 * The CRD does not validate status.lastValidSpec, so it may contain anything. A value without addresses is treated as
 * absent. The field does not reuse the schema of `spec` for two reasons: that would double the cost of the CRD's
 * validation rules, and a spec saved earlier could become invalid when a new version tightens those rules.
 */
function parseLastValid(raw: Json | undefined): IPPoolSpec | undefined {
  const spec = asObject(raw);
  const parsed = spec && parseSpec(spec);
  return parsed === undefined || parsed.addresses.length === 0 ? undefined : parsed;
}

function parsePoolAccess(spec: JsonObject): PoolAccess | undefined {
  const namespaceSelector = parseOptional(spec["namespaceSelector"], parseLabelSelector);
  const serviceSelector = parseOptional(spec["serviceSelector"], parseLabelSelector);
  if (namespaceSelector === "unreadable" || serviceSelector === "unreadable") return undefined;
  const namespaces = texts(spec["namespaces"]).map((name) => name.trim());
  return { namespaces, namespaceSelector, serviceSelector };
}

function parseOptional<T>(raw: Json | undefined, parse: (raw: Json) => T | undefined): T | undefined | "unreadable" {
  return raw === undefined || raw === null ? undefined : (parse(raw) ?? "unreadable");
}

function asPositiveInteger(raw: Json | undefined): number | undefined {
  const value = asInteger(raw);
  return value !== undefined && value >= 1 ? value : undefined;
}

function parseStatus(status: JsonObject): IPPoolStatus {
  const count = (field: string) => asInteger(status[field]) ?? 0;
  return {
    observedGeneration: count("observedGeneration"),
    addresses: asText(status["addresses"]) ?? "",
    totalIPv4: count("totalIPv4"),
    totalIPv6: count("totalIPv6"),
    assignedIPv4: count("assignedIPv4"),
    assignedIPv6: count("assignedIPv6"),
    availableIPv4: count("availableIPv4"),
    availableIPv6: count("availableIPv6"),
  };
}

/** A part of a valid spec that probably does not do what its author meant. */
export interface SpecWarning {
  readonly reason: "NullBlock" | "InterfaceRegex";
  readonly message: string;
}

/**
 * Syntax that only regular expressions have, or a dot straight after a prefix that the kernel and udev always continue.
 * Other dots are not suspicious: `eth0.*` is a glob for the VLANs of eth0.
 */
const REGEX_SYNTAX = /[\^$[\](){}|+\\]|^(eth|en[opsx]?|bond|wlan|wlp?)?\./;

export function findSpecWarnings(pool: IPPool): readonly SpecWarning[] {
  const nullBlocks = [
    pool.bgp === undefined ? nullBlockWarning(pool.meta, "bgp", "BGP") : undefined,
    usesLayer2(pool) ? undefined : nullBlockWarning(pool.meta, "l2", "layer 2"),
  ];
  const regexes = pool.l2.interfaces.flatMap((name, index) =>
    REGEX_SYNTAX.test(name)
      ? `spec.l2.interfaces[${index}]: "${name}" looks like a regular expression, but only * and ? are wildcards. Use a name or a glob such as eth0 or en*`
      : [],
  );
  return [
    ...nullBlocks.flatMap((message) => (message === undefined ? [] : { reason: "NullBlock" as const, message })),
    ...regexes.map((message) => ({ reason: "InterfaceRegex" as const, message })),
  ];
}
