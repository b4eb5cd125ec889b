/** The DHCP client against Debian's dnsmasq, as the user `nobody` with only NET_RAW. Needs root. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { afterAll, expect, test } from "@jest/globals";
import type { DhcpReport, DhcpRequest } from "../../../lib/model/dhcp.ts";
import { searchPath } from "../../lab/host/run.ts";
import { libraryPath, unpackedPackages } from "../../lab/toolchain/packages.ts";
import { buildNamespaces, CLIENT_NS, NamespaceProcess, NODE_NS, removeNamespaces, run, sleep } from "./namespaces.ts";

const WEB = { mac: "06:00:00:00:00:0a", hostname: "web-default" };
const RESERVED = "192.0.2.50";

let agent: NamespaceProcess<{ readonly reports: readonly DhcpReport[] }>;
let server: ChildProcess | undefined;
let serverLog = "";

afterAll(async () => {
  await Promise.all([agent?.end(), stopServer()]);
  removeNamespaces();
});

async function stopServer(): Promise<void> {
  if (server?.kill("SIGKILL")) await once(server, "exit");
}

/** Starts dnsmasq without any lease. */
async function startServer(...flags: readonly string[]): Promise<void> {
  await stopServer();
  const tree = await unpackedPackages("home-routers", ["radvd", "dnsmasq-base"]);
  const common = ["--no-daemon", "--conf-file=/dev/null", "--port=0", "--interface=eth0", "--leasefile-ro"];
  const argv = [`${tree}/usr/sbin/dnsmasq`, ...common, "--dhcp-range=192.0.2.100,192.0.2.149,2m", ...flags];
  const env = { PATH: searchPath, LD_LIBRARY_PATH: libraryPath(tree) };
  server = spawn("ip", ["netns", "exec", CLIENT_NS, ...argv], { env, stdio: ["ignore", "ignore", "pipe"] });
  serverLog = "";
  server.stderr?.on("data", (text) => {
    serverLog += text;
  });
  await expectLogged("DHCP, IP range");
}

async function expectLogged(text: string): Promise<void> {
  for (let polls = 0; polls < 250 && !serverLog.includes(text); polls++) await sleep(20);
  expect(serverLog).toContain(text);
}

async function restartAgent(): Promise<void> {
  await agent?.end();
  agent = new NamespaceProcess(NODE_NS, "test/speaker/network/fixtures/dhcp-agent.ts", [], true);
}

function request(...requests: readonly DhcpRequest[]): void {
  agent.send(JSON.stringify([{ pool: "lan", requests }]));
}

async function nextReport(state: DhcpReport["state"]): Promise<DhcpReport | undefined> {
  const from = agent.messages.length;
  return (await agent.waitFor(({ reports }) => reports[0]?.state === state, from, 30_000)).reports[0];
}

test("gets, renews, regains, declines and releases a lease", async () => {
  buildNamespaces();
  await startServer();
  await restartAgent();
  request(WEB);
  const { lease } = (await nextReport("Bound")) ?? {};
  expect(lease).toEqual({ address: expect.stringMatching(/^192\.0\.2\.1\d\d$/), server: "192.0.2.9", seconds: 120 });
  await expectLogged(`DHCPACK(eth0) ${lease?.address} ${WEB.mac} web-default`);
  expect(run(`ip netns exec ${NODE_NS} ss -Huan`)).toBe("");
  expect(run(`ip -n ${CLIENT_NS} neigh`)).not.toContain(WEB.mac);

  // The socket reports an error when its interface goes down, and must still receive afterwards.
  for (const state of ["down", "up"]) run(`ip -n ${NODE_NS} link set eth0 ${state}`);
  // A renewal shows only in the lease's end, which is reported in whole seconds.
  await sleep(1_000);
  request({ ...WEB, lease, hostname: "shop" });
  expect((await nextReport("Bound"))?.lease).toEqual(lease);
  await expectLogged(`DHCPACK(eth0) ${lease?.address} ${WEB.mac} shop`);

  // A server that has lost its leases ignores the renewal. It then offers another address, because the old one replies
  // to its ping, as it does with kube-proxy in IPVS mode.
  run(`ip -n ${NODE_NS} addr add ${lease?.address}/32 dev lo`);
  await startServer();
  await restartAgent();
  request({ ...WEB, lease });
  await nextReport("NoReply");
  expect((await nextReport("Bound"))?.lease).toEqual(lease);
  expect(serverLog).not.toContain(`DHCPOFFER(eth0) ${lease?.address}`);

  await startServer("--dhcp-authoritative", `--dhcp-host=${WEB.mac},${RESERVED}`);
  await restartAgent();
  request({ ...WEB, lease });
  expect((await nextReport("Bound"))?.lease?.address).toBe(RESERVED);
  await expectLogged("DHCPNAK");

  request({ ...WEB, lease, decline: RESERVED });
  await expectLogged(`DHCPDECLINE(eth0) ${RESERVED} ${WEB.mac}`);
  const other = (await nextReport("Bound"))?.lease?.address;
  expect(other).not.toBe(RESERVED);

  expect(serverLog).not.toContain("DHCPRELEASE");
  request();
  await expectLogged(`DHCPRELEASE(eth0) ${other} ${WEB.mac} \n`);
}, 120_000);
