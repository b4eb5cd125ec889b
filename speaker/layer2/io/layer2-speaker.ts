/**
 * The shell of the layer 2 main loop. It takes the inputs from the watches, the heartbeat and the worker, and executes
 * the effects that the loop returns.
 */

import type { KubeApi } from "../../../lib/kube/api.ts";
import type { SpeakerNodeInfo } from "../../../lib/model/speaker-lease.ts";
import { nextPreviousHolders } from "../../../lib/model/virtual-ip.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { Scheduler } from "../../../lib/runtime/scheduler.ts";
import { estimateWallClocks } from "../../lease/peer-leases.ts";
import type { Link } from "../../sockets/link.ts";
import type { Effect } from "../election/types.ts";
import { initialSpeakerState } from "../node/initial-state.ts";
import { announcedVipNames, type SpeakerEffect, type SpeakerInput, type SpeakerState } from "../node/state.ts";
import { announceHeldAddressesOnce } from "../node/table.ts";
import type { FromWorker, ToWorker } from "../worker/messages.ts";
import { CandidateLog } from "./candidate-log.ts";
import { CONCURRENT_RECORD_CALLS_MAX, ConcurrencyLimiter } from "./concurrency-limiter.ts";
import { DropLog } from "./drop-log.ts";
import { EventWriter } from "./event-writer.ts";
import { KernelReader } from "./kernel-reader.ts";
import { KubeletLeaseReader } from "./kubelet-lease-reader.ts";
import { FrameCounters, failoverSeconds, fences, moves, recordCalls, withdrawals } from "./metrics.ts";
import { type CompareAndSet, readRecord, writeCondition, writeRecord } from "./record-api.ts";
import { Runner } from "./runner.ts";
import { failoverDurationMs, StateReporter } from "./state-reporter.ts";
import { WirelessWarning } from "./wireless-warning.ts";

/** The main thread's connection to the frame worker: a FramePort, or a fake in tests. */
interface FramePortLike {
  send(message: ToWorker): void;
  onMessage(callback: (message: FromWorker) => void): void;
}

/** What the main loop needs from the heartbeat. */
interface HeartbeatPort {
  setNodeInfo(nodeInfo: SpeakerNodeInfo): void;
  /** See `Heartbeat.shutdown` and `Heartbeat.release`. */
  send(input: "shutdown" | "release"): void;
}

export interface Layer2SpeakerOptions {
  readonly node: string;
  /** The ID of this speaker process. */
  readonly instance: string;
  /** Whether this node may announce as a last resort while it has the exclude-from-external-load-balancers label. */
  readonly announcesDespiteExcludeLabel: boolean;
  readonly podName: string;
  readonly api: KubeApi;
  readonly clock: Clock;
  /** Defaults to the system's timers. Tests override it. */
  readonly scheduler?: Scheduler;
  readonly log: Logger;
  readonly frames: FramePortLike;
  readonly heartbeat: HeartbeatPort;
  /**
   * Relists the Leases, when their watch has stopped delivering. With `all`, the other watched resources are relisted
   * as well.
   */
  readonly relistIfStale: (all: boolean) => void;
  /** Called once the informers have synced and the interfaces are known. The heartbeat may then acquire the Lease. */
  readonly onReady: () => void;
  /** Called after each step of the main loop, when its effects have been started. */
  readonly onStep?: () => void;
  /** How long a holder stays in the record's `previous` after it lost the address. If absent, the list is not written. */
  readonly connectionDrainMs?: number | undefined;
}

/** Writes of conditions and events have their own, lower concurrency limit, separate from that of holder records. */
const CONCURRENT_OTHER_CALLS_MAX = 4;

export class Layer2Speaker {
  readonly #options: Layer2SpeakerOptions;
  readonly #runner: Runner;
  readonly #recordLimiter = new ConcurrencyLimiter(CONCURRENT_RECORD_CALLS_MAX);
  readonly #otherLimiter = new ConcurrencyLimiter(CONCURRENT_OTHER_CALLS_MAX);
  readonly #counters = new FrameCounters();
  readonly #events: EventWriter;
  readonly #kernel = new KernelReader((input) => this.post(input));
  readonly #stateReporter: StateReporter;
  readonly #wireless: WirelessWarning;
  readonly #dropLog: DropLog;
  readonly #candidateLog: CandidateLog;
  #ready = false;
  #workerFailure: string | undefined;
  /** Set while an interface has no sockets. The worker carries on without it. */
  #interfaceFailure: string | undefined;
  #onExit: ((reason: string) => void) | undefined;
  #onForcedExit: () => Promise<void> = async () => {};
  #isShuttingDown = false;
  #exitReason: string | undefined;

