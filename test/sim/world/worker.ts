/** Runs the shipped worker core on the simulated network, in place of the thread's sockets, poll and message port. */
import type { OutgoingFrame } from "../../../speaker/layer2/outgoing/outgoing-frames.ts";
import { EMPTY_INDEX, type IndexedAddress, type TableEntry } from "../../../speaker/layer2/responder/address-index.ts";
import { Counters } from "../../../speaker/layer2/responder/counters.ts";
import type { ClaimKind } from "../../../speaker/layer2/responder/responder.ts";
import { AliveTimes } from "../../../speaker/layer2/worker/alive-times.ts";
import { pollTimeoutMs, WorkerCore, type WorkerIo } from "../../../speaker/layer2/worker/core.ts";
import { Inbox } from "../../../speaker/layer2/worker/inbox.ts";
import type { FromWorker, ToWorker } from "../../../speaker/layer2/worker/messages.ts";
import { ReceivedFrames } from "../invariants/announce-start.ts";
import type { Mutation } from "../mutation/mutation.ts";
import type { Requester, SimNetwork } from "./network.ts";
import { interfaceFor } from "./objects.ts";
import type { Time } from "./timeline.ts";

/** The number of frames that fit in the kernel's default socket buffer. The kernel drops and counts any more. */
const QUEUE_MAX = 256;

/** A received frame, already decoded. */
interface Frame {
  readonly network: SimNetwork;
  readonly address: string;
  /** Set if the frame is a claim. A probe is both a claim and a request. */
  readonly claim?: { readonly kind: ClaimKind; readonly mac: string; readonly isDetectorReply: boolean } | undefined;
  /** Set if the frame is a request. */
  readonly reply?: () => void;
  readonly alarmBy?: string | undefined;
}

export interface WorkerOptions {
  readonly node: string;
  readonly timeline: Time;
  /** By interface. */
  readonly networks: ReadonlyMap<string, SimNetwork>;
  readonly random: () => number;
  readonly mutation: Mutation;
  readonly post: (message: FromWorker) => void;
  readonly onViolation: (message: string) => void;
}

export class SimWorker implements WorkerIo {
  readonly node: string;
  readonly received = new ReceivedFrames();
  readonly #options: WorkerOptions;
  readonly #alive = new AliveTimes();
  readonly #core: WorkerCore;
  /** The interfaces that have sockets. */
  #interfaces: ReadonlySet<string> = new Set();
  #frames: Frame[] = [];
  #dropped = 0;
  /** Batches of messages that are on their way, and when the last one arrives. */
  readonly #inFlight: ToWorker[][] = [];
  #lastArrivalAt = 0;
  readonly #messages: ToWorker[] = [];
  #sentTable: readonly TableEntry[] = [];
  /** The core's index by address text, because the invariants look addresses up after every event. */
  #lookup = { index: EMPTY_INDEX, byAddress: new Map<string, IndexedAddress>() };
  #frozen = false;
  #dead = false;
  /** When the current poll times out, and when the earliest timer fires. */
  #pollEndsAt = 0;
  #timerAt = Number.POSITIVE_INFINITY;

  constructor(options: WorkerOptions) {
    this.#options = options;
    this.node = options.node;
    this.#core = new WorkerCore(this, this.#alive, new Counters());
    for (const network of options.networks.values()) network.workers.add(this);
    this.#iterate();
  }

  /** Whether the worker is running and not fenced. */
  get isRunning(): boolean {
    return !this.#dead && !this.#frozen && this.#core.mayReply();
  }

  isAnnouncing(address: string): boolean {
    const name = this.isRunning ? this.#find(address)?.interfaces[0] : undefined;
    const network = name === undefined ? undefined : this.#options.networks.get(name);
    return network !== undefined && !network.unplugged.has(this.node) && !network.isUnanswered(this.node, address);
  }

