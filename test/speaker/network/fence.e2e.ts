/**
 * The frame worker's self-fencing and its handling of link changes, on a real network; see frame-worker.e2e.ts. Needs
 * root.
 */
import { afterAll, beforeAll, describe, expect, jest, test } from "@jest/globals";
import { writeAnnouncement } from "../../../speaker/layer2/outgoing/outgoing-frames.ts";
import {
  ALL,
  agent,
  arpRequest,
  frameOf,
  hold,
  holdEntries,
  repliesFor,
  requestArp,
  sendToWorker,
  setUpNetwork,
  solicitation,
  tearDownNetwork,
  testHost,
  VIP4,
  VIP4_B,
  VIP6,
  type WorkerMessageOf,
} from "./harness.ts";
import { addAddresses, NODE_MAC, NODE_MAC_2, NODE_NS, plug, run, sleep } from "./namespaces.ts";

jest.setTimeout(30_000);
beforeAll(setUpNetwork);
afterAll(tearDownNetwork);

describe("fencing", () => {
  const frozen = async (ms: number, meanwhile: () => void) => {
    agent.signal("SIGSTOP");
    await sleep(50);
    meanwhile();
    await sleep(ms - 50);
    const from = testHost.messages.length;
    agent.signal("SIGCONT");
    await sleep(400);
    return from;
  };
  const fenced = (from: number) =>
    agent.waitFor((m) => m.type === "fenced", from) as Promise<WorkerMessageOf<"fenced">>;

  test("frozen for 1 s: drops the requests that queued up, and replies to later ones", async () => {
    const firstMessage = agent.messages.length;
    const from = await frozen(1000, () => {
      for (let i = 0; i < 50; i++) testHost.send(arpRequest(VIP4));
      testHost.send(solicitation(NODE_MAC, { source: "2001:db8::9", target: VIP6, destination: VIP6 }));
    });
    expect(repliesFor(VIP4, from)).toEqual([]);
    expect(
      testHost.messages.slice(from).filter((f) => f.hex?.slice(24, 28) === "86dd" && f.hex.slice(108, 110) === "88"),
    ).toEqual([]);
    expect(await requestArp(VIP4)).toHaveLength(1);
    expect(agent.messages.slice(firstMessage).filter((m) => m.type === "fenced" || m.type === "lost")).toEqual([]);
  });

  test("frozen in the middle of its announcements: the remaining rounds follow", async () => {
    const form = frameOf((out) => writeAnnouncement("request", VIP4, NODE_MAC, out, 0));
    sendToWorker({ type: "announce", address: VIP4, interface: "eth0", reason: "first-holder" });
    await sleep(100);
    const from = await frozen(700, () => {});
    await sleep(5000);
    expect(testHost.messages.slice(from).filter((f) => f.hex === form)).toHaveLength(4);
  });

  const PEER = { node: "b", mac: "02:00:00:00:00:dd", address4: "192.0.2.77", linkLocal: "", vips: [] };
  /** Sets the peers, so that the test host counts as a cluster node. Without arguments there are none. */
  const setTargets = (...peers: readonly (typeof PEER)[]) => {
    const targets = peers.map((one) => ({ ...one, monitored: false, isVoter: true, reportedUsGone: false }));
    sendToWorker({
      type: "probe-plan",
      plan: { segments: [{ interface: "eth0", address4: "192.0.2.1", linkLocal: "", targets }] },
    });
  };
  const announced = (address: string, mac: string) =>
    frameOf((out) => writeAnnouncement("reply", address, mac, out, 0));

  test("frozen while a peer announced one address: drops only that address, until a new table", async () => {
    const firstMessage = agent.messages.length;
    setTargets(PEER);
    await sleep(50);
    await frozen(1000, () => testHost.send(announced(VIP4, PEER.mac)));
    const lost = await agent.waitFor((m) => m.type === "lost", firstMessage);
    expect(lost).toMatchObject({ addresses: [{ address: VIP4, mac: PEER.mac }] });
    expect(await requestArp(VIP4)).toEqual([]);
    expect(await requestArp(VIP4_B)).toHaveLength(1);
    await hold(ALL);
    expect(await requestArp(VIP4)).toHaveLength(1);
    setTargets();
  });

  test("frozen while a foreign host announced all addresses: keeps them and reports the host to the main thread", async () => {
    const firstMessage = agent.messages.length;
    const foreignMac = "02:00:00:00:00:ee";
    setTargets(PEER);
    await sleep(50);
    await frozen(1000, () => {
      for (const address of [VIP4, VIP4_B]) testHost.send(announced(address, foreignMac));
    });
    expect(await requestArp(VIP4)).toHaveLength(1);
    expect(await requestArp(VIP4_B)).toHaveLength(1);
    const heard = { type: "heard", interface: "eth0", mac: foreignMac, kind: "announcement" };
    expect(agent.messages.slice(firstMessage)).toEqual(
      expect.arrayContaining([
        { ...heard, address: VIP4 },
        { ...heard, address: VIP4_B },
      ]),
    );
    expect(agent.messages.slice(firstMessage).filter((m) => m.type === "lost" || m.type === "fenced")).toEqual([]);
    setTargets();
  });

  test("frozen with more frames than the queue holds: fenced, until resumed", async () => {
    const firstMessage = agent.messages.length;
    await frozen(1000, () => {
      for (let i = 0; i < 2000; i++) testHost.send(arpRequest(VIP4));
    });
    const fence = await fenced(firstMessage);
    expect(fence.reason).toBe("drops");
    expect(await requestArp(VIP4)).toEqual([]);
    sendToWorker({ type: "resume", fence: fence.fence });
    await sleep(100);
    expect(await requestArp(VIP4)).toHaveLength(1);
  });

  test("frozen for 6 s: fenced, until resumed", async () => {
    const firstMessage = agent.messages.length;
    const from = await frozen(6000, () => testHost.send(arpRequest(VIP4)));
    const fence = await fenced(firstMessage);
    expect(fence).toMatchObject({ reason: "loop-gap" });
    expect(fence.gapMs).toBeGreaterThan(5000);
    expect(repliesFor(VIP4, from)).toEqual([]);
    expect(await requestArp(VIP4)).toEqual([]);
    sendToWorker({ type: "resume", fence: fence.fence - 1 });
    await sleep(100);
    expect(await requestArp(VIP4)).toEqual([]);
    sendToWorker({ type: "resume", fence: fence.fence });
    await sleep(100);
    expect(await requestArp(VIP4)).toHaveLength(1);
  });

  test("main thread blocked for 7 s: replies continue for 3 s, then stop until resumed", async () => {
    const firstMessage = agent.messages.length;
    sendToWorker({ block: 7000 });
    await sleep(1500);
    expect(await requestArp(VIP4)).toHaveLength(1);
    await sleep(2500);
    expect(await requestArp(VIP4)).toEqual([]);
    const fence = await fenced(firstMessage);
    expect(fence.reason).toBe("main-silent");
    expect(await requestArp(VIP4)).toEqual([]);
    sendToWorker({ type: "resume", fence: fence.fence });
    await sleep(100);
    expect(await requestArp(VIP4)).toHaveLength(1);
  });

  test("withdraws on its own for a peer's announcement only while the main thread is blocked", async () => {
    setTargets(PEER);
    // Wait until the address is no longer new. Until then its previous holder may still announce it.
    await sleep(1_600);
    const announcement = announced(VIP4, PEER.mac);
    testHost.send(announcement);
    await sleep(200);
    expect(await requestArp(VIP4)).toHaveLength(1);
    const firstMessage = agent.messages.length;
    sendToWorker({ block: 2_000 });
    await sleep(100);
    testHost.send(announcement);
    await sleep(200);
    expect(await requestArp(VIP4)).toEqual([]);
    expect(await requestArp(VIP4_B)).toHaveLength(1);
    const lost = await agent.waitFor((m) => m.type === "lost", firstMessage);
    expect(lost).toMatchObject({ addresses: [{ address: VIP4, mac: PEER.mac }] });
    await hold(ALL);
    expect(await requestArp(VIP4)).toHaveLength(1);
    setTargets();
  });
});

