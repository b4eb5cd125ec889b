/** Which clients reverse path filtering drops on a node with several interfaces. */
import { expect, test } from "@jest/globals";
import {
  findReversePathDrops,
  type ReversePathDrop,
  reversePathDropMessage,
} from "../../../speaker/host/reverse-path.ts";
import { routeTable } from "./proc-routes.ts";

const network = (name: string, cidr: string, metric: number): string => `${name} ${cidr} metric ${metric}`;
const byDefault = (name: string, metric: number): string => `${name} 0.0.0.0/0 via 192.168.1.1 metric ${metric}`;

const HOME = "192.168.1.0/24";
const FACTORY = "192.168.2.0/24";
const WIRED = [byDefault("eth0", 100), network("eth0", HOME, 100)];
const WIFI = [byDefault("wlan0", 600), network("wlan0", HOME, 600)];

/** Every interface in `filters` has the addresses `own`. */
function droppedClients(routes: readonly string[], filters: Readonly<Record<string, number>>, own: readonly string[]) {
  const addresses = own.map((address) => ({ address, prefixLength: 24, metric: 0 }));
  const links = Object.keys(filters).map((name) => ({ name, addresses }));
  return findReversePathDrops(routeTable(routes), new Map(Object.entries(filters)), links);
}

test.each<[string, readonly string[], Readonly<Record<string, number>>, Readonly<Record<string, ReversePathDrop>>]>([
  ["a single interface drops no clients", WIRED, { eth0: 1 }, {}],
  [
    "with wired and Wi-Fi in one network, the higher metric drops all clients",
    [...WIRED, ...WIFI],
    { eth0: 1, wlan0: 1 },
    { wlan0: "everybody" },
  ],
  ["the order of the routes does not matter", [...WIFI, ...WIRED], { eth0: 1, wlan0: 1 }, { wlan0: "everybody" }],
  [
    "the first route wins among equal metrics",
    [network("b", HOME, 0), network("a", HOME, 0)],
    { a: 1, b: 1 },
    { a: "everybody" },
  ],
  [
    "a second network without a router",
    [...WIRED, network("eth1", FACTORY, 101)],
    { eth0: 1, eth1: 1 },
    { eth1: "routed" },
  ],
  ["no router at all", [network("eth0", HOME, 0), network("eth1", FACTORY, 0)], { eth0: 1, eth1: 1 }, {}],
  ["loose (2) and off (0) drop nothing", [...WIRED, ...WIFI], { eth0: 2, wlan0: 2, eth1: 0 }, {}],
  ["no routes", [], { eth0: 1 }, {}],
])("%s", (_, routes, filters, expected) => {
  expect(droppedClients(routes, filters, ["192.168.1.2"])).toEqual(expected);
});

test.each<[string, readonly string[], number, readonly string[], ReversePathDrop | undefined]>([
  ["loose mode drops every client", WIRED, 2, [], "everybody-unnumbered"],
  ["strict mode drops every client", WIRED, 1, [], "everybody-unnumbered"],
  ["a node without a default route drops every client", [], 2, [], "everybody-unnumbered"],
  ["an IPv6 address does not help", WIRED, 2, ["fe80::1"], "everybody-unnumbered"],
  ["a subnet route helps only that subnet", [...WIRED, network("vlan7", FACTORY, 0)], 2, [], "routed-unnumbered"],
  ["a default route helps every client", [byDefault("vlan7", 0)], 2, [], undefined],
  ["adding any IPv4 address makes loose mode work", WIRED, 2, ["169.254.0.1"], undefined],
  ["nothing is dropped with the filter off", WIRED, 0, [], undefined],
])("on an unnumbered interface, %s", (_, routes, filter, addresses, expected) => {
  expect(droppedClients(routes, { vlan7: filter }, addresses)["vlan7"]).toBe(expected);
});

test("the remedy for an unnumbered interface turns off both settings that apply to it", () => {
  expect(reversePathDropMessage("everybody-unnumbered", { node: "n1", interface: "eth0.7" })).toContain(
    "sysctl -w net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0/7.rp_filter=0,",
  );
});

test("the message names the node and the command that fixes it", () => {
  expect(reversePathDropMessage("routed", { node: "n1", interface: "eth1" })).toMatch(
    /^the kernel on node n1 drops packets from clients behind a router on eth1.*sysctl -w net\.ipv4\.conf\.eth1\.rp_filter=2/,
  );
  expect(reversePathDropMessage("routed", { node: "n1", interface: "eth0.7" })).toContain("conf.eth0/7.rp_filter=2");
});
