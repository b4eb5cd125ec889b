/**
 * Assembles layer 2 from its main loop, the frame worker, the group membership and the uplink check. It runs even on a
 * node that only uses BGP, because its main loop also produces the node info, starts the heartbeat and drives the
 * shutdown.
 */

import { uptime } from "node:os";
import type { DhcpPoolRequest } from "../../../lib/model/dhcp.ts";
import { DEFAULT_LEASE_SECONDS } from "../../../lib/model/lease-seconds.ts";
import type { SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { systemScheduler } from "../../../lib/runtime/scheduler.ts";
import { uplinkTargets } from "../../eligibility/uplink.ts";
import { startUplinkMonitor } from "../../host/uplink-monitor.ts";
import type { HeartbeatEvent } from "../../lease/heartbeat-types.ts";
import type { WatchScope } from "../../node-watches.ts";
import type { Protocol, ProtocolContext } from "../../protocol.ts";
import { exitImmediately } from "../../sockets/libc.ts";
import type { Link } from "../../sockets/link.ts";
import type { WatchEvent } from "../../watches.ts";
import { type DhcpRole, findDhcpRole } from "../node/dhcp-client.ts";
import type { SpeakerState } from "../node/state.ts";
import { FramePort } from "../worker/frame-port.ts";
import { heartbeatEventToInputs } from "./heartbeat-inputs.ts";
import { KubeletWatcher, openConnection } from "./kubelet-watcher.ts";
import { Layer2Membership } from "./layer2-membership.ts";
import { Layer2Speaker } from "./layer2-speaker.ts";

export class Layer2Protocol implements Protocol {
  readonly #context: ProtocolContext;
  readonly #frames = new FramePort();
  readonly #speaker: Layer2Speaker;
  readonly #membership: Layer2Membership;
  readonly #stepListeners: (() => void)[] = [];

  constructor(context: ProtocolContext) {
    const { flags, node, instance, api, clock, log, heartbeat, watches, relistIfStale } = context;
    this.#context = context;
    this.#speaker = new Layer2Speaker({
      node,
      instance,
      announcesDespiteExcludeLabel: !flags.strictExcludeLabel,
      podName: flags.podName,
      api,
      clock,
      log,
      frames: this.#frames,
      heartbeat: {
        setNodeInfo: (nodeInfo) => heartbeat.setNodeInfo(nodeInfo),
        send: (input) => (input === "shutdown" ? heartbeat.shutdown() : heartbeat.release()),
      },
      relistIfStale,
      onReady: () => this.#startHeartbeat(),
      onStep: () => {
        for (const listener of this.#stepListeners) listener();
      },
      connectionDrainMs: flags.keepConnections ? flags.connectionDrainSeconds * 1_000 : undefined,
    });
    this.#speaker.onForcedExit(async () => {
      // Exit, so that the container is restarted.
      await this.#frames.close();
      exitImmediately(1);
    });
    this.#membership = new Layer2Membership({
      node,
      clock,
      log,
      post: (event) => this.#speaker.post(event),
      readKernel: () => this.state,
      setScope: (scope) => watches.setScope(scope),
      publish: (isInLayer2) => heartbeat.setInLayer2(isInLayer2),
    });
    const kubelets = new KubeletWatcher({
      clock,
      scheduler: systemScheduler,
      openConnection,
      post: (input) => this.#speaker.post(input),
    });
    this.onStep(() => kubelets.update(this.state));
    if (flags.announceEvery > 0) setInterval(() => this.#speaker.announceAgain(), flags.announceEvery * 1_000);
  }

  get state(): SpeakerState {
    return this.#speaker.state;
  }

  get links(): readonly Link[] {
    return this.#speaker.links;
  }

  get isWatchDown(): boolean {
    return !this.state.canEvaluateLeases;
  }

  findDhcpRole(pool: DhcpPoolRequest): DhcpRole | undefined {
    return findDhcpRole(this.state, pool);
  }

  setAvoidsDeadNodes(setting: boolean | "all"): void {
    this.#speaker.post({ type: "avoid-dead-nodes", setting });
  }

  /** Adds a listener that is called after each step of the main loop. */
  onStep(listener: () => void): void {
    this.#stepListeners.push(listener);
  }

  onWatchEvent(event: WatchEvent): void {
    this.#membership.onWatchEvent(event);
  }

  onLease(node: string, lease: SpeakerLease | undefined): void {
    this.#speaker.post({ type: "lease", input: lease ? { type: "lease", lease } : { type: "gone", node } });
  }

  onOwnLease(lease: SpeakerLease): void {
    this.#membership.onOwnLease(lease);
  }

  onScope(scope: WatchScope): void {
    this.#membership.onScope(scope);
  }

  onHeartbeatEvent(event: HeartbeatEvent): void {
    for (const input of heartbeatEventToInputs(event)) this.#speaker.post(input);
  }

  onProxyReady(ready: boolean): void {
    this.#speaker.post({ type: "proxy", ready });
    this.#checkProxyProcess();
  }

  poll(): void {
    this.#speaker.readKernel();
    this.#membership.poll();
    this.#checkProxyProcess();
  }

  #checkProxyProcess(): void {
    const hasStopped = this.#context.proxy.hasStopped();
    if (hasStopped !== this.state.hasProxyStopped) this.#speaker.post({ type: "proxy-process", hasStopped });
  }

  notReady(): string | undefined {
    return this.#speaker.notReady();
  }

  notAlive(): string | undefined {
    return this.#speaker.notAlive();
  }

  leave(): Promise<void> {
    return this.#speaker.leave();
  }

  stop(): Promise<void> {
    return this.#frames.close();
  }

  /**
   * Starts the heartbeat once the previous process's Lease is known. That Lease may list lost uplinks, which the uplink
   * check posts to the main loop. setImmediate lets the loop process the list first, so that the first Lease write does
   * not report those uplinks as working.
   */
  #startHeartbeat(): void {
    const { flags, node, clock, heartbeat, proxy } = this.#context;
    const lease = this.state.peerLeases.peers.get(node)?.lease;
    proxy.startWait();
    if (wasProxyReady(lease, clock.wallMs(), uptime())) proxy.assumeReady();
    if (flags.uplinkCheck) this.#startUplinkCheck(lease?.nodeInfo.uplinkLost ?? []);
    setImmediate(() => heartbeat.start());
  }

  /** Pings the default gateways until the process exits. */
  #startUplinkCheck(initiallyLost: readonly string[]): void {
    startUplinkMonitor({
      log: this.#context.log,
      initiallyLost,
      interfaces: () => this.state.interfaces.map((iface) => iface.name),
      targets: () => uplinkTargets(this.state.listening.interfaces, this.state.gateways),
      onLost: (interfaces) => this.#speaker.post({ type: "uplink", lost: interfaces }),
    });
  }
}

/**
 * Whether the previous speaker reported kube-proxy as ready. Its Lease is trusted only if it was renewed so recently
 * that the node cannot have rebooted since.
 */
export function wasProxyReady(lease: SpeakerLease | undefined, wallMs: number, uptimeSeconds: number): boolean {
  if (lease === undefined || !lease.nodeInfo.proxyReady) return false;
  // No node reboots within the default duration, but it can within a longer one.
  const maxAgeSeconds = Math.min(lease.leaseSeconds, Math.max(DEFAULT_LEASE_SECONDS, uptimeSeconds));
  return Math.abs(wallMs - Date.parse(lease.renewTime)) < maxAgeSeconds * 1_000;
}
