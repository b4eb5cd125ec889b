/**
 * Assembles the controller from its caches, work queue and leader election. Only the leader acts, except for
 * marking a dead node's pods. A standby keeps its caches warm, except for the speakers' Leases.
 */

import type { KubeApi } from "../lib/kube/api.ts";
import { createLoop, type Loop } from "../lib/kube/reconcile-loop.ts";
import { LEADER_LEASE } from "../lib/model/leader-lease.ts";
import type { Clock } from "../lib/runtime/clock.ts";
import { assertNever } from "../lib/runtime/errors.ts";
import type { Logger } from "../lib/runtime/log.ts";
import type { Random } from "../lib/runtime/random.ts";
import { type Scheduler, systemScheduler } from "../lib/runtime/scheduler.ts";
import { Controller } from "./controller.ts";
import { tryConnect } from "./dead-nodes/kubelet-ports.ts";
import { MarkPodsSetting } from "./dead-nodes/setting.ts";
import { createWarningSender } from "./events/sender.ts";
import { Layer2Reconciler } from "./layer2-group/reconciler.ts";
import type { LeaderEvent } from "./leader/leader.ts";
import { Leader } from "./leader/leader-loop.ts";
import { createWatches, type WatchEvent, type Watches, type WatchHandlers } from "./watches.ts";
import type { WebUi, WebUiSource } from "./web-ui/server.ts";

interface AppOptions {
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly namespace: string;
  /** `<podUid>/<random>`: identifies this process in the leader's Lease. */
  readonly identity: string;
  /** The name of this pod, or "" if unknown. */
  readonly podName: string;
  /** Whether Berth manages Services that have no loadBalancerClass. */
  readonly classLess: boolean;
  /** Whether the speakers probe free pool addresses for foreign hosts. */
  readonly probeFreeAddresses: boolean;
  readonly concurrency: number;
  readonly leaseSeconds: number;
  /** Called on every Node change with its berth.dev/log-level annotation, or undefined if it has none. */
  readonly onLogLevel: (node: string, value: string | undefined) => void;
  readonly scheduler?: Scheduler;
  /** Absent unless the web UI is enabled. */
  readonly startWebUi?: ((source: WebUiSource) => WebUi) | undefined;
}

/** How often the controller's periodic housekeeping runs. */
const SWEEP_INTERVAL_MS = 10_000;

export class App {
  readonly #options: AppOptions;
  readonly #watches: Watches;
  readonly #loop: Loop;
  readonly #leader: Leader;
  readonly #controller: Controller;
  readonly #layer2: Layer2Reconciler;
  readonly #markPods: MarkPodsSetting;
  readonly #webUi: WebUi | undefined;
  /** This process is the elected leader. Work starts once the caches have synced too. */
  #elected = false;
  #working = false;
  /** All caches have synced at least once. */
  #hasSynced = false;

