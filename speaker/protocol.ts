import type { KubeApi } from "../lib/kube/api.ts";
import type { SpeakerLease } from "../lib/model/speaker-lease.ts";
import type { Clock } from "../lib/runtime/clock.ts";
import type { Logger } from "../lib/runtime/log.ts";
import type { Random } from "../lib/runtime/random.ts";
import type { SpeakerFlags } from "./flags.ts";
import type { ProxyMonitor } from "./host/proxy-monitor.ts";
import type { Heartbeat } from "./lease/heartbeat-loop.ts";
import type { HeartbeatEvent } from "./lease/heartbeat-types.ts";
import type { WatchScope } from "./node-watches.ts";
import type { WatchEvent, Watches } from "./watches.ts";

/**
 * What main.ts calls on layer 2, BGP, nftables, the reports of IPv6 prefixes and the DHCP client. A protocol omits the
 * methods that it does not need. Each protocol folder has one entry point, io/protocol.ts, which main.ts calls with a
 * ProtocolContext.
 */
export interface Protocol {
  /** Starts the protocol's own watches. Called after the preflight checks, when the shared watches have started. */
  start?(): void;
  onWatchEvent?(event: WatchEvent): void;
  /** Takes any speaker's Lease that is within the watches' scope; undefined if it was deleted. */
  onLease?(node: string, lease: SpeakerLease | undefined): void;
  /** Takes this node's Lease again, after `onLease` and after the heartbeat has seen it. */
  onOwnLease?(lease: SpeakerLease): void;
  /** Called once the watches have the scope that `Watches.setScope` requested. */
  onScope?(scope: WatchScope): void;
  /** A protocol may act for the node only between the events "acting" and "handed-over" or "lost". */
  onHeartbeatEvent?(event: HeartbeatEvent): void;
  /** Called once at the start, and whenever the readiness of kube-proxy changes. */
  onProxyReady?(isReady: boolean): void;
  /** Relists the protocol's own watches. Called when all shared ones are relisted because their connection seems dead. */
  relistIfStale?(): void;
  /** Called every few seconds, for state that has no change notifications. */
  poll?(): void;
  /** For the readiness and startup probes: why the protocol does not work yet; undefined if it does. */
  notReady?(): string | undefined;
  /** For the liveness probe: why the process must be restarted; undefined if it is healthy. */
  notAlive?(): string | undefined;
  /** For the startup probe, once all protocols are ready: why this process must not replace the one in `lease` yet. */
  takeOverProblem?(lease: SpeakerLease | undefined): string | undefined;
  /** Begins a shutdown. Resolves when the addresses have moved to other nodes, or the Lease to the next process. */
  leave?(): Promise<void>;
  /** Stops announcing for good. Called when all protocols have left. */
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
  readonly watches: Watches;
  readonly proxy: ProxyMonitor;
  /** Call it when the Lease watch seems dead. Relists the Leases, and with `all` every watch of every protocol. */
  readonly relistIfStale: (all: boolean) => void;
}
