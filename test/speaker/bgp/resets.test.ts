/** Edits of BGPPeers and rolling updates interrupt the sessions of one node at a time. */
import { describe, expect, test } from "@jest/globals";
import type { JsonObject } from "../../../lib/model/decode.ts";
import { ROUTER, SimulatedCluster } from "./simulated-cluster.ts";

const OTHER_ROUTER = "10.0.0.2";
const NODES = ["n1", "n2", "n3"];
const everywhere = (value: string) => ({ n1: value, n2: value, n3: value });
const onNodes = (...values: string[]) => ({
  nodeSelector: { matchExpressions: [{ key: "node", operator: "In", values }] },
});
const start = (spec: JsonObject = {}) => new SimulatedCluster().start({ tor: spec });

/** n1 has taken an AS number that the router rejects. */
async function halted(): Promise<SimulatedCluster> {
  const cluster = await start();
  cluster.accepts = (_, { localAsn }) => localAsn === 64_512;
  cluster.edit({ localASN: 1 });
  await cluster.run(40);
  return cluster;
}

describe("an edit", () => {
  test.each([
    { spec: { localASN: 1 }, field: "localAsn", value: "1" },
    { spec: { asn: 1 }, field: "asn", value: "1" },
    { spec: { port: 1 }, field: "port", value: "1" },
    { spec: { sourceInterface: "lo" }, field: "sourceInterface", value: "lo" },
    { spec: { addresses: [OTHER_ROUTER] }, field: "address", value: OTHER_ROUTER },
  ] as const)("of $field resets one node at a time", async ({ spec, field, value }) => {
    const cluster = await start();
    cluster.edit(spec);
    await cluster.run(3);
    expect(cluster.controller.ready()).toMatch(/n2, n3 to 10.0.0.1: the node is waiting for its turn/);
    await cluster.run(42);
    expect([cluster.established(field), cluster.resets, cluster.fewestRoutes]).toEqual([everywhere(value), NODES, 2]);
    expect(cluster.controller.ready()).toBe("True Established: All sessions are established");
    expect([cluster.controller.foundPeer().reset, cluster.controller.warnings]).toEqual([undefined, []]);
  });

  test("of a Secret that each node's own BGPPeer names resets one node at a time", async () => {
    const peers = Object.fromEntries(NODES.map((node) => [node, { passwordSecret: "md5", ...onNodes(node) }]));
    const cluster = await new SimulatedCluster().start(peers);
    await cluster.setPassword("bb");
    await cluster.run(45);
    expect([cluster.established("password"), cluster.fewestRoutes]).toEqual([everywhere("bb"), 2]);
  });

  test("of the timers, or one that adds BFD or a router, resets nothing and waits for no turn", async () => {
    const cluster = await start();
    cluster.edit({ holdSeconds: 30, restartSeconds: 0, bfd: {}, addresses: [ROUTER, OTHER_ROUTER] });
    await cluster.run(8);
    expect([cluster.established("holdSeconds"), cluster.resets]).toEqual([everywhere("9,30"), []]);
    expect(cluster.speakers.get("n3")?.desired?.[0]).toMatchObject({ config: { holdSeconds: 30 }, bfd: {} });
  });

  test("that removes BFD applies to one node at a time", async () => {
    const cluster = await start({ bfd: {} });
    const withBfd = () => NODES.filter((node) => cluster.speakers.get(node)?.desired?.[0]?.bfd !== undefined);
    cluster.edit({ bfd: null });
    for (const left of [["n2", "n3"], ["n3"], []]) {
      await cluster.until(() => withBfd().length <= left.length);
      expect(withBfd()).toEqual(left);
    }
  });

  test("of nodeSelector keeps the old node until the new one has connected", async () => {
    const cluster = await start(onNodes("n1"));
    cluster.edit(onNodes("n2"));
    await cluster.run(20);
    expect([cluster.established("peer"), cluster.fewestRoutes]).toEqual([{ n1: "", n2: "tor", n3: "" }, 1]);
  });

  test("of nodeSelector takes effect even if the new node cannot connect", async () => {
    const cluster = await start(onNodes("n1", "n3"));
    cluster.accepts = (node) => node !== "n2";
    cluster.edit(onNodes("n2", "n3"));
    await cluster.run(25);
    expect(cluster.established("peer")).toEqual({ n1: "", n2: "", n3: "tor" });
  });

  test("that moves the nodes to another BGPPeer for the same router moves one at a time", async () => {
    const cluster = await new SimulatedCluster().start({ new: onNodes("none"), tor: {} });
    cluster.edit({ nodeSelector: null }, "new");
    await cluster.run(1);
    cluster.edit(onNodes("none"));
    await cluster.run(45);
    expect([cluster.established("peer"), cluster.fewestRoutes]).toEqual([everywhere("new"), 2]);
  });

  test("lets a drained node announce before the only other one resets", async () => {
    const cluster = await new SimulatedCluster({ n1: {}, n2: { drained: true } }).start();
    expect(cluster.speakers.get("n2")?.sessions).toEqual([`tor ${ROUTER}`]);
    cluster.edit({ port: 1 });
    await cluster.run(30);
    expect([cluster.established("port"), cluster.fewestRoutes]).toEqual([{ n1: "1", n2: "1" }, 1]);
  });

  test("followed by another at any moment still resets one node at a time", async () => {
    for (let seconds = 0.5; seconds < 15; seconds += 1.5) {
      const cluster = await start();
      cluster.edit({ port: 1 });
      await cluster.run(seconds);
      cluster.edit({ port: 2 });
      await cluster.until(() => Object.values(cluster.established("port")).join() === "2,2,2");
      expect([seconds, cluster.fewestRoutes]).toEqual([seconds, 2]);
    }
  });

  test("is not held up by sessions that were down anyway, which take it at once", async () => {
    const cluster = new SimulatedCluster();
    cluster.accepts = (node, { address }) => address === ROUTER && node !== "n1";
    await cluster.start({ tor: { addresses: [ROUTER, OTHER_ROUTER] } });
    cluster.edit({ port: 1 });
    await cluster.run(0.5);
    const ports = (node: string) => cluster.speakers.get(node)?.desired?.map(({ config }) => config.port);
    expect([ports("n1"), ports("n3")]).toEqual([
      [1, 1],
      [179, 1],
    ]);
    await cluster.run(30);
    expect([cluster.established("port"), cluster.fewestRoutes]).toEqual([{ n1: "", n2: "1", n3: "1" }, 1]);
  });

  test("that removes one router is not held up by another that was down anyway", async () => {
    const cluster = new SimulatedCluster();
    cluster.accepts = (_, { address }) => address !== "10.0.0.3";
    await cluster.start({ tor: { addresses: [ROUTER, OTHER_ROUTER, "10.0.0.3"] } });
    cluster.edit({ addresses: [ROUTER, "10.0.0.3"] });
    await cluster.run(25);
    expect(cluster.established("address")).toEqual(everywhere(ROUTER));
  });

  test("that takes the router from another BGPPeer moves one node at a time", async () => {
    const cluster = await new SimulatedCluster().start({ new: onNodes("none"), tor: {} });
    cluster.edit({ nodeSelector: null }, "new");
    await cluster.run(45);
    expect([cluster.established("peer"), cluster.fewestRoutes]).toEqual([everywhere("new"), 2]);
  });

  test.each([1, 5])("continues if the node that has the turn dies after %d s", async (seconds) => {
    const cluster = await start();
    cluster.edit({ port: 1 });
    await cluster.run(seconds);
    cluster.kill("n1");
    await cluster.run(40);
    expect([cluster.established("port"), cluster.fewestRoutes]).toEqual([{ n2: "1", n3: "1" }, 1]);
  });

  test("resets one node at a time although the controller keeps restarting", async () => {
    const cluster = await start();
    cluster.edit({ port: 1 });
    for (let restarts = 0; restarts < 25; restarts++) {
      await cluster.run(2.5);
      cluster.controller.restart();
    }
    expect([cluster.established("port"), cluster.resets, cluster.fewestRoutes]).toEqual([everywhere("1"), NODES, 2]);
  });

  test.each<[string, (cluster: SimulatedCluster) => unknown]>([
    ["the CRD lacks status.reset", (cluster) => Object.assign(cluster, { editStatus: withReset(null) })],
    [
      "an older controller leaves status.reset as it is",
      (cluster) => Object.assign(cluster, { editStatus: withReset({ node: "n2", request: 1 }) }),
    ],
  ])("takes effect at fixed intervals if %s", async (_, degrade) => {
    const cluster = await start();
    degrade(cluster);
    cluster.edit({ port: 1 });
    await cluster.run(175);
    expect([cluster.established("port"), cluster.resets, cluster.fewestRoutes]).toEqual([everywhere("1"), NODES, 2]);
  });

  test.each([0, 3])("waits for a controller that stops after %d s", async (seconds) => {
    const cluster = await start();
    cluster.edit({ port: 1 });
    await cluster.run(seconds);
    cluster.isControllerRunning = false;
    await cluster.run(200);
    expect(cluster.resets).toEqual(seconds === 0 ? [] : ["n1"]);
    cluster.isControllerRunning = true;
    cluster.controller.restart();
    await cluster.run(45);
    expect([cluster.established("port"), cluster.fewestRoutes]).toEqual([everywhere("1"), 2]);
  });

  test("is overtaken by the deletion of the BGPPeer, which acts at once", async () => {
    const cluster = await start();
    cluster.edit({ port: 1 });
    await cluster.run(1);
    cluster.controller.deletePeer("tor");
    await cluster.run(0.5);
    expect(cluster.resets).toEqual(NODES);
  });
});

