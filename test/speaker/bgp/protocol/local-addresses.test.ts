import { expect, test } from "@jest/globals";
import type { SessionConfig } from "../../../../speaker/bgp/engine.ts";
import { selectLocalAddresses, selectSources } from "../../../../speaker/bgp/protocol/local-addresses.ts";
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
  ["a floating /128 of another subnet", ["fd01::f/128", "fd00::1/64"], "fd00::1"],
  ["a floating /32", ["10.0.0.15/32", "10.0.0.1/24"], "10.0.0.1"],
  ["a floating address in use", ["fd00::f/128 in-use", "fd00::1/64"], "fd00::1"],
  ["another address than the InternalIP", ["fd00::f/64", "fd00::1/64 internal"], "fd00::1"],
  ["another host address than the InternalIP", ["10.0.0.15/32", "10.0.0.1/32 internal"], "10.0.0.1"],
  ["a newer address than that in use", ["fd00::f/64", "fd00::1/64 in-use"], "fd00::1"],
  ["another subnet than the InternalIP's", ["fd01::1/64", "fd00::1/64 internal"], "fd01::1"],
  ["the InternalIP as a /128", ["fd00::1/128 internal", "fd00::2/64 leased"], "fd00::1"],
  ["a /128 from DHCPv6", ["fd00::1/128 leased", "fd00::2/64 leased"], "fd00::1"],
  ["only a host address", ["10.0.0.1/32"], "10.0.0.1"],
])("the other family's next hop on an interface that starts with %s", (_, entries, expected) => {
  const [router, source] = expected.includes(":") ? ["192.0.2.9", "192.0.2.1"] : ["2001:db8::9", "2001:db8::1"];
  const { nextHops } = selectLocalAddresses(sessionConfig(router), source, nodeWith([...entries, `${source}/24`]));
  expect(nextHops[ip(expected).family]).toEqual([ip(expected)]);
});

/** The kernel would choose the first entry. */
function sourcesOf(entries: readonly string[], config: Partial<SessionConfig>) {
  const [first = ""] = entries[0]?.split("/") ?? [];
  return selectSources(sessionConfig(first.includes(":") ? "fd00::9" : "10.0.0.9", config), first, nodeWith(entries));
}

test.each([
  ["a floating /128", ["fd00::f/128", "fd00::1/64"], ["fd00::1", "fd00::f"]],
  ["a static address beside the InternalIP", ["fd00::f/64", "fd00::1/64 internal"], ["fd00::1", "fd00::f"]],
  ["a newer address than that in use", ["fd00::f/64", "fd00::1/64 in-use"], ["fd00::1", "fd00::f"]],
  ["the only address that the router accepted", ["fd00::f/128 in-use", "fd00::1/64 internal"], ["fd00::f", "fd00::1"]],
  ["a /128 of another subnet", ["fd01::1/128", "fd00::1/64"], ["fd01::1"]],
  ["a SLAAC address", ["fd00::2/64 leased", "fd00::1/64 internal"], ["fd00::2", "fd00::1"]],
  ["the InternalIP as a /128", ["fd00::1/128 internal", "fd00::2/64 leased"], ["fd00::1"]],
  ["the InternalIP as a /32", ["10.0.0.11/32 internal", "10.0.0.5/24", "192.168.50.5/24"], ["10.0.0.11"]],
])("the sources on an interface that starts with %s", (_, entries, expected) => {
  expect(sourcesOf(entries, {})).toEqual(expected.map(ip));
  expect(sourcesOf(entries, { sourceInterface: "eth0" })).toEqual(expected.map(ip));
});

test.each([
  ["a floating /32", ["10.0.0.15/32", "10.0.0.1/24"], ["10.0.0.1", "10.0.0.15"]],
  ["a /32 of another subnet", ["10.255.0.1/32", "10.0.0.1/24"], ["10.255.0.1"]],
  ["a second address", ["10.0.0.111/24", "10.0.0.11/24 internal"], ["10.0.0.111", "10.0.0.11"]],
  ["a public address", ["192.0.2.1/31", "10.0.0.1/31 internal"], ["192.0.2.1", "10.0.0.1"]],
])("in IPv4, the kernel's source stays, and a source interface may start with %s", (_, entries, expected) => {
  expect(sourcesOf(entries, {})).toEqual([nodeWith(entries).addresses[0]?.ip]);
  expect(sourcesOf(entries, { sourceInterface: "eth0" })).toEqual(expected.map(ip));
});

test.each(["169.254.0.2", ""])("the kernel keeps the choice of a source that is not global (%j)", (source) => {
  const node = nodeWith(["10.0.0.1/24 internal", "169.254.0.2/32"]);
  expect(selectSources(sessionConfig("192.0.2.9"), source, node)).toEqual([]);
});
