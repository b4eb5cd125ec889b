/**
 * The IPPool custom resource.
 *
 * To add a pool field, add it to crds/ippool.yaml and to SETTINGS_FIELDS. If speakers need it, use INHERITED_FIELDS
 * instead, and add it to crds/virtualip.yaml too. A test fails if these disagree.
 */
import { BGP_FIELDS, NO_LAYER2, usesLayer2 } from "./bgp/rules.ts";
import { parseConditions } from "./conditions.ts";
import {
  asInteger,
  asObject,
  fields,
  type Json,
  type JsonObject,
  nullBlockWarning,
  parseMeta,
  texts,
  trimmedTexts,
} from "./decode.ts";
import * as field from "./field.ts";
import type { Condition, ObjectMeta } from "./meta.ts";
import { L2_FIELDS, optionalSelector } from "./selector.ts";

/**
 * The fields that speakers need. The controller copies them into each VirtualIP, so that speakers need not read
 * IPPools. Both CRDs must have them. Make a new one optional, because existing VirtualIPs lack it.
 */
export const INHERITED_FIELDS = {
  /** NO_LAYER2 if the pool uses only BGP. */
  l2: field.object(L2_FIELDS),
  /** Absent unless the pool uses BGP. */
  bgp: field.optionalObject(BGP_FIELDS),
};
/** Even an unset field must be present, as undefined, so that code that forgets to copy one does not compile. */
export type InheritedSettings = Required<field.Values<typeof INHERITED_FIELDS>>;

/**
 * Which Services may get addresses from a pool. The two namespace rules are ORed. If neither is set, all namespaces are
 * allowed.
 */
const ACCESS_FIELDS = {
  namespaces: field.plain(trimmedTexts),
  namespaceSelector: optionalSelector,
  /** ANDed with the namespace rules. */
  serviceSelector: optionalSelector,
};

const positiveInteger = field.plain((raw) => {
  const value = asInteger(raw);
  return value !== undefined && value >= 1 ? value : undefined;
});

/** The fields that reach the controller's allocator unchanged. */
const SETTINGS_FIELDS = {
  /** If false, only Services that request this pool or one of its addresses get an address from it. */
  autoAssign: field.withDefault(field.boolean, true),
  /** Pools with lower values are tried first, and pools without a priority last. */
  priority: positiveInteger,
  access: field.inline(ACCESS_FIELDS),
  /** The maximum number of addresses per namespace; undefined for no limit. */
  quota: positiveInteger,
  /** Which Services may share an address. */
  sharing: field.withDefault(field.oneOf("SameNamespace", "AcrossNamespaces"), "SameNamespace"),
  ...INHERITED_FIELDS,
};
export type PoolSettings = Required<field.Values<typeof SETTINGS_FIELDS>>;

const DYNAMIC_IPV6_FIELDS = {
  /** Ranges of the last 64 bits, such as `::1:0-::1:ff`. */
  suffixes: field.plain(texts),
  /** The CIDR that the prefix must lie in. The default is global unicast, which excludes unique local addresses. */
  within: field.withDefault(field.text, "2000::/3"),
};
export type DynamicIPv6Spec = field.Values<typeof DYNAMIC_IPV6_FIELDS>;

/** Marks a pool that the Helm chart manages. The value is the pool's name. */
export const CHART_POOL_ANNOTATION = "berth.dev/helm-pool";

export const DEFAULT_MAX_LEASES = 16;

const DHCP_FIELDS = {
  maxLeases: field.withDefault(positiveInteger, DEFAULT_MAX_LEASES),
  /** An input of every MAC. If absent, the UID of the namespace kube-system is used. */
  clusterName: field.text,
};
export type DhcpSpec = field.Values<typeof DHCP_FIELDS>;

