/**
 * Runs only the failure detectors of the nodes on a segment, with probe plans from the real monitor ring, frame loss
 * and node deaths. Records the time of every probe that a node sends or receives.
 */

import type { DetectorEffect, DetectorProbe, ProbePlan, Verdict } from "../../../speaker/layer2/detector/types.ts";
import { nodesMonitoredBy } from "../../../speaker/layer2/node/probe-plan.ts";
import { seededRandom } from "../../seeded-random.ts";
import { addressOf, linkLocalOf, macOf, serviceAddress } from "../world/objects.ts";
import { Timeline } from "../world/timeline.ts";
import { DetectorNode } from "./detector-node.ts";

const INTERFACE = "eth0";
const ROUND_TRIP_MS = 0.4;

export interface Options {
  readonly nodes: number;
  readonly addresses: number;
  /** The first node holds all addresses. Otherwise they are spread round-robin. */
  readonly hasOneHolder?: boolean;
  /** The probability that a frame is lost, independently for each receiver of a broadcast. */
  readonly loss?: number;
}

export interface CountedProbe {
  readonly atMs: number;
  readonly direction: "sent" | "received";
  readonly isBroadcast: boolean;
  /** Speakers reply to probes for Service addresses, and kernels to those for node addresses. */
  readonly target: "service" | "node";
}

interface Host {
  readonly name: string;
  readonly mac: string;
  readonly vips: readonly string[];
  readonly detector: DetectorNode;
  readonly probes: CountedProbe[];
}

export class Detectors {
  readonly timeline = new Timeline();
  readonly verdicts: { readonly by: string; readonly atMs: number; readonly verdict: Verdict }[] = [];
  readonly names: readonly string[];
  /** By MAC. */
  readonly #hosts = new Map<string, Host>();
  readonly #nodeAddresses: ReadonlyMap<string, string>;
  readonly #loss: number;
  readonly #random = seededRandom(1);

  /** Every node replies to probes at once, but probes only after it is started. */
  constructor({ nodes, addresses, hasOneHolder = false, loss = 0 }: Options) {
    this.names = Array.from({ length: nodes }, (_, index) => `n${index + 1}`);
    this.#loss = loss;
    this.#nodeAddresses = new Map(
      this.names.flatMap((name) => [addressOf(name), linkLocalOf(name)].map((address) => [address, name])),
    );
    const all = Array.from({ length: addresses }, (_, index) => serviceAddress(index >> 1, index % 2 === 0 ? 4 : 6));
    const vipsOf = Map.groupBy(all, (_, index) => this.names[hasOneHolder ? 0 : index % nodes]);
    for (const name of this.names) {
      const detector = new DetectorNode(this.timeline, (effect) => this.#execute(host, effect));
      const host: Host = { name, mac: macOf(name), vips: vipsOf.get(name) ?? [], detector, probes: [] };
      this.#hosts.set(host.mac, host);
    }
  }

  /** Starts a node's detector, which must first discover its peers. */
  start(name: string): void {
    this.#detectorOf(name).input({ type: "plan", plan: this.#planOf(name) });
  }

  /** Starts all detectors as if each had had a reply from every peer, and were probing their node addresses in turn. */
  startInSteadyState(): void {
    const rotationMs = Math.max(3_000, this.names.length * 100);
    for (const name of this.names) {
      this.start(name);
      const detector = this.#detectorOf(name);
      const targets = [...detector.state.targets].map(([key, target]) => {
        const keepaliveAt = this.#random() * rotationMs;
        return [key, { ...target, lastReplyMs: 0, hasSpeakerReplied: true, keepaliveAt }] as const;
      });
      detector.state = { ...detector.state, targets: new Map(targets), dueMs: 0 };
      detector.resume();
    }
  }

  kill(name: string): void {
    this.#detectorOf(name).isStopped = true;
    this.#hosts.delete(macOf(name));
  }

  run(forMs: number): void {
    this.timeline.runUntil(this.timeline.now + forMs);
  }

  /** For each live node, the times of its probes that have the given properties. */
  probeTimes(filter: Partial<CountedProbe>, sinceMs = 0): readonly (readonly number[])[] {
    const keys = Object.keys(filter) as (keyof CountedProbe)[];
    return [...this.#hosts.values()].map(({ probes }) =>
      probes
        .filter((probe) => probe.atMs >= sinceMs && keys.every((key) => probe[key] === filter[key]))
        .map(({ atMs }) => atMs),
    );
  }

  /** The most such probes at any live node in any window of `windowMs`. */
  peakCount(filter: Partial<CountedProbe>, windowMs: number, sinceMs = 0): number {
    let peak = 0;
    for (const times of this.probeTimes(filter, sinceMs)) {
      for (let from = 0, to = 0; to < times.length; to++) {
        while ((times[from] as number) <= (times[to] as number) - windowMs) from++;
        peak = Math.max(peak, to - from + 1);
      }
    }
    return peak;
  }

  #detectorOf(name: string): DetectorNode {
    return (this.#hosts.get(macOf(name)) as Host).detector;
  }

  #planOf(name: string): ProbePlan {
    const peers = [...this.#hosts.values()].filter((host) => host.name !== name);
    const monitored = nodesMonitoredBy(
      name,
      peers.map((peer) => peer.name),
    );
    const targets = peers.map(({ name: node, mac, vips }) => ({
      node,
      mac,
      address4: addressOf(node),
      linkLocal: linkLocalOf(node),
      vips,
      monitored: monitored.has(node),
      isVoter: true,
      reportedUsGone: false,
    }));
    return { segments: [{ interface: INTERFACE, address4: addressOf(name), linkLocal: linkLocalOf(name), targets }] };
  }

  #execute(host: Host, effect: DetectorEffect): void {
    if (effect.type === "send-probe") this.#send(host, effect.probe);
    if (effect.type === "verdict")
      this.verdicts.push({ by: host.name, atMs: this.timeline.now, verdict: effect.verdict });
  }

  #send(from: Host, { address, mac }: DetectorProbe): void {
    const { now } = this.timeline;
    const owner = this.#nodeAddresses.get(address);
    const isBroadcast = mac === "";
    const probe = { atMs: now, isBroadcast, target: owner === undefined ? "service" : "node" } as const;
    from.probes.push({ ...probe, direction: "sent" });
    const atMs = now + ROUND_TRIP_MS;
    for (const to of isBroadcast ? this.#hosts.values() : [this.#hosts.get(mac)]) {
      if (to === undefined || to === from || this.#isLost()) continue;
      to.probes.push({ ...probe, direction: "received" });
      if (to.name === owner || to.vips.includes(address)) {
        if (!this.#isLost()) from.detector.receive({ atMs, reply: { interface: INTERFACE, address, mac: to.mac } });
      } else if (isBroadcast) to.detector.receive({ atMs, alarm: { interface: INTERFACE, address, mac: from.mac } });
    }
  }

  #isLost(): boolean {
    return this.#loss > 0 && this.#random() < this.#loss;
  }
}
