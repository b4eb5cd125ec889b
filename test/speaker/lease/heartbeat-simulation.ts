/**
 * Simulates one node's speaker processes competing for its Lease: their state machines, their requests, and an API
 * server that can be cut off.
 */

import { KubeError } from "../../../lib/kube/errors.ts";
import { parseSpeakerLease, type SpeakerLease, type SpeakerNodeInfo } from "../../../lib/model/speaker-lease.ts";
import { initialHeartbeat, stepHeartbeat } from "../../../speaker/lease/heartbeat.ts";
import { buildLeaseRequest } from "../../../speaker/lease/heartbeat-requests.ts";
import type {
  HeartbeatEffect,
  HeartbeatInput,
  HeartbeatState,
  LeaseCall,
} from "../../../speaker/lease/heartbeat-types.ts";
import { MemoryApi } from "../../lib/kube/memory-api.ts";

export const COLLECTION = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases";
export const PATH = `${COLLECTION}/berth-speaker-n1`;

export const nodeInfo = (carrier = true): SpeakerNodeInfo => ({
  interfaces: [
    {
      name: "eth0",
      mac: "02:00:00:00:00:01",
      subnets: ["10.0.0.0/24"],
      carrier,
      linkLocal: "fe80::1",
      address4: "10.0.0.1",
      addresses: ["10.0.0.1"],
    },
  ],
  proxyReady: true,
  kernelOwnedAddresses: [],
  uplinkLost: [],
  segments: {},
  connectivity: {},
  announcesDespiteExcludeLabel: true,
});

export interface Process {
  state: HeartbeatState;
  alive: boolean;
  /** "lost": the server executes the request, but the response never arrives. */
  link: "up" | "down" | "lost";
  /** All effects except requests, as short text. */
  readonly updates: string[];
  /** Calls in the order they were sent. */
  readonly sent: LeaseCall["type"][];
  wakeAt: number | undefined;
  pending: { at: number; input: HeartbeatInput } | undefined;
}

export class HeartbeatSimulation {
  readonly server = new MemoryApi();
  readonly processes: Process[] = [];
  now = 0;
  readonly #latencyMs: number;

  constructor(latencyMs = 5) {
    this.#latencyMs = latencyMs;
  }

  boot(instance: string, seed = 1, leaseSeconds = 10): Process {
    const state = initialHeartbeat("n1", instance, seed, leaseSeconds);
    const process: Process = {
      state,
      alive: true,
      link: "up",
      updates: [],
      sent: [],
      wakeAt: undefined,
      pending: undefined,
    };
    this.processes.push(process);
    this.input(process, { type: "node-info", nodeInfo: nodeInfo() });
    this.input(process, { type: "start" });
    return process;
  }

  input(process: Process, input: HeartbeatInput): void {
    const step = stepHeartbeat(process.state, input, this.now);
    process.state = step.state;
    process.wakeAt = step.wakeAt;
    for (const effect of step.effects) this.#execute(process, effect);
  }

  lease(): SpeakerLease {
    const lease = parseSpeakerLease(this.server.read(PATH));
    if (lease === undefined) throw new Error("no lease");
    return lease;
  }

  /** Delivers the current Lease to a process as a watch event. With `mayBeAbsent`, a missing Lease is not an error. */
  show(process: Process, mayBeAbsent = false): void {
    if (mayBeAbsent && !this.server.has(PATH)) return;
    this.input(process, { type: "observed", lease: this.lease() });
  }

  /** Advances time event by event. The number of events is bounded, so a spinning state machine fails the test. */
  run(ms: number): void {
    const end = this.now + ms;
    for (let events = 0; ; events++) {
      if (events > 10_000) throw new Error("the machine spins");
      const due = this.processes.flatMap((one) => (one.alive ? [one.pending?.at ?? one.wakeAt ?? Infinity] : []));
      const next = Math.min(...due, Infinity);
      if (next > end) break;
      this.now = Math.max(this.now, next);
      for (const process of this.processes) this.#wake(process);
    }
    this.now = end;
  }

  #wake(process: Process): void {
    if (!process.alive) return;
    const { pending } = process;
    if (pending !== undefined && pending.at <= this.now) {
      process.pending = undefined;
      this.input(process, pending.input);
    } else if (pending === undefined && process.wakeAt !== undefined && process.wakeAt <= this.now) {
      this.input(process, { type: "tick" });
    }
  }

  #execute(process: Process, effect: HeartbeatEffect): void {
    if (effect.type !== "request") {
      if (effect.type === "api-responded" || effect.type === "renewed") return;
      const detail = "adopt" in effect ? effect.adopt : "by" in effect ? effect.by : "to" in effect ? effect.to : "";
      process.updates.push(`${effect.type} ${detail}`.trim());
      return;
    }
    const { request, call } = effect;
    process.sent.push(call.type);
    const done = process.link === "down" ? undefined : this.#perform(process, request, call);
    const input: HeartbeatInput = done === undefined || process.link === "lost" ? { type: "failed", request } : done;
    const delay = process.link === "up" ? this.#latencyMs : effect.timeoutMs;
    process.pending = { at: this.now + delay, input };
  }

  #perform(process: Process, request: number, call: LeaseCall): HeartbeatInput {
    const { instance, leaseSeconds } = process.state;
    const context = { namespace: "berth-system", node: "n1", instance, leaseSeconds, wallMs: this.now };
    const leaseRequest = buildLeaseRequest(call, context);
    try {
      const raw = this.server.call({ ...leaseRequest, patch: "json" });
      return { type: "answered", request, lease: parseSpeakerLease(raw) };
    } catch (thrown) {
      if (!(thrown instanceof KubeError)) throw thrown;
      if (call.type === "read" && thrown.code === "not-found") return { type: "answered", request, lease: undefined };
      return { type: "refused", request, retryAfterMs: undefined };
    }
  }
}

export const role = (process: Process) => process.state.role.type;

export function annotate(world: HeartbeatSimulation, key: string, value: string): void {
  world.server.patch(PATH, "merge", { metadata: { annotations: { [key]: value } } });
}

/** A simulation in which the process "old/1" is active. */
export function withActiveProcess(leaseSeconds = 10): { world: HeartbeatSimulation; old: Process } {
  const world = new HeartbeatSimulation();
  const old = world.boot("old/1", 1, leaseSeconds);
  world.run(100);
  if (role(old) !== "acting") throw new Error("the first process does not act");
  return { world, old };
}
