/**
 * A frame worker without sockets. It runs the real fence, table, announcer, prober and detector, in the same order as
 * the real frame loop, over the simulated network.
 */
import { Counters } from "../../../speaker/layer2/responder/counters.ts";
import { AddressTable } from "../../../speaker/layer2/worker/address-table.ts";
import { ConflictMonitor } from "../../../speaker/layer2/worker/conflict-monitor.ts";
import {
  createFence,
  type FenceEffect,
  type FenceInput,
  mayReply,
  stepFence,
} from "../../../speaker/layer2/worker/fence.ts";
import type { ToWorker } from "../../../speaker/layer2/worker/messages.ts";
import { ObservedAnnouncements } from "../../../speaker/layer2/worker/observed-announcements.ts";
import { ReceivedFrames } from "../invariants/announce-start.ts";
import type { Mutation } from "../mutation/mutation.ts";
import { SimDetector, type SimDetectorOptions } from "./detector.ts";
import { type ClaimFrame, type Frame, FrameQueue, NO_REQUESTER, type Requester, replyToAll } from "./frame.ts";
import type { SimNetwork } from "./network.ts";
import { interfaceFor } from "./objects.ts";
import { SimSender } from "./sender.ts";

/** How often an idle worker checks that its main thread is alive. The real one does so twenty times a second. */
const IDLE_MS = 500;

export interface WorkerOptions extends Omit<SimDetectorOptions, "onReply"> {
  readonly random: () => number;
  readonly mutation: Mutation;
  readonly onViolation: (message: string) => void;
}

export class SimWorker {
  readonly node: string;
  #fence;
  readonly #detector: SimDetector;
  readonly #sender: SimSender;
  #peers: ReadonlySet<string> = new Set();
  readonly #table = new AddressTable();
  readonly #conflicts = new ConflictMonitor(this.#table, (message) => this.#options.post(message));
  /** The segment of each held address. A cache of the table, because the invariants look it up after every event. */
  readonly #held = new Map<string, SimNetwork | undefined>();
  readonly #announcements = new ObservedAnnouncements(new Counters());
  #sentTable = new Set<string>();
  /** Every address that was ever in the table. The `neverWithdraws` mutation keeps replying for them. */
  readonly #everHeld = new Set<string>();
  readonly #queue = new FrameQueue();
  readonly #messages: ToWorker[] = [];
  #frozen = false;
  #dead = false;
  #lastAt = 0;
  /** The main thread's time in the shared memory. */
  #mainAt = 0;
  /** When the current timer fires. `#serial` invalidates older timers. */
  #timerAt = Number.POSITIVE_INFINITY;
  #serial = 0;
  readonly received = new ReceivedFrames();
  readonly #options: WorkerOptions;

  constructor(options: WorkerOptions) {
    this.#options = options;
    this.node = options.node;
    this.#fence = createFence(options.timeline.now);
    const onReply = (iface: string, address: string, mac: string, isDetectorReply: boolean): void =>
      this.#receive({ type: "reply", iface, address, mac, isDetectorReply });
    this.#detector = new SimDetector({ ...options, onReply });
    this.#sender = new SimSender({ ...options, onReply, isAnnouncing: (address) => this.isAnnouncing(address) });
    for (const network of options.networks.values()) network.workers.add(this);
    this.#idle();
  }

  /** Whether the worker is running and not fenced. */
  get isRunning(): boolean {
    return !this.#dead && !this.#frozen && mayReply(this.#fence);
  }

  isAnnouncing(address: string): boolean {
    const network = this.#held.get(address);
    if (network === undefined || !this.isRunning) return false;
    return !network.unplugged.has(this.node) && !network.isUnanswered(this.node, address);
  }

