/** Assembles layer 2 from its main loop, the frame worker, the group membership and the uplink check. */
import type { SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { uplinkTargets } from "../../eligibility/uplink.ts";
import { startUplinkMonitor } from "../../host/uplink-monitor.ts";
import type { HeartbeatEvent } from "../../lease/heartbeat-types.ts";
import type { WatchScope } from "../../node-watches.ts";
import type { Protocol, ProtocolContext } from "../../protocol.ts";
import { exitImmediately } from "../../sockets/libc.ts";
import type { WatchEvent } from "../../watches.ts";
import { FramePort } from "../worker/frame-port.ts";
import { heartbeatEventToInputs } from "./heartbeat-inputs.ts";
import { Layer2Membership } from "./layer2-membership.ts";
import { Layer2Speaker, type Layer2SpeakerOptions } from "./layer2-speaker.ts";

/** The calls from layer 2 to the rest of the speaker. */
interface Layer2Hooks extends Pick<Layer2SpeakerOptions, "relistIfStale" | "onReady" | "onStep"> {
  readonly setScope: (scope: WatchScope) => void;
}

export class Layer2Protocol implements Protocol {
  readonly speaker: Layer2Speaker;
  readonly membership: Layer2Membership;
  readonly #frames = new FramePort();
  readonly #context: ProtocolContext;

  constructor(context: ProtocolContext, { setScope, ...hooks }: Layer2Hooks) {
    const { flags, node, instance, api, clock, log, heartbeat } = context;
    this.#context = context;
    this.speaker = new Layer2Speaker({
      ...hooks,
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
      connectionDrainMs: flags.keepConnections ? flags.connectionDrainSeconds * 1_000 : undefined,
    });
    this.speaker.onForcedExit(async () => {
      // Exit, so that the container is restarted.
      await this.#frames.close();
      exitImmediately(1);
    });
    this.membership = new Layer2Membership({
      node,
      clock,
      log,
      post: (event) => this.speaker.post(event),
      readKernel: () => this.speaker.state,
      setScope,
      publish: (isInLayer2) => heartbeat.setInLayer2(isInLayer2),
    });
  }

  /** This node's Lease, as the main loop last saw it. */
  get ownLease(): SpeakerLease | undefined {
    return this.speaker.state.peerLeases.peers.get(this.#context.node)?.lease;
  }

  onWatchEvent(event: WatchEvent): void {
    this.membership.onWatchEvent(event);
  }

  /** Takes any speaker's Lease; undefined if it was deleted. */
  onLease(node: string, lease: SpeakerLease | undefined): void {
    this.speaker.post({ type: "lease", input: lease ? { type: "lease", lease } : { type: "gone", node } });
  }

  onHeartbeatEvent(event: HeartbeatEvent): void {
    for (const input of heartbeatEventToInputs(event)) this.speaker.post(input);
  }

  onProxyReady(ready: boolean): void {
    this.speaker.post({ type: "proxy", ready });
  }

  poll(): void {
    this.membership.poll();
  }

  takeOverProblem(): string | undefined {
    return this.speaker.notReady();
  }

  stop(): Promise<void> {
    return this.#frames.close();
  }

  /** Pings the default gateways until the process exits. Uplinks that `ownLease` lists as lost start as lost. */
  startUplinkCheck(): void {
    const { speaker } = this;
    startUplinkMonitor({
      log: this.#context.log,
      initiallyLost: this.ownLease?.nodeInfo.uplinkLost ?? [],
      interfaces: () => speaker.state.interfaces.map((iface) => iface.name),
      targets: () => uplinkTargets(speaker.state.listening.interfaces, speaker.state.gateways),
      onLost: (interfaces) => speaker.post({ type: "uplink", lost: interfaces }),
    });
  }
}
