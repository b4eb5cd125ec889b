/** UDP sockets with options that node:dgram lacks. */
import { createSocket, type Socket } from "node:dgram";
import { write16 } from "./bytes.ts";
import { ADDRESS_FAMILIES, encodeSockaddr, setOption, setTtlAndZone, singleHopFilter } from "./ip-socket.ts";
import { checkSyscall, errno, libc, SO_ATTACH_FILTER, SOCK_CLOEXEC, SOCK_DGRAM, SOL_SOCKET } from "./libc.ts";

export type UdpSocket = Socket;

const EADDRINUSE = 98;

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
    if (isSingleHop) setOption(fd, "SO_ATTACH_FILTER", [SOL_SOCKET, SO_ATTACH_FILTER], singleHopFilter(family));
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

/**
 * Returns a descriptor that is connected to a port of the interface's own IPv4 address, which Linux substitutes for
 * 0.0.0.0. Its datagrams pass through lo, but the receiver sees them arrive on the interface. Throws BerthError `os`.
 */
export function connectToOwnAddress(interfaceName: string, port: number): number {
  const fd = checkSyscall("socket", libc.socket(ADDRESS_FAMILIES[4], SOCK_DGRAM | SOCK_CLOEXEC, 0));
  try {
    setTtlAndZone(fd, 4, interfaceName);
    const sockaddr = encodeSockaddr(4, "0.0.0.0");
    write16(sockaddr, 2, port);
    checkSyscall("connect", libc.connect(fd, sockaddr, sockaddr.length));
    return fd;
  } catch (thrown) {
    libc.close(fd);
    throw thrown;
  }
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
