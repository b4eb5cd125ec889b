/**
 * The worker's main loop. Each iteration runs:
 *
 *     poll (at most 50 ms) → fence → links → messages → frames → timers → send
 *
 * The fence stops replies after a stall, since peers may have taken the addresses over meanwhile. It is checked before
 * anything that has queued up is processed. The failure detector runs between frames and timers, because it must see
 * every reply that has arrived before it counts a probe as lost.
 */
import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { assertNever } from "../../../lib/runtime/errors.ts";
import { bootMs } from "../../sockets/libc.ts";
import type { Link } from "../../sockets/link.ts";
import { Poller } from "../../sockets/poller.ts";
import { Rtnetlink } from "../../sockets/rtnetlink.ts";
import { GroupMembership } from "../multicast/group-membership.ts";
import type { AnnounceRequest } from "../outgoing/announcer.ts";
import type { ProbeReply } from "../outgoing/prober.ts";
import { Counters } from "../responder/counters.ts";
import type { AddressClaim } from "../responder/responder.ts";
import {
  type FrameHandler,
  InterfaceSockets,
  type OpenInterface,
  type ReconcileResult,
} from "../sockets/interface-sockets.ts";
import { AddressTable } from "./address-table.ts";
import type { AliveTimes } from "./alive-times.ts";
import { ConflictMonitor } from "./conflict-monitor.ts";
import { DetectorRunner } from "./detector-runner.ts";
import {
  createFence,
  type FenceEffect,
  type FenceInput,
  isInTime,
  isUneventfulIteration,
  mayReply,
  stepFence,
} from "./fence.ts";
import { Inbox } from "./inbox.ts";
import type { FromWorker, ToWorker } from "./messages.ts";
import { ObservedAnnouncements } from "./observed-announcements.ts";
import { RedirectCorrector } from "./redirects.ts";
import { SameSegmentDetector } from "./same-segment.ts";
import { FrameSender, type ProbeResult } from "./sender.ts";

const MAX_POLL_MS = 50;
/** Further messages wait for the next iteration. */
const MESSAGES_PER_ITERATION = 4096;
const HOUSEKEEPING_MS = 1000;
const ITERATION_INPUT: FenceInput = { type: "iteration" };

