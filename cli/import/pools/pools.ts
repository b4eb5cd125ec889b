/** Builds IPPools from the pools read from another load balancer's configuration. */

import { formatIp, type Ip } from "../../../lib/address/ip.ts";
import type { ParsedRange } from "../../../lib/address/user-input.ts";
import { type BgpRules, bgpRulesJson } from "../../../lib/model/bgp/rules.ts";
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import { type L2Rules, type LabelSelector, l2RulesJson, labelSelectorJson } from "../../../lib/model/selector.ts";
import type { FieldReader } from "../input/field-reader.ts";
import { addNote, addProblem, type InputLocation, type Report } from "../input/report.ts";

/** A pool expressed in IPPool fields, still under its original name. */
export interface PoolDraft {
  readonly at: InputLocation;
  readonly name: string;
  readonly ranges: readonly ParsedRange[];
  /** Set if the pool leases its IPv4 addresses. It then has neither IPv4 ranges nor `bgp`. */
  readonly dhcp?: { readonly maxLeases?: number } | undefined;
  /** Addresses within the ranges that are permanently used by something else. */
  readonly excluded?: readonly Ip[] | undefined;
  readonly autoAssign: boolean;
  /** Skips IPv4 addresses that end in .0 or .255. */
  readonly avoidBuggyIPs?: boolean | undefined;
  /** Lower values come first, and undefined comes last. The values may start at any number. */
  readonly priority?: number | undefined;
  readonly namespaces?: readonly string[] | undefined;
  readonly namespaceSelector?: LabelSelector | undefined;
  readonly serviceSelector?: LabelSelector | undefined;
  /** The nodes and interfaces that may announce the pool's addresses, and which nodes are `preferred`. */
  readonly l2?: L2Rules | undefined;
  /** Set if the pool uses BGP. It then uses layer 2 only if `l2` is set too. */
  readonly bgp?: BgpRules | undefined;
  /** True if the product's own settings show whether the ranges are in the nodes' subnets. */
  readonly hasKnownSubnets?: boolean | undefined;
  /** How many of its addresses are in use, according to the original pool's status. */
  readonly assignedCount?: number | undefined;
}

export type Announcement = Pick<PoolDraft, "l2" | "bgp">;

/** A draft together with the name that its IPPool will have. */
export interface NamedPool extends PoolDraft {
  readonly newName: string;
}

/** An IPPool manifest, ready to apply. */
export interface PoolObject {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: "IPPool";
  readonly metadata: { readonly name: string };
  readonly spec: JsonObject;
}

/** An RFC 1123 subdomain, which Kubernetes requires for object names. */
const NAME_PATTERN = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;
const MAX_NAME_LENGTH = 253;
/** Leaves room for the numeric suffix that makes a name unique. */
const MAX_BASE_NAME_LENGTH = 240;
const INTERFACE_PATTERN = /^[^\s/]{1,32}$/;

/** The limits of the IPPool schema. */
export const MAX_RANGES_PER_POOL = 1024;
const MAX_ITEMS = {
  addresses: MAX_RANGES_PER_POOL,
  namespaces: 1024,
  "l2.interfaces": 64,
  "l2.preferred": 32,
} as const;

/**
 * Reads the name of a pool object and notes the unknown fields of its spec. `pool` reads that spec, and its notes are
 * about the resulting IPPool.
 */
export function readPoolSpec(
  object: FieldReader,
  knownFields: readonly string[],
): { readonly name: string; readonly pool: FieldReader } {
  const name = object.child("metadata").requiredName("pool");
  const spec = object.child("spec");
  spec.noteUnknown(knownFields);
  return { name, pool: spec.about(`IPPool ${name}`) };
}

/**
 * Applies `read` to each item, and drops the items for which it reported a problem. Importing part of a pool would
 * change the addresses of some Services.
 */
export function readValidItems<T, U>(
  report: Report,
  items: readonly T[],
  read: (item: T) => U | undefined,
): readonly U[] {
  return items.flatMap((item) => {
    const problemCount = report.problems.length;
    const value = read(item);
    return value === undefined || report.problems.length > problemCount ? [] : [value];
  });
}

/**
 * Keeps valid names, and replaces invalid ones with an unused valid name. If a pool appears in two files, only its
 * first copy is kept.
 */
export function namePools(report: Report, drafts: readonly PoolDraft[]): readonly NamedPool[] {
  const pools = drafts.filter((draft) => isWithinSchema(report, draft) && !isDuplicate(report, draft, drafts));
  const taken = new Set(pools.map(({ name }) => name).filter(isValidName));
  return pools.map((draft) => {
    const { name } = draft;
    if (isValidName(name)) return { ...draft, newName: name };
    const newName = uniqueValidName(name, taken);
    taken.add(newName);
    const noteSubject = `IPPool ${newName}`;
    // Earlier notes still name the pool by its original name.
    for (const [index, note] of report.notes.entries()) {
      if (note.about === `IPPool ${name}`) report.notes[index] = { ...note, about: noteSubject };
    }
    addNote(report, noteSubject, `Renamed from ${JSON.stringify(name)}, which is not a valid Kubernetes object name`);
    return { ...draft, newName };
  });
}

