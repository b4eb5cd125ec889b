/**
 * Sets right what the node's own kernel says of the addresses that it holds. The kernel forwards a packet that belongs to no connection
 * it knows, and tells the client that the address is on the link (RFC 4861 section 8.2), with the MAC that its own neighbour table
 * has: the former holder's. The client turns there until the next announcement. When a holder's cable was pulled, that left it without an answer
 * for a second instead of a third of one, in 7 of 155 runs. So the redirects that leave an interface are read, for a while after an announcement,
 * and the client is told again.
 *
 * Only a socket of all protocols is shown what leaves, and it costs the kernel a copy of each such frame's head; hence the limit in time.
 * Linux cannot be told to send none for IPv6, and a netfilter rule or a deleted neighbour entry would take NET_ADMIN. Redirects of IPv4 carry no MAC.
 */
import { redirectFilter } from "../packet/bpf.ts";
import { readRedirect } from "../packet/redirect.ts";
import { FrameBatch } from "../sockets/batch.ts";
import { PacketSocket } from "../sockets/packet-socket.ts";
import type { Poller } from "../sockets/poller.ts";
import { type AddressIndex, findV6 } from "./address-index.ts";
import type { Counters } from "./counters.ts";
import type { TableEntry } from "./messages.ts";
import { writeAdvertisementTo } from "./unasked.ts";
import type { InterfaceSockets, OutgoingFrame } from "./wire.ts";

/** A client's last segments are sent again for about so long after its connection was lost; then the kernel has asked in vain, and knows no MAC. */
const CAPTURE_MS = 120_000;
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
  /** By interface. BOUNDED by the interfaces of the wire. */
  readonly #captures = new Map<string, Capture>();

  constructor(sockets: InterfaceSockets, counters: Counters) {
    this.#sockets = sockets;
    this.#counters = counters;
  }

  get fds(): readonly number[] {
    return [...this.#captures.values()].map(({ socket }) => socket.fd);
  }

  /** These are announced from now on; true when there are other sockets than before. */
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

  /** Without it the next announcement sets the clients right, a second later. */
  #open(index: number): PacketSocket | undefined {
    try {
      return new PacketSocket(ETHER_TYPE_ALL, index, redirectFilter(index));
    } catch {
      this.#counters.add("redirects-unseen");
      return undefined;
    }
  }

  /**
   * Tells every client again whom the kernel has sent elsewhere. Without an index, while nothing may be said, what was sent is read all the
   * same: a socket that is left full ends each poll at once, and the loop would turn without a rest.
   */
  correctRedirects(index: AddressIndex | undefined, poller: Poller): void {
    if (this.#captures.size === 0) return;
    const frames: OutgoingFrame[] = [];
    for (const [name, { socket }] of this.#captures) {
      if (!poller.isReady(socket.fd)) continue;
      const count = socket.receive(this.#received);
      for (let slot = 0; index !== undefined && slot < count; slot++) {
        const frame = this.#buildCorrection(index, name, slot);
        if (frame !== undefined) frames.push(frame);
      }
    }
    if (frames.length > 0) this.#sockets.send(frames, "corrections-sent");
  }

  #buildCorrection(index: AddressIndex, name: string, slot: number): OutgoingFrame | undefined {
    const { frames, slotBytes } = this.#received;
    const offset = slot * slotBytes;
    const redirect = readRedirect(frames, offset, offset + Math.min(slotBytes, this.#received.receivedLength(slot)));
    if (redirect === undefined) return undefined;
    const { targetOffset, mac, address } = redirect;
    const indexed = findV6(index, frames, targetOffset);
    if (indexed?.interfaces.includes(name) !== true) return undefined;
    const write: OutgoingFrame["write"] = (ownMac, out, outOffset) =>
      writeAdvertisementTo({ mac, address }, indexed.address, ownMac, out, outOffset);
    return { interface: name, family: 6, write };
  }

  /** Closes what is over; true when a socket was. */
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
