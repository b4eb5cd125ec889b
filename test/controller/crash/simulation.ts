/**
 * Simulates controllers, an API server, a user and a speaker in one process. A seed picks one small step at a time: an
 * event reaches a cache, a worker takes a key, a call is applied or responded to, or a controller crashes between the
 * two.
 */

import { setImmediate as settled } from "node:timers/promises";
import { Controller } from "../../../controller/controller.ts";
import type { Warning } from "../../../controller/events/warning.ts";
import { parseServiceWithRelevantAnnotations } from "../../../controller/ipam/rules/relevant-annotations.ts";
import { type LeaseSummary, parseLeaseSummary } from "../../../controller/leases/summary.ts";
import { LeaseTracker } from "../../../controller/leases/tracker.ts";
import type { WatchEvent } from "../../../controller/watches.ts";
import type { KubeApi } from "../../../lib/kube/api.ts";
import { KubeError } from "../../../lib/kube/errors.ts";
import { WorkQueue } from "../../../lib/kube/workqueue.ts";
import { parsePeerWithStatus } from "../../../lib/model/bgp/peer.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import { parseIPPool } from "../../../lib/model/ip-pool.ts";
import { parseNamespace } from "../../../lib/model/namespace.ts";
import { parseNodeAddresses } from "../../../lib/model/node.ts";
import { parseServiceCidr } from "../../../lib/model/service.ts";
import { nodeOfLeaseKey } from "../../../lib/model/speaker-lease.ts";
import { parseVirtualIP } from "../../../lib/model/virtual-ip.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { type Logger, silentLogger } from "../../../lib/runtime/log.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import { clientOf, type MemoryApi } from "../../lib/kube/memory-api.ts";

interface PendingCall {
  readonly verb: string;
  readonly path: string;
  readonly run: () => Json;
  readonly resolve: (value: Json) => void;
  readonly reject: (thrown: unknown) => void;
  /** Set once the call has been applied and only the response is outstanding. */
  settle: (() => void) | undefined;
}

const STEPS_WITHOUT_WATCHES_MAX = 2_000;

const parsers: Readonly<Record<string, (raw: Json) => unknown>> = {
  services: parseServiceWithRelevantAnnotations,
  virtualips: parseVirtualIP,
  ippools: parseIPPool,
  namespaces: parseNamespace,
  nodes: parseNodeAddresses,
  leases: parseLeaseSummary,
  servicecidrs: parseServiceCidr,
  bgppeers: parsePeerWithStatus,
};

/** The wall time at simulated time 0. */
export const WALL_START_MS = Date.UTC(2026, 5, 1);

/** A simulated controller process, with its possibly stale caches, its work queue and its calls in flight. */
export class ControllerProcess {
  readonly pending: PendingCall[] = [];
  /** Called as each call is sent. The plan behind a call is no older than the calls before it. */
  onCall: ((verb: string, path: string, body: Json | undefined) => void) | undefined;
  leader = true;
  /** How often the controller has asked for an early renewal of its Lease. */
  publishCount = 0;
  dead = false;
  readonly #api: MemoryApi;
  readonly #now: () => number;
  readonly #random: Random;
  readonly #queue = new WorkQueue();
  readonly #caches = new Map<string, Map<string, unknown>>();
  readonly #renewals = new LeaseTracker();
  readonly #controller: Controller;
  /** The position of each watch, by resource. Each watch is a separate connection. */
  readonly #seen = new Map<string, number>();

