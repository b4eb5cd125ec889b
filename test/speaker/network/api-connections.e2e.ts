/** The API client's connections when a server dies without closing them. */
import { afterEach, beforeEach, expect, test } from "@jest/globals";
import { buildNamespaces, CLIENT_NS, NamespaceProcess, NODE_NS, removeNamespaces, run } from "./namespaces.ts";

const AGENT = "test/speaker/network/fixtures/api-agent.ts";
type Agent = NamespaceProcess<{ readonly path: string; readonly result?: string }>;
let server: Agent;
let client: Agent;

beforeEach(async () => {
  buildNamespaces();
  server = new NamespaceProcess(CLIENT_NS, AGENT, ["server"]);
  client = new NamespaceProcess(NODE_NS, AGENT, []);
  await server.waitFor(({ path }) => path === "listening");
});

afterEach(async () => {
  await Promise.all([server.end(), client.end()]);
  removeNamespaces();
});

const nft = (ns: string, command: string) => run(`ip netns exec ${ns} nft ${command}`);
const resultOf = async (wanted: string) => (await client.waitFor(({ path }) => path === wanted)).result;

function request(path: string): Promise<string | undefined> {
  client.send(path);
  return resultOf(path);
}

async function openWatch(): Promise<void> {
  client.send("watch");
  await server.waitFor(({ path }) => path.startsWith("/hangs"));
}

test("the kernel ends a watch and a request on a dead server before their own timeouts", async () => {
  await openWatch();
  expect(await request("/first")).toBe("ok");
  nft(CLIENT_NS, "add table ip test");
  nft(CLIENT_NS, "add chain ip test input { type filter hook input priority 0 ; policy drop ; }");
  expect(await request("/second")).toContain("ETIMEDOUT");
  expect(await resultOf("watch")).toContain("ETIMEDOUT");
});

test("a slow server keeps its request and its watch", async () => {
  await openWatch();
  expect(await request("/slow")).toBe("ok");
  expect(client.messages).toHaveLength(1);
});

test("a request succeeds although its first four connections are sent to a dead server", async () => {
  nft(NODE_NS, "add table ip test");
  nft(NODE_NS, "add chain ip test output { type nat hook output priority 0 ; }");
  nft(NODE_NS, "add rule ip test output tcp dport 6443 numgen inc mod 5 != 4 dnat to 192.0.2.77");
  expect(await request("/first")).toBe("ok");
  expect(run(`ip netns exec ${NODE_NS} ss -Ht state syn-sent`)).toBe("");
});
