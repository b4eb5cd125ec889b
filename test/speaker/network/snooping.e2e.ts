/**
 * Tests against a switch that forwards solicitations only to ports that reported the group. It is a real bridge with
 * multicast snooping, which is the querier and floods no unknown multicast to the node's port. Its intervals are short,
 * so memberships expire within seconds. Needs root.
 */
import { afterAll, beforeAll, describe, expect, jest, test } from "@jest/globals";
import {
  agent,
  type Frame,
  hold,
  holdEntries,
  requestNd,
  sendToWorker,
  setUpNetwork,
  solicitation,
  tearDownNetwork,
  VIP4,
  VIP6,
} from "./harness.ts";
import { interfaceIndex, NamespaceProcess, NODE_MAC, NODE_NS, run, SWITCH_NS, sleep } from "./namespaces.ts";

jest.setTimeout(60_000);

const GROUP = "ff02::1:ff00:100";
const GROUP_HEX = "ff0200000000000000000001ff000100";
const VIP6_B = "2001:db8::300";
/** In hundredths of a second, the kernel's unit. Memberships expire after 2.5 s, and queries are sent every second. */
const SNOOPING = [
  ...["mcast_snooping 1", "mcast_mld_version 2", "mcast_query_interval 100"],
  ...["mcast_query_response_interval 50", "mcast_membership_interval 250", "mcast_last_member_interval 30"],
  ...["mcast_startup_query_interval 100", "mcast_querier_interval 500"],
].join(" ");
const FORGOTTEN_MS = 3_500;

/** Captures the node's frames before they reach the bridge. */
let tap: NamespaceProcess<Frame>;
let inside: NamespaceProcess<Frame> | undefined;
let successor: NamespaceProcess<{ type: string }> | undefined;

const setBridge = (options: string, ns = SWITCH_NS, name = "br0") =>
  run(`ip -n ${ns} link set ${name} type bridge ${options}`);
const portsOf = (group: string, ns = SWITCH_NS): readonly string[] =>
  (JSON.parse(run(`bridge -n ${ns} -j mdb show`)) as { mdb?: { grp: string; port: string }[] }[])
    .flatMap((one) => one.mdb ?? [])
    .filter((entry) => entry.grp === group)
    .map((entry) => entry.port);
async function becomes(what: () => unknown, wanted: unknown): Promise<void> {
  for (let tries = 0; tries < 60 && JSON.stringify(what()) !== JSON.stringify(wanted); tries++) await sleep(100);
  expect(what()).toEqual(wanted);
}
const toGroup = (target: string, group: string, mac: string) =>
  solicitation(mac, { source: "2001:db8::9", target, destination: group });
const solicit = () => requestNd(toGroup(VIP6, GROUP, "33:33:ff:00:01:00"));
/**
 * The MACs in the replies. If a busy machine stalled the worker into a fence, it is resumed, as the speaker would do.
 */
async function replyingMacs(
  request: () => ReturnType<typeof requestNd> = solicit,
): Promise<readonly (string | undefined)[]> {
  for (let tries = 0; tries < 10; tries++) {
    for (const m of agent.messages.slice(resumed))
      if (m.type === "fenced") sendToWorker({ type: "resume", fence: m.fence });
    resumed = agent.messages.length;
    const replies = await request();
    if (replies.length > 0) return replies.map(({ message }) => message.linkLayer);
  }
  return [];
}
let resumed = 0;
const own = NODE_MAC.replaceAll(":", "");
/** The node's MLD messages: type, source address, and the bytes after the checksum. */
const mldMessages = (from: number, mac = own) =>
  tap.messages.slice(from).flatMap(({ hex = "" }) => {
    if (hex.slice(12, 28) !== `${mac}86dd` || hex.slice(40, 42) !== "00") return [];
    return [{ type: Number.parseInt(hex.slice(124, 126), 16), source: hex.slice(44, 76), message: hex.slice(132) }];
  });
const records = (from: number, type: 2 | 3 | 4, group = GROUP_HEX) =>
  mldMessages(from).filter((one) => one.type === 143 && one.message.includes(`0${type}000000${group}`));
const older = (from: number, type: 131 | 132) =>
  mldMessages(from).filter((one) => one.type === type && one.message.endsWith(GROUP_HEX));

beforeAll(async () => {
  await setUpNetwork();
  tap = new NamespaceProcess(SWITCH_NS, "test/speaker/network/test-host.ts", [String(interfaceIndex(SWITCH_NS, "p0"))]);
  await tap.waitFor((m) => m.ready === true);
  await hold([VIP4]);
  setBridge(SNOOPING);
  // Enabled last, because a querier only uses its table once its initial response interval has passed.
  setBridge("mcast_querier 1");
  run(`ip -n ${SWITCH_NS} link set p0 type bridge_slave mcast_flood off`);
  await becomes(() => portsOf(GROUP), []);
  await sleep(FORGOTTEN_MS);
});
afterAll(async () => {
  for (const process of [tap, inside, successor]) await process?.end();
  await tearDownNetwork();
});