  #find(address: string): IndexedAddress | undefined {
    const { index } = this.#core.table;
    if (index !== this.#lookup.index) {
      const all = [...index.v4.values(), ...[...index.v6.values()].flat()];
      this.#lookup = { index, byAddress: new Map(all.map((indexed) => [indexed.address, indexed])) };
    }
    return this.#lookup.byAddress.get(address);
  }

  kill(): void {
    this.#dead = true;
    for (const network of this.#options.networks.values()) network.workers.delete(this);
  }

  /** Stops the worker. Incoming frames and messages queue up. */
  freeze(): void {
    this.#frozen = true;
  }

  thaw(): void {
    if (!this.#frozen || this.#dead) return;
    if (this.#options.mutation.repliesToBacklog === true)
      for (const { address, reply } of this.#frames) if (this.#find(address)?.interfaces.length) reply?.();
    this.#frozen = false;
    // A pause of the machine sets its clock back, so the time of a pending timer means nothing any more.
    this.#timerAt = Number.POSITIVE_INFINITY;
    this.#iterate();
  }

  #iterate(): void {
    if (this.#dead || this.#frozen) return;
    this.#core.runIteration();
    this.#pollEndsAt = this.now() + pollTimeoutMs(this.#core.wakeAt, this.now());
    this.#setTimer();
  }

  /** Most polls end early, so a pending timer is kept and set again when it fires. */
  #setTimer(): void {
    const at = this.#pollEndsAt;
    if (at >= this.#timerAt) return;
    this.#timerAt = at;
    // Slightly late, because of floating-point rounding: a timer that fires early would have to be set again.
    this.#options.timeline.afterQuiet(at - this.now() + 0.001, () => {
      if (at !== this.#timerAt) return;
      this.#timerAt = Number.POSITIVE_INFINITY;
      if (this.now() < this.#pollEndsAt) this.#setTimer();
      else this.#iterate();
    });
  }

  /** The main thread writes the time to the shared memory, which does not wake the worker. */
  onMainThreadTick(): void {
    this.#alive.mainAt = this.now();
  }

  /** Receives a message from the main thread after a short delay, in order. Those that arrive together form a batch. */
  receive(message: ToWorker): void {
    const { timeline, random, mutation, onViolation } = this.#options;
    if (message.type === "table") {
      const kept = mutation.neverWithdraws === true ? this.#sentTable : [];
      this.#sentTable = [...new Map([...kept, ...message.entries].map((entry) => [entry.address, entry])).values()];
    }
    if (message.type === "announce" && !this.#sentTable.some(({ address }) => address === message.address))
      onViolation(`announce of ${message.address}, which is not in the table`);
    const delayMs = 0.5 + random() * 0.5;
    if (this.#inFlight.length === 0 || this.now() + delayMs > this.#lastArrivalAt) {
      this.#inFlight.push([]);
      this.#lastArrivalAt = this.now() + delayMs;
      timeline.after(delayMs, () => {
        this.#messages.push(...(this.#inFlight.shift() ?? []));
        this.#iterate();
      });
    }
    const isMutated = message.type === "table" && mutation.neverWithdraws === true;
    this.#inFlight.at(-1)?.push(isMutated ? { ...message, entries: this.#sentTable } : message);
  }

  onAnnouncement(network: SimNetwork, address: string, mac: string): void {
    if (this.#options.mutation.ignoresAnnouncements === true) return;
    this.#enqueue({ network, address, claim: { kind: "announcement", mac, isDetectorReply: false } });
  }

  onRequest(network: SimNetwork, address: string, reply: () => void, { alarmBy, probeBy }: Requester = {}): void {
    const claim =
      probeBy === undefined ? undefined : ({ kind: "probe", mac: probeBy, isDetectorReply: false } as const);
    this.#enqueue({ network, address, claim, reply, alarmBy });
  }

  #enqueue(frame: Frame): void {
    if (!this.#interfaces.has(frame.network.interface)) return;
    if (this.#frames.length < QUEUE_MAX) this.#frames.push(frame);
    else this.#dropped += 1;
    this.#iterate();
  }

  // The rest implements WorkerIo.

  now(): number {
    return this.#options.timeline.now;
  }

  readonly post = (message: FromWorker): void => {
    if (message.type === "lost" && this.#options.mutation.keepsRounds === true)
      for (const { address } of message.addresses)
        this.send([{ type: "announcement", form: "request", address, interface: interfaceFor(address) }]);
    this.#options.post(message);
  };

  readMessages(): Inbox | undefined {
    return Inbox.gather(() => this.#messages.shift(), Number.POSITIVE_INFINITY);
  }

  onTableChanged(): void {
    this.#interfaces = this.#core.table.interfaces();
  }

  /** Also reads the backlog, during which the core allows no replies. */
  readFrames(): boolean {
    for (const { network, address, claim, reply, alarmBy } of this.#frames.splice(0)) {
      if (claim?.kind === "announcement" || claim?.kind === "reply")
        this.received.record(claim.kind, address, network.nodeOf(claim.mac), this.now());
      const indexed = this.#find(address);
      if (indexed === undefined) continue;
      if (claim !== undefined) this.#core.onClaim(network.interface, { indexed, ...claim });
      if (!this.#core.mayReply()) continue;
      if (this.isAnnouncing(address)) reply?.();
      if (alarmBy !== undefined && !indexed.interfaces.includes(network.interface))
        this.#core.onAlarm({ interface: network.interface, address, mac: alarmBy });
    }
    return false;
  }

  readBacklog(): number {
    this.readFrames();
    return this.takeDrops();
  }

  takeDrops(): number {
    const dropped = this.#dropped;
    this.#dropped = 0;
    return dropped;
  }

  send(frames: readonly OutgoingFrame[]): ReadonlySet<string> {
    const failed = new Set<string>();
    for (const frame of frames) {
      const network = this.#interfaces.has(frame.interface) ? this.#options.networks.get(frame.interface) : undefined;
      if (network === undefined || network.unplugged.has(this.node)) failed.add(frame.interface);
      else this.#sendOn(network, frame);
    }
    return failed;
  }

  #sendOn(network: SimNetwork, frame: OutgoingFrame): void {
    const { node } = this;
    const { address } = frame;
    const onReply = (mac: string): void =>
      this.#enqueue({ network, address, claim: { kind: "reply", mac, isDetectorReply: frame.type !== "probe" } });
    if (frame.type === "probe") network.probe(node, address, onReply, frame.to);
    else if (frame.type === "detector-probe") network.sendDetectorProbe(node, frame, onReply);
    else if (frame.type === "announcement") {
      if (!this.isAnnouncing(address))
        this.#options.onViolation(`stray frame: ${node} sends an announcement for ${address} while not announcing it`);
      network.announce(node, address, frame.form);
    }
  }
}
