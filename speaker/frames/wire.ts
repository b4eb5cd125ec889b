/**
 * The packet sockets of all interfaces: opens and closes them as the links say, reads and answers in batches, sends
 * what the machines have decided. What to answer is in responder.ts; this is the shell around it.
 */
import { parseMac } from "../../lib/address/mac.ts";
import { interfaceMacs } from "../../lib/model/speaker-lease.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Link } from "../candidates/link.ts";
import { arpFilter, ndFilter } from "../packet/bpf.ts";
import { ETHER_TYPE_ARP, ETHER_TYPE_IPV6, ETHERNET_HEADER_BYTES } from "../packet/ethernet.ts";
import { IPV6_NEXT_HEADER_OFFSET, NEXT_HEADER_HOP_BY_HOP } from "../packet/ipv6.ts";
import { BATCH_FRAMES, FrameBatch } from "../sockets/batch.ts";
import { PacketSocket } from "../sockets/packet-socket.ts";
import { isWireless } from "../sockets/wireless.ts";
import type { AddressIndex } from "./address-index.ts";
import type { Counters } from "./counters.ts";
import { isMalformed } from "./drops.ts";
import { MalformedSenders } from "./offenders.ts";
import {
  type AddressClaim,
  type BroadcastRequest,
  detectAlarm,
  detectClaim,
  type FrameOutcome,
  type ReceivingInterface,
  replyBytes,
  respond,
} from "./responder.ts";
import { findSendingSibling, findSiblings, type Sibling } from "./siblings.ts";

/** An Ethernet frame of the usual size; neighbour messages are far shorter. */
const RECEIVE_SLOT_BYTES = 1536;
const SEND_SLOT_BYTES = 128;
/** Batches of one socket in one turn, so that a flood on one interface starves neither the others nor the timers. */
const BATCHES_PER_ITERATION = 8;
/** Batches read after a gap; the default receive buffer holds four. */
const MAX_BACKLOG_BATCHES = 256;

export interface OpenInterface extends ReceivingInterface {
  readonly index: number;
  readonly macText: string;
  readonly arp: PacketSocket;
  readonly nd: PacketSocket;
  readonly siblings: readonly Sibling[];
}

/** What the loop knows while frames are read. */
export interface FrameHandler {
  /** Asked once for each batch: nothing of one batch is answered under two of them. */
  index(): AddressIndex;
  mayReply(): boolean;
  /** Whether a batch read in this turn may still leave. */
  isInTime(): boolean;
  onClaim(iface: OpenInterface, heard: AddressClaim): void;
  onAlarm(iface: OpenInterface, request: BroadcastRequest): void;
  /** A frame at `at` that the filter takes for a query of multicast listener discovery. */
  onMldQuery(iface: OpenInterface, bytes: Uint8Array, offset: number, end: number): void;
  /** A frame of this node's own other interface: both are on one segment. */
  onSiblingFrame(iface: OpenInterface, from: string): void;
}

export interface ReconcileResult {
  /** What has no sockets, and why; the caller tries again. */
  readonly failures: readonly { readonly name: string; readonly message: string }[];
  /** Stations whose interface was made anew under its old name and index. */
  readonly recreated: readonly OpenInterface[];
}

/** What a frame that leaves unasked is counted as. */
export type SentCounter = "announcements-sent" | "corrections-sent" | "probes-sent" | "liveness-sent";

/** Writes one frame at `at` and returns where it ends. */
export type WriteFrame = (mac: string, out: Uint8Array, offset: number) => number;
export interface OutgoingFrame {
  readonly interface: string;
  readonly family: 4 | 6;
  readonly write: WriteFrame;
}

export class InterfaceSockets {
  readonly malformedSenders = new MalformedSenders();
  readonly #counters: Counters;
  readonly #received = new FrameBatch(RECEIVE_SLOT_BYTES);
  readonly #replies = new FrameBatch(SEND_SLOT_BYTES);
  #interfaces: ReadonlyMap<string, OpenInterface> = new Map();
  /** The same ones, to be gone through for every frame without an iterator. */
  #interfaceList: readonly OpenInterface[] = [];
  #ownMacs: ReadonlySet<string> = new Set();
  #filterKey = "";

  readonly #isWireless: (name: string) => boolean;

  /** `isRadio`: a test has no radio. */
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
   * Opens, re-opens and closes sockets so that each wanted link that exists has its two. A link that is down keeps its sockets:
   * the kernel revives them.
   */
  reconcile(links: readonly Link[], wanted: ReadonlySet<string>): ReconcileResult {
    const usable = links.filter((link) => link.mac !== "" && link.broadcast);
    // A port of a bridge or bond is given up at once; the main thread may learn of it later.
    const used = usable.filter((link) => wanted.has(link.name) && link.master === "");
    // Those in use first, because a filter has room for a limited number.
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

  /** Reads and answers what waits on the socket. True when there may be more. */
  readAndReply(iface: OpenInterface, socket: PacketSocket, handler: FrameHandler): boolean {
    for (let batch = 0; batch < BATCHES_PER_ITERATION; batch++) {
      const count = socket.receive(this.#received);
      if (count > 0) this.#replyToBatch(iface, socket, handler, count);
      if (count < BATCH_FRAMES) return false;
    }
    return true;
  }

  /** One batch is looked up and sent under one index: nothing else runs in between. */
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

  /** Reads everything that was queued during a gap without answering any of it. */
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

  /** Frames that found a full queue since the last call. */
  takeDrops(): number {
    let drops = 0;
    for (const iface of this.#interfaces.values()) drops += iface.arp.takeDrops() + iface.nd.takeDrops();
    if (drops > 0) this.#counters.add("receive-dropped", drops);
    return drops;
  }

  /** Sends the frames in their order, in batches of one socket. Returns the interfaces on which a frame was not sent. */
  send(frames: readonly OutgoingFrame[], counter: SentCounter): ReadonlySet<string> {
    const failed = new Set<string>();
    const groups = Map.groupBy(frames, (frame) => `${frame.family} ${frame.interface}`);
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
      this.#replies.setLength(slot, frame.write(iface.macText, this.#replies.frames, offset) - offset);
    });
    return this.#send(chunk[0]?.family === 4 ? iface.arp : iface.nd, this.#replies, chunk.length, counter);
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

/** Of what the filter of neighbour discovery lets through, only queries have an extension header. */
function hasHopByHopHeader(frame: Uint8Array, offset: number): boolean {
  return frame[offset + ETHERNET_HEADER_BYTES + IPV6_NEXT_HEADER_OFFSET] === NEXT_HEADER_HOP_BY_HOP;
}

function closeInterface(iface: OpenInterface): void {
  iface.arp.close();
  iface.nd.close();
}
