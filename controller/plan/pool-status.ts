/** The status of an IPPool: its counts, the condition Ready with every problem of its spec named, and Retained: what it only keeps. */

import { type Family, formatIp, virtualIpName } from "../../lib/address/ip.ts";
import {
  type ConditionClaim,
  conditionJson,
  findCondition,
  saysAlready,
  stampCondition,
} from "../../lib/model/conditions.ts";
import { type Json, type JsonObject, sortedJson } from "../../lib/model/decode.ts";
import type { IPPoolStatus } from "../../lib/model/ip-pool.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { serviceKey } from "../../lib/model/service.ts";
import { bounded, byteLength, listed } from "../../lib/model/text.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { spaceOf } from "../books/allocator.ts";
import { type Ledger, straysOf, vipsOfPool } from "../books/ledger.ts";
import { ipOfName } from "../books/vip-names.ts";
import { size } from "../pools/interval-set.ts";
import { NODE_PORT_HINT, type OffLimit } from "../pools/off-limits.ts";
import { isNote, type PoolProblem } from "../pools/pool-config.ts";
import { type ActivePool, isInvalid, type PoolEntry, skippedIn } from "../pools/pools.ts";
import { quarantineTexts } from "../rules/quarantine.ts";
import { isReleased } from "./vip-release.ts";

export const READY_CONDITION = "Ready";
/** Present while the pool keeps addresses that its spec does not have: of a shrunk pool, or of one being deleted. */
export const RETAINED_CONDITION = "Retained";
/** Present while addresses of the pool are put aside. */
export const QUARANTINED_CONDITION = "Quarantined";
/** The status of one pool is written at most this often. */
export const STATUS_PERIOD_MS = 1_000;
const DELETING_TEXT =
  "The pool is being deleted and allocates no new addresses. Assigned addresses are kept, and an IPPool that contains them adopts them unchanged";
/** Addresses, or problems, that a message names. */
const NAMED_MAX = 16;
/** A spec that is longer than this as JSON is not kept in the status, so that the object stays well below what the API server stores. */
const KEPT_MAX_BYTES = 262_144;
/** What the schema allows for the ranges in one text. */
const ADDRESSES_MAX_BYTES = 96_000;
/** Services of one address that a message names. */
const USERS_NAMED_MAX = 4;

export interface PoolStatusPlan {
  readonly status: IPPoolStatus;
  /** Body of a server-side apply on the status; undefined if all of it stands already. */
  readonly apply: Json | undefined;
  /** Set when the condition turns to something that the owner of the pool should hear of. */
  readonly warning: ConditionClaim | undefined;
}

export function planPoolStatus(entry: PoolEntry, ledger: Ledger, nowText: string): PoolStatusPlan {
  const { pool } = entry;
  const status = statusOf(entry, ledger);
  const ready = readyClaim(entry, ledger);
  const said = saysAlready(pool.conditions, ready);
  const extra = [retainedClaim(entry, ledger), quarantinedClaim(entry, ledger)].filter((one) => one !== undefined);
  const extraSaid = [RETAINED_CONDITION, QUARANTINED_CONDITION].every((type) => {
    const claim = extra.find((one) => one.type === type);
    const found = findCondition(pool.conditions, type);
    return claim === undefined ? found === undefined : saysAlready(pool.conditions, claim);
  });
  const lastValidSpec = keptSpec(entry);
  const keptSaid = sortedJson(lastValidSpec) === sortedJson(pool.lastValid?.raw);
  if (said && extraSaid && keptSaid && sameStatus(status, pool.status))
    return { status, apply: undefined, warning: undefined };
  const at = { nowText, observedGeneration: pool.meta.generation };
  const claims = [ready, ...extra];
  const conditions = claims.map((claim) => conditionJson(stampCondition(pool.conditions, claim, at)));
  const { name, uid, resourceVersion } = pool.meta;
  // Who knows of no valid spec takes none away that somebody has written meanwhile.
  const exactly = isInvalid(entry) && lastValidSpec === undefined ? { resourceVersion } : {};
  const apply = {
    apiVersion: API_VERSION,
    kind: "IPPool",
    // The uid keeps the apply from bringing back a pool that was deleted meanwhile.
    metadata: { name, uid, ...exactly },
    status: { ...status, ...(lastValidSpec === undefined ? {} : { lastValidSpec }), conditions },
  };
  return { status, apply, warning: said ? undefined : warningOf(ready, entry, ledger) };
}

/** An overlap with pod CIDRs leaves the pool Ready, and is still worth an event. */
function warningOf(ready: ConditionClaim, { pool }: PoolEntry, ledger: Ledger): ConditionClaim | undefined {
  if (ready.status !== "True") return ready;
  const active = spaceOf(ledger.allocator, pool.meta.name)?.pool;
  const overlap = active?.problems.find(({ reason }) => reason === "PodCIDROverlap");
  return overlap && { ...ready, ...overlap };
}

/**
 * The spec in force, for the next process, while that of the object cannot be followed. A healthy pool has it already. One that was valid for less
 * than STATUS_PERIOD_MS may never be written here, and the one before it stays.
 */
function keptSpec({ kept }: PoolEntry): JsonObject | undefined {
  return kept === undefined || byteLength(JSON.stringify(kept.raw)) > KEPT_MAX_BYTES ? undefined : kept.raw;
}

