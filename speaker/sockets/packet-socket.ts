/** An AF_PACKET socket for one interface and one protocol (packet(7)). It needs only the NET_RAW capability. */

import { INSTRUCTION_BYTES } from "./bpf.ts";
import { write16 } from "./bytes.ts";
import type { FrameBatch } from "./frame-batch.ts";
import { BATCH_FRAMES } from "./frame-batch.ts";
import {
  AF_PACKET,
  checkSyscall,
  libc,
  MSG_DONTWAIT,
  PACKET_ADD_MEMBERSHIP,
  PACKET_MR_PROMISC,
  PACKET_STATISTICS,
  pointerTo,
  SO_ATTACH_FILTER,
  SO_RCVBUF,
  SOCK_CLOEXEC,
  SOCK_NONBLOCK,
  SOCK_RAW,
  SOL_PACKET,
  SOL_SOCKET,
} from "./libc.ts";

const SOCKADDR_LL_BYTES = 20;
/**
 * The kernel caps this size at net.core.rmem_max and then doubles it. With the default cap, the buffer holds about 550
 * frames, twice as many as a socket's default buffer. It must stay small. After a stall, this process reads the queued
 * frames to see whether another node has announced its addresses. It reads only a limited number of them, and the queue
 * must not be longer than that.
 */
const RECEIVE_BUFFER_BYTES = 256 * 1024;

function openUnbound(): number {
  return checkSyscall("socket(AF_PACKET)", libc.socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

/** Throws a BerthError with code "os" when this process may not open packet sockets. */
export function tryPacketSocket(): void {
  libc.close(openUnbound());
}

export class PacketSocket {
  readonly fd: number;

  /**
   * Opens the socket with protocol 0, so that it receives nothing, attaches the filter, and only then binds it. No
   * unfiltered frame is ever queued. Throws a BerthError with code "os" if the process lacks NET_RAW or the interface
   * is gone.
   */
  constructor(etherType: number, interfaceIndex: number, filter: Uint8Array) {
    this.fd = openUnbound();
    try {
      const bufferSize = new Uint8Array(4);
      new DataView(bufferSize.buffer).setInt32(0, RECEIVE_BUFFER_BYTES, true);
      checkSyscall("SO_RCVBUF", libc.setsockopt(this.fd, SOL_SOCKET, SO_RCVBUF, bufferSize, bufferSize.length));
      this.setFilter(filter);
      const address = new Uint8Array(SOCKADDR_LL_BYTES);
      const view = new DataView(address.buffer);
      view.setUint16(0, AF_PACKET, true);
      write16(address, 2, etherType);
      view.setInt32(4, interfaceIndex, true);
      checkSyscall("bind(AF_PACKET)", libc.bind(this.fd, address, address.length));
    } catch (thrown) {
      this.close();
      throw thrown;
    }
  }

  /**
   * Puts the interface in promiscuous mode (PACKET_MR_PROMISC) for as long as the socket is open. The filter drops
   * frames for other hosts. Some wireless chips, such as the Raspberry Pi's, handle ARP and NDP in firmware. They pass
   * requests to the kernel only in this mode (brcmfmac, _brcmf_set_multicast_list). Without it, Berth could not reply
   * to any request. Clients would learn an address only from its gratuitous ARP, and lose it when that cache entry
   * expires.
   */
  enablePromiscuous(interfaceIndex: number): void {
    // struct packet_mreq { int ifindex; u16 type; u16 alen; u8 address[8]; };
    const request = new Uint8Array(16);
    const view = new DataView(request.buffer);
    view.setInt32(0, interfaceIndex, true);
    view.setUint16(4, PACKET_MR_PROMISC, true);
    checkSyscall(
      "PACKET_ADD_MEMBERSHIP",
      libc.setsockopt(this.fd, SOL_PACKET, PACKET_ADD_MEMBERSHIP, request, request.length),
    );
  }

  /**
   * Whether the socket is still bound to the interface. When an interface is removed and recreated, its old sockets
   * receive nothing.
   */
  isBoundTo(interfaceIndex: number): boolean {
    const address = new Uint8Array(SOCKADDR_LL_BYTES);
    const length = new Uint8Array([SOCKADDR_LL_BYTES, 0, 0, 0]);
    if (libc.getsockname(this.fd, address, length) < 0) return false;
    return new DataView(address.buffer).getInt32(4, true) === interfaceIndex;
  }

  /** Replaces the filter atomically. */
  setFilter(program: Uint8Array): void {
    // struct sock_fprog { u16 len; struct sock_filter *filter; }; `program` is referenced until the call is over.
    const fprog = new Uint8Array(16);
    const view = new DataView(fprog.buffer);
    view.setUint16(0, program.length / INSTRUCTION_BYTES, true);
    view.setBigUint64(8, pointerTo(program), true);
    checkSyscall("SO_ATTACH_FILTER", libc.setsockopt(this.fd, SOL_SOCKET, SO_ATTACH_FILTER, fprog, fprog.length));
  }

  /**
   * Receives into the batch and returns the number of frames. Returns 0 if none are queued, or if the interface
   * reported an error because it is down.
   */
  receive(batch: FrameBatch): number {
    return Math.max(0, libc.recvmmsg(this.fd, batch.headers, BATCH_FRAMES, MSG_DONTWAIT, null));
  }

  /**
   * Sends the first `count` frames of the batch and returns how many the kernel accepted. The rest (if the interface is
   * down or its queue is full) are discarded, because a late reply is worse than none.
   */
  send(batch: FrameBatch, count: number): number {
    return Math.max(0, libc.sendmmsg(this.fd, batch.headers, count, MSG_DONTWAIT));
  }

  /**
   * The number of frames dropped because the receive buffer was full, since the last call. Reading PACKET_STATISTICS
   * resets it.
   */
  takeDrops(): number {
    const statistics = new Uint8Array(8);
    const length = new Uint8Array([8, 0, 0, 0]);
    if (libc.getsockopt(this.fd, SOL_PACKET, PACKET_STATISTICS, statistics, length) < 0) return 0;
    return new DataView(statistics.buffer).getUint32(4, true);
  }

  close(): void {
    libc.close(this.fd);
  }
}