const withReset = (reset: JsonObject | null) => (status: JsonObject) => ({ ...status, reset });

describe("an edit that the router rejects", () => {
  test("stops at the first node, and is reported once with the cause and the remedy", async () => {
    const cluster = await halted();
    await cluster.run(100);
    cluster.controller.restart();
    await cluster.run(100);
    expect(cluster.established("localAsn")).toEqual({ n1: "", n2: "64512", n3: "64512" });
    const text = /n1 has not reconnected .* Revert the edit.* n1 to 10.0.0.1: the router closed the connection$/;
    expect(cluster.controller.ready()).toMatch(new RegExp(`^False ResetFailed: ${text.source}`));
    expect(cluster.controller.warnings).toMatchObject([
      { reason: "ResetFailed", message: expect.stringMatching(text) },
    ]);
  });

  test.each<[string, (cluster: SimulatedCluster) => Promise<unknown>]>([
    ["the speaker restarts", (cluster) => cluster.restartSpeaker("n1")],
    ["the node dies", async (cluster) => cluster.kill("n1")],
  ])("stays halted if %s, even for a new controller", async (_, fault) => {
    const cluster = await halted();
    await fault(cluster);
    await cluster.run(30);
    cluster.controller.restart();
    await cluster.run(30);
    expect([cluster.resets, cluster.controller.ready()]).toEqual([["n1"], expect.stringMatching(/^False ResetFailed/)]);
  });

  test("continues once a restarted speaker has connected", async () => {
    const cluster = await halted();
    await cluster.restartSpeaker("n1");
    await cluster.run(10);
    cluster.accepts = () => true;
    await cluster.run(35);
    expect([cluster.established("localAsn"), cluster.fewestRoutes]).toEqual([everywhere("1"), 2]);
  });

  test("continues once nodeSelector leaves the failed node out", async () => {
    const cluster = await halted();
    cluster.accepts = (node) => node !== "n1";
    cluster.edit(onNodes("n2", "n3"));
    await cluster.run(35);
    expect(cluster.established("localAsn")).toEqual({ n1: "", n2: "1", n3: "1" });
  });

  test("of a Secret can be reverted and applied again after the failed node has died", async () => {
    const cluster = await start({ passwordSecret: "md5" });
    cluster.accepts = (_, { password }) => password === "a";
    await cluster.setPassword("bb");
    await cluster.run(40);
    cluster.kill("n1");
    await cluster.run(15);
    expect(cluster.controller.ready()).toContain("If n1 is gone for good, revert the edit and apply it again");
    await cluster.setPassword("a");
    await cluster.run(3);
    cluster.accepts = () => true;
    await cluster.setPassword("bb");
    await cluster.run(30);
    expect([cluster.established("password"), cluster.fewestRoutes]).toEqual([{ n2: "bb", n3: "bb" }, 1]);
  });

  test("also stops if the CRD lacks status.reset", async () => {
    const cluster = await start();
    cluster.editStatus = withReset(null);
    cluster.accepts = (_, { port }) => port === 179;
    cluster.edit({ port: 1 });
    await cluster.run(200);
    expect(cluster.resets).toEqual(["n1"]);
  });

  test("heals when it is reverted, without another reset", async () => {
    const cluster = await halted();
    cluster.edit({ localASN: 64_512 });
    await cluster.run(12);
    expect([cluster.established("localAsn"), cluster.resets]).toEqual([everywhere("64512"), ["n1"]]);
    expect(cluster.controller.ready()).toBe("True Established: All sessions are established");
  });

  test("continues once the router accepts it", async () => {
    const cluster = await halted();
    cluster.accepts = () => true;
    await cluster.run(35);
    expect([cluster.established("localAsn"), cluster.fewestRoutes]).toEqual([everywhere("1"), 2]);
  });

  test("heals when it is reverted after one of two new routers has accepted it", async () => {
    const addresses = [ROUTER, OTHER_ROUTER];
    const cluster = await start({ addresses });
    cluster.accepts = (_, { address }) => address !== "10.0.0.4";
    cluster.edit({ addresses: ["10.0.0.3", "10.0.0.4"] });
    await cluster.run(40);
    expect(cluster.controller.ready()).toMatch(/^False ResetFailed/);
    cluster.edit({ addresses });
    await cluster.run(12);
    expect([cluster.established("address"), cluster.fewestRoutes]).toEqual([everywhere(addresses.join()), 2]);
  });

  test("includes one that names a Secret which cannot be read", async () => {
    const cluster = await start();
    cluster.edit({ passwordSecret: "md5" });
    await cluster.run(40);
    expect([cluster.resets, cluster.controller.foundPeer().status.sessions]).toEqual([["n1"], "2/3"]);
    expect(cluster.controller.ready()).toMatch(/^False ResetFailed.*Secret berth-system\/md5/);
  });
});

