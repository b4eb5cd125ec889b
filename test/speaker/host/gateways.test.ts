import { describe, expect, test } from "@jest/globals";
import { parseInterfaces, serializeInterfaces } from "../../../lib/model/speaker-interface.ts";
import {
  defaultRouteInterfaces,
  gatewaysByInterface,
  listDefaultGateways,
  withGateways,
} from "../../../speaker/host/gateways.ts";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import { routeTable } from "./proc-routes.ts";

describe("the default gateway of each interface", () => {
  test.each([
    ["nothing", [], {}],
    [
      "one of each family",
      ["eth0 0.0.0.0/0 via 10.99.1.254", "eth0 ::/0 via fe80::1"],
      { eth0: { address4: "10.99.1.254", linkLocal: "fe80::1" } },
    ],
    ["IPv6 alone", ["eth1 ::/0 via fe80::1"], { eth1: { address4: "", linkLocal: "fe80::1" } }],
    ["a subnet route is not a default route", ["eth0 10.99.0.0/16", "eth0 fd99::/64 via fe80::1"], {}],
    ["a default route without a gateway", ["ppp0 0.0.0.0/0", "lo ::/0 down"], {}],
    ["a route that is down", ["eth0 0.0.0.0/0 via 10.99.1.254 down"], {}],
    ["a global IPv6 gateway cannot be probed", ["eth0 ::/0 via 2001:db8::"], {}],
    [
      "the first of two counts",
      ["eth0 0.0.0.0/0 via 10.99.1.254", "eth0 0.0.0.0/0 via 10.99.1.253"],
      { eth0: { address4: "10.99.1.254", linkLocal: "" } },
    ],
  ])("%s", (_, routes, expected) => {
    expect(Object.fromEntries(gatewaysByInterface(routeTable(routes)))).toEqual(expected);
  });
});

test("the Lease lists every default gateway of an interface, except link-local ones", () => {
  const link = { index: 1, mac: "02:00:00:00:00:01", carrier: true, master: "", kind: "", broadcast: true };
  const links = ["eth0", "eth1"].map((name) => ({ ...link, name, addresses: [] }));
  const ipv4 = ["10.0.0.2", "10.0.0.1"].map((gateway) => `eth0 0.0.0.0/0 via ${gateway}`);
  const ipv6 = ["fe80::1", "fd00::1"].map((gateway) => `eth0 ::/0 via ${gateway}`);
  const interfaces = usableInterfaces(withGateways(links, routeTable([...ipv4, ...ipv6])));
  const published = parseInterfaces(serializeInterfaces({ interfaces }));
  expect(published.map(({ gateways }) => gateways)).toEqual([["10.0.0.1", "10.0.0.2", "fd00::1"], undefined]);
});

test("the routes 0.0.0.0/1 and ::/1, which VPN clients add, are not default routes", () => {
  const halves = ["eth0 0.0.0.0/1 via 10.0.0.9", "eth0 ::/1 via fe80::1"];
  const routes = routeTable([...halves, "eth0 0.0.0.0/0 via 10.0.0.1"]);
  expect(Object.fromEntries(gatewaysByInterface(routes))).toEqual({ eth0: { address4: "10.0.0.1", linkLocal: "" } });
  expect(listDefaultGateways(routes)).toEqual(["10.0.0.1"]);
  expect(listDefaultGateways(routeTable(halves))).toEqual([]);
});

test("an IPv4 default route with an IPv6 next hop, which the kernel lists as 0.0.0.0, has no IPv4 gateway", () => {
  const routes = routeTable(["eth0 0.0.0.0/0 via 0.0.0.0", "eth1 0.0.0.0/0 via 0.0.0.0", "eth1 ::/0 via fe80::1"]);
  expect(Object.fromEntries(gatewaysByInterface(routes))).toEqual({ eth1: { address4: "", linkLocal: "fe80::1" } });
  expect(listDefaultGateways(routes)).toEqual(["fe80::1%eth1"]);
  expect(defaultRouteInterfaces(routes)).toEqual(["eth0", "eth1"]);
});
