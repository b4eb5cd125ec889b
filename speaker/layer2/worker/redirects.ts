/**
 * Corrects the ICMPv6 redirects that this node's kernel sends for Service addresses that this node announces.
 *
 * After an address has moved to this node, clients' existing connections arrive here too. This node's kernel does not
 * know those connections, and the address is not configured on any interface. So the kernel forwards the packets and
 * sends the client a redirect saying that the address is on-link (RFC 4861 section 8.2). The redirect carries the MAC
 * from the kernel's neighbour cache, which is still the previous node's. The client uses that MAC until this node's
 * next unsolicited advertisement. In tests that pulled a node's cable, this extended the outage from a third of a
 * second to a second in 7 of 155 runs. So this node captures its own redirects for a while after it announces an
 * address, and sends the client an advertisement with the right MAC.
 *
 * Capturing is limited in time because only an ETH_P_ALL socket sees outgoing frames, and the kernel must copy each
 * frame's header for it. Linux has no setting to disable IPv6 redirects, and a netfilter rule or deleting the neighbour
 * entry would need NET_ADMIN. IPv4 redirects carry no MAC.
 */

import { FrameBatch } from "../../sockets/frame-batch.ts";
import { PacketSocket } from "../../sockets/packet-socket.ts";
import type { Poller } from "../../sockets/poller.ts";
import type { OutgoingFrame } from "../outgoing/outgoing-frames.ts";
import { redirectFilter } from "../packet/bpf.ts";
import { readRedirect } from "../packet/redirect.ts";
import type { TableEntry } from "../responder/address-index.ts";
import { type AddressIndex, findV6 } from "../responder/address-index.ts";
import type { Counters } from "../responder/counters.ts";
import type { InterfaceSockets } from "../sockets/interface-sockets.ts";

/**
 * A client retransmits for about this long after losing its connection. By then the kernel has failed to confirm its
 * outdated neighbour entry and dropped it, so it has no MAC to put in a redirect.
 */
const CAPTURE_MS = 120_000;
/** The space for each frame in the receive buffer. Longer frames are truncated. */
const SLOT_BYTES = 256;
const ETHER_TYPE_ALL = 3;

interface Capture {
  readonly index: number;
  readonly socket: PacketSocket;
  untilMs: number;
}

export class RedirectCorrector {
  readonly #sockets: InterfaceSockets;
  readonly #counters: Counters;
  readonly #received = new FrameBatch(SLOT_BYTES);
  /** Keyed by interface name. Bounded by the interfaces in use. */
  readonly #captures = new Map<string, Capture>();

  constructor(sockets: InterfaceSockets, counters: Counters) {
    this.#sockets = sockets;
    this.#counters = counters;
  }

  get fds(): readonly number[] {
    return [...this.#captures.values()].map(({ socket }) => socket.fd);
  }

  /**
   * Starts or extends the capture on the interfaces of these newly announced addresses. Returns true if the set of
   * sockets changed.
   */
  startCapturing(entries: readonly TableEntry[], now: number): boolean {
    let changed = false;
    const names = new Set(entries.flatMap((entry) => (entry.address.includes(":") ? [entry.interface] : [])));
    for (const name of names) {
      const index = this.#sockets.getInterface(name)?.index;
      const old = this.#captures.get(name);
      if (index === undefined) continue;
      if (old?.index === index) {
        old.untilMs = now + CAPTURE_MS;
        continue;
      }
      old?.socket.close();
      this.#captures.delete(name);
      changed = true;
      const socket = this.#open(index);
      if (socket !== undefined) this.#captures.set(name, { index, socket, untilMs: now + CAPTURE_MS });
    }
    return changed;
  }

  /** Failure is tolerable: the next announcement corrects the clients a second later. */
  #open(index: number): PacketSocket | undefined {
    try {
      return new PacketSocket(ETHER_TYPE_ALL, index, redirectFilter(index));
    } catch {
      this.#counters.add("redirects-unseen");
      return undefined;
    }
  }

  /**
   * Sends an advertisement to every client that the kernel has redirected. `announced` is undefined while the worker is
   * fenced. The sockets are drained even then, or every poll would return at once and the caller's loop would spin.
   */
  correctRedirects(announced: AddressIndex | undefined, poller: Poller): void {
    if (this.#captures.size === 0) return;
    const frames: OutgoingFrame[] = [];
    for (const [name, { socket }] of this.#captures) {
      if (!poller.isReady(socket.fd)) continue;
      const count = socket.receive(this.#received);
      for (let slot = 0; announced !== undefined && slot < count; slot++) {
        const frame = this.#buildCorrection(announced, name, slot);
        if (frame !== undefined) frames.push(frame);
      }
    }
    if (frames.length > 0) this.#sockets.send(frames, "corrections-sent");
  }

  #buildCorrection(announced: AddressIndex, name: string, slot: number): OutgoingFrame | undefined {
    const { frames, slotBytes } = this.#received;
    const offset = slot * slotBytes;
    const redirect = readRedirect(frames, offset, offset + Math.min(slotBytes, this.#received.receivedLength(slot)));
    if (redirect === undefined) return undefined;
    const { targetOffset, mac, address } = redirect;
    const indexed = findV6(announced, frames, targetOffset);
    if (indexed?.interfaces.includes(name) !== true) return undefined;
    return { type: "correction", interface: name, address: indexed.address, client: { mac, address } };
  }

  /** Closes the captures that have expired or whose interface is gone. Returns true if any was closed. */
  closeExpired(now: number): boolean {
    let changed = false;
    for (const [name, { socket, untilMs, index }] of this.#captures) {
      if (now < untilMs && this.#sockets.getInterface(name)?.index === index) continue;
      socket.close();
      this.#captures.delete(name);
      changed = true;
    }
    return changed;
  }

  close(): void {
    for (const { socket } of this.#captures.values()) socket.close();
    this.#captures.clear();
  }
}
