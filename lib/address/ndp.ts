import type { Ip } from "./ip.ts";

/** ff02::1:ff00:0/104 (RFC 4291 section 2.7.1). */
const SOLICITED_NODE_PREFIX = 0xff02_0000_0000_0000_0000_0001_ff00_0000n;

/** The multicast group to which solicitations for this IPv6 address are sent (RFC 4291 section 2.7.1). */
export function solicitedNodeGroup(ip: Ip): Ip {
  if (ip.family !== 6) throw new RangeError("a solicited-node group requires an IPv6 address");
  return { family: 6, value: SOLICITED_NODE_PREFIX | (ip.value & 0xff_ffffn) };
}

/**
 * Returns the MAC address of a multicast group: 33:33 followed by the low 32 bits for IPv6 (RFC 2464 section 7), or
 * 01:00:5e followed by the low 23 bits for IPv4 (RFC 1112 section 6.4).
 */
export function multicastMac(ip: Ip): Uint8Array {
  const low = Number(ip.value & 0xffff_ffffn);
  const bytes = [(low >>> 24) & 0xff, (low >>> 16) & 0xff, (low >>> 8) & 0xff, low & 0xff];
  if (ip.family === 6) return Uint8Array.from([0x33, 0x33, ...bytes]);
  return Uint8Array.from([0x01, 0x00, 0x5e, (bytes[1] ?? 0) & 0x7f, bytes[2] ?? 0, bytes[3] ?? 0]);
}
