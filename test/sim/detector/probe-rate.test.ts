/**
 * The probes that each node's failure detector sends and receives are bounded, whatever the number of nodes and
 * addresses. Real detectors run with real probe plans, and every probe gets a reply. Probes are counted per second from
 * startup.
 */
import { describe, expect, test } from "@jest/globals";
import { nodesMonitoredBy } from "../../../speaker/layer2/node/probe-plan.ts";
import { IS_FULL } from "../../scale.ts";
import { type CountedProbe, Detectors } from "./detectors.ts";

/** For each second since the start, the most such probes at any node. */
function countsPerSecond(segment: Detectors, filter: Partial<CountedProbe>): readonly number[] {
  const byNode = segment.probeTimes(filter).map((times) => Map.groupBy(times, (atMs) => Math.floor(atMs / 1_000)));
  return Array.from({ length: segment.timeline.now / 1_000 }, (_, second) =>
    Math.max(...byNode.map((bySecond) => bySecond.get(second)?.length ?? 0)),
  );
}

/**
 * On a large segment only some detectors run: one node, its three monitors and a few more. The other nodes only reply.
 * All probes for the first node's Service addresses come from its monitors.
 */
function running(names: readonly string[], first: string): readonly string[] {
  const isMonitor = (name: string): boolean => {
    const others = names.filter((other) => other !== name);
    return nodesMonitoredBy(name, others).has(first);
  };
  return names.filter((name, index) => index < RUNNING_MAX || isMonitor(name));
}

const RUNNING_MAX = 12;
/** Probes for Service addresses: ten a second to each of the three monitored nodes. */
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
      const segment = new Detectors({ nodes, addresses });
      for (const name of running(segment.names, "n1")) {
        // Stagger the starts.
        segment.timeline.afterQuiet((segment.names.indexOf(name) * 37) % 1_000, () => segment.start(name));
      }
      segment.run(seconds * 1_000);
      expect(segment.verdicts).toEqual([]);
      for (const direction of ["sent", "received"] as const) {
        const forServices = countsPerSecond(segment, { direction, target: "service" });
        expect(Math.max(...forServices)).toBeLessThanOrEqual(SERVICES_MAX);
        expect(Math.max(...countsPerSecond(segment, { direction, target: "node" }))).toBeLessThanOrEqual(NODES_MAX);
        // In the steady state a node probes only those three for Service addresses, and three nodes probe it.
        expect(forServices.at(-1)).toBeLessThanOrEqual(STEADY_STATE_MAX);
        expect(forServices.at(-1)).toBeGreaterThan(0);
      }
    },
  );
});
