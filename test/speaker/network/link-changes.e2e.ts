/** Link changes while addresses are held, and MLD reports to switches; see frame-worker.e2e.ts. Needs root. */
import { afterAll, beforeAll, describe, expect, jest, test } from "@jest/globals";
import { writeAnnouncement } from "../../../speaker/layer2/outgoing/outgoing-frames.ts";
import {
  ALL,
  agent,
  FREE6,
  frameOf,
  hold,
  holdEntries,
  requestArp,
  requestNd,
  sendToWorker,
  setUpNetwork,
  solicitation,
  tearDownNetwork,
  testHost,
  VIP4,
  VIP6,
} from "./harness.ts";
import { addAddresses, NODE_MAC, NODE_NS, plug, run, sleep } from "./namespaces.ts";

jest.setTimeout(60_000);
beforeAll(setUpNetwork);
afterAll(tearDownNetwork);

const GROUP = "ff0200000000000000000001ff000100";
const FREE_GROUP = "ff0200000000000000000001ff000200";
/** The multicast MAC of a group, which contains its last 32 bits (RFC 2464 section 7). */
const macOf = (group: string) => `3333${group.slice(24)}`;

/**
 * A multicast listener report (RFC 3810 section 5.2: ICMPv6 type 143 behind a hop-by-hop header) by which the node
 * joins the group.
 */
const isReport = (frame: string, group: string) =>
  frame.slice(12, 28) === `${NODE_MAC.replaceAll(":", "")}86dd` &&
  frame.slice(40, 42) === "00" &&
  frame.slice(124, 126) === "8f" &&
  frame.includes(`04000000${group}`);
const reported = (from: number, group = GROUP) =>
  testHost.waitFor((frame) => frame.hex !== undefined && isReport(frame.hex, group), from);
const members = () =>
  run(`ip netns exec ${NODE_NS} cat /proc/net/dev_mcast`)
    .split("\n")
    .filter((line) => line.includes(" eth0 "))
    .map((line) => line.trim().split(/\s+/).at(-1) ?? "");
const linked = (from: number, carrier: boolean) =>
  agent.waitFor(
    (m) => m.type === "links" && m.links.some((one) => one.name === "eth0" && one.carrier === carrier),
    from,
  );
const nd = () => requestNd(solicitation(NODE_MAC, { source: "2001:db8::9", target: VIP6, destination: VIP6 }));

describe("multicast listener reports", () => {
  test("are sent when the table is applied", async () => {
    await hold([]);
    await sleep(100);
    const from = testHost.messages.length;
    await hold(ALL);
    await reported(from);
  });
  test("are sent with the first probe, before the address is held, and the group is kept until a table can arrive", async () => {
    const from = testHost.messages.length;
    sendToWorker({ type: "probe", id: 1, address: FREE6, interface: "eth0" });
    await reported(from, FREE_GROUP);
    await agent.waitFor((m) => m.type === "probed" && m.id === 1);
    expect(members()).toContain(macOf(FREE_GROUP));
    await sleep(4500);
    expect(members()).not.toContain(macOf(FREE_GROUP));
  });
  test("are sent again after a link flap", async () => {
    const [firstMessage, from] = [agent.messages.length, testHost.messages.length];
    run(`ip -n ${NODE_NS} link set eth0 down`);
    await linked(firstMessage, false);
    run(`ip -n ${NODE_NS} link set eth0 up`);
    await reported(from);
    expect(await nd()).toHaveLength(1);
  });
  test("are sent for 450 groups, more than Berth puts on one socket", async () => {
    const addresses = Array.from({ length: 450 }, (_, i) => `2001:db8:1::${(i + 1).toString(16)}`);
    await holdEntries(addresses.map((address) => ({ address, interface: "eth0" })));
    const last = `3333ff${(450).toString(16).padStart(6, "0")}`;
    for (let tries = 0; !members().includes(last) && tries < 50; tries++) await sleep(100);
    expect(members().filter((group) => group.startsWith("3333ff000")).length).toBeGreaterThanOrEqual(450);
    await hold(ALL);
  });
});