test("the bridge withholds solicitations from a port that reported no group", async () => {
  expect(await solicit()).toEqual([]);
});

describe("version 2", () => {
  test("reports a held address's group at once from the link-local address, and joins it only at device level", async () => {
    const from = tap.messages.length;
    await hold([VIP4, VIP6]);
    await becomes(() => portsOf(GROUP), ["p0"]);
    expect(await replyingMacs()).toEqual([NODE_MAC]);
    expect(records(from, 4)[0]?.source).toBe("fe80000000000000000000fffe000001");
    await becomes(() => records(from, 4).length >= 2, true);
    expect(run(`ip netns exec ${NODE_NS} cat /proc/net/igmp6`)).not.toContain(GROUP_HEX);
  });
  test("responds to queries for longer than the switch's membership timeout", async () => {
    const from = tap.messages.length;
    await sleep(2 * FORGOTTEN_MS);
    expect(portsOf(GROUP)).toEqual(["p0"]);
    expect(await replyingMacs()).toEqual([NODE_MAC]);
    expect(records(from, 2).length).toBeGreaterThanOrEqual(3);
  });
  test("the membership expires while the process is stopped, and returns when it continues", async () => {
    agent.signal("SIGSTOP");
    await sleep(FORGOTTEN_MS);
    await becomes(() => portsOf(GROUP), []);
    agent.signal("SIGCONT");
    await becomes(() => portsOf(GROUP), ["p0"]);
    expect(await replyingMacs()).toEqual([NODE_MAC]);
  });
  test("reports again after a link flap clears the switch's table", async () => {
    run(`ip -n ${NODE_NS} link set eth0 down`);
    await becomes(() => portsOf(GROUP), []);
    run(`ip -n ${NODE_NS} link set eth0 up`);
    await becomes(() => portsOf(GROUP), ["p0"]);
    expect(await replyingMacs()).toEqual([NODE_MAC]);
  });
  test("reports again after a flap that ended before the process noticed", async () => {
    agent.signal("SIGSTOP");
    await sleep(50);
    run(`ip -n ${NODE_NS} link set eth0 down`);
    await becomes(() => portsOf(GROUP), []);
    run(`ip -n ${NODE_NS} link set eth0 up`);
    const from = tap.messages.length;
    agent.signal("SIGCONT");
    await becomes(() => records(from, 4).length > 0, true);
    await becomes(() => portsOf(GROUP), ["p0"]);
  });
  test("reports from :: while the link-local address is tentative or missing, and again once it is valid", async () => {
    const source = "fe80::ff:fe00:1";
    const from = tap.messages.length;
    run(`ip -n ${NODE_NS} addr del ${source}/64 dev eth0`);
    await becomes(() => records(from, 4)[0]?.source, "0".repeat(32));
    expect(await replyingMacs()).toEqual([NODE_MAC]);
    const [since, firstMessage] = [tap.messages.length, agent.messages.length];
    run(`ip netns exec ${NODE_NS} sysctl -qw net.ipv6.conf.eth0.accept_dad=1`);
    run(`ip -n ${NODE_NS} addr add ${source}/64 dev eth0`);
    await agent.waitFor((m) => m.type === "links" && JSON.stringify(m).includes('"tentative":true'), firstMessage);
    await becomes(() => records(since, 4).at(-1)?.source, "fe80000000000000000000fffe000001");
    expect(JSON.stringify(agent.messages.findLast((m) => m.type === "links"))).not.toContain("tentative");
    run(`ip netns exec ${NODE_NS} sysctl -qw net.ipv6.conf.eth0.accept_dad=0`);
  });
  test("leaves the group of an address that is no longer held", async () => {
    const from = tap.messages.length;
    await hold([VIP4]);
    await becomes(() => portsOf(GROUP), []);
    expect(records(from, 3).length).toBeGreaterThanOrEqual(1);
    await becomes(() => records(from, 3).length, 2);
    expect(await solicit()).toEqual([]);
  });
  test("sends no leave while this process's successor is in the group", async () => {
    await hold([VIP4, VIP6]);
    await becomes(() => portsOf(GROUP), ["p0"]);
    successor = new NamespaceProcess<{ type: string }>(NODE_NS, "test/speaker/network/agent.ts", [], true);
    await successor.waitFor((m) => m.type === "links");
    successor.send(JSON.stringify({ type: "listen", interfaces: ["eth0"], addresses: [] }));
    successor.send(JSON.stringify({ type: "table", generation: 1, entries: [{ address: VIP6, interface: "eth0" }] }));
    await successor.waitFor((m) => m.type === "applied");
    await sleep(100);
    const from = tap.messages.length;
    await hold([VIP4]);
    await sleep(FORGOTTEN_MS);
    expect([records(from, 3), portsOf(GROUP), await replyingMacs()]).toEqual([[], ["p0"], [NODE_MAC]]);
    await successor.end();
    await becomes(() => records(from, 3).length, 1);
    await becomes(() => portsOf(GROUP), []);
  });
});

