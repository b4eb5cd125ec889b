/** The options and addresses that TCP and UDP sockets share, and that Node.js cannot set. */
import type { Family } from "../../lib/address/ip.ts";
import { addressBytes } from "./bytes.ts";
import { AF_INET6, checkSyscall, libc, SOL_SOCKET } from "./libc.ts";

const AF_INET = 2;
const SO_BINDTODEVICE = 25;
/** IPPROTO_IP with IP_TTL, and IPPROTO_IPV6 with IPV6_UNICAST_HOPS. */
const TTL_OPTIONS = { 4: [0, 2], 6: [41, 16] } as const;
const SOCKADDR_IN6_BYTES = 28;

export const ADDRESS_FAMILIES = { 4: AF_INET, 6: AF_INET6 } as const;
/** Reaches routers several hops away, and satisfies those that check the TTL (RFC 5082). */
export const TTL_MAX = 255;

/** Throws BerthError `os`. */
export function setOption(
  fd: number,
  name: string,
  [level, option]: readonly [number, number],
  value: Uint8Array,
): void {
  checkSyscall(`setsockopt(${name})`, libc.setsockopt(fd, level, option, value, value.length));
}

/** Makes the socket send with TTL_MAX, and binds it to the zone's interface. Throws if that does not exist. */
export function setTtlAndZone(fd: number, family: Family, zone: string | undefined): void {
  setOption(fd, "TTL", TTL_OPTIONS[family], new Uint8Array(Int32Array.of(TTL_MAX).buffer));
  if (zone !== undefined) setOption(fd, "SO_BINDTODEVICE", [SOL_SOCKET, SO_BINDTODEVICE], Buffer.from(zone));
}

/** A sockaddr_in or sockaddr_in6 with port 0. The kernel ignores the bytes that follow a sockaddr_in. */
export function encodeSockaddr(family: Family, host: string): Uint8Array {
  const sockaddr = new Uint8Array(SOCKADDR_IN6_BYTES);
  sockaddr[0] = ADDRESS_FAMILIES[family];
  sockaddr.set(addressBytes(host, family === 4 ? 4 : 16), family === 4 ? 4 : 8);
  return sockaddr;
}
