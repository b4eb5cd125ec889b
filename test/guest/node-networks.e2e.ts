/** The speaker on real VLANs, bonds and IPVS, in a User Mode Linux guest (node n1). Needs root and `make image`. */
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, describe, expect, jest, test } from "@jest/globals";
import { ROUND_MS, ROUNDS } from "../../speaker/layer2/outgoing/announcer.ts";
import { waitFor } from "../lab/host/run.ts";
import { captureAnnouncements, pingGuest, replyingMacs, servingNode } from "./client.ts";
import { GuestCluster, NFT_INPUT_PATH } from "./cluster.ts";
import {
  addAddressesScript,
  addressesOf,
  type Host,
  macOf,
  NATIVE_NODES,
  NODES,
  SECOND_MAC,
  SEGMENTS,
  type Segment,
  type Uplink,
  uplinkScript,
  VIPS,
  vipsOf,
} from "./network.ts";

jest.setTimeout(600_000);

const cluster = new GuestCluster();
const VLAN_VIPS = vipsOf("vlan7");
const [VLAN_VIP4] = VLAN_VIPS;

// A machine without prebuilt Kubernetes programs has to compile them.
beforeAll(() => cluster.start(), 1_800_000);
afterAll(() => cluster.stop());

async function eventually(assertion: () => Promise<unknown>, timeoutMs = 90_000): Promise<void> {
  await waitFor("an assertion to hold", () => assertion().then(() => true), { timeoutMs, everyMs: 500 });
}

async function holders(vips: readonly string[]) {
  return (await cluster.api.statuses(vips)).map((status) => ({
    node: status?.holder?.node,
    epoch: status?.holder?.epoch,
  }));
}

async function condition(vip: string, type: string) {
  const [status] = await cluster.api.statuses([vip]);
  return status?.conditions?.find((one) => one.type === type);
}

function expectReason(vip: string, type: string, reason: string, timeoutMs?: number): Promise<void> {
  return eventually(async () => expect(await condition(vip, type)).toMatchObject({ reason }), timeoutMs);
}

async function expectServedBy(nodes: readonly Host[], vips: readonly string[], timeoutMs?: number): Promise<void> {
  for (const vip of vips) await eventually(async () => expect(nodes).toContain(await servingNode(vip)), timeoutMs);
}

async function expectRepliesFrom(nodes: readonly Host[], vips: readonly string[]): Promise<void> {
  const expected = vips.map(() => nodes.map(macOf));
  await eventually(async () => expect(await Promise.all(vips.map((vip) => replyingMacs(vip)))).toEqual(expected));
}

async function patchPools(l2: object, pools: readonly Segment[] = SEGMENTS): Promise<void> {
  await cluster.api.kubectl(["patch", "ippool", ...pools, "--type=merge", "--patch", JSON.stringify({ spec: { l2 } })]);
}

/** Makes one node the only candidate, and waits until it holds every address. */
async function pinTo(name: Host): Promise<void> {
  await patchPools({ nodeSelector: { matchLabels: { name } } });
  await eventually(async () => expect(await holders(VIPS)).toMatchObject(VIPS.map(() => ({ node: name }))));
}

/** Moves every address to one node, and then gives the other nodes time to start probing it as its standbys. */
async function moveTo(name: Host): Promise<void> {
  await eventually(async () => {
    await pinTo(name);
    await patchPools({ nodeSelector: null });
    await sleep(4000);
    expect(await holders(VIPS)).toMatchObject(VIPS.map(() => ({ node: name })));
  });
}

/** Undoes what an earlier test did to the network, and connects n1 in the given way. */
async function connect(uplink: Uplink): Promise<void> {
  for (const node of NATIVE_NODES) {
    const linkLocal = `ip address replace fe80::${node.slice(1)}/64 dev vlan7 nodad`;
    await cluster.shell(node, `${addAddressesScript(node, "vlan7")}; ${linkLocal}`);
  }
  await patchPools({ interfaces: null });
  await pinTo("n2");
  await cluster.shell("n1", `sysctl -w net.ipv4.conf.all.rp_filter=0\n${uplinkScript(uplink)}`);
  await cluster.shell("client", "ip neighbour flush all");
}

const announcementsOver = () => sleep((ROUNDS + 1) * ROUND_MS);
const setPort = (port: string, state: "up" | "down") => cluster.shell("n1", `ip -n switch link set ${port} ${state}`);
const removeVlanFromPort = () => cluster.shell("n1", "bridge -n switch vlan delete dev p0 vid 7");