test("reports a thousand addresses in a few dozen frames, and the switch learns them all", async () => {
  const many = Array.from({ length: 1000 }, (_, i) => `2001:db8:1::${(0x1000 + i).toString(16)}`);
  const from = tap.messages.length;
  await holdEntries(many.map((address) => ({ address, interface: "eth0" })));
  const known = () =>
    (JSON.parse(run(`bridge -n ${SWITCH_NS} -j mdb show`)) as { mdb?: { grp: string; port: string }[] }[])
      .flatMap((one) => one.mdb ?? [])
      .filter(({ grp, port }) => port === "p0" && /^ff02::1:ff00:1[0-3]..$/.test(grp)).length;
  await becomes(known, many.length);
  await sleep(FORGOTTEN_MS);
  expect(known()).toBe(many.length);
  const joins = mldMessages(from).filter((one) => one.type === 143 && one.message.slice(8, 10) === "04");
  // 17 full reports, sent twice, plus a margin for slow machines.
  expect(joins.length).toBeLessThan(80);
  const leaving = tap.messages.length;
  await hold([VIP4]);
  await becomes(known, 0);
  const leaves = mldMessages(leaving).filter((one) => one.type === 143 && one.message.slice(8, 10) === "03");
  expect(leaves.length).toBeLessThan(80);
});

test("uses MLDv1 for reports and leaves when the querier does", async () => {
  setBridge("mcast_mld_version 1");
  await sleep(1500);
  const from = tap.messages.length;
  await hold([VIP4, VIP6]);
  await becomes(() => portsOf(GROUP), ["p0"]);
  await sleep(2 * FORGOTTEN_MS);
  expect([portsOf(GROUP), await replyingMacs(), records(from, 4)]).toEqual([["p0"], [NODE_MAC], []]);
  expect(older(from, 131).length).toBeGreaterThanOrEqual(4);
  expect(older(from, 132)).toEqual([]);
  await hold([VIP4]);
  await becomes(() => older(from, 132).length >= 1, true);
  await becomes(() => portsOf(GROUP), []);
  setBridge("mcast_mld_version 2");
});

describe("upper devices", () => {
  test("a macvlan receives solicitations once it has joined the group, and replies", async () => {
    run(`ip -n ${NODE_NS} link add mv0 link eth0 address 02:00:00:00:00:56 type macvlan mode bridge`);
    run(`ip -n ${NODE_NS} link set mv0 up`);
    run(`ip -n ${SWITCH_NS} link set p0 type bridge_slave mcast_flood on`);
    inside = new NamespaceProcess<Frame>(NODE_NS, "test/speaker/network/test-host.ts", [
      String(interfaceIndex(NODE_NS, "mv0")),
    ]);
    await inside.waitFor((m) => m.ready === true);
    const groupSolicitation = toGroup(VIP6_B, "ff02::1:ff00:300", "33:33:ff:00:03:00");
    const shown = () => inside?.messages.filter((one) => one.hex?.startsWith("3333ff000300")).length ?? 0;
    sendToWorker({ type: "listen", interfaces: ["eth0", "mv0"], addresses: [] });
    await hold([VIP4]);
    expect([await requestNd(groupSolicitation), shown()]).toEqual([[], 0]);
    await holdEntries([{ address: VIP6_B, interface: "mv0" }]);
    await sleep(200);
    expect(await replyingMacs(() => requestNd(groupSolicitation))).toEqual(["02:00:00:00:00:56"]);
    expect(shown()).toBeGreaterThan(0);
    run(`ip -n ${SWITCH_NS} link set p0 type bridge_slave mcast_flood off`);
    sendToWorker({ type: "listen", interfaces: ["eth0"], addresses: [] });
    await hold([VIP4]);
    run(`ip -n ${NODE_NS} link del mv0`);
  });
  test("reports both to a snooping querier bridge on the node and to the switch behind it", async () => {
    run(`ip -n ${NODE_NS} link add br9 address 02:00:00:00:00:b9 type bridge ${SNOOPING} mcast_querier 1`);
    run(`ip -n ${NODE_NS} link set br9 up`);
    run(`ip -n ${NODE_NS} link set eth0 master br9`);
    sendToWorker({ type: "listen", interfaces: ["br9"], addresses: [] });
    await sleep(1500);
    await holdEntries([{ address: VIP6, interface: "br9" }]);
    await becomes(() => portsOf(GROUP, NODE_NS), ["br9"]);
    await becomes(() => portsOf(GROUP), ["p0"]);
    await sleep(2 * FORGOTTEN_MS);
    expect([portsOf(GROUP, NODE_NS), portsOf(GROUP)]).toEqual([["br9"], ["p0"]]);
    expect(await replyingMacs()).toEqual(["02:00:00:00:00:b9"]);
  });
});

test("the worker reported no failures", () => {
  expect(agent.messages.filter((m) => m.type === "failed")).toEqual([]);
});
