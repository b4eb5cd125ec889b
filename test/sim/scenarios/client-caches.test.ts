/**
 * What clients see: within one announcement round of any move, their neighbour caches point to the announcing node, and
 * a planned move causes no outage.
 */
import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { type Fault, injectFault } from "../faults.ts";
import {
  ADDRESS,
  allViolations,
  cachedNodes,
  firstSeeds,
  recordAnnouncements,
  setTrafficPolicy,
  settledCluster,
} from "../fixtures.ts";
import { percentiles } from "../random/outages.ts";
import type { Cluster } from "../world/cluster.ts";
import { endpointsOn, nodeObject, SERVICE } from "../world/objects.ts";

/** Tracks the longest time that a cache pointed to a non-announcing node while another node announced the address. */
function trackCaches(cluster: Cluster): { readonly longestMs: number } {
  const seen = { longestMs: 0 };
  const since = new Map<string, number>();
  const check = (): void => {
    for (const host of cluster.hosts) {
      for (const address of cluster.api.vips.keys()) {
        const key = `${host.name} ${address}`;
        const node = host.nodeOf(address);
        const announcers = cluster.invariants.announcingNodes(address);
        const needsRecheck = node !== undefined && announcers.length > 0 && !announcers.includes(node);
        if (needsRecheck && !since.has(key)) since.set(key, cluster.timeline.now);
        if (!needsRecheck) since.delete(key);
        else seen.longestMs = Math.max(seen.longestMs, cluster.timeline.now - (since.get(key) ?? 0));
      }
    }
    cluster.timeline.afterQuiet(1, check);
  };
  check();
  return seen;
}

const MIXED = { addresses: 3, addresses6: 3 } as const;

