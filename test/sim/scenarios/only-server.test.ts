/**
 * The only server's cable is pulled and plugged in again. Its control plane keeps running meanwhile, and marks the other
 * Nodes and their pods as not ready. Their speakers and kubelets reconnect some time after the cable is back.
 */
import { describe, expect, test } from "@jest/globals";
import type { ExternalTrafficPolicy } from "../../../lib/model/virtual-ip.ts";
import { longTest } from "../../long-test.ts";
import { IS_FULL } from "../../scale.ts";
import { allViolations, firstSeeds, moveReasons, setTrafficPolicy, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { endpointsOn, SERVICE } from "../world/objects.ts";

const ADDRESSES = 4;

interface Outage {
  readonly seed: number;
  readonly awayMs?: number;
  readonly policy?: ExternalTrafficPolicy;
  readonly hasPodOnServer?: boolean;
}

const announcers = (cluster: Cluster) =>
  [...cluster.api.vips.keys()].map((address) => cluster.invariants.announcingNodes(address).join());

/** Runs until the cable is back. The agents have not reconnected yet. */
function serverReturns({ seed, awayMs = 60_000, policy = "Cluster", hasPodOnServer = true }: Outage) {
  const options = { seed, addresses: ADDRESSES - 1, addresses6: 1, avoidsDeadNodes: true };
  const { cluster, holder: server, others: agents } = settledCluster(options);
  const podNodes = hasPodOnServer ? cluster.names : agents;
  const updateEndpoints = () =>
    cluster.api.putEndpoints(SERVICE, endpointsOn(podNodes.filter((node) => cluster.api.nodes.get(node)?.ready)));
  setTrafficPolicy(cluster, policy);
  updateEndpoints();
  cluster.run(500);
  for (const node of agents) {
    cluster.setApiReachable(node, false);
    cluster.api.idleKubelets.add(node);
  }
  cluster.unplug(server);
  cluster.run(awayMs - 1_000);
  updateEndpoints();
  cluster.run(1_000);
  const holders = announcers(cluster);
  expect(holders.filter((node) => agents.includes(node))).toHaveLength(ADDRESSES);
  cluster.resetOutages();
  cluster.moves.length = 0;
  cluster.plug(server);
  const reconnectSpeakers = () => {
    for (const node of agents) cluster.setApiReachable(node, true);
  };
  const reconnectKubelets = () => {
    cluster.api.idleKubelets.clear();
    cluster.run(1_000);
    updateEndpoints();
  };
  return { cluster, server, agents, holders, reconnectSpeakers, reconnectKubelets };
}

function expectUndisturbed(cluster: Cluster, holders: readonly string[]): void {
  expect(moveReasons(cluster)).toEqual([]);
  expect(announcers(cluster)).toEqual(holders);
  expect(cluster.invariants.longestGapMs).toBe(0);
  expect(allViolations(cluster)).toEqual([]);
}

describe.each(firstSeeds(IS_FULL ? 3 : 1))("seed %i", (seed) => {
  longTest.each([
    [5_000, 1_000],
    [150_000, 1_000],
    [60_000, 50_000],
  ])("after %i ms, no address moves if the speakers reconnect %i ms later", (awayMs, lateMs) => {
    const { cluster, holders, reconnectSpeakers, reconnectKubelets } = serverReturns({ seed, awayMs });
    cluster.run(lateMs);
    reconnectSpeakers();
    cluster.run(65_000 - lateMs);
    reconnectKubelets();
    cluster.run(5_000);
    expectUndisturbed(cluster, holders);
  });

  test("no address moves if the kubelets reconnect long before the speakers", () => {
    const { cluster, agents, holders, reconnectSpeakers, reconnectKubelets } = serverReturns({ seed });
    for (const node of agents) cluster.deleteProxyRules(node);
    reconnectKubelets();
    cluster.run(50_000);
    reconnectSpeakers();
    cluster.run(10_000);
    expectUndisturbed(cluster, holders);
  });

  test("holders that never reconnect lose their addresses after a minute", () => {
    const { cluster, server } = serverReturns({ seed });
    cluster.run(58_000);
    expect(moveReasons(cluster)).toEqual([]);
    cluster.run(7_000);
    expect(announcers(cluster)).toEqual(Array(ADDRESSES).fill(server));
    expect(allViolations(cluster)).toEqual([]);
  });

  test("holders that die in that minute are replaced without waiting for its end", () => {
    const { cluster, server, agents } = serverReturns({ seed });
    cluster.run(10_000);
    for (const node of agents) cluster.retire(node);
    cluster.run(1_000);
    expect(announcers(cluster)).toEqual(Array(ADDRESSES).fill(server));
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
  });

  test("with policy Local, the server has the only ready pod and takes the addresses without a gap", () => {
    const { cluster, server, reconnectSpeakers } = serverReturns({ seed, policy: "Local" });
    cluster.run(1_000);
    reconnectSpeakers();
    cluster.run(10_000);
    expect(announcers(cluster)).toEqual(Array(ADDRESSES).fill(server));
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  // The address can move too: an agent whose watch reconnects later takes the holder's withdrawal for a failure.
  test("without a pod on the server, the addresses are withdrawn until a pod is ready", () => {
    const { cluster, reconnectSpeakers, reconnectKubelets } = serverReturns({ seed, hasPodOnServer: false });
    reconnectSpeakers();
    cluster.run(10_000);
    expect(announcers(cluster)).toEqual(Array(ADDRESSES).fill(""));
    reconnectKubelets();
    cluster.run(1_000);
    expect(announcers(cluster)).not.toContain("");
    expect(allViolations(cluster)).toEqual([]);
  });
});