  kill(): void {
    this.#dead = true;
    for (const network of this.#options.networks.values()) network.workers.delete(this);
  }

  /** Stops the worker. Incoming frames wait in the socket buffer. */
  freeze(): void {
    if (this.#frozen) return;
    this.#fence = { ...this.#fence, loopAt: this.#options.timeline.now };
    this.#frozen = true;
  }

  thaw(): void {
    if (!this.#frozen || this.#dead) return;
    const { mutation } = this.#options;
    // The fence has not been checked yet, and the real worker replies to nothing before that.
    if (mutation.repliesToBacklog === true) replyToAll(this.#queue.frames, (address) => this.#held.has(address));
    this.#frozen = false;
    this.#checkFence();
    for (const frame of this.#queue.take().frames) this.#read(frame);
    while (this.#messages.length > 0) this.#readMessage();
    this.#runTimers();
  }

  /** Resumes after a machine pause. Frames sent meanwhile never arrived, and no clock shows a gap. */
  resume(isStopped: boolean): void {
    this.#fence = { ...this.#fence, loopAt: this.#options.timeline.now };
    this.#queue.take();
    this.#frozen = isStopped;
    if (isStopped) return;
    while (this.#messages.length > 0) this.#readMessage();
    this.#runTimers();
  }

  onAnnouncement(network: SimNetwork, address: string, mac: string): void {
    this.#receive({ type: "announcement", iface: network.interface, address, mac });
  }

  onRequest(network: SimNetwork, address: string, reply: () => void, by: Partial<Requester> = NO_REQUESTER): void {
    this.#receive({ type: "request", iface: network.interface, address, reply, alarmBy: "", probeBy: "", ...by });
  }

  /** The main thread writes the time to the shared memory, which does not wake the worker. */
  onMainThreadTick(): void {
    this.#mainAt = this.#options.timeline.now;
  }

  /** Receives a message from the main thread, after a short delay. */
  receive(message: ToWorker): void {
    const { timeline, random } = this.#options;
    if (message.type === "table") this.#sentTable = new Set(message.entries.map((entry) => entry.address));
    if (message.type === "announce" && !this.#sentTable.has(message.address)) {
      this.#options.onViolation(`announce of ${message.address}, which is not in the table`);
    }
    // Messages share one channel, so they arrive in order.
    this.#lastAt = Math.max(this.#lastAt, timeline.now + 0.5 + random() * 0.5);
    this.#messages.push(message);
    timeline.after(this.#lastAt - timeline.now, () => {
      if (this.#dead || this.#frozen) return;
      this.#iterate();
      this.#readMessage();
      this.#runTimers();
    });
  }

  /** Reads the oldest message, so that rounding of arrival times cannot reorder messages. */
  #readMessage(): void {
    const message = this.#messages.shift();
    if (message !== undefined) this.#handleMessage(message);
  }

  #refreshHeld(): void {
    const { networks, mutation } = this.#options;
    for (const address of this.#everHeld) {
      const iface = interfaceFor(address);
      if (mutation.neverWithdraws || this.#table.isHeld(address, iface)) this.#held.set(address, networks.get(iface));
      else this.#held.delete(address);
    }
  }

  /** Cancels the announcement rounds of addresses that are no longer held. */
  #cancelUnheldAnnouncements(): void {
    this.#refreshHeld();
    this.#sender.announce({ type: "keep", held: ({ address }) => this.#held.has(address) });
  }

  #idle(): void {
    if (this.#dead) return;
    if (!this.#frozen) this.#iterate();
    this.#options.timeline.afterQuiet(IDLE_MS, () => this.#idle());
  }

  /** The real loop would have kept iterating between events, so the fence must not see a stall. */
  #iterate(): void {
    this.#fence = { ...this.#fence, loopAt: this.#options.timeline.now };
    this.#checkFence();
  }

  #checkFence(): void {
    if (this.#mainAt > this.#fence.mainAliveAt) this.#step({ type: "main-alive" }, this.#mainAt);
    this.#step({ type: "iteration" });
  }

  #step(input: FenceInput, now = this.#options.timeline.now): void {
    const { state, effects } = stepFence(this.#fence, input, now);
    this.#fence = state;
    for (const effect of effects) this.#onFence(effect);
  }

  #onFence(effect: FenceEffect): void {
    const { post } = this.#options;
    switch (effect.type) {
      case "drain":
        this.#drain();
        break;
      case "lost":
        post({ type: "lost", loss: this.#table.markLost(effect.addresses), addresses: effect.addresses });
        this.#cancelUnheldAnnouncements();
        break;
      case "fenced":
        this.#sender.announce({ type: "clear" });
        this.#detector.step({ type: "gap" });
        if (effect.reason !== "main-silent") this.#sender.probe({ type: "failed", interface: undefined });
        post(effect);
        break;
      default:
        throw new Error("unknown effect of the fence");
    }
  }

  /** Queued frames are used as evidence of other holders, but get no reply. */
  #drain(): void {
    const { frames, dropped } = this.#queue.take();
    this.#conflicts.beginBacklog();
    for (const frame of frames) if (frame.type !== "request") this.#onClaim(frame);
    this.#step({ type: "drained", dropped, announced: this.#conflicts.endBacklog() });
    if (!mayReply(this.#fence)) return;
    const replies = frames.flatMap((frame) =>
      frame.type === "reply" ? [{ interface: frame.iface, address: frame.address, mac: frame.mac }] : [],
    );
    this.#detector.step({ type: "heard", replies, alarms: [] });
  }

  #receive(frame: Frame): void {
    if (this.#dead || (this.#options.mutation.ignoresAnnouncements === true && frame.type === "announcement")) return;
    if (!this.#frozen) {
      this.#read(frame);
      this.#runTimers();
    } else this.#queue.push(frame);
  }

  #read(frame: Frame): void {
    const { address, iface } = frame;
    const { now } = this.#options.timeline;
    switch (frame.type) {
      case "request":
        if (this.isAnnouncing(address)) frame.reply();
        if (this.#held.has(address)) {
          const claim = { address, interface: iface, mac: frame.probeBy };
          if (frame.probeBy !== "") this.#conflicts.onClaim(claim, "probe", this.#peers.has(claim.mac), now);
        } else if (frame.alarmBy !== "") {
          this.#detector.step({
            type: "heard",
            replies: [],
            alarms: [{ interface: iface, address, mac: frame.alarmBy }],
          });
        }
        break;
      case "reply":
        this.#onClaim(frame);
        this.#detector.step({ type: "heard", replies: [{ interface: iface, address, mac: frame.mac }], alarms: [] });
        break;
      case "announcement":
        this.#onClaim(frame);
        break;
      default:
    }
  }

  #onClaim({ iface, address, mac, type, isDetectorReply = false }: ClaimFrame): void {
    const { timeline, post } = this.#options;
    this.#sender.probe({ type: "replies", replies: [{ address, interface: iface, mac, isDetectorReply }] });
    this.received.record(type, address, this.#options.networks.get(iface)?.nodeOf(mac) ?? "", timeline.now);
    const isPeer = this.#peers.has(mac);
    if (this.#held.has(address))
      this.#conflicts.onClaim({ address, interface: iface, mac }, type, isPeer, timeline.now);
    else if (type === "announcement") {
      this.#announcements.add({ address, interface: iface, mac }, isPeer, timeline.now);
      const entries = this.#announcements.take();
      if (entries.length > 0) post({ type: "announced", entries });
    }
  }

  #handleMessage(message: ToWorker): void {
    this.#step({ type: "main-alive" });
    this.#conflicts.onMainThreadAlive();
    switch (message.type) {
      case "table":
        this.#table.replace(message);
        this.#conflicts.onTableChanged(message.entries, this.#options.timeline.now);
        for (const { address } of message.entries) this.#everHeld.add(address);
        this.#cancelUnheldAnnouncements();
        this.#options.post({ type: "applied", generation: message.generation });
        break;
      case "announce":
        if (mayReply(this.#fence) && this.#held.has(message.address)) this.#sender.plan(message);
        break;
      case "probe":
        this.#sender.probe({ type: "probe", requests: [message] });
        break;
      case "watch":
        this.#peers = new Set(message.plan.segments.flatMap(({ targets }) => targets.map((target) => target.mac)));
        this.#detector.step({ type: "plan", plan: message.plan });
        break;
      case "resume":
        this.#step({ type: "resume", fence: message.fence });
        break;
      default:
    }
  }

  /**
   * Follows the real loop's order: the detector runs only after frames are read, and not at all while the worker is
   * fenced.
   */
  #runTimers(): void {
    const { timeline } = this.#options;
    const { now } = timeline;
    const isRunning = mayReply(this.#fence);
    if (isRunning && now >= this.#detector.wakeAt) this.#detector.step({ type: "tick" });
    if (this.#conflicts.tick(now)) this.#cancelUnheldAnnouncements();
    this.#sender.tick();
    const detectorAt = isRunning ? this.#detector.wakeAt : Number.POSITIVE_INFINITY;
    const at = Math.min(detectorAt, this.#sender.wakeAt, this.#conflicts.wakeAt);
    // A timer is already set for this time.
    if (at === this.#timerAt) return;
    this.#timerAt = at;
    const serial = ++this.#serial;
    if (at === Number.POSITIVE_INFINITY) return;
    // Slightly late, because of floating-point rounding: a timer that fires early would have to be set again.
    timeline.afterQuiet(Math.max(0, at - now) + 0.001, () => {
      if (serial !== this.#serial) return;
      this.#timerAt = Number.POSITIVE_INFINITY;
      if (!this.#dead && !this.#frozen) this.#runTimers();
    });
  }
}
