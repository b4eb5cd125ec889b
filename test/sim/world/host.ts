/**
 * A client on the segment with a Linux-like neighbour cache. It resolves, ages and re-probes entries (RFC 4861 section
 * 7.3.2), and handles gratuitous ARP and unsolicited NA as Linux was measured to. It continuously sends packets to
 * every address and tracks how long they get no response.
 */
import type { AnnouncementForm } from "../../../speaker/layer2/outgoing/outgoing-frames.ts";
import type { SimNetwork } from "./network.ts";
import type { Timeline } from "./timeline.ts";

/**
 * The kernel's defaults: base_reachable_time (the middle of its spread), delay_first_probe_time, retrans_time,
 * locktime.
 */
const REACHABLE_MS = 30_000;
const DELAY_MS = 5_000;
const RETRANS_MS = 1_000;
const LOCK_MS = 1_000;
const SOLICITS = 3;
/** The interval between packets to each address. */
const PACKET_MS = 20;
const PACKETS_PER_CHECK = 5;

type NeighbourState = "incomplete" | "reachable" | "stale" | "delay" | "probe" | "failed";

interface Neighbour {
  state: NeighbourState;
  /** Empty until the first reply. */
  mac: string;
  /** When the entry was last confirmed, by a solicited reply or by the progress of a connection. */
  confirmedMs: number;
  /** When the MAC last changed. Used for the lock time. */
  updatedMs: number;
  timerMs: number;
  requestCount: number;
  /** When the current outage began, and the longest outage since the reset. */
  outageSinceMs: number | undefined;
  longestOutageMs: number;
}

export interface HostOptions {
  readonly name: string;
  /** Whether its traffic confirms cache entries (TCP). If not, the kernel must probe them periodically (UDP). */
  readonly confirms: boolean;
  readonly addresses: () => Iterable<string>;
  /** The node that a MAC belongs to. */
  readonly nodeOf: (mac: string) => string | undefined;
  /** Called ten times a second. */
  readonly onCheck: (host: SimHost) => void;
}

export class SimHost {
  readonly name: string;
  readonly confirms: boolean;
  readonly entries = new Map<string, Neighbour>();
  #packets = 0;
  readonly #options: HostOptions;
  readonly #timeline: Timeline;
  readonly #network: SimNetwork;

  constructor(options: HostOptions, timeline: Timeline, network: SimNetwork) {
    this.name = options.name;
    this.confirms = options.confirms;
    this.#options = options;
    this.#timeline = timeline;
    this.#network = network;
    network.hosts.add(this);
    timeline.afterQuiet(PACKET_MS, () => this.#sendPackets());
  }

  /** The MAC that packets are sent to, or "" if there is none. */
  cached(address: string): string {
    return macIn(this.entries.get(address));
  }

  /** The node whose MAC is in the cache. */
  nodeOf(address: string): string | undefined {
    const mac = this.cached(address);
    return mac === "" ? undefined : this.#options.nodeOf(mac);
  }

  resetOutages(): void {
    for (const entry of this.entries.values()) {
      entry.outageSinceMs = undefined;
      entry.longestOutageMs = 0;
    }
  }

  /** The longest time since the reset that packets to any address got no response. */
  get longestOutageMs(): number {
    const { now } = this.#timeline;
    const all = [...this.entries.values()].map(({ outageSinceMs, longestOutageMs }) =>
      Math.max(longestOutageMs, outageSinceMs === undefined ? 0 : now - outageSinceMs),
    );
    return Math.max(0, ...all);
  }

  /**
   * Handles a gratuitous ARP or unsolicited NA. It never creates an entry. Linux treats the ARP request form, and the
   * reply form whose target MAC is the sender's, as gratuitous, and both bypass the lock time. An NA with the override
   * flag ignores the lock time too, but does not repair a failed entry.
   */
  onAnnouncement(address: string, mac: string, form: AnnouncementForm): void {
    const entry = this.entries.get(address);
    if (entry === undefined) return;
    if (form === "advertisement" && (entry.state === "incomplete" || entry.state === "failed")) return;
    if (entry.mac === mac && entry.state !== "incomplete" && entry.state !== "failed") return;
    this.#set(entry, mac, "stale");
  }

  #sendPackets(): void {
    for (const address of this.#options.addresses()) {
      const entry = this.#entry(address);
      this.#age(address, entry);
      this.#send(address, entry);
    }
    this.#packets += 1;
    if (this.#packets % PACKETS_PER_CHECK === 0) this.#options.onCheck(this);
    this.#timeline.afterQuiet(PACKET_MS, () => this.#sendPackets());
  }

  #entry(address: string): Neighbour {
    const known = this.entries.get(address);
    if (known !== undefined) return known;
    const times = { confirmedMs: 0, updatedMs: 0, timerMs: 0, outageSinceMs: undefined, longestOutageMs: 0 };
    const fresh: Neighbour = { state: "failed", mac: "", requestCount: 0, ...times };
    this.entries.set(address, fresh);
    return fresh;
  }

