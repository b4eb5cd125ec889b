import type { KubeApi } from "../lib/kube/api.ts";
import type { SpeakerLease } from "../lib/model/speaker-lease.ts";
import type { Clock } from "../lib/runtime/clock.ts";
import type { Logger } from "../lib/runtime/log.ts";
import type { Random } from "../lib/runtime/random.ts";
import type { SpeakerFlags } from "./flags.ts";
import type { Heartbeat } from "./lease/heartbeat-loop.ts";
import type { HeartbeatEvent } from "./lease/heartbeat-types.ts";
import type { WatchEvent } from "./watches.ts";

/**
 * What main.ts calls on layer 2, BGP and nftables. A protocol omits the methods that it does not need. Each protocol
 * folder has one entry point, io/protocol.ts, which main.ts calls with a ProtocolContext.
 */
export interface Protocol {
  /** Starts the protocol's own watches. Called after the preflight checks, when the shared watches have started. */
  start?(): void;
  onWatchEvent?(event: WatchEvent): void;
  /** A protocol may act for the node only between the events "acting" and "handed-over" or "lost". */
  onHeartbeatEvent(event: HeartbeatEvent): void;
  /** Relists the protocol's own watches. Called when all shared ones are relisted because their connection seems dead. */
  relistIfStale?(): void;
  /** Called every few seconds, for state that has no change notifications. */
  poll?(): void;
  /** Why this process is not ready to replace the one that `lease` names; undefined if it is. */
  takeOverProblem?(lease: SpeakerLease | undefined): string | undefined;
  /** Stops announcing for good. Called last in a shutdown, when the addresses or the Lease have been handed over. */
  stop?(): Promise<void>;
}

/** What all protocols share. */
export interface ProtocolContext {
  readonly flags: SpeakerFlags;
  readonly node: string;
  /** The ID of this speaker process. */
  readonly instance: string;
  readonly namespace: string;
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Protocols publish their state in this node's Lease through it. */
  readonly heartbeat: Heartbeat;
}
