/** The DHCP client's socket, with only NET_RAW, against real servers in the node's own namespace. Needs root. */
import { afterEach, beforeEach, describe, expect, test } from "@jest/globals";
import { type ClientMessage, encodeFrame, type ServerMessage } from "../../../speaker/dhcp/packet.ts";
import {
  configureDhcpServer,
  DHCP_DEFAULTS,
  type DhcpServerKind,
  type DhcpSettings,
  dhcpPrograms,
  untilStarted,
} from "../../lab/addons/dhcp-server.ts";
import { Installation } from "../../lab/addons/routers/installation.ts";
import { inNamespace, waitUntil } from "../../lab/host/run.ts";
import { Spawned } from "../../lab/network/spawned.ts";
import type { Frame } from "./harness.ts";
import {
  buildNamespaces,
  CLIENT_NS,
  interfaceIndex,
  NamespaceProcess,
  NODE_MAC,
  NODE_NS,
  removeNamespaces,
  run,
  sleep,
} from "./namespaces.ts";

const NODE_ADDRESS = "10.99.0.1";
const MAC = "06:00:00:00:00:0a";
const OTHER_MAC = "06:00:00:00:00:0b";
/** The only address in the servers' range, so another client gets it only after a RELEASE. */
const ADDRESS = "10.99.0.150";
const LEASE = { address: ADDRESS, server: NODE_ADDRESS };

let cleanUp: AsyncDisposableStack;
let agent: NamespaceProcess<ServerMessage>;
let sent: ClientMessage[];

beforeEach(() => {
  cleanUp = new AsyncDisposableStack();
  cleanUp.defer(removeNamespaces);
  sent = [];
  buildNamespaces();
  run(`ip -n ${NODE_NS} -4 addr flush dev eth0`);
});

afterEach(() => cleanUp.disposeAsync());

function startAgent(name: string): void {
  run(`ip -n ${NODE_NS} addr add ${NODE_ADDRESS}/24 brd + dev ${name}`);
  agent = new NamespaceProcess(NODE_NS, "test/speaker/network/fixtures/dhcp-socket-agent.ts", [name], true);
  cleanUp.defer(() => agent.end());
}

async function startDaemon(ns: string, argv: readonly string[]): Promise<Spawned> {
  const daemon = new Spawned(inNamespace(ns, argv));
  cleanUp.defer(async () => void (await daemon.stop("SIGKILL")));
  await untilStarted(daemon);
  await waitUntil("the server to listen", () => run(`ip netns exec ${ns} ss -Huan sport 67`) !== "");
  return daemon;
}

async function startServer(kind: DhcpServerKind, changes: Partial<DhcpSettings>, ns = NODE_NS): Promise<Spawned> {
  const installation = new Installation(await dhcpPrograms(), ns, (argv) => new Spawned(argv));
  cleanUp.defer(() => installation.remove());
  const dnsmasqLines = ["no-ping", ...(changes.dnsmasqLines ?? [])];
  const settings = { ...DHCP_DEFAULTS, range: [ADDRESS, ADDRESS] as const, ...changes, dnsmasqLines };
  return startDaemon(ns, configureDhcpServer(kind, installation, settings));
}

/** Returns the transaction ID, which is new for each message. */
function send(message: Omit<ClientMessage, "xid">): number {
  const xid = sent.length + 1;
  sent.push({ ...message, xid });
  agent.send(JSON.stringify(sent.at(-1)));
  return xid;
}

function exchange(message: Omit<ClientMessage, "xid">): Promise<ServerMessage> {
  const xid = send(message);
  return agent.waitFor((reply) => reply.xid === xid);
}

async function acquire(mac: string): Promise<void> {
  expect(await exchange({ type: "discover", mac })).toMatchObject({ type: "offer", ...LEASE });
  expect(await exchange({ type: "request", mac, ...LEASE })).toMatchObject({ type: "ack", ...LEASE });
}

/** Returns a function that lists the frames to port 67 that have reached another host. */
async function captureRequests(): Promise<() => string[]> {
  const index = String(interfaceIndex(CLIENT_NS, "eth0"));
  const host = new NamespaceProcess<Frame>(CLIENT_NS, "test/speaker/network/test-host.ts", [index]);
  cleanUp.defer(() => host.end());
  await host.waitFor(({ ready }) => ready === true);
  return () => host.messages.flatMap(({ hex }) => (/^.{24}0800.{18}11.{24}0043/.test(hex) ? [hex] : []));
}

/** The agent's sockets that see outgoing packets, and its UDP sockets. */
function localSockets(): string[] {
  const lines = run(`ip netns exec ${NODE_NS} ss -Hanp --packet --udp`).split("\n");
  return lines.filter((line) => line.includes(`pid=${agent.child.pid},`) && !line.includes("[2048]"));
}