describe("an interface that is recreated unnoticed with the same name, index and MAC", () => {
  test("gets its sockets and groups back, and its addresses are announced", async () => {
    const index = Number(/^(\d+):/.exec(run(`ip -n ${NODE_NS} -o link show eth0`))?.[1]);
    agent.signal("SIGSTOP");
    await sleep(20);
    run(`ip -n ${NODE_NS} link del eth0`);
    plug(NODE_NS, "eth0", NODE_MAC, "p0", index);
    addAddresses(NODE_NS, 1);
    const from = testHost.messages.length;
    agent.signal("SIGCONT");
    await reported(from);
    for (const form of ["request", "reply"] as const) {
      const announcement = frameOf((out) => writeAnnouncement(form, VIP4, NODE_MAC, out, 0));
      await testHost.waitFor((frame) => frame.hex === announcement, from);
    }
    expect(await requestArp(VIP4)).toHaveLength(1);
    expect(await nd()).toHaveLength(1);
    expect(members()).toContain(macOf(GROUP));
  });
});

describe("an interface that becomes a port of a bridge", () => {
  test("stops replying at once without the main thread; the bridge replies once it is in the table, and vice versa", async () => {
    run(`ip -n ${NODE_NS} link add br9 address 02:00:00:00:00:b9 type bridge mcast_snooping 0`);
    run(`ip -n ${NODE_NS} link set br9 up`);
    const firstMessage = agent.messages.length;
    run(`ip -n ${NODE_NS} link set eth0 master br9`);
    await agent.waitFor((m) => m.type === "links" && m.links.some((one) => one.master === "br9"), firstMessage);
    expect(await requestArp(VIP4)).toEqual([]);
    sendToWorker({ type: "listen", interfaces: ["br9"], addresses: [] });
    await holdEntries([{ address: VIP4, interface: "br9" }]);
    expect((await requestArp(VIP4)).map((frame) => frame.hex.slice(44, 56))).toEqual(["0200000000b9"]);
    run(`ip -n ${NODE_NS} link set eth0 nomaster`);
    sendToWorker({ type: "listen", interfaces: ["eth0", "eth1"], addresses: [] });
    await hold(ALL);
    expect(await requestArp(VIP4)).toHaveLength(1);
    run(`ip -n ${NODE_NS} link del br9`);
  });
});

test("reports an alternative name as soon as it is added or removed", async () => {
  const named = (names: string, from: number) =>
    agent.waitFor(
      (m) => m.type === "links" && m.links.some((one) => one.name === "eth0" && one.altNames?.join() === names),
      from,
    );
  const before = agent.messages.length;
  run(`ip -n ${NODE_NS} link property add dev eth0 altname enp1s0`);
  await named("enp1s0", before);
  const after = agent.messages.length;
  run(`ip -n ${NODE_NS} link property del dev eth0 altname enp1s0`);
  await named("", after);
});

describe("a device on top of the interface", () => {
  test("a macvlan replies for its addresses with its own MAC, and its parent does not", async () => {
    const macvlan = "02:00:00:00:00:55";
    run(`ip -n ${NODE_NS} link add mv0 link eth0 address ${macvlan} type macvlan mode bridge`);
    run(`ip -n ${NODE_NS} link set mv0 up`);
    sendToWorker({ type: "listen", interfaces: ["eth0", "mv0"], addresses: [] });
    await holdEntries([{ address: VIP4, interface: "mv0" }]);
    expect((await requestArp(VIP4)).map((frame) => frame.hex.slice(44, 56))).toEqual([macvlan.replaceAll(":", "")]);
    run(`ip -n ${NODE_NS} link del mv0`);
    await sleep(200);
    expect(await requestArp(VIP4)).toEqual([]);
    await hold(ALL);
    expect(await requestArp(VIP4)).toHaveLength(1);
  });
});

test("the worker reported no failures", () => {
  // An interface may be removed between the link dump and the bind. The worker then reports a failure and a recovery.
  expect(agent.messages.filter((m) => m.type === "failed" && !m.message.endsWith("ENODEV"))).toEqual([]);
});
