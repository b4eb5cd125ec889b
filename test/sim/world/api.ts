/** The simulated API server. Calls have latency, outages and errors, lists may be stale, and watches may lag, hang or break. */
import { errorFromStatus, type KubeError } from "../../../lib/kube/errors.ts";
import { classifyFailure, type ReflectorFailure } from "../../../lib/kube/reflector-types.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { type SpeakerLease, serializeSpeakerLease } from "../../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import type { ServiceEndpoints } from "../../../speaker/eligibility/endpoints.ts";
import type { NodeObjectInfo } from "../../../speaker/eligibility/node.ts";
import type { HolderIntent, ReadResult, WriteResult } from "../../../speaker/layer2/election/types.ts";
import type { Mutation } from "../mutation/mutation.ts";
import { type Change, KINDS, type Kind, SimStore } from "./store.ts";
import type { Timeline } from "./timeline.ts";
import { stableStringify, type Transcript } from "./transcript.ts";

export interface WatchEvent {
  readonly type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK";
  readonly object: Json;
  readonly resourceVersion: string;
}

export interface WatchHooks {
  readonly onEvent: (event: WatchEvent) => void;
  readonly onEnd: (failure: ReflectorFailure | undefined) => void;
}

interface Monitor {
  readonly node: string;
  readonly kind: Kind;
  readonly hooks: WatchHooks;
  /** The client has all changes up to this revision. */
  from: number;
  /** The watch request has reached the server. */
  attached: boolean;
  open: boolean;
  /** Events of one connection stay in order. */
  lastAt: number;
  /** Events in transit, or stuck on a half-open connection. */
  readonly pending: WatchEvent[];
}

export interface List {
  readonly items: readonly Json[];
  readonly resourceVersion: string;
}

export interface ApiOptions {
  readonly latencyMsMax: number;
  readonly watchLagMsMax: number;
  readonly mutation: Mutation;
  readonly transcript: Transcript | undefined;
}

const TIMEOUT_MS = 2_000;
const BOOKMARK_MS = 55_000;
/** For this long after an outage, a list may come from a server that has not caught up. */
const UNSETTLED_MS = 5_000;
const UNANSWERED: ReflectorFailure = { kind: "unanswered", retryAfterMs: undefined };
const NOT_READY = errorFromStatus(503, { message: "apiserver not ready" });
const ETCD_FULL = errorFromStatus(500, { message: "etcdserver: mvcc: database space exceeded" });

export type Verb = "read" | "write";

export class SimApi {
  readonly store = new SimStore();
  /** Nodes that cannot reach the server. */
  readonly cutOff = new Set<string>();
  /** Nodes that are paused or off. What is sent to them waits, or is lost with the connection. */
  readonly away = new Set<string>();
  /** Nodes in `cutOff` whose kubelet still reaches the server, because only kube-proxy's rules are missing. */
  readonly withoutProxyRules = new Set<string>();
  /** Nodes whose kubelet does not contact the server, because it is backing off or has stopped. */
  readonly idleKubelets = new Set<string>();
  /** When each node's kubelet last renewed its Lease. */
  readonly kubeletRenewedMs = new Map<string, number>();
  /** False with a manifest that lacks the permission. */
  allowsKubeletLeaseReads = true;
  kubeletLeaseReads = 0;
  up = true;
  /** The share of calls and new watches that get a 503. At 1, open watches end too. */
  errorShare = 0;
  /** Writes get a 500, while reads and watches work. */
  isEtcdFull = false;
  /** The maximum extra latency of a call, half in each direction. */
  slowMs = 0;
  /** Lists and watches lag by up to this much. Reads of a single object do not. */
  laggingMs = 0;
  /** When etcd was last restored. */
  restoredMs = Number.NEGATIVE_INFINITY;
  #monitors: Monitor[] = [];
  #settledMs = 0;

