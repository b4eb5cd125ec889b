/** The status of BGPPeers and VirtualIPs follows the speakers' reports. */
import { describe, expect, test } from "@jest/globals";
import { parseAddressSet } from "../../../../lib/model/bgp/address-set.ts";
import { BGP_ANNOTATION, type SessionReport, serializeBgpReport } from "../../../../lib/model/bgp/report.ts";
import { readCrd, schemaOf, violations } from "../../../crds/schema.ts";
import { must } from "../../../objects.ts";
import { ADDRESS, announcingCluster, type BgpCluster, DOWN, UP } from "./bgp-cluster.ts";

const announced = (cluster: BgpCluster) => cluster.vipCondition(ADDRESS, "Announced");
const bgpNodes = (cluster: BgpCluster) => cluster.vips().map((vip) => vip.bgpNodes);
const statusWrites = (cluster: BgpCluster, from: number) =>
  cluster.writes("bgppeers", from) + cluster.writes("virtualips", from);

describe("a BGPPeer", () => {
  test("lists the connected nodes that can announce, with their ranks", async () => {
    const cluster = await announcingCluster();
    cluster.report("n1", { rank: 2, sessions: [UP, { ...UP, address: "fd00::1", message: "no IPv6 routes" }] });
    cluster.report("n3", { rank: "never" });
    cluster.report("n4", { sessions: [{ ...UP, peer: "other" }] });
    await cluster.run();
    expect(cluster.connected()).toEqual(["n1=2", "n2=0"]);
    expect(cluster.foundPeer().status).toMatchObject({ sessions: "4/4", addresses: "default gateway" });
    expect(cluster.ready()).toBe(
      "True Established: All sessions are established. Warning from n1 to fd00::1: no IPv6 routes",
    );
  });

  test("says which sessions are down, and emits one event for those that were up", async () => {
    const cluster = await announcingCluster();
    for (const node of ["n2", "n3"]) cluster.report(node, { sessions: [DOWN] });
    await cluster.run(5);
    expect(cluster.connected()).toEqual(["n1=0"]);
    expect(cluster.foundPeer().status.sessions).toBe("1/3");
    expect(cluster.ready()).toBe("False SessionDown: Down from n2, n3 to 192.0.2.1: connection refused");
    expect(cluster.warnings).toMatchObject([
      { kind: "BGPPeer", reason: "SessionDown", message: "Session down from n2 to 192.0.2.1: connection refused" },
    ]);
  });

  test("emits the right events although the status lists only 32 of the sessions that are down", async () => {
    const cluster = await announcingCluster();
    const nodes = Array.from({ length: 40 }, (_, index) => `m${10 + index}`);
    const eventsAfter = async (changed: readonly string[], first: SessionReport, second: SessionReport) => {
      const from = cluster.warnings.length;
      cluster.renewLeases();
      for (const node of changed) cluster.report(node, { sessions: [first, { ...second, address: "192.0.2.2" }] });
      await cluster.run(3);
      return cluster.warnings.slice(from).map(({ message }) => message);
    };
    await eventsAfter(nodes, UP, UP);
    expect(await eventsAfter(nodes, DOWN, UP)).toEqual([expect.stringContaining("m13 and 36 more to 192.0.2.1")]);
    expect(await eventsAfter(["m49"], DOWN, DOWN)).toEqual(["Session down from m49 to 192.0.2.2: connection refused"]);
    expect(await eventsAfter(nodes.slice(0, 4), UP, UP)).toEqual([]);
    cluster.restart();
    expect(await eventsAfter(nodes.slice(4, 6), UP, UP)).toEqual([]);
  });

  test("warns once about `bfd:` without braces, and no longer after BFD is turned on", async () => {
    const cluster = await announcingCluster();
    const applied = { "kubectl.kubernetes.io/last-applied-configuration": '{"spec":{"bfd":null}}' };
    cluster.patchPeer("tor", { metadata: { annotations: applied } });
    await cluster.run();
    cluster.report("n3");
    await cluster.run();
    expect(cluster.ready()).toMatch(/^True Established: .*spec.bfd has no value, so BFD is off. Write "bfd: {}"/);
    expect(cluster.warnings).toMatchObject([{ reason: "NullBlock" }]);
    cluster.patchPeer("tor", { spec: { bfd: {} } });
    await cluster.run();
    expect(cluster.ready()).toBe("True Established: All sessions are established");
  });

  test("names a router without graceful restart, but stays Ready and emits no event", async () => {
    const cluster = await announcingCluster();
    for (const node of cluster.alive) cluster.report(node, { sessions: [{ ...UP, lacksGracefulRestart: true }] });
    await cluster.run();
    expect(cluster.ready()).toMatch(/^True Established: All .* established. Graceful restart is off on 192.0.2.1, so/);
    expect(cluster.warnings).toEqual([]);
  });

  test("says that it selects no node", async () => {
    const cluster = await announcingCluster();
    cluster.peer("rack", { nodeSelector: { matchLabels: { rack: "a" } } });
    await cluster.run();
    expect(cluster.ready("rack")).toContain("False NoNodeSelected: spec.nodeSelector selects no node");
  });

  test("has a status that fits its schema, whatever the nodes report", async () => {
    const cluster = await announcingCluster();
    const long = "x".repeat(40_000);
    for (let node = 0; node < 40; node++)
      cluster.report(`m${node}`, { sessions: [{ ...DOWN, address: long, reason: long, message: long }] });
    await cluster.run();
    const { downSessions, sessions } = cluster.foundPeer().status;
    expect([sessions, downSessions.length]).toEqual(["2/42", 32]);
    const schema = must(schemaOf(readCrd("bgppeer.yaml")).properties?.["status"]);
    expect(violations(schema, cluster.api.get("bgppeers", "tor")?.["status"] ?? null)).toEqual([]);
  });

  test("gets the first change at once, and later ones after a second", async () => {
    const cluster = await announcingCluster();
    for (const rank of [1, 2, 3]) {
      cluster.report("n1", { rank });
      await cluster.settle(100);
      expect(cluster.connected()).toEqual(["n1=1", "n2=0"]);
    }
    await cluster.settle(700);
    expect(cluster.connected()).toEqual(["n1=3", "n2=0"]);
  });

  test("is written less often when hundreds of speakers receive it", async () => {
    const cluster = await announcingCluster();
    cluster.report("n1", { rank: 1 });
    await cluster.settle(100);
    for (let node = 0; node < 600; node++) cluster.report(`m${node}`);
    await cluster.settle(3_000);
    expect(cluster.connected()).toHaveLength(2);
    await cluster.settle(2_000);
    expect(cluster.connected()).toHaveLength(602);
  });
});

