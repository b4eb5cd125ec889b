/**
 * The node's kernel redirects a client to the previous holder's MAC, and the speaker corrects the client. Needs root.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import { cpuSeconds } from "../../bench/processes.ts";
import { searchPath } from "../../lab/host/run.ts";
import { agent, sendToWorker, setUpNetwork, tearDownNetwork, testHost, VIP6 } from "./harness.ts";
import { CLIENT_MAC, CLIENT_NS, NODE_MAC, NODE_NS, run, sleep } from "./namespaces.ts";

jest.setTimeout(30_000);

const FORMER = "02:00:00:00:00:dd";
const PORT = 7777;
const children: ChildProcess[] = [];

/** Runs a line of JavaScript in the namespace until the test ends. Resolves once it prints "ready". */
async function inside(ns: string, code: string): Promise<ChildProcess> {
  const child = spawn("ip", ["netns", "exec", ns, process.execPath, "-e", code], {
    env: { ...process.env, PATH: searchPath },
    stdio: ["pipe", "pipe", "inherit"],
  });
  children.push(child);
  await once(child.stdout as NonNullable<ChildProcess["stdout"]>, "data");
  return child;
}

beforeAll(async () => {
  await setUpNetwork();
  run(`ip netns exec ${NODE_NS} sysctl -qw net.ipv6.conf.all.forwarding=1`);
  // Otherwise the server's socket would still receive the segments after the node has lost the address.
  run(`ip netns exec ${NODE_NS} sysctl -qw net.ipv4.ip_early_demux=0`);
  await inside(NODE_NS, `require("net").createServer(() => {}).listen(${PORT}, "::", () => console.log("ready"))`);
});
afterAll(async () => {
  for (const child of children) child.kill("SIGKILL");
  await tearDownNetwork();
});

const usedS = (): number => cpuSeconds(agent.child.pid ?? 0);
const neighbour = (): string => run(`ip -n ${CLIENT_NS} neigh show ${VIP6}`);

/** Returns a client connected to an address that the node no longer has. */
async function connectOrphanedClient(): Promise<ChildProcess> {
  run(`ip -n ${NODE_NS} addr add ${VIP6}/128 dev lo`);
  run(`ip -n ${CLIENT_NS} neigh replace ${VIP6} lladdr ${NODE_MAC} dev eth0 nud reachable`);
  const connect = `const s = require("net").connect(${PORT}, "${VIP6}", () => console.log("ready"))`;
  const client = await inside(CLIENT_NS, `${connect}; s.setNoDelay(); process.stdin.on("data", (d) => s.write(d))`);
  run(`ip -n ${NODE_NS} addr del ${VIP6}/128 dev lo`);
  return client;
}

/** Sends on the orphaned connection. The node's kernel forwards the segment and redirects the client. */
async function sendOnOrphanedConnection(client: ChildProcess): Promise<void> {
  run(`ip -n ${NODE_NS} neigh replace ${VIP6} lladdr ${FORMER} dev eth0 nud stale`);
  run(`ip -n ${CLIENT_NS} neigh replace ${VIP6} lladdr ${NODE_MAC} dev eth0 nud stale`);
  client.stdin?.write("more\n");
  // Wait for the retransmissions after 200 and 400 ms. A client ignores a redirect that arrives during its send call.
  await sleep(1_000);
}

test("at once corrects a client that the kernel redirected to the previous holder", async () => {
  const client = await connectOrphanedClient();

  // Long after the last announcement the worker does not read redirects. This shows that they do affect the client.
  await sendOnOrphanedConnection(client);
  expect(neighbour()).toContain(`lladdr ${FORMER}`);

  sendToWorker({ type: "announce", address: VIP6, interface: "eth0", reason: "holder-unreachable" });
  // The announcement itself has corrected the client. The kernel redirects a client at most once a second.
  await sleep(1_500);
  expect(neighbour()).toContain(`lladdr ${NODE_MAC}`);
  const from = testHost.messages.length;
  await sendOnOrphanedConnection(client);
  expect(neighbour()).toContain(`lladdr ${NODE_MAC}`);
  const toClient = CLIENT_MAC.replaceAll(":", "");
  const isAdvertisement = (hex = "") => hex.startsWith(toClient) && hex.slice(108, 110) === "88";
  expect(testHost.messages.slice(from).filter(({ hex }) => isAdvertisement(hex)).length).toBeGreaterThanOrEqual(1);
});

test("an unread redirect does not make the loop spin while the worker is fenced", async () => {
  const client = await connectOrphanedClient();
  sendToWorker({ type: "announce", address: VIP6, interface: "eth0", reason: "holder-unreachable" });
  await sleep(1_500);
  const firstMessage = agent.messages.length;
  // The worker stops replying after 3 s of this.
  sendToWorker({ block: 7_000 });
  await sleep(3_500);
  await sendOnOrphanedConnection(client);
  // The redirect was sent, and the client has not been corrected.
  expect(neighbour()).toContain(`lladdr ${FORMER}`);
  const before = usedS();
  await sleep(1_000);
  expect(usedS() - before).toBeLessThan(0.4);
  expect(await agent.waitFor((m) => m.type === "fenced", firstMessage)).toMatchObject({ reason: "main-silent" });
});
