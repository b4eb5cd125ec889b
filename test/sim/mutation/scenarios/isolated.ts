/**
 * Scenarios with an isolated node: it has a carrier and API access, but cannot send or cannot receive on the segment.
 * They are evaluated by the outage that clients see.
 */
import { type Fault, injectFault } from "../../random/faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, type Scenario, settledCluster } from "../../scenarios/fixtures.ts";
import { Cluster } from "../../world/cluster.ts";
import { nodeObject, serviceAddress, virtualIP } from "../../world/objects.ts";
import type { Mutation } from "../mutation.ts";
import { describeMoves, type MutationScenario, violationUnless } from "./common.ts";

/** By then an isolated node has noticed, and has published that in its next Lease renewal. */
export const ISOLATION_PUBLISHED_MS = 10_500;
/**
 * The maximum client outage, whenever the fault occurs: the node notices within 6.2 s, waits 3 s to see whether all
 * nodes are affected, and hands over.
 */
export const MAX_OUTAGE_MS = 10_000;
/** The maximum client outage for a timely move. */
const MOVE_MS = 300;

export type IsolationFault = Extract<Fault, "dead-port" | "mute" | "deaf">;

/** Runs a scenario twice, with the fault on each of the two standby nodes. */
function forEachStandby(
  mutation: Mutation,
  run: (scenario: Scenario, broken: string) => readonly string[],
): readonly string[] {
  return [0, 1].flatMap((which) => {
    const scenario = settledCluster({ mutation });
    return run(scenario, scenario.others[which] ?? "");
  });
}

export function clientOutageWithin(cluster: Cluster, ms: number): readonly string[] {
  const outage = cluster.longestOutageMs;
  return [
    ...cluster.invariants.violations,
    ...violationUnless(outage <= ms, `client outage of ${Math.round(outage)} ms, moved: ${describeMoves(cluster)}`),
  ];
}

/** The holder becomes ineligible while a standby node is isolated. */
export function holderHandsOver(fault: IsolationFault): MutationScenario {
  return (mutation) =>
    forEachStandby(mutation, ({ cluster, holder }, broken) => {
      injectFault(cluster, fault, broken, FOR_LONG_MS);
      cluster.run(ISOLATION_PUBLISHED_MS);
      cluster.api.putNode(holder, nodeObject({ outOfService: true }));
      cluster.run(15_000);
      return [...clientOutageWithin(cluster, MOVE_MS), ...allViolations(cluster)];
    });
}

export function holderShutsDown(fault: IsolationFault): MutationScenario {
  return (mutation) =>
    forEachStandby(mutation, ({ cluster, holder }, broken) => {
      injectFault(cluster, fault, broken, FOR_LONG_MS);
      cluster.run(ISOLATION_PUBLISHED_MS);
      injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
      cluster.run(15_000);
      return [...clientOutageWithin(cluster, MOVE_MS), ...allViolations(cluster)];
    });
}

/** The first addresses are created in a cluster whose speakers have never probed before. */
export function firstAddresses(fault: IsolationFault): MutationScenario {
  return (mutation) => {
    const cluster = new Cluster({ seed: 7, nodes: 3, addresses: 0, mutation });
    cluster.run(12_000);
    injectFault(cluster, fault, "n1", FOR_LONG_MS);
    cluster.run(3_000);
    for (let index = 0; index < 9; index++) cluster.api.putVip(virtualIP(serviceAddress(index), 0));
    cluster.run(10_000);
    return [...clientOutageWithin(cluster, 5_000), ...allViolations(cluster)];
  };
}

/** The holder loses only its API access, and keeps announcing. */
export const holderLeaseExpires: MutationScenario = (mutation) =>
  forEachStandby(mutation, ({ cluster, holder }, broken) => {
    injectFault(cluster, "dead-port", broken, FOR_LONG_MS);
    cluster.run(3_000);
    injectFault(cluster, "cut-off", holder, 25_000);
    cluster.run(60_000);
    return [
      ...clientOutageWithin(cluster, 0),
      ...violationUnless(cluster.holder(ADDRESS) === holder, `moved: ${describeMoves(cluster)}`),
      ...allViolations(cluster),
    ];
  });

/** The isolated node knows that it is isolated, but the holder does not yet, because API calls take two seconds. */
export const namedTooEarly: MutationScenario = (mutation) =>
  forEachStandby(mutation, ({ cluster, holder }, broken) => {
    injectFault(cluster, "deaf", broken, FOR_LONG_MS);
    const [process] = cluster.processes.get(broken) ?? [];
    while (process?.state.connectivity.get("eth0")?.connected === true) {
      cluster.run(10);
      cluster.api.slowMs = 2_000;
    }
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    for (let ran = 0; ran < 20_000; ran += 100) {
      cluster.run(100);
      if (cluster.invariants.announcingNodes(ADDRESS).includes(broken))
        return [`${broken} did not decline the address`];
    }
    return clientOutageWithin(cluster, 1_000);
  });

/**
 * No frames pass between nodes, there is no router, and the holder dies. Lease expiry decides, as in a private VLAN.
 */
export const allIsolated: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, gateway: false, addresses: 3 });
  cluster.network.isolated = true;
  cluster.run(12_000);
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(20_000);
  return [...clientOutageWithin(cluster, 13_300), ...allViolations(cluster)];
};

/** The fault is so recent that the node is handed the address before it can notice. */
export function isolatedBeforeHandOver(fault: IsolationFault, beforeMs: number): MutationScenario {
  return (mutation) =>
    forEachStandby(mutation, ({ cluster, holder }, broken) => {
      injectFault(cluster, fault, broken, FOR_LONG_MS);
      cluster.run(beforeMs);
      cluster.api.putNode(holder, nodeObject({ outOfService: true }));
      cluster.run(20_000);
      return [...clientOutageWithin(cluster, MAX_OUTAGE_MS), ...allViolations(cluster)];
    });
}

/**
 * The third node's speaker restarts after the fault. It has never had a reply from the deaf node, so it cannot declare
 * it failed.
 */
export const deafAndUnknown: MutationScenario = (mutation) =>
  forEachStandby(mutation, ({ cluster, holder, others }, broken) => {
    injectFault(cluster, "deaf", broken, FOR_LONG_MS);
    for (const node of others) if (node !== broken) injectFault(cluster, "crash-and-restart", node, 0);
    cluster.run(2_000);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(20_000);
    return [...clientOutageWithin(cluster, MAX_OUTAGE_MS), ...allViolations(cluster)];
  });
