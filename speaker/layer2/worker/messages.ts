/**
 * The messages between the main thread and the worker. FramePort is the main thread's end of the channel.
 *
 * The main thread decides which addresses this node holds, and sends their complete list, the table. Each version of
 * the table has a number, its generation. The worker owns all sockets. It replies for the addresses in the table, sends
 * announcements and probes, and runs the failure detector (core.ts). It reports claims, the frames in which
 * another host announces, replies for or probes an address. After a stall it fences itself (fence.ts).
 */
import type { Link } from "../../sockets/link.ts";
import type { ProbePlan, Verdict } from "../detector/types.ts";
import type { ProbeRequest } from "../outgoing/prober.ts";
import type { MoveReason } from "../reasons.ts";
import type { TableEntry } from "../responder/address-index.ts";
import type { ClaimKind } from "../responder/responder.ts";
import type { FenceReason, LostAddress } from "./fence.ts";

export type ToWorker =
  /** The complete set of addresses to announce. The worker confirms the generation with `applied`. */
  | {
      readonly type: "table";
      readonly generation: number;
      readonly entries: readonly TableEntry[];
      /**
       * The sequence number of the last `lost` message that the main thread had read when it built this table. Set by
       * `Acknowledger`.
       */
      readonly lossSeen?: number;
    }
  /**
   * Sends gratuitous ARP or unsolicited NA for an address in the table: five rounds, the first at once and then every
   * 1.1 s.
   */
  | {
      readonly type: "announce";
      readonly address: string;
      readonly interface: string;
      /** Why this node took the address, such as "first-holder" or "holder-unreachable". */
      readonly reason: MoveReason;
      /**
       * Send a single round, and none if rounds are in progress. Used to defend the address against a foreign host, and
       * to refresh switches and routers whose ARP or MAC entries expire.
       */
      readonly once?: boolean;
    }
  /**
   * Checks whether any host replies for an address. The worker broadcasts three probes 100 ms apart. If the request
   * names a destination MAC, it sends six probes to that MAC instead. It reports the result in one `probed` message.
   */
  | ({ readonly type: "probe" } & ProbeRequest)
  /** The interfaces to keep sockets on, and the addresses for which other hosts' announcements are to be reported. */
  | { readonly type: "listen"; readonly interfaces: readonly string[]; readonly addresses: readonly string[] }
  /** Replaces the list of hosts that the failure detector probes. */
  | { readonly type: "probe-plan"; readonly plan: ProbePlan }
  /**
   * When a `heard` message reports another host's announcement, the main thread sends this at once, to show that it is
   * dealing with the announcement.
   */
  | { readonly type: "main-alive" }
  /**
   * The main thread's response to `fenced`. It has reread the holder records, so the worker may reply for the current
   * table again. `fence` is the number from the `fenced` message.
   */
  | { readonly type: "resume"; readonly fence: number }
  | { readonly type: "stop" };

export type FromWorker =
  /** The loop has started. `wakeFd` is an eventfd that only FramePort uses, to interrupt the worker's poll. */
  | { readonly type: "ready"; readonly wakeFd: number }
  /** All links, sent on every change. Driven by rtnetlink events, not by polling. */
  | { readonly type: "links"; readonly links: readonly Link[] }
  /** From now on no frame is sent for an address that is not in this generation of the table. */
  | { readonly type: "applied"; readonly generation: number }
  /**
   * The result of a probe. `replies` lists the MACs that replied, in order and without duplicates or this node's own.
   * `sent` is false if the probe could not be carried out, in which case an empty list proves nothing.
   */
  | {
      readonly type: "probed";
      readonly id: number;
      readonly address: string;
      readonly replies: readonly string[];
      readonly sent: boolean;
    }
  /**
   * Another host announced, replied for or probed an address in the table or in the last `listen` message. At most 10 a
   * second per address.
   */
  | {
      readonly type: "heard";
      readonly address: string;
      readonly interface: string;
      readonly mac: string;
      readonly kind: ClaimKind;
    }
  /**
   * Other hosts announced addresses that this node does not hold. Repeats from the same MAC are reported once a second.
   */
  | { readonly type: "announced"; readonly entries: readonly Announcement[] }
  /** The failure detector has found a peer unresponsive. Repeated every second while that lasts. */
  | ({ readonly type: "verdict" } & Verdict)
  /**
   * A peer or gateway replies again after a `verdict`, or after missing at least four probes in a row over 1.5 s or
   * more. `node` is "" for a gateway.
   */
  | { readonly type: "peer-returned"; readonly node: string; readonly interface: string }
  /** Whether any host replies on the interface. Sent on the first reply and on each change. */
  | {
      readonly type: "connectivity";
      readonly interface: string;
      readonly connected: boolean;
      readonly sinceLastReplyMs: number;
    }
  /** A peer has replied to a probe on this interface for the first time. */
  | { readonly type: "peer-reached"; readonly node: string; readonly interface: string }
  /**
   * A frame sent on one of these interfaces arrived on the other, so they are on the same segment. The names are
   * sorted. Sent again after the links change.
   */
  | { readonly type: "same-segment"; readonly interfaces: readonly [string, string] }
  /**
   * The worker sends no replies until `resume`. `gapMs` is how long it or the main thread stalled, and `fence` is a
   * sequence number.
   */
  | {
      readonly type: "fenced";
      readonly fence: number;
      readonly reason: FenceReason;
      readonly gapMs: number;
    }
  /**
   * Peers announced these addresses, although they are in this node's table. That happened while the main thread was
   * unresponsive, or during a stall that was too short to fence the worker. The worker stops replying for the addresses
   * until the main thread has read this message and sent a new table. `loss` is this message's sequence number.
   */
  | {
      readonly type: "lost";
      readonly loss: number;
      readonly addresses: readonly LostAddress[];
    }
  /**
   * Running totals, at most every 10 s. `senders` has the source MAC of the last malformed frame for each drop reason.
   */
  | {
      readonly type: "counters";
      readonly counters: Readonly<Record<string, number>>;
      readonly senders: Readonly<Record<string, string>>;
    }
  /**
   * If `fatal`, the worker has exited and no longer replies. Otherwise an interface has no sockets and the worker will
   * retry.
   */
  | { readonly type: "failed"; readonly message: string; readonly fatal: boolean }
  /** The worker ignores this text from the main thread, because it is not an IP address. */
  | { readonly type: "invalid-address"; readonly address: string }
  /** All interfaces have their sockets again. */
  | { readonly type: "recovered" };

export interface Announcement {
  readonly address: string;
  readonly interface: string;
  readonly mac: string;
}
