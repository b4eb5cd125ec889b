/**
 * The scan: does a host outside the cluster live on the addresses that are given next? They are asked for before anybody gets them, so
 * that no Service waits for it, and what is found stands in the Lease of this node, where the controller reads it (election.md section 10).
 * Asked when a Service comes, each would wait 300 ms, and for ever where no speaker can ask.
 *
 * What is next stands in the controllers' Lease. Speakers that read the IPPools instead would need another right and a copy of the allocator's rules,
 * and be sent every change of a pool's counts.
 */
import type { NextAddresses } from "../../lib/model/next-addresses.ts";
import { FOREIGN_HOSTS_MAX } from "../../lib/model/speaker-lease.ts";
import type { Target } from "./targets.ts";

/** So many are asked for at once, a second after the last ones: new ones quickly, before the first Service comes, the others at leisure. */
const NEW_BATCH = 50;
const AGAIN_BATCH = 10;
const BATCH_MS = 1_000;
/** With the time that a round takes, an answer is ten minutes old at most. */
const AGAIN_MS = 480_000;
/** Whoever gives an address up for a Service that waits for it is not to wait for long. */
const USED_AGAIN_MS = 60_000;
/** Questions could not be sent. */
const RETRY_MS = 10_000;
/** The worker answers every probe; this is for an answer that was lost. */
const LIMIT_MS = 60_000;
/** Where every probe is answered, three addresses of one host are enough for the controller to assume proxy ARP. */
const PER_HOST_MAX = 3;

interface Asked {
  readonly dueMs: number;
  /** Of the foreign host that answered; "" where nobody did; undefined until a probe could be sent. */
  readonly mac: string | undefined;
}

export interface Scan {
  /** What the controller gives next, as it said last. */
  readonly next: readonly NextAddresses[];
  /** What this node asks for. BOUNDED by TARGETS_MAX, as are the maps. */
  readonly targets: readonly Target[];
  /** False: the pools or the cluster have changed since `targets` were worked out, which costs milliseconds and waits for the next questions. */
  readonly isAimed: boolean;
  /** Where the pools' addresses may stand. */
  readonly interfaces: readonly string[];
  /** By address. */
  readonly asked: ReadonlyMap<string, Asked>;
  /** The questions under way, by the worker's number, and what is known of each: undefined while it is not answered. */
  readonly asking: ReadonlyMap<number, { readonly address: string; readonly end: Asked | undefined }>;
  /** Addresses that foreign hosts answer for, with their MACs. The same object while it says the same. */
  readonly hosts: Readonly<Record<string, string>>;
  /** The pools and families in which a probe went unanswered. The same array while it says the same. */
  readonly unanswered: readonly string[];
  readonly wakeAt: number;
}

export const NO_SCAN: Scan = {
  next: [],
  targets: [],
  isAimed: true,
  interfaces: [],
  asked: new Map(),
  asking: new Map(),
  hosts: {},
  unanswered: [],
  wakeAt: Number.POSITIVE_INFINITY,
};

/** New pools are asked for at once; after a change of the cluster a second later, when who has died is replaced. What is under way is waited for. */
export function aimAnew(scan: Scan, interfaces: readonly string[], isNewPool: boolean, now: number): Scan {
  const dueMs = Math.min(scan.wakeAt, isNewPool ? now : now + BATCH_MS);
  return { ...scan, interfaces, isAimed: false, wakeAt: scan.asking.size > 0 ? scan.wakeAt : dueMs };
}

/** What is not to be asked for any more is forgotten. */
export function aimAt(scan: Scan, targets: readonly Target[]): Scan {
  const addresses = new Set(targets.map((one) => one.address));
  const asked = new Map([...scan.asked].filter(([address]) => addresses.has(address)));
  return withHosts({ ...scan, targets, isAimed: true, asked });
}

/** The next ones to ask for, if it is time. `firstId`: they are numbered from there on. `isGiven`: whether a Service has the address by now. */
export function nextQuestions(
  scan: Scan,
  firstId: number,
  isGiven: (name: string) => boolean,
  now: number,
): { readonly scan: Scan; readonly questions: readonly Target[] } {
  if (now < scan.wakeAt) return { scan, questions: [] };
  const fresh: Target[] = [];
  const again: Target[] = [];
  let restMs = Number.POSITIVE_INFINITY;
  for (const target of scan.targets) {
    if (isGiven(target.name)) continue;
    const dueMs = scan.asked.get(target.address)?.dueMs;
    if (dueMs === undefined) fresh.push(target);
    else if (dueMs <= now) again.push(target);
    else restMs = Math.min(restMs, dueMs);
    if (fresh.length === NEW_BATCH) break;
  }
  const questions = fresh.length > 0 ? fresh : again.slice(0, AGAIN_BATCH);
  if (questions.length === 0) return { scan: { ...scan, asking: new Map(), wakeAt: restMs }, questions };
  const asking = new Map(questions.map(({ address }, at) => [firstId + at, { address, end: undefined }]));
  return { scan: { ...scan, asking, wakeAt: now + LIMIT_MS }, questions };
}

/** The end of a question. `foreign`: the MAC of a host outside the cluster that has answered. The next ones follow when all have ended. */
export function onAnswered(scan: Scan, id: number, sent: boolean, foreign: string | undefined, now: number): Scan {
  const question = scan.asking.get(id);
  if (question === undefined) return scan;
  const { address } = question;
  const mac = sent ? (foreign ?? "") : scan.asked.get(address)?.mac;
  const pauseMs = !sent ? RETRY_MS : mac === "" ? AGAIN_MS : USED_AGAIN_MS;
  const asking = new Map(scan.asking).set(id, { address, end: { dueMs: now + pauseMs, mac } });
  const ended = [...asking.values()].flatMap(({ end, ...one }) =>
    end === undefined ? [] : [[one.address, end] as const],
  );
  if (ended.length < asking.size) return { ...scan, asking };
  return withHosts({ ...scan, asking: new Map(), asked: new Map([...scan.asked, ...ended]), wakeAt: now + BATCH_MS });
}

function withHosts(scan: Scan): Scan {
  const hosts: Record<string, string> = {};
  const found = new Map<string, number>();
  let room = FOREIGN_HOSTS_MAX;
  const unanswered = unansweredPools(scan);
  for (const { address, poolFamily } of scan.targets) {
    const mac = scan.asked.get(address)?.mac ?? "";
    const before = found.get(mac) ?? 0;
    if (mac === "" || room === 0) continue;
    if (before >= PER_HOST_MAX && !unanswered.includes(poolFamily)) continue;
    hosts[address] = mac;
    found.set(mac, before + 1);
    room -= 1;
  }
  const isSame = JSON.stringify([hosts, unanswered]) === JSON.stringify([scan.hosts, scan.unanswered]);
  return isSame ? scan : { ...scan, hosts, unanswered };
}

/**
 * A pool stays listed when Services take its last unanswered address, or the hosts' addresses would be allocated next.
 * It is dropped when a host starts to answer for that address instead, as after proxy ARP was turned on.
 */
function unansweredPools({ targets, asked, hosts, unanswered }: Scan): readonly string[] {
  return [...Map.groupBy(targets, ({ poolFamily }) => poolFamily)].flatMap(([key, group]) => {
    const hasUnanswered = group.some(({ address }) => asked.get(address)?.mac === "");
    const hasNewAnswer = group.some(({ address }) => asked.get(address)?.mac !== hosts[address]);
    return hasUnanswered || (unanswered.includes(key) && !hasNewAnswer) ? [key] : [];
  });
}