  readonly #timeline: Timeline;
  readonly #random: Random;
  readonly #options: ApiOptions;
  readonly #onRecord: (before: VirtualIP, after: VirtualIP, by: string) => void;

  constructor(
    timeline: Timeline,
    random: Random,
    options: ApiOptions,
    onRecord: (before: VirtualIP, after: VirtualIP, by: string) => void,
  ) {
    this.#timeline = timeline;
    this.#random = random;
    this.#options = options;
    this.#onRecord = onRecord;
  }

  get vips(): ReadonlyMap<string, VirtualIP> {
    return this.store.tables.vips;
  }
  get leases(): ReadonlyMap<string, SpeakerLease> {
    return this.store.tables.leases;
  }
  get nodes(): ReadonlyMap<string, NodeObjectInfo> {
    return this.store.tables.nodes;
  }
  get revision(): number {
    return this.store.revision;
  }

  reaches(node: string): boolean {
    return this.up && !this.cutOff.has(node) && !this.away.has(node);
  }

  /** Whether the server is up, and replies without errors. */
  get isHealthy(): boolean {
    return this.up && this.errorShare === 0 && !this.isEtcdFull;
  }

  /** Whether the node can rely on reading and writing. */
  serves(node: string): boolean {
    return this.isHealthy && this.reaches(node);
  }

  kubeletReaches(node: string): boolean {
    if (this.idleKubelets.has(node) || !this.isHealthy) return false;
    return this.reaches(node) || (this.up && this.withoutProxyRules.has(node) && !this.away.has(node));
  }

  /** Returns the Lease's renewTime, or undefined if the read is forbidden. */
  readKubeletLease(node: string): string | undefined {
    this.kubeletLeaseReads += 1;
    return this.allowsKubeletLeaseReads ? String(this.kubeletRenewedMs.get(node)) : undefined;
  }

