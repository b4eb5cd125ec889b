/**
 * The rules of keepConnections on three nodes in network namespaces. In place of kube-proxy, each node translates the
 * Service addresses to a server of its own. A route on the client selects the holder. Needs root.
 */
import { execFileSync } from "node:child_process";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from "@jest/globals";
import { renderTable } from "../../../speaker/nftables/rules.ts";
import { searchPath } from "../../lab/host/run.ts";
import { ensurePackages } from "../../lab/toolchain/packages.ts";
import {
  addAddresses,
  buildNamespaces,
  CLIENT_NS,
  interfaceIndex,
  NamespaceProcess,
  plug,
  removeNamespaces,
  run,
  sleep,
} from "../network/namespaces.ts";
import { HTTP_AGENT, HttpClient, unusedPorts } from "./http-client.ts";

jest.setTimeout(60_000);

/** A node's number is the last part of its addresses. */
const [A, B, C] = [11, 12, 13];
const NODES = [A, B, C];
const FAMILIES = [
  { family: 4, ip: "ip", vip: "192.0.2.200", prefix: "192.0.2." },
  { family: 6, ip: "ip6", vip: "2001:db8::200", prefix: "2001:db8::" },
] as const;
const PORTS = 10;
const ALL_OK = { ok: PORTS * FAMILIES.length };

const nsOf = (node: number) => `berth-nettest-n${node}-${process.pid}`;
const servers: NamespaceProcess<object>[] = [];
let client: HttpClient;
let ring: Set<number>;
let isTcpLoose: boolean;

function nft(ns: string, input: string): string {
  return execFileSync("ip", ["netns", "exec", ns, "nft", input], {
    env: { PATH: searchPath },
    encoding: "utf8",
  });
}

beforeAll(() => ensurePackages(console.log), 600_000);
beforeAll(async () => {
  buildNamespaces();
  // Without offloading, the nodes verify the checksums of the packets that the rules have changed.
  run(`ip netns exec ${CLIENT_NS} ethtool -K eth0 tx off`);
  for (const node of NODES) {
    const ns = nsOf(node);
    run(`ip netns add ${ns}`);
    run(`ip netns exec ${ns} sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1`);
    run(`ip netns exec ${ns} sysctl -qw net.ipv6.conf.default.accept_dad=0`);
    plug(ns, "eth0", `02:00:00:00:00:${node}`, `p${node}`);
    addAddresses(ns, node);
    for (const { ip, vip, prefix } of FAMILIES) {
      const rule = `${ip} daddr ${vip} tcp dport 80 dnat to ${ip === "ip" ? prefix + node : `[${prefix}${node}]`}:8080`;
      nft(ns, `table ${ip} proxy { chain services { type nat hook prerouting priority -100; ${rule}; }; }`);
    }
    servers.push(new NamespaceProcess(ns, HTTP_AGENT, ["serve"]));
  }
  await Promise.all(servers.map((server) => server.waitFor(() => true, 0, 30_000)));
});

afterAll(async () => {
  await Promise.all(servers.map((server) => server.end()));
  removeNamespaces();
});

beforeEach(() => {
  // The servers still retransmit on earlier tests' connections, and the client's resets would count as passed packets.
  const rule = `tcp dport 80 tcp sport <= ${unusedPorts(1)[0]} drop`;
  nft(CLIENT_NS, `table inet finished { chain out { type filter hook output priority -10; ${rule}; }; }`);
  client = new HttpClient(
    CLIENT_NS,
    FAMILIES.map(({ vip }) => vip),
  );
  ring = new Set();
});

afterEach(() => client.end());

function configureConntrack(loose: number, liberal: number): void {
  isTcpLoose = loose === 1;
  const settings = `net.netfilter.nf_conntrack_tcp_loose=${loose} net.netfilter.nf_conntrack_tcp_be_liberal=${liberal}`;
  for (const node of NODES) run(`ip netns exec ${nsOf(node)} sysctl -qw ${settings}`);
}

function moveTo(holder: number): void {
  const members = [...ring.add(holder)].sort();
  for (const { family, vip, prefix } of FAMILIES) {
    for (const node of members) {
      const next = members.find((member) => member > node) ?? members[0];
      const index = interfaceIndex(nsOf(node), "eth0");
      const hop = {
        addresses: [vip],
        interfaceIndex: index,
        nextNode: `${prefix}${next}`,
        ringSize: ring.size,
        isMember: true,
      };
      const keepConnections = { hops: next === node ? [] : [hop], interfaceIndexes: [index], isTcpLoose };
      nft(nsOf(node), renderTable({ family, addresses: [vip], keepConnections }));
    }
    run(`ip -n ${CLIENT_NS} route replace ${vip} via ${prefix}${holder}`);
  }
}