export class FrameLoop {
  readonly #port: MessagePort;
  readonly #alive: AliveTimes;
  readonly #counters = new Counters();
  readonly #sockets = new InterfaceSockets(this.#counters);
  readonly #sender = new FrameSender(this.#sockets, (result) => this.#onProbeResult(result));
  readonly #detector = new DetectorRunner(this.#sockets, this.#counters, (message) => this.#post(message));
  readonly #sameSegment = new SameSegmentDetector(this.#sockets, (message) => this.#post(message));
  readonly #redirects = new RedirectCorrector(this.#sockets, this.#counters);
  readonly #announcements = new ObservedAnnouncements(this.#counters);
  readonly #groups = new GroupMembership(this.#sockets, this.#counters);
  readonly #links = new Rtnetlink();
  readonly #poller = new Poller();
  readonly #table = new AddressTable();
  #knownLinks: readonly Link[] = [];
  #fence = createFence(bootMs());
  /**
   * When the current iteration began. It is kept outside the fence state and replaces that state's `loopAt`, so that an
   * iteration without a stall need not allocate a new fence state.
   */
  #iterationAt = this.#fence.loopAt;
  readonly #conflicts = new ConflictMonitor(this.#table, (message) => this.#post(message));
  /**
   * The replies collected while frames are read. They go to `#sender` together. Bounded by the frames of one iteration.
   */
  #probeReplies: ProbeReply[] = [];
  /** Why sockets could not be opened, by interface name. Bounded by the node's links. */
  #socketFailures: ReadonlyMap<string, string> = new Map();
  #now = bootMs();
  #wakeAt = 0;
  #housekeepingAt = 0;
  #stopping = false;
  readonly #isHeld = (entry: AnnounceRequest): boolean => this.#table.isHeld(entry.address, entry.interface);
  readonly #nextMessage = () => (receiveMessageOnPort(this.#port) as { message: ToWorker } | undefined)?.message;
  readonly #frameHandler: FrameHandler = {
    index: () => this.#table.index,
    mayReply: () => mayReply(this.#fence),
    isInTime: () => isInTime(this.#iterationAt, bootMs()),
    onClaim: (iface, claim) => this.#onClaim(iface, claim),
    onSiblingFrame: (iface, from) => this.#sameSegment.onSiblingFrame(iface.name, from, this.#now),
    onMldQuery: (iface, bytes, offset, end) => this.#groups.onMldQuery(iface, bytes, offset, end, this.#now),
    onAlarm: (iface, request) => this.#detector.onAlarm({ ...request, interface: iface.name }),
  };
  readonly #post = (message: FromWorker): void => this.#port.postMessage(message);

  constructor(port: MessagePort, alive: AliveTimes) {
    this.#port = port;
    this.#alive = alive;
  }

  /**
   * Runs until a `stop` message. It never yields to the thread's event loop, because messages can be posted without it.
   */
  run(): void {
    this.#watchSockets();
    this.#post({ type: "ready", wakeFd: this.#poller.wakeFd });
    try {
      while (!this.#stopping) this.#runIteration();
    } finally {
      this.#redirects.close();
      this.#groups.close(this.#now);
      this.#sockets.close();
      this.#links.close();
      this.#port.close();
    }
  }

  #runIteration(): void {
    this.#poller.wait(Math.ceil(Math.min(MAX_POLL_MS, Math.max(0, this.#wakeAt - bootMs()))));
    const { mainAt } = this.#alive;
    if (mainAt > this.#fence.mainAliveAt) this.#stepFence({ type: "main-alive" }, mainAt);
    this.#now = bootMs();
    if (isUneventfulIteration(this.#fence, this.#iterationAt, this.#now)) this.#iterationAt = this.#now;
    else this.#stepFence(ITERATION_INPUT);
    if (this.#poller.isReady(this.#links.fd)) this.#readLinks();
    if (this.#poller.isReady(this.#poller.wakeFd)) this.#readMessages();
    if (this.#stopping) return;
    const hasMoreFrames = this.#readFrames();
    this.#runTimers(!hasMoreFrames);
    if (hasMoreFrames) this.#wakeAt = this.#now;
  }

  #stepFence(input: FenceInput, now = this.#now): void {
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
        this.#post({ type: "lost", loss: this.#table.markLost(effect.addresses), addresses: effect.addresses });
        this.#sender.cancelUnheldAnnouncements(this.#isHeld, this.#now);
        return;
      case "fenced":
        this.#sender.cancelAllAnnouncements(this.#now);
        this.#detector.discardPending(this.#now);
        // Unless the main thread was the cause, received frames were lost, and they may have included replies to this
        // node's probes.
        if (effect.reason !== "main-silent") this.#sender.failProbes(this.#now);
        this.#post(effect);
        return;
      default:
        assertNever(effect);
    }
  }

  /**
   * Reads the frames that queued up during a stall, to learn which addresses peers took over. None of them gets a
   * reply.
   */
  #readBacklog(): void {
    this.#counters.add("gaps");
    this.#conflicts.beginBacklog();
    this.#sockets.readBacklog(this.#frameHandler);
    const announced = this.#conflicts.endBacklog();
    const dropped = this.#sockets.takeDrops();
    this.#now = bootMs();
    this.#groups.onFramesLost(this.#now);
    this.#stepFence({ type: "drained", dropped, announced });
  }

  #checkDrops(): void {
    if (this.#sockets.takeDrops() === 0) return;
    this.#detector.discardPending(this.#now);
    this.#groups.onFramesLost(this.#now);
  }

  #readLinks(): void {
    const links = this.#links.drain();
    if (links === undefined) return;
    this.#knownLinks = links;
    this.#sameSegment.reset();
    this.#reconcile();
    // After a bond failover the kernel announces only the addresses configured on the interface. Held addresses are not
    // configured there, so announce them here.
    const failovers = this.#links.takeFailovers();
    for (const { index, name } of this.#sockets.interfaces())
      if (failovers.includes(index)) this.#announce(this.#table.heldOn(name));
    this.#post({ type: "links", links });
  }

  #readMessages(): void {
    this.#poller.resetWake();
    const inbox = Inbox.gather(this.#nextMessage, MESSAGES_PER_ITERATION);
    if (inbox === undefined) return;
    if (inbox.isFull) this.#poller.wake();
    this.#stepFence({ type: "main-alive" });
    this.#conflicts.onMainThreadAlive();
    for (const fence of inbox.resumedFences) this.#stepFence({ type: "resume", fence });
    this.#stopping = inbox.stop;
    if (inbox.listen !== undefined) this.#table.listen(inbox.listen.interfaces, inbox.listen.addresses);
    if (inbox.table !== undefined) {
      this.#table.replace(inbox.table);
      this.#conflicts.onTableChanged(inbox.table.entries, this.#now);
    }
    if (inbox.watch !== undefined) {
      this.#detector.setPlan(inbox.watch.plan, this.#now);
      this.#table.setDetectorAddresses(this.#detector.addresses, this.#detector.peers);
    }
    if (inbox.listen !== undefined || inbox.table !== undefined) this.#reconcile();
    for (const generation of inbox.generations) this.#post({ type: "applied", generation });
    this.#announce(inbox.announceRequests);
    if (inbox.addressProbeRequests.length > 0) {
      this.#table.addProbes(inbox.addressProbeRequests);
      this.#groups.setWantedGroups(this.#table.groupKeys(this.#sockets), this.#now);
      this.#groups.step(this.#now, inbox.addressProbeRequests.length);
      this.#sender.probe(inbox.addressProbeRequests, this.#now);
    }
  }

  #announce(requests: readonly AnnounceRequest[]): void {
    if (requests.length === 0) return;
    if (!mayReply(this.#fence)) {
      this.#counters.add("announce-fenced", requests.length);
      return;
    }
    const entries = requests.filter(this.#isHeld);
    const refused = requests.length - entries.length;
    if (refused > 0) this.#counters.add("announce-not-held", refused);
    this.#sender.announce(entries, this.#now);
    if (this.#redirects.startCapturing(entries, this.#now)) this.#watchSockets();
  }

  /** Updates the sockets, multicast groups and scheduled announcements after the links or the table have changed. */
  #reconcile(): void {
    const { failures, recreated } = this.#sockets.reconcile(this.#knownLinks, this.#table.interfaces());
    this.#reportSocketFailures(failures);
    for (const address of this.#table.takeInvalid()) this.#post({ type: "invalid-address", address });
    this.#groups.updateLinks(this.#knownLinks, this.#links.rejoins, this.#now);
    this.#groups.setWantedGroups(this.#table.groupKeys(this.#sockets), this.#now);
    for (const iface of recreated) this.#onInterfaceRecreated(iface);
    this.#sender.cancelUnheldAnnouncements(this.#isHeld, this.#now);
    this.#watchSockets();
  }

  /** Reports the failures that are new or have changed, and the end of the last one. */
  #reportSocketFailures(failures: ReconcileResult["failures"]): void {
    const before = this.#socketFailures;
    this.#socketFailures = new Map(failures.map(({ name, message }) => [name, message]));
    for (const { name, message } of failures)
      if (before.get(name) !== message) this.#post({ type: "failed", message: `${name}: ${message}`, fatal: false });
    if (before.size > 0 && failures.length === 0) this.#post({ type: "recovered" });
  }

  /**
   * The interface was deleted and recreated so quickly that the main thread sees no change. Switches and clients may
   * have dropped their entries for its addresses, so rejoin the multicast groups and announce the addresses again.
   */
  #onInterfaceRecreated({ name, index }: OpenInterface): void {
    this.#groups.rejoinGroups(index, this.#now);
    this.#announce(this.#table.heldOn(name));
  }

  #watchSockets(): void {
    const interfaceFds = this.#sockets.interfaces().flatMap(({ arp, nd }) => [arp.fd, nd.fd]);
    this.#poller.watch([this.#links.fd, ...this.#redirects.fds, ...interfaceFds]);
  }

  /** Returns true if a socket may still have unread frames. */
  #readFrames(): boolean {
    if (!this.#poller.anyReady()) return false;
    this.#redirects.correctRedirects(mayReply(this.#fence) ? this.#table.index : undefined, this.#poller);
    let hasMoreFrames = false;
    for (const iface of this.#sockets.interfaces()) {
      if (this.#poller.isReady(iface.arp.fd))
        hasMoreFrames = this.#sockets.readAndReply(iface, iface.arp, this.#frameHandler) || hasMoreFrames;
      if (this.#poller.isReady(iface.nd.fd))
        hasMoreFrames = this.#sockets.readAndReply(iface, iface.nd, this.#frameHandler) || hasMoreFrames;
    }
    return hasMoreFrames;
  }

  /** Handles a frame from another host about an indexed address. */
  #onClaim(iface: OpenInterface, claim: AddressClaim): void {
    const { indexed, mac, kind, isDetectorReply } = claim;
    if (this.#sockets.isOwnMac(mac)) {
      this.#counters.add("own-frame");
      return;
    }
    const { address } = indexed;
    const observed = { address, interface: iface.name, mac };
    if (kind !== "probe") this.#probeReplies.push({ ...observed, isDetectorReply });
    if (kind === "reply") this.#detector.onReply(observed);
    const isHeld = indexed.interfaces.length > 0;
    const isPeer = this.#detector.isPeer(mac);
    if (kind === "announcement" && indexed.reportAnnouncements && !isHeld)
      this.#announcements.add(observed, isPeer, this.#now);
    if (!isHeld) return;
    this.#counters.add("heard");
    if (!this.#conflicts.onClaim(observed, kind, isPeer, this.#now)) this.#counters.add("heard-not-told");
  }

  /**
   * Other hosts' announcements are posted before the failure detector runs, so that the main thread learns that an
   * address has already been taken over before it learns that the previous node failed.
   */
  #runTimers(hasReadAllFrames: boolean): void {
    const announced = this.#announcements.take();
    if (announced.length > 0) this.#post({ type: "announced", entries: announced });
    if (this.#probeReplies.length > 0) {
      this.#sender.onReplies(this.#probeReplies, this.#now);
      this.#probeReplies = [];
    }
    if (this.#conflicts.tick(this.#now)) this.#sender.cancelUnheldAnnouncements(this.#isHeld, this.#now);
    const mayCountLosses = hasReadAllFrames && mayReply(this.#fence);
    // If the detector runs late, a receive queue may have overflowed. A dropped reply must not count as a lost probe.
    if (mayCountLosses && this.#detector.isLate(this.#now)) this.#checkDrops();
    const detectorAt = this.#detector.tick(this.#now, mayCountLosses);
    const senderAt = this.#sender.tick(this.#now);
    if (this.#now >= this.#groups.dueAt) this.#groups.step(this.#now);
    this.#wakeAt = Math.min(this.#now + MAX_POLL_MS, senderAt, this.#groups.dueAt, detectorAt, this.#conflicts.wakeAt);
    if (this.#now >= this.#housekeepingAt) this.#runHousekeeping();
  }

  /** Runs once a second, for work that is not urgent. */
  #runHousekeeping(): void {
    this.#housekeepingAt = this.#now + HOUSEKEEPING_MS;
    this.#alive.workerAt = this.#now;
    this.#checkDrops();
    if (this.#redirects.closeExpired(this.#now)) this.#watchSockets();
    if (this.#socketFailures.size > 0) this.#reconcile();
    if (this.#table.expireFinishedProbes(this.#now))
      this.#groups.setWantedGroups(this.#table.groupKeys(this.#sockets), this.#now);
    const counters = this.#counters.takeReport(this.#now);
    if (counters !== undefined)
      this.#post({ type: "counters", counters, senders: this.#sockets.malformedSenders.macs });
  }

  #onProbeResult(result: ProbeResult): void {
    this.#table.finishProbe(result.id, this.#now);
    this.#post(result);
  }
}