describe("a VLAN with a node address", () => {
  beforeEach(() => connect("single"));

  test("each address is announced on its own segment only", async () => {
    await pinTo("n1");
    await expectServedBy(["n1"], VIPS);
    await expectRepliesFrom(["n1"], VIPS);
    // ndisc6 would mistake an unsolicited NA on any interface for a reply.
    await announcementsOver();
    const acrossSegments = VIPS.map((vip) => replyingMacs(vip, VLAN_VIPS.includes(vip) ? "lan" : "vlan7"));
    expect(await Promise.all(acrossSegments)).toEqual(VIPS.map(() => []));
  });

  test("its addresses fail over when the holder's switch port loses the VLAN", async () => {
    await moveTo("n1");
    await removeVlanFromPort();
    await expectServedBy(NATIVE_NODES, VLAN_VIPS);
  });
});

describe("a VLAN without a node address", () => {
  beforeEach(() => connect("single"));

  /** Removes the addresses of every node's VLAN interface. Replies to the client still leave through it. */
  async function removeNodeAddresses({ keepLinkLocal }: { readonly keepLinkLocal: boolean }): Promise<void> {
    const flush = `ip address flush dev vlan7 ${keepLinkLocal ? "scope global" : ""}`;
    const routes = addressesOf("client", "vlan7").map((address) => `ip route replace ${address} dev vlan7`);
    for (const node of NODES) await cluster.shell(node, [flush, ...routes].join("\n"));
  }
  const nameInterface = () => patchPools({ interfaces: ["vlan7"] }, ["vlan7"]);

  test("is used once the pool names it, and fails over", async () => {
    await patchPools({ nodeSelector: null });
    await removeNodeAddresses({ keepLinkLocal: true });
    for (const vip of VLAN_VIPS) await expectReason(vip, "Announced", "NoInterface");
    await nameInterface();
    await pinTo("n1");
    await expectServedBy(["n1"], VLAN_VIPS);
    await moveTo("n1");
    await removeVlanFromPort();
    await expectServedBy(NATIVE_NODES, VLAN_VIPS);
  });

  test("loose rp_filter is reported, and the suggested command restores traffic", async () => {
    await nameInterface();
    const [gateway] = addressesOf("client", "lan");
    await cluster.shell(
      "n1",
      `ip -4 address flush dev vlan7
      ip route add default via ${gateway}
      sysctl -w net.ipv4.conf.all.rp_filter=2 net.ipv4.conf.vlan7.rp_filter=2`,
    );
    await pinTo("n1");
    await expectReason(VLAN_VIP4, "Unreachable", "ReversePathFilter");
    await eventually(async () => expect(await servingNode(VLAN_VIP4)).toBe(""));
    const [command = ""] = (await condition(VLAN_VIP4, "Unreachable"))?.message.match(/sysctl -w [^,]+/) ?? [];
    await cluster.shell("n1", command);
    await expectServedBy(["n1"], [VLAN_VIP4]);
    await expectReason(VLAN_VIP4, "Unreachable", "Reachable");
  });

  test("without link-local addresses, a cut-off node leaves a healthy holder alone", async () => {
    await nameInterface();
    await removeNodeAddresses({ keepLinkLocal: false });
    await moveTo("n3");
    const before = await holders(VLAN_VIPS);
    await removeVlanFromPort();
    await sleep(15_000);
    expect(await holders(VLAN_VIPS)).toEqual(before);
    await expectRepliesFrom(["n3"], VLAN_VIPS);
  });

  test("without link-local addresses, both families leave a cut-off holder", async () => {
    await nameInterface();
    await removeNodeAddresses({ keepLinkLocal: false });
    await moveTo("n1");
    await removeVlanFromPort();
    const standbys = NATIVE_NODES.map((node) => [macOf(node)]);
    for (const vip of VLAN_VIPS) await eventually(async () => expect(standbys).toContainEqual(await replyingMacs(vip)));
  });
});

