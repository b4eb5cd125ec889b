import {
  AF_NETLINK,
  checkSyscall,
  EAGAIN,
  EINTR,
  ENOBUFS,
  errno,
  libc,
  MSG_DONTWAIT,
  MSG_TRUNC,
  SO_RCVBUF,
  SOCK_CLOEXEC,
  SOCK_NONBLOCK,
  SOCK_RAW,
  SOL_SOCKET,
} from "./libc.ts";
import type { Link } from "./link.ts";
import { createLinks, type LinksInput, type LinksState, listLinks, stepLinks } from "./link-state.ts";
import { encodeDumpRequest, parseNetlink, RTM_GETADDR, RTM_GETLINK } from "./netlink.ts";

const NETLINK_ROUTE = 0;
/** RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR. */
const GROUPS = 0x1 | 0x10 | 0x100;
/** The kernel fills at most 32 KiB per datagram of a dump. */
const BUFFER_BYTES = 65_536;
const RECEIVE_BUFFER_BYTES = 1 << 20;
/** The most datagrams that one call of `drain` reads. The rest wait for the next call. */
const DATAGRAMS_MAX = 256;

/** A non-blocking rtnetlink socket that tracks this node's links and addresses. Call `drain` when `fd` is readable. */
export class Rtnetlink {
  readonly fd: number;
  readonly #buffer = new Uint8Array(new ArrayBuffer(BUFFER_BYTES));
  #state: LinksState = createLinks();
  #lastReported = "";
  #reportedFailovers = this.#state.failovers;

  /** Needs no capability. Throws a BerthError with the code "os" if a system call fails. */
  constructor() {
    const type = SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC;
    this.fd = checkSyscall("socket(AF_NETLINK)", libc.socket(AF_NETLINK, type, NETLINK_ROUTE));
    const size = new Uint8Array(new Int32Array([RECEIVE_BUFFER_BYTES]).buffer);
    libc.setsockopt(this.fd, SOL_SOCKET, SO_RCVBUF, size, size.length);
    const address = new Uint8Array(12);
    const view = new DataView(address.buffer);
    view.setUint16(0, AF_NETLINK, true);
    view.setUint32(8, GROUPS, true);
    checkSyscall("bind(AF_NETLINK)", libc.bind(this.fd, address, address.length));
    this.#step({ type: "resync" });
  }

  /**
   * Reads the queued messages. Returns the links if they are known and have changed, or may have been recreated, since
   * the last call.
   */
  drain(): readonly Link[] | undefined {
    for (let count = 0; count < DATAGRAMS_MAX; count++) {
      const length = libc.recv(this.fd, this.#buffer, BUFFER_BYTES, MSG_DONTWAIT | MSG_TRUNC);
      if (length < 0) {
        const number = errno();
        if (number === EAGAIN) break;
        // Events were lost, so only a new dump can give the current state.
        if (number === ENOBUFS) this.#step({ type: "resync" });
        else if (number !== EINTR) checkSyscall("recv(AF_NETLINK)", length);
        continue;
      }
      this.#handleDatagram(length);
    }
    const links = listLinks(this.#state);
    if (links === undefined) return undefined;
    // A link can be deleted and recreated with identical properties, which breaks the sockets bound to it. So the
    // fingerprint also counts link removals. It counts dumps too, because a dump follows lost events, which may have
    // included a removal. For the other two counters, see `rejoins` and `takeFailovers`.
    const { dump, removals, rejoins, failovers } = this.#state;
    const fingerprint = JSON.stringify([dump, removals, [...rejoins], [...failovers], links]);
    if (fingerprint === this.#lastReported) return undefined;
    this.#lastReported = fingerprint;
    return links;
  }

  /**
   * By link index, how often the link regained carrier or moved to another switch port. Each time, it must rejoin its
   * multicast groups.
   */
  get rejoins(): ReadonlyMap<number, number> {
    return this.#state.rejoins;
  }

  /**
   * The indexes of the links that switched to another port or bond member since the last call, while keeping carrier.
   */
  takeFailovers(): readonly number[] {
    const before = this.#reportedFailovers;
    this.#reportedFailovers = this.#state.failovers;
    return [...this.#reportedFailovers].flatMap(([index, count]) => (count === before.get(index) ? [] : [index]));
  }

  #handleDatagram(length: number): void {
    const parsed = length > BUFFER_BYTES ? undefined : parseNetlink(this.#buffer.subarray(0, length));
    // The unreadable datagram may have reported a change, so request a full dump.
    if (parsed === undefined || !parsed.ok) this.#step({ type: "resync" });
    else for (const message of parsed.value) this.#step(message);
  }

  #step(input: LinksInput): void {
    const { state, effects } = stepLinks(this.#state, input);
    this.#state = state;
    for (const effect of effects) {
      const request = encodeDumpRequest(effect.type === "dump-links" ? RTM_GETLINK : RTM_GETADDR, effect.sequence);
      checkSyscall("send(AF_NETLINK)", libc.send(this.fd, request, request.length, MSG_DONTWAIT));
    }
  }

  close(): void {
    libc.close(this.fd);
  }
}