  constructor(options: AppOptions) {
    this.#options = options;
    const { api, clock, random, log, scheduler = systemScheduler } = options;
    const runtime = { clock, random, log, scheduler };
    const handlers: WatchHandlers = {
      onWatchEvent: (event) => this.#onWatchEvent(event),
      onSynced: () => this.#onSynced(),
    };
    const hasWebUi = options.startWebUi !== undefined;
    this.#watches = createWatches(api, options.namespace, handlers, runtime, hasWebUi);
    this.#loop = createLoop({
      name: "controller",
      concurrency: options.concurrency,
      reconcile: (key) => this.#controller.reconcile(key),
      ...runtime,
    });
    this.#leader = new Leader({
      api,
      namespace: options.namespace,
      name: LEADER_LEASE,
      identity: options.identity,
      leaseSeconds: options.leaseSeconds,
      onEvent: (event) => this.#onLeaderEvent(event),
      annotations: () => this.#leaseAnnotations(),
      ...runtime,
    });
    const warn = createWarningSender({ api, clock, log, instance: options.podName || options.identity });
    const shared = { ...options, ...this.#watches, warn };
    const holdsLease = () => this.#leader.isLeading();
    this.#controller = new Controller({
      ...shared,
      holdsLease,
      addToQueue: (key) => this.#loop.add(key),
      publishAnnotations: () => this.#leader.renewSoon(),
    });
    const isActive = () => this.#working && holdsLease();
    this.#layer2 = new Layer2Reconciler({ ...shared, isActive, pools: () => this.#controller.pools });
    this.#markPods = new MarkPodsSetting({ ...shared, tryConnect });
    const observedLease = () => this.#leader.observed;
    this.#webUi = options.startWebUi?.({ ...options, watches: this.#watches, observedLease });
  }

  start(): void {
    this.#watches.start();
    this.#loop.start();
    this.#leader.start();
    this.#scheduleSweep();
  }

  /** Finishes the work in progress, then releases the Lease so that the other controller takes over at once. */
  async stop(): Promise<void> {
    this.#elected = false;
    await this.#loop.stop();
    this.#stopWorking();
    await this.#leader.stop();
    await this.#markPods.stop();
    this.#watches.stop();
    this.#webUi?.close();
  }

  /** Returns why this process is not ready to work as the leader, or undefined if it is ready. */
  notReady(): string | undefined {
    return this.#hasSynced ? undefined : `waiting for caches to sync: ${this.#watches.missing().join(", ")}`;
  }

  /** Tells the speakers which free addresses to probe, and whether to probe peers that hold no address. */
  #leaseAnnotations(): Readonly<Record<string, string>> | undefined {
    const annotations = this.#controller.leaseAnnotations(this.#options.probeFreeAddresses);
    return annotations && { ...annotations, ...this.#markPods.leaseAnnotations };
  }

  #onWatchEvent(event: WatchEvent): void {
    if (event.resource === "nodes") this.#options.onLogLevel(event.key, this.#watches.nodes.get(event.key)?.logLevel);
    for (const part of [this.#controller, this.#layer2, this.#markPods, this.#webUi]) part?.onWatchEvent(event);
  }

  #onSynced(): void {
    this.#hasSynced = true;
    this.#webUi?.onSynced();
    this.#markPods.onSynced();
    this.#startWorkingIfReady();
  }

  #onLeaderEvent(event: LeaderEvent): void {
    switch (event.type) {
      case "leading":
        this.#elected = true;
        this.#startWorkingIfReady();
        return;
      case "not-leading":
        this.#elected = false;
        this.#stopWorking();
        return;
      // etcd was restored from a backup, so the caches may hold objects that no longer exist.
      case "rollback":
        this.#controller.onEtcdRestored();
        this.#watches.relist();
        for (const informer of this.#markPods.informers) informer.relist();
        return;
      case "api-responded":
        // The API server responded to a Lease request, so informers whose list failed need not wait out their back-off.
        // Do this on every response rather than once, because the first lists after an API server restart can fail too.
        this.#watches.retryNow();
        for (const informer of this.#markPods.informers) informer.retryNow();
        this.#startOrStopLeaseWatch();
        // If etcd is full, for example, the speakers' renewals are refused too.
        if (event.isRefusal) this.#controller.onApiFailure();
        return;
      // The leader election retries by itself.
      case "api-unresponsive":
      case "api-unavailable":
        this.#controller.onApiFailure();
        return;
      // The leader election has shut down.
      case "ended":
        return;
      default:
        assertNever(event);
    }
  }

  /**
   * The speakers' renewals are the only steady watch traffic, and a standby has no use for them. It lists the Leases
   * once to become ready, and watches them again when the leader misses a renewal or releases its Lease. Like a process
   * that has just started, it then counts a dead speaker as live for one Lease expiry. That delays calling in a witness
   * or changing an IPv6 prefix.
   */
  #startOrStopLeaseWatch(): void {
    const isUsed = !this.#hasSynced || this.#elected || this.#webUi !== undefined || this.#markPods.needsLeases;
    if (isUsed || !this.#leader.isFollowing()) this.#watches.leases.start();
    else this.#watches.leases.stop();
  }

  #startWorkingIfReady(): void {
    if (!this.#elected || this.#working || this.#watches.missing().length > 0) return;
    this.#working = true;
    this.#options.log.info(
      { services: this.#watches.services.list().length, virtualips: this.#watches.vips.list().length },
      "Started reconciling as leader",
    );
    // Builds the allocation state from the caches and starts reconciling. `end` discards that state.
    this.#controller.begin();
    this.#layer2.begin();
  }

  #stopWorking(): void {
    if (!this.#working) return;
    this.#working = false;
    this.#controller.end();
  }

  #scheduleSweep(): void {
    const scheduler = this.#options.scheduler ?? systemScheduler;
    scheduler.after(SWEEP_INTERVAL_MS, () => {
      this.#controller.sweep();
      this.#layer2.sweep();
      this.#scheduleSweep();
    });
  }
}
