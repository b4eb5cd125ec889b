/**
 * Connects the BGP engine to the cluster: watches BGPPeers, gives the engine this node's sessions and routes, and passes
 * its state on for the node's Lease. Only the process that holds the Lease opens sessions.
 */
import { isDeepStrictEqual } from "node:util";
import type { Informer, KubeApi } from "../../../lib/kube/api.ts";
import { createInformer, type InformerDeps } from "../../../lib/kube/informer.ts";
import { apiPath } from "../../../lib/kube/path.ts";
import { type BGPPeer, parseBGPPeer } from "../../../lib/model/bgp/peer.ts";
import {
  BGP_ANNOTATION,
  parseBgpReport,
  type SessionReport,
  serializeBgpReport,
} from "../../../lib/model/bgp/report.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import { matchesSelector } from "../../../lib/model/selector.ts";
import type { SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { systemScheduler, WakeTimer } from "../../../lib/runtime/scheduler.ts";
import { AGENT_RESTART_MS, type NodeObjectInfo } from "../../eligibility/node.ts";
import type { HeartbeatEvent } from "../../lease/heartbeat-types.ts";
import type { Protocol } from "../../protocol.ts";
import { recoverInformers, type WatchEvent } from "../../watches.ts";
import { AnnouncedAddresses } from "../announced-addresses.ts";
import type { BgpEngine, SessionStatus } from "../engine.ts";
import { ResetPacer, type ResetStep } from "../resets.ts";
import { RoutePlanner } from "../route-planner.ts";
import { type OwnNode, type RoutePlan, rankOf } from "../routes.ts";
import { describeLostPeer, planSessions, reportSessions, type SessionPlan } from "../sessions.ts";
import { PasswordWatcher } from "./password-watcher.ts";
import { RouterDiscovery } from "./router-discovery.ts";
import { SettledEndpoints } from "./settled-endpoints.ts";

interface BgpSpeakerOptions {
  readonly node: string;
  /** The ID of this speaker process. */
  readonly instance: string;
  readonly strictExcludeLabel: boolean;
  readonly api: KubeApi;
  /** The namespace of the password Secrets. */
  readonly namespace: string;
  readonly deps: InformerDeps;
  readonly createEngine: (
    onChange: (sessions: readonly SessionStatus[]) => void,
    internalIps: () => readonly string[],
  ) => BgpEngine;
  readonly readGateways: () => readonly string[];
  /** This node's Lease as last seen. */
  readonly readLease: () => SpeakerLease | undefined;
  /** Called with the serialised BgpReport whenever it changes. */
  readonly onReport: (report: string) => void;
}

export class BgpSpeaker implements Protocol {
  readonly #options: BgpSpeakerOptions;
  readonly #peers: Informer<BGPPeer>;
  readonly #passwords: PasswordWatcher;
  readonly #discovery: RouterDiscovery;
  readonly #planner = new RoutePlanner();
  readonly #endpoints: SettledEndpoints;
  readonly #pacer: ResetPacer;
  readonly #pacerTimer: WakeTimer;
  #paced: ResetStep | undefined;
  #node: OwnNode;
  #cancelAgentTimer = (): void => {};
  /** Created when the first BGPPeer or BGP address appears. Until then, BGP does no work and reports nothing. */
  #engine: BgpEngine | undefined;
  /** As of the last poll. Undefined unless a BGPPeer needs them, because reading a large routing table is slow. */
  #gateways: readonly string[] | undefined;
  #sessions: readonly SessionStatus[] = [];
  /** The sessions that the previous process had established when it handed the Lease over. */
  #handedOver: readonly SessionReport[] = [];
  #sessionPlan: SessionPlan = { configs: [], impossible: [], warnings: new Map() };
  /** What the engine was last configured from. `settings` is everything but the routes. */
  #applied: { readonly plan: RoutePlan; readonly settings: unknown } | undefined;
  readonly #announced = new AnnouncedAddresses();
  #report = "";
  #isSynced = false;
  #holdsLease = false;
  #isUpdateScheduled = false;
  #stopped: Promise<void> | undefined;

  constructor(options: BgpSpeakerOptions) {
    this.#options = options;
    const { node: name, strictExcludeLabel } = options;
    this.#node = { name, info: undefined, strictExcludeLabel, wasProxyReady: false };
    const update = () => this.#scheduleUpdate();
    this.#pacer = new ResetPacer(name);
    this.#pacerTimer = new WakeTimer(options.deps.scheduler ?? systemScheduler, update);
    this.#endpoints = new SettledEndpoints(name, options.deps.scheduler ?? systemScheduler, (service) => {
      if (this.#planner.markStale(service)) update();
    });
    // Optional, because a manifest from before BGP mode has neither the CRD nor the permission.
    const watch = { path: apiPath(API_VERSION, "bgppeers"), isOptional: true, parse: parseBGPPeer };
    this.#peers = createInformer(options.api, { ...watch, onChange: update, onSynced: update }, options.deps);
    this.#passwords = new PasswordWatcher({ ...options, onChange: update });
    this.#discovery = new RouterDiscovery(options.deps.log, update);
  }

  start(): void {
    this.#peers.start();
  }

  /** Why routes could be lost if this process took over now from the one that `lease` names; undefined if none would. */
  takeOverProblem(lease: SpeakerLease | undefined): string | undefined {
    const running = parseBgpReport(lease?.meta.annotations[BGP_ANNOTATION], lease?.instance ?? "");
    if (running === undefined || running.sessions.length === 0) return undefined;
    if (this.#peers.list().length === 0)
      return "the running speaker has BGP sessions, but this one sees no BGPPeer: allow it to list and watch bgppeers";
    const now = this.#options.deps.clock.monotonicMs();
    return describeLostPeer(this.#sessionPlan, running.sessions) ?? this.#pacer.takeOverProblem(running, now);
  }

  onWatchEvent(event: WatchEvent): void {
    if (this.#apply(event)) this.#scheduleUpdate();
  }

  onProxyReady(isReady: boolean): void {
    if (!isReady || this.#node.wasProxyReady) return;
    this.#node = { ...this.#node, wasProxyReady: true };
    this.#scheduleUpdate();
  }

  onHeartbeatEvent(event: HeartbeatEvent): void {
    if (event.type === "acting") {
      const previous = parseBgpReport(this.#options.readLease()?.meta.annotations[BGP_ANNOTATION], event.adopt);
      this.#handedOver = previous?.sessions.filter(({ isEstablished }) => isEstablished) ?? [];
      this.#holdsLease = true;
      this.#scheduleUpdate();
    }
    // Another process now acts for this node, and will announce the same routes.
    if (event.type === "handed-over" || event.type === "lost") void this.stop("restart");
    if (event.type === "leaving") void this.stop("withdraw");
    recoverInformers(event, this.#informers);
  }

  relistIfStale(): void {
    for (const one of this.#informers) one.relistIfStale();
  }

  /** Nothing reports a changed default route or a new router. */
  poll(): void {
    if (this.#stopped !== undefined) return;
    this.#discovery.poll(this.#sessions);
    const before = this.#gateways;
    this.#gateways &&= this.#options.readGateways();
    if (!isDeepStrictEqual(before, this.#gateways)) this.#scheduleUpdate();
  }

  /** Closes all sessions for good. Only the first call's mode counts. */
  stop(mode: "withdraw" | "restart" = "withdraw"): Promise<void> {
    this.#stopped ??= this.#engine?.stop(mode) ?? Promise.resolve();
    return this.#stopped;
  }

  get #informers(): readonly Informer<unknown>[] {
    return [this.#peers, ...this.#passwords.informers];
  }

  /** Returns whether the event can change the sessions or the routes. */
  #apply(event: WatchEvent): boolean {
    switch (event.type) {
      case "virtual-ip":
        return this.#planner.setVip(event.name, event.vip);
      case "endpoints":
        // While a new process fills its caches, endpoints only seem new.
        this.#endpoints.set(event.service, event.endpoints, this.#isSynced && this.#planner.isLocal(event.service));
        return this.#planner.markStale(event.service);
      case "node":
        if (event.name !== this.#node.name) return false;
        this.#setNodeInfo(event.node);
        return true;
      case "synced":
        this.#isSynced = true;
        return true;
      default:
        return false;
    }
  }

  #setNodeInfo(info: NodeObjectInfo | undefined): void {
    const [wasNotReady, isNotReady] = [this.#node.info?.agentNotReady === true, info?.agentNotReady === true];
    this.#node = { ...this.#node, info };
    if (isNotReady === wasNotReady) return;
    this.#node = { ...this.#node, isAgentRestarting: isNotReady };
    this.#cancelAgentTimer();
    if (!isNotReady) return;
    this.#cancelAgentTimer = (this.#options.deps.scheduler ?? systemScheduler).after(AGENT_RESTART_MS, () => {
      this.#node = { ...this.#node, isAgentRestarting: false };
      this.#scheduleUpdate();
    });
  }

  /** Handles a burst of changes in one update. */
  #scheduleUpdate(): void {
    if (this.#isUpdateScheduled) return;
    this.#isUpdateScheduled = true;
    setImmediate(() => {
      this.#isUpdateScheduled = false;
      this.#update();
    });
  }

  #update(): void {
    // With incomplete caches, End-of-RIB would make a router drop routes that it kept during a restart.
    if (!this.#isSynced || !this.#peers.synced || this.#stopped !== undefined) return;
    // A successor plans its sessions while it waits for the Lease, so that it knows whether it can open them.
    this.#planSessions();
    const [peers, now] = [this.#peers.list(), this.#options.deps.clock.monotonicMs()];
    this.#pacer.observe(peers, now);
    if (!this.#holdsLease) return;
    const isUnused = peers.length + this.#planner.addressCount === 0;
    if (this.#engine === undefined && (this.#passwords.isLoading || isUnused)) return;
    this.#engine ??= this.#options.createEngine(
      (sessions) => {
        this.#sessions = sessions;
        this.#announced.update(sessions, this.#applied?.plan.aggregates);
        this.#publishReport();
        this.#scheduleUpdate();
      },
      () => this.#node.info?.internalIps ?? [],
    );
    const inputs = { peers, plan: this.#sessionPlan, sessions: this.#sessions, handedOver: this.#handedOver };
    const paced = this.#pacer.step(inputs, now);
    this.#paced = paced;
    this.#pacerTimer.set(paced.wakeAt, now);
    const plan = this.#planner.plan(this.#node, peers, this.#endpoints.byService);
    const settings = [paced.sessions, paced.plan, paced.report];
    const before = this.#applied;
    if (plan === before?.plan && isDeepStrictEqual(settings, before.settings)) return;
    this.#applied = { plan, settings };
    this.#engine.configure(
      paced.sessions.map((session) => ({ ...session, routes: plan.routes.get(session.config.peer) ?? new Map() })),
    );
    // An address can join or leave an aggregate without any change to the sessions.
    if (plan.aggregates.size > 0) this.#announced.update(this.#sessions, plan.aggregates);
    // The first report waits for the engine's, because without sessions it would say that no BGPPeer selects this node.
    if (this.#report !== "" || paced.sessions.length === 0) this.#publishReport();
  }

  #planSessions(): void {
    const { info } = this.#node;
    const peers = this.#peers.list().filter(({ nodeSelector }) => info && matchesSelector(nodeSelector, info.labels));
    const needsGateways = peers.some(({ addresses, interfaceName }) => addresses.length === 0 && !interfaceName);
    this.#gateways = needsGateways ? (this.#gateways ?? this.#options.readGateways()) : undefined;
    this.#sessionPlan = planSessions({
      peers,
      gateways: this.#gateways ?? [],
      links: this.#discovery.update(peers.flatMap(({ interfaceName }) => interfaceName ?? [])),
      passwords: this.#passwords.update(peers),
    });
  }

  #publishReport(): void {
    const report = serializeBgpReport({
      instance: this.#options.instance,
      rank: rankOf(this.#node),
      selectors: this.#applied?.plan.selectors,
      sessions: reportSessions(
        this.#paced?.plan ?? this.#sessionPlan,
        this.#sessions.map(({ announced: _, hasSentRoutes: __, ...session }) => session),
      ),
      announced: this.#announced.set,
      ...this.#paced?.report,
    });
    if (report === this.#report) return;
    this.#report = report;
    this.#options.onReport(report);
  }
}
