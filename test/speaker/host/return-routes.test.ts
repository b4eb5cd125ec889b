import { expect, test } from "@jest/globals";
import { parseInterfaces, ROUTES_MAX, serializeInterfaces } from "../../../lib/model/speaker-interface.ts";
import { withReturnRoutes } from "../../../speaker/host/return-routes.ts";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import { routeTable } from "./proc-routes.ts";

/** The routes of eth0 and eth1 as a reader of the Lease gets them. */
function published(routes: readonly string[]): readonly (readonly string[] | undefined)[] {
  const link = { index: 1, mac: "02:00:00:00:00:01", carrier: true, master: "", kind: "", broadcast: true };
  const links = ["eth0", "eth1"].map((name) => ({ ...link, name, addresses: [] }));
  const interfaces = usableInterfaces(withReturnRoutes(links, routeTable(routes)));
  return parseInterfaces(serializeInterfaces({ interfaces })).map((iface) =>
    iface.routes?.map(({ to, via }) => (via === undefined ? to : `${to} via ${via}`)),
  );
}

test.each<readonly [string, readonly string[], readonly string[], readonly string[]]>([
  ["an empty list if there are no routes", [], [], []],
  [
    "only the default route of a family that has one",
    ["eth0 0.0.0.0/0 via 10.0.0.1", "eth0 10.0.0.0/24", "eth0 10.244.1.0/24 via 10.0.0.2", "eth0 fd00::/64"],
    ["0.0.0.0/0", "fd00::/64"],
    [],
  ],
  [
    "no IPv4 backup default route",
    ["eth1 0.0.0.0/0 via 10.1.0.1 metric 200", "eth0 0.0.0.0/0 via 10.0.0.1 metric 100", "eth1 10.1.0.0/24"],
    ["0.0.0.0/0"],
    ["10.1.0.0/24"],
  ],
  ["the first of equal IPv4 default routes", ["eth1 0.0.0.0/0 via 10.1.0.1", "eth0 0.0.0.0/0"], [], ["0.0.0.0/0"]],
  [
    "every IPv6 default route",
    ["eth0 ::/0 via fe80::1 metric 400", "eth1 ::/0 via fe80::1 metric 100"],
    ["::/0"],
    ["::/0"],
  ],
  [
    "static routes with their next hop",
    ["eth1 172.20.0.0/16 via 10.1.0.1", "eth1 10.1.0.0/23", "eth1 fe80::/64", "eth1 fd20::/48 via fe80::1"],
    [],
    ["10.1.0.0/23", "172.20.0.0/16 via 10.1.0.1", "fd20::/48 via fe80::1"],
  ],
  [
    "no host, link-local, multicast or overlay routes",
    [
      "eth1 10.244.0.7/32",
      "eth1 fd44::7/128",
      "eth1 169.254.0.0/16",
      "eth1 ff00::/8",
      "eth1 10.244.1.0/24 via 10.244.1.0",
    ],
    [],
    [],
  ],
])("the Lease lists %s", (_name, routes, eth0, eth1) => {
  expect(published(routes)).toEqual([eth0, eth1]);
});

test("routes to many nodes' pods displace neither the subnet nor a broader route", () => {
  const pods = Array.from({ length: 200 }, (_, index) => `eth1 10.244.${index}.0/26 via 10.1.0.${index + 2}`);
  const [, routes = []] = published([...pods, "eth1 172.20.0.0/24 via 10.1.0.1", "eth1 10.1.0.0/24"]);
  expect(routes).toHaveLength(ROUTES_MAX);
  expect(routes.slice(0, 2)).toEqual(["10.1.0.0/24", "172.20.0.0/24 via 10.1.0.1"]);
});

test("invalid routes in a Lease are dropped", () => {
  const routes = [{ to: "10.0.0.0/33" }, 7, { to: "10.0.0.0/24", via: "router" }];
  const [iface] = parseInterfaces(JSON.stringify([{ name: "eth0", mac: "02:00:00:00:00:01", routes }]));
  expect(iface?.routes).toEqual([{ to: "10.0.0.0/24" }]);
});
