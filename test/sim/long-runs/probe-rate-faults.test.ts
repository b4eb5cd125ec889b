/**
 * The probe rate of each node stays within a bound, independent of the number of nodes and addresses, while a node dies
 * or frames are lost. Only the failure detectors run (see detector/detectors.ts). detector/probe-rate.test.ts covers
 * the steady state and startup.
 */
import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { Detectors, type Options } from "../detector/detectors.ts";

/**
 * The maximum probes that a node sends or receives (unicast or broadcast) in any second and in any 100 ms. The most
 * measured while a node dies: 159 sent, 248 received. With 20 % loss on every path, each of 30 nodes sends 114 a
 * second, and each of 300 nodes about 440, which exceeds the bound.
 */
const MAX_PER_SECOND = 300;
const MAX_PER_100_MS = 150;
/**
 * The maximum broadcasts: each of three monitors sends an alarm, the last three probes of its burst and one for the
 * node's own address. After that, one a second.
 */
const MAX_BROADCASTS = 18;
/** The detection time with the worst timing of monitor and alarm. */
const DETECTION_MS = 350;

const small: readonly Options[] = [
  { nodes: 3, addresses: 500 },
  { nodes: 30, addresses: 300 },
  { nodes: 30, addresses: 500, hasOneHolder: true },
];
const large: readonly Options[] = [
  // The largest number of nodes that share the same witnesses.
  { nodes: 120, addresses: 500, hasOneHolder: true },
  { nodes: 300, addresses: 600 },
  { nodes: 300, addresses: 500, hasOneHolder: true },
];

describe("the probe rate stays bounded while every node detects a dead node without the API server", () => {
  test.each(IS_FULL ? [...small, ...large] : small)("%j", (options) => {
    const segment = new Detectors(options);
    segment.startInSteadyState();
    segment.run(1_500);
    segment.kill("n1");
    const from = segment.timeline.now;
    // Long enough for the other nodes to check again.
    segment.run(options.nodes > 120 ? 1_500 : 6_000);
    for (const direction of ["sent", "received"] as const) {
      expect(segment.peakCount({ direction }, 1_000, from)).toBeLessThanOrEqual(MAX_PER_SECOND);
      expect(segment.peakCount({ direction }, 100, from)).toBeLessThanOrEqual(MAX_PER_100_MS);
    }
    const broadcasts = segment.peakCount({ direction: "received", isBroadcast: true }, 1_000, from);
    expect(broadcasts).toBeLessThanOrEqual(MAX_BROADCASTS);
    // Every node detects it about as soon as the first, with enough witnesses to take over.
    const first = new Map(
      [...segment.verdicts].reverse().map(({ by, atMs, verdict }) => [by, { atMs: atMs - from, verdict }]),
    );
    expect(first.size).toBe(options.nodes - 1);
    for (const { atMs, verdict } of first.values()) {
      expect(atMs).toBeLessThanOrEqual(DETECTION_MS);
      expect(verdict).toMatchObject({ node: "n1", kind: "gone" });
      expect(2 * verdict.reachableVoters).toBeGreaterThan(verdict.voters);
    }
  });
});

describe("20 % frame loss each way between thirty nodes, for a minute", () => {
  /** Per node. Thirty are steady probes. The rest are bursts, half of them triggered by other nodes' alarms. */
  const MEAN_MAX = 130;

  test("causes no verdict and at most 130 probes a second per node", () => {
    const nodes = 30;
    const segment = new Detectors({ nodes, addresses: 300, loss: 0.2 });
    segment.startInSteadyState();
    const seconds = IS_FULL ? 60 : 5;
    segment.run(seconds * 1_000);
    expect(segment.verdicts).toEqual([]);
    expect(segment.probeTimes({ direction: "sent" }).flat().length / nodes / seconds).toBeLessThanOrEqual(MEAN_MAX);
    expect(segment.peakCount({ direction: "sent" }, 1_000)).toBeLessThanOrEqual(MAX_PER_SECOND);
    expect(segment.peakCount({ direction: "received" }, 1_000)).toBeLessThanOrEqual(MAX_PER_SECOND);
  });
});