/** How many packets the nodes have sent to each other since the last move. */
function countPassedPackets(): number {
  const tables = [...ring].map((node) => nft(nsOf(node), "list ruleset")).join();
  return [...tables.matchAll(/counter packets (\d+)/g)].reduce((sum, [, packets]) => sum + Number(packets), 0);
}

const entriesOn = (node: number, port: number): readonly string[] =>
  run(`ip netns exec ${nsOf(node)} cat /proc/net/nf_conntrack`)
    .split("\n")
    .filter((line) => line.includes(`sport=${port} dport=80 `))
    .map((line) => /[A-Z][A-Z_]+/.exec(line)?.[0] ?? line);

// With tcp_be_liberal, conntrack matches every packet to a closed connection's entry. Otherwise it does so only if the
// sequence numbers are below the old ones, which is rare with a Linux client.
describe.each([
  { loose: 1, liberal: 0 },
  { loose: 1, liberal: 1 },
  { loose: 0, liberal: 0 },
  { loose: 0, liberal: 1 },
])("with tcp_loose=$loose and tcp_be_liberal=$liberal", ({ loose, liberal }) => {
  beforeAll(() => configureConntrack(loose, liberal));

  test.each([
    ["back to the first node", A],
    ["on to a third node", C],
  ])("connections from reused ports survive a move %s", async (_, last) => {
    const ports = unusedPorts(PORTS);
    moveTo(A);
    expect(await client.run("open-and-close", ports)).toEqual(ALL_OK);
    moveTo(B);
    expect(await client.run("open", ports)).toEqual(ALL_OK);
    moveTo(last);
    expect(entriesOn(A, ports[0] ?? 0)).toEqual(["TIME_WAIT", "TIME_WAIT"]);
    expect(await client.run("request", ports)).toEqual(ALL_OK);
    expect(await client.run("request", ports)).toEqual(ALL_OK);
  });
});

describe("with the default conntrack settings", () => {
  beforeAll(() => configureConntrack(1, 0));

  test("the holder's own open connections send nothing round the ring", async () => {
    const ports = unusedPorts(PORTS);
    for (const node of NODES) moveTo(node);
    expect([await client.run("open", ports), await client.run("request", ports)]).toEqual([ALL_OK, ALL_OK]);
    // Includes the delayed ACKs.
    await sleep(500);
    expect(countPassedPackets()).toBe(0);
  });

  test("a stray segment of a moved connection is not picked up by another node", async () => {
    const ports = unusedPorts(PORTS);
    moveTo(A);
    expect(await client.run("open", ports)).toEqual(ALL_OK);
    moveTo(B);
    moveTo(C);
    // One of the two numbers is above each connection's window. The client retransmits once the rule is gone.
    for (const sequence of [0, 2 ** 31]) {
      const rule = `tcp dport 80 tcp flags & psh == psh tcp sequence set ${sequence}`;
      nft(CLIENT_NS, `table inet stray { chain out { type filter hook output priority 0; ${rule}; }; }`);
      const outcomes = client.run("request", ports);
      await sleep(300);
      nft(CLIENT_NS, "delete table inet stray");
      expect(await outcomes).toEqual(ALL_OK);
    }
    expect([B, C].flatMap((node) => ports.flatMap((port) => entriesOn(node, port)))).toEqual([]);
  });

  test("a packet for which two nodes have outdated entries makes one round, and stops", async () => {
    const ports = unusedPorts(PORTS);
    for (const node of [A, B]) {
      moveTo(node);
      expect(await client.run("open-and-close", ports)).toEqual(ALL_OK);
    }
    moveTo(C);
    expect(await client.run("open", ports)).toEqual(ALL_OK);
    run(`ip netns exec ${nsOf(C)} conntrack -F`);
    moveTo(A);
    const rule = "tcp dport 80 counter";
    nft(CLIENT_NS, `table inet sent { chain out { type filter hook output priority 0; ${rule}; }; }`);
    expect(await client.run("request", ports)).not.toHaveProperty("ok");
    const passed = countPassedPackets();
    const [, sent] = /packets (\d+)/.exec(nft(CLIENT_NS, "list table inet sent")) ?? [];
    expect(passed).toBeGreaterThan(0);
    expect(passed).toBeLessThanOrEqual(Number(sent) * ring.size);
  });
});
