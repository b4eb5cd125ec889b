/** One speaker process: the shipped main loop, heartbeat and worker core, with a simulated API server and network. */

import { type Random, randomSeed } from "../../../lib/runtime/random.ts";
import { heartbeatEventToInputs } from "../../../speaker/layer2/io/heartbeat-inputs.ts";
import { KubeletWatcher } from "../../../speaker/layer2/io/kubelet-watcher.ts";
import { initialSpeakerState } from "../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState } from "../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../speaker/layer2/node/step.ts";
import { Acknowledger } from "../../../speaker/layer2/worker/acknowledger.ts";
import type { FromWorker } from "../../../speaker/layer2/worker/messages.ts";
import type { HeartbeatEffect } from "../../../speaker/lease/heartbeat-types.ts";
import type { Link } from "../../../speaker/sockets/link.ts";
import { checkAnnounceStarts } from "../invariants/announce-start.ts";
import { checkWithdrawal } from "../invariants/withdrawal.ts";
import type { Mutation } from "../mutation/mutation.ts";
import type { SimApi } from "./api.ts";
import { SimHeartbeat } from "./heartbeat.ts";
import { SimInformers } from "./informers.ts";
import type { SimKubeletPorts } from "./kubelet-ports.ts";
import type { SimNetwork } from "./network.ts";
import { gatewayOn, link, managementLink } from "./objects.ts";
import { postCondition, releasesWhileAnnouncing, SimRecords } from "./records.ts";
import { type Clocks, MachineTime, type Time } from "./timeline.ts";
import { SimWorker } from "./worker.ts";

export interface ProcessOptions {
  readonly node: string;
  readonly instance: string;
  readonly leaseSeconds: number;
  readonly timeline: Time;
  readonly random: Random;
  readonly api: SimApi;
  /** The segments that the node is attached to, by interface name. */
  readonly networks: ReadonlyMap<string, SimNetwork>;
  readonly kubeletPorts: SimKubeletPorts;
  readonly clocks: Clocks;
  readonly mutation: Mutation;
  readonly onViolation: (message: string) => void;
  readonly onMove: (node: string, name: string, reason: string, epoch: number) => void;
  readonly onExit: (process: SimProcess) => void;
}

type HeartbeatEvent = Exclude<HeartbeatEffect, { type: "request" }>;

export class SimProcess {
  readonly node: string;
  readonly instance: string;
  readonly worker: SimWorker;
  state: SpeakerState;
  dead = false;
  /** The process is stopped, or its machine is paused. */
  frozen = false;
  /** If true, input that queued up during a stop is read one item per millisecond, rather than all in one step. */
  resumesGradually = false;
  /** Whether only the main thread is stopped, or the worker too. */
  #stopped: "nothing" | "main" | "all" = "nothing";
  readonly #inbox: SpeakerInput[] = [];
  /** Callbacks that were deferred while the process was frozen. */
  readonly #waiting: (() => void)[] = [];
  #scheduled = false;
  #wakeSerial = 0;
  #heartbeatStarted = false;
  readonly #heartbeat: SimHeartbeat;
  readonly #informers: SimInformers;
  readonly #records: SimRecords;
  readonly #kubelets: KubeletWatcher;
  readonly #acknowledger = new Acknowledger();
  readonly #options: ProcessOptions;
  readonly #time: MachineTime;
  #pausedMs: number | undefined;

