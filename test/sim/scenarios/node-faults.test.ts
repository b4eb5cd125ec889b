/** Reboots, a stopped k3s, the switch's reboot and a power cut, with avoidDeadNodes and one server. */

import { describe, expect } from "@jest/globals";
import { SUSPICION_MS } from "../../../speaker/layer2/peers/suspects.ts";
import { longTest } from "../../long-test.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, moveReasons, post, runUntil, settledCluster } from "../fixtures.ts";
import { checkAvoidedNodes } from "../invariants/avoided-nodes.ts";
import { powerOff, reboot, rebootSwitch, SIGTERM_AFTER_MS, stopK3s } from "../node-faults.ts";
import type { Cluster, ClusterOptions } from "../world/cluster.ts";
import { link } from "../world/objects.ts";

function settled(options: Partial<ClusterOptions> = {}) {
  const { cluster, holder, others } = settledCluster({ avoidsDeadNodes: true, hosts: false, ...options });
  const [agent = "", server = ""] = others;
  return { cluster, holder, agent, server };
}

const announcer = (cluster: Cluster) => cluster.invariants.announcingNodes(ADDRESS).join();

/** What the given nodes avoid, each as "NODE STATE". */
function avoided(cluster: Cluster, nodes = [announcer(cluster)]): readonly string[] {
  const all = nodes
    .flatMap((node) => cluster.processes.get(node) ?? [])
    .flatMap(({ state }) => [...state.avoidedNodes]);
  return [...new Set(all.map(([node, { state }]) => `${node} ${state}`))];
}

function avoidedDuring(cluster: Cluster, forMs: number): readonly string[] {
  const seen = Array.from({ length: forMs / 100 }, () => {
    cluster.run(100);
    return avoided(cluster, [...cluster.names]);
  });
  return [...new Set(seen.flat())];
}

describe("k3s stops on the holder", () => {
  longTest("its address moves once the Node is NotReady", () => {
    const { cluster, holder, server } = settled();
    stopK3s(cluster, holder, server);
    runUntil(cluster, () => cluster.api.nodes.get(holder)?.ready === false, 60_000, 100);
    cluster.run(1_000);
    expect(moveReasons(cluster)).toEqual(["hand-over-node-not-ready"]);
    expect([cluster.invariants.longestGapMs, allViolations(cluster)]).toEqual([0, []]);
  });

  longTest("a restart of 20 s moves nothing, and the node is only suspected meanwhile", () => {
    const { cluster, holder, server } = settled();
    const start = stopK3s(cluster, holder, server);
    injectFault(cluster, "freeze", holder, 500);
    expect(avoidedDuring(cluster, 20_000)).toEqual([`${holder} suspected`]);
    start();
    cluster.run(2_100);
    expect([avoidedDuring(cluster, 30_000), moveReasons(cluster)]).toEqual([[], []]);
  });

  longTest("on the only server nothing moves, and the suspicion ends by itself", () => {
    const { cluster, holder } = settled();
    const start = stopK3s(cluster, holder, holder);
    expect(avoidedDuring(cluster, SUSPICION_MS + 5_000)).toEqual([`${holder} suspected`]);
    expect(avoidedDuring(cluster, 5_000)).toEqual([]);
    start();
    cluster.run(10_000);
    expect([moveReasons(cluster), allViolations(cluster)]).toEqual([[], []]);
  });

  longTest("a dead server stays avoided when k3s then exits on all agents", () => {
    const { cluster, holder, agent, server } = settled();
    cluster.setApiUp(false);
    powerOff(cluster, server);
    for (const node of [holder, agent]) stopK3s(cluster, node, server);
    cluster.run(10_000);
    expect(avoided(cluster)).toEqual([`${server} confirmed`, `${holder} suspected`, `${agent} suspected`]);
  });
});

