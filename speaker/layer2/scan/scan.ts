/**
 * Probes the free pool addresses that the controller will allocate next, to find those used by foreign hosts. Each
 * speaker publishes its results in its Lease, where the controller reads them. Probing only when a Service arrives
 * would delay each Service by 300 ms, or indefinitely if no speaker can probe. Allocation does not wait for the scan.
 *
 * The controller lists the next addresses in its own Lease. If speakers read the IPPools instead, they would need
 * another RBAC permission and a copy of the allocator's rules, and would receive every change to the usage counts in a
 * pool's status.
 */
import type { NextAddresses } from "../../../lib/model/next-addresses.ts";
import { FOREIGN_HOSTS_MAX } from "../../../lib/model/speaker-lease.ts";
import type { ScanTarget } from "./targets.ts";

/**
 * Batch sizes, with a second between batches. New addresses are probed quickly, before the first Service arrives.
 * Rescans are slower.
 */
const FIRST_SCAN_BATCH_SIZE = 50;
const RESCAN_BATCH_SIZE = 10;
const BATCH_INTERVAL_MS = 1_000;
/**
 * Free addresses are rescanned after eight minutes. With the time that a full scan takes, a result is at most ten
 * minutes old.
 */
const RESCAN_FREE_MS = 480_000;
/**
 * Addresses for which a foreign host replied are rescanned sooner, so that a pending Service gets one soon after that
 * host stops using it.
 */
const RESCAN_USED_MS = 60_000;
/** The delay after a probe could not be sent. */
const RETRY_MS = 10_000;
/** The worker reports a result for every probe. This timeout only covers a result that was lost. */
const BATCH_TIMEOUT_MS = 60_000;
/**
 * If every probe in a pool gets a reply, a host is probably replying for all addresses (proxy ARP). Only this many
 * addresses are then published per MAC, which is enough for the controller to assume proxy ARP.
 */
const MAX_ADDRESSES_PER_HOST = 3;

interface ScanResult {
  /** When the address is to be probed again. */
  readonly dueMs: number;
  /**
   * The MAC of the foreign host that replied, or "" if none did. Undefined until a probe has been sent successfully.
   */
  readonly mac: string | undefined;
}

export interface ScanState {
  /** The addresses that the controller will allocate next, as it last published them. */
  readonly next: readonly NextAddresses[];
  /** The addresses that this node probes. MAX_SCAN_TARGETS limits their number, and so the size of the maps below. */
  readonly targets: readonly ScanTarget[];
  /**
   * False if the pools or the cluster have changed since `targets` was computed. Recomputing takes milliseconds, so it
   * waits until the next batch is due.
   */
  readonly areTargetsCurrent: boolean;
  /** The interfaces on which the pools' addresses could be announced. */
  readonly interfaces: readonly string[];
  /** Keyed by address. */
  readonly results: ReadonlyMap<string, ScanResult>;
  /** The current batch of probes, keyed by probe id. `result` is undefined until the probe has finished. */
  readonly inFlight: ReadonlyMap<number, { readonly address: string; readonly result: ScanResult | undefined }>;
  /**
   * The addresses that foreign hosts reply for, with their MACs. The same object is reused while its content is
   * unchanged.
   */
  readonly hosts: Readonly<Record<string, string>>;
  /**
   * The pools, as "POOL/IPv4" or "POOL/IPv6", in which a probe got no reply. That rules out proxy ARP there. The same
   * array is reused until this list or `hosts` changes.
   */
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

/**
 * Marks the targets as out of date. A new pool is scanned at once. After a change to the cluster's nodes the scan waits
 * a second, so as not to compete with a failover. A batch in flight is always completed before the next starts.
 */
export function invalidateScanTargets(
  scan: ScanState,
  interfaces: readonly string[],
  isNewPool: boolean,
  now: number,
): ScanState {
  const dueMs = Math.min(scan.wakeAt, isNewPool ? now : now + BATCH_INTERVAL_MS);
  return { ...scan, interfaces, areTargetsCurrent: false, wakeAt: scan.inFlight.size > 0 ? scan.wakeAt : dueMs };
}

/** Sets the targets and forgets the results for all other addresses. */
export function setScanTargets(scan: ScanState, targets: readonly ScanTarget[]): ScanState {
  const addresses = new Set(targets.map((target) => target.address));
  const results = new Map([...scan.results].filter(([address]) => addresses.has(address)));
  return updateForeignHosts({ ...scan, targets, areTargetsCurrent: true, results });
}

/**
 * Starts the next batch of probes if it is due. The probes are numbered from `firstId`. Allocated addresses are
 * skipped: `isAllocated` tells whether a VirtualIP with that name exists.
 */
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

/**
 * Records the result of a probe. `foreignMac` is the MAC of a foreign host that replied. The next batch is scheduled
 * once the whole batch has finished.
 */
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
  let remainingCapacity = FOREIGN_HOSTS_MAX;
  const unanswered = unansweredPools(scan);
  for (const { address, poolFamily } of scan.targets) {
    const mac = scan.results.get(address)?.mac ?? "";
    const count = countByMac.get(mac) ?? 0;
    if (mac === "" || remainingCapacity === 0) continue;
    if (count >= MAX_ADDRESSES_PER_HOST && !unanswered.includes(poolFamily)) continue;
    hosts[address] = mac;
    countByMac.set(mac, count + 1);
    remainingCapacity -= 1;
  }
  const isSame = JSON.stringify([hosts, unanswered]) === JSON.stringify([scan.hosts, scan.unanswered]);
  return isSame ? scan : { ...scan, hosts, unanswered };
}

/**
 * The pools in which a probe got no reply.
 *
 * Services may take all of a pool's addresses that got no reply, leaving only those of foreign hosts. The pool then
 * stays listed. Otherwise the controller would mistake those hosts for proxy ARP, and allocate their addresses next.
 * The pool does leave the list if its unanswered addresses start to get replies, as when proxy ARP is turned on.
 */
function unansweredPools({ targets, results, hosts, unanswered }: ScanState): readonly string[] {
  return [...Map.groupBy(targets, ({ poolFamily }) => poolFamily)].flatMap(([key, group]) => {
    const hasUnanswered = group.some(({ address }) => results.get(address)?.mac === "");
    const hasResultChanged = group.some(({ address }) => results.get(address)?.mac !== hosts[address]);
    return hasUnanswered || (unanswered.includes(key) && !hasResultChanged) ? [key] : [];
  });
}
