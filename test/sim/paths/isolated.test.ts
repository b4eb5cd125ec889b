/**
 * An isolated node has a carrier and API access, but cannot send or cannot receive on the segment. It has never
 * announced an address, so no peer's failure detector evaluates it. Clients must be served by the other nodes.
 */
import { describe, expect, test } from "@jest/globals";
import { rendezvousOrder } from "../../../speaker/layer2/candidates/rendezvous.ts";
import { injectFault } from "../faults.ts";
import {
  ADDRESS,
  allViolations,
  EDGE,
  FOR_LONG_MS,
  firstSeeds,
  preferEdgeNodes,
  runUntil,
  settledCluster,
} from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { nodeObject, serviceAddress, virtualIP } from "../world/objects.ts";

const FAULTS = ["dead-port", "mute", "deaf"] as const;
/** The indexes of the two standby nodes, one of which is the first candidate. */
const STANDBYS = [0, 1];
/** By then an isolated node has noticed, and has published that in its next Lease renewal. */
const ISOLATION_PUBLISHED_MS = 10_500;
/**
 * The maximum client outage, whenever the fault occurs: the node notices within 6.2 s, waits 3 s to see whether all
 * nodes are affected, and hands over.
 */
const MAX_OUTAGE_MS = 10_000;
/** The maximum client outage for a timely move. */
const MOVE_MS = 300;

function withIsolatedStandby(fault: (typeof FAULTS)[number], standby: number) {
  const scenario = settledCluster();
  const isolated = scenario.others[standby] ?? "";
  injectFault(scenario.cluster, fault, isolated, FOR_LONG_MS);
  return { ...scenario, isolated };
}

function expectOutageWithin(cluster: Cluster, ms: number): void {
  expect(cluster.longestOutageMs).toBeLessThanOrEqual(ms);
  expect(allViolations(cluster)).toEqual([]);
}

describe.each(FAULTS)("a standby node is isolated (%s)", (fault) => {
  test.each(STANDBYS)("an ineligible holder hands over to the connected node (standby %i)", (standby) => {
    const { cluster, holder } = withIsolatedStandby(fault, standby);
    cluster.run(ISOLATION_PUBLISHED_MS);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(15_000);
    expectOutageWithin(cluster, MOVE_MS);
  });

  test.each(STANDBYS)("a holder that shuts down is replaced by the connected node (standby %i)", (standby) => {
    const { cluster, holder } = withIsolatedStandby(fault, standby);
    cluster.run(ISOLATION_PUBLISHED_MS);
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    cluster.run(15_000);
    expectOutageWithin(cluster, MOVE_MS);
  });

  test("the first addresses go to connected nodes, although no speaker has probed before", () => {
    const cluster = new Cluster({ nodes: 3, addresses: 0 });
    cluster.run(12_000);
    injectFault(cluster, fault, "n1", FOR_LONG_MS);
    cluster.run(3_000);
    for (let index = 0; index < 9; index++) cluster.api.putVip(virtualIP(serviceAddress(index), 0));
    cluster.run(10_000);
    expectOutageWithin(cluster, 5_000);
  });

  test.each([0, 500, 2_000, 4_000, 6_000])(
    "clients recover within ten seconds if the fault begins %i ms before a hand-over",
    (beforeMs) => {
      for (const standby of STANDBYS) {
        const { cluster, holder } = withIsolatedStandby(fault, standby);
        cluster.run(beforeMs);
        cluster.api.putNode(holder, nodeObject({ outOfService: true }));
        cluster.run(20_000);
        expectOutageWithin(cluster, MAX_OUTAGE_MS);
      }
    },
  );

  test("a preferred node gets no address until it is connected again", () => {
    const { cluster, others } = settledCluster({ addresses: 6 });
    const [broken = ""] = others;
    injectFault(cluster, fault, broken, 120_000);
    cluster.run(ISOLATION_PUBLISHED_MS);
    cluster.resetOutages();
    cluster.moves.length = 0;
    cluster.api.putNode(broken, nodeObject({ labels: EDGE }));
    preferEdgeNodes(cluster);
    cluster.run(110_000);
    expect(cluster.moves).toEqual([]);
    cluster.run(40_000);
    expect(cluster.holder(ADDRESS)).toBe(broken);
    expectOutageWithin(cluster, 300);
  });
});

