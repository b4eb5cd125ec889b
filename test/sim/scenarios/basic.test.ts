/** The basic failure sequences that the protocol rules exist for, each with its required outcome. */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, firstSeeds, post, setTrafficPolicy, settledCluster, vipOf } from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { endpointsOn, link, nodeObject, SERVICE } from "../world/objects.ts";

describe("basic scenarios", () => {
  test("new addresses are spread over the nodes and announced by their recorded holders", () => {
    const cluster = new Cluster({ nodes: 3, addresses: 30 });
    cluster.run(5_000);
    expect(allViolations(cluster)).toEqual([]);
    expect(new Set([...cluster.api.vips.values()].map((vip) => vip.holder?.node)).size).toBe(3);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(Array(30).fill("first-holder"));
  });

  test("a holder whose speaker died is replaced by failure detection", () => {
    const { cluster, holder } = settledCluster();
    cluster.kill(holder);
    cluster.run(20_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toHaveLength(1);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(cluster.moves.at(-1)?.reason).toBe("holder-speaker-silent");
  });

  test("a node that returns does not reclaim its addresses", () => {
    const { cluster, holder } = settledCluster();
    cluster.kill(holder);
    cluster.run(20_000);
    const newHolder = cluster.holder(ADDRESS);
    cluster.start(holder);
    cluster.run(60_000);
    expect(cluster.holder(ADDRESS)).toBe(newHolder);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("nothing moves during a two-minute API outage", () => {
    const { cluster, holder } = settledCluster({ addresses: 5 });
    const moves = cluster.moves.length;
    injectFault(cluster, "api-down", holder, 120_000);
    cluster.run(180_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("nothing moves when every Node turns NotReady", () => {
    const { cluster } = settledCluster({ addresses: 5 });
    const moves = cluster.moves.length;
    for (const name of cluster.names) cluster.api.putNode(name, nodeObject({ ready: false, networkUnavailable: true }));
    cluster.run(120_000); // Longer than the delay before a move for a node fault (30 s), and than a Lease.
    expect(cluster.moves).toHaveLength(moves);
    expect(cluster.invariants.longestGapMs).toBe(0);
  });

  test.each(firstSeeds(4))(
    "a holder without API access keeps the address until its Node is NotReady, then withdraws (seed %i)",
    (seed) => {
      const { cluster, holder } = settledCluster({ seed });
      cluster.setApiReachable(holder, false);
      cluster.run(35_000);
      expect(cluster.holder(ADDRESS)).toBe(holder);
      cluster.run(25_000);
      expect(cluster.holder(ADDRESS)).not.toBe(holder);
      expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([cluster.holder(ADDRESS)]);
      expect(cluster.invariants.longestOverlapMs).toBeLessThan(400);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("a restarted container reclaims its node's addresses with a new epoch", () => {
    const { cluster, holder } = settledCluster();
    injectFault(cluster, "crash-and-restart", holder, 0);
    cluster.run(5_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(cluster.api.vips.get(ADDRESS)?.holder?.epoch).toBe(2);
    expect(cluster.moves.at(-1)?.reason).toBe("same-node-restart");
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([1, 3])("after a total power failure, each of %i nodes announces its own addresses at once", (nodes) => {
    const { cluster } = settledCluster({ nodes, addresses: 4 });
    const offMs = 120_000;
    cluster.setApiUp(false);
    for (const node of cluster.names) {
      // After a boot the kubelet starts the same pods again.
      const pod = cluster.podOf(node);
      cluster.kill(node);
      cluster.unplug(node);
      cluster.timeline.after(offMs, () => {
        cluster.plug(node);
        cluster.start(node, pod);
      });
    }
    cluster.timeline.after(offMs - 1_000, () => cluster.setApiUp(true));
    cluster.run(offMs);
    cluster.resetOutages();
    cluster.run(10_000);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(Array(4).fill("same-node-restart"));
    expect(cluster.longestOutageMs).toBeLessThanOrEqual(1_100);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a rolling update of every speaker moves nothing, writes no record and leaves no gap", () => {
    const { cluster } = settledCluster({ addresses: 5 });
    const before = [...cluster.api.vips.values()].map((vip) => vip.holder);
    for (let round = 0; round < 2; round++) {
      for (const name of cluster.names) {
        injectFault(cluster, "rolling-update", name, 0);
        cluster.run(15_000);
      }
    }
    expect([...cluster.api.vips.values()].map((vip) => vip.holder)).toEqual(before);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect([...cluster.processes.values()].map((processes) => processes.length)).toEqual([1, 1, 1]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("on SIGTERM the process hands every address over without a gap and exits", () => {
    const { cluster, holder } = settledCluster({ addresses: 20 });
    injectFault(cluster, "sigterm", holder, 60_000);
    cluster.run(5_000);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(cluster.isUp(holder)).toBe(false);
    expect([...cluster.api.vips.values()].some((vip) => vip.holder?.node === holder)).toBe(false);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("if a successor does not announce, the holder skips it and takes the address back with a higher epoch", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 2 });
    const [other = ""] = others;
    // The successor reads the record, but its announcements never reach the holder.
    for (const process of cluster.processes.get(other) ?? []) process.worker.freeze();
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    // The holder must be eligible again before the hand-over times out.
    cluster.run(500);
    cluster.api.putNode(holder, nodeObject());
    cluster.run(2_500);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(cluster.moves.at(-1)?.reason).toBe("taken-back");
    expect(cluster.api.vips.get(ADDRESS)?.holder?.epoch).toBe(3);
  });

  test("with policy Local, the address moves to a node with a ready endpoint when the last local one starts terminating", () => {
    const { cluster, holder, others } = settledCluster();
    setTrafficPolicy(cluster, "Local");
    cluster.run(500);
    cluster.api.putEndpoints(SERVICE, endpointsOn([others[1] ?? ""], [holder, others[1] ?? ""]));
    cluster.run(3_000);
    expect(cluster.holder(ADDRESS)).toBe(others[1]);
    expect(cluster.moves.at(-1)?.reason).toBe("hand-over-no-endpoint");
    expect(cluster.invariants.longestGapMs).toBe(0);
    cluster.api.putEndpoints(SERVICE, endpointsOn([]));
    cluster.run(1_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([]);
    // No node is eligible now, so the record is unchanged, and the same node announces when the pods return.
    const epoch = cluster.api.vips.get(ADDRESS)?.holder?.epoch;
    cluster.api.putEndpoints(SERVICE, endpointsOn(others));
    cluster.run(1_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([others[1]]);
    expect(cluster.api.vips.get(ADDRESS)?.holder).toMatchObject({ node: others[1], epoch });
    expect(cluster.invariants.violations).toEqual([]);
  });

  test("another node takes over at once when the holder is unplugged, and nothing moves back", () => {
    const { cluster, holder } = settledCluster();
    cluster.unplug(holder);
    cluster.run(2_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(cluster.invariants.longestGapMs).toBeLessThan(300);
    const newHolder = cluster.holder(ADDRESS);
    cluster.plug(holder);
    cluster.run(20_000);
    expect(cluster.holder(ADDRESS)).toBe(newHolder);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a holder that was frozen for 30 s and replaced sends no reply when it resumes", () => {
    const { cluster, holder } = settledCluster();
    injectFault(cluster, "freeze", holder, 30_000);
    cluster.run(29_900);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    cluster.run(30_000);
    expect(cluster.invariants.longestOverlapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a deleted VirtualIP is withdrawn before its release is recorded", () => {
    const { cluster } = settledCluster();
    const vip = vipOf(cluster);
    cluster.api.putVip({ ...vip, meta: { ...vip.meta, deletionTimestamp: "2026-01-01T00:00:00Z" } });
    cluster.run(1_000);
    expect(cluster.api.vips.get(ADDRESS)?.holder).toMatchObject({ node: "", epoch: 2, reason: "holder-released" });
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([]);
    expect(cluster.invariants.violations).toEqual([]);
  });

  test("a VirtualIP is recreated for another Service while the holder cannot see it", () => {
    const { cluster, holder } = settledCluster();
    const vip = vipOf(cluster);
    cluster.setApiReachable(holder, false);
    cluster.run(200);
    cluster.api.deleteVip(ADDRESS);
    cluster.api.putVip({ ...vip, holder: undefined, meta: { ...vip.meta, uid: "another" } });
    cluster.run(5_000);
    cluster.setApiReachable(holder, true);
    cluster.run(20_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([0, 1])("a node without a healthy kube-proxy is not chosen as successor (standby %i)", (index) => {
    const { cluster, holder, others } = settledCluster({ addresses: 5 });
    post(cluster, others[index] ?? "", { type: "proxy", ready: false });
    const moves = cluster.moves.length;
    cluster.run(10_000);
    expect(cluster.moves).toHaveLength(moves);
    cluster.processes.get(holder)?.[0]?.shutDown();
    cluster.run(10_000);
    const later = cluster.moves.slice(moves);
    expect(later).not.toEqual([]);
    for (const { name } of later) {
      expect(later.find((move) => move.name === name)).toMatchObject({
        node: others[1 - index],
        reason: "hand-over-shutdown",
      });
    }
  });

  test("an unannounced address is taken over even if no node has a healthy kube-proxy", () => {
    const { cluster, holder } = settledCluster();
    for (const node of cluster.names) post(cluster, node, { type: "proxy", ready: false });
    cluster.run(10_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    cluster.kill(holder);
    cluster.run(20_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toHaveLength(1);
    const singleNode = new Cluster({ nodes: 1, addresses: 1 });
    post(singleNode, "n1", { type: "proxy", ready: false });
    singleNode.run(5_000);
    expect(singleNode.holder(ADDRESS)).toBe("n1");
  });

  test("nodes whose kernel has the address are ineligible, the condition says why, and strictARP fixes it", () => {
    const { cluster, holder } = settledCluster();
    const ipvs0 = { ...link("n0", false), index: 9, name: "kube-ipvs0", broadcast: false };
    const bound = { ...ipvs0, addresses: [{ address: ADDRESS, prefixLength: 32, metric: 0 }] };
    const bindAddress = (node: string, arpIgnore: number): void => {
      const process = cluster.processes.get(node)?.[0];
      process?.post({ type: "arp-ignore", byInterface: new Map([["eth0", arpIgnore]]) });
      process?.post({ type: "worker", message: { type: "links", links: [link(node, true), bound] } });
    };
    bindAddress(holder, 0);
    cluster.run(5_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(cluster.moves.at(-1)?.reason).toBe("hand-over-not-candidate");
    for (const node of cluster.names) bindAddress(node, 0);
    cluster.run(10_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([]);
    const conditions = cluster.api.vips.get(ADDRESS)?.conditions ?? [];
    const announced = conditions.find(({ type }) => type === "Announced");
    expect(announced?.status).toBe("False");
    expect(announced?.message).toContain(`${cluster.names.join(", ")}: its kernel treats the address as local`);
    expect(announced?.message).toContain("strictARP: true");
    for (const node of cluster.names) bindAddress(node, 1);
    cluster.run(10_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toHaveLength(1);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("exactly one speaker reports, once, that there is no candidate", () => {
    const { cluster } = settledCluster();
    for (const name of cluster.names) cluster.api.putNode(name, nodeObject({ outOfService: true }));
    cluster.run(5_000);
    const conditions = cluster.api.vips.get(ADDRESS)?.conditions ?? [];
    expect(conditions.find(({ type }) => type === "Announced")).toMatchObject({
      status: "False",
      reason: "NodesExcluded",
    });
    const { revision } = cluster.api;
    const renewals = cluster.names.length * 5;
    cluster.run(12_000);
    expect(cluster.api.revision - revision).toBeLessThanOrEqual(renewals);
  });

  test("in the steady state an address causes no API traffic", () => {
    const { cluster } = settledCluster({ addresses: 20 });
    cluster.run(5_000);
    const versions = () => [...cluster.api.vips.values()].map((vip) => vip.meta.resourceVersion);
    const before = versions();
    cluster.run(60_000);
    expect(versions()).toEqual(before);
    expect(allViolations(cluster)).toEqual([]);
  });
});