longTest.each([
  ["an agent", "agent", "server"],
  ["the holder", "holder", "server"],
  ["the only server", "server", "server"],
  ["the holder and only server", "holder", "holder"],
] as const)("%s is avoided in a reboot before its pods exit, and until it is back", (_, role, serverRole) => {
  const { cluster, ...nodes } = settled();
  const victim = nodes[role];
  const boot = reboot(cluster, victim, 30_000, nodes[serverRole]);
  cluster.run(SIGTERM_AFTER_MS);
  expect(avoided(cluster)).toEqual([`${victim} suspected`]);
  cluster.run(1_200);
  expect(cluster.names.filter((node) => node !== victim)).toContain(announcer(cluster));
  expect(avoidedDuring(cluster, 10_000)).toEqual([`${victim} suspected`]);
  cluster.run(19_000);
  expect(avoided(cluster)).toEqual([`${victim} confirmed`]);
  boot();
  cluster.run(10_000);
  expect([checkAvoidedNodes(cluster), allViolations(cluster)]).toEqual([[], []]);
});

longTest.each(["rolling-update", "crash", "sigterm"] as const)("a speaker's %s makes no node a suspect", (fault) => {
  const { cluster, holder, agent } = settled();
  injectFault(cluster, fault, holder, FOR_LONG_MS);
  // A new speaker, whose connections to the kubelets a firewall refuses.
  cluster.kubeletPorts.isBlocked = true;
  injectFault(cluster, "crash-and-restart", agent, 0);
  expect(avoidedDuring(cluster, 20_000)).toEqual([]);
});

describe("the switch reboots", () => {
  longTest.each([
    [{}, 25_000, 0],
    [{}, 25_000, 8_000],
    [{}, 120_000, 0],
    [{ nodes: 2, gateway: false }, 25_000, 0],
  ])("no address moves (%j, for %i ms, and one port %i ms longer)", (options, lengthMs, lateMs) => {
    const { cluster, holder: server, agent } = settled({ addresses: 8, ...options });
    const holders = () => [...cluster.api.vips.keys()].map((address) => cluster.holder(address));
    const before = holders();
    expect(before).toContain(agent);
    const forward = rebootSwitch(cluster, lengthMs, server);
    expect(avoidedDuring(cluster, lengthMs)).toEqual([]);
    forward();
    for (const fault of ["partition", "cut-off"] as const) injectFault(cluster, fault, agent, lateMs);
    cluster.run(2_000);
    expect(cluster.invariants.convergenceErrors()).toEqual([]);
    expect(avoidedDuring(cluster, 20_000).filter((one) => lateMs === 0 || one !== `${agent} suspected`)).toEqual([]);
    expect([moveReasons(cluster), holders(), allViolations(cluster)]).toEqual([[], before, []]);
  });

  longTest("no address moves if the server's IPv4 address returns only once the switch forwards", () => {
    const { cluster, holder: server } = settled({ addresses: 3, addresses6: 6 });
    const forward = rebootSwitch(cluster, FOR_LONG_MS, server);
    cluster.run(15_000);
    for (const node of cluster.names) if (node !== server) cluster.plug(node);
    cluster.network.unplugged.delete(server);
    const own = link(server, true);
    post(cluster, server, {
      type: "worker",
      message: { type: "links", links: [{ ...own, addresses: own.addresses.slice(1) }] },
    });
    cluster.run(10_000);
    forward();
    cluster.plug(server);
    cluster.run(20_000);
    expect([moveReasons(cluster), cluster.invariants.convergenceErrors()]).toEqual([[], []]);
  });

  longTest.each([false, true])("a holder with no InternalIP on the link resumes at once (leaving: %s)", (isLeaving) => {
    const { cluster, holder, server } = settled({ avoidsDeadNodes: false });
    rebootSwitch(cluster, FOR_LONG_MS, server);
    if (isLeaving) injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    cluster.run(2_200);
    cluster.plug(holder);
    cluster.run(1_000);
    expect(announcer(cluster)).toBe(holder);
  });

  longTest("the server resumes its own address even if no host replies any more", () => {
    const { cluster, holder: server, agent } = settled({ nodes: 2, gateway: false });
    cluster.retire(agent);
    injectFault(cluster, "unplug", server, 5_000);
    cluster.run(8_000);
    expect(announcer(cluster)).toBe(server);
  });

  longTest.each([
    [true, 13_000],
    [false, 63_000],
  ])("a holder that died meanwhile is replaced (gateway: %s) within %i ms", (gateway, limitMs) => {
    const { cluster, holder, agent: server } = settled({ nodes: 2, gateway });
    const forward = rebootSwitch(cluster, 25_000, server);
    cluster.run(25_000);
    forward();
    cluster.retire(holder);
    cluster.run(limitMs);
    expect(announcer(cluster)).toBe(server);
  });
});

