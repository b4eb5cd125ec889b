/**
 * The worker without its I/O. The thread (frame-loop.ts) and the simulation both run it. Each iteration does:
 *
 *     fence → links → messages → frames → conflicts → detector → send
 *
 * The fence stops replies after a stall, since peers may have taken the addresses over meanwhile. It is checked before
 * anything that has queued up is processed. The failure detector runs after the frames, because it must see every reply
 * that has arrived before it counts a probe as lost.
 *
 * Unlike the other cores, it is mutated in place and calls `WorkerIo` instead of returning effects, so that replying to
 * a frame allocates nothing. Times are milliseconds of `WorkerIo.now`.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { Alarm } from "../detector/types.ts";
import type { AnnounceRequest } from "../outgoing/announcer.ts";
import type { FrameOutput } from "../outgoing/outgoing-frames.ts";
import type { ProbeReply } from "../outgoing/prober.ts";
import type { Counters } from "../responder/counters.ts";
import type { AddressClaim } from "../responder/responder.ts";
import { AddressTable } from "./address-table.ts";
import type { AliveTimes } from "./alive-times.ts";
import { ConflictMonitor } from "./conflict-monitor.ts";
import { DetectorRunner } from "./detector-runner.ts";
import {
  createFence,
  type FenceEffect,
  type FenceInput,
  type FenceState,
  isInTime,
  isUneventfulIteration,
  mayReply,
  stepFence,
} from "./fence.ts";
import type { Inbox } from "./inbox.ts";
import type { FromWorker } from "./messages.ts";
import { ObservedAnnouncements } from "./observed-announcements.ts";
import { FrameSender } from "./sender.ts";

const MAX_POLL_MS = 50;
const HOUSEKEEPING_MS = 1000;
const ITERATION_INPUT: FenceInput = { type: "iteration" };

/** The core's clock, network and channel to the main thread. The `on…` hooks serve parts that only the thread has. */
export interface WorkerIo extends FrameOutput {
  now(): number;
  readonly post: (message: FromWorker) => void;
  /** Takes the queued messages, if there are any. */
  readMessages(): Inbox | undefined;
  /** Replies to received requests, and calls `onClaim` and `onAlarm`. Returns true if more frames may be queued. */
  readFrames(): boolean;
  /** Calls `onClaim` for the frames that queued up during a stall, and replies to none. Returns the number dropped. */
  readBacklog(): number;
  /** The number of frames that a full receive queue has dropped since this or `readBacklog` was last called. */
  takeDrops(): number;
  /** Handles link changes. It may call `announce`. */
  readLinks?(): void;
  /** The held or listened addresses have changed, and with them perhaps `table.interfaces()`. */
  onTableChanged?(): void;
  /** The table has `count` new probes, whose first frames are sent next. */
  onProbesAdded?(count: number): void;
  onAnnounced?(entries: readonly AnnounceRequest[]): void;
  /** Called once a second, for work that is not urgent. */
  onHousekeeping?(): void;
}

/** How long to wait for a frame or a message before the next iteration, in the whole milliseconds of poll(2). */
export function pollTimeoutMs(wakeAt: number, now: number): number {
  return Math.ceil(Math.min(MAX_POLL_MS, Math.max(0, wakeAt - now)));
}

export class WorkerCore {
  readonly table = new AddressTable();
  /**
   * When the current iteration began, or its backlog had been read. The times start as numbers: if a field were ever
   * undefined, V8 would allocate for each assignment to it.
   */
  now = 0;
  /** When the next iteration is due, even if nothing arrives. */
  wakeAt = 0;
  /** The main thread has sent `stop`. */
  isStopping = false;
  readonly #io: WorkerIo;
  readonly #alive: AliveTimes;
  readonly #counters: Counters;
  readonly #conflicts: ConflictMonitor;
  readonly #detector: DetectorRunner;
  readonly #sender: FrameSender;
  readonly #announcements: ObservedAnnouncements;
  #fence: FenceState;
  /**
   * When the current iteration began. It is kept outside the fence state and replaces that state's `loopAt`, so that an
   * iteration without a stall need not allocate a new fence state.
   */
  #iterationAt = 0;
  /**
   * The replies collected while frames are read. They go to `#sender` together. Bounded by the frames of one iteration.
   */
  #probeReplies: ProbeReply[] = [];
  #housekeepingAt = 0;
  readonly #isHeld = (entry: AnnounceRequest): boolean => this.table.isHeld(entry.address, entry.interface);

