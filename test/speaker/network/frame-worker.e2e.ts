/**
 * The frame worker on a real network. It runs in a network namespace as the user `nobody` with only NET_RAW, and is
 * observed from another host. Needs root.
 */
import { afterAll, beforeAll, describe, expect, jest, test } from "@jest/globals";
import { writeAnnouncement } from "../../../speaker/layer2/outgoing/outgoing-frames.ts";
import { ensurePackages } from "../../lab/toolchain/packages.ts";
import {
  ALL,
  agent,
  arpRequest,
  FREE4,
  FREE6,
  frameOf,
  hold,
  repliesFor,
  requestArp,
  requestNd,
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
import { attempt, CLIENT_MAC, CLIENT_NS, linkLocalOf, NODE_MAC, NODE_NS, run, sleep } from "./namespaces.ts";

jest.setTimeout(30_000);
beforeAll(() => ensurePackages(console.log), 600_000);
beforeAll(setUpNetwork);
afterAll(tearDownNetwork);

describe("which requests get a reply", () => {
  const CLIENT = `ip netns exec ${CLIENT_NS}`;
  test("arping gets the interface's MAC for addresses in the table, and no reply for others", () => {
    const held = attempt(`${CLIENT} arping -c 2 -w 3 -i eth0 ${VIP4}`);
    expect(held).toContain(`from ${NODE_MAC}`);
    expect(held).toContain("2 packets received");
    expect(attempt(`${CLIENT} arping -c 1 -w 1 -i eth0 ${FREE4}`)).toContain("0 packets received");
  });
  test("ndisc6 gets the interface's MAC for addresses in the table, and no reply for others", () => {
    expect(attempt(`${CLIENT} ndisc6 -1 -r 2 -w 500 ${VIP6} eth0`).toLowerCase()).toContain(NODE_MAC);
    expect(attempt(`${CLIENT} ndisc6 -1 -r 1 -w 500 ${FREE6} eth0`)).not.toContain("link-layer");
  });
  test.each([VIP4, VIP6])("the kernel of a client resolves %s", (address) => {
    attempt(`${CLIENT} ping -c 1 -W 1 ${address}`);
    expect(run(`ip -n ${CLIENT_NS} neigh show ${address}`)).toContain(`lladdr ${NODE_MAC}`);
  });
  test("an ARP probe (sender 0.0.0.0) is answered", async () => {
    expect(await requestArp(VIP4, arpRequest(VIP4, undefined, "0.0.0.0"))).toHaveLength(1);
  });
  test("a unicast request is answered", async () => {
    expect(await requestArp(VIP4, arpRequest(VIP4, NODE_MAC))).toHaveLength(1);
  });
  test("ignores a flooded unicast request for another host", async () => {
    expect(await requestArp(VIP4, arpRequest(VIP4, "02:00:00:00:00:ee"))).toHaveLength(0);
  });
  test("ignores a request tagged for another VLAN", async () => {
    const plain = arpRequest(VIP4);
    expect(await requestArp(VIP4, `${plain.slice(0, 24)}81000007${plain.slice(24)}`)).toHaveLength(0);
  });
  test("ignores a unicast request to a macvlan on the interface, although its sockets receive it", async () => {
    const macvlan = "02:00:00:00:00:55";
    run(`ip -n ${NODE_NS} link add mv0 link eth0 address ${macvlan} type macvlan mode bridge`);
    run(`ip -n ${NODE_NS} link set mv0 up`);
    await sleep(200);
    expect(await requestArp(VIP4, arpRequest(VIP4, macvlan))).toHaveLength(0);
    expect(await requestArp(VIP4)).toHaveLength(1);
    run(`ip -n ${NODE_NS} link del mv0`);
  });
  test("replies once to a broadcast that two interfaces receive", async () => {
    const replies = await requestArp(VIP4);
    expect(replies.map((f) => f.hex.slice(0, 24))).toEqual([`${CLIENT_MAC}${NODE_MAC}`.replaceAll(":", "")]);
  });
});

describe("neighbour solicitations", () => {
  const advertised = { router: false, override: true, target: VIP6, source: VIP6, linkLayer: NODE_MAC };
  const client = CLIENT_MAC.replaceAll(":", "");
  const peers = { source: "2001:db8::9", target: VIP6 };
  const CASES: readonly (readonly [string, string, string, object])[] = [
    [
      "NUD, unicast with a link-layer option",
      solicitation(NODE_MAC, { ...peers, destination: VIP6, linkLayer: CLIENT_MAC }),
      client,
      { solicited: true, destination: "2001:db8::9" },
    ],
    [
      "NUD, unicast without a link-layer option",
      solicitation(NODE_MAC, { ...peers, destination: VIP6 }),
      client,
      { solicited: true, destination: "2001:db8::9" },
    ],
    [
      "multicast without a link-layer option",
      solicitation("33:33:ff:00:01:00", { ...peers, destination: "ff02::1:ff00:100" }),
      client,
      { solicited: true, destination: "2001:db8::9" },
    ],
    [
      "DAD",
      solicitation("33:33:ff:00:01:00", { source: "::", target: VIP6, destination: "ff02::1:ff00:100" }),
      "333300000001",
      { solicited: false, destination: "ff02::1" },
    ],
  ];
  test.each(CASES)("%s", async (_what, frame, to, expected) => {
    const replies = (await requestNd(frame)).filter(({ message }) => message.target === VIP6);
    expect(replies).toEqual([{ to, message: { type: "advertisement", ...advertised, ...expected } }]);
  });
  test("ignores a solicitation for another address", async () => {
    const frame = solicitation("33:33:ff:00:02:00", {
      source: "2001:db8::9",
      target: FREE6,
      destination: "ff02::1:ff00:200",
      linkLayer: CLIENT_MAC,
    });
    expect(await requestNd(frame)).toEqual([]);
  });
});

describe("announcements", () => {
  const expected = [
    frameOf((out) => writeAnnouncement("request", VIP4, NODE_MAC, out, 0)),
    frameOf((out) => writeAnnouncement("reply", VIP4, NODE_MAC, out, 0)),
    frameOf((out) => writeAnnouncement("advertisement", VIP6, NODE_MAC, out, 0)),
  ];
  test("have the right bytes, come in five rounds, and are not reported as foreign on the second interface", async () => {
    const heardFrom = agent.messages.length;
    const from = testHost.messages.length;
    for (const address of [VIP4, VIP6])
      sendToWorker({ type: "announce", address, interface: "eth0", reason: "first-holder" });
    await sleep(5500);
    const seen = testHost.messages.slice(from);
    for (const frame of expected) {
      const times = seen.filter((f) => f.hex === frame).map((f) => f.at);
      expect(times).toHaveLength(5);
      // Rounds are at least 1.1 s apart on the sender's clock; the observer looks every 2 ms.
      expect(times.every((at, i) => i === 0 || at - (times[i - 1] ?? 0) >= 1050)).toBe(true);
    }
    expect(expected[1]).toBe(
      "ffffffffffff020000000001080600010800060400020200000000 01c0000264020000000001c0000264".replace(" ", ""),
    );
    expect(agent.messages.slice(heardFrom).filter((m) => m.type === "heard")).toEqual([]);
  });
  test("update a client that has the old MAC at once", () => {
    for (const address of [VIP4, VIP6])
      run(`ip -n ${CLIENT_NS} neigh replace ${address} lladdr 02:00:00:00:00:dd dev eth0 nud reachable`);
    for (const address of [VIP4, VIP6])
      sendToWorker({ type: "announce", address, interface: "eth0", reason: "taken-back" });
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
    for (const address of [VIP4, VIP6])
      expect(run(`ip -n ${CLIENT_NS} neigh show ${address}`)).toContain(`lladdr ${NODE_MAC}`);
  });
  test("are not sent for an address that is not held", async () => {
    const from = testHost.messages.length;
    sendToWorker({ type: "announce", address: FREE4, interface: "eth0", reason: "first-holder" });
    await sleep(300);
    expect(testHost.messages.slice(from).filter((f) => f.hex?.includes("c00002c8"))).toEqual([]);
  });
  test("from another host are reported with its MAC", async () => {
    const from = agent.messages.length;
    testHost.send(frameOf((out) => writeAnnouncement("request", VIP4, CLIENT_MAC, out, 0)));
    testHost.send(frameOf((out) => writeAnnouncement("advertisement", VIP6, CLIENT_MAC, out, 0)));
    for (const address of [VIP4, VIP6]) {
      const heard = await agent.waitFor((m) => m.type === "heard" && m.address === address, from);
      expect(heard).toMatchObject({ kind: "announcement", mac: CLIENT_MAC });
    }
  });
});

describe("probes", () => {
  const probe = async (id: number, address: string, to?: string, from?: string) => {
    sendToWorker({ type: "probe", id, address, interface: "eth0", to, from });
    return agent.waitFor((m) => m.type === "probed" && m.id === id);
  };
  test.each([
    [1, "192.0.2.9"],
    [2, "2001:db8::9"],
  ])("%i: the owner of %s replies", async (id, address) => {
    expect(await probe(id, address)).toMatchObject({ replies: [CLIENT_MAC], sent: true });
  });
  test.each([
    [3, FREE4],
    [4, FREE6],
  ])("%i: no host has %s", async (id, address) => {
    expect(await probe(id, address)).toMatchObject({ replies: [], sent: true });
  });
  test.each([
    [7, "192.0.2.9", CLIENT_MAC, [CLIENT_MAC]],
    [8, "2001:db8::9", CLIENT_MAC, [CLIENT_MAC]],
    [9, "192.0.2.9", "02:00:00:00:00:99", []],
    [10, "2001:db8::9", "02:00:00:00:00:99", []],
  ])("%i: probes %s by unicast to %s", async (id, address, to, replies) => {
    expect(await probe(id, address, to)).toMatchObject({ replies, sent: true });
  });
  test.each([
    [11, "192.0.2.9", "192.0.2.1", [CLIENT_MAC]],
    [12, "2001:db8::9", linkLocalOf, [CLIENT_MAC]],
    [13, FREE4, "192.0.2.1", []],
    [14, FREE6, linkLocalOf, []],
  ])("%i: probes %s with an ordinary request from a source address", async (id, address, source, replies) => {
    const from = typeof source === "string" ? source : source(NODE_NS, "eth0");
    expect(await probe(id, address, undefined, from)).toMatchObject({ replies, sent: true });
  });
  test("a host running DAD keeps its address after an ordinary solicitation, but gives it up after a DAD probe", async () => {
    run(`ip netns exec ${CLIENT_NS} sysctl -qw net.ipv6.conf.eth0.accept_dad=1`);
    const comesUp = async (id: number, from?: string) => {
      const address = `2001:db8::a:${id}`;
      run(`ip -n ${CLIENT_NS} addr add ${address}/64 dev eth0`);
      await probe(id, address, undefined, from);
      await sleep(2_500);
      return run(`ip -n ${CLIENT_NS} -6 addr show dev eth0`).includes(`${address}/64 scope global dadfailed`);
    };
    expect([await comesUp(15, linkLocalOf(NODE_NS, "eth0")), await comesUp(16)]).toEqual([false, true]);
  });
  test("another host's simultaneous probe is not a reply", async () => {
    const probed = probe(5, FREE4);
    for (let i = 0; i < 3; i++) {
      testHost.send(arpRequest(FREE4, undefined, "0.0.0.0"));
      await sleep(60);
    }
    expect(await probed).toMatchObject({ replies: [], sent: true });
  });
  test("reports a probe on a missing interface as not sent", async () => {
    sendToWorker({ type: "probe", id: 6, address: FREE4, interface: "nowhere" });
    expect(await agent.waitFor((m) => m.type === "probed" && m.id === 6)).toMatchObject({ replies: [], sent: false });
  });
});

describe("withdrawal", () => {
  test("sends no reply for a withdrawn address after `applied`, despite continuous requests", async () => {
    const requestTimer = setInterval(() => testHost.send(arpRequest(VIP4)), 1);
    await sleep(200);
    expect(repliesFor(VIP4, 0).length).toBeGreaterThan(0);
    await hold([VIP4_B, VIP6]);
    // The test host polls every 2 ms, so this lets it read the replies sent before `applied`.
    await sleep(30);
    const from = testHost.messages.length;
    await sleep(500);
    clearInterval(requestTimer);
    expect(repliesFor(VIP4, from)).toEqual([]);
    expect(await requestArp(VIP4_B)).toHaveLength(1);
    await hold(ALL);
  });
  test("solicited-node groups are joined with the table and left after it", async () => {
    const joined = () => run(`ip netns exec ${NODE_NS} cat /proc/net/dev_mcast`).includes("3333ff000100");
    expect(joined()).toBe(true);
    await hold([VIP4]);
    await sleep(100);
    expect(joined()).toBe(false);
    await hold(ALL);
  });
});

describe("two interfaces on one segment", () => {
  test("an announcement on one is received on the other, and reported once", async () => {
    const from = agent.messages.length;
    sendToWorker({ type: "announce", address: VIP4, interface: "eth0", reason: "first-holder" });
    await sleep(500);
    const reports = agent.messages.filter((m) => m.type === "same-segment");
    expect(reports[0]).toEqual({ type: "same-segment", interfaces: ["eth0", "eth1"] });
    expect(agent.messages.slice(from).filter((m) => m.type === "heard" || m.type === "announced")).toEqual([]);
  });
  test("this node's probe on one gets no reply from the other", () => {
    const output = attempt(`ip netns exec ${NODE_NS} arping -0 -c 2 -w 3 -i eth1 ${VIP4}`);
    expect(output).toContain("0 packets received");
  });
});

test("raw-socket pings the client over both families, and reports a missing reply", () => {
  const output = run(
    `ip netns exec ${NODE_NS} ${process.execPath} test/speaker/network/ping-once.ts 192.0.2.9 2001:db8::9 ${FREE4}`,
  );
  const [v4, v6, free] = JSON.parse(output) as { ok: boolean; reason?: string }[];
  expect([v4?.ok, v6?.ok, free?.ok, free?.reason]).toEqual([true, true, false, "timeout"]);
});

test("a ping bound to an interface reaches a link-local address there, but not hosts on other interfaces", () => {
  const address = linkLocalOf(CLIENT_NS, "eth0");
  run(`ip -n ${NODE_NS} link set lo up`);
  const output = run(
    `ip netns exec ${NODE_NS} ${process.execPath} test/speaker/network/ping-once.ts 192.0.2.9%eth0 ${address}%eth0 ${address}%lo 192.0.2.9%none`,
  );
  const answered = { ok: true, value: { roundTripMs: expect.any(Number) } };
  const [v4, v6, loopback, none] = JSON.parse(output) as { ok: boolean }[];
  expect([v4, v6]).toEqual([answered, answered]);
  expect([loopback?.ok, none]).toEqual([false, { ok: false, reason: "send-failed" }]);
});

test("an invalid address is reported, and is not a failure", async () => {
  const from = agent.messages.length;
  sendToWorker({ type: "listen", interfaces: ["eth0"], addresses: ["10.0.0.256"] });
  await hold(ALL);
  expect(agent.messages.slice(from)).toContainEqual({ type: "invalid-address", address: "10.0.0.256" });
});

test("the worker reported no failures and counted its frames", () => {
  expect(agent.messages.filter((m) => m.type === "failed")).toEqual([]);
  const counters = agent.messages.filter((m) => m.type === "counters").at(-1) as WorkerMessageOf<"counters">;
  for (const name of ["arp-reply", "na-reply", "unknown-address"]) {
    expect([name, counters.counters[name]]).toEqual([name, expect.any(Number)]);
  }
});
