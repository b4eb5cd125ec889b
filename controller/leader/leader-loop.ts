/** Connects the state machine in leader.ts to the API server, and reports its events to the controller. */

import { LeaseLoop, type LeaseLoopDeps } from "../../lib/kube/lease-loop.ts";
import { apiPath } from "../../lib/kube/path.ts";
import type { Json } from "../../lib/model/decode.ts";
import { type LeaderLease, parseLeaderLease } from "../../lib/model/leader-lease.ts";
import { DEFAULT_LEASE_SECONDS } from "../../lib/model/lease-seconds.ts";
import { COMPONENT_LABEL, CONTROLLER_COMPONENT } from "../../lib/model/speaker-lease.ts";
import { microTime } from "../../lib/model/text.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { counter, gauge } from "../../lib/runtime/metrics.ts";
import { type Random, randomSeed } from "../../lib/runtime/random.ts";
import {
  initialLeaderState,
  isFollowing,
  isLeading,
  type LeaderCall,
  type LeaderEvent,
  type LeaderInput,
  type LeaderState,
  stepLeader,
} from "./leader.ts";
import { ReleaseWatch } from "./release-watch.ts";
import { leaderTiming } from "./timing.ts";

const LEASE_API_VERSION = "coordination.k8s.io/v1";
const callsCounter = counter("berth_leader_calls_total", "API requests for leader election, by purpose and outcome.", [
  "call",
  "outcome",
]);
const leaderGauge = gauge("berth_leader", "1 if this controller is the leader, 0 otherwise.");

export interface LeaderOptions extends LeaseLoopDeps {
  readonly namespace: string;
  /** Name of the Lease, `berth-controller` for the controllers. */
  readonly name: string;
  /** Identifies this process in the Lease: `<podUid>/<random>`. */
  readonly identity: string;
  readonly onEvent: (event: LeaderEvent) => void;
  /** Called for each renewal. Returns all annotations of the Lease, or undefined to leave them unchanged. */
  readonly annotations?: () => Readonly<Record<string, string>> | undefined;
  readonly random: Random;
  readonly leaseSeconds: number;
}

export class Leader {
  readonly #options: LeaderOptions;
  readonly #loop: LeaseLoop<LeaderState, LeaderInput, LeaderCall, LeaderEvent, LeaderLease>;
  readonly #releaseWatch: ReleaseWatch;
  readonly #ended = Promise.withResolvers<void>();

  constructor(options: LeaderOptions) {
    this.#options = options;
    this.#loop = new LeaseLoop(
      {
        initialState: initialLeaderState(options.identity, randomSeed(options.random), options.leaseSeconds),
        step: stepLeader,
        send: async (call, timeoutMs) => parseLeaderLease(await this.#request(call, timeoutMs)),
        onOutcome: (call, outcome) => callsCounter.inc({ call: call.type, outcome }),
        onEvent: (event) => this.#emit(event),
        failureMessage: "Leader Lease request failed",
      },
      options,
    );
    this.#releaseWatch = new ReleaseWatch(options, () => this.#loop.post({ type: "released" }));
    leaderGauge.set({}, 0);
  }

  /** The identity of the last observed leader, or "" if there is none. */
  get holder(): string {
    return this.#loop.state.lease?.holder ?? "";
  }

  /**
   * The last observed Lease, and the monotonic time in milliseconds at which it last changed. A running leader changes
   * the Lease with every renewal.
   */
  get observed(): Pick<LeaderState, "lease" | "changedMs"> {
    return this.#loop.state;
  }

  start(): void {
    this.#loop.post({ type: "start" });
  }

  /** Publishes changed annotations without waiting for the next regular renewal. */
  renewSoon(): void {
    this.#loop.post({ type: "renew-soon" });
  }