describe("a report", () => {
  test.each([
    ["the speaker is leaving", { metadata: { annotations: { "berth.dev/leaving": "true" } } }],
    ["the Lease is released", { spec: { holderIdentity: null } }],
    ["another process has the Lease", { spec: { holderIdentity: "next" } }],
    ["it is malformed", { metadata: { annotations: { "berth.dev/bgp": "{" } } }],
  ])("stops counting at once if %s", async (_, patch) => {
    const cluster = await announcingCluster();
    cluster.patchLease("n2", patch);
    await cluster.settle(0);
    expect([cluster.connected(), bgpNodes(cluster)]).toEqual([["n1=0"], ["n1"]]);
  });

  test("counts at once if its Lease is new", async () => {
    const cluster = await announcingCluster();
    const report = { instance: "n3", rank: 0, sessions: [UP], announced: parseAddressSet([]) };
    const annotations = { [BGP_ANNOTATION]: serializeBgpReport(report) };
    const metadata = { name: "berth-speaker-n3", namespace: "berth-system", annotations };
    const path = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases";
    cluster.api.call({ verb: "create", path, body: { metadata, spec: { holderIdentity: "n3" } } });
    await cluster.settle(0);
    expect(cluster.connected()).toEqual(["n1=0", "n2=0", "n3=0"]);
  });

  test("is void while its Lease is expired, even for a new leader", async () => {
    const cluster = await announcingCluster();
    cluster.alive.delete("n2");
    await cluster.run(8);
    expect(cluster.connected()).toEqual(["n1=0", "n2=0"]);
    cluster.patchLease("n2", { metadata: { annotations: { "berth.dev/next-instance": "waiting" } } });
    await cluster.run(2);
    expect([cluster.connected(), bgpNodes(cluster)]).toEqual([["n1=0"], ["n1"]]);
    const from = cluster.api.events.length;
    cluster.restart();
    await cluster.settle(2_000);
    await cluster.run(20);
    expect(statusWrites(cluster, from)).toBe(0);
    cluster.alive.add("n2");
    await cluster.run(1);
    expect([cluster.connected(), bgpNodes(cluster)]).toEqual([["n1=0", "n2=0"], ["n1, n2"]]);
  });

  test("does not expire because the API server was down", async () => {
    const cluster = await announcingCluster();
    const from = cluster.api.events.length;
    await cluster.settle(5_000);
    cluster.process.apiFailed();
    await cluster.settle(7_000);
    expect(statusWrites(cluster, from)).toBe(0);
  });

  test("does not expire because the watch has stalled", async () => {
    const cluster = await announcingCluster();
    const from = cluster.api.events.length;
    cluster.now += 12_000;
    cluster.renewLeases();
    cluster.process.work();
    expect(cluster.process.next).toMatchObject({ verb: "get" });
    await cluster.process.runWithoutWatchEvents();
    expect(statusWrites(cluster, from)).toBe(0);
  });

  test("causes no work once nothing uses BGP", async () => {
    const cluster = await announcingCluster();
    cluster.deletePeer("tor");
    cluster.delete("web");
    for (const node of cluster.alive) cluster.report(node, { sessions: [] });
    await cluster.run(12);
    cluster.report("n1", { rank: 1 });
    cluster.deliverWatchEvents();
    expect([cluster.process.idle, cluster.process.wakeAt]).toEqual([true, undefined]);
  });
});