/** True when every part of the spec works as written; a mere note does not change that. */
function readyClaim(entry: PoolEntry, ledger: Ledger): ConditionClaim {
  const active = spaceOf(ledger.allocator, entry.pool.meta.name)?.pool;
  const own = entry.compiled.problems;
  const all = [...own, ...(isInvalid(entry) ? [] : worldProblems(active, ledger))];
  const type = READY_CONDITION;
  const serious = all.find((problem) => !isNote(problem.reason));
  // What makes it False is named before what is only worth knowing.
  const inOrder = [false, true].flatMap((note) => all.filter(({ reason }) => isNote(reason) === note));
  const messages = inOrder.map((problem) => problem.message);
  const text = listed(messages, NAMED_MAX, "; ");
  if (serious === undefined) {
    const message = text === "" ? "All addresses in the spec are allocatable" : text;
    return { type, status: "True", reason: "Valid", message };
  }
  const kept = isInvalid(entry) && entry.inForce !== undefined;
  const message = kept
    ? `${text}. Until this is fixed, the last valid addresses remain in effect: ${listed(entry.inForce.text.split(","), NAMED_MAX)}`
    : text;
  return { type, status: "False", reason: serious.reason, message };
}

/** What is wrong with the pool in this cluster, whatever its own spec says. */
function worldProblems(active: ActivePool | undefined, ledger: Ledger): readonly PoolProblem[] {
  if (active === undefined) return [];
  const clashes = [...active.skipped, ...usedInServiceCidrs(active, ledger)].flatMap(({ ip, what, isGuess, mac }) => {
    const vip = ledger.vips.get(virtualIpName(ip));
    // A foreign host beside a Service is told by the condition of their address.
    return vip === undefined || vip.services.length === 0 || isGuess === true || mac !== undefined
      ? []
      : [`${formatIp(ip)} (assigned to ${usersOf(vip)}) is ${what}`];
  });
  const problems: PoolProblem[] = [...active.problems];
  if (active.leaving) problems.unshift({ reason: "Deleting", message: DELETING_TEXT });
  const isDry = size(active.spaces[4]) + size(active.spaces[6]) === 0n;
  const given = size(active.whole[4]) + size(active.whole[6]);
  if (isDry && given > 0n && active.serviceCidrs.length === 0) {
    const own = active.skipped.some(({ isNodesOwn }) => isNodesOwn === true);
    const instead = own ? NODE_PORT_HINT : "";
    const message = `The pool has no allocatable addresses. Add addresses that no node or router uses${instead}`;
    problems.unshift({ reason: "Empty", message });
  }
  if (clashes.length > 0) {
    const message = `${listed(clashes, NAMED_MAX)}. Annotate the Service with berth.dev/renumber to assign a new address`;
    problems.unshift({ reason: "ReservedAddressInUse", message });
  }
  return problems;
}

function usedInServiceCidrs(active: ActivePool, ledger: Ledger): readonly OffLimit[] {
  if (active.serviceCidrs.length === 0) return [];
  return vipsOfPool(ledger, active.name).flatMap(({ meta }) => {
    const ip = ipOfName(meta.name);
    const limit = ip && skippedIn(active, ip);
    return limit === undefined || active.skipped.includes(limit) ? [] : [limit];
  });
}

/** What stays in use although the spec does not have it any more. */
function retainedClaim({ pool }: PoolEntry, ledger: Ledger): ConditionClaim | undefined {
  const { name, deletionTimestamp } = pool.meta;
  const leaving = deletionTimestamp !== undefined;
  const vips = leaving ? vipsOfPool(ledger, name) : straysOf(ledger, name);
  if (vips.length === 0) return undefined;
  const all = vips.map((vip) => `${vip.address} (${isReleased(vip) ? "being released" : usersOf(vip)})`);
  const named = listed(all, NAMED_MAX);
  const message = `${named}: retained until their Services are deleted or request other addresses`;
  return { type: RETAINED_CONDITION, status: "True", reason: leaving ? "Deleting" : "OutsideSpec", message };
}

/** Addresses that are put aside since hosts outside the cluster use them. */
function quarantinedClaim({ pool }: PoolEntry, ledger: Ledger): ConditionClaim | undefined {
  const texts = quarantineTexts(ledger, pool.meta.name);
  if (texts.length === 0) return undefined;
  const message = `${listed(texts, NAMED_MAX)}. Change the addresses of these hosts, or add them to spec.excluded`;
  return { type: QUARANTINED_CONDITION, status: "True", reason: "ForeignHost", message };
}

export function usersOf(vip: VirtualIP): string {
  return listed(vip.services.map(serviceKey), USERS_NAMED_MAX) || "no Service";
}

function statusOf(entry: PoolEntry, ledger: Ledger): IPPoolStatus {
  const space = spaceOf(ledger.allocator, entry.pool.meta.name);
  const total = (family: Family) => toCount(size(space?.pool.spaces[family]));
  const free = (family: Family) => (space?.pool.leaving === true ? 0 : toCount(size(space?.free[family])));
  const count = ledger.uses.get(entry.pool.meta.name)?.count ?? { 4: 0, 6: 0 };
  return {
    observedGeneration: entry.pool.meta.generation,
    addresses: bounded(entry.compiled.addresses, ADDRESSES_MAX_BYTES),
    totalIPv4: total(4),
    totalIPv6: total(6),
    assignedIPv4: count[4],
    assignedIPv6: count[6],
    availableIPv4: free(4),
    availableIPv6: free(6),
  };
}

/** Stops at 2^53 - 1, as the schema says. */
function toCount(value: bigint): number {
  return value > BigInt(Number.MAX_SAFE_INTEGER) ? Number.MAX_SAFE_INTEGER : Number(value);
}

function sameStatus(left: IPPoolStatus, right: IPPoolStatus): boolean {
  return (Object.keys(left) as (keyof IPPoolStatus)[]).every((field) => left[field] === right[field]);
}
