/** Plans which solicited-node multicast groups to join and leave, and on which socket. */
import type { GroupBits } from "../packet/mld.ts";

/** The kernel scans a socket's list of memberships on every join, which takes 10 µs with 200 and 60 µs with 10,000. */
export const GROUPS_PER_SOCKET = 200;
export const MEMBERSHIP_BYTES = 16;
const PACKET_MR_MULTICAST = 0;

interface GroupChange {
  /** The interface and group, as encoded by `groupKey`. */
  readonly key: number;
  /** Which of the caller's sockets has the membership, numbered from 0. Not a file descriptor. */
  readonly socket: number;
}

interface GroupPlan {
  readonly leave: readonly GroupChange[];
  readonly join: readonly GroupChange[];
  /** More changes remain because the limit was reached. */
  readonly hasMore: boolean;
}

/**
 * Encodes a group on an interface as one number: the interface index and the 24 bits in which solicited-node groups
 * differ (RFC 4291 section 2.7.1). Several addresses may share a group.
 */
export function groupKey(interfaceIndex: number, address: Uint8Array): number {
  const low = ((address[13] as number) << 16) | ((address[14] as number) << 8) | (address[15] as number);
  return makeGroupKey(interfaceIndex, low);
}

function makeGroupKey(interfaceIndex: number, bits: GroupBits): number {
  return interfaceIndex * 0x100_0000 + bits;
}

export function interfaceIndexOfKey(key: number): number {
  return Math.floor(key / 0x100_0000);
}

export function groupBitsOfKey(key: number): GroupBits {
  return key % 0x100_0000;
}

/**
 * Writes the group's struct packet_mreq (packet(7)): interface index, type, MAC length and the MAC 33:33:ff:XX:XX:XX.
 */
export function writeMembership(key: number, out: Uint8Array): void {
  const view = new DataView(out.buffer, out.byteOffset);
  view.setInt32(0, interfaceIndexOfKey(key), true);
  view.setUint16(4, PACKET_MR_MULTICAST, true);
  view.setUint16(6, 6, true);
  out.set([0x33, 0x33, 0xff, (key >>> 16) & 0xff, (key >>> 8) & 0xff, key & 0xff, 0, 0], 8);
}

/**
 * Plans at most `limit` changes. `joined` maps group keys to socket numbers. Joins come first, since duplicate address
 * detection needs the address's group to be joined. Each join uses the first socket with room.
 */
export function planGroups(joined: ReadonlyMap<number, number>, wanted: ReadonlySet<number>, limit: number): GroupPlan {
  const memberCounts: number[] = [];
  for (const socket of joined.values()) memberCounts[socket] = (memberCounts[socket] ?? 0) + 1;
  const missing = [...wanted].filter((key) => !joined.has(key));
  let firstWithRoom = 0;
  const join = missing.slice(0, limit).map((key) => {
    while ((memberCounts[firstWithRoom] ?? 0) >= GROUPS_PER_SOCKET) firstWithRoom++;
    memberCounts[firstWithRoom] = (memberCounts[firstWithRoom] ?? 0) + 1;
    return { key, socket: firstWithRoom };
  });
  const surplus = [...joined].filter(([key]) => !wanted.has(key));
  const leave = surplus.slice(0, limit - join.length).map(([key, socket]) => ({ key, socket }));
  return { leave, join, hasMore: leave.length < surplus.length || join.length < missing.length };
}

/**
 * Parses /proc/net/dev_mcast and returns the keys of the solicited-node groups that devices currently accept. The
 * columns are index, name, users, global users and MAC. Lines for other groups are ignored.
 */
export function parseDeviceGroups(text: string): ReadonlySet<number> {
  const keys = new Set<number>();
  for (const [, index, bits] of text.matchAll(/^(\d+)\s.*\s3333ff([0-9a-f]{6})\s*$/gm))
    keys.add(makeGroupKey(Number(index), Number.parseInt(bits ?? "", 16)));
  return keys;
}

/**
 * Returns those of `groups` that the interface is no longer a member of, according to the text of /proc/net/dev_mcast.
 */
export function unusedGroups(
  interfaceIndex: number,
  groups: readonly GroupBits[],
  text: string,
): ReadonlySet<GroupBits> {
  const used = parseDeviceGroups(text);
  return new Set(groups.filter((bits) => !used.has(makeGroupKey(interfaceIndex, bits))));
}
