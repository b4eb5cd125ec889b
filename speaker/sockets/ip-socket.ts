/** The options and addresses that TCP, UDP and raw sockets share, and that Node.js cannot set. */
import type { Family } from "../../lib/address/ip.ts";
import { addressBytes } from "./bytes.ts";
import { AF_INET6, checkSyscall, libc, pointerTo, SOL_SOCKET } from "./libc.ts";

const AF_INET = 2;
const SO_BINDTODEVICE = 25;
/** IPPROTO_IP with IP_TTL, and IPPROTO_IPV6 with IPV6_UNICAST_HOPS. */
const TTL_OPTIONS = { 4: [0, 2], 6: [41, 16] } as const;
const SOCKADDR_IN6_BYTES = 28;
const SOCK_FPROG_BYTES = 16;
/** SKF_NET_OFF: a socket filter reads the IP header at this offset. */
const IP_HEADER = -0x10_0000;
/** Where the IP header has the TTL or hop limit. */
const TTL_OFFSETS = { 4: 8, 6: 7 } as const;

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

/** A value for SO_ATTACH_FILTER that drops packets with a TTL below 255. IP_MINTTL would work only for TCP. */
export function singleHopFilter(family: Family): Uint8Array {
  // One buffer holds the struct sock_fprog and the instructions that it points to, which keeps them alive in the call.
  // An instruction is { u16 code; u8 jt; u8 jf; u32 k; }.
  const instructions = [
    [0x30, IP_HEADER + TTL_OFFSETS[family]], // Load the TTL.
    [0x15 | (1 << 24), TTL_MAX], // Skip one instruction unless it is 255.
    [0x06, 0xffff], // Accept.
    [0x06, 0], // Drop.
  ];
  const { buffer } = Int32Array.of(instructions.length, 0, 0, 0, ...instructions.flat());
  const fprog = new Uint8Array(buffer, 0, SOCK_FPROG_BYTES);
  new DataView(buffer).setBigUint64(8, pointerTo(fprog) + BigInt(SOCK_FPROG_BYTES), true);
  return fprog;
}

/** A sockaddr_in or sockaddr_in6 with port 0. The kernel ignores the bytes that follow a sockaddr_in. */
export function encodeSockaddr(family: Family, host: string): Uint8Array {
  const sockaddr = new Uint8Array(SOCKADDR_IN6_BYTES);
  sockaddr[0] = ADDRESS_FAMILIES[family];
  sockaddr.set(addressBytes(host, family === 4 ? 4 : 16), family === 4 ? 4 : 8);
  return sockaddr;
}
