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
import type { ScanTarget } from "./targets.ts";

/** So many are asked for at once, a second after the last ones: new ones quickly, before the first Service comes, the others at leisure. */
const FIRST_SCAN_BATCH_SIZE = 50;
const RESCAN_BATCH_SIZE = 10;
const BATCH_INTERVAL_MS = 1_000;
/** With the time that a round takes, an answer is ten minutes old at most. */
const RESCAN_FREE_MS = 480_000;
/** Whoever gives an address up for a Service that waits for it is not to wait for long. */
const RESCAN_USED_MS = 60_000;
/** Questions could not be sent. */
const RETRY_MS = 10_000;
/** The worker answers every probe; this is for an answer that was lost. */
const BATCH_TIMEOUT_MS = 60_000;
/** Where every probe is answered, three addresses of one host are enough for the controller to assume proxy ARP. */
const MAX_ADDRESSES_PER_HOST = 3;

interface ScanResult {
  readonly dueMs: number;
  /** Of the foreign host that answered; "" where nobody did; undefined until a probe could be sent. */
  readonly mac: string | undefined;
}

export interface ScanState {
  /** What the controller gives next, as it said last. */
  readonly next: readonly NextAddresses[];
  /** What this node asks for. BOUNDED by TARGETS_MAX, as are the maps. */
  readonly targets: readonly ScanTarget[];
  /** False: the pools or the cluster have changed since `targets` were worked out, which costs milliseconds and waits for the next questions. */
  readonly areTargetsCurrent: boolean;
  /** Where the pools' addresses may stand. */
  readonly interfaces: readonly string[];
  /** By address. */
  readonly results: ReadonlyMap<string, ScanResult>;
  /** The questions under way, by the worker's number, and what is known of each: undefined while it is not answered. */
  readonly inFlight: ReadonlyMap<number, { readonly address: string; readonly result: ScanResult | undefined }>;
  /** Addresses that foreign hosts answer for, with their MACs. The same object while it says the same. */
  readonly hosts: Readonly<Record<string, string>>;
  /** The pools and families in which a probe went unanswered. The same array while it says the same. */
  readonly unanswered: readonly string[];
  readonly wakeAt: number;
}

export const INITIAL_SCAN: ScanState = {
  next: [],
  targets: [],
  areTargetsCurrent: true,
  interfaces: [],
  results: new Map(),
  inFlight: new Map(),
  hosts: {},
  unanswered: [],
  wakeAt: Number.POSITIVE_INFINITY,
};

/** New pools are asked for at once; after a change of the cluster a second later, when who has died is replaced. What is under way is waited for. */
export function invalidateScanTargets(
  scan: ScanState,
  interfaces: readonly string[],
  isNewPool: boolean,
  now: number,
): ScanState {
  const dueMs = Math.min(scan.wakeAt, isNewPool ? now : now + BATCH_INTERVAL_MS);
  return { ...scan, interfaces, areTargetsCurrent: false, wakeAt: scan.inFlight.size > 0 ? scan.wakeAt : dueMs };
}

/** What is not to be asked for any more is forgotten. */
export function setScanTargets(scan: ScanState, targets: readonly ScanTarget[]): ScanState {
  const addresses = new Set(targets.map((target) => target.address));
  const results = new Map([...scan.results].filter(([address]) => addresses.has(address)));
  return updateForeignHosts({ ...scan, targets, areTargetsCurrent: true, results });
}

/** The next ones to ask for, if it is time. `firstId`: they are numbered from there on. `isGiven`: whether a Service has the address by now. */
export function startScanBatch(
  scan: ScanState,
  firstId: number,
  isAllocated: (name: string) => boolean,
  now: number,
): { readonly scan: ScanState; readonly probes: readonly ScanTarget[] } {
  if (now < scan.wakeAt) return { scan, probes: [] };
  const unscanned: ScanTarget[] = [];
  const dueForRescan: ScanTarget[] = [];
  let nextDueMs = Number.POSITIVE_INFINITY;
  for (const target of scan.targets) {
    if (isAllocated(target.name)) continue;
    const dueMs = scan.results.get(target.address)?.dueMs;
    if (dueMs === undefined) unscanned.push(target);
    else if (dueMs <= now) dueForRescan.push(target);
    else nextDueMs = Math.min(nextDueMs, dueMs);
    if (unscanned.length === FIRST_SCAN_BATCH_SIZE) break;
  }
  const probes = unscanned.length > 0 ? unscanned : dueForRescan.slice(0, RESCAN_BATCH_SIZE);
  if (probes.length === 0) return { scan: { ...scan, inFlight: new Map(), wakeAt: nextDueMs }, probes };
  const inFlight = new Map(probes.map(({ address }, index) => [firstId + index, { address, result: undefined }]));
  return { scan: { ...scan, inFlight, wakeAt: now + BATCH_TIMEOUT_MS }, probes };
}

/** The end of a question. `foreign`: the MAC of a host outside the cluster that has answered. The next ones follow when all have ended. */
export function onScanProbeResult(
  scan: ScanState,
  id: number,
  sent: boolean,
  foreignMac: string | undefined,
  now: number,
): ScanState {
  const pending = scan.inFlight.get(id);
  if (pending === undefined) return scan;
  const { address } = pending;
  const mac = sent ? (foreignMac ?? "") : scan.results.get(address)?.mac;
  const pauseMs = !sent ? RETRY_MS : mac === "" ? RESCAN_FREE_MS : RESCAN_USED_MS;
  const inFlight = new Map(scan.inFlight).set(id, { address, result: { dueMs: now + pauseMs, mac } });
  const finished = [...inFlight.values()].flatMap(({ result, ...probe }) =>
    result === undefined ? [] : [[probe.address, result] as const],
  );
  if (finished.length < inFlight.size) return { ...scan, inFlight };
  return updateForeignHosts({
    ...scan,
    inFlight: new Map(),
    results: new Map([...scan.results, ...finished]),
    wakeAt: now + BATCH_INTERVAL_MS,
  });
}

function updateForeignHosts(scan: ScanState): ScanState {
  const hosts: Record<string, string> = {};
  const countByMac = new Map<string, number>();
  let room = FOREIGN_HOSTS_MAX;
  const unanswered = unansweredPools(scan);
  for (const { address, poolFamily } of scan.targets) {
    const mac = scan.results.get(address)?.mac ?? "";
    const count = countByMac.get(mac) ?? 0;
    if (mac === "" || room === 0) continue;
    if (count >= MAX_ADDRESSES_PER_HOST && !unanswered.includes(poolFamily)) continue;
    hosts[address] = mac;
    countByMac.set(mac, count + 1);
    room -= 1;
  }
  const isSame = JSON.stringify([hosts, unanswered]) === JSON.stringify([scan.hosts, scan.unanswered]);
  return isSame ? scan : { ...scan, hosts, unanswered };
}

/**
 * A pool stays listed when Services take its last unanswered address, or the hosts' addresses would be allocated next.
 * It is dropped when a host starts to answer for that address instead, as after proxy ARP was turned on.
 */
function unansweredPools({ targets, results, hosts, unanswered }: ScanState): readonly string[] {
  return [...Map.groupBy(targets, ({ poolFamily }) => poolFamily)].flatMap(([key, group]) => {
    const hasUnanswered = group.some(({ address }) => results.get(address)?.mac === "");
    const hasNewAnswer = group.some(({ address }) => results.get(address)?.mac !== hosts[address]);
    return hasUnanswered || (unanswered.includes(key) && !hasNewAnswer) ? [key] : [];
  });
}
