/**
 * Manages the ARP and NDP packet sockets of all interfaces. It opens and closes them as links change, reads and replies
 * in batches, and sends the probes and announcements that other modules build. `respond` decides what to reply, and
 * this file does the I/O.
 */
import { parseMac } from "../../../lib/address/mac.ts";
import { interfaceMacs } from "../../../lib/model/speaker-interface.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { ETHER_TYPE_ARP, ETHER_TYPE_IPV6, ETHERNET_HEADER_BYTES } from "../../sockets/ethernet.ts";
import { BATCH_FRAMES, FrameBatch } from "../../sockets/frame-batch.ts";
import type { Link } from "../../sockets/link.ts";
import { PacketSocket } from "../../sockets/packet-socket.ts";
import { isWireless } from "../../sockets/wireless.ts";
import { type FrameOutput, type OutgoingFrame, type SentCounter, writeFrame } from "../outgoing/outgoing-frames.ts";
import { arpFilter, ndFilter } from "../packet/bpf.ts";
import { IPV6_NEXT_HEADER_OFFSET, NEXT_HEADER_HOP_BY_HOP } from "../packet/ipv6.ts";
import type { AddressIndex } from "../responder/address-index.ts";
import type { Counters } from "../responder/counters.ts";
import { isMalformed, MalformedSenders } from "../responder/drops.ts";
import {
  type AddressClaim,
  type BroadcastRequest,
  detectAlarm,
  detectClaim,
  type FrameOutcome,
  type ReceivingInterface,
  replyBytes,
  respond,
} from "../responder/responder.ts";
import { findSendingSibling, findSiblings, type Sibling } from "../responder/siblings.ts";

/** Fits a standard Ethernet frame. ARP and NDP messages are much shorter. */
const RECEIVE_SLOT_BYTES = 1536;
const SEND_SLOT_BYTES = 128;
/**
 * Batches read from one socket per loop iteration, so that a flood on one interface starves neither the others nor the
 * timers.
 */
const BATCHES_PER_ITERATION = 8;
/** The most batches read from one socket after a stall. This is far more than a full receive buffer holds. */
const MAX_BACKLOG_BATCHES = 256;

export interface OpenInterface extends ReceivingInterface {
  readonly index: number;
  readonly macText: string;
  readonly arp: PacketSocket;
  readonly nd: PacketSocket;
  /**
   * This node's other interfaces in use. Those without a unique MAC are left out, since frames cannot identify them.
   */
  readonly siblings: readonly Sibling[];
}

/** The state and callbacks that the worker's loop provides while frames are read. */
export interface FrameHandler {
  /** The addresses to look frames up in. Called once per batch, so that all replies in a batch use the same index. */
  index(): AddressIndex;
  /** False while the worker is fenced. */
  mayReply(): boolean;
  /** False if the process has stalled since this loop iteration began. Replies already built are then discarded. */
  isInTime(): boolean;
  onClaim(iface: OpenInterface, claim: AddressClaim): void;
  /**
   * Called for a broadcast request for an indexed address that this node does not announce here. Another node sends
   * such a request as an alarm when its probes for the address get no reply.
   */
  onAlarm(iface: OpenInterface, request: BroadcastRequest): void;
  /** Called for a frame that the BPF filter passed as an MLD query. */
  onMldQuery(iface: OpenInterface, bytes: Uint8Array, offset: number, end: number): void;
  /** Called for a frame sent by another interface of this node, which suggests that both are on the same segment. */
  onSiblingFrame(iface: OpenInterface, from: string): void;
}

export interface ReconcileResult {
  /** The interfaces whose sockets could not be opened, and why. The caller retries. */
  readonly failures: readonly { readonly name: string; readonly message: string }[];
  /** Interfaces that were deleted and created again with the same name and ifindex, and so got new sockets. */
  readonly recreated: readonly OpenInterface[];
}

export class InterfaceSockets implements FrameOutput {
  readonly malformedSenders = new MalformedSenders();
  readonly #counters: Counters;
  readonly #received = new FrameBatch(RECEIVE_SLOT_BYTES);
  readonly #replies = new FrameBatch(SEND_SLOT_BYTES);
  #interfaces: ReadonlyMap<string, OpenInterface> = new Map();
  /** The same interfaces as an array, so that the hot path needs no map iterator. */
  #interfaceList: readonly OpenInterface[] = [];
  #ownMacs: ReadonlySet<string> = new Set();
  /** The MACs and links from which the sockets' BPF filters were last built, to detect when they must be rebuilt. */
  #filterKey = "";

  readonly #isWireless: (name: string) => boolean;

  /** `isWirelessInterface` can be replaced by tests, which have no wireless hardware. */
  constructor(counters: Counters, isWirelessInterface: (name: string) => boolean = isWireless) {
    this.#counters = counters;
    this.#isWireless = isWirelessInterface;
  }