  /**
   * `asOf` is the first API server event that the caches lack. The watches have yet to deliver it and all later ones.
   */
  constructor(
    api: MemoryApi,
    now: () => number,
    random: Random,
    warn: (warning: Warning) => void = () => {},
    asOf?: number,
    classLess = true,
    log: Logger = silentLogger,
  ) {
    this.#api = api;
    this.#now = now;
    this.#random = random;
    for (const [resource, parse] of Object.entries(parsers)) {
      const known = asOf === undefined ? listed(api, resource) : replayed(api, resource, asOf);
      this.#caches.set(resource, new Map([...known].map(([key, raw]) => [key, parse(raw)])));
      this.#seen.set(resource, asOf ?? api.events.length);
    }
    this.#controller = new Controller({
      api: this.#client(),
      services: this.#cache("services"),
      vips: this.#cache("virtualips"),
      pools: this.#cache("ippools"),
      namespaces: this.#cache("namespaces"),
      nodes: this.#cache("nodes"),
      leases: this.#cache("leases"),
      serviceCidrs: this.#cache("servicecidrs"),
      bgpPeers: this.#cache("bgppeers"),
      renewals: this.#renewals,
      addToQueue: (key) => this.#queue.add(key, now()),
      clock: { monotonicMs: now, wallMs: () => WALL_START_MS + now() },
      holdsLease: () => this.leader && !this.dead,
      publishAnnotations: () => this.publishCount++,
      warn,
      log,
      classLess,
      namespace: "berth-system",
    });
    for (const key of this.#caches.get("leases")?.keys() ?? []) this.#notify("leases", key);
    this.#controller.begin();
  }

  /** The annotations that the controller would publish on the leader Lease. */
  leaseAnnotations(probeFreeAddresses = true): Readonly<Record<string, string>> {
    return this.#controller.leaseAnnotations(probeFreeAddresses) ?? {};
  }

  /** Returns the cached object, which may be stale. */
  cached<T>(resource: string, key: string): T | undefined {
    return this.#cache<T>(resource).get(key);
  }

  /** Counts the watches that have undelivered events older than event number `before`. */
  lag(before = Number.POSITIVE_INFINITY): number {
    return this.dead ? 0 : [...this.#seen.keys()].filter((one) => (this.#next(one) ?? before) < before).length;
  }

  get idle(): boolean {
    return this.dead || (this.pending.length === 0 && this.#queue.snapshot().waiting.length === 0 && this.lag() === 0);
  }

  get wakeAt(): number | undefined {
    return this.dead ? undefined : this.#queue.wakeAt();
  }

  /** Delivers the next event of a randomly chosen watch to its cache. */
  deliver(): void {
    const resources = [...this.#seen.keys()];
    const resource = resources[Math.floor(this.#random() * resources.length)] ?? "";
    const at = this.dead ? undefined : this.#next(resource);
    const event = this.#api.events[at ?? -1];
    if (at === undefined || event === undefined) return;
    this.#seen.set(resource, at + 1);
    const cache = this.#caches.get(event.resource);
    const parse = parsers[event.resource];
    if (cache === undefined || parse === undefined) return;
    if (event.object === undefined) cache.delete(event.key);
    else cache.set(event.key, parse(event.object));
    this.#notify(event.resource, event.key);
  }

  /** Starts a worker on the next key. It runs until its first API call. */
  work(): void {
    const taken = this.dead ? undefined : this.#queue.dequeue(this.#now());
    if (taken === undefined) return;
    const { key } = taken;
    this.#controller.reconcile(key).then(
      (outcome) => {
        if (outcome.type === "requeue") this.#queue.addAfter(key, outcome.afterMs, this.#now());
        else if (outcome.type === "retry") this.#queue.retry(key, this.#now(), this.#random());
        else this.#queue.forget(key);
        this.#queue.finish(key);
      },
      (thrown) => {
        if (BerthError.from(thrown).code === "internal") throw thrown;
        this.#queue.retry(key, this.#now(), this.#random());
        this.#queue.finish(key);
      },
    );
  }

  /** The oldest call in flight. */
  get next(): { readonly verb: string; readonly path: string } | undefined {
    return this.pending[0];
  }

  /** True if the oldest call in flight is a write that has not reached the API server yet. */
  get isAboutToWrite(): boolean {
    const [call] = this.pending;
    return call !== undefined && call.settle === undefined && call.verb !== "get";
  }

  /** Applies the next call twice, as when it is retried because the connection broke before the response. */
  sendTwice(): void {
    const [call] = this.pending;
    if (call?.settle === undefined) call?.run();
  }

  /** Breaks every connection. Calls in flight never arrive, and calls already applied get no response. */
  cut(): void {
    for (const call of this.pending.splice(0)) {
      call.reject(new KubeError("api-unreachable", `${call.verb} ${call.path}: the connection broke`));
    }
  }

  /** Notifies the controller that etcd was restored from a backup. */
  rolledBack(): void {
    if (!this.dead) this.#controller.onEtcdRestored();
  }

  /** Notifies the controller that the API server did not respond to the renewal of the leader's Lease. */
  apiFailed(): void {
    this.#controller.onApiFailure();
  }

  /**
   * Breaks all watches and relists, dropping undelivered events. The list may be older than the cache, so every object
   * counts as new.
   */
  relist(): void {
    if (this.dead) return;
    for (const [resource, parse] of Object.entries(parsers)) {
      const cache = this.#caches.get(resource) ?? new Map<string, unknown>();
      const gone = [...cache.keys()];
      cache.clear();
      for (const [key, raw] of listed(this.#api, resource)) cache.set(key, parse(raw));
      this.#seen.set(resource, this.#api.events.length);
      for (const key of new Set([...gone, ...cache.keys()])) this.#notify(resource, key);
    }
  }

  /** Runs until idle without delivering any watch events. */
  async runWithoutWatchEvents(): Promise<void> {
    for (let steps = 0; this.pending.length > 0 || this.#queue.snapshot().waiting.length > 0; steps++) {
      if (steps > STEPS_WITHOUT_WATCHES_MAX) throw new Error("the controller does not converge without its watches");
      this.work();
      this.proceed(0);
      await settled();
    }
  }

  /** Advances one call by one step: either applies it or delivers its response. */
  proceed(at: number): void {
    const call = this.pending[at];
    if (call === undefined) return;
    if (call.settle === undefined) {
      call.settle = applied(call);
      return;
    }
    this.pending.splice(at, 1);
    call.settle();
  }

  /**
   * Runs the housekeeping that is due every ten seconds. If `isSpeakerAlive`, an otherwise uninvolved speaker has just
   * renewed its Lease.
   */
  sweep(isSpeakerAlive = true): void {
    if (this.dead) return;
    const renewal = { instance: "pod/1", renewTime: String(this.#now()), leaseSeconds: 10 };
    if (isSpeakerAlive) this.#renewals.observe("elsewhere", renewal, this.#now());
    this.#controller.sweep();
  }

  /** Notifies the controller that it has lost leadership. */
  resign(): void {
    this.leader = false;
    this.#controller.end();
  }

  /** Makes the controller the leader again, with the caches that it has kept. */
  regainLeadership(): void {
    this.leader = true;
    this.#controller.begin();
  }

  /** Crashes the process. Calls that were sent but not yet applied are dropped too. */
  die(): void {
    this.dead = true;
    this.pending.length = 0;
  }

  #notify(resource: string, key: string): void {
    const lease = resource === "leases" ? this.cached<LeaseSummary>(resource, key) : undefined;
    const node = resource === "leases" ? nodeOfLeaseKey(key) : undefined;
    const isRenewal = node !== undefined && this.#renewals.observe(node, lease, this.#now());
    this.#controller.onWatchEvent({ resource: resource as WatchEvent["resource"], key, isRenewal });
  }

  #next(resource: string): number | undefined {
    const { events } = this.#api;
    for (let at = this.#seen.get(resource) ?? 0; at < events.length; at++) {
      if (events[at]?.resource === resource) return at;
    }
    // Nothing to deliver, so the next search can start at the end.
    this.#seen.set(resource, events.length);
    return undefined;
  }

  #cache<T>(resource: string) {
    const cache = (this.#caches.get(resource) ?? new Map()) as Map<string, T>;
    return {
      get: (key: string) => cache.get(key),
      list: () => [...cache].sort(([left], [right]) => (left < right ? -1 : 1)).map(([, object]) => object),
    };
  }

  #client(): KubeApi {
    return clientOf((verb, path, body, patch) => this.#send(verb, path, body, patch));
  }

  #send(verb: string, path: string, body: Json | undefined, patch: string | undefined): Promise<Json> {
    const { promise, resolve, reject } = Promise.withResolvers<Json>();
    const call = { verb, path, body, ...(patch === undefined ? {} : { patch }) };
    if (this.dead) return promise;
    this.onCall?.(verb, path, body);
    this.pending.push({ verb, path, run: () => this.#api.call(call), resolve, reject, settle: undefined });
    return promise;
  }
}

function applied(call: PendingCall): () => void {
  try {
    const value = structuredClone(call.run());
    return () => call.resolve(value);
  } catch (thrown) {
    return () => call.reject(thrown);
  }
}

function listed(api: MemoryApi, resource: string): ReadonlyMap<string, Json> {
  return new Map(api.list(resource).map((raw) => [keyOf(raw), raw]));
}

/** Returns the objects as they were before event number `before`. */
function replayed(api: MemoryApi, resource: string, before: number): ReadonlyMap<string, Json> {
  const found = new Map<string, Json>();
  for (const event of api.events.slice(0, before)) {
    if (event.resource !== resource) continue;
    if (event.object === undefined) found.delete(event.key);
    else found.set(event.key, event.object);
  }
  return found;
}

function keyOf(raw: Json): string {
  const { namespace, name } = fields(fields(raw)["metadata"]);
  return typeof namespace === "string" && namespace !== "" ? `${namespace}/${name}` : `${name}`;
}