  /**
   * Runs `operation` on the server and passes its result to `reply`. The result is undefined if the call timed out,
   * whether or not the operation ran, or if the server replied with `error`.
   */
  call<T>(node: string, verb: Verb, operation: () => T, reply: (result?: T, error?: KubeError) => void): void {
    this.#options.transcript?.append(this.#timeline.now, node, "calls");
    const latency = () => 1 + this.#random() * (this.#options.latencyMsMax + this.slowMs / 2);
    this.#timeline.after(latency(), () => {
      if (!this.reaches(node)) {
        this.#timeline.after(TIMEOUT_MS, () => reply(undefined));
        return;
      }
      const error = this.#drawError(verb);
      const result = error === undefined ? operation() : undefined;
      this.#timeline.after(latency(), () => {
        if (this.reaches(node)) reply(result, error);
        else this.#timeline.after(TIMEOUT_MS, () => reply(undefined));
      });
    });
  }

  #drawError(verb: Verb): KubeError | undefined {
    if (this.errorShare > 0 && this.#random() < this.errorShare) return NOT_READY;
    return this.isEtcdFull && verb === "write" ? ETCD_FULL : undefined;
  }

  read(name: string): ReadResult {
    const vip = this.vips.get(name);
    return vip === undefined ? { kind: "gone" } : { kind: "found", vip };
  }

  /** Models the speaker's JSON patch of the holder record and the CEL rule of the CRD. */
  compareAndSet(
    name: string,
    uid: string,
    fromEpoch: number | undefined,
    resourceVersion: string,
    holder: HolderIntent,
    by: string,
  ): WriteResult {
    const vip = this.vips.get(name);
    if (vip === undefined || vip.meta.uid !== uid) return { kind: "refused" };
    const epoch = vip.holder?.epoch;
    const matches = fromEpoch === undefined ? vip.meta.resourceVersion === resourceVersion : epoch === fromEpoch;
    const legal = epoch === undefined || holder.epoch > epoch;
    if (this.#options.mutation.ignoresEpoch !== true && (!matches || !legal)) return { kind: "refused" };
    const after = this.putVip({ ...vip, holder: { ...holder, since: "" } });
    this.#onRecord(vip, after, by);
    return { kind: "ok", vip: after };
  }

  putVip(vip: VirtualIP): VirtualIP {
    const after = { ...vip, meta: { ...vip.meta, resourceVersion: String(this.store.next) } };
    this.#publish(this.store.commit("vips", vip.meta.name, after, this.#timeline.now));
    return after;
  }

  deleteVip(name: string): void {
    this.#publish(this.store.commit("vips", name, undefined, this.#timeline.now));
  }

  putLease(lease: SpeakerLease): SpeakerLease {
    const after = { ...lease, meta: { ...lease.meta, resourceVersion: String(this.store.next) } };
    this.#publish(this.store.commit("leases", lease.node, after, this.#timeline.now));
    return after;
  }

  deleteLease(node: string): void {
    this.#publish(this.store.commit("leases", node, undefined, this.#timeline.now));
  }

  putNode(name: string, node: NodeObjectInfo): void {
    this.#publish(this.store.commit("nodes", name, node, this.#timeline.now));
  }

  putEndpoints(service: string, endpoints: ServiceEndpoints): void {
    this.#publish(this.store.commit("endpoints", service, endpoints, this.#timeline.now));
  }

  /** A list without a resourceVersion. After an outage it sometimes comes from a server that has not caught up. */
  list(node: string, kind: Kind, reply: (list?: List, error?: KubeError) => void): void {
    const operation = (): List => {
      const { now } = this.#timeline;
      const isUnsettled = now < this.#settledMs + UNSETTLED_MS && this.#random() < 0.3;
      const behindMs = Math.max(this.laggingMs * this.#random(), isUnsettled ? this.#random() * 10_000 : 0);
      const revision = behindMs > 0 ? this.store.revisionAt(now - behindMs) : this.revision;
      const items = this.store.at(kind, revision).map(itemOf);
      return { items, resourceVersion: String(revision) };
    };
    this.call(node, "read", operation, reply);
  }

  /** Opens a watch at a revision. The returned function closes it without notifying the client. */
  watch(node: string, kind: Kind, from: number, seconds: number, hooks: WatchHooks): () => void {
    const monitor: Monitor = { node, kind, hooks, from, attached: false, open: true, lastAt: 0, pending: [] };
    this.#monitors.push(monitor);
    this.#timeline.after(1 + this.#random() * this.#options.latencyMsMax, () => this.#attach(monitor));
    this.#timeline.afterQuiet(seconds * 1_000, () => this.#end(monitor, undefined));
    this.#timeline.afterQuiet(BOOKMARK_MS, () => this.#bookmark(monitor));
    return () => this.#drop(monitor);
  }

  /** Updates the open watches after the server, or a path to it, has gone down or come back. */
  settleConnections(): void {
    this.#settledMs = this.#timeline.now;
    for (const monitor of [...this.#monitors]) {
      if (!this.up || this.errorShare === 1) this.#end(monitor, UNANSWERED);
      else if (!this.reaches(monitor.node)) continue;
      else if (!monitor.attached) this.#attach(monitor);
      else while (monitor.open && monitor.pending.length > 0) this.#arrive(monitor);
    }
  }

  /**
   * Restores etcd to a revision. If the server restarts with it, the connections break. Otherwise they stay open and
   * deliver nothing.
   */
  rollBack(revision: number, breaksConnections: boolean): void {
    this.restoredMs = this.#timeline.now;
    this.store.rollBack(Math.min(revision, this.revision));
    if (!breaksConnections) return;
    for (const monitor of [...this.#monitors]) this.#end(monitor, UNANSWERED);
  }

  /** The node's current watches stay open but deliver nothing more. Its calls and new watches still work. */
  stallWatches(node: string, kinds = KINDS): void {
    for (const monitor of this.#monitors)
      if (monitor.node === node && kinds.includes(monitor.kind)) monitor.from = Number.POSITIVE_INFINITY;
  }

  /** Drops the node's open connections without notifying either end, as a stateful router may. */
  loseConnections(node: string): void {
    this.#monitors = this.#monitors.filter((other) => other.node !== node);
  }

  #attach(monitor: Monitor): void {
    if (!monitor.open || monitor.attached) return;
    if (!this.up) {
      this.#end(monitor, UNANSWERED);
      return;
    }
    // A connection that is never established reports no error. The client gives up when its Lease renewal fails.
    if (!this.reaches(monitor.node)) return;
    const error = this.#drawError("read");
    if (error !== undefined) {
      this.#end(monitor, classifyFailure(error));
      return;
    }
    monitor.attached = true;
    for (const change of this.store.since(monitor.kind, monitor.from)) this.#send(monitor, change);
  }

  #publish(change: Change): void {
    this.#options.transcript?.append(
      change.atMs,
      "stored",
      change.kind,
      change.key,
      stableStringify(writtenBySpeaker(change)),
    );
    for (const monitor of this.#monitors) {
      if (monitor.attached && monitor.kind === change.kind) this.#send(monitor, change);
    }
  }

  /** A watch opened above the server's revision gets nothing until the revision catches up. */
  #send(monitor: Monitor, change: Change): void {
    if (change.revision <= monitor.from) return;
    monitor.from = change.revision;
    const type = change.value === undefined ? "DELETED" : "MODIFIED";
    this.#deliver(monitor, { type, object: itemOf(change), resourceVersion: String(change.revision) });
  }

  #bookmark(monitor: Monitor): void {
    if (!monitor.open) return;
    this.#timeline.afterQuiet(BOOKMARK_MS, () => this.#bookmark(monitor));
    if (!monitor.attached || this.revision < monitor.from) return;
    monitor.from = this.revision;
    this.#deliver(monitor, { type: "BOOKMARK", object: null, resourceVersion: String(this.revision) });
  }

  #deliver(monitor: Monitor, event: WatchEvent): void {
    const lag = 1 + this.#random() * this.#options.watchLagMsMax + this.laggingMs * this.#random();
    monitor.lastAt = Math.max(monitor.lastAt, this.#timeline.now + lag);
    monitor.pending.push(event);
    this.#timeline.after(monitor.lastAt - this.#timeline.now, () => this.#arrive(monitor));
  }

  #arrive(monitor: Monitor): void {
    if (!monitor.open || !this.reaches(monitor.node)) return;
    const event = monitor.pending.shift();
    if (event !== undefined) monitor.hooks.onEvent(event);
  }

  #end(monitor: Monitor, failure: ReflectorFailure | undefined): void {
    if (!monitor.open) return;
    this.#drop(monitor);
    // A node that cannot be reached does not learn that the connection ended.
    if (!this.cutOff.has(monitor.node) && !this.away.has(monitor.node)) monitor.hooks.onEnd(failure);
  }

  #drop(monitor: Monitor): void {
    monitor.open = false;
    this.#monitors = this.#monitors.filter((other) => other !== monitor);
  }
}

/** The object as a list or watch delivers it: the metadata that the cache reads, and the already parsed value. */
function itemOf({ kind, key, value, revision }: Change): Json {
  const uid = kind === "vips" ? (value as VirtualIP | undefined)?.meta.uid : "";
  const item = { metadata: { name: key, uid: uid ?? "", resourceVersion: String(revision) }, value };
  return item as unknown as Json;
}

/**
 * The part of a change that enters the transcript: VirtualIPs, and Leases in their API form, so that renaming an
 * internal field does not change the hash. Nodes and endpoints are written only by the test.
 */
function writtenBySpeaker({ kind, value }: Change): unknown {
  if (value === undefined || kind === "vips") return value;
  return kind === "leases" ? serializeSpeakerLease(value as SpeakerLease) : null;
}
