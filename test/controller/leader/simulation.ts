/**
 * Simulates controllers that compete for one Lease. Each has its own clock and a network that delays and drops calls.
 */

import {
  initialLeaderState,
  isLeading,
  type LeaderEffect,
  type LeaderInput,
  type LeaderState,
  stepLeader,
} from "../../../controller/leader/leader.ts";
import { buildLeaseWrite } from "../../../controller/leader/leader-loop.ts";
import { leaderTiming } from "../../../controller/leader/timing.ts";
import { KubeError } from "../../../lib/kube/errors.ts";
import { parseLeaderLease } from "../../../lib/model/leader-lease.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import { MemoryApi } from "../../lib/kube/memory-api.ts";
import { seededRandom } from "../../seeded-random.ts";

const COLLECTION = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases";
export const LEADER_LEASE_PATH = `${COLLECTION}/berth-controller`;

/** The delay in milliseconds and the loss rate, each per direction. */
export interface Network {
  readonly delayMaxMs: number;
  readonly loss: number;
}

export interface Replica {
  state: LeaderState;
  /** The simulation time at which this replica's clock read 0, and the clock's rate. */
  readonly offsetMs: number;
  readonly rate: number;
  network: Network;
  frozen: boolean;
  alive: boolean;
  wakeAt: number | undefined;
  readonly events: string[];
}

interface Event {
  readonly at: number;
  readonly replica: Replica;
  readonly run: () => void;
}

export const HEALTHY_NETWORK: Network = { delayMaxMs: 10, loss: 0 };
export const PARTITIONED_NETWORK: Network = { delayMaxMs: 10, loss: 1 };

export class LeaderSimulation {
  readonly server = new MemoryApi();
  readonly replicas: Replica[] = [];
  /** The highest number of simultaneous leaders so far. */
  leadersMax = 0;
  now = 0;
  readonly random: Random;
  #events: Event[] = [];

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  boot(identity: string, options: { offsetMs?: number; rate?: number; leaseSeconds?: number } = {}): Replica {
    const replica: Replica = {
      state: initialLeaderState(identity, Math.floor(this.random() * 2 ** 32), options.leaseSeconds),
      offsetMs: options.offsetMs ?? Math.floor(this.random() * 1e6),
      rate: options.rate ?? 1,
      network: HEALTHY_NETWORK,
      frozen: false,
      alive: true,
      wakeAt: undefined,
      events: [],
    };
    this.replicas.push(replica);
    this.input(replica, { type: "start" });
    return replica;
  }

