/**
 * The uplink check on real interfaces, with gateways from the kernel's routes and real pings. It runs as the user
 * `nobody` with only NET_RAW. Needs root.
 */
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import {
  attempt,
  buildNamespaces,
  CLIENT_NS,
  linkLocalOf,
  NamespaceProcess,
  NODE_NS,
  removeNamespaces,
  run,
} from "./namespaces.ts";

jest.setTimeout(60_000);

interface UplinkReport {
  readonly lost?: readonly string[];
  readonly pinged?: string;
  readonly family?: 4 | 6;
  readonly gotReply?: boolean;
}

/**
 * A non-existent MAC that replaces the router's. The port is up and the neighbour entry is valid, but the uplink is
 * broken.
 */
const UNUSED_MAC = "02:00:00:00:00:99";
let agent: NamespaceProcess<UplinkReport>;

beforeAll(() => {
  buildNamespaces();
});

afterAll(async () => {
  await agent?.end();
  removeNamespaces();
});

async function runScenario(gateway: string, family: 4 | 6): Promise<void> {
  const version = `-${family}`;
  run(`ip -n ${NODE_NS} ${version} route add default via ${gateway} dev eth0`);
  agent = new NamespaceProcess(NODE_NS, "test/speaker/network/uplink-agent.ts", [], true);
  await agent.waitFor((message) => message.pinged === "eth0" && message.family === family && message.gotReply === true);
  run(`ip -n ${NODE_NS} neigh replace ${gateway} lladdr ${UNUSED_MAC} dev eth0 nud permanent`);
  await agent.waitFor((message) => message.lost?.join() === "eth0", 0, 30_000);
  const from = agent.messages.length;
  run(`ip -n ${NODE_NS} neigh del ${gateway} dev eth0`);
  await agent.waitFor((message) => message.lost?.length === 0, from, 30_000);
  // eth1 has no default route, so there is no gateway to ping.
  expect(agent.messages.some((message) => message.pinged === "eth1")).toBe(false);
  await agent.end();
  attempt(`ip -n ${NODE_NS} ${version} route del default`);
}

test("detects loss and recovery of an IPv4 gateway", () => runScenario("192.0.2.9", 4));

test("detects loss and recovery of a link-local gateway, pinged through its interface", () =>
  runScenario(linkLocalOf(CLIENT_NS, "eth0"), 6));
