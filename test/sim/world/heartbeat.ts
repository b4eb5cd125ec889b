/**
 * Runs the real heartbeat state machine against the simulated API server, and models what each call does to the Lease.
 */
import { outcomeOfError } from "../../../lib/kube/lease-loop.ts";
import { nodeInfoAnnotations, type SpeakerLease, type SpeakerNodeInfo } from "../../../lib/model/speaker-lease.ts";
import { initialHeartbeat, stepHeartbeat } from "../../../speaker/lease/heartbeat.ts";
import type {
  HeartbeatEffect,
  HeartbeatInput,
  HeartbeatState,
  LeaseCall,
} from "../../../speaker/lease/heartbeat-types.ts";
import type { SimApi } from "./api.ts";
import { speakerLease } from "./objects.ts";
import type { MachineTime } from "./timeline.ts";

export interface HeartbeatHooks {
  /** Whether the process is neither dead nor frozen. */
  readonly isRunning: () => boolean;
  /** Runs the callback now, or when the process resumes. */
  readonly runOrDefer: (run: () => void) => void;
  readonly onEffect: (effect: Exclude<HeartbeatEffect, { type: "request" }>) => void;
}

type LeaseResponse = { readonly kind: "ok"; readonly lease: SpeakerLease | undefined } | { readonly kind: "refused" };

export class SimHeartbeat {
  #state: HeartbeatState;
  readonly #api: SimApi;
  readonly #timeline: MachineTime;
  readonly #hooks: HeartbeatHooks;
  #wakeSerial = 0;

  constructor(
    options: { readonly node: string; readonly instance: string; readonly seed: number; readonly leaseSeconds: number },
    api: SimApi,
    timeline: MachineTime,
    hooks: HeartbeatHooks,
  ) {
    this.#state = initialHeartbeat(options.node, options.instance, options.seed, options.leaseSeconds);
    this.#api = api;
    this.#timeline = timeline;
    this.#hooks = hooks;
  }

  input(input: HeartbeatInput): void {
    const { state, effects, wakeAt } = stepHeartbeat(this.#state, input, this.#timeline.now);
    this.#state = state;
    for (const effect of effects) {
      if (effect.type === "request") this.#request(effect.request, effect.call);
      else this.#hooks.onEffect(effect);
    }
    const serial = ++this.#wakeSerial;
    if (wakeAt === undefined) return;
    this.#timeline.after(Math.max(0, wakeAt - this.#timeline.now) + 0.001, () => {
      if (serial === this.#wakeSerial && this.#hooks.isRunning()) this.input({ type: "tick" });
    });
  }

  /** Catches up on the ticks that the frozen process missed. */
  thaw(): void {
    this.input({ type: "tick" });
  }

  #request(request: number, call: LeaseCall): void {
    const state = this.#state;
    const { wallText } = this.#timeline;
    this.#api.call(
      state.node,
      call.type === "read" ? "read" : "write",
      () => perform(this.#api, state, call, wallText),
      (response, error) =>
        this.#hooks.runOrDefer(() =>
          this.input(error === undefined ? inputOf(request, response) : outcomeOfError(request, error)),
        ),
    );
  }
}

function inputOf(request: number, response: LeaseResponse | undefined): HeartbeatInput {
  if (response === undefined) return { type: "failed", request };
  if (response.kind === "ok") return { type: "answered", request, lease: response.lease };
  return { type: "refused", request, retryAfterMs: undefined };
}

function perform(api: SimApi, state: HeartbeatState, call: LeaseCall, renewTime: string): LeaseResponse {
  const { node, instance, leaseSeconds } = state;
  const lease = api.leases.get(node);
  const put = (next: SpeakerLease): LeaseResponse => ({ kind: "ok", lease: api.putLease(next) });
  if (call.type === "read") return { kind: "ok", lease };
  if (call.type === "create") {
    if (lease !== undefined) return { kind: "refused" };
    return put({ ...withNodeInfo(speakerLease(node, instance, 0), call.nodeInfo), renewTime, leaseSeconds });
  }
  if (lease === undefined) return { kind: "refused" };
  const unchanged = lease.meta.resourceVersion === call.from.meta.resourceVersion;
  switch (call.type) {
    case "take":
      if (!unchanged) return { kind: "refused" };
      return put({
        ...withNodeInfo(lease, call.nodeInfo),
        instance,
        leaving: false,
        nextInstance: "",
        previousInstance: "",
        renewTime,
        leaseSeconds,
      });
    case "renew":
      if (call.removesNextInstance && lease.nextInstance !== call.from.nextInstance) return { kind: "refused" };
      if (lease.instance !== instance) return { kind: "refused" };
      return put({
        ...(call.nodeInfo === undefined ? lease : withNodeInfo(lease, call.nodeInfo)),
        leaving: call.leaving,
        nextInstance: call.removesNextInstance ? "" : lease.nextInstance,
        renewTime,
        leaseSeconds,
      });
    case "queue":
      if (!unchanged) return { kind: "refused" };
      return put({ ...lease, nextInstance: instance });
    case "unqueue":
      if (lease.nextInstance !== instance) return { kind: "refused" };
      return put({ ...lease, nextInstance: "" });
    case "hand-over":
      if (lease.instance !== instance || lease.nextInstance !== call.to) return { kind: "refused" };
      return put({
        ...lease,
        instance: call.to,
        nextInstance: "",
        previousInstance: instance,
        leaving: false,
        renewTime,
      });
    case "release":
      if (lease.instance !== instance) return { kind: "refused" };
      return put({ ...lease, instance: "", leaving: false });
    default:
      throw new Error("unknown call");
  }
}

function withNodeInfo(lease: SpeakerLease, nodeInfo: SpeakerNodeInfo): SpeakerLease {
  const annotations = { ...lease.meta.annotations, ...nodeInfoAnnotations(nodeInfo) };
  // Like parseSpeakerLease, omits the foreign hosts, which only the controller reads.
  const { foreignHosts: _, ...published } = nodeInfo;
  return { ...lease, nodeInfo: published, meta: { ...lease.meta, annotations } };
}
