/**
 * The worker's counters. The names are metric label values, so they form a fixed list.
 *
 * The reasons that start with `arp-`, `ip6-`, `nd-`, `mld-` or `ethernet-` mostly mean that a frame was malformed
 * (drops.ts has the list). Such frames are logged at most once a minute, with the last sender's MAC.
 *
 * `arp-reply` and `na-reply` count Berth's replies. `unknown-address`, `not-held-here`, `not-a-request` and
 * `announcement` are normal traffic that needs none.
 */
import type { MldDrop } from "../packet/mld.ts";
import type { FrameOutcome } from "./responder.ts";

type CounterName =
  /** What became of a received frame: the kind of reply sent, or the reason for dropping it. */
  | FrameOutcome
  | "announcements-sent"
  /**
   * Neighbour advertisements sent to a client to correct the outdated MAC in an ICMPv6 redirect from this node's
   * kernel.
   */
  | "corrections-sent"
  /** Failures to open the socket that captures those redirects. */
  | "redirects-unseen"
  /** Probes that check whether an address is in use. */
  | "probes-sent"
  /** Replies to other hosts' ARP requests and neighbour solicitations. */
  | "replies-sent"
  /** Probes sent by the failure detector. */
  | "liveness-sent"
  /** Replies received to those probes. */
  | "liveness-answered"
  /** Received broadcast requests for another node's address. A node sends one when the other stops replying to it. */
  | "alarms-heard"
  /** Reports of the failure detector that a node is unresponsive. */
  | "verdicts"
  /** Reports of the failure detector that a node or gateway replies again. */
  | "back"
  /** The kernel rejected a frame because the interface is down or its queue is full. */
  | "send-failed"
  /** Replies that were discarded because the process stalled before it could send them. */
  | "late"
  /** Frames that got no reply because the worker was fenced. */
  | "fenced"
  /** Frames that did not fit in a receive buffer slot. */
  | "too-long"
  /** Frames that came from one of this node's own MACs. */
  | "own-frame"
  /** Frames in which another host announced, replied for or probed an address that this node announces. */
  | "heard"
  /** Other hosts' frames that were not reported to the main thread because of a rate limit. */
  | "heard-not-told"
  /** Frames dropped because the receive queue was full (PACKET_STATISTICS). */
  | "receive-dropped"
  /** Stalls of the worker's loop of more than 150 ms. */
  | "gaps"
  /** Frames that queued up during those stalls. They are read only to learn whether an address was taken over. */
  | "evidence"
  /** Requests to send a gratuitous ARP or NA that were refused because this node does not reply for the address. */
  | "announce-not-held"
  /** Such requests that were refused because the worker was fenced. */
  | "announce-fenced"
  /** Multicast group joins that the kernel rejected. */
  | "group-join-refused"
  /** Multicast Listener Discovery (MLD) queries received from routers and switches. */
  | "mld-query"
  /** The reasons for dropping a received MLD packet. */
  | MldDrop
  | "mld-reports-sent";

const REPORT_INTERVAL_MS = 10_000;

/** Running totals since the worker started. */
export class Counters {
  /** One object per name, so that an increment takes one lookup. Bounded by the list of names. */
  readonly #counts = new Map<CounterName, { value: number }>();
  #changed = false;
  #reportedAt = Number.NEGATIVE_INFINITY;

  add(name: CounterName, count = 1): void {
    const counter = this.#counts.get(name);
    if (counter === undefined) this.#counts.set(name, { value: count });
    else counter.value += count;
    this.#changed = true;
  }

  /** Returns all totals if any has changed and the last report was at least 10 s ago. */
  takeReport(now: number): Readonly<Record<string, number>> | undefined {
    if (!this.#changed || now - this.#reportedAt < REPORT_INTERVAL_MS) return undefined;
    this.#changed = false;
    this.#reportedAt = now;
    const sorted = [...this.#counts].sort(([left], [right]) => (left < right ? -1 : 1));
    return Object.fromEntries(sorted.map(([name, { value }]) => [name, value]));
  }
}
