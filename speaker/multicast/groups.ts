/**
 * Membership in the solicited-node groups of the held IPv6 addresses. The device is told what to let through, and listening.ts
 * tells the switches. Sockets that receive nothing hold the memberships; NET_RAW is enough. A device that is made anew forgets.
 *
 * IPV6_JOIN_GROUP would do both, without a listener of our own. But then the kernel goes through the list of groups for every multicast frame
 * of the node: with 1,000 addresses that was more than half of the time of an answer, with 10,000 nineteen twentieths. So `ip maddr` shows the
 * groups as link-layer addresses, 33:33:ff:…, and /proc/net/igmp6 does not.
 */
import type { Link } from "../candidates/link.ts";
import type { Counters } from "../frames/counters.ts";
import type { InterfaceSockets, OpenInterface } from "../frames/wire.ts";
import { type GroupBits, RECORDS_PER_REPORT } from "../packet/mld.ts";
import {
  AF_PACKET,
  checkSyscall,
  libc,
  PACKET_ADD_MEMBERSHIP,
  PACKET_DROP_MEMBERSHIP,
  SOCK_CLOEXEC,
  SOCK_RAW,
  SOL_PACKET,
} from "../sockets/libc.ts";
import { groupBitsOfKey, interfaceIndexOfKey, MEMBERSHIP_BYTES, planGroups, writeMembership } from "./group-plan.ts";
import { MldListeners } from "./listening.ts";

/** As many as one report tells of; the rest waits for the next turn of the loop. */
const CHANGES_PER_ITERATION = RECORDS_PER_REPORT;
const RETRY_MS = 1000;

export class GroupMembership {
  readonly #counters: Counters;
  readonly #listeners: MldListeners;
  /** By socket number, made as needed. BOUNDED by the addresses of the table over GROUPS_PER_SOCKET. */
  readonly #sockets = new Map<number, number>();
  readonly #joined = new Map<number, number>();
  #wanted: ReadonlySet<number> = new Set();
  #changeAt = Number.POSITIVE_INFINITY;
  /** The earlier of `#changeAt` and the listeners', kept here because it is asked for in every turn. */
  #dueAt = Number.POSITIVE_INFINITY;

  constructor(interfaceSockets: InterfaceSockets, counters: Counters) {
    this.#counters = counters;
    this.#listeners = new MldListeners(interfaceSockets, counters);
  }

  /** The keys are those of `groupKey`, the most urgent first. */
  setWantedGroups(keys: ReadonlySet<number>, now: number): void {
    this.#wanted = keys;
    this.#changeAt = now;
    this.#updateDueAt();
  }

  /** The links have changed, or the stations of the wire. */
  updateLinks(links: readonly Link[], rejoins: ReadonlyMap<number, number>, now: number): void {
    const joined = [...this.#joined.keys()];
    for (const index of this.#listeners.updateLinks(links, rejoins, now)) {
      const keys = joined.filter((key) => interfaceIndexOfKey(key) === index);
      this.#listeners.changeGroups(index, keys.map(groupBitsOfKey), [], now);
    }
    this.#updateDueAt();
  }

  /** What the filter let through as a query. */
  onMldQuery(iface: OpenInterface, bytes: Uint8Array, offset: number, end: number, now: number): void {
    this.#listeners.onMldQuery(iface, bytes, offset, end, now);
    this.#updateDueAt();
  }

  /** Frames were lost, perhaps queries. */
  onFramesLost(now: number): void {
    this.#listeners.onFramesLost(now);
    this.#updateDueAt();
  }

  /** The interface was made anew under its old index: the socket remembers groups that the kernel has forgotten. */
  rejoinGroups(interfaceIndex: number, now: number): void {
    for (const [key, socket] of this.#joined) {
      if (interfaceIndexOfKey(key) !== interfaceIndex) continue;
      this.#setMembership(PACKET_DROP_MEMBERSHIP, key, socket);
      this.#joined.delete(key);
    }
    this.#changeAt = now;
    this.#updateDueAt();
  }

  /** When `step` has something to do. Asked in every turn of the loop, so it makes nothing. */
  get dueAt(): number {
    return this.#dueAt;
  }

  #updateDueAt(): void {
    this.#dueAt = Math.min(this.#changeAt, this.#listeners.dueAt);
  }

  /** Joins and leaves a few groups, `urgent` of them or more, and sends the reports that are due. */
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
      // A failure means that the interface is gone, and the membership with it.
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

  /** Of protocol 0: it is never shown a frame. */
  #getOrOpenSocket(socketNumber: number): number {
    const existing = this.#sockets.get(socketNumber);
    if (existing !== undefined) return existing;
    const fd = checkSyscall("socket(AF_PACKET)", libc.socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0));
    this.#sockets.set(socketNumber, fd);
    return fd;
  }

  /** Leaves all groups; the wire must be there still, to tell of it. */
  close(now: number): void {
    for (const fd of this.#sockets.values()) libc.close(fd);
    this.#sockets.clear();
    this.#joined.clear();
    this.#listeners.close(now);
  }
}
