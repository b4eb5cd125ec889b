/**
 * A wireless device must leave ARP to the kernel, which it does in promiscuous mode. Needs root, for network
 * namespaces.
 */
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import { buildNamespaces, NODE_NS, removeNamespaces, run } from "./namespaces.ts";

beforeAll(buildNamespaces);
afterAll(removeNamespaces);

test.each([
  ["a radio hears everything for as long as the speaker listens there", " radio", 1],
  ["a wired interface does not", "", 0],
])("%s", (_, argument, open) => {
  const script = new URL("radio-once.ts", import.meta.url).pathname;
  const said = run(`ip netns exec ${NODE_NS} ${process.execPath} ${script}${argument}`);
  expect(JSON.parse(said)).toEqual({ failures: [], open, closed: 0 });
});