describe.each(STANDBYS)("standby %i", (standby) => {
  test("with a dead port, does not take over from a working holder whose Lease expired", () => {
    const { cluster, holder } = withIsolatedStandby("dead-port", standby);
    cluster.run(3_000);
    injectFault(cluster, "cut-off", holder, 25_000);
    cluster.run(60_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expectOutageWithin(cluster, 0);
  });

  test("if deaf, declines a hand-over from a holder that does not know of the isolation yet", () => {
    const { cluster, holder, isolated } = withIsolatedStandby("deaf", standby);
    const [process] = cluster.processes.get(isolated) ?? [];
    cluster.api.slowMs = 2_000;
    runUntil(cluster, () => process?.state.connectivity.get("eth0")?.connected === false, MAX_OUTAGE_MS, 10);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(20_000);
    expect(cluster.moves.map(({ node }) => node)).not.toContain(isolated);
    expectOutageWithin(cluster, 1_000);
  });

  // The third node's speaker restarts after the fault, so it has never had a reply from the deaf node.
  test("if deaf, hands an address on although no peer can declare it failed", () => {
    const { cluster, holder, others, isolated } = withIsolatedStandby("deaf", standby);
    for (const node of others) if (node !== isolated) injectFault(cluster, "crash-and-restart", node, 0);
    cluster.run(2_000);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(20_000);
    expectOutageWithin(cluster, MAX_OUTAGE_MS);
  });
});

describe("isolation changes nothing when no better node exists", () => {
  /** Isolates all nodes from each other, as when a private VLAN is switched on. There is no router. */
  function allIsolated() {
    const scenario = settledCluster({ gateway: false, addresses: 3 });
    scenario.cluster.network.isolated = true;
    scenario.cluster.run(12_000);
    return scenario;
  }

  test("nothing moves when all nodes are isolated", () => {
    const { cluster } = allIsolated();
    cluster.run(60_000);
    expect(cluster.moves).toEqual([]);
    expectOutageWithin(cluster, 0);
  });

  test("a dead holder is replaced on Lease expiry when all nodes are isolated", () => {
    const { cluster, holder } = allIsolated();
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(20_000);
    expectOutageWithin(cluster, 13_300);
  });

  test("new addresses, a node that leaves and a node that dies are handled as usual when all nodes are isolated", () => {
    const { cluster, holder } = allIsolated();
    const before = cluster.timeline.now;
    cluster.api.putVip(virtualIP(serviceAddress(10), 0));
    cluster.run(2_000);
    expect(cluster.invariants.announcingNodes(serviceAddress(10))).toHaveLength(1);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(5_000);
    expectOutageWithin(cluster, 2_000);
    cluster.api.putNode(holder, nodeObject());
    injectFault(cluster, "power", cluster.holder(ADDRESS) ?? "", FOR_LONG_MS);
    cluster.run(20_000);
    expect(cluster.timeline.now - before).toBeLessThan(30_000);
    expectOutageWithin(cluster, 13_300);
  });

  test("the first address is announced in a private VLAN without a router", () => {
    const cluster = new Cluster({ nodes: 3, addresses: 0, gateway: false });
    cluster.network.isolated = true;
    cluster.run(12_000);
    cluster.api.putVip(virtualIP(serviceAddress(0), 0));
    cluster.run(3_000);
    expect(allViolations(cluster)).toEqual([]);
    // From now on the nodes know that they are isolated, so they do not wait.
    cluster.api.putVip(virtualIP(serviceAddress(1), 0));
    cluster.run(600);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a single node without a router announces its first address at once", () => {
    const cluster = new Cluster({ nodes: 1, addresses: 0, gateway: false });
    cluster.run(12_000);
    cluster.api.putVip(virtualIP(serviceAddress(0), 0));
    cluster.run(600);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each(firstSeeds(3))(
    "many first addresses created at once each go to their first candidate (seed %i)",
    (seed) => {
      const cluster = new Cluster({ seed, nodes: 8, addresses: 0, drift: 0.01 });
      cluster.run(12_000);
      const all = Array.from({ length: 12 }, (_, index) => serviceAddress(index));
      for (const address of all) cluster.api.putVip(virtualIP(address, 0));
      cluster.run(3_000);
      const nodes = [...cluster.processes.keys()];
      expect(all.map((address) => cluster.holder(address))).toEqual(
        all.map((address) => rendezvousOrder(address, nodes)[0]),
      );
      expect(cluster.moves).toHaveLength(all.length);
    },
  );

  test("an isolated node holds the address if the only other node is ineligible", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 2 });
    injectFault(cluster, "dead-port", others[0] ?? "", FOR_LONG_MS);
    cluster.run(ISOLATION_PUBLISHED_MS);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(5_000);
    expect(allViolations(cluster)).toEqual([]);
    expect(cluster.holder(ADDRESS)).toBe(others[0]);
  });

  test.each(firstSeeds(3))(
    "the last node takes over on Lease expiry when both others lose power at once (seed %i)",
    (seed) => {
      const { cluster, others } = settledCluster({ seed, gateway: false, addresses: 6 });
      for (const node of others) injectFault(cluster, "power", node, FOR_LONG_MS);
      cluster.run(20_000);
      expectOutageWithin(cluster, 13_300);
    },
  );
});
