/**
 * Runs the MLD listeners of all interfaces: passes them queries and group changes, and sends their reports.
 *
 * Berth does not report leaving a group that is still in the network device's multicast filter, because something else
 * on this node needs that group. The kernel may need it for one of its own addresses, or a new Berth process may need
 * it during an update. A switch with fast leave would stop forwarding the group to this node at once.
 *
 * The kernel does not know about Berth's groups, so it may report a leave for a group that Berth still needs. This
 * happens when the kernel removes one of its own addresses that has the same last 24 bits as one of Berth's. The switch
 * then queries for remaining members and gets a response from here. A switch with fast leave does not query, so it
 * blocks the group until the next general query, for at most 125 s.
 */
import { readFileSync } from "node:fs";
import { randomSeed, systemRandom } from "../../../lib/runtime/random.ts";
import { ETHERNET_HEADER_BYTES } from "../../sockets/ethernet.ts";
import { FrameBatch } from "../../sockets/frame-batch.ts";
import type { Link } from "../../sockets/link.ts";
import {
  decodeMldQuery,
  type GroupBits,
  MAX_MLD_FRAME_BYTES,
  writeMld1Message,
  writeMld2Report,
} from "../packet/mld.ts";
import type { Counters } from "../responder/counters.ts";
import type { InterfaceSockets, OpenInterface } from "../sockets/interface-sockets.ts";
import { unusedGroups } from "./group-plan.ts";
import {
  createListener,
  type ListenerEffect,
  type ListenerInput,
  type ListenerState,
  stepListener,
} from "./mld-listener.ts";

const DEVICE_GROUPS_PATH = "/proc/net/dev_mcast";
const NO_GROUPS: ReadonlySet<GroupBits> = new Set();

interface ListenerEntry {
  state: ListenerState;
  wakeAt: number;
}

export class MldListeners {
  readonly #sockets: InterfaceSockets;
  readonly #counters: Counters;
  /** Keyed by interface index. Bounded by the open interfaces. */
  readonly #listeners = new Map<number, ListenerEntry>();
  readonly #frames = new FrameBatch(MAX_MLD_FRAME_BYTES);
  #dueAt = Number.POSITIVE_INFINITY;

  constructor(sockets: InterfaceSockets, counters: Counters) {
    this.#sockets = sockets;
    this.#counters = counters;
  }

  get dueAt(): number {
    return this.#dueAt;
  }

