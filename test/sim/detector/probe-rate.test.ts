/**
 * The probes that each node's failure detector sends and receives are bounded, whatever the number of nodes and
 * addresses. Real detectors run with real watch plans, and every probe gets a reply. Probes are counted per second from
 * startup.
 */
import { describe, expect, test } from "@jest/globals";
import { createDetector, stepDetector } from "../../../speaker/layer2/detector/detector.ts";
import type { DetectorInput, DetectorProbe } from "../../../speaker/layer2/detector/types.ts";
import { nodesWatchedBy } from "../../../speaker/layer2/node/watch-plan.ts";
import { IS_FULL } from "../../scale.ts";
import { addressOf, linkLocalOf, macOf } from "../world/objects.ts";
import { Timeline } from "../world/timeline.ts";
import { buildSegmentPlan, type HeldBy, INTERFACE, spreadAddresses } from "./watch-plans.ts";

interface Counts {
  /** The most probes for Service addresses in any second. Speakers reply to these. */
  services: number;
  /** The most probes for node addresses in any second. Kernels reply to these. */
  nodes: number;
}

class Segment {
  readonly timeline = new Timeline();
  readonly #names: readonly string[];
  readonly #ofMac: ReadonlyMap<string, string>;
  readonly #heldBy: HeldBy;
  /** Probe counts by category, node and second. */
  readonly #counted = new Map<string, number>();

  constructor(nodes: number, addresses: number) {
    this.#names = Array.from({ length: nodes }, (_, index) => `n${index + 1}`);
    this.#ofMac = new Map(this.#names.map((name) => [macOf(name), name]));
    this.#heldBy = spreadAddresses(this.#names, addresses);
    for (const name of running(this.#names, this.#names[0] ?? "")) this.#run(name);
  }

  worst(direction: "sent" | "asked"): Counts {
    const worst: Counts = { services: 0, nodes: 0 };
    for (const [key, count] of this.#counted) {
      const [which, about] = key.split(" ");
      if (which !== direction) continue;
      if (about === "services") worst.services = Math.max(worst.services, count);
      else worst.nodes = Math.max(worst.nodes, count);
    }
    return worst;
  }

  /** The counts of the last full second. */
  lastSecond(direction: "sent" | "asked"): Counts {
    const last = String(Math.floor(this.timeline.now / 1_000) - 1);
    const worst: Counts = { services: 0, nodes: 0 };
    for (const [key, count] of this.#counted) {
      const [which, about, , second] = key.split(" ");
      if (which !== direction || second !== last) continue;
      if (about === "services") worst.services = Math.max(worst.services, count);
      else worst.nodes = Math.max(worst.nodes, count);
    }
    return worst;
  }

  #run(name: string): void {
    let detector = createDetector();
    let serial = 0;
    const step = (input: DetectorInput): void => {
      const { state, effects, wakeAt } = stepDetector(detector, input, this.timeline.now);
      detector = state;
      for (const effect of effects) {
        if (effect.type === "verdict") throw new Error(`${name} judges ${effect.verdict.node}`);
        if (effect.type === "send-probe") this.#ask(name, effect.probe, (mac) => step(replyTo(effect.probe, mac)));
      }
      const own = ++serial;
      if (wakeAt === undefined) return;
      this.timeline.afterQuiet(Math.max(0, wakeAt - this.timeline.now) + 0.001, () => {
        if (own === serial) step({ type: "tick" });
      });
    };
    // Stagger the starts.
    this.timeline.afterQuiet((this.#names.indexOf(name) * 37) % 1_000, () =>
      step({ type: "plan", plan: { segments: [buildSegmentPlan(name, this.#names, this.#heldBy)] } }),
    );
  }

  #ask(from: string, { address, mac }: DetectorProbe, answer: (mac: string) => void): void {
    const to = this.#ofMac.get(mac) ?? "";
    const about = address === addressOf(to) || address === linkLocalOf(to) ? "nodes" : "services";
    this.#count("sent", about, from);
    this.#count("asked", about, to);
    this.timeline.afterQuiet(0.4, () => answer(mac));
  }

  #count(direction: "sent" | "asked", about: string, node: string): void {
    const key = `${direction} ${about} ${node} ${Math.floor(this.timeline.now / 1_000)}`;
    this.#counted.set(key, (this.#counted.get(key) ?? 0) + 1);
  }
}

function replyTo({ address }: DetectorProbe, mac: string): DetectorInput {
  return { type: "heard", replies: [{ interface: INTERFACE, address, mac }], alarms: [] };
}

/**
 * On a large segment only some detectors run: one node, its three watchers and a few more. The other nodes only reply.
 * All probes for the first node's Service addresses come from its watchers.
 */
function running(names: readonly string[], first: string): readonly string[] {
  const isWatcher = (name: string): boolean => {
    const others = names.filter((one) => one !== name);
    return nodesWatchedBy(name, others).has(first);
  };
  return names.filter((name, index) => index < RUNNING_MAX || isWatcher(name));
}

const RUNNING_MAX = 12;
/** Probes for Service addresses: ten a second to each of the three watched nodes. */
const STEADY_STATE_MAX = 30;
/** At startup, each newly discovered speaker is probed once as well, at most thirty a second per family. */
const SERVICES_MAX = 60;
/**
 * Probes for node addresses: unknown nodes at 33 a second, spread by a hash, and then all nodes in rotation at ten a
 * second.
 */
const NODES_MAX = 55;

describe("a node's probes per second are bounded, counting both families together", () => {
  const large = [[300, 6_000, 12]] as const;
  test.each([[3, 500, 20], [30, 3_000, 12], ...(IS_FULL ? large : [])] as const)(
    "%i nodes, %i addresses",
    (nodes, addresses, seconds) => {
      const segment = new Segment(nodes, addresses);
      segment.timeline.runUntil(seconds * 1_000, () => {});
      for (const direction of ["sent", "asked"] as const) {
        const { services, nodes: own } = segment.worst(direction);
        expect({ direction, services, own, within: services <= SERVICES_MAX && own <= NODES_MAX }).toMatchObject({
          within: true,
        });
      }
      // In the steady state a node probes only those three for Service addresses, and three nodes probe it.
      expect(segment.lastSecond("sent").services).toBeLessThanOrEqual(STEADY_STATE_MAX);
      expect(segment.lastSecond("asked").services).toBeLessThanOrEqual(STEADY_STATE_MAX);
      expect(segment.lastSecond("asked").services).toBeGreaterThan(0);
    },
  );
});