describe("a VirtualIP", () => {
  test("lists the nodes that announce its address, in either family", async () => {
    const cluster = await announcingCluster();
    cluster.pool("more", ["10.0.1.1-10.0.1.2", "fd00::1/128"], { bgp: {} });
    for (const name of ["a", "b"]) cluster.service(name);
    cluster.service("c", { families: ["IPv6"] });
    cluster.report("n3", { announced: ["10.0.1.2", "10.0.2.1", "fd00::1"] });
    await cluster.run();
    expect(bgpNodes(cluster)).toEqual(["n1, n2", undefined, "n3", "n3"]);
    expect(announced(cluster)).toBe(`True Announced: ${ADDRESS} is announced by BGP`);
  });

  test("is not rewritten when one of many nodes stops announcing it", async () => {
    const cluster = await announcingCluster();
    for (let node = 9; node > 1; node--) cluster.report(`m${node}`, { announced: [ADDRESS] });
    await cluster.run();
    const from = cluster.api.events.length;
    cluster.report("m2", { sessions: [DOWN] });
    await cluster.run();
    expect([bgpNodes(cluster), cluster.writes("virtualips", from)]).toEqual([["more than 8 nodes"], 0]);
    cluster.report("m3");
    await cluster.run();
    expect(bgpNodes(cluster)).toEqual(["m4, m5, m6, m7, m8, m9, n1, n2"]);
  });

  test("says why no node announces it", async () => {
    const cluster = await announcingCluster();
    const expectAfter = async (change: () => void, text: string) => {
      change();
      await cluster.run();
      expect(announced(cluster)).toContain(text);
    };
    const reportAll = (session = UP) =>
      cluster.alive.forEach((node) => void cluster.report(node, { sessions: [session] }));
    await expectAfter(reportAll, "False NoRoute");
    await expectAfter(
      () => reportAll(DOWN),
      `False NoSession: No node announces ${ADDRESS}: no session to BGPPeer tor`,
    );
    await expectAfter(() => cluster.deletePeer("tor"), "there is no BGPPeer");
    await expectAfter(() => cluster.editPool("routed", { bgp: { peers: ["typo"] } }), "BGPPeer typo not found");
    await cluster.run(310);
    expect(cluster.warnings.at(-1)).toMatchObject({ kind: "Service", reason: "NoPeer" });
    await expectAfter(() => cluster.editPool("routed", { bgp: { peers: [] } }), "Unknown AllocateOnly");
  });

  const stamp = { message: "", lastTransitionTime: "2026-01-01T00:00:00Z" };
  const conditions = [
    { type: "Announced", status: "False", reason: "NoInterface", ...stamp },
    { type: "Conflict", status: "True", reason: "ForeignHost", ...stamp },
  ];

  test.each<readonly [string, (cluster: BgpCluster) => void, (cluster: BgpCluster) => void]>([
    [
      "it also uses layer 2",
      (cluster) => cluster.editPool("routed", { l2: {} }),
      (cluster) => cluster.editPool("routed", { l2: null }),
    ],
    [
      "it has a holder",
      (cluster) => cluster.vipStatus(ADDRESS, { holder: { node: "n1", epoch: 1 } }),
      (cluster) => cluster.vipStatus(ADDRESS, { holder: { node: "", epoch: 2 } }),
    ],
    [
      "its holder's speaker runs",
      (cluster) => {
        cluster.report("n3");
        cluster.vipStatus(ADDRESS, { holder: { node: "n3", epoch: 1 } });
      },
      (cluster) => {
        cluster.alive.delete("n3");
        cluster.patchLease("n3", { spec: { holderIdentity: null } });
      },
    ],
    ["an older speaker runs", (cluster) => cluster.startSpeaker("old"), (cluster) => cluster.report("old")],
  ])("keeps the speakers' conditions only while %s", async (_, begin, end) => {
    const cluster = await announcingCluster();
    begin(cluster);
    await cluster.run();
    cluster.vipStatus(ADDRESS, { conditions });
    cluster.report("n2");
    await cluster.run();
    expect(cluster.vips()).toMatchObject([{ bgpNodes: "n1", conditions }]);
    end(cluster);
    await cluster.run();
    expect(cluster.vips()).toMatchObject([{ conditions: [{ type: "Announced", status: "True" }] }]);
  });

  test("loses its BGP status when it stops using BGP", async () => {
    const cluster = await announcingCluster();
    cluster.editPool("routed", { bgp: null });
    for (const node of cluster.alive) cluster.report(node);
    await cluster.run();
    expect(cluster.api.get("virtualips", ADDRESS)?.["status"]).not.toHaveProperty("bgp");
  });
});