  /**
   * Keeps one listener per open interface and updates its link state. `rejoins` counts, by interface index, how often
   * the link regained carrier or moved to another switch port. Returns the interface indexes of new listeners, which
   * have no groups yet.
   */
  updateLinks(links: readonly Link[], rejoins: ReadonlyMap<number, number>, now: number): readonly number[] {
    const added: number[] = [];
    const byIndex = new Map(links.map((link) => [link.index, link]));
    const interfaces = new Map(this.#sockets.interfaces().map((iface) => [iface.index, iface]));
    for (const index of this.#listeners.keys()) if (!interfaces.has(index)) this.#listeners.delete(index);
    for (const iface of interfaces.values()) {
      const link = byIndex.get(iface.index);
      if (link === undefined) continue;
      if (!this.#listeners.has(link.index)) {
        const state = createListener(randomSeed(systemRandom), now);
        this.#listeners.set(link.index, { state, wakeAt: Number.POSITIVE_INFINITY });
        added.push(link.index);
      }
      const source = reportSourceAddress(link);
      const input = { type: "link", up: link.carrier, source, rejoins: rejoins.get(link.index) ?? 0 } as const;
      this.#step(iface, input, now);
    }
    this.#updateDueAt();
    return added;
  }

  /** Sends MLD reports for the groups that Berth has joined or left on the interface. */
  changeGroups(index: number, join: readonly GroupBits[], leave: readonly GroupBits[], now: number): void {
    const iface = this.#findInterface(index);
    if (iface !== undefined) this.#step(iface, { type: "change", join, leave }, now);
  }

  /** Handles a frame that the BPF filter passed as an MLD query. */
  onMldQuery(iface: OpenInterface, bytes: Uint8Array, offset: number, end: number, now: number): void {
    const query = decodeMldQuery(bytes, offset + ETHERNET_HEADER_BYTES, end);
    this.#counters.add(query.ok ? "mld-query" : query.reason);
    if (query.ok) this.#step(iface, { type: "query", query: query.value }, now);
    else this.#sockets.malformedSenders.record(query.reason, bytes, offset, end);
  }

  /** Received frames were dropped, so every listener may have missed a query. */
  onFramesLost(now: number): void {
    for (const index of this.#listeners.keys()) {
      const iface = this.#findInterface(index);
      if (iface !== undefined) this.#step(iface, { type: "missed" }, now);
    }
  }

  tick(now: number): void {
    if (now < this.#dueAt) return;
    for (const [index, { wakeAt }] of this.#listeners) {
      const iface = this.#findInterface(index);
      if (wakeAt <= now && iface !== undefined) this.#step(iface, { type: "tick" }, now);
    }
    this.#updateDueAt();
  }

  #findInterface(index: number): OpenInterface | undefined {
    return this.#sockets.interfaces().find((iface) => iface.index === index);
  }

  #step(iface: OpenInterface, input: ListenerInput, now: number): void {
    const listener = this.#listeners.get(iface.index);
    if (listener === undefined) return;
    const { state, effects, wakeAt } = stepListener(listener.state, input, now);
    listener.state = state;
    listener.wakeAt = wakeAt;
    this.#updateDueAt();
    if (effects.length > 0) this.#send(iface, effects);
  }

  #updateDueAt(): void {
    this.#dueAt = Number.POSITIVE_INFINITY;
    for (const { wakeAt } of this.#listeners.values()) if (wakeAt < this.#dueAt) this.#dueAt = wakeAt;
  }

  /** A single batch is enough, since one call of `stepListener` emits fewer frames than a batch holds. */
  #send(iface: OpenInterface, effects: readonly ListenerEffect[]): void {
    const reportableLeaves = findReportableLeaves(iface.index, effects);
    const { frames, slotBytes } = this.#frames;
    let count = 0;
    for (const { version, source, records } of effects) {
      const reported = records.filter(({ kind, group }) => kind !== "left" || reportableLeaves.has(group));
      const [first] = reported;
      if (first === undefined) continue;
      const offset = count * slotBytes;
      const end =
        version === 2
          ? writeMld2Report(reported, source, iface.macText, frames, offset)
          : writeMld1Message(first, source, iface.macText, frames, offset);
      this.#frames.setLength(count++, end - offset);
    }
    const sent = iface.nd.send(this.#frames, count);
    this.#counters.add("mld-reports-sent", sent);
    if (sent < count) this.#counters.add("send-failed", count - sent);
  }

  /**
   * Sends leave reports for all groups, but only as many frames as the rate limit allows at once. The switches drop the
   * remaining memberships when they time out.
   */
  close(now: number): void {
    for (const iface of this.#sockets.interfaces()) this.#step(iface, { type: "end" }, now);
    this.#listeners.clear();
    this.#updateDueAt();
  }
}

/**
 * Returns the link's first usable link-local address. If it has none, returns `::`, which switches accept as the source
 * of a report (RFC 3810 section 5.2.13, RFC 3590 section 4).
 */
function reportSourceAddress(link: Link): string {
  const usable = link.addresses.find(({ address, tentative }) => /^fe[89ab]/.test(address) && tentative !== true);
  return usable?.address ?? "::";
}

/**
 * The groups for which a leave may be reported. If the device's multicast filter cannot be read, no leave is reported,
 * and the memberships time out at the switches.
 */
function findReportableLeaves(index: number, effects: readonly ListenerEffect[]): ReadonlySet<GroupBits> {
  const leaves = effects.flatMap(({ records }) =>
    records.filter((record) => record.kind === "left").map((record) => record.group),
  );
  if (leaves.length === 0) return NO_GROUPS;
  try {
    return unusedGroups(index, leaves, readFileSync(DEVICE_GROUPS_PATH, "utf8"));
  } catch {
    return NO_GROUPS;
  }
}
