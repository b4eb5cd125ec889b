import { expect, test } from "@jest/globals";
import type { SessionConfig } from "../../../../speaker/bgp/engine.ts";
import { selectLocalAddresses } from "../../../../speaker/bgp/protocol/local-addresses.ts";
import { ip, sessionConfig } from "./fixtures.ts";

const TEMPORARY = "2001:db8::bad";
const ADDRESSES = Object.entries({
  lo: ["127.0.0.1", "::1"],
  eth0: ["192.0.2.1", "192.0.2.2", TEMPORARY, "2001:db8::1", "fe80::1"],
  eth1: ["198.51.100.1", "fe80::1"],
  eth2: ["2001:db8:2::1"],
  dummy0: ["192.0.2.1", "2001:db8:d::1"],
  tun0: ["169.254.0.2"],
}).flatMap(([interfaceName, list]) =>
  list.map((text) => ({ interfaceName, ip: ip(text), isStable: text !== TEMPORARY })),
);

function select(local: string, config: Partial<SessionConfig> = {}, node = "n1") {
  const addresses = { node, addresses: ADDRESSES, defaultInterfaces: ["eth1", "eth2"] };
  return selectLocalAddresses(sessionConfig("192.0.2.9", config), local, addresses);
}

test.each([
  ["192.0.2.2", ["192.0.2.2"], ["2001:db8::1"]],
  ["2001:db8::1", ["192.0.2.1"], ["2001:db8::1"]],
  ["fe80::1%eth0", ["192.0.2.1"], ["2001:db8::1", "fe80::1"]],
  ["fe80::1%eth1", ["198.51.100.1"], ["fe80::1", "fe80::1"]],
  ["2001:db8:2::1", [], ["2001:db8:2::1"]],
  ["169.254.0.2", ["169.254.0.2"], []],
  ["127.0.0.1", ["198.51.100.1"], ["2001:db8:2::1"]],
  ["::1", ["198.51.100.1"], ["2001:db8:2::1"]],
])("the next hops of a session from %s", (local, ipv4, ipv6) => {
  expect(select(local).nextHops).toEqual({ 4: ipv4.map(ip), 6: ipv6.map(ip) });
});

test("the router ID is the interface's IPv4 address, or else depends on the node's name", () => {
  expect(select("2001:db8::1").routerId).toBe(0xc000_0201);
  const ids = ["n1", "n2", "n1"].map((node) => select("2001:db8:2::1", {}, node).routerId);
  expect(ids[0]).toBe(ids[2]);
  expect(ids[0]).not.toBe(ids[1]);
});

test("the source interface gives the next hops, even if another interface has the same address", () => {
  expect(select("192.0.2.1", { sourceInterface: "dummy0" }).nextHops[6]).toEqual([ip("2001:db8:d::1")]);
});

test("a router on the node itself sees the node's address as the router ID, except with iBGP", () => {
  expect(select("127.0.0.1", { address: "127.0.0.1" }).routerId).toBe(0xc633_6401);
  expect(select("127.0.0.1", { address: "127.0.0.1", asn: 64_512 }).routerId).not.toBe(0xc633_6401);
});
