/**
 * Scenarios with an isolated node: it has a carrier and API access, but cannot send or cannot receive on the segment.
 * They are evaluated by the outage that clients see.
 */
import { begin, type Fault } from "../../random/faults.ts";
import { ADDRESS, FOR_LONG_MS, type Story, settled, unsound } from "../../stories/story.ts";
import { Cluster } from "../../world/cluster.ts";
import { nodeObject, serviceAddress, virtualIP } from "../../world/objects.ts";
import type { Sabotage } from "../sabotage.ts";
import { expected, type SabotageStory, told } from "./common.ts";

/** By then an isolated node has noticed, and has published that in its next Lease renewal. */
export const KNOWN_MS = 10_500;
/**
 * The maximum client outage, whenever the fault occurs: the node notices within 6.2 s, waits 3 s to see whether all
 * nodes are affected, and hands over.
 */
export const ANSWERED_MS = 10_000;
/** The maximum client outage for a timely move. */
const MOVE_MS = 300;

export type OneSided = Extract<Fault, "dead-port" | "mute" | "deaf">;

/** Runs a scenario twice, with the fault on each of the two standby nodes. */
function bothWays(sabotage: Sabotage, tell: (story: Story, broken: string) => readonly string[]): readonly string[] {
  return [0, 1].flatMap((which) => {
    const story = settled({ sabotage });
    return tell(story, story.others[which] ?? "");
  });
}

export function hostsAnsweredWithin(cluster: Cluster, ms: number): readonly string[] {
  const outage = cluster.longestOutageMs;
  return [
    ...cluster.invariants.violations,
    ...expected(outage <= ms, `client outage of ${Math.round(outage)} ms, moved: ${told(cluster)}`),
  ];
}

/** The holder becomes ineligible while a standby node is isolated. */
export function handedOn(fault: OneSided): SabotageStory {
  return (sabotage) =>
    bothWays(sabotage, ({ cluster, holder }, broken) => {
      begin(cluster, fault, broken, FOR_LONG_MS);
      cluster.run(KNOWN_MS);
      cluster.api.putNode(holder, nodeObject({ outOfService: true }));
      cluster.run(15_000);
      return [...hostsAnsweredWithin(cluster, MOVE_MS), ...unsound(cluster)];
    });
}

export function left(fault: OneSided): SabotageStory {
  return (sabotage) =>
    bothWays(sabotage, ({ cluster, holder }, broken) => {
      begin(cluster, fault, broken, FOR_LONG_MS);
      cluster.run(KNOWN_MS);
      begin(cluster, "sigterm", holder, FOR_LONG_MS);
      cluster.run(15_000);
      return [...hostsAnsweredWithin(cluster, MOVE_MS), ...unsound(cluster)];
    });
}

/** The first addresses are created in a cluster whose speakers have never probed before. */
export function firstEver(fault: OneSided): SabotageStory {
  return (sabotage) => {
    const cluster = new Cluster({ seed: 7, nodes: 3, addresses: 0, sabotage });
    cluster.run(12_000);
    begin(cluster, fault, "n1", FOR_LONG_MS);
    cluster.run(3_000);
    for (let index = 0; index < 9; index++) cluster.api.putVip(virtualIP(serviceAddress(index), 0));
    cluster.run(10_000);
    return [...hostsAnsweredWithin(cluster, 5_000), ...unsound(cluster)];
  };
}

/** The holder loses only its API access, and keeps announcing. */
export const leaseRunsOut: SabotageStory = (sabotage) =>
  bothWays(sabotage, ({ cluster, holder }, broken) => {
    begin(cluster, "dead-port", broken, FOR_LONG_MS);
    cluster.run(3_000);
    begin(cluster, "cut-off", holder, 25_000);
    cluster.run(60_000);
    return [
      ...hostsAnsweredWithin(cluster, 0),
      ...expected(cluster.holder(ADDRESS) === holder, `moved: ${told(cluster)}`),
      ...unsound(cluster),
    ];
  });

/** The isolated node knows that it is isolated, but the holder does not yet, because API calls take two seconds. */
export const namedTooEarly: SabotageStory = (sabotage) =>
  bothWays(sabotage, ({ cluster, holder }, broken) => {
    begin(cluster, "deaf", broken, FOR_LONG_MS);
    const [process] = cluster.processes.get(broken) ?? [];
    while (process?.state.connectivity.get("eth0")?.connected === true) {
      cluster.run(10);
      cluster.api.slowMs = 2_000;
    }
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    for (let ran = 0; ran < 20_000; ran += 100) {
      cluster.run(100);
      if (cluster.invariants.answering(ADDRESS).includes(broken)) return [`${broken} did not decline the address`];
    }
    return hostsAnsweredWithin(cluster, 1_000);
  });

/**
 * No frames pass between nodes, there is no router, and the holder dies. Lease expiry decides, as in a private VLAN.
 */
export const nobodyHears: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, gateway: false, addresses: 3 });
  cluster.wire.isolated = true;
  cluster.run(12_000);
  begin(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(20_000);
  return [...hostsAnsweredWithin(cluster, 13_300), ...unsound(cluster)];
};

/** The fault is so recent that the node is handed the address before it can notice. */
export function brokenBefore(fault: OneSided, beforeMs: number): SabotageStory {
  return (sabotage) =>
    bothWays(sabotage, ({ cluster, holder }, broken) => {
      begin(cluster, fault, broken, FOR_LONG_MS);
      cluster.run(beforeMs);
      cluster.api.putNode(holder, nodeObject({ outOfService: true }));
      cluster.run(20_000);
      return [...hostsAnsweredWithin(cluster, ANSWERED_MS), ...unsound(cluster)];
    });
}

/**
 * The third node's speaker restarts after the fault. It has never had a reply from the deaf node, so it cannot declare
 * it failed.
 */
export const deafAndUnknown: SabotageStory = (sabotage) =>
  bothWays(sabotage, ({ cluster, holder, others }, broken) => {
    begin(cluster, "deaf", broken, FOR_LONG_MS);
    for (const node of others) if (node !== broken) begin(cluster, "crash-and-restart", node, 0);
    cluster.run(2_000);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(20_000);
    return [...hostsAnsweredWithin(cluster, ANSWERED_MS), ...unsound(cluster)];
  });