describe("a rolling update", () => {
  /** Like the DaemonSet controller, with a startup probe that needs five seconds without a problem. */
  async function rollOut(cluster: SimulatedCluster): Promise<number> {
    let seconds = 0;
    for (const node of NODES) {
      await cluster.startSuccessor(node);
      let goodSteps = 0;
      seconds += await cluster.until(() => {
        goodSteps = cluster.takeOverProblem(node) === undefined ? goodSteps + 1 : 0;
        return goodSteps > 10;
      });
      cluster.handOver(node);
    }
    return seconds;
  }

  test("waits for each node's sessions before it goes on", async () => {
    const cluster = await start();
    await rollOut(cluster);
    await cluster.run(10);
    expect([cluster.established("peer"), cluster.fewestRoutes]).toEqual([everywhere("tor"), 2]);
  });

  test("waits although a new controller has yet to find out that another node is dead", async () => {
    const cluster = await start();
    cluster.kill("n3");
    await cluster.startSuccessor("n1");
    cluster.controller.restart();
    cluster.handOver("n1");
    await cluster.startSuccessor("n2");
    await cluster.run(3);
    expect(cluster.takeOverProblem("n2")).toBe("waiting for the BGP sessions of node n1");
  });

  test("does not wait for a router that was down before", async () => {
    const cluster = new SimulatedCluster();
    cluster.accepts = (_, { address }) => address === ROUTER;
    await cluster.start({ tor: { addresses: [ROUTER, OTHER_ROUTER] }, down: { addresses: ["10.0.0.3"] } });
    expect(await rollOut(cluster)).toBe(await rollOut(await start()));
  });

  test("does not wait on a node that has no route to lose", async () => {
    const cluster = await start();
    await cluster.startSuccessor("n1");
    cluster.handOver("n1");
    cluster.accepts = () => false;
    await cluster.run(2);
    await cluster.startSuccessor("n2");
    expect([cluster.controller.foundPeer().reset?.node, cluster.takeOverProblem("n2")]).toEqual(["n1", undefined]);
  });

  test.each([
    ["the node does not reconnect", true, 75],
    ["the controller has stopped", false, 90],
  ])("waits for a limited time if %s", async (_, isControllerRunning, limitSeconds) => {
    const cluster = await start();
    await cluster.startSuccessor("n1");
    cluster.handOver("n1");
    cluster.accepts = (node) => node !== "n1";
    await cluster.run(2);
    cluster.isControllerRunning = isControllerRunning;
    await cluster.startSuccessor("n2");
    expect(cluster.takeOverProblem("n2")).toBe("waiting for the BGP sessions of node n1");
    const seconds = await cluster.until(() => cluster.takeOverProblem("n2") === undefined);
    expect(Math.abs(seconds - limitSeconds)).toBeLessThanOrEqual(2);
  });

  test("waits for an edit to finish", async () => {
    const cluster = await start();
    cluster.edit({ port: 1 });
    await rollOut(cluster);
    expect([cluster.resets, cluster.fewestRoutes]).toEqual([NODES, 2]);
  });

  test("does not spread an edit that the router rejects", async () => {
    const cluster = await halted();
    for (const node of NODES) await cluster.startSuccessor(node);
    await cluster.run(100);
    for (const node of NODES) expect(cluster.takeOverProblem(node)).toContain("has not reconnected after an edit");
  });
});
