/** The messages between the main thread and the BFD worker. */
import type { BfdTimers } from "../../../lib/model/bgp/peer.ts";

/** RFC 5881 and RFC 5883. */
export const SINGLE_HOP_PORT = 3_784;
export const MULTIHOP_PORT = 4_784;

export interface BfdTarget {
  /** The router's address. Like `localAddress`, it has a zone if it is link-local. */
  readonly address: string;
  readonly localAddress: string;
  readonly port: number;
  readonly timers: BfdTimers;
}

/** The worker replies with a report, and tries again to open the sockets that it lacks. */
export interface BfdRequest {
  /** All sessions. The worker exits if there is none. */
  readonly targets: readonly BfdTarget[];
  /** Whether the next process will resume the sessions that are no longer listed. */
  readonly isRestart: boolean;
}

/** The worker also sends reports whenever a session goes up or down. The counts are since the previous report. */
export interface BfdReport {
  readonly address: string;
  readonly localAddress: string;
  isUp: boolean;
  /** Why the sockets cannot be opened. */
  error?: string;
  failures: number;
  sent: number;
  received: number;
}