longTest.each([10, 40])("a node that stays off after a power cut is suspected (leaseSeconds %i)", (leaseSeconds) => {
  const { cluster, holder, agent, server } = settled({ leaseSeconds });
  const pods = [holder, server].map((node) => [node, cluster.podOf(node)] as const);
  for (const [node] of pods) cluster.kill(node);
  powerOff(cluster, agent);
  const startK3s = stopK3s(cluster, agent, server);
  for (const [node, pod] of pods) cluster.start(node, pod);
  cluster.run(6_000);
  expect(avoided(cluster)).toEqual([`${agent} suspected`]);
  // It boots, and its kernel replies.
  cluster.network.off.delete(agent);
  cluster.plug(agent);
  cluster.run(10_000);
  expect(avoided(cluster)).toEqual([`${agent} suspected`]);
  startK3s();
  cluster.start(agent, `pod-${agent}-${cluster.names.indexOf(agent) + 1}`);
  cluster.run(2_000);
  expect(avoidedDuring(cluster, 5_000)).toEqual([]);
});

longTest.each([
  ["sigterm", 20_000],
  ["sigterm", 60_000],
  ["crash", 60_000],
] as const)("a node without a speaker (%s) that returns after %i ms is no longer dead", (fault, awayMs) => {
  const { cluster, agent, server } = settled();
  injectFault(cluster, fault, agent, FOR_LONG_MS);
  cluster.run(2_000);
  for (const outage of ["cut-off", "dead-port"] as const) injectFault(cluster, outage, agent, awayMs);
  cluster.run(awayMs - 100);
  expect(checkAvoidedNodes(cluster)).toHaveLength(2);
  cluster.run(3_000);
  expect(checkAvoidedNodes(cluster)).toEqual([]);
  cluster.setApiUp(false);
  powerOff(cluster, server);
  cluster.run(63_000);
  expect(avoided(cluster)).toEqual([`${server} long-dead`]);
});

longTest("renewals that the only server stored before it rebooted do not show that it is back", () => {
  const { cluster, holder, agent, server } = settled();
  for (const node of [holder, agent]) cluster.setApiReachable(node, false);
  cluster.unplug(server);
  cluster.run(4_000);
  cluster.kill(server);
  cluster.run(10_000);
  cluster.plug(server);
  for (const node of [holder, agent]) cluster.setApiReachable(node, true);
  cluster.run(8_000);
  expect(avoided(cluster)).toEqual([`${server} dead`]);
});

longTest("a node that was cut off while etcd was restored learns that it is the holder again", () => {
  const { cluster, holder, server } = settled();
  const backup = cluster.api.revision;
  injectFault(cluster, "dead-port", holder, 1_000);
  cluster.run(3_000);
  const forward = rebootSwitch(cluster, 100_000, server);
  cluster.api.rollBack(backup, true);
  cluster.run(100_000);
  forward();
  cluster.run(13_000);
  expect([announcer(cluster), cluster.invariants.convergenceErrors()]).toEqual([holder, []]);
});
