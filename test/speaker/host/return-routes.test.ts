import { expect, test } from "@jest/globals";
import { ipToBytes } from "../../../lib/address/ip.ts";
import { parseCidr } from "../../../lib/address/range.ts";
import { parseInterfaces, ROUTES_MAX, serializeInterfaces } from "../../../lib/model/speaker-interface.ts";
import { withReturnRoutes } from "../../../speaker/host/return-routes.ts";
import { procRouteNetwork } from "../../../speaker/host/route-metrics.ts";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";

const HEAD = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT";
const ZERO = "0".repeat(32);

function gatewayHex(address: string): string {
  const cidr = parseCidr(`${address}/0`);
  if (!cidr.ok) throw new Error(cidr.reason);
  const bytes = ipToBytes(cidr.value.address);
  return address.includes(":") ? bytes.toHex() : bytes.reverse().toHex().toUpperCase();
}

/** Turns "INTERFACE CIDR [GATEWAY [METRIC]]" into a line of /proc/net/route or /proc/net/ipv6_route. */
function procLine(route: string): string {
  const isV6 = route.includes(":");
  const [name, cidr = "", via = isV6 ? "::" : "0.0.0.0", metric = "0"] = route.split(" ");
  const [address = "", length] = cidr.split("/");
  const [network, mask] = procRouteNetwork({ address, prefixLength: Number(length), metric: 0 }).split(" ");
  return isV6
    ? `${network} ${mask} ${ZERO} 00 ${gatewayHex(via)} ${metric.padStart(8, "0")} 00000001 00000000 00000001     ${name}`
    : `${name}\t${network}\t${gatewayHex(via)}\t0001\t0\t0\t${metric}\t${mask}\t0\t0\t0`;
}

/** The routes of eth0 and eth1 as a reader of the Lease gets them. */
function published(routes: readonly string[]): readonly (readonly string[] | undefined)[] {
  const link = { index: 1, mac: "02:00:00:00:00:01", carrier: true, master: "", kind: "", broadcast: true };
  const links = ["eth0", "eth1"].map((name) => ({ ...link, name, addresses: [] }));
  const four = [HEAD, ...routes.filter((route) => !route.includes(":")).map(procLine), "eth0 xyz"];
  const six = [...routes.filter((route) => route.includes(":")).map(procLine), "a b c", ""];
  const interfaces = usableInterfaces(withReturnRoutes(links, four.join("\n"), six.join("\n")));
  return parseInterfaces(serializeInterfaces({ interfaces })).map((iface) =>
    iface.routes?.map(({ to, via }) => (via === undefined ? to : `${to} via ${via}`)),
  );
}

test.each<readonly [string, readonly string[], readonly string[], readonly string[]]>([
  ["an empty list if there are no routes", [], [], []],
  [
    "only the default route of a family that has one",
    ["eth0 0.0.0.0/0 10.0.0.1", "eth0 10.0.0.0/24", "eth0 10.244.1.0/24 10.0.0.2", "eth0 fd00::/64"],
    ["0.0.0.0/0", "fd00::/64"],
    [],
  ],
  [
    "no IPv4 backup default route",
    ["eth1 0.0.0.0/0 10.1.0.1 200", "eth0 0.0.0.0/0 10.0.0.1 100", "eth1 10.1.0.0/24"],
    ["0.0.0.0/0"],
    ["10.1.0.0/24"],
  ],
  ["the first of equal IPv4 default routes", ["eth1 0.0.0.0/0 10.1.0.1", "eth0 0.0.0.0/0"], [], ["0.0.0.0/0"]],
  ["every IPv6 default route", ["eth0 ::/0 fe80::1 400", "eth1 ::/0 fe80::1 100"], ["::/0"], ["::/0"]],
  [
    "static routes with their next hop",
    ["eth1 172.20.0.0/16 10.1.0.1", "eth1 10.1.0.0/23", "eth1 fe80::/64", "eth1 fd20::/48 fe80::1"],
    [],
    ["10.1.0.0/23", "172.20.0.0/16 via 10.1.0.1", "fd20::/48 via fe80::1"],
  ],
  [
    "no host, link-local, multicast or overlay routes",
    ["eth1 10.244.0.7/32", "eth1 fd44::7/128", "eth1 169.254.0.0/16", "eth1 ff00::/8", "eth1 10.244.1.0/24 10.244.1.0"],
    [],
    [],
  ],
])("the Lease lists %s", (_name, routes, eth0, eth1) => {
  expect(published(routes)).toEqual([eth0, eth1]);
});

test("routes to many nodes' pods displace neither the subnet nor a broader route", () => {
  const pods = Array.from({ length: 200 }, (_, index) => `eth1 10.244.${index}.0/26 10.1.0.${index + 2}`);
  const [, routes = []] = published([...pods, "eth1 172.20.0.0/24 10.1.0.1", "eth1 10.1.0.0/24"]);
  expect(routes).toHaveLength(ROUTES_MAX);
  expect(routes.slice(0, 2)).toEqual(["10.1.0.0/24", "172.20.0.0/24 via 10.1.0.1"]);
});

test("invalid routes in a Lease are dropped", () => {
  const routes = [{ to: "10.0.0.0/33" }, 7, { to: "10.0.0.0/24", via: "router" }];
  const [iface] = parseInterfaces(JSON.stringify([{ name: "eth0", mac: "02:00:00:00:00:01", routes }]));
  expect(iface?.routes).toEqual([{ to: "10.0.0.0/24" }]);
});
