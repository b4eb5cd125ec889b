/** The demo without namespaces: a real API server and controller on loopback, and then a simulated failover. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { ADDRESS, settledCluster } from "../sim/fixtures.ts";
import { heading } from "./common.ts";
import { SmallCluster } from "./small-cluster.ts";

const LOOPBACK = "127.0.0.1";

/** The usual ports may belong to a cluster on this machine. */
async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, LOOPBACK));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

function simulateFailover(): void {
  heading("Simulated node failure: the code of three speakers, with a simulated network, API server and clock");
  const { cluster, holder } = settledCluster();
  console.log(`simulated: ${holder} announces ${ADDRESS}, and its cable is pulled`);
  cluster.unplug(holder);
  cluster.setApiReachable(holder, false);
  cluster.run(5_000);
  console.log(`simulated: ${cluster.holder(ADDRESS)} has taken over ${ADDRESS}`);
  console.log(`\nIn the simulation, clients got no response for ${(cluster.longestOutageMs / 1_000).toFixed(1)} s.`);
}

export async function demoOnLoopback(kubernetes: string): Promise<void> {
  const [apiPort = 0, etcdPort = 0, etcdPeerPort = 0, healthPort] = await freePorts(4);
  const listeners = { apiAddress: LOOPBACK, apiPort, etcdPort, etcdPeerPort };
  const cluster = new SmallCluster({ kubernetes, listeners });
  await cluster.start([], [`--health-host=${LOOPBACK}`, `--health-port=${healthPort}`]);
  await cluster.showService();
  simulateFailover();
}
