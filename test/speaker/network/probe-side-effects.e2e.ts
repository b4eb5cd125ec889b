/**
 * The detector's probes must not make the holder's kernel send anything. Uses a real kernel with forwarding on. Needs
 * root.
 */
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import { writeDetectorProbe } from "../../../speaker/layer2/outgoing/outgoing-frames.ts";
import { frameOf, setUpNetwork, tearDownNetwork, testHost, VIP6 } from "./harness.ts";
import { CLIENT_MAC, CLIENT_NS, linkLocalOf, NODE_MAC, NODE_NS, run, sleep } from "./namespaces.ts";

jest.setTimeout(30_000);

const PROBES = 20;
const EVERY_MS = 100;
/** The kernel solicits three times, a second apart, before it reports the address as unreachable. */
const GIVES_UP_MS = 4_000;
const FROM_NODE = NODE_MAC.replaceAll(":", "");
/** ICMPv6 types (RFC 4443 and 4861), as the first octet behind Ethernet and IPv6. */
const ADVERTISEMENT = "88";
const LOUD: Readonly<Record<string, string>> = { "01": "unreachable", "87": "solicitation", "89": "redirect" };

beforeAll(async () => {
  await setUpNetwork();
  run(`ip netns exec ${NODE_NS} sysctl -qw net.ipv6.conf.all.forwarding=1`);
});
afterAll(tearDownNetwork);

/** Probes the holder repeatedly, and returns the ICMPv6 types of the frames that its node sent about the address. */
async function typesAfterProbing(destination: string): Promise<readonly string[]> {
  const source = linkLocalOf(CLIENT_NS, "eth0");
  const probe = { interface: "eth0", address: VIP6, mac: NODE_MAC, destination, source };
  const request = frameOf((out) => writeDetectorProbe(probe, CLIENT_MAC, out, 0));
  const from = testHost.messages.length;
  for (let count = 0; count < PROBES; count++) {
    testHost.send(request);
    await sleep(EVERY_MS);
  }
  await sleep(GIVES_UP_MS);
  const address = "20010db8000000000000000000000100";
  return testHost.messages.slice(from).flatMap(({ hex = "" }) => {
    const isOurs = hex.slice(12, 24) === FROM_NODE && hex.slice(24, 28) === "86dd" && hex.includes(address, 108);
    return isOurs ? [hex.slice(108, 110)] : [];
  });
}

const loudOf = (types: readonly string[]) => [...new Set(types.flatMap((type) => LOUD[type] ?? []))].sort();

test("probes sent to the link-local address all get a reply, and the holder's kernel sends nothing", async () => {
  const types = await typesAfterProbing(linkLocalOf(NODE_NS, "eth0"));
  expect(types.filter((type) => type === ADVERTISEMENT)).toHaveLength(PROBES);
  expect(loudOf(types)).toEqual([]);
});

test("probes sent to the VIP itself would make the kernel forward them, solicit the address and send errors", async () => {
  const types = await typesAfterProbing(VIP6);
  expect(loudOf(types)).toContain("solicitation");
  expect(loudOf(types).length).toBeGreaterThan(1);
});