  constructor(io: WorkerIo, alive: AliveTimes, counters: Counters) {
    this.#io = io;
    this.#alive = alive;
    this.#counters = counters;
    this.now = io.now();
    this.#iterationAt = this.now;
    this.#fence = createFence(this.now);
    this.#conflicts = new ConflictMonitor(this.table, io.post);
    this.#detector = new DetectorRunner(io, counters, io.post);
    this.#announcements = new ObservedAnnouncements(counters);
    this.#sender = new FrameSender(io, (result) => {
      this.table.finishProbe(result.id, this.now);
      io.post(result);
    });
  }

  /** False while the worker is fenced. */
  mayReply(): boolean {
    return mayReply(this.#fence);
  }

  /** False if the process has stalled since this iteration began. */
  isInTime(): boolean {
    return isInTime(this.#iterationAt, this.#io.now());
  }

  runIteration(): void {
    this.#checkFence();
    this.#io.readLinks?.();
    const inbox = this.#io.readMessages();
    if (inbox !== undefined) this.#applyMessages(inbox);
    if (this.isStopping) return;
    const hasMoreFrames = this.#io.readFrames();
    this.#runTimers(!hasMoreFrames);
    if (hasMoreFrames) this.wakeAt = this.now;
  }

  #checkFence(): void {
    const { mainAt } = this.#alive;
    if (mainAt > this.#fence.mainAliveAt) this.#stepFence({ type: "main-alive" }, mainAt);
    this.now = this.#io.now();
    if (isUneventfulIteration(this.#fence, this.#iterationAt, this.now)) this.#iterationAt = this.now;
    else this.#stepFence(ITERATION_INPUT);
  }

  #stepFence(input: FenceInput, now = this.now): void {
    const { state, effects } = stepFence({ ...this.#fence, loopAt: this.#iterationAt }, input, now);
    this.#fence = state;
    this.#iterationAt = state.loopAt;
    for (const effect of effects) this.#onFenceEffect(effect);
  }

  #onFenceEffect(effect: FenceEffect): void {
    switch (effect.type) {
      case "drain":
        this.#readBacklog();
        return;
      case "lost":
        this.#io.post({ type: "lost", loss: this.table.markLost(effect.addresses), addresses: effect.addresses });
        this.#sender.cancelUnheldAnnouncements(this.#isHeld, this.now);
        return;
      case "fenced":
        this.#sender.cancelAllAnnouncements(this.now);
        this.#detector.discardPending(this.now);
        // Unless the main thread was the cause, received frames were lost, and they may have included replies to this
        // node's probes.
        if (effect.reason !== "main-silent") this.#sender.failProbes(this.now);
        this.#io.post(effect);
        return;
      default:
        assertNever(effect);
    }
  }

  /** Reads the frames that queued up during a stall, to learn which addresses peers took over. */
  #readBacklog(): void {
    this.#counters.add("gaps");
    this.#conflicts.beginBacklog();
    const dropped = this.#io.readBacklog();
    this.now = this.#io.now();
    this.#stepFence({ type: "drained", dropped, announced: this.#conflicts.endBacklog() });
  }

  #applyMessages(inbox: Inbox): void {
    this.#stepFence({ type: "main-alive" });
    this.#conflicts.onMainThreadAlive();
    for (const fence of inbox.resumedFences) this.#stepFence({ type: "resume", fence });
    this.isStopping = inbox.stop;
    if (inbox.listen !== undefined) this.table.listen(inbox.listen.interfaces, inbox.listen.addresses);
    if (inbox.table !== undefined) {
      this.table.replace(inbox.table);
      this.#conflicts.onTableChanged(inbox.table.entries, this.now);
    }
    if (inbox.probePlan !== undefined) {
      this.#detector.setPlan(inbox.probePlan.plan, this.now);
      this.table.setDetectorAddresses(this.#detector.addresses, this.#detector.peers);
    }
    if (inbox.listen !== undefined || inbox.table !== undefined) {
      this.#io.onTableChanged?.();
      this.#sender.cancelUnheldAnnouncements(this.#isHeld, this.now);
    }
    for (const generation of inbox.generations) this.#io.post({ type: "applied", generation });
    this.announce(inbox.announceRequests);
    if (inbox.addressProbeRequests.length > 0) {
      this.table.addProbes(inbox.addressProbeRequests);
      this.#io.onProbesAdded?.(inbox.addressProbeRequests.length);
      this.#sender.probe(inbox.addressProbeRequests, this.now);
    }
  }

  /** Schedules announcements. Refuses those for addresses that this node does not reply for. */
  announce(requests: readonly AnnounceRequest[]): void {
    if (requests.length === 0) return;
    if (!this.mayReply()) {
      this.#counters.add("announce-fenced", requests.length);
      return;
    }
    const entries = requests.filter(this.#isHeld);
    const refused = requests.length - entries.length;
    if (refused > 0) this.#counters.add("announce-not-held", refused);
    this.#sender.announce(entries, this.now);
    this.#io.onAnnounced?.(entries);
  }

  /** Handles a frame from another host about an indexed address. */
  onClaim(interfaceName: string, { indexed, mac, kind, isDetectorReply }: AddressClaim): void {
    const observed = { address: indexed.address, interface: interfaceName, mac };
    if (kind !== "probe") this.#probeReplies.push({ ...observed, isDetectorReply });
    if (kind === "reply") this.#detector.onReply(observed);
    const isHeld = indexed.interfaces.length > 0;
    const isPeer = this.#detector.isPeer(mac);
    if (kind === "announcement" && indexed.reportAnnouncements && !isHeld)
      this.#announcements.add(observed, isPeer, this.now);
    if (!isHeld) return;
    this.#counters.add("heard");
    if (!this.#conflicts.onClaim(observed, kind, isPeer, this.now)) this.#counters.add("heard-not-told");
  }

  /** Handles a broadcast request for an indexed address that this node does not announce on that interface. */
  onAlarm(alarm: Alarm): void {
    this.#detector.onAlarm(alarm);
  }

  /**
   * Other hosts' announcements and the resulting withdrawals are posted before the failure detector runs, so that the
   * main thread learns that an address has already been taken over before it learns that the previous node failed.
   */
  #runTimers(hasReadAllFrames: boolean): void {
    const announced = this.#announcements.take();
    if (announced.length > 0) this.#io.post({ type: "announced", entries: announced });
    if (this.#probeReplies.length > 0) {
      this.#sender.onReplies(this.#probeReplies, this.now);
      this.#probeReplies = [];
    }
    if (this.#conflicts.tick(this.now)) this.#sender.cancelUnheldAnnouncements(this.#isHeld, this.now);
    const mayCountLosses = hasReadAllFrames && this.mayReply();
    // If the detector runs late, a receive queue may have overflowed. A dropped reply must not count as a lost probe.
    if (mayCountLosses && this.#detector.isLate(this.now)) this.#checkDrops();
    const detectorAt = this.#detector.tick(this.now, mayCountLosses);
    const senderAt = this.#sender.tick(this.now);
    this.wakeAt = Math.min(this.now + MAX_POLL_MS, senderAt, detectorAt, this.#conflicts.wakeAt);
    if (this.now >= this.#housekeepingAt) this.#runHousekeeping();
  }

  #checkDrops(): void {
    if (this.#io.takeDrops() > 0) this.#detector.discardPending(this.now);
  }

  #runHousekeeping(): void {
    this.#housekeepingAt = this.now + HOUSEKEEPING_MS;
    this.#alive.workerAt = this.now;
    this.#checkDrops();
    this.#io.onHousekeeping?.();
  }
}
