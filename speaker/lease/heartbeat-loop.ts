/**
 * Runs the heartbeat, the state machine that acquires and renews this node's Lease. This file sends the heartbeat's
 * requests to the API server, and reports the resulting events to the speaker.
 */
import type { KubeApi } from "../../lib/kube/api.ts";
import { isNoResponse, KubeError } from "../../lib/kube/errors.ts";
import { fields, type Json } from "../../lib/model/decode.ts";
import { parseSpeakerLease, type SpeakerLease, type SpeakerNodeInfo } from "../../lib/model/speaker-lease.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { counter, histogram } from "../../lib/runtime/metrics.ts";
import { type Random, randomSeed } from "../../lib/runtime/random.ts";
import { type Scheduler, systemScheduler, WakeTimer } from "../../lib/runtime/scheduler.ts";
import { SerialQueue } from "../../lib/runtime/serial-queue.ts";
import { initialHeartbeat, stepHeartbeat } from "./heartbeat.ts";
import { buildLeaseRequest } from "./heartbeat-requests.ts";
import type { HeartbeatEffect, HeartbeatInput, HeartbeatRole, HeartbeatState, LeaseCall } from "./heartbeat-types.ts";
import { fetchNodeOwner } from "./lease-owner.ts";

const leaseCalls = counter("berth_lease_calls_total", "API requests for this node's Lease, by purpose and outcome.", [
  "call",
  "outcome",
]);
const renewSeconds = histogram("berth_lease_renew_seconds", "Duration of this node's Lease renewals.");

/**
 * When a Lease request gets no response, the other API connections may be dead too, and are closed. If another one got
 * none within this time, the server is probably overloaded, as after its restart. Closing them again would add to that.
 */
const SAME_OUTAGE_MS = 30_000;
/** How long the creation of the Lease waits for its owner. Short enough that both requests end within REQUEST_LOST_MS. */
const OWNER_TIMEOUT_MS = 500;

/**
 * The state machine's outputs that are passed on to the speaker: all except API requests, which this file sends itself.
 * `pulse-lost` means that the API server did not respond.
 */
export type HeartbeatEvent = Exclude<HeartbeatEffect, { type: "request" }>;

export interface HeartbeatOptions {
  readonly api: KubeApi;
  readonly namespace: string;
  readonly node: string;
  /** The ID of this speaker process, which is written as the Lease's holderIdentity. */
  readonly instance: string;
  readonly onEvent: (event: HeartbeatEvent) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly scheduler?: Scheduler;
}

export interface Heartbeat {
  start(): void;
  /** Passes on this node's Lease from the informer; undefined if it was deleted. */
  observeLease(lease: SpeakerLease | undefined): void;
  /** Sets the node's interfaces and health, to be published in the Lease's annotations. */
  setNodeInfo(nodeInfo: SpeakerNodeInfo): void;
  /** Sets the serialised BgpReport, which is published with the node info. */
  setBgpReport(report: string): void;
  /** Sets the serialised NftablesReport, which is published with the node info. */
  setNftablesReport(report: string): void;
  /** Sets whether this process has ever found kube-proxy running, which is published with the node info. */
  setProxySeen(isSeen: boolean): void;
  /** Sets whether the speaker is in the layer 2 group, which is published with the node info. */
  setInLayer2(isInLayer2: boolean): void;
  /**
   * Begins shutdown: passes the Lease to a waiting process on this node, or else marks the Lease to tell other nodes
   * that this speaker is shutting down.
   */
  shutdown(): void;
  /** Ends shutdown by clearing the Lease's holderIdentity, once the node's addresses have moved to other nodes. */
  release(): void;
  /**
   * Whether this process is waiting for the Lease, holds it ("acting"), has handed it over, has lost it, or has ended.
   */
  readonly role: HeartbeatRole["type"];
  /** Whether the API server responded to the last request. */
  readonly apiStatus: HeartbeatState["apiStatus"];
  /** The Lease as last seen. */
  readonly lease: SpeakerLease | undefined;
}

export function createHeartbeat(options: HeartbeatOptions): Heartbeat {
  return new HeartbeatLoop(options);
}

class HeartbeatLoop implements Heartbeat {
  readonly #options: HeartbeatOptions;
  readonly #alarm: WakeTimer;
  readonly #inbox = new SerialQueue<HeartbeatInput>((input) => this.#handle(input));
  #state: HeartbeatState;
  #nodeInfo: SpeakerNodeInfo | undefined;
  #lastNoResponseMs = Number.NEGATIVE_INFINITY;
  /** The parts of the node info that do not come from the layer 2 main loop. */
  #extraInfo: Partial<SpeakerNodeInfo> = {};

  constructor(options: HeartbeatOptions) {
    this.#options = options;
    this.#state = initialHeartbeat(options.node, options.instance, randomSeed(options.random));
    this.#alarm = new WakeTimer(options.scheduler ?? systemScheduler, () => this.#inbox.enqueue({ type: "tick" }));
  }

