/**
 * Corrects the Announced condition of a layer 2 address whose holder can no longer write it.
 *
 * What each process writes about itself, and who corrects it when that process dies:
 * - Announced=True at layer 2: the next holder, or else this file. A returning holder restores True.
 * - Announced=False, Conflict, Unreachable and `status.holder`: the next holder. Until then they are the last holder's
 *   findings. None claims that the address works, and only an election may change the record.
 * - A speaker's Lease and its reports: nothing rewrites them. Readers disregard BGP, DHCP, IPv6 prefix, foreign host
 *   and gone peer reports once the Lease is too old. The controller then updates the status that it derives from them:
 *   `status.bgp`, BGPPeers and the conditions of a BGP-only address (bgp/), Leased (dhcp/) and IPPools (pool-status/).
 *   `status.dhcp` keeps the last report.
 * - A replica's marks on pods: any replica (dead-nodes/), or the kubelet.
 * - The leader's Lease and all status that it writes: the next leader. While there is none, no status is corrected,
 *   which `kubectl berth status` and the alert BerthControllerMissing report.
 *
 * A write here cannot disturb an election, whose compare-and-set tests the epoch and not the resourceVersion. It does
 * test the resourceVersion itself, so it fails if a speaker has written anything in the meantime.
 */

import type { Cache } from "../../lib/kube/informer.ts";
import { DONE, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import {
  conditionJson,
  type DesiredCondition,
  findCondition,
  isConditionUpToDate,
  isDeadHolderReason,
  stampCondition,
  withCondition,
} from "../../lib/model/conditions.ts";
import { DEFAULT_LEASE_SECONDS, missedRenewalMs } from "../../lib/model/lease-seconds.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { speakerLeaseName } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { QueueKey } from "../cluster/queue-key.ts";
import { patchStatus } from "../cluster/writes.ts";
import { serviceWarning, type Warning } from "../events/warning.ts";
import { hasUnseenRenewal, type LeaseReadDeps } from "../leases/read-lease.ts";
import type { LeaseSummary } from "../leases/summary.ts";
import { layer2AddressesUnannounced } from "../metrics.ts";
import { deadHolderCondition, type HolderFate } from "./dead-holder-condition.ts";

const CHECK_INTERVAL_MS = 1_000;
/** Candidates that take over when a Lease expires get this long, so that such a failover causes no warning. */
const TAKE_OVER_GRACE_MS = 2_500;
const MAX_CONCURRENT_WRITES = 16;

interface DeadHolderDeps extends LeaseReadDeps {
  readonly clock: Clock;
  readonly log: Logger;
  readonly leases: Cache<LeaseSummary>;
  readonly nodes: Cache<NodeAddressList>;
  readonly services: Cache<Service>;
  readonly vips: Cache<VirtualIP>;
  isLeader(): boolean;
  enqueue(key: QueueKey): void;
  warn(warning: Warning): void;
}

/** Times are monotonic milliseconds. */
interface Watched {
  readonly vip: VirtualIP;
  /** When this epoch was first seen. */
  readonly sinceMs: number;
  /** When the holder's Lease ends. It outlasts a deleted Lease, which a live speaker creates again when it renews. */
  leaseEndMs: number;
  /** While the reason is HolderUnreachable, the renewTime that the holder's Lease had when that reason was first seen. */
  unreachableRenewTime?: string | undefined;
}

export class DeadHolders {
  readonly #deps: DeadHolderDeps;
  /** The VirtualIPs whose condition is True, or was written here. By name, and bounded by their number. */
  readonly #watched = new Map<string, Watched>();
  /** The names of the VirtualIPs that the metric counts, by status. */
  readonly #unannounced = { False: new Set<string>(), Unknown: new Set<string>() };
  #apiFailedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: DeadHolderDeps) {
    this.#deps = deps;
  }

  /** Call it on becoming leader, once the caches have synced. */
  load(): void {
    for (const { meta } of this.#deps.vips.list()) this.onVip(meta.name);
  }

  /** Call it on losing leadership, which suggests an API outage or a stall. */
  clear(): void {
    this.onApiFailure();
    this.#watched.clear();
    for (const [status, names] of Object.entries(this.#unannounced)) {
      names.clear();
      layer2AddressesUnannounced.set({ status }, 0);
    }
  }

  /** Gives every Lease its full time again, since the speakers probably cannot renew either. Call it on a standby too. */
  onApiFailure(): void {
    this.#apiFailedMs = this.#deps.clock.monotonicMs();
  }

  onVip(name: string): void {
    const { vips, clock, enqueue } = this.#deps;
    const vip = vips.get(name);
    const isInUse = vip !== undefined && usesLayer2(vip) && vip.services.length > 0;
    const announced = isInUse ? findCondition(vip.conditions, "Announced") : undefined;
    for (const [status, names] of Object.entries(this.#unannounced)) {
      // A workload that is scaled to zero is no fault.
      if (announced?.status === status && announced.reason !== "NoEndpoint") names.add(name);
      else names.delete(name);
      layer2AddressesUnannounced.set({ status }, names.size);
    }
    if (vip?.holder === undefined || !(announced?.status === "True" || isDeadHolderReason(announced?.reason))) {
      this.#watched.delete(name);
      return;
    }
    const before = this.#watched.get(name);
    const isSameRecord = before?.vip.meta.uid === vip.meta.uid && before.vip.holder?.epoch === vip.holder.epoch;
    const times = isSameRecord ? before : { sinceMs: clock.monotonicMs(), leaseEndMs: Number.NEGATIVE_INFINITY };
    this.#watched.set(name, { ...times, vip });
    if (before === undefined && this.#watched.size === 1) enqueue({ type: "dead-holders" });
  }

  /** Repeats itself for as long as any address is watched. */
  async reconcile(): Promise<Outcome> {
    try {
      for (const [node, held] of Map.groupBy(this.#watched.values(), ({ vip }) => vip.holder?.node ?? ""))
        await this.#correctAddressesOf(node, held);
    } catch (thrown) {
      // The work queue's back-off would delay the next check for too long.
      this.onApiFailure();
      this.#deps.log.warn({ error: BerthError.from(thrown) }, "Failed to correct the Announced condition");
    }
    return this.#watched.size === 0 ? DONE : { type: "requeue", afterMs: CHECK_INTERVAL_MS };
  }

  /** `node` is "" for the addresses that their holders have released. */
  async #correctAddressesOf(node: string, held: readonly Watched[]): Promise<void> {
    const { clock, renewals, leases, namespace, isLeader } = this.#deps;
    const lease = leases.get(`${namespace}/${speakerLeaseName(node)}`);
    const sinceMs = this.#apiFailedMs;
    const endMs = lease?.instance === "" ? renewals.renewedMs(node) : renewals.expiryMs(node, { sinceMs });
    for (const one of held) {
      one.leaseEndMs = lease === undefined ? Math.max(one.leaseEndMs, endMs) : endMs;
      const isUnreachable = findCondition(one.vip.conditions, "Announced")?.reason === "HolderUnreachable";
      one.unreachableRenewTime = isUnreachable ? (one.unreachableRenewTime ?? lease?.renewTime) : undefined;
    }
    const cutoffMs = clock.monotonicMs() - TAKE_OVER_GRACE_MS;
    if (sinceMs + DEFAULT_LEASE_SECONDS * 1_000 > cutoffMs) return;
    const due = this.#isDeadSinceFirstSeen(node, lease)
      ? held
      : held.filter((one) => Math.max(one.sinceMs, one.leaseEndMs) <= cutoffMs);
    if (due.length === 0) return;
    const fate = this.#fateOf(node, lease);
    const outdated = due
      .filter((one) => fate !== "lease-expired" || !this.#isStillUnreachable(one, lease))
      .map(({ vip }) => ({ vip, desired: deadHolderCondition(vip.address, node, fate, namespace) }))
      .filter(({ vip, desired }) => !isConditionUpToDate(vip.conditions, desired));
    const renewedMs = renewals.renewedMs(node);
    while (outdated.length > 0) {
      if (node !== "" && (await hasUnseenRenewal(this.#deps, node))) return;
      if (renewals.renewedMs(node) !== renewedMs || this.#apiFailedMs !== sinceMs || !isLeader()) return;
      await Promise.all(outdated.splice(0, MAX_CONCURRENT_WRITES).map(({ vip, desired }) => this.#write(vip, desired)));
    }
  }

  /**
   * A new leader has not seen when a Lease was last renewed if the holder died with the previous leader. It waits for
   * one missed renewal instead of the whole Lease if a speaker reports the node gone, or if the Lease has expired
   * according to its renewTime. That time alone is not enough, because the nodes' clocks may differ.
   */
  #isDeadSinceFirstSeen(node: string, lease: LeaseSummary | undefined): boolean {
    const { renewals, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (lease === undefined || renewals.state(node, nowMs) !== "unconfirmed") return false;
    const silentMs = nowMs - Math.max(renewals.renewedMs(node), this.#apiFailedMs);
    const hasMissedRenewal = silentMs >= missedRenewalMs(lease);
    const looksExpired =
      clock.wallMs() - renewals.renewedWallMs(node) >= lease.leaseSeconds * 1_000 + TAKE_OVER_GRACE_MS;
    return hasMissedRenewal && (looksExpired || this.#fateOf(node, lease) === "reported-gone");
  }

  /** Speakers stop probing a holder once its Service has no endpoint, so the end of their reports is no sign of life. */
  #isStillUnreachable({ unreachableRenewTime }: Watched, lease: LeaseSummary | undefined): boolean {
    if (lease === undefined || lease.renewTime !== unreachableRenewTime) return false;
    return this.#deps.nodes.get(lease.node)?.notReadySince !== undefined;
  }

  #fateOf(node: string, lease: LeaseSummary | undefined): HolderFate {
    const { nodes, leases, renewals, clock } = this.#deps;
    if (node === "") return "address-released";
    if (nodes.get(node) === undefined) return "node-deleted";
    if (lease?.instance === "") return "lease-released";
    const reporters = leases.list().filter(({ gonePeers }) => gonePeers.includes(node));
    const isReported = reporters.some((reporter) => renewals.state(reporter.node, clock.monotonicMs()) !== "expired");
    return isReported ? "reported-gone" : "lease-expired";
  }

  async #write(vip: VirtualIP, desired: DesiredCondition): Promise<void> {
    const { api, clock, services, warn } = this.#deps;
    const stamp = { wallMs: clock.wallMs(), observedGeneration: undefined };
    const conditions = withCondition(vip.conditions, stampCondition(vip.conditions, desired, stamp));
    try {
      await patchStatus(api, "virtualips", vip.meta, { conditions: conditions.map(conditionJson) });
    } catch (thrown) {
      // The next check uses the new version.
      if (BerthError.from(thrown).code === "conflict") return;
      throw thrown;
    }
    for (const service of vip.services.flatMap((entry) => services.get(serviceKey(entry)) ?? []))
      warn(serviceWarning(service, desired));
  }
}