describe("links that change", () => {
  test("replies again after carrier is lost and restored", async () => {
    const firstMessage = agent.messages.length;
    run(`ip -n ${NODE_NS} link set eth0 down`);
    await agent.waitFor(
      (m) => m.type === "links" && m.links.some((l) => l.name === "eth0" && !l.carrier),
      firstMessage,
    );
    expect(await requestArp(VIP4)).toEqual([]);
    run(`ip -n ${NODE_NS} link set eth0 up`);
    await agent.waitFor((m) => m.type === "links" && m.links.some((l) => l.name === "eth0" && l.carrier), firstMessage);
    await sleep(200);
    expect(await requestArp(VIP4)).toHaveLength(1);
  });
  test("uses a changed MAC in replies and does not treat it as foreign", async () => {
    run(`ip -n ${NODE_NS} link set eth0 address 02:00:00:00:00:77`);
    await sleep(200);
    expect((await requestArp(VIP4)).map((f) => f.hex.slice(44, 56))).toEqual(["020000000077"]);
    const firstMessage = agent.messages.length;
    sendToWorker({ type: "announce", address: VIP4, interface: "eth0", reason: "first-holder" });
    await sleep(300);
    expect(agent.messages.slice(firstMessage).filter((m) => m.type === "heard")).toEqual([]);
  });
  test("replies and rejoins its groups after the interface is recreated", async () => {
    run(`ip -n ${NODE_NS} link del eth0`);
    await sleep(200);
    expect(await requestArp(VIP4)).toEqual([]);
    plug(NODE_NS, "eth0", NODE_MAC, "p0");
    addAddresses(NODE_NS, 1);
    await sleep(500);
    expect(await requestArp(VIP4)).toHaveLength(1);
    expect(run(`ip netns exec ${NODE_NS} cat /proc/net/dev_mcast`)).toContain("3333ff000100");
  });
  test("replies on the second interface for an address moved there", async () => {
    await holdEntries([{ address: VIP4, interface: "eth1" }]);
    expect((await requestArp(VIP4)).map((f) => f.hex.slice(44, 56))).toEqual([NODE_MAC_2.replaceAll(":", "")]);
    await hold(ALL);
  });
});

test("the worker reported no failures and counted its frames", () => {
  // The interface that was removed may have gone while a socket was being bound to it.
  const isGone = (text: string): boolean => text.endsWith("bind(AF_PACKET): ENODEV");
  expect(agent.messages.filter((m) => m.type === "failed" && !isGone(m.message))).toEqual([]);
  const counters = agent.messages.filter((m) => m.type === "counters").at(-1) as WorkerMessageOf<"counters">;
  for (const name of ["arp-reply", "gaps", "evidence", "fenced"]) {
    expect([name, counters.counters[name]]).toEqual([name, expect.any(Number)]);
  }
});
