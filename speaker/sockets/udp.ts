/** UDP sockets with options that node:dgram lacks. */
import { createSocket, type Socket } from "node:dgram";
import { write16 } from "./bytes.ts";
import { ADDRESS_FAMILIES, encodeSockaddr, setOption, setTtlAndZone, TTL_MAX } from "./ip-socket.ts";
import {
  checkSyscall,
  errno,
  libc,
  pointerTo,
  SO_ATTACH_FILTER,
  SOCK_CLOEXEC,
  SOCK_DGRAM,
  SOL_SOCKET,
} from "./libc.ts";

export type UdpSocket = Socket;

const EADDRINUSE = 98;
const SOCK_FPROG_BYTES = 16;
/** SKF_NET_OFF: a socket filter reads the IP header at this offset. */
const IP_HEADER = -0x10_0000;
/** Where the IP header has the TTL or hop limit. */
const TTL_OFFSETS = { 4: 8, 6: 7 } as const;

interface UdpOptions {
  /** A link-local address needs a zone, as in "fe80::1%eth0". */
  readonly address: string;
  /** The socket takes the first free port of this range. It never shares a port with another socket. */
  readonly ports: readonly [first: number, last: number];
  /** Drops datagrams that have passed a router, that is, whose TTL is below 255 (RFC 5082). */
  readonly isSingleHop: boolean;
}

/** Opens a socket that sends with TTL 255. Throws BerthError `os`, for example if no port is free. */
export function openUdpSocket({ address, ports: [first, last], isSingleHop }: UdpOptions): UdpSocket {
  const [host = "", zone] = address.split("%");
  const family = host.includes(":") ? 6 : 4;
  const fd = checkSyscall("socket", libc.socket(ADDRESS_FAMILIES[family], SOCK_DGRAM | SOCK_CLOEXEC, 0));
  try {
    // Node.js's `setTTL` would set IP_TTL in both families here.
    setTtlAndZone(fd, family, zone);
    if (isSingleHop) attachTtlFilter(fd, TTL_OFFSETS[family]);
    const sockaddr = encodeSockaddr(family, host);
    for (let port = first; ; port++) {
      write16(sockaddr, 2, port);
      const result = libc.bind(fd, sockaddr, sockaddr.length);
      if (result < 0 && errno() === EADDRINUSE && port < last) continue;
      checkSyscall("bind", result);
      break;
    }
  } catch (thrown) {
    libc.close(fd);
    throw thrown;
  }
  return createSocket(`udp${family}`).bind({ fd });
}

/** A filter is needed because IP_MINTTL has no effect on UDP. */
function attachTtlFilter(fd: number, ttlOffset: number): void {
  // One buffer holds the struct sock_fprog and the instructions that it points to, which keeps them alive in the call.
  // An instruction is { u16 code; u8 jt; u8 jf; u32 k; }.
  const instructions = [
    [0x30, IP_HEADER + ttlOffset], // Load the TTL.
    [0x15 | (1 << 24), TTL_MAX], // Skip one instruction unless it is 255.
    [0x06, 0xffff], // Accept.
    [0x06, 0], // Drop.
  ];
  const { buffer } = Int32Array.of(instructions.length, 0, 0, 0, ...instructions.flat());
  const fprog = new Uint8Array(buffer, 0, SOCK_FPROG_BYTES);
  new DataView(buffer).setBigUint64(8, pointerTo(fprog) + BigInt(SOCK_FPROG_BYTES), true);
  setOption(fd, "SO_ATTACH_FILTER", [SOL_SOCKET, SO_ATTACH_FILTER], fprog);
}

/** The source address that the kernel would choose for a destination, or undefined without a route. Sends nothing. */
export function kernelSourceAddress(destination: string, port: number): string | undefined {
  const socket = createSocket(destination.includes(":") ? "udp6" : "udp4");
  try {
    socket.connectSync(port, destination);
    return socket.address().address;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}
