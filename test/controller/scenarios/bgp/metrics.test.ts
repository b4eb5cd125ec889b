/** The controller's BGP metrics, on which the alerts rely. */
import { expect, test } from "@jest/globals";
import { renderMetrics } from "../../../../lib/runtime/metrics.ts";
import { ADDRESS, announcingCluster, DOWN } from "./bgp-cluster.ts";

/** Other tests share the registry, and may leave the series of other peers in it. */
async function series(peer: string): Promise<readonly string[]> {
  return (await renderMetrics()).split("\n").filter((line) => line.includes(`{peer="${peer}"}`));
}

const unannounced = async () => Number(/^berth_bgp_addresses_unannounced (\d+)$/m.exec(await renderMetrics())?.[1]);

test("counts a session that a node cannot attempt, and removes the series with the BGPPeer", async () => {
  const cluster = await announcingCluster();
  cluster.peer("counted");
  cluster.report("n1", { sessions: [{ ...DOWN, peer: "counted", isEstablished: true }] });
  cluster.report("n2", { sessions: [{ ...DOWN, peer: "counted", address: "", reason: "NoGateway" }] });
  await cluster.run();
  expect(await series("counted")).toEqual([
    'berth_bgp_sessions{peer="counted"} 2',
    'berth_bgp_sessions_established{peer="counted"} 1',
  ]);
  cluster.deletePeer("counted");
  await cluster.run();
  expect(await series("counted")).toEqual([]);
});

test("counts the addresses without a route, unless their pool only allocates or uses layer 2", async () => {
  const cluster = await announcingCluster();
  cluster.pool("external", ["10.0.1.1/32"], { bgp: { peers: [] } });
  cluster.pool("lan", ["192.0.2.200/32"]);
  for (const name of ["second", "third"]) cluster.service(name);
  await cluster.run();
  expect([cluster.vips().length, await unannounced()]).toEqual([3, 0]);
  for (const node of ["n1", "n2"]) cluster.report(node, { sessions: [DOWN] });
  await cluster.run();
  expect(await unannounced()).toBe(1);
  cluster.report("n1", { announced: [ADDRESS] });
  await cluster.run();
  expect(await unannounced()).toBe(0);
});
