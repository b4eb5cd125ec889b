import { expect, jest, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, runUntil, settledCluster } from "../fixtures.ts";
import { stallRepeatedly } from "./stalls.ts";

test("a stall does not cancel the announcements that are still queued", () => {
  const { cluster, holder, others } = settledCluster({ nodes: 2, addresses: 100 });
  const [newHolder] = cluster.processes.get(others[0] ?? "") ?? [];
  cluster.retire(holder);
  for (let ms = 0; ms < 1_000 && cluster.moves.length === 0; ms++) cluster.run(1);
  cluster.run(5);
  newHolder?.freeze();
  cluster.run(200);
  newHolder?.thaw();
  cluster.run(2_000);
  expect(cluster.longestOutageMs).toBeLessThan(1_000);
});

test("stalls alone move no address", () => {
  const { cluster } = settledCluster({ addresses: 4, addresses6: 2 });
  for (const node of cluster.names) stallRepeatedly(cluster, node);
  cluster.run(IS_FULL ? 600_000 : 30_000);
  cluster.heal();
  expect(cluster.moves).toEqual([]);
  expect(allViolations(cluster)).toEqual([]);
});

test("stalls that coincide with a UDP client's ARP requests cut it off until the next request, but no TCP client", () => {
  const { cluster, holder } = settledCluster();
  const [tcp, udp] = [true, false].map((confirms) => cluster.hosts.find((host) => host.confirms === confirms));
  // Three unicast requests, a second apart, and then two broadcasts.
  runUntil(cluster, () => udp?.entries.get(ADDRESS)?.state === "delay", 60_000);
  cluster.run(4_900);
  for (let request = 0; request < 5; request++) {
    injectFault(cluster, "freeze", holder, 400);
    cluster.run(1_000);
  }
  cluster.run(2_000);
  expect(udp?.longestOutageMs).toBeGreaterThan(1_900);
  expect(udp?.longestOutageMs).toBeLessThan(2_100);
  expect(tcp?.longestOutageMs).toBe(0);
  expect(cluster.moves).toEqual([]);
});

test("an address that gets replies again within the grace period stays with its holder", () => {
  const { cluster, holder, others } = settledCluster({ nodes: 2, addresses: 80, hosts: false });
  const [monitor] = cluster.processes.get(others[0] ?? "") ?? [];
  cluster.network.unanswered.add(`${holder} ${ADDRESS}`);
  for (let ms = 0; ms < 10_000 && monitor?.state.verdicts.size === 0; ms += 50) cluster.run(50);
  expect(monitor?.state.verdicts.size).toBe(1);
  cluster.network.unanswered.clear();
  cluster.run(5_000);
  expect(cluster.moves).toEqual([]);
});

test("without the API server, a new holder that replies is not probed, so a stall cannot cost it the address", () => {
  const { cluster, holder } = settledCluster();
  const probe = jest.spyOn(cluster.network, "probe");
  cluster.setApiUp(false);
  cluster.retire(holder);
  cluster.run(30_000);
  expect(cluster.moves).toHaveLength(1);
  expect(probe).not.toHaveBeenCalled();
});