describe.each([
  { name: "eth0", rpFilter: 0 },
  { name: "eth0", rpFilter: 1 },
  { name: "br0", rpFilter: 2 },
])("on $name with rp_filter=$rpFilter", ({ name, rpFilter }) => {
  test.each<[string, DhcpServerKind, Partial<DhcpSettings>]>([
    ["dnsmasq", "dnsmasq", {}],
    ["dnsmasq with bind-interfaces", "dnsmasq", { dnsmasqLines: ["bind-interfaces"] }],
    ["Kea", "kea", {}],
    ["udhcpd", "udhcpd", {}],
  ])(
    "%s grants, renews and ends leases, and other hosts see each request once",
    async (_, kind, settings) => {
      run(`ip netns exec ${NODE_NS} sysctl -qw net.ipv4.conf.all.rp_filter=${rpFilter}`);
      if (name === "br0") {
        run(`ip -n ${NODE_NS} link add br0 address ${NODE_MAC} up type bridge`);
        run(`ip -n ${NODE_NS} link set eth0 master br0`);
      }
      startAgent(name);
      const requests = await captureRequests();
      const server = await startServer(kind, { ...settings, interface: name });

      await acquire(MAC);
      expect(await exchange({ type: "request", mac: MAC, address: ADDRESS })).toMatchObject({ type: "ack", ...LEASE });
      send({ type: "release", mac: MAC, ...LEASE });
      // udhcpd ends a released lease only in the next second.
      await sleep(1_100);
      await acquire(OTHER_MAC);
      send({ type: "decline", mac: OTHER_MAC, ...LEASE });
      // udhcpd logs no DECLINE, but has no address left to offer after one.
      if (kind === "udhcpd") send({ type: "discover", mac: OTHER_MAC });
      await server.until("the DECLINE", ({ lines, stderr }) => /DECLINE|no free IP/.test([...lines, stderr].join()));
      await waitUntil("the last request", () => requests().length >= sent.length);

      expect(agent.messages.map(({ type }) => type)).toEqual(["offer", "ack", "ack", "offer", "ack"]);
      expect(requests()).toEqual(sent.map((message) => Buffer.from(encodeFrame(message, NODE_MAC)).toString("hex")));
      expect(run(`ip netns exec ${NODE_NS} ss -Huan sport 68`)).toBe("");
    },
    30_000,
  );
});

test("receives a reply that the server sends to the request's source", async () => {
  startAgent("eth0");
  await startDaemon(NODE_NS, [process.execPath, "test/speaker/network/fixtures/dhcp-unicast-server.ts"]);
  expect(await exchange({ type: "discover", mac: MAC })).toMatchObject({ type: "offer", ...LEASE });
});

test("has sockets for a server on the node only while there is one", async () => {
  const remote = "10.99.0.9";
  run(`ip -n ${CLIENT_NS} addr add ${remote}/24 dev eth0`);
  await startServer("dnsmasq", {}, CLIENT_NS);
  startAgent("eth0");
  await exchange({ type: "discover", mac: MAC });
  expect(localSockets()).toEqual([]);

  const local = await startServer("dnsmasq", {});
  const xid = send({ type: "discover", mac: MAC });
  for (const server of [remote, NODE_ADDRESS]) await agent.waitFor((one) => one.xid === xid && one.server === server);
  expect(localSockets()).toHaveLength(2);

  await local.stop();
  await exchange({ type: "discover", mac: MAC });
  expect(localSockets()).toEqual([]);
});

test("a server for another interface of the node receives no request", async () => {
  run(`ip -n ${NODE_NS} link set eth1 down`);
  run(`ip -n ${NODE_NS} link add lxdbr0 up type bridge`);
  run(`ip -n ${NODE_NS} addr add 10.98.0.1/24 dev lxdbr0`);
  startAgent("eth0");
  const server = await startServer("dnsmasq", { interface: "lxdbr0", range: ["10.98.0.150", "10.98.0.150"] });
  const requests = await captureRequests();
  send({ type: "discover", mac: MAC });
  await waitUntil("the DISCOVER", () => requests().length > 0);
  await sleep(500);
  expect(server.stderr).not.toContain("DHCPDISCOVER");
  expect(agent.messages).toEqual([]);
});

test("still reaches the server after the link went down and the node's address changed", async () => {
  startAgent("eth0");
  await startServer("dnsmasq", {});
  await acquire(MAC);
  for (const change of ["link set eth0 down", "-4 addr flush dev eth0", "addr add 10.99.0.2/24 dev eth0"])
    run(`ip -n ${NODE_NS} ${change}`);
  run(`ip -n ${NODE_NS} link set eth0 up`);
  await waitUntil("the carrier", () => run(`ip -n ${NODE_NS} link show eth0`).includes("state UP"));
  expect(await exchange({ type: "discover", mac: MAC })).toMatchObject({ type: "offer", server: "10.99.0.2" });
});