/** Address ranges stay as text here: the controller validates them and reports each problem in the pool's conditions. */
const SPEC_FIELDS = {
  addresses: field.plain(texts),
  /** Absent unless the pool leases its IPv4 addresses from a DHCP server. */
  dhcp: field.optionalObject(DHCP_FIELDS),
  /** Absent unless the pool follows the prefix that the router advertises. */
  dynamicIPv6: field.optionalObject(DYNAMIC_IPV6_FIELDS),
  excluded: field.plain(texts),
  /** Skips IPv4 addresses that end in .0 or .255, which some old equipment rejects. */
  avoidBuggyIPs: field.withDefault(field.boolean, false),
  ...SETTINGS_FIELDS,
};
export interface IPPoolSpec extends field.Values<typeof SPEC_FIELDS> {
  /** The unparsed spec, as it was applied. */
  readonly raw: JsonObject;
}

const integerOrZero = field.withDefault(field.integer, 0);

/** Address counts are capped at 2^53 - 1, the largest integer that every JSON parser represents exactly. */
export const POOL_STATUS_FIELDS = {
  observedGeneration: integerOrZero,
  /** The ranges joined into one string, because a kubectl column shows only the first item of a list. */
  addresses: field.textOrEmpty,
  /** The /64 that `spec.dynamicIPv6` uses. Absent until one is chosen. */
  ipv6Prefix: field.text,
  totalIPv4: integerOrZero,
  totalIPv6: integerOrZero,
  assignedIPv4: integerOrZero,
  assignedIPv6: integerOrZero,
  availableIPv4: integerOrZero,
  availableIPv6: integerOrZero,
};
export type IPPoolStatus = field.Values<typeof POOL_STATUS_FIELDS>;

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

export function poolSettings(pool: IPPoolSpec): PoolSettings {
  return field.pickFields(SETTINGS_FIELDS, pool);
}

/** `source` is a pool or a VirtualIP. */
export function inheritedSettings(source: field.Values<typeof INHERITED_FIELDS>): InheritedSettings {
  return field.pickFields(INHERITED_FIELDS, source);
}

/**
 * Returns undefined only if the pool has no name or an invalid selector. Ignoring an invalid selector could open the
 * pool to any Service, so the whole pool is rejected. The current CRD schema does not admit invalid selectors.
 */
export function parseIPPool(raw: Json): IPPool | undefined {
  const meta = parseMeta(raw);
  const spec = parseSpec(fields(fields(raw)["spec"]));
  const rawStatus = fields(fields(raw)["status"]);
  const status = field.parseFields(POOL_STATUS_FIELDS, rawStatus);
  if (meta === undefined || spec === undefined || status === undefined) return undefined;
  return {
    ...spec,
    meta,
    status,
    lastValid: parseLastValid(rawStatus["lastValidSpec"]),
    conditions: parseConditions(rawStatus["conditions"]),
  };
}

function parseSpec(raw: JsonObject): IPPoolSpec | undefined {
  const spec = field.parseFields(SPEC_FIELDS, raw);
  if (spec === undefined) return undefined;
  const isBgpOnly = spec.bgp !== undefined && asObject(raw["l2"]) === undefined;
  return { ...spec, l2: isBgpOnly ? NO_LAYER2 : spec.l2, raw };
}

/**
 * The CRD does not validate status.lastValidSpec, so it may contain anything. A value without addresses, `dhcp` or
 * `dynamicIPv6` is treated as absent. The field does not reuse the schema of `spec` for two reasons: that would double
 * the cost of the CRD's validation rules, and a spec saved earlier could become invalid when a new version tightens
 * those rules.
 */
function parseLastValid(raw: Json | undefined): IPPoolSpec | undefined {
  const spec = asObject(raw);
  const parsed = spec && parseSpec(spec);
  return parsed?.addresses.length === 0 && (parsed.dhcp ?? parsed.dynamicIPv6) === undefined ? undefined : parsed;
}

/** A part of a valid spec that probably does not do what its author meant. */
interface SpecWarning {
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
    pool.dhcp === undefined ? nullBlockWarning(pool.meta, "dhcp", "DHCP") : undefined,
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
