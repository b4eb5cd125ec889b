/** Finds the IPv6 routers on a link by router solicitation (RFC 4861), through the raw-socket package. Needs NET_RAW. */
import { AddressFamily, createSocket, Protocol, SocketLevel, SocketOption } from "raw-socket";
import { macBytes } from "./bytes.ts";

const IPPROTO_IPV6 = 41;
const IPV6_UNICAST_HOPS = 16;
const IPV6_MULTICAST_HOPS = 18;
const ICMP6_FILTER = 1;
const ALL_ROUTERS = "ff02::2";
const SOLICITATION = 133;
const ADVERTISEMENT = 134;
const ADVERTISEMENT_MIN_BYTES = 16;
const SOURCE_LINK_LAYER_ADDRESS = 1;
const NO_MAC = "00:00:00:00:00:00";

export interface Solicitation {
  /**
   * Sends one router, and no other host, an advertisement in which every field is 0. With a router lifetime of 0 and no
   * prefixes, it creates no route and no address.
   */
  advertiseTo(address: string): void;
  close(): void;
}

/**
 * Sends one solicitation, and reports the source of each router advertisement on the interface until it is closed.
 * Throws if the socket cannot be opened. A failure to send looks like a link without routers.
 */
export function solicitRouters(interfaceName: string, mac: string, onRouter: (address: string) => void): Solicitation {
  const socket = createSocket({ addressFamily: AddressFamily.IPv6, protocol: Protocol.ICMPv6 });
  socket.on("error", () => {});
  const setOption = (level: number, option: number, value: Buffer) =>
    socket.setOption(level, option, value, value.length);
  // A set bit blocks that ICMPv6 type.
  const filter = Buffer.alloc(32, 0xff);
  filter[ADVERTISEMENT >> 3] = 0xff ^ (1 << (ADVERTISEMENT & 7));
  try {
    setOption(SocketLevel.SOL_SOCKET, SocketOption.SO_BINDTODEVICE, Buffer.from(`${interfaceName}\0`));
    setOption(Protocol.ICMPv6, ICMP6_FILTER, filter);
    for (const option of [IPV6_UNICAST_HOPS, IPV6_MULTICAST_HOPS])
      setOption(IPPROTO_IPV6, option, Buffer.from(Int32Array.of(255).buffer));
  } catch (thrown) {
    socket.close();
    throw thrown;
  }
  const options = mac === NO_MAC ? [] : [SOURCE_LINK_LAYER_ADDRESS, 1, ...macBytes(mac)];
  // The kernel fills in the checksum.
  const send = (address: string, type: number, length: number) => {
    const bytes = Buffer.from([type, ...new Uint8Array(length - 1), ...options]);
    socket.send(bytes, 0, bytes.length, address, () => {});
  };
  socket.on("message", (bytes: Buffer, source: string) => {
    // No router forwards a packet with a link-local source, so this also shows that the sender is on the link.
    if (bytes[0] === ADVERTISEMENT && bytes.length >= ADVERTISEMENT_MIN_BYTES && source.startsWith("fe80:"))
      onRouter(source);
  });
  send(ALL_ROUTERS, SOLICITATION, 8);
  return {
    advertiseTo: (address) => send(address, ADVERTISEMENT, ADVERTISEMENT_MIN_BYTES),
    close: () => void socket.close(),
  };
}