  get role(): HeartbeatRole["type"] {
    return this.#state.role.type;
  }
  get apiStatus(): HeartbeatState["apiStatus"] {
    return this.#state.apiStatus;
  }
  get lease(): SpeakerLease | undefined {
    return this.#state.lease;
  }
  start(): void {
    this.#inbox.enqueue({ type: "start" });
  }
  observeLease(lease: SpeakerLease | undefined): void {
    this.#inbox.enqueue({ type: "observed", lease });
  }
  setNodeInfo(nodeInfo: SpeakerNodeInfo): void {
    this.#nodeInfo = nodeInfo;
    this.#inbox.enqueue({ type: "node-info", nodeInfo: { ...nodeInfo, ...this.#extraInfo } });
  }
  setBgpReport(bgpReport: string): void {
    this.#addInfo({ bgpReport });
  }
  setNftablesReport(nftablesReport: string): void {
    this.#addInfo({ nftablesReport });
  }
  setProxySeen(isSeen: boolean): void {
    this.#addInfo({ proxyUnseenBy: isSeen ? "" : this.#options.instance });
  }
  setInLayer2(isInLayer2: boolean): void {
    this.#addInfo({ isInLayer2 });
  }
  shutdown(): void {
    this.#inbox.enqueue({ type: "shutdown" });
  }
  release(): void {
    this.#inbox.enqueue({ type: "release" });
  }

  #addInfo(info: Partial<SpeakerNodeInfo>): void {
    this.#extraInfo = { ...this.#extraInfo, ...info };
    if (this.#nodeInfo !== undefined) this.setNodeInfo(this.#nodeInfo);
  }

  #handle(input: HeartbeatInput): void {
    const now = this.#options.clock.monotonicMs();
    const step = stepHeartbeat(this.#state, input, now);
    this.#state = step.state;
    this.#alarm.set(step.wakeAt, now);
    for (const effect of step.effects) {
      if (effect.type === "request") void this.#runCall(effect.request, effect.call, effect.timeoutMs);
      else this.#emit(effect);
    }
  }

  #emit(event: HeartbeatEvent): void {
    const { log, api, clock } = this.#options;
    if (event.type === "pulse-lost") {
      const isNewOutage = clock.monotonicMs() >= this.#lastNoResponseMs + SAME_OUTAGE_MS;
      this.#lastNoResponseMs = clock.monotonicMs();
      if (isNewOutage) api.closeConnections();
    }
    if (event.type !== "api-responded" && event.type !== "renewed") log.info({ ...event }, "Node Lease state changed");
    this.#options.onEvent(event);
  }

  async #runCall(requestId: number, call: LeaseCall, timeoutMs: number): Promise<void> {
    const started = this.#options.clock.monotonicMs();
    const outcome = await this.#callForOutcome(requestId, call, timeoutMs);
    leaseCalls.inc({ call: call.type, outcome: outcome.type });
    if (call.type === "renew") renewSeconds.observe({}, (this.#options.clock.monotonicMs() - started) / 1000);
    this.#inbox.enqueue(outcome);
  }

  async #callForOutcome(request: number, call: LeaseCall, timeoutMs: number): Promise<HeartbeatInput> {
    try {
      return { type: "answered", request, lease: parseLeaseOrThrow(await this.#sendRequest(call, timeoutMs)) };
    } catch (thrown) {
      const error = BerthError.from(thrown);
      if (call.type === "read" && error.code === "not-found") return { type: "answered", request, lease: undefined };
      this.#options.log.warn({ call: call.type, error }, "Lease request failed");
      if (isNoResponse(error)) return { type: "failed", request };
      const retryAfterMs = error instanceof KubeError ? error.retryAfterMs : undefined;
      return { type: "refused", request, retryAfterMs };
    }
  }

  #sendRequest(call: LeaseCall, timeoutMs: number): Promise<Json> {
    const { api, namespace, node, instance, clock } = this.#options;
    const request = buildLeaseRequest(call, { namespace, node, instance, wallMs: clock.wallMs() });
    if (request.verb === "get") return api.get(request.path, { timeoutMs });
    if (request.verb === "create") return this.#createLease(request.path, request.body, timeoutMs);
    return api.patch(request.path, "json", request.body, { timeoutMs });
  }

  /** If the Node cannot be read, the Lease is created without an owner, which LeaseOwner then adds. */
  async #createLease(path: string, lease: Json, timeoutMs: number): Promise<Json> {
    const { api, node } = this.#options;
    const owner = await fetchNodeOwner(api, node, { timeoutMs: OWNER_TIMEOUT_MS }).catch(() => undefined);
    const metadata = { ...fields(fields(lease)["metadata"]), ownerReferences: owner === undefined ? [] : [owner] };
    return api.create(path, { ...fields(lease), metadata }, { timeoutMs });
  }
}

function parseLeaseOrThrow(raw: Json): SpeakerLease {
  const lease = parseSpeakerLease(raw);
  if (lease === undefined) throw new BerthError("bad-object", "the API server response is not a valid Lease");
  return lease;
}
