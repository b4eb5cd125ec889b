/**
 * An isolated node has a carrier and API access, but cannot send or cannot receive on the segment. It has never
 * announced an address, so no peer's failure detector evaluates it. Clients must be served by the other nodes.
 */
import { describe, expect, test } from "@jest/globals";
import { rendezvousOrder } from "../../../speaker/layer2/candidates/rendezvous.ts";
import { NO_MUTATION } from "../mutation/mutation.ts";
import { describeMoves } from "../mutation/scenarios/common.ts";
import * as scenarios from "../mutation/scenarios/isolated.ts";
import { injectFault } from "../random/faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, settledCluster } from "../scenarios/fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { nodeObject, serviceAddress, virtualIP } from "../world/objects.ts";

const FAULTS = ["dead-port", "mute", "deaf"] as const;

describe.each(FAULTS)("a standby node is isolated (%s)", (fault) => {
  test("an ineligible holder hands over to the connected node", () => {
    expect(scenarios.holderHandsOver(fault)(NO_MUTATION)).toEqual([]);
  });

  test("a holder that shuts down is replaced by the connected node", () => {
    expect(scenarios.holderShutsDown(fault)(NO_MUTATION)).toEqual([]);
  });

  test("the first addresses go to connected nodes", () => {
    expect(scenarios.firstAddresses(fault)(NO_MUTATION)).toEqual([]);
  });

  test.each([0, 500, 2_000, 4_000, 6_000])(
    "clients recover within ten seconds if the fault begins %i ms before a hand-over",
    (beforeMs) => {
      expect(scenarios.isolatedBeforeHandOver(fault, beforeMs)(NO_MUTATION)).toEqual([]);
    },
  );

  test("a preferred node gets no address until it is connected again", () => {
    const { cluster, others } = settledCluster({ addresses: 6 });
    const [broken = ""] = others;
    injectFault(cluster, fault, broken, 120_000);
    cluster.run(scenarios.ISOLATION_PUBLISHED_MS);
    cluster.resetOutages();
    cluster.moves.length = 0;
    const preferred = [{ weight: 10, selector: { matchLabels: { edge: "yes" }, matchExpressions: [] } }];
    cluster.api.putNode(broken, nodeObject({ labels: { edge: "yes" } }));
    for (const vip of cluster.api.vips.values()) cluster.api.putVip({ ...vip, l2: { ...vip.l2, preferred } });
    cluster.run(110_000);
    expect(describeMoves(cluster)).toBe("");
    cluster.run(40_000);
    expect(cluster.holder(ADDRESS)).toBe(broken);
    expect(scenarios.clientOutageWithin(cluster, 300)).toEqual([]);
  });
});

test("a node with a dead port does not take over from a working holder whose Lease expired", () => {
  expect(scenarios.holderLeaseExpires(NO_MUTATION)).toEqual([]);
});

test("an isolated node declines a hand-over from a holder that does not know of the isolation yet", () => {
  expect(scenarios.namedTooEarly(NO_MUTATION)).toEqual([]);
});

describe("isolation changes nothing when no better node exists", () => {
  /** Isolates all nodes from each other, as when a private VLAN is switched on. There is no router. */
  function allIsolated() {
    const story = settledCluster({ gateway: false, addresses: 3 });
    story.cluster.network.isolated = true;
    story.cluster.run(12_000);
    return story;
  }

  test("nothing moves when all nodes are isolated", () => {
    const { cluster } = allIsolated();
    cluster.run(60_000);
    expect(describeMoves(cluster)).toBe("");
    expect(scenarios.clientOutageWithin(cluster, 0)).toEqual([]);
  });

  test("new addresses, a node that leaves and a node that dies are handled as usual when all nodes are isolated", () => {
    const { cluster, holder } = allIsolated();
    const before = cluster.timeline.now;
    cluster.api.putVip(virtualIP(serviceAddress(10), 0));
    cluster.run(2_000);
    expect(cluster.invariants.announcingNodes(serviceAddress(10))).toHaveLength(1);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(5_000);
    expect(scenarios.clientOutageWithin(cluster, 2_000)).toEqual([]);
    cluster.api.putNode(holder, nodeObject());
    injectFault(cluster, "power", cluster.holder(ADDRESS) ?? "", FOR_LONG_MS);
    cluster.run(20_000);
    expect(cluster.timeline.now - before).toBeLessThan(30_000);
    expect(allViolations(cluster)).toEqual([]);
    expect(scenarios.clientOutageWithin(cluster, 13_300)).toEqual([]);
  });

  test("the first address is announced in a private VLAN without a router", () => {
    const cluster = new Cluster({ seed: 7, nodes: 3, addresses: 0, gateway: false });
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
    const cluster = new Cluster({ seed: 7, nodes: 1, addresses: 0, gateway: false });
    cluster.run(12_000);
    cluster.api.putVip(virtualIP(serviceAddress(0), 0));
    cluster.run(600);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([1, 2, 3])("many first addresses created at once each go to their first candidate (seed %i)", (seed) => {
    const cluster = new Cluster({ seed, nodes: 8, addresses: 0, drift: 0.01 });
    cluster.run(12_000);
    const all = Array.from({ length: 12 }, (_, index) => serviceAddress(index));
    for (const address of all) cluster.api.putVip(virtualIP(address, 0));
    cluster.run(3_000);
    const nodes = [...cluster.processes.keys()];
    expect(all.map((address) => cluster.holder(address))).toEqual(all.map((one) => rendezvousOrder(one, nodes)[0]));
    expect(cluster.moves).toHaveLength(all.length);
  });

  test("an isolated node holds the address if the only other node is ineligible", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 2 });
    injectFault(cluster, "dead-port", others[0] ?? "", FOR_LONG_MS);
    cluster.run(scenarios.ISOLATION_PUBLISHED_MS);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(5_000);
    expect(allViolations(cluster)).toEqual([]);
    expect(cluster.holder(ADDRESS)).toBe(others[0]);
  });

  test.each([1, 2, 3])(
    "the last node takes over on Lease expiry when both others lose power at once (seed %i)",
    (seed) => {
      const { cluster, others } = settledCluster({ seed, gateway: false, addresses: 6 });
      for (const node of others) injectFault(cluster, "power", node, FOR_LONG_MS);
      cluster.run(20_000);
      expect(allViolations(cluster)).toEqual([]);
      expect(scenarios.clientOutageWithin(cluster, 13_300)).toEqual([]);
    },
  );
});