describe("a bond with a VLAN on top", () => {
  /** With the bond's own 100 ms, a stall of this length can reach the 300 ms after which the other nodes take over. */
  const STALL_MS = 150;
  const ATTEMPTS_MAX = 3;

  /**
   * Fails one member and expects n1 to keep every address. A busy host can stall the whole guest, and the other nodes
   * then rightly take over, so a failure is retried, but only if such a stall was measured.
   */
  async function expectNoFailover(mode: Uplink, port: string, attempt = 1): Promise<void> {
    await Promise.all([setPort("p0", "up"), setPort("p1", "up")]);
    await moveTo("n1");
    if (mode === "active-backup")
      await cluster.shell("n1", `ip link set bond0 type bond active_slave e${port.slice(1)}`);
    const stopPinging = await pingGuest();
    try {
      const before = await holders(VIPS);
      expect(before).toMatchObject(VIPS.map(() => ({ node: "n1" })));
      await setPort(port, "down");
      await sleep(3000);
      await expectServedBy(["n1"], VIPS, 5000);
      expect(await holders(VIPS)).toEqual(before);
    } catch (thrown) {
      const gapMs = await stopPinging();
      process.stderr.write(`guest: ${mode}, ${port}: attempt ${attempt} failed; longest stall ${gapMs} ms\n`);
      if (gapMs < STALL_MS || attempt === ATTEMPTS_MAX) throw thrown;
      await expectNoFailover(mode, port, attempt + 1);
    } finally {
      await stopPinging();
    }
  }

  test.each(["active-backup", "802.3ad"] as const)("%s keeps its addresses when either member fails", async (mode) => {
    await connect(mode);
    for (const port of ["p0", "p1"]) await expectNoFailover(mode, port);
  });

  test.each([
    ["active", "p0", "lan"],
    ["inactive", "p1", "vlan7"],
  ] as const)("balance-alb corrects a client's ARP entry when the %s member fails", async (_, port, segment) => {
    const [vip] = vipsOf(segment);
    await connect("balance-alb");
    await pinTo("n1");
    await expectServedBy(["n1"], VIPS);
    // The announcements of that move must be over, or they would correct the entry.
    await announcementsOver();
    // The bond gives the second MAC to some clients, depending on load. Either failure makes that MAC unreachable.
    await cluster.shell("client", `ip neighbour replace ${vip} dev ${segment} lladdr ${SECOND_MAC} nud reachable`);
    const capture = await captureAnnouncements(vip, segment);
    try {
      await setPort(port, "down");
      await announcementsOver();
      await eventually(async () => {
        expect(capture.decoded.filter(({ arp }) => arp?.operation === "request").length).toBeGreaterThan(0);
        // The client is idle, so it has not refreshed the entry itself.
        expect(await cluster.shell("client", `ip neighbour show ${vip}`)).toContain(macOf("n1"));
      });
    } finally {
      await capture.stop();
    }
    await expectServedBy(["n1"], VIPS);
  });
});

// These come last, because kube-proxy stays on n1.
test("kube-proxy in IPVS mode is reported without strictARP, and serves traffic with it", async () => {
  const proxyStartMs = 240_000;
  await connect("single");
  await cluster.startIpvsProxy({ strictArp: false });
  await expectReason(VLAN_VIP4, "Conflict", "AnsweredByKernel", proxyStartMs);
  expect((await condition(VLAN_VIP4, "Conflict"))?.message).toContain("strictARP");
  await expectRepliesFrom(["n1", "n2"], [VLAN_VIP4]);

  await cluster.startIpvsProxy({ strictArp: true });
  await expectReason(VLAN_VIP4, "Conflict", "NoConflict", proxyStartMs);
  await expectRepliesFrom(["n2"], VIPS);
  await pinTo("n1");
  await expectServedBy(["n1"], VIPS, proxyStartMs);
  await expectRepliesFrom(["n1"], VIPS);
});

// This uses the kube-proxy of the previous test.
test("with IPVS, avoidDeadNodes reports why it cannot work, writes no rules, and addresses still fail over", async () => {
  await cluster.startSteeringSpeaker();
  const readWarnings = () =>
    cluster.api.kubectl(["get", "events", "-A", "--field-selector=reason=NftablesUnavailable"]);
  await eventually(async () => expect(await readWarnings()).toMatch(/avoidDeadNodes does not work: .* uses IPVS/));

  await moveTo("n2");
  // Make n1 the only standby.
  await patchPools({ nodeSelector: { matchExpressions: [{ key: "name", operator: "NotIn", values: ["n3"] }] } });
  await sleep(4000);
  expect(await holders(VIPS)).toMatchObject(VIPS.map(() => ({ node: "n2" })));
  const setLinks = (state: "up" | "down") =>
    cluster.shell("n2", SEGMENTS.map((segment) => `ip link set port-${segment} ${state}`).join("\n"));
  await setLinks("down");
  await expectServedBy(["n1"], VIPS);
  await expectRepliesFrom(["n1"], VIPS);

  await setLinks("up");
  await patchPools({ nodeSelector: null });
  await moveTo("n1");
  await removeVlanFromPort();
  await expectServedBy(NATIVE_NODES, VLAN_VIPS);
  // Any speaker with NET_ADMIN looks for unused tables of keepConnections when it starts.
  expect(await cluster.shell("n1", `cat ${NFT_INPUT_PATH}`)).toBe("list table ip berth\nlist table ip6 berth\n");
});