  /** Whether this process may act now. Check it before every write. */
  isLeading(): boolean {
    return isLeading(this.#loop.state, this.#options.clock.monotonicMs());
  }

  /** Whether another replica is the leader and still renews the Lease. */
  isFollowing(): boolean {
    return isFollowing(this.#loop.state, this.#options.clock.monotonicMs());
  }

  /**
   * Releases the Lease. Call it once all work has stopped. Resolves when the Lease is released or the release has
   * failed.
   */
  stop(): Promise<void> {
    if (!this.#loop.state.started) return Promise.resolve();
    this.#loop.post({ type: "stop" });
    return this.#ended.promise;
  }

  #emit(event: LeaderEvent): void {
    const { log, identity } = this.#options;
    if (event.type === "leading") leaderGauge.set({}, 1);
    if (event.type === "not-leading") leaderGauge.set({}, 0);
    if (event.type === "ended") this.#ended.resolve();
    if (event.type !== "api-responded")
      log.info({ ...event, identity, holder: this.holder }, "Leader election state changed");
    this.#openOrCloseReleaseWatch(event);
    this.#options.onEvent(event);
  }

  /** With the default setting, a standby reads the Lease often enough. */
  #openOrCloseReleaseWatch(event: LeaderEvent): void {
    const { leaseSeconds, stopping } = this.#loop.state;
    if (leaseSeconds === DEFAULT_LEASE_SECONDS || stopping !== "no" || this.isLeading()) this.#releaseWatch.close();
    else if (event.type === "api-responded" && this.isFollowing()) this.#releaseWatch.open();
  }

  #request(call: LeaderCall, timeoutMs: number): Promise<Json> {
    const { api, namespace, name } = this.#options;
    const path = apiPath(LEASE_API_VERSION, "leases", { namespace, name });
    if (call.type === "read") return api.get(path, { timeoutMs });
    const body = buildLeaseWrite(call, this.#options);
    if (call.type === "create")
      return api.create(apiPath(LEASE_API_VERSION, "leases", { namespace }), body, { timeoutMs });
    return api.patch(path, "json", body, { timeoutMs });
  }
}

/** The request body: a new Lease, or a JSON patch. The server returns 422 if a `test` operation of the patch fails. */
export function buildLeaseWrite(
  call: Exclude<LeaderCall, { type: "read" }>,
  options: Pick<LeaderOptions, "namespace" | "name" | "identity" | "clock" | "leaseSeconds" | "annotations">,
): Json {
  const time = microTime(options.clock.wallMs());
  const { namespace, name, identity } = options;
  const leaseDurationSeconds = Math.ceil(leaderTiming(options.leaseSeconds).durationMs / 1000);
  switch (call.type) {
    case "create":
      return {
        apiVersion: LEASE_API_VERSION,
        kind: "Lease",
        metadata: { namespace, name, labels: { [COMPONENT_LABEL]: CONTROLLER_COMPONENT } },
        spec: {
          holderIdentity: identity,
          acquireTime: time,
          renewTime: time,
          leaseDurationSeconds,
          leaseTransitions: 0,
        },
      };
    // Acquires a Lease that was released or has expired. `call.from` is the Lease as it was last read.
    case "take":
      return [
        { op: "test", path: "/metadata/resourceVersion", value: call.from.resourceVersion },
        // The resourceVersion test is not enough. After etcd is restored from a backup, a live leader's renewal can get
        // the same resourceVersion as the Lease that we read, so test the renewal time too.
        ...(call.from.renewTime === "" ? [] : [{ op: "test", path: "/spec/renewTime", value: call.from.renewTime }]),
        { op: "add", path: "/spec/holderIdentity", value: identity },
        { op: "add", path: "/spec/acquireTime", value: time },
        { op: "add", path: "/spec/renewTime", value: time },
        { op: "add", path: "/spec/leaseDurationSeconds", value: leaseDurationSeconds },
        { op: "add", path: "/spec/leaseTransitions", value: call.from.transitions + 1 },
      ];
    case "renew": {
      const annotations = options.annotations?.();
      return [
        { op: "test", path: "/spec/holderIdentity", value: identity },
        { op: "add", path: "/spec/renewTime", value: time },
        { op: "add", path: "/spec/leaseDurationSeconds", value: leaseDurationSeconds },
        ...(annotations === undefined ? [] : [{ op: "add", path: "/metadata/annotations", value: annotations }]),
      ];
    }
    case "release":
      return [
        { op: "test", path: "/spec/holderIdentity", value: identity },
        { op: "remove", path: "/spec/holderIdentity" },
      ];
    default:
      return assertNever(call);
  }
}
