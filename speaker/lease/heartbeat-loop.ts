/** Connects the heartbeat's state machine to the API server, and reports its events to the speaker. */
import { LeaseLoop, type LeaseLoopDeps } from "../../lib/kube/lease-loop.ts";
import { fields, type Json } from "../../lib/model/decode.ts";
import {
  parseSpeakerLease,
  type ReportKind,
  type SpeakerLease,
  type SpeakerNodeInfo,
} from "../../lib/model/speaker-lease.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { counter, histogram } from "../../lib/runtime/metrics.ts";
import { type Random, randomSeed } from "../../lib/runtime/random.ts";
import { initialHeartbeat, stepHeartbeat } from "./heartbeat.ts";
import { buildLeaseRequest } from "./heartbeat-requests.ts";
import type { HeartbeatEvent, HeartbeatInput, HeartbeatRole, HeartbeatState, LeaseCall } from "./heartbeat-types.ts";
import { fetchNodeOwner } from "./lease-owner.ts";

const leaseCalls = counter("berth_lease_calls_total", "API requests for this node's Lease, by purpose and outcome.", [
  "call",
  "outcome",
]);
const renewSeconds = histogram("berth_lease_renew_seconds", "Duration of this node's Lease renewals.");

/** How long the creation of the Lease waits for its owner. Short enough that both requests end within REQUEST_LOST_MS. */
const OWNER_TIMEOUT_MS = 500;

interface HeartbeatOptions extends LeaseLoopDeps {
  readonly namespace: string;
  readonly node: string;
  /** The ID of this speaker process, which is written as the Lease's holderIdentity. */
  readonly instance: string;
  readonly leaseSeconds: number;
  readonly onEvent: (event: HeartbeatEvent) => void;
  readonly random: Random;
}

export class Heartbeat {
  readonly #options: HeartbeatOptions;
  readonly #loop: LeaseLoop<HeartbeatState, HeartbeatInput, LeaseCall, HeartbeatEvent, SpeakerLease>;
  #nodeInfo: SpeakerNodeInfo | undefined;
  /** The parts of the node info that do not come from the layer 2 main loop. */
  #extraInfo: Partial<SpeakerNodeInfo> = {};

  constructor(options: HeartbeatOptions) {
    this.#options = options;
    this.#loop = new LeaseLoop(
      {
        initialState: initialHeartbeat(
          options.node,
          options.instance,
          randomSeed(options.random),
          options.leaseSeconds,
        ),
        step: stepHeartbeat,
        send: async (call, timeoutMs) => parseLeaseOrThrow(await this.#sendRequest(call, timeoutMs)),
        onOutcome: (call, outcome, durationMs) => {
          leaseCalls.inc({ call: call.type, outcome });
          if (call.type === "renew") renewSeconds.observe({}, durationMs / 1000);
        },
        onEvent: (event) => this.#emit(event),
        failureMessage: "Lease request failed",
      },
      options,
    );
  }

  get role(): HeartbeatRole["type"] {
    return this.#loop.state.role.type;
  }

  /** Whether the API server served or refused the last request. */
  get apiStatus(): HeartbeatState["apiStatus"] {
    return this.#loop.state.apiStatus;
  }

  /** The Lease as last seen. */
  get lease(): SpeakerLease | undefined {
    return this.#loop.state.lease;
  }

  start(): void {
    this.#loop.post({ type: "start" });
  }

  /** Takes this node's Lease from the watch; undefined if it was deleted. */
  observeLease(lease: SpeakerLease | undefined): void {
    this.#loop.post({ type: "observed", lease });
  }

  /** The values of the other setters are published together with this one, and not before it. */
  setNodeInfo(nodeInfo: SpeakerNodeInfo): void {
    this.#nodeInfo = nodeInfo;
    this.#loop.post({ type: "node-info", nodeInfo: { ...nodeInfo, ...this.#extraInfo } });
  }

  /** Publishes a feature's serialised report. */
  setReport(kind: ReportKind, text: string): void {
    this.#addInfo({ reports: { ...this.#extraInfo.reports, [kind]: text } });
  }

  /** Sets whether this process has ever found kube-proxy running. */
  setProxySeen(isSeen: boolean): void {
    this.#addInfo({ proxyUnseenBy: isSeen ? "" : this.#options.instance });
  }

  /** Sets whether the speaker is in the layer 2 group. */
  setInLayer2(isInLayer2: boolean): void {
    this.#addInfo({ isInLayer2 });
  }

  /** Begins shutdown: passes the Lease to the next instance or, if there is none, marks it as leaving. */
  shutdown(): void {
    this.#loop.post({ type: "shutdown" });
  }

  /** Ends shutdown by clearing the Lease's holderIdentity, once the node's addresses have moved to other nodes. */
  release(): void {
    this.#loop.post({ type: "release" });
  }

  #addInfo(info: Partial<SpeakerNodeInfo>): void {
    this.#extraInfo = { ...this.#extraInfo, ...info };
    if (this.#nodeInfo !== undefined) this.setNodeInfo(this.#nodeInfo);
  }

  #emit(event: HeartbeatEvent): void {
    const { log, onEvent } = this.#options;
    if (event.type !== "api-responded" && event.type !== "renewed") log.info({ ...event }, "Node Lease state changed");
    onEvent(event);
  }

  #sendRequest(call: LeaseCall, timeoutMs: number): Promise<Json> {
    const { api, namespace, node, instance, leaseSeconds, clock } = this.#options;
    const request = buildLeaseRequest(call, { namespace, node, instance, leaseSeconds, wallMs: clock.wallMs() });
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
