/**
 * A wireless device must leave ARP to the kernel, which it does in promiscuous mode. Needs root, for network
 * namespaces.
 */
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import { buildNamespaces, NODE_NS, removeNamespaces, run } from "./namespaces.ts";

beforeAll(buildNamespaces);
afterAll(removeNamespaces);

test.each([
  ["a wireless interface is promiscuous while the speaker listens on it", " wireless", 1],
  ["a wired interface is not made promiscuous", "", 0],
])("%s", (_, argument, open) => {
  const script = new URL("open-sockets-once.ts", import.meta.url).pathname;
  const output = run(`ip netns exec ${NODE_NS} ${process.execPath} ${script}${argument}`);
  expect(JSON.parse(output)).toEqual({ failures: [], open, closed: 0 });
});