  constructor(options: Layer2SpeakerOptions) {
    this.#options = options;
    this.#stateReporter = new StateReporter(options.log);
    this.#wireless = new WirelessWarning(options.log);
    this.#dropLog = new DropLog(options.log);
    this.#candidateLog = new CandidateLog(options.log);
    const { api, clock, log, podName, node } = options;
    this.#events = new EventWriter({ api, clock, log, instance: podName || node, limiter: this.#otherLimiter });
    const kubeletLeases = new KubeletLeaseReader(api, log, (input) => this.post(input));
    this.#runner = new Runner({
      initialState: initialSpeakerState(
        node,
        options.instance,
        clock.monotonicMs(),
        options.announcesDespiteExcludeLabel,
      ),
      clock,
      ...(options.scheduler === undefined ? {} : { scheduler: options.scheduler }),
      onStep: (state) => this.#afterStep(state),
      executors: {
        "compare-and-set": (effect) => this.#compareAndSet(this.#withPreviousHolders(effect)),
        read: (effect) => this.#readRecord(effect.name, effect.id),
        "read-kubelet-lease": (effect) => void kubeletLeases.read(effect.node),
        condition: (effect) => this.#writeCondition(effect),
        "started-announcing": (effect, state) => this.#reportMove(effect, state),
        "stopped-announcing": (effect) => {
          withdrawals.inc({ reason: effect.reason });
          options.log.info(
            { vip: effect.name, reason: effect.reason, epoch: effect.epoch },
            "Stopped announcing address",
          );
        },
        worker: (effect) => options.frames.send(effect.message),
        "node-info": (effect) => options.heartbeat.setNodeInfo(effect.nodeInfo),
        heartbeat: (effect) => options.heartbeat.send(effect.input),
        relist: (effect) => options.relistIfStale(effect.all),
        exit: (effect) => this.#exit(effect),
      },
    });
    options.frames.onMessage((message) => this.#onWorkerMessage(message));
  }

  get state(): SpeakerState {
    return this.#runner.state;
  }

  /** All of the node's links, including those that cannot announce. */
  get links(): readonly Link[] {
    return this.#kernel.links;
  }

  post(input: SpeakerInput): void {
    this.#runner.post(input);
  }

  /**
   * Sends one more gratuitous ARP or unsolicited NA for each address that this node announces, for switches and routers
   * that forget addresses which are still in use.
   */
  announceAgain(): void {
    const { state } = this.#runner;
    for (const message of announceHeldAddressesOnce(state, state.addresses.values()))
      this.#options.frames.send(message);
  }

  /**
   * Why the speaker is not ready; undefined if it is. During a rolling update, a process that is still waiting for the
   * previous one to pass it the node's Lease counts as ready.
   */
  notReady(): string | undefined {
    const { synced, linksLoaded } = this.#runner.state;
    const failure = this.#workerFailure ?? this.#interfaceFailure;
    if (failure !== undefined) return failure;
    if (!synced) return "waiting for caches to sync";
    return linksLoaded ? undefined : "waiting for the node's network interfaces to be listed";
  }

  /** Why the process must be restarted; undefined if it is healthy. Without the frame worker no replies are sent. */
  notAlive(): string | undefined {
    return this.#workerFailure;
  }

  /**
   * Sets the handler for when the process must exit without a shutdown request: another speaker process has taken this
   * node's Lease, or the frame worker has failed.
   */
  onForcedExit(handler: () => Promise<void>): void {
    this.#onForcedExit = handler;
  }

  /**
   * Starts a graceful shutdown, which passes all addresses to other nodes or to the next process on this node. Resolves
   * when the process may exit.
   */
  leave(): Promise<void> {
    this.#isShuttingDown = true;
    this.post({ type: "shutdown" });
    if (this.#exitReason !== undefined) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onExit = () => resolve();
    });
  }

  #onWorkerMessage(message: FromWorker): void {
    const { log } = this.#options;
    switch (message.type) {
      case "counters":
        this.#counters.update(message.counters);
        this.#dropLog.update(message, this.#options.clock.monotonicMs());
        return;
      case "failed":
        log.error({ error: message.message, fatal: message.fatal }, "Frame worker failed");
        if (message.fatal) this.#onWorkerFailure(message.message);
        else this.#interfaceFailure = message.message;
        return;
      case "invalid-address":
        log.warn({ address: message.address }, "Ignoring an invalid IP address");
        return;
      case "recovered":
        this.#interfaceFailure = undefined;
        return;
      // The worker has stopped all replies, because it or the main thread stalled and other nodes may have taken over.
      case "fenced":
        fences.inc({ reason: message.reason });
        log.warn(
          { reason: message.reason, gapMs: Math.round(message.gapMs) },
          "Stopped announcing until the holder records are read again",
        );
        break;
      case "lost":
        log.warn(
          { addresses: message.addresses },
          "Addresses were announced by other nodes during a stall or while the main thread was unresponsive",
        );
        break;
      case "links":
        this.#kernel.setLinks(message.links);
        return;
      default:
        log.debug({ ...message }, "Received frame worker message");
    }
    this.post({ type: "worker", message });
  }

  /** Polls the kernel state that has no change notifications. */
  readKernel(): void {
    this.#kernel.read();
  }

  /**
   * Without the worker no ARP or NDP replies are sent, but the Lease would still be renewed and make the speaker look
   * healthy. The process must exit now, so that its replacement or another node takes over.
   */
  #onWorkerFailure(message: string): void {
    this.#workerFailure = `the frame worker failed: ${message}`;
    if (!this.#isShuttingDown) void this.#onForcedExit();
  }

  /** The list is written together with the holder, so that no node sees a new holder without its predecessor. */
  #withPreviousHolders(effect: CompareAndSet): CompareAndSet {
    const { connectionDrainMs, clock } = this.#options;
    if (connectionDrainMs === undefined) return effect;
    const current = this.state.addresses.get(effect.name)?.record;
    const now = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
    const wallMsOf = estimateWallClocks(this.state.peerLeases, now);
    const previous = nextPreviousHolders(current, effect.holder, wallMsOf, connectionDrainMs);
    return previous.length === 0 ? effect : { ...effect, holder: { ...effect.holder, previous } };
  }

  #compareAndSet(effect: CompareAndSet): void {
    const { api, clock, log } = this.#options;
    this.#recordLimiter.run(`write ${effect.name}`, async () => {
      const { result, error } = await writeRecord(api, effect, new Date(clock.wallMs()).toISOString());
      recordCalls.inc({ call: "write", result: result.kind });
      const { name, holder } = effect;
      const fields = { vip: name, node: holder.node, from: holder.from, epoch: holder.epoch, reason: holder.reason };
      if (error === undefined) log.info(fields, "Updated holder record");
      else log.warn({ ...fields, result: result.kind, error: error.message }, "Failed to update holder record");
      this.post({ type: "written", name, epoch: holder.epoch, result });
    });
  }

  #readRecord(name: string, id: number): void {
    this.#recordLimiter.run(`read ${name}`, async () => {
      const { result, error } = await readRecord(this.#options.api, name);
      recordCalls.inc({ call: "read", result: result.kind });
      if (result.kind === "failed")
        this.#options.log.warn({ vip: name, error: error?.message }, "Failed to read holder record");
      this.post({ type: "read", name, id, result });
    });
  }

  #writeCondition(effect: Extract<Effect, { type: "condition" }>): void {
    const { api, clock, log } = this.#options;
    this.#otherLimiter.run(`condition ${effect.name} ${effect.condition.type}`, async () => {
      try {
        await writeCondition(api, effect, clock.wallMs());
        recordCalls.inc({ call: "condition", result: "ok" });
        const { type, status, reason, message } = effect.condition;
        log.info({ vip: effect.name, condition: `${type}=${status}`, reason }, message);
        const vip = this.state.vips.get(effect.name);
        if (vip !== undefined) this.#events.emitWarnings(vip, effect.condition);
      } catch (thrown) {
        // No retry here: the main loop requests the write again if the condition does not appear on the object.
        recordCalls.inc({ call: "condition", result: "failed" });
        log.warn(
          { vip: effect.name, type: effect.condition.type, error: BerthError.from(thrown).message },
          "Failed to update condition",
        );
      }
    });
  }

  #reportMove(effect: Extract<Effect, { type: "started-announcing" }>, state: SpeakerState): void {
    const { log, node } = this.#options;
    const { name, reason, epoch } = effect;
    moves.inc({ reason });
    const outageMs = failoverDurationMs(state, effect, this.#options.clock.monotonicMs());
    if (outageMs !== undefined) failoverSeconds.observe({}, outageMs / 1_000);
    log.info({ vip: name, reason, epoch, interface: effect.interface }, "Started announcing address");
    const vip = state.vips.get(name);
    if (vip !== undefined) this.#events.emitMove({ vip, node, interface: effect.interface, reason, epoch });
  }

  #exit(effect: Extract<SpeakerEffect, { type: "exit" }>): void {
    this.#options.log.info(
      { reason: effect.reason, stillHeld: announcedVipNames(this.state).length },
      "Speaker finished, exiting",
    );
    this.#exitReason = effect.reason;
    if (!this.#isShuttingDown) void this.#onForcedExit();
    this.#onExit?.(effect.reason);
  }

  #afterStep(state: SpeakerState): void {
    this.#stateReporter.update(state);
    this.#candidateLog.update(state);
    this.#wireless.update(state.listening.interfaces);
    this.#options.onStep?.();
    if (this.#ready || !state.synced || !state.linksLoaded) return;
    this.#ready = true;
    this.#options.onReady();
  }
}
