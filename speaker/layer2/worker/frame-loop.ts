/**
 * The worker's shell. It polls the sockets and runs one iteration of the core (core.ts) after each poll. It also has
 * the parts that depend on the kernel: link changes, multicast groups and ICMPv6 redirects.
 */
import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { bootMs } from "../../sockets/libc.ts";
import type { Link } from "../../sockets/link.ts";
import { Poller } from "../../sockets/poller.ts";
import { Rtnetlink } from "../../sockets/rtnetlink.ts";
import { GroupMembership } from "../multicast/group-membership.ts";
import type { AnnounceRequest } from "../outgoing/announcer.ts";
import type { OutgoingFrame, SentCounter } from "../outgoing/outgoing-frames.ts";
import { Counters } from "../responder/counters.ts";
import {
  type FrameHandler,
  InterfaceSockets,
  type OpenInterface,
  type ReconcileResult,
} from "../sockets/interface-sockets.ts";
import type { AliveTimes } from "./alive-times.ts";
import { pollTimeoutMs, WorkerCore, type WorkerIo } from "./core.ts";
import { Inbox } from "./inbox.ts";
import type { FromWorker, ToWorker } from "./messages.ts";
import { RedirectCorrector } from "./redirects.ts";
import { SameSegmentDetector } from "./same-segment.ts";

/** Further messages wait for the next iteration. */
const MESSAGES_PER_ITERATION = 4096;

export class FrameLoop implements WorkerIo {
  readonly now = bootMs;
  readonly post = (message: FromWorker): void => this.#port.postMessage(message);
  readonly #port: MessagePort;
  readonly #core: WorkerCore;
  readonly #counters = new Counters();
  readonly #sockets = new InterfaceSockets(this.#counters);
  readonly #sameSegment = new SameSegmentDetector(this.#sockets, this.post);
  readonly #redirects = new RedirectCorrector(this.#sockets, this.#counters);
  readonly #groups = new GroupMembership(this.#sockets, this.#counters);
  readonly #links = new Rtnetlink();
  readonly #poller = new Poller();
  #knownLinks: readonly Link[] = [];
  /** Why sockets could not be opened, by interface name. Bounded by the node's links. */
  #socketFailures: ReadonlyMap<string, string> = new Map();
  readonly #nextMessage = () => (receiveMessageOnPort(this.#port) as { message: ToWorker } | undefined)?.message;
  readonly #frameHandler: FrameHandler = {
    index: () => this.#core.table.index,
    mayReply: () => this.#core.mayReply(),
    isInTime: () => this.#core.isInTime(),
    onClaim: (iface, claim) => {
      if (this.#sockets.isOwnMac(claim.mac)) this.#counters.add("own-frame");
      else this.#core.onClaim(iface.name, claim);
    },
    onSiblingFrame: (iface, from) => this.#sameSegment.onSiblingFrame(iface.name, from, this.#core.now),
    onMldQuery: (iface, bytes, offset, end) => this.#groups.onMldQuery(iface, bytes, offset, end, this.#core.now),
    onAlarm: (iface, request) => this.#core.onAlarm({ ...request, interface: iface.name }),
  };

  constructor(port: MessagePort, alive: AliveTimes) {
    this.#port = port;
    this.#core = new WorkerCore(this, alive, this.#counters);
  }

