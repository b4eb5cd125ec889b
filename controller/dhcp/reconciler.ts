/**
 * Passes the speakers' DHCP reports to the Services that they concern, publishes the list of leases, and writes the
 * lease part of each VirtualIP's status. See lib/model/dhcp.ts for the exchange with the speakers.
 */
import type { KubeApi } from "../../lib/kube/api.ts";
import type { Cache } from "../../lib/kube/informer.ts";
import { DONE, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import { findCondition } from "../../lib/model/conditions.ts";
import { DHCP_REQUESTS_ANNOTATION, serializeDhcpRequests } from "../../lib/model/dhcp.ts";
import type { RawNodeNetworks } from "../../lib/model/speaker-lease.ts";
import { LEASED_CONDITION } from "../../lib/model/virtual-ip.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { ClusterState } from "../cluster/cluster-state.ts";
import type { QueueKey } from "../cluster/queue-key.ts";
import { patchStatus } from "../cluster/writes.ts";
import { type ListedLease, listLeases } from "../ipam/allocation/dhcp-leases.ts";
import type { LeaseTracker } from "../leases/tracker.ts";
import * as metrics from "../metrics.ts";
import { combineReports } from "./reports.ts";
import { planRequests } from "./requests.ts";
import { leaseLeftMs, planLeaseStatus } from "./vip-status.ts";

/** Long enough for another speaker to take over the client, and for its first renewal to time out. */
const REPORT_WAIT_MS = 30_000;
const LEASE_STATES = ["leased", "unrenewed", "unleased", "pending"] as const;

interface DhcpReconcilerDeps {
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly leases: Cache<RawNodeNetworks>;
  readonly renewals: LeaseTracker;
  enqueue(key: QueueKey): void;
  /** Renews the controller's Lease early, which publishes its annotations. */
  publishAnnotations?(): void;
}

export class DhcpReconciler {
  readonly #cluster: ClusterState;
  readonly #deps: DhcpReconcilerDeps;
  /** The list as of the last reconcile. Undefined until the needs of all Services are known. */
  #published: { readonly text: string; readonly leases: ReadonlyMap<string, ListedLease> } | undefined;
  /** Since when a lease has had no report, by VirtualIP name. Bounded by the number of VirtualIPs. */
  readonly #unreportedSinceMs = new Map<string, number>();
  readonly #poolsWithMetrics = new Set<string>();
  #beganMs = Number.POSITIVE_INFINITY;

  constructor(cluster: ClusterState, deps: DhcpReconcilerDeps) {
    this.#cluster = cluster;
    this.#deps = deps;
  }

  /** Call it once the cluster state and the Services' needs are loaded. */
  begin(): void {
    this.#beganMs = this.#deps.clock.monotonicMs();
    this.#published = { text: "", leases: new Map() };
    this.sweep();
    for (const name of this.#cluster.allocations.vips.keys()) this.onVip(name);
  }

  clear(): void {
    this.#published = undefined;
    this.#unreportedSinceMs.clear();
    this.#setMetrics([]);
  }

  /** For the controller's Lease. */
  annotations(): Readonly<Record<string, string>> {
    const requests = planRequests(this.#cluster.planContext());
    return requests.length === 0 ? {} : { [DHCP_REQUESTS_ANNOTATION]: serializeDhcpRequests(requests) };
  }

  onLease(key: string): void {
    const lease = this.#deps.leases.get(key);
    const isReporter = this.#cluster.allocations.dhcp.reports.values().some(({ node }) => node === lease?.node);
    if (lease === undefined || lease.dhcpReportsJson !== undefined || isReporter) this.#readReports();
  }

  onVip(name: string): void {
    const vip = this.#cluster.vips.get(name);
    if (vip?.dhcp === undefined) this.#unreportedSinceMs.delete(name);
    const leased = vip && (vip.dhcp ?? vip.dhcpStatus ?? findCondition(vip.conditions, LEASED_CONDITION));
    if (leased !== undefined) this.#deps.enqueue({ type: "dhcp-vip", name });
    this.enqueueList();
  }

  /** Call it when the list of leases may have changed. */
  enqueueList(): void {
    const { needs, vipsByMac } = this.#cluster.allocations.dhcp;
    const hasLeases = needs.size + vipsByMac.size + this.#poolsWithMetrics.size > 0;
    if (hasLeases || this.#published?.text) this.#deps.enqueue({ type: "dhcp-list" });
  }

  /** Call it periodically. Notices speakers that have died, and addresses that no longer need to be declined. */
  sweep(): void {
    this.#readReports();
    const { allocations } = this.#cluster;
    for (const lease of listLeases(allocations).values()) {
      const reported = allocations.dhcp.reports.get(lease.mac)?.lease?.address;
      if (reported === undefined || reported !== lease.vip?.address) this.#enqueueUsers(lease);
    }
    this.enqueueList();
  }

  reconcileList(): Outcome {
    const before = this.#published;
    if (before === undefined) return DONE;
    const text = this.annotations()[DHCP_REQUESTS_ANNOTATION] ?? "";
    const leases = listLeases(this.#cluster.allocations);
    this.#published = { text, leases };
    this.#setMetrics([...leases.values()]);
    if (text === before.text) return DONE;
    this.#deps.publishAnnotations?.();
    const pools = new Set([...before.leases.values(), ...leases.values()].map(({ pool }) => pool));
    for (const name of pools) this.#deps.enqueue({ type: "pool", name });
    if (before.leases.keys().some((mac) => !leases.has(mac))) this.#deps.enqueue({ type: "retry-next-pending" });
    return DONE;
  }

  async reconcileVip(name: string): Promise<Outcome> {
    const { api, clock } = this.#deps;
    const vip = this.#cluster.vips.get(name);
    if (vip === undefined) return DONE;
    const { allocations } = this.#cluster.planContext();
    const now = clock.monotonicMs();
    const sinceMs = this.#unreportedSinceMs.get(name) ?? now;
    if (vip.dhcp === undefined || allocations.dhcp.reports.has(vip.dhcp.mac)) this.#unreportedSinceMs.delete(name);
    else this.#unreportedSinceMs.set(name, sinceMs);
    const status = planLeaseStatus(vip, allocations, now - sinceMs >= REPORT_WAIT_MS, clock.wallMs());
    try {
      if (status !== undefined) await patchStatus(api, "virtualips", vip.meta, status);
    } catch (thrown) {
      // After a conflict, the watch delivers the newer version, which causes another reconcile.
      if (BerthError.from(thrown).code !== "conflict") throw thrown;
    }
    const report = vip.dhcp && allocations.dhcp.reports.get(vip.dhcp.mac);
    const leftMs = report?.state === "Bound" ? 0 : leaseLeftMs(vip, report, clock.wallMs());
    return leftMs > 0 ? { type: "requeue", afterMs: Math.min(leftMs, REPORT_WAIT_MS) } : DONE;
  }

  #readReports(): void {
    const { leases, renewals, clock } = this.#deps;
    const { allocations } = this.#cluster;
    const before = allocations.dhcp.reports;
    // Only a renewal that this leader has seen counts. To a controller that has just started, a node that has been off
    // for days looks alive, and a standby's watch may have stalled before the report that the last leader acted on.
    const now = clock.monotonicMs();
    const isRunning = (node: string) => renewals.state(node, now, { sinceMs: this.#beganMs }) === "fresh";
    const reports = combineReports(leases.list().filter((lease) => lease.dhcpReportsJson && isRunning(lease.node)));
    allocations.dhcp.reports = reports;
    const changed = [...listLeases(allocations).values()].filter(
      ({ mac }) => JSON.stringify(before.get(mac)) !== JSON.stringify(reports.get(mac)),
    );
    for (const lease of changed) this.#enqueueUsers(lease);
  }

  #enqueueUsers({ mac, users }: ListedLease): void {
    const names = [...(this.#cluster.allocations.dhcp.vipsByMac.get(mac) ?? [])];
    for (const name of users) this.#deps.enqueue({ type: "service", name });
    for (const name of names) this.#deps.enqueue({ type: "dhcp-vip", name });
  }

  #setMetrics(leases: readonly ListedLease[]): void {
    const byPool = Map.groupBy(leases, ({ pool }) => pool);
    for (const pool of new Set([...this.#poolsWithMetrics, ...byPool.keys()])) {
      const states = byPool.get(pool)?.map(stateOf);
      if (states === undefined) this.#poolsWithMetrics.delete(pool);
      else this.#poolsWithMetrics.add(pool);
      for (const state of LEASE_STATES) {
        if (states === undefined) metrics.dhcpLeases.remove({ pool, state });
        else metrics.dhcpLeases.set({ pool, state }, states.filter((other) => other === state).length);
      }
    }
  }
}

function stateOf({ vip }: ListedLease): (typeof LEASE_STATES)[number] {
  if (vip === undefined) return "pending";
  const { status = "True", reason } = findCondition(vip.conditions, LEASED_CONDITION) ?? {};
  return status !== "True" ? "unleased" : reason === "NoReply" || reason === "OtherServer" ? "unrenewed" : "leased";
}