  /** State changes driven by timers (neigh_timer_handler). */
  #age(address: string, entry: Neighbour): void {
    const { now } = this.#timeline;
    switch (entry.state) {
      case "reachable":
        if (now - entry.confirmedMs > REACHABLE_MS) entry.state = "stale";
        return;
      case "delay":
        if (now < entry.timerMs) return;
        if (now - entry.confirmedMs <= DELAY_MS) entry.state = "reachable";
        else this.#sendRequest(address, entry, "probe");
        return;
      case "incomplete":
      case "probe":
        if (now < entry.timerMs) return;
        if (entry.requestCount < SOLICITS) this.#sendRequest(address, entry, entry.state);
        else entry.state = "failed";
        return;
      default:
    }
  }

  #send(address: string, entry: Neighbour): void {
    const { now } = this.#timeline;
    if (entry.state === "failed") {
      entry.requestCount = 0;
      this.#sendRequest(address, entry, "incomplete");
    } else if (entry.state === "stale") {
      entry.state = "delay";
      entry.timerMs = now + DELAY_MS;
    }
    const mac = macIn(entry);
    const node = mac === "" ? undefined : this.#options.nodeOf(mac);
    const gotResponse = node !== undefined && this.#network.forwards(node, this.name);
    if (gotResponse && this.confirms) entry.confirmedMs = now;
    this.#trackOutage(entry, gotResponse);
  }

  #sendRequest(address: string, entry: Neighbour, state: "incomplete" | "probe"): void {
    entry.requestCount = entry.state === state ? entry.requestCount + 1 : 1;
    entry.state = state;
    entry.timerMs = this.#timeline.now + RETRANS_MS;
    const to = state === "probe" ? entry.mac : "";
    this.#network.resolve(this.name, address, to, (mac) => this.#onReply(address, mac));
  }

  /**
   * Handles a solicited reply. The first of two replies wins, since Linux does not change an entry again within a
   * second.
   */
  #onReply(address: string, mac: string): void {
    const entry = this.entries.get(address);
    if (entry === undefined || entry.state === "failed") return;
    const { now } = this.#timeline;
    if (entry.state !== "incomplete" && entry.mac !== mac && now - entry.updatedMs < LOCK_MS) return;
    entry.confirmedMs = now;
    this.#set(entry, mac, "reachable");
  }

  #set(entry: Neighbour, mac: string, state: NeighbourState): void {
    if (entry.mac !== mac || entry.state === "incomplete" || entry.state === "failed") {
      entry.updatedMs = this.#timeline.now;
    }
    entry.mac = mac;
    entry.state = state;
    entry.requestCount = 0;
  }

  #trackOutage(entry: Neighbour, gotResponse: boolean): void {
    const { now } = this.#timeline;
    if (!gotResponse) entry.outageSinceMs ??= now;
    else if (entry.outageSinceMs !== undefined) {
      entry.longestOutageMs = Math.max(entry.longestOutageMs, now - entry.outageSinceMs);
      entry.outageSinceMs = undefined;
    }
  }
}

function macIn(entry: Neighbour | undefined): string {
  return entry === undefined || entry.state === "incomplete" || entry.state === "failed" ? "" : entry.mac;
}