  /**
   * Runs until a `stop` message. It never yields to the thread's event loop, because messages can be posted without it.
   */
  run(): void {
    this.#updatePoller();
    this.post({ type: "ready", wakeFd: this.#poller.wakeFd });
    try {
      while (!this.#core.isStopping) this.#runIteration();
    } finally {
      this.#redirects.close();
      this.#groups.close(this.#core.now);
      this.#sockets.close();
      this.#links.close();
      this.#port.close();
    }
  }

  #runIteration(): void {
    const core = this.#core;
    this.#poller.wait(pollTimeoutMs(Math.min(core.wakeAt, this.#groups.dueAt), bootMs()));
    core.runIteration();
    if (!core.isStopping && core.now >= this.#groups.dueAt) this.#groups.step(core.now);
  }

  send(frames: readonly OutgoingFrame[], counter: SentCounter): ReadonlySet<string> {
    return this.#sockets.send(frames, counter);
  }

  readMessages(): Inbox | undefined {
    if (!this.#poller.isReady(this.#poller.wakeFd)) return undefined;
    this.#poller.resetWake();
    const inbox = Inbox.gather(this.#nextMessage, MESSAGES_PER_ITERATION);
    if (inbox?.isFull === true) this.#poller.wake();
    return inbox;
  }

  readFrames(): boolean {
    if (!this.#poller.anyReady()) return false;
    this.#redirects.correctRedirects(this.#core.mayReply() ? this.#core.table.index : undefined, this.#poller);
    let hasMoreFrames = false;
    for (const iface of this.#sockets.interfaces()) {
      if (this.#poller.isReady(iface.arp.fd))
        hasMoreFrames = this.#sockets.readAndReply(iface, iface.arp, this.#frameHandler) || hasMoreFrames;
      if (this.#poller.isReady(iface.nd.fd))
        hasMoreFrames = this.#sockets.readAndReply(iface, iface.nd, this.#frameHandler) || hasMoreFrames;
    }
    return hasMoreFrames;
  }

  readBacklog(): number {
    this.#sockets.readBacklog(this.#frameHandler);
    this.#groups.onFramesLost(bootMs());
    return this.#sockets.takeDrops();
  }

  takeDrops(): number {
    const dropped = this.#sockets.takeDrops();
    if (dropped > 0) this.#groups.onFramesLost(this.#core.now);
    return dropped;
  }

  readLinks(): void {
    if (!this.#poller.isReady(this.#links.fd)) return;
    const links = this.#links.drain();
    if (links === undefined) return;
    this.#knownLinks = links;
    this.#sameSegment.reset();
    this.#reconcile();
    // After a bond failover the kernel announces only the addresses configured on the interface. Held addresses are not
    // configured there, so announce them here.
    const failovers = this.#links.takeFailovers();
    for (const { index, name } of this.#sockets.interfaces())
      if (failovers.includes(index)) this.#core.announce(this.#core.table.heldOn(name));
    this.post({ type: "links", links });
  }

  onTableChanged(): void {
    this.#reconcile();
  }

  onProbesAdded(count: number): void {
    this.#updateWantedGroups();
    this.#groups.step(this.#core.now, count);
  }

  onAnnounced(entries: readonly AnnounceRequest[]): void {
    if (this.#redirects.startCapturing(entries, this.#core.now)) this.#updatePoller();
  }

  onHousekeeping(): void {
    const { now, table } = this.#core;
    if (this.#redirects.closeExpired(now)) this.#updatePoller();
    if (this.#socketFailures.size > 0) this.#reconcile();
    if (table.expireFinishedProbes(now)) this.#updateWantedGroups();
    const counters = this.#counters.takeReport(now);
    if (counters !== undefined) this.post({ type: "counters", counters, senders: this.#sockets.malformedSenders.macs });
  }

  /** Updates the sockets and multicast groups after the links or the table have changed. */
  #reconcile(): void {
    const { now, table } = this.#core;
    const { failures, recreated } = this.#sockets.reconcile(this.#knownLinks, table.interfaces());
    this.#reportSocketFailures(failures);
    for (const address of table.takeInvalid()) this.post({ type: "invalid-address", address });
    this.#groups.updateLinks(this.#knownLinks, this.#links.rejoins, now);
    this.#updateWantedGroups();
    for (const iface of recreated) this.#onInterfaceRecreated(iface);
    this.#updatePoller();
  }

  /** Reports the failures that are new or have changed, and the end of the last one. */
  #reportSocketFailures(failures: ReconcileResult["failures"]): void {
    const before = this.#socketFailures;
    this.#socketFailures = new Map(failures.map(({ name, message }) => [name, message]));
    for (const { name, message } of failures)
      if (before.get(name) !== message) this.post({ type: "failed", message: `${name}: ${message}`, fatal: false });
    if (before.size > 0 && failures.length === 0) this.post({ type: "recovered" });
  }

  /**
   * The interface was deleted and recreated so quickly that the main thread sees no change. Switches and clients may
   * have dropped their entries for its addresses, so rejoin the multicast groups and announce the addresses again.
   */
  #onInterfaceRecreated({ name, index }: OpenInterface): void {
    this.#groups.rejoinGroups(index, this.#core.now);
    this.#core.announce(this.#core.table.heldOn(name));
  }

  #updateWantedGroups(): void {
    this.#groups.setWantedGroups(this.#core.table.groupKeys(this.#sockets), this.#core.now);
  }

  #updatePoller(): void {
    const interfaceFds = this.#sockets.interfaces().flatMap(({ arp, nd }) => [arp.fd, nd.fd]);
    this.#poller.setFds([this.#links.fd, ...this.#redirects.fds, ...interfaceFds]);
  }
}
