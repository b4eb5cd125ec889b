/** The subnets of a node whose IPv6 address is a /128, as DHCPv6 assigns it. */
import { expect, test } from "@jest/globals";
import { withOnLinkPrefixes } from "../../../speaker/host/on-link-prefixes.ts";
import { withRouteMetrics } from "../../../speaker/host/route-metrics.ts";
import { sharesSegment, usableInterfaces, withParsedSubnets } from "../../../speaker/layer2/candidates/interfaces.ts";
import type { Link } from "../../../speaker/sockets/link.ts";
import { routeTable } from "./proc-routes.ts";

const HOST = "2001:db8::7/128";
const PREFIX = "2001:db8::/64";

function link(name: string, index: number, ...cidrs: readonly string[]): Link {
  const addresses = cidrs
    .map((cidr) => cidr.split("/"))
    .map(([address = "", length]) => ({ address, prefixLength: Number(length), metric: 0 }));
  const mac = `02:00:00:00:00:0${index}`;
  return { index, name, mac, carrier: true, master: "", kind: "", broadcast: true, addresses };
}

function interfacesOf(links: readonly Link[], routes: readonly string[]) {
  const table = routeTable(routes);
  return withParsedSubnets(usableInterfaces(withRouteMetrics(withOnLinkPrefixes(links, table), table)));
}

test.each<[string, readonly string[], readonly string[]]>([
  ["an on-link /64", [`eth0 ${PREFIX}`, `eth0 ${HOST}`], [PREFIX]],
  ["an on-link /112", ["eth0 2001:db8::/112"], ["2001:db8::/112"]],
  ["nested on-link routes", ["eth0 2001:db8::/112", `eth0 ${PREFIX}`, "eth0 2001:db8::/48"], [PREFIX]],
  ["no route", [], []],
  ["another prefix", ["eth0 2001:db8:0:1::/64"], []],
  ["a route of another interface", [`cni0 ${PREFIX}`], []],
  ["a route through a gateway", [`eth0 ${PREFIX} via fe80::1`], []],
  ["a route that is down", [`eth0 ${PREFIX} down`], []],
  ["on-link default routes", ["eth0 ::/0", "eth0 ::/1", "eth0 2000::/3"], []],
  ["an on-link route to a whole pod network", ["eth0 2001:db8::/56"], []],
])("the subnets of a /128 with %s", (_, routes, expected) => {
  expect(interfacesOf([link("eth0", 2, HOST)], routes)[0]?.subnets).toEqual([...expected, HOST]);
});

test.each([
  ["an IPv4 /32", ["192.0.2.7/32"], "eth0 192.0.2.0/24"],
  ["an IPv6 address with a subnet", ["2001:db8::7/112"], `eth0 ${PREFIX}`],
  ["a /128 beside a SLAAC address", ["2001:db8::8/64", HOST], `eth0 ${PREFIX}`],
])("an on-link route changes nothing for %s", (_, addresses, route) => {
  const links = [link("eth0", 2, ...addresses)];
  expect(interfacesOf(links, [route])).toEqual(interfacesOf(links, []));
});

test("an on-link route does not make a network plugin's veth usable", () => {
  const veth = { ...link("cilium_host", 3, HOST), kind: "veth" };
  expect(interfacesOf([veth], [`cilium_host ${PREFIX}`])).toEqual([]);
});

test("the metric of an on-link route orders only the interfaces that have no other subnet", () => {
  const routes = [`wlan0 ${PREFIX} metric 600`, `eth0 ${PREFIX} metric 100`, "wlan0 192.0.2.0/24 metric 600"];
  const order = (...wireless: readonly string[]) =>
    interfacesOf([link("wlan0", 2, ...wireless), link("eth0", 3, HOST)], routes).map(({ name }) => name);
  expect(order("2001:db8::8/128")).toEqual(["eth0", "wlan0"]);
  expect(order("2001:db8::8/128", "192.0.2.8/24")).toEqual(["wlan0", "eth0"]);
});

test.each<[string, string, readonly string[], readonly string[], boolean]>([
  ["has the same on-link prefix", "enp1s0", ["2001:db8::8/128"], [`enp1s0 ${PREFIX}`], true],
  ["lacks the route, or is too old to report it", "eth0", ["2001:db8::8/128"], [], true],
  ["has no address", "eth0", [], [], true],
  ["has another subnet", "eth0", ["2001:db8:1::8/64", "2001:db8:1::9/128"], [], false],
])("a shared segment with a peer that %s", (_, name, addresses, routes, expected) => {
  const [own] = interfacesOf([link("eth0", 2, HOST)], [`eth0 ${PREFIX}`]);
  const [peer] = interfacesOf([link(name, 2, ...addresses)], routes);
  expect(own && peer && [sharesSegment(own, peer), sharesSegment(peer, own)]).toEqual([expected, expected]);
});
