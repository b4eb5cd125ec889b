/** A VLAN on which the nodes have no address, not even a link-local one. */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { allViolations, FOR_LONG_MS, heldBy } from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

function start(addresses: number, kernelsReply: boolean, idle: readonly string[] = []): Cluster {
  const cluster = new Cluster({ nodes: 3, addresses, addresses6: 6, unnumbered: true, gateway: false });
  cluster.network.kernelsReply = kernelsReply;
  for (const node of idle) cluster.api.putNode(node, nodeObject({ outOfService: true }));
  cluster.run(10_000);
  for (const node of idle) cluster.api.putNode(node, nodeObject());
  cluster.run(5_000);
  cluster.resetOutages();
  cluster.moves.length = 0;
  return cluster;
}

function expectFailover(cluster: Cluster, withinMs: number): void {
  const held = heldBy(cluster, "n2");
  expect(held.some((address) => address.includes(":"))).toBe(true);
  injectFault(cluster, "dead-port", "n2", FOR_LONG_MS);
  cluster.run(30_000);
  expect(cluster.moves.map(({ name }) => name).sort()).toEqual(held.toSorted());
  expect(cluster.longestOutageMs).toBeLessThan(withinMs);
  expect(allViolations(cluster)).toEqual([]);
}

describe.each([true, false])("kernels reply for addresses of other interfaces: %s", (kernelsReply) => {
  test("a cut-off node takes nothing", () => {
    const cluster = start(2, kernelsReply, ["n2", "n1"]);
    injectFault(cluster, "dead-port", "n2", FOR_LONG_MS);
    cluster.run(30_000);
    expect(cluster.moves).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a cut-off holder loses its addresses of both families, once", () => {
    expectFailover(start(12, kernelsReply), kernelsReply ? 500 : 3_000);
  });

  test.each([
    ["freeze", 1_000, 12],
    ["lossy", 30_000, 0],
  ] as const)("%s for %i ms moves nothing", (fault, durationMs, addresses) => {
    const cluster = start(addresses, kernelsReply);
    injectFault(cluster, fault, "n2", durationMs);
    cluster.run(durationMs + 5_000);
    expect(cluster.moves).toEqual([]);
  });

  test("the only holder is replaced when its speaker crashes", () => {
    const cluster = start(2, kernelsReply, ["n1", "n3"]);
    cluster.kill("n2");
    cluster.run(13_000);
    expect(allViolations(cluster)).toEqual([]);
  });
});

test.each([
  [2, 500],
  [0, 1_500],
])("the only holder, of IPv6 and %i IPv4 addresses, is replaced when it is cut off", (addresses, withinMs) => {
  expectFailover(start(addresses, true, ["n1", "n3"]), withinMs);
});

test("raising arp_ignore under running speakers moves nothing and isolates no node", () => {
  const cluster = start(0, true);
  cluster.network.kernelsReply = false;
  cluster.run(2_000);
  const byInterface = new Map([["eth0", 1]]);
  for (const process of [...cluster.processes.values()].flat()) process.post({ type: "arp-ignore", byInterface });
  cluster.run(30_000);
  expect(cluster.moves).toEqual([]);
  expect([...cluster.api.leases.values()].filter(({ nodeInfo }) => nodeInfo.connectivity["eth0"] === false)).toEqual(
    [],
  );
});
