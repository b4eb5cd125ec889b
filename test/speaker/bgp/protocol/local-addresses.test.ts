import { expect, test } from "@jest/globals";
import type { SessionConfig } from "../../../../speaker/bgp/engine.ts";
import {
  replaceKernelSource,
  selectLocalAddresses,
  sourceInterfaceAddresses,
} from "../../../../speaker/bgp/protocol/local-addresses.ts";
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
  list.map((text) => ({
    interfaceName,
    ip: ip(text),
    isStable: text !== TEMPORARY,
    prefixLength: text.includes(":") ? 64 : 24,
    isLeased: false,
  })),
);

function select(local: string, config: Partial<SessionConfig> = {}, node = "n1") {
  const addresses = { node, addresses: ADDRESSES, internalIps: [], inUse: [], defaultInterfaces: ["eth1", "eth2"] };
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

/** eth0's addresses in the kernel's order, each as a CIDR followed by any of "internal", "in-use" and "leased". */
function nodeWith(entries: readonly string[]) {
  const all = entries.map((entry) => {
    const [text = "", length, ...marks] = entry.split(/[/ ]/);
    return { interfaceName: "eth0", ip: ip(text), prefixLength: Number(length), isStable: true, marks };
  });
  const marked = (mark: string) => all.filter(({ marks }) => marks.includes(mark)).map((address) => address.ip);
  const addresses = all.map((address) => ({ ...address, isLeased: address.marks.includes("leased") }));
  return { node: "n1", addresses, internalIps: marked("internal"), inUse: marked("in-use"), defaultInterfaces: [] };
}

test.each([
  ["a floating /128", ["fd00::f/128", "fd00::1/64"], "fd00::1"],
  ["a floating /32", ["10.0.0.15/32", "10.0.0.1/24"], "10.0.0.1"],
  ["a floating address that the kubelet reports", ["fd00::f/128 internal", "fd00::1/64"], "fd00::1"],
  ["a floating address in use", ["fd00::f/128 in-use", "fd00::1/64"], "fd00::1"],
  ["another address than the InternalIP", ["fd00::f/64 in-use", "fd00::1/64 internal"], "fd00::1"],
  ["another host address than the InternalIP", ["10.0.0.15/32", "10.0.0.1/32 internal"], "10.0.0.1"],
  ["a newer address than that in use", ["fd00::f/64", "fd00::1/64 in-use"], "fd00::1"],
  ["a /128 from DHCPv6", ["fd00::1/128 leased", "fd00::2/64 leased"], "fd00::1"],
  ["only a host address", ["10.0.0.1/32"], "10.0.0.1"],
])("the source and next hop of an interface that starts with %s", (_, entries, expected) => {
  const [router, otherRouter, otherSource] = expected.includes(":")
    ? ["2001:db8::9", "192.0.2.9", "192.0.2.1/24"]
    : ["192.0.2.9", "2001:db8::9", "2001:db8::1/64"];
  const node = nodeWith([...entries, otherSource]);
  const [first = ""] = entries[0]?.split("/") ?? [];
  expect(replaceKernelSource(sessionConfig(router), first, node) ?? ip(first)).toEqual(ip(expected));
  expect(sourceInterfaceAddresses(sessionConfig(router, { sourceInterface: "eth0" }), node)[0]).toEqual(ip(expected));
  const { nextHops } = selectLocalAddresses(sessionConfig(otherRouter), otherSource.replace(/\/.*/, ""), node);
  expect(nextHops[ip(expected).family]).toEqual([ip(expected)]);
});

test("the source interface's address in the router's subnet precedes the InternalIP", () => {
  const node = nodeWith(["10.0.0.1/24 internal", "192.0.2.1/24"]);
  const config = sessionConfig("192.0.2.9", { sourceInterface: "eth0" });
  expect(sourceInterfaceAddresses(config, node)).toEqual([ip("192.0.2.1"), ip("10.0.0.1")]);
});

test.each([
  ["in another subnet than the InternalIP", "10.0.1.1"],
  ["as good as an earlier address", "10.0.1.2"],
  ["link-local", "169.254.0.2"],
  ["unknown", ""],
])("the kernel's source address stays if it is %s", (_, source) => {
  const node = nodeWith(["10.0.0.1/24 internal", "10.0.1.1/24", "10.0.1.2/24", "169.254.0.2/32"]);
  expect(replaceKernelSource(sessionConfig("192.0.2.9"), source, node)).toBeUndefined();
});