describe("a planned move causes no client outage and no stale cache entry", () => {
  const seeds = firstSeeds(IS_FULL ? 5 : 1);

  test.each(["sigterm", "rolling-update"] as const)("%s", (fault: Fault) => {
    for (const seed of seeds) {
      const { cluster, holder } = settledCluster({ seed, ...MIXED });
      const caches = trackCaches(cluster);
      injectFault(cluster, fault, holder, 20_000);
      cluster.run(15_000);
      expect({ seed, outageMs: cluster.longestOutageMs }).toEqual({ seed, outageMs: 0 });
      expect(cluster.invariants.longestGapMs).toBe(0);
      // Clients and the previous holder receive the same announcement at nearly the same time.
      expect(caches.longestMs).toBeLessThan(3);
      expect(allViolations(cluster)).toEqual([]);
    }
  });

  test("the holder goes out of service", () => {
    for (const seed of seeds) {
      const { cluster, holder } = settledCluster({ seed, ...MIXED });
      const caches = trackCaches(cluster);
      cluster.api.putNode(holder, nodeObject({ outOfService: true }));
      cluster.run(5_000);
      expect(cluster.holder(ADDRESS)).not.toBe(holder);
      expect({ seed, outageMs: cluster.longestOutageMs }).toEqual({ seed, outageMs: 0 });
      expect(caches.longestMs).toBeLessThan(3);
      expect(allViolations(cluster)).toEqual([]);
    }
  });

  test("the last ready endpoint of a node turns terminating", () => {
    const { cluster, holder, others } = settledCluster(MIXED);
    setTrafficPolicy(cluster, "Local");
    cluster.run(1_000);
    const caches = trackCaches(cluster);
    cluster.api.putEndpoints(SERVICE, endpointsOn(others, [holder, ...others]));
    cluster.run(5_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(cluster.longestOutageMs).toBe(0);
    expect(caches.longestMs).toBeLessThan(3);
    expect(allViolations(cluster)).toEqual([]);
  });
});

test("a new process that inherits a hand-over from its predecessor announces it, and all caches follow", () => {
  const { cluster, holder, others } = settledCluster({ nodes: 2, ...MIXED });
  const [other = ""] = others;
  const [old] = cluster.processes.get(other) ?? [];
  injectFault(cluster, "rolling-update", other, 0);
  cluster.run(5_900);
  // The holder misses the change, as with a lagging watch or an etcd restore.
  cluster.api.stallWatches(holder);
  for (let ran = 0; ran < 2_000 && cluster.processes.get(other)?.length === 2; ran += 5) cluster.run(5);
  cluster.resetOutages();
  cluster.unplug(holder);
  cluster.run(700);
  expect(cluster.api.vips.get(ADDRESS)?.holder).toMatchObject({ node: other, instance: old?.instance });
  expect(cachedNodes(cluster)).toEqual([other]);
  expect(cluster.longestOutageMs).toBeLessThan(500);
  expect(allViolations(cluster)).toEqual([]);
});

const SEEDS = firstSeeds(IS_FULL ? 40 : 2);

describe("a dead holder causes a client outage of under half a second, whatever the state of the cache", () => {
  test.each(["power", "unplug", "dead-port", "partition"] as const)("%s, over many seeds", (fault: Fault) => {
    const outages: number[] = [];
    for (const seed of SEEDS) {
      const { cluster, holder } = settledCluster({ seed, ...MIXED });
      injectFault(cluster, fault, holder, 100_000);
      cluster.run(4_000);
      outages.push(cluster.longestOutageMs);
      expect(cachedNodes(cluster)).toEqual([cluster.holder(ADDRESS)]);
      expect(cluster.invariants.violations).toEqual([]);
    }
    expect(percentiles(outages).max).toBeLessThan(500);
  });
});

describe("clients accept every announcement at once", () => {
  test("the lock time does not keep a recently updated entry at the old MAC", () => {
    const { cluster, holder } = settledCluster(MIXED);
    // Its Lease then shows that it has no carrier, so the second move does not wait for it.
    injectFault(cluster, "unplug", holder, 3_000);
    cluster.run(400);
    const newHolder = cluster.holder(ADDRESS);
    expect(cachedNodes(cluster)).toEqual([newHolder]);
    // The address moves again within the lock time that the first move started.
    for (const process of cluster.processes.get(newHolder ?? "") ?? []) process.shutDown();
    cluster.run(400);
    expect(cluster.holder(ADDRESS)).not.toBe(newHolder);
    expect(cachedNodes(cluster)).toEqual([cluster.holder(ADDRESS)]);
  });

  test("repeated rounds make up for 20 % frame loss", () => {
    const { cluster, holder } = settledCluster({ addresses: 10, addresses6: 10 });
    cluster.network.loss = 0.2;
    injectFault(cluster, "power", holder, 100_000);
    cluster.run(8_000);
    for (const address of cluster.api.vips.keys()) {
      expect(cachedNodes(cluster, address)).toEqual([cluster.holder(address)]);
    }
  });
});

describe("the clients were on the other side of a partition", () => {
  test("the new holder announces again when the partition heals", () => {
    const { cluster, holder } = settledCluster(MIXED);
    cluster.network.sides.set(holder, 1);
    for (const host of cluster.hosts) cluster.network.sides.set(host.name, 1);
    cluster.run(10_000);
    cluster.network.sides.clear();
    cluster.run(3_000);
    expect(cachedNodes(cluster)).toEqual([cluster.holder(ADDRESS)]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a flapping router does not cause continuous announcements", () => {
    const { cluster } = settledCluster({ addresses: 1 });
    const sent = recordAnnouncements(cluster);
    for (let round = 0; round < 12; round++) {
      cluster.network.hasGateway = false;
      cluster.run(7_000);
      cluster.network.hasGateway = true;
      cluster.run(3_000);
    }
    // Over two minutes: five rounds of two frames every 30 s, plus one more set at the boundary.
    expect(sent.length).toBeGreaterThanOrEqual(10);
    expect(sent.length).toBeLessThanOrEqual(50);
    expect(cluster.moves).toEqual([]);
  });

  test("if the holder died on their side, the new holder announces again when it reaches the router", () => {
    const { cluster, holder, others } = settledCluster(MIXED);
    for (const node of others) cluster.network.sides.set(node, 1);
    cluster.run(500);
    injectFault(cluster, "power", holder, 100_000);
    cluster.run(15_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(cachedNodes(cluster)).not.toContain(cluster.holder(ADDRESS));
    cluster.network.sides.clear();
    cluster.run(4_000);
    expect(cachedNodes(cluster)).toEqual([cluster.holder(ADDRESS)]);
    expect(allViolations(cluster)).toEqual([]);
  });
});
