/**
 * Solicits and receives the router advertisements on a link (RFC 4861), through the raw-socket package. Needs NET_RAW.
 * It works whatever the sysctls `accept_ra` and `forwarding` are.
 */
import { AddressFamily, createSocket, Protocol, type RawSocket, SocketLevel, SocketOption } from "raw-socket";
import { macBytes } from "./bytes.ts";
import { singleHopFilter } from "./ip-socket.ts";
import { SO_ATTACH_FILTER } from "./libc.ts";
import {
  ADVERTISEMENT_HEADER_BYTES,
  parseRouterAdvertisement,
  ROUTER_ADVERTISEMENT,
  type RouterAdvertisement,
} from "./router-advertisement.ts";

const IPPROTO_IPV6 = 41;
const IPV6_UNICAST_HOPS = 16;
const IPV6_MULTICAST_HOPS = 18;
const ICMP6_FILTER = 1;
const ALL_ROUTERS = "ff02::2";
const SOLICITATION = 133;
const SOURCE_LINK_LAYER_ADDRESS = 1;
const NO_MAC = "00:00:00:00:00:00";
/** Bounds the cost of a flood, but leaves room for a multicast reply to each node of the largest layer 2 group. */
const READS_PER_SECOND_MAX = 256;
/** More than a receive buffer of the default size holds. */
const DISCARDS_MAX = 1_024;

export interface RouterListener {
  onAdvertisement(advertisement: RouterAdvertisement): void;
  /** Called at most once a second while packets arrive faster than they are read, so that some may be lost. */
  onOverload?(): void;
}

export interface RouterSocket {
  /** A failure to send looks like a link without routers. */
  solicit(): void;
  /**
   * Sends one router, and no other host, an advertisement in which every field is 0. With a router lifetime of 0 and no
   * prefixes, it creates no route and no address.
   */
  advertiseTo(address: string): void;
  close(): void;
}

/** Reports each valid advertisement on the interface until it is closed. Throws if the socket cannot be opened. */
export function openRouterSocket(interfaceName: string, mac: string, listener: RouterListener): RouterSocket {
  const socket = createSocket({ addressFamily: AddressFamily.IPv6, protocol: Protocol.ICMPv6 });
  socket.on("error", () => {});
  try {
    configure(socket, interfaceName);
  } catch (thrown) {
    socket.close();
    throw thrown;
  }
  discardQueued(socket);
  const options = mac === NO_MAC ? [] : [SOURCE_LINK_LAYER_ADDRESS, 1, ...macBytes(mac)];
  // The kernel fills in the checksum.
  const send = (address: string, type: number, length: number) => {
    const bytes = Buffer.from([type, ...new Uint8Array(length - 1), ...options]);
    socket.send(bytes, 0, bytes.length, address, () => {});
  };
  let reads = 0;
  let timer: NodeJS.Timeout | undefined;
  const endSecond = (): void => {
    if (reads >= READS_PER_SECOND_MAX) socket.resumeRecv();
    reads = 0;
  };
  socket.on("message", (bytes: Buffer, source: string) => {
    if (reads++ === 0) timer = setTimeout(endSecond, 1_000);
    if (reads === READS_PER_SECOND_MAX) {
      socket.pauseRecv();
      listener.onOverload?.();
    }
    const advertisement = parseRouterAdvertisement(bytes, source);
    if (advertisement.ok) listener.onAdvertisement(advertisement.value);
    // Node.js runs no pending promise jobs after this package's callbacks, so they would wait for an unrelated event.
    setImmediate(() => {});
  });
  return {
    solicit: () => send(ALL_ROUTERS, SOLICITATION, 8),
    advertiseTo: (address) => send(address, ROUTER_ADVERTISEMENT, ADVERTISEMENT_HEADER_BYTES),
    close: () => {
      clearTimeout(timer);
      socket.close();
    },
  };
}

function configure(socket: RawSocket, interfaceName: string): void {
  const setOption = (level: number, option: number, { buffer, byteOffset, byteLength }: ArrayBufferView) =>
    socket.setOption(level, option, Buffer.from(buffer, byteOffset, byteLength), byteLength);
  setOption(SocketLevel.SOL_SOCKET, SocketOption.SO_BINDTODEVICE, Buffer.from(`${interfaceName}\0`));
  // A set bit blocks that ICMPv6 type.
  const types = Buffer.alloc(32, 0xff);
  types[ROUTER_ADVERTISEMENT >> 3] = 0xff ^ (1 << (ROUTER_ADVERTISEMENT & 7));
  setOption(Protocol.ICMPv6, ICMP6_FILTER, types);
  // The package does not report a packet's hop limit, so the kernel has to check it.
  setOption(SocketLevel.SOL_SOCKET, SO_ATTACH_FILTER, singleHopFilter(6));
  for (const option of [IPV6_UNICAST_HOPS, IPV6_MULTICAST_HOPS]) setOption(IPPROTO_IPV6, option, Int32Array.of(255));
}

/** Until it was configured, the socket received from every interface, including those of pods. */
function discardQueued(socket: RawSocket): void {
  const buffer = Buffer.alloc(1);
  try {
    for (let count = 0; count < DISCARDS_MAX; count++) socket.wrap.recv(buffer, () => {});
  } catch {
    // The queue is empty.
  }
}
