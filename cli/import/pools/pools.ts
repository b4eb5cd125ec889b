/** IPPools from what was read of another load balancer's pools. */
import { formatIp, type Ip } from "../../../lib/address/ip.ts";
import { rangeContains } from "../../../lib/address/range.ts";
import type { TypedRange } from "../../../lib/address/typed.ts";
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import { type L2Rules, type LabelSelector, l2RulesJson, labelSelectorJson } from "../../../lib/model/selector.ts";
import { type Place, type Report, refuse, tell } from "../input/report.ts";

/** A pool by the words of an IPPool, under the name that it has today. */
export interface PoolDraft {
  readonly at: Place;
  readonly name: string;
  readonly ranges: readonly TypedRange[];
  /** Of the ranges, what somebody else has for good. */
  readonly excluded?: readonly Ip[] | undefined;
  readonly autoAssign: boolean;
  readonly avoidBuggyIPs?: boolean | undefined;
  /** The lowest first, whatever the first number is; undefined comes last. */
  readonly priority?: number | undefined;
  readonly namespaces?: readonly string[] | undefined;
  readonly namespaceSelector?: LabelSelector | undefined;
  readonly serviceSelector?: LabelSelector | undefined;
  readonly l2?: L2Rules | undefined;
}

/** The same under the name that its IPPool gets. */
export interface NewPool extends PoolDraft {
  readonly newName: string;
}

/** Ready to be applied. */
export interface PoolObject {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: "IPPool";
  readonly metadata: { readonly name: string };
  readonly spec: JsonObject;
}

/** RFC 1123 subdomain, as Kubernetes asks of names. */
const NAME = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;
const NAME_MAX = 253;
/** Room for the number that tells equal names apart. */
const NAME_ROOM = 240;
const INTERFACE = /^[^\s/]{1,32}$/;

/** As the schema of IPPools allows. */
export const ADDRESSES_MAX = 1024;
const ITEMS_MAX = { addresses: ADDRESSES_MAX, namespaces: 1024, "l2.interfaces": 64, "l2.preferred": 32 } as const;

/** What `read` gives for each, without those that it had to refuse something of: half a pool would renumber Services. */
export function readWhole<T, U>(report: Report, all: readonly T[], read: (one: T) => U | undefined): readonly U[] {
  return all.flatMap((one) => {
    const before = report.problems.length;
    const value = read(one);
    return value === undefined || report.problems.length > before ? [] : [value];
  });
}

/** Names that are valid stay; the others get one that nobody has. The same pool from two files counts once. */
export function namePools(report: Report, drafts: readonly PoolDraft[]): readonly NewPool[] {
  const pools = drafts.filter((draft) => isWithinSchema(report, draft) && !isRepeated(report, draft, drafts));
  const taken = new Set(pools.map(({ name }) => name).filter(isName));
  return pools.map((draft) => {
    const { name } = draft;
    if (isName(name)) return { ...draft, newName: name };
    const newName = freeName(name, taken);
    taken.add(newName);
    const about = `IPPool ${newName}`;
    // What was told of the pool goes with it.
    for (const [index, note] of report.notes.entries()) {
      if (note.about === `IPPool ${name}`) report.notes[index] = { ...note, about };
    }
    tell(report, about, `Renamed from ${JSON.stringify(name)}, which is not a valid Kubernetes object name`);
    return { ...draft, newName };
  });
}

/** Whether a pool before it has the name; two that differ are a question. */
function isRepeated(report: Report, draft: PoolDraft, drafts: readonly PoolDraft[]): boolean {
  const first = drafts.find(({ name }) => name === draft.name);
  if (first === undefined || first === draft) return false;
  const [one, two] = [first, draft].map((each) => JSON.stringify(specOf(each)));
  if (one !== two) {
    const before = `${first.at.file}, document ${first.at.document}`;
    const reason = `duplicate pool name, with settings that differ from those in ${before}. Import only the pool that is in use`;
    refuse(report, draft.at, draft.name, reason);
  }
  return true;
}

export function poolObject(pool: NewPool, isSharedAcross: boolean): PoolObject {
  const spec = { ...specOf(pool), ...(isSharedAcross ? { sharing: "AcrossNamespaces" } : {}) };
  return { apiVersion: API_VERSION, kind: "IPPool", metadata: { name: pool.newName }, spec };
}

/** Without what is the default anyway. */
function specOf({ ranges, excluded = [], autoAssign, avoidBuggyIPs, priority, ...rest }: PoolDraft): JsonObject {
  const { namespaces = [] } = rest;
  const l2 = fields(rest.l2 && l2RulesJson(rest.l2));
  return {
    addresses: ranges.map(({ text }) => text),
    ...(excluded.length === 0 ? {} : { excluded: excluded.map(rangeOfOne) }),
    ...(autoAssign ? {} : { autoAssign }),
    ...(avoidBuggyIPs ? { avoidBuggyIPs } : {}),
    ...(priority === undefined ? {} : { priority }),
    ...(namespaces.length === 0 ? {} : { namespaces }),
    ...(rest.namespaceSelector && { namespaceSelector: labelSelectorJson(rest.namespaceSelector) }),
    ...(rest.serviceSelector && { serviceSelector: labelSelectorJson(rest.serviceSelector) }),
    ...(Object.keys(l2).length === 0 ? {} : { l2 }),
  };
}

/** An IPPool's priorities begin at 1; the order stays, and who has none comes last. */
export function priorityFromOne(drafts: readonly PoolDraft[]): readonly PoolDraft[] {
  const least = Math.min(...drafts.map(({ priority = 1 }) => priority));
  if (least >= 1) return drafts;
  return drafts.map((draft) =>
    draft.priority === undefined ? draft : { ...draft, priority: draft.priority + 1 - least },
  );
}

export function poolWith<T extends PoolDraft>(pools: readonly T[], ip: Ip): T | undefined {
  return pools.find(({ ranges }) => ranges.some(({ range }) => rangeContains(range, ip)));
}

function isName(name: string): boolean {
  return name.length <= NAME_MAX && NAME.test(name);
}

/** A lone address, as an IPPool lists it. */
export function rangeOfOne(ip: Ip): string {
  return `${formatIp(ip)}/${ip.family === 4 ? 32 : 128}`;
}

/** Made of letters that a name may have; with a number if it is taken. */
export function freeName(name: string, taken: ReadonlySet<string>): string {
  const letters = name.normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase();
  const base =
    letters
      .replace(/[^a-z0-9]+/g, "-")
      .slice(0, NAME_ROOM)
      .replace(/^-+|-+$/g, "") || "pool";
  if (!taken.has(base)) return base;
  // Bounded: one of so many numbers is free.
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
  for (const [field, max] of Object.entries(ITEMS_MAX)) {
    const count = counts[field as keyof typeof counts];
    if (count <= max) continue;
    refuse(report, at, "", `${field} has ${count} items, but an IPPool allows at most ${max}. Split the pool`);
    return false;
  }
  const odd = interfaces.find((name) => !INTERFACE.test(name));
  if (odd === undefined) return true;
  refuse(report, at, odd, "must be an interface name or glob, such as eth0 or en*");
  return false;
}