/** Whether an earlier pool has the same name. Reports a problem if the two differ. */
function isDuplicate(report: Report, draft: PoolDraft, drafts: readonly PoolDraft[]): boolean {
  const first = drafts.find(({ name }) => name === draft.name);
  if (first === undefined || first === draft) return false;
  const [firstSpec, secondSpec] = [first, draft].map((pool) => JSON.stringify(buildSpec(pool)));
  if (firstSpec !== secondSpec) {
    const firstLocation = `${first.at.file}, document ${first.at.document}`;
    const reason = `duplicate pool name, with settings that differ from those in ${firstLocation}. Import only the pool that is in use`;
    addProblem(report, draft.at, draft.name, reason);
  }
  return true;
}

/** @param isSharedAcrossNamespaces whether Services in different namespaces may share one address of the pool */
export function buildPoolObject(pool: NamedPool, isSharedAcrossNamespaces: boolean): PoolObject {
  const spec = { ...buildSpec(pool), ...(isSharedAcrossNamespaces ? { sharing: "AcrossNamespaces" } : {}) };
  return { apiVersion: API_VERSION, kind: "IPPool", metadata: { name: pool.newName }, spec };
}

export function isBgpOnly({ l2, bgp }: PoolDraft): boolean {
  return bgp !== undefined && l2 === undefined;
}

/** Omits fields that have their default value. */
function buildSpec({ ranges, excluded = [], autoAssign, avoidBuggyIPs, priority, ...rest }: PoolDraft): JsonObject {
  const { namespaces = [] } = rest;
  const l2 = fields(rest.l2 && l2RulesJson(rest.l2));
  return {
    ...(rest.dhcp && ranges.length === 0 ? {} : { addresses: ranges.map(({ text }) => text) }),
    ...(rest.dhcp && { dhcp: rest.dhcp }),
    ...(excluded.length === 0 ? {} : { excluded: excluded.map(formatHostCidr) }),
    ...(autoAssign ? {} : { autoAssign }),
    ...(avoidBuggyIPs ? { avoidBuggyIPs } : {}),
    ...(priority === undefined ? {} : { priority }),
    ...(namespaces.length === 0 ? {} : { namespaces }),
    ...(rest.namespaceSelector && { namespaceSelector: labelSelectorJson(rest.namespaceSelector) }),
    ...(rest.serviceSelector && { serviceSelector: labelSelectorJson(rest.serviceSelector) }),
    ...(Object.keys(l2).length > 0 || (rest.l2 && rest.bgp) ? { l2 } : {}),
    ...(rest.bgp && { bgp: bgpRulesJson(rest.bgp) }),
  };
}

/**
 * Shifts the priorities so that none is below 1, the minimum for an IPPool. The order is preserved, and pools without a
 * priority still come last.
 */
export function shiftPrioritiesAboveZero(drafts: readonly PoolDraft[]): readonly PoolDraft[] {
  const lowest = Math.min(...drafts.map(({ priority = 1 }) => priority));
  if (lowest >= 1) return drafts;
  return drafts.map((draft) =>
    draft.priority === undefined ? draft : { ...draft, priority: draft.priority + 1 - lowest },
  );
}

export function isValidName(name: string): boolean {
  return name.length <= MAX_NAME_LENGTH && NAME_PATTERN.test(name);
}

/** Formats a single address as a /32 or /128 CIDR. */
export function formatHostCidr(ip: Ip): string {
  return `${formatIp(ip)}/${ip.family === 4 ? 32 : 128}`;
}

/** Derives a valid object name from `name`, adding a numeric suffix if that name is taken. */
export function uniqueValidName(name: string, taken: ReadonlySet<string>): string {
  const letters = name.normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase();
  const base =
    letters
      .replace(/[^a-z0-9]+/g, "-")
      .slice(0, MAX_BASE_NAME_LENGTH)
      .replace(/^-+|-+$/g, "") || "pool";
  if (!taken.has(base)) return base;
  // The loop ends because `taken` is finite.
  for (let number = 2; ; number++) if (!taken.has(`${base}-${number}`)) return `${base}-${number}`;
}

function isWithinSchema(report: Report, { at, ranges, namespaces = [], l2 }: PoolDraft): boolean {
  const { interfaces = [], preferred = [] } = l2 ?? {};
  const counts = {
    addresses: ranges.length,
    namespaces: namespaces.length,
    "l2.interfaces": interfaces.length,
    "l2.preferred": preferred.length,
  };
  for (const [field, max] of Object.entries(MAX_ITEMS)) {
    const count = counts[field as keyof typeof counts];
    if (count <= max) continue;
    addProblem(report, at, "", `${field} has ${count} items, but an IPPool allows at most ${max}. Split the pool`);
    return false;
  }
  const invalidInterface = interfaces.find((name) => !INTERFACE_PATTERN.test(name));
  if (invalidInterface === undefined) return true;
  addProblem(report, at, invalidInterface, "must be an interface name or glob, such as eth0 or en*");
  return false;
}