  getInterface(name: string): OpenInterface | undefined {
    return this.#interfaces.get(name);
  }

  interfaces(): readonly OpenInterface[] {
    return this.#interfaceList;
  }

  isOwnMac(mac: string): boolean {
    return this.#ownMacs.has(mac);
  }

  /**
   * Opens, reopens and closes sockets so that every wanted link that exists has an ARP and an NDP socket. A link that
   * is down keeps its sockets, which work again when it comes up.
   */
  reconcile(links: readonly Link[], wanted: ReadonlySet<string>): ReconcileResult {
    const usable = links.filter((link) => link.mac !== "" && link.broadcast);
    // Stop using a link as soon as it becomes a port of a bridge or bond. The main thread may only notice later.
    const used = usable.filter((link) => wanted.has(link.name) && link.master === "");
    // Links in use come first, because a filter only has room for a limited number of MACs.
    const macs = [...new Set([...used, ...usable].flatMap(interfaceMacs))];
    this.#ownMacs = new Set(macs);
    const filterKey = `${macs.join()} ${used.map((link) => `${link.name}=${link.mac}`).join()}`;
    const isFilterUnchanged = this.#filterKey === filterKey;
    this.#filterKey = filterKey;
    const failures: { name: string; message: string }[] = [];
    const interfaces = new Map<string, OpenInterface>();
    for (const link of used) {
      try {
        interfaces.set(link.name, this.#openInterface(link, used, macs, isFilterUnchanged));
      } catch (thrown) {
        failures.push({ name: link.name, message: BerthError.from(thrown, "os").message });
      }
    }
    const recreated: OpenInterface[] = [];
    for (const old of this.#interfaces.values()) {
      const next = interfaces.get(old.name);
      if (next?.arp === old.arp) continue;
      closeInterface(old);
      if (next?.index === old.index) recreated.push(next);
    }
    this.#interfaces = interfaces;
    this.#interfaceList = [...interfaces.values()];
    return { failures, recreated };
  }

  #openInterface(
    link: Link,
    used: readonly Link[],
    ownMacs: readonly string[],
    isFilterUnchanged: boolean,
  ): OpenInterface {
    const mac = parseMac(link.mac);
    if (!mac.ok) throw new BerthError("internal", mac.reason);
    const siblings = findSiblings(link, used);
    const macs = ownMacs.filter((ownMac) => !siblings.some((sibling) => sibling.mac === ownMac));
    const old = this.#interfaces.get(link.name);
    if (old?.index === link.index && old.arp.isBoundTo(link.index)) {
      if (!isFilterUnchanged) {
        old.arp.setFilter(arpFilter(link.index, macs));
        old.nd.setFilter(ndFilter(link.index, macs));
      }
      return isFilterUnchanged ? old : { ...old, mac: mac.value, macText: link.mac, siblings };
    }
    const arp = new PacketSocket(ETHER_TYPE_ARP, link.index, arpFilter(link.index, macs));
    try {
      if (this.#isWireless(link.name)) arp.enablePromiscuous(link.index);
      const nd = new PacketSocket(ETHER_TYPE_IPV6, link.index, ndFilter(link.index, macs));
      return { name: link.name, index: link.index, mac: mac.value, macText: link.mac, arp, nd, siblings };
    } catch (thrown) {
      arp.close();
      throw thrown;
    }
  }

  /** Reads the frames queued on the socket and replies to them. Returns true if more may be queued. */
  readAndReply(iface: OpenInterface, socket: PacketSocket, handler: FrameHandler): boolean {
    for (let batch = 0; batch < BATCHES_PER_ITERATION; batch++) {
      const count = socket.receive(this.#received);
      if (count > 0) this.#replyToBatch(iface, socket, handler, count);
      if (count < BATCH_FRAMES) return false;
    }
    return true;
  }

  /** Runs synchronously, so the whole batch is looked up and replied to with the same index. */
  #replyToBatch(iface: OpenInterface, socket: PacketSocket, handler: FrameHandler, count: number): void {
    const { frames, slotBytes } = this.#received;
    const replies = this.#replies;
    const index = handler.index();
    const mayReply = handler.mayReply();
    let replyCount = 0;
    for (let slot = 0; slot < count; slot++) {
      if (this.#received.isTruncated(slot)) {
        this.#counters.add("too-long");
        continue;
      }
      const offset = slot * slotBytes;
      const end = offset + this.#received.receivedLength(slot);
      if (socket === iface.nd && hasHopByHopHeader(frames, offset)) {
        handler.onMldQuery(iface, frames, offset, end);
        continue;
      }
      const sibling = iface.siblings.length === 0 ? undefined : findSendingSibling(iface.siblings, frames, offset);
      if (sibling !== undefined) {
        this.#counters.add("own-frame");
        handler.onSiblingFrame(iface, sibling.name);
        continue;
      }
      const outcome: FrameOutcome | "fenced" = mayReply
        ? respond(index, iface, frames, offset, end, replies.frames, replyCount * SEND_SLOT_BYTES)
        : "fenced";
      this.#counters.add(outcome);
      const bytes = outcome === "fenced" ? 0 : replyBytes(outcome);
      if (bytes === 0 && isMalformed(outcome)) this.malformedSenders.record(outcome, frames, offset, end);
      if (bytes > 0) replies.setLength(replyCount++, bytes);
      const claim = detectClaim(index, frames, offset, end);
      if (claim !== undefined) handler.onClaim(iface, claim);
      if (outcome === "not-held-here") {
        const alarm = detectAlarm(index, frames, offset, end);
        if (alarm !== undefined) handler.onAlarm(iface, alarm);
      }
    }
    if (replyCount === 0) return;
    if (handler.isInTime()) this.#send(socket, replies, replyCount, "replies-sent");
    else this.#counters.add("late", replyCount);
  }

  /**
   * Reads everything that queued up during a stall. Claims and MLD queries are processed, but no request gets a reply.
   * The frames are counted as "evidence", since they show whether another node took an address over meanwhile.
   */
  readBacklog(handler: FrameHandler): void {
    const { frames, slotBytes } = this.#received;
    const index = handler.index();
    for (const iface of this.#interfaces.values()) {
      for (const socket of [iface.arp, iface.nd]) {
        for (let batch = 0; batch < MAX_BACKLOG_BATCHES; batch++) {
          const count = socket.receive(this.#received);
          this.#counters.add("evidence", count);
          for (let slot = 0; slot < count; slot++) {
            const offset = slot * slotBytes;
            const end = offset + Math.min(slotBytes, this.#received.receivedLength(slot));
            if (socket === iface.nd && hasHopByHopHeader(frames, offset))
              handler.onMldQuery(iface, frames, offset, end);
            const claim = detectClaim(index, frames, offset, end);
            if (claim !== undefined) handler.onClaim(iface, claim);
          }
          if (count < BATCH_FRAMES) break;
        }
      }
    }
  }

  /** The number of frames dropped because of a full receive queue since the last call. */
  takeDrops(): number {
    let drops = 0;
    for (const iface of this.#interfaces.values()) drops += iface.arp.takeDrops() + iface.nd.takeDrops();
    if (drops > 0) this.#counters.add("receive-dropped", drops);
    return drops;
  }

  /** Batches the frames per socket. */
  send(frames: readonly OutgoingFrame[], counter: SentCounter): ReadonlySet<string> {
    const failed = new Set<string>();
    const groups = Map.groupBy(frames, (frame) => `${isIpv6(frame)} ${frame.interface}`);
    for (const group of groups.values()) {
      for (let start = 0; start < group.length; start += BATCH_FRAMES) {
        const chunk = group.slice(start, start + BATCH_FRAMES);
        const name = chunk[0]?.interface ?? "";
        if (!this.#sendChunk(this.#interfaces.get(name), chunk, counter)) failed.add(name);
      }
    }
    return failed;
  }

  #sendChunk(iface: OpenInterface | undefined, chunk: readonly OutgoingFrame[], counter: SentCounter): boolean {
    if (iface === undefined) {
      this.#counters.add("send-failed", chunk.length);
      return false;
    }
    chunk.forEach((frame, slot) => {
      const offset = slot * SEND_SLOT_BYTES;
      this.#replies.setLength(slot, writeFrame(frame, iface.macText, this.#replies.frames, offset) - offset);
    });
    return this.#send(chunk.some(isIpv6) ? iface.nd : iface.arp, this.#replies, chunk.length, counter);
  }

  #send(socket: PacketSocket, batch: FrameBatch, count: number, counter: "replies-sent" | SentCounter): boolean {
    const sent = socket.send(batch, count);
    this.#counters.add(counter, sent);
    if (sent < count) this.#counters.add("send-failed", count - sent);
    return sent === count;
  }

  close(): void {
    for (const iface of this.#interfaces.values()) closeInterface(iface);
    this.#interfaces = new Map();
    this.#interfaceList = [];
  }
}

/** Of the packets that pass the NDP filter, only MLD queries have an extension header. */
function hasHopByHopHeader(frame: Uint8Array, offset: number): boolean {
  return frame[offset + ETHERNET_HEADER_BYTES + IPV6_NEXT_HEADER_OFFSET] === NEXT_HEADER_HOP_BY_HOP;
}

function isIpv6(frame: OutgoingFrame): boolean {
  return frame.address.includes(":");
}

function closeInterface(iface: OpenInterface): void {
  iface.arp.close();
  iface.nd.close();
}