  constructor(options: ProcessOptions) {
    const { node, instance, leaseSeconds, random, api, networks, mutation } = options;
    const timeline = new MachineTime(options.timeline, options.clocks);
    this.#time = timeline;
    this.#options = { ...options, timeline };
    this.node = node;
    this.instance = instance;
    this.state = initialSpeakerState(node, instance, timeline.now);
    const { onViolation } = options;
    this.worker = new SimWorker({
      ...{ node, timeline, random, networks, mutation, onViolation },
      post: (message) => this.runOrDefer(() => this.#onWorker(message)),
    });
    this.#heartbeat = new SimHeartbeat({ node, instance, leaseSeconds, seed: randomSeed(random) }, api, timeline, {
      isRunning: () => !this.dead && !this.frozen,
      runOrDefer: (run) => this.runOrDefer(run),
      onEffect: (effect) => this.#onHeartbeatEvent(effect),
    });
    this.#records = new SimRecords(api, node, (run) => this.runOrDefer(run));
    this.#informers = new SimInformers(node, random, api, timeline, {
      runOrDefer: (run) => this.runOrDefer(run),
      isRunning: () => !this.dead && !this.frozen,
      post: (input) => this.post(input),
      onLease: (lease) => this.#heartbeat.input({ type: "observed", lease }),
    });
    this.#kubelets = new KubeletWatcher({
      clock: { monotonicMs: () => timeline.now },
      scheduler: { after: (delayMs, run) => this.#setTimer(delayMs, run) },
      openConnection: options.kubeletPorts.connectFrom(node, (run) => this.runOrDefer(run)),
      post: (input) => this.post(input),
    });
    this.reportLinks();
    const routed = [...networks.values()].filter((network) => network.hasGateway);
    const byInterface = new Map(routed.map((network) => [network.interface, gatewayOn(network.segment)]));
    if (byInterface.size > 0) this.post({ type: "gateways", byInterface });
    this.#informers.input({ type: "start" });
    this.#sendAlive();
  }

  #setTimer(delayMs: number, run: () => void): () => void {
    let isCancelled = false;
    this.#time.after(delayMs, () => this.runOrDefer(() => isCancelled || run()));
    return () => {
      isCancelled = true;
    };
  }

  /** Signals to the worker once a second that the main thread is alive, as the real frame port does. */
  #sendAlive(): void {
    if (this.dead) return;
    this.worker.onMainThreadTick();
    // A timer that comes due during a stall fires after it.
    this.#time.after(1_000, () => this.runOrDefer(() => this.#sendAlive()));
  }

  /** The time elapsed since `atMs`, by the process's own clock. */
  msSince(atMs: number): number {
    return this.#time.now - atMs;
  }

  /** Runs the callback now, or when the process resumes. */
  runOrDefer(run: () => void): void {
    if (this.dead) return;
    if (this.frozen || (this.resumesGradually && this.#waiting.length > 0)) this.#waiting.push(run);
    else run();
  }

  post(input: SpeakerInput): void {
    this.#inbox.push(input);
    if (this.#scheduled || this.frozen) return;
    this.#scheduled = true;
    this.#options.timeline.after(0, () => this.#step());
  }

  kill(): void {
    if (this.dead) return;
    this.dead = true;
    this.worker.kill();
    this.#informers.stop();
  }

  /** Stalls only the main thread. The worker keeps replying until it fences itself. */
  stallMainThread(): void {
    this.#stopped = "main";
    this.frozen = true;
  }

  /** Stops the whole process, as SIGSTOP does. */
  freeze(): void {
    this.#stopped = "all";
    this.frozen = true;
    this.worker.freeze();
  }

  thaw(): void {
    if (this.#stopped === "nothing" || this.dead) return;
    this.#stopped = "nothing";
    // Nothing runs on a paused machine.
    if (this.#pausedMs !== undefined) return;
    // Messages from the worker share one channel, so new ones must queue behind the deferred ones.
    this.worker.thaw();
    this.frozen = false;
    this.#catchUp();
  }

  /** Handles the deferred callbacks and the missed ticks. */
  #catchUp(): void {
    if (!this.resumesGradually) for (const run of this.#waiting.splice(0)) run();
    this.#heartbeat.thaw();
    this.#informers.input({ type: "tick" });
    this.post({ type: "tick" });
    this.#runDeferred();
  }

  #runDeferred(): void {
    if (this.#waiting.length === 0) return;
    this.#options.timeline.after(1, () => {
      if (this.dead || this.frozen) return;
      this.#waiting.shift()?.();
      this.#runDeferred();
    });
  }

  /** Pauses the whole machine. */
  pause(): void {
    this.#pausedMs ??= this.#time.now;
    this.frozen = true;
    this.worker.freeze();
  }

  resume(): void {
    if (this.#pausedMs === undefined || this.dead) return;
    this.#time.skip(this.#time.now - this.#pausedMs);
    this.#pausedMs = undefined;
    if (this.#stopped !== "all") this.worker.thaw();
    this.frozen = this.#stopped !== "nothing";
    if (!this.frozen) this.#catchUp();
  }

  /** Reports the current carrier state after a cable was unplugged or plugged in. */
  reportLinks(): void {
    const links = [...this.#options.networks.values()].flatMap((network): readonly Link[] => {
      const own = link(this.node, !network.unplugged.has(this.node), network.segment);
      return network.isUnnumbered ? [{ ...own, addresses: [] }, managementLink(this.node)] : [own];
    });
    if (links.some(({ carrier }) => !carrier)) this.worker.received.clearReplies();
    this.runOrDefer(() => this.post({ type: "worker", message: { type: "links", links } }));
  }

  shutDown(): void {
    this.runOrDefer(() => this.post({ type: "shutdown" }));
  }

  #step(): void {
    this.#scheduled = false;
    if (this.dead || this.frozen) return;
    const { timeline, mutation } = this.#options;
    const { now } = timeline;
    const before = this.state;
    const inputs = this.#inbox.splice(0);
    const { input: mutate } = mutation;
    const mutated = mutate === undefined ? inputs : inputs.flatMap((input) => mutate(input, this.node));
    const { state, effects, wakeAt } = stepSpeaker(before, mutated, now);
    this.state = state;
    this.#kubelets.update(state);
    for (const message of checkAnnounceStarts(before, state, effects, this.worker.received, now))
      this.#options.onViolation(message);
    for (const effect of mutation.effect === undefined ? effects : effects.flatMap(mutation.effect))
      this.#execute(effect);
    checkWithdrawal(this, inputs, before, timeline, this.#options.onViolation);
    if (!this.#heartbeatStarted && state.synced && state.linksLoaded) {
      this.#heartbeatStarted = true;
      this.#heartbeat.input({ type: "start" });
    }
    const serial = ++this.#wakeSerial;
    if (wakeAt === Number.POSITIVE_INFINITY) return;
    if (wakeAt <= timeline.now) this.#options.onViolation(`wakeAt ${wakeAt} is not after ${timeline.now}`);
    timeline.after(Math.max(1, wakeAt - timeline.now), () => {
      if (serial === this.#wakeSerial && !this.dead && !this.frozen) this.post({ type: "tick" });
    });
  }

  #execute(effect: SpeakerEffect): void {
    const { api, node, instance } = this.#options;
    switch (effect.type) {
      case "compare-and-set": {
        const { name, uid, fromEpoch, resourceVersion, holder } = effect;
        if (releasesWhileAnnouncing(this, name, holder))
          this.#options.onViolation(`${node} releases ${name} while its worker still replies`);
        this.#records.call(
          "write",
          () => api.compareAndSet(name, uid, fromEpoch, resourceVersion, holder, node),
          (result) => this.post({ type: "written", name, epoch: holder.epoch, result: result ?? { kind: "unknown" } }),
        );
        break;
      }
      case "read": {
        const { name, id } = effect;
        this.#records.call(
          "read",
          () => api.read(name),
          (result) => this.post({ type: "read", name, id, result: result ?? { kind: "failed" } }),
        );
        break;
      }
      case "read-kubelet-lease":
        api.call(
          node,
          "read",
          () => api.readKubeletLease(effect.node),
          (renewTime) => {
            if (renewTime !== undefined)
              this.runOrDefer(() => this.post({ type: "kubelet-lease", node: effect.node, renewTime }));
          },
        );
        break;
      case "condition":
        postCondition(api, node, effect);
        break;
      case "worker":
        this.worker.receive(this.#acknowledger.stamp(effect.message));
        break;
      case "node-info":
        this.#heartbeat.input({ type: "node-info", nodeInfo: effect.nodeInfo });
        break;
      case "heartbeat":
        this.#heartbeat.input({ type: effect.input });
        break;
      case "started-announcing":
        this.#options.onMove(node, effect.name, effect.reason, effect.epoch);
        break;
      case "exit":
        this.kill();
        this.#options.onExit(this);
        break;
      case "relist":
        this.#informers.relistIfStale(effect.all);
        break;
      case "stopped-announcing":
        break;
      default:
        throw new Error(`unknown effect of ${instance}`);
    }
  }

  #onWorker(message: FromWorker): void {
    const response = this.#acknowledger.onMessage(message);
    if (response !== undefined) this.worker.receive(response);
    this.post({ type: "worker", message });
  }

  /** Mirrors how the real speaker handles heartbeat events. */
  #onHeartbeatEvent(event: HeartbeatEvent): void {
    if (event.type === "api-unresponsive") this.#informers.closeConnections();
    for (const input of heartbeatEventToInputs(event)) this.post(input);
    if (event.type === "api-responded" && event.restored) this.#informers.input({ type: "retry-now" });
    if (event.type === "rollback") this.#informers.input({ type: "relist" });
  }
}