  leaders(): readonly Replica[] {
    return this.replicas.filter((one) => one.alive && isLeading(one.state, this.#local(one)));
  }

  input(replica: Replica, input: LeaderInput): void {
    const step = stepLeader(replica.state, input, this.#local(replica));
    replica.state = step.state;
    replica.wakeAt = step.wakeAt;
    for (const effect of step.effects) this.#execute(replica, effect);
    this.#check();
  }

  /**
   * Disturbs a random replica. `draw` selects the fault: below 0.65 its network changes, below 0.75 it freezes,
   * otherwise it resumes.
   */
  disturb(draw: number): void {
    const replica = this.replicas[Math.floor(this.random() * this.replicas.length)];
    if (replica === undefined) throw new Error("no replica");
    if (draw < 0.25) replica.network = { delayMaxMs: this.random() * 3_000, loss: this.random() * 0.6 };
    else if (draw < 0.35) replica.network = PARTITIONED_NETWORK;
    else if (draw < 0.65) replica.network = HEALTHY_NETWORK;
    else replica.frozen = draw < 0.75;
  }

  heal(): void {
    for (const replica of this.replicas) {
      replica.network = HEALTHY_NETWORK;
      replica.frozen = false;
    }
  }

  /**
   * Restores etcd to `server.snapshot()` realistically: the API server is down for longer than a leader lasts without
   * renewing.
   */
  restoreEtcd(): void {
    const networks = this.replicas.map(({ network }) => network);
    for (const replica of this.replicas) replica.network = PARTITIONED_NETWORK;
    this.run(leaderTiming(10).deadlineMs + 100);
    this.server.restore();
    for (const [index, replica] of this.replicas.entries()) replica.network = networks[index] ?? HEALTHY_NETWORK;
  }

  run(ms: number): void {
    const end = this.now + ms;
    for (let steps = 0; ; steps++) {
      if (steps > 100_000) throw new Error("a machine spins");
      const at = Math.min(
        end + 1,
        ...this.#events.map((event) => event.at),
        ...this.replicas.map((one) => this.#wakes(one)),
      );
      if (at > end) break;
      this.now = Math.max(this.now, at);
      this.#check();
      this.#fire();
    }
    this.now = end;
  }

  #fire(): void {
    // Events for a frozen replica wait until it resumes. Requests that it has already sent do not.
    const due = this.#events.filter((event) => event.at <= this.now);
    this.#events = this.#events.filter((event) => event.at > this.now);
    for (const event of due.sort((left, right) => left.at - right.at)) event.run();
    for (const replica of this.replicas) {
      if (this.#wakes(replica) <= this.now) this.input(replica, { type: "tick" });
    }
  }

  #wakes(replica: Replica): number {
    if (!replica.alive || replica.frozen || replica.wakeAt === undefined) return Infinity;
    // Timers fire late, never early. Otherwise rounding could wake a replica too early in an endless loop.
    return replica.offsetMs + replica.wakeAt / replica.rate + 0.01;
  }

  #local(replica: Replica): number {
    return (this.now - replica.offsetMs) * replica.rate;
  }

  #check(): void {
    this.leadersMax = Math.max(this.leadersMax, this.leaders().length);
  }

  #execute(replica: Replica, effect: LeaderEffect): void {
    if (effect.type !== "request") {
      if (effect.type !== "api-responded")
        replica.events.push("reason" in effect ? `${effect.type} ${effect.reason}` : effect.type);
      return;
    }
    const { request } = effect;
    const { delayMaxMs, loss } = replica.network;
    const there = this.random() * delayMaxMs;
    const back = this.random() * delayMaxMs;
    const timeoutAt = this.now + effect.timeoutMs;
    const answer = (at: number, input: LeaderInput) => this.#deliver(replica, at, input);
    if (this.random() < loss) {
      answer(timeoutAt, { type: "failed", request });
      return;
    }
    const isAnswerLost = this.random() < loss || there + back > effect.timeoutMs;
    // The server applies every request that arrives, however late, even if the client has given up.
    this.#events.push({
      at: this.now + there,
      replica,
      run: () => {
        const done = this.#perform(replica, effect);
        if (!isAnswerLost) answer(this.now + back, done);
      },
    });
    if (isAnswerLost) answer(timeoutAt, { type: "failed", request });
  }

  #deliver(replica: Replica, at: number, input: LeaderInput): void {
    const run = () => {
      if (!replica.alive) return;
      if (replica.frozen) this.#deliver(replica, this.now + 50, input);
      else this.input(replica, input);
    };
    this.#events.push({ at, replica, run });
  }

  #perform(replica: Replica, effect: Extract<LeaderEffect, { type: "request" }>): LeaderInput {
    const { request, call } = effect;
    const clock = { wallMs: () => this.now, monotonicMs: () => this.now };
    const { identity, leaseSeconds } = replica.state;
    const options = { namespace: "berth-system", name: "berth-controller", identity, leaseSeconds, clock };
    try {
      if (call.type === "read")
        return { type: "answered", request, lease: parseLeaderLease(this.server.read(LEADER_LEASE_PATH)) };
      const body = buildLeaseWrite(call, options);
      const raw =
        call.type === "create"
          ? this.server.call({ verb: "create", path: COLLECTION, body })
          : this.server.patch(LEADER_LEASE_PATH, "json", body);
      return { type: "answered", request, lease: parseLeaderLease(raw) };
    } catch (thrown) {
      if (!(thrown instanceof KubeError)) throw thrown;
      if (call.type === "read" && thrown.code === "not-found") return { type: "answered", request, lease: undefined };
      return { type: "refused", request, retryAfterMs: undefined };
    }
  }
}
