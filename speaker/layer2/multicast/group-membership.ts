/**
 * Joins the solicited-node multicast groups of the IPv6 addresses that this node announces. Joining has two parts: this
 * file programs the device's multicast filter, and `MldListeners` informs the switches. The memberships belong to
 * packet sockets that receive nothing, so NET_RAW is enough. A recreated device loses its memberships.
 *
 * IPV6_JOIN_GROUP would do both parts, but the kernel would then scan the group list for every multicast frame that the
 * node receives. With 1,000 addresses, that scan took more than half of the time needed to reply to a solicitation, and
 * with 10,000 it took 95 %. Since Berth avoids IPV6_JOIN_GROUP, the groups appear in `ip maddr` as link-layer addresses
 * (33:33:ff:…) but not in /proc/net/igmp6.
 */

import {
  AF_PACKET,
  checkSyscall,
  libc,
  PACKET_ADD_MEMBERSHIP,
  PACKET_DROP_MEMBERSHIP,
  SOCK_CLOEXEC,
  SOCK_RAW,
  SOL_PACKET,
} from "../../sockets/libc.ts";
import type { Link } from "../../sockets/link.ts";
import { type GroupBits, RECORDS_PER_REPORT } from "../packet/mld.ts";
import type { Counters } from "../responder/counters.ts";
import type { InterfaceSockets, OpenInterface } from "../sockets/interface-sockets.ts";
import { groupBitsOfKey, interfaceIndexOfKey, MEMBERSHIP_BYTES, planGroups, writeMembership } from "./group-plan.ts";
import { MldListeners } from "./mld-listeners.ts";

/**
 * As many joins and leaves as fit in one MLD report. The rest wait for the next iteration of the worker's poll loop,
 * which calls `step`.
 */
const CHANGES_PER_ITERATION = RECORDS_PER_REPORT;
const RETRY_MS = 1000;

export class GroupMembership {
  readonly #counters: Counters;
  readonly #listeners: MldListeners;
  /**
   * File descriptors by socket number (0, 1, 2 and so on), opened on demand. Bounded by the announced addresses divided
   * by GROUPS_PER_SOCKET.
   */
  readonly #sockets = new Map<number, number>();
  /** The socket number of each joined group, by `groupKey`. */
  readonly #joined = new Map<number, number>();
  #wanted: ReadonlySet<number> = new Set();
  /** When groups next have to be joined or left. Infinity if none do. */
  #changeAt = Number.POSITIVE_INFINITY;
  /** The earlier of `#changeAt` and the listeners' due time. Cached because it is read in every loop iteration. */
  #dueAt = Number.POSITIVE_INFINITY;

  constructor(interfaceSockets: InterfaceSockets, counters: Counters) {
    this.#counters = counters;
    this.#listeners = new MldListeners(interfaceSockets, counters);
  }

  /** Sets the groups to be in. The keys come from `groupKey`, most urgent first. */
  setWantedGroups(keys: ReadonlySet<number>, now: number): void {
    this.#wanted = keys;
    this.#changeAt = now;
    this.#updateDueAt();
  }

  /**
   * Called when the links or the open interfaces have changed. `rejoins` counts, by interface index, how often the link
   * regained carrier or moved to another switch port.
   */
  updateLinks(links: readonly Link[], rejoins: ReadonlyMap<number, number>, now: number): void {
    const joined = [...this.#joined.keys()];
    for (const index of this.#listeners.updateLinks(links, rejoins, now)) {
      const keys = joined.filter((key) => interfaceIndexOfKey(key) === index);
      this.#listeners.changeGroups(index, keys.map(groupBitsOfKey), [], now);
    }
    this.#updateDueAt();
  }

  /** Handles a frame that the BPF filter passed as an MLD query. */
  onMldQuery(iface: OpenInterface, bytes: Uint8Array, offset: number, end: number, now: number): void {
    this.#listeners.onMldQuery(iface, bytes, offset, end, now);
    this.#updateDueAt();
  }

  /** Called when frames were lost, since they may have included queries. */
  onFramesLost(now: number): void {
    this.#listeners.onFramesLost(now);
    this.#updateDueAt();
  }

  /**
   * Rejoins the groups of an interface that was recreated with the same index. The sockets still list memberships that
   * the device has lost.
   */
  rejoinGroups(interfaceIndex: number, now: number): void {
    for (const [key, socket] of this.#joined) {
      if (interfaceIndexOfKey(key) !== interfaceIndex) continue;
      this.#setMembership(PACKET_DROP_MEMBERSHIP, key, socket);
      this.#joined.delete(key);
    }
    this.#changeAt = now;
    this.#updateDueAt();
  }

  /** When `step` next has work to do. Read in every loop iteration, so it does not allocate. */
  get dueAt(): number {
    return this.#dueAt;
  }

  #updateDueAt(): void {
    this.#dueAt = Math.min(this.#changeAt, this.#listeners.dueAt);
  }

  /**
   * Joins and leaves groups, and sends the MLD reports that are due. Makes at most CHANGES_PER_ITERATION changes, or
   * `minChanges` if that is more.
   */
  step(now: number, minChanges = 0): void {
    if (now >= this.#changeAt) this.#reconcile(now, Math.max(minChanges, CHANGES_PER_ITERATION));
    this.#listeners.tick(now);
    this.#updateDueAt();
  }

  #reconcile(now: number, limit: number): void {
    const plan = planGroups(this.#joined, this.#wanted, limit);
    const joined: number[] = [];
    for (const { key, socket } of plan.join) {
      if (this.#setMembership(PACKET_ADD_MEMBERSHIP, key, socket) < 0) continue;
      this.#joined.set(key, socket);
      joined.push(key);
    }
    for (const { key, socket } of plan.leave) {
      // A failure means that the interface is gone, and its memberships with it.
      this.#setMembership(PACKET_DROP_MEMBERSHIP, key, socket);
      this.#joined.delete(key);
    }
    const refused = plan.join.length - joined.length;
    if (refused > 0) this.#counters.add("group-join-refused", refused);
    this.#changeAt = refused > 0 ? now + RETRY_MS : plan.hasMore ? now : Number.POSITIVE_INFINITY;
    const left = plan.leave.map(({ key }) => key);
    for (const index of new Set([...joined, ...left].map(interfaceIndexOfKey))) {
      const groupsOnInterface = (keys: readonly number[]): GroupBits[] =>
        keys.filter((key) => interfaceIndexOfKey(key) === index).map(groupBitsOfKey);
      this.#listeners.changeGroups(index, groupsOnInterface(joined), groupsOnInterface(left), now);
    }
  }

  #setMembership(option: number, key: number, socket: number): number {
    const request = new Uint8Array(MEMBERSHIP_BYTES);
    writeMembership(key, request);
    return libc.setsockopt(this.#getOrOpenSocket(socket), SOL_PACKET, option, request, request.length);
  }

  /** The socket uses protocol 0, so it never receives a frame. */
  #getOrOpenSocket(socketNumber: number): number {
    const existing = this.#sockets.get(socketNumber);
    if (existing !== undefined) return existing;
    const fd = checkSyscall("socket(AF_PACKET)", libc.socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0));
    this.#sockets.set(socketNumber, fd);
    return fd;
  }

  /** Leaves all groups. The interface sockets must still be open, so that the leave reports can be sent. */
  close(now: number): void {
    for (const fd of this.#sockets.values()) libc.close(fd);
    this.#sockets.clear();
    this.#joined.clear();
    this.#listeners.close(now);
  }
}
