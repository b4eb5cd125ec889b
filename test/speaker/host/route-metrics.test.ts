/** Metrics of routes that were not created by the kernel. */
import { expect, test } from "@jest/globals";
import { withRouteMetrics } from "../../../speaker/host/route-metrics.ts";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import type { Link } from "../../../speaker/sockets/link.ts";
import { routeTable } from "./proc-routes.ts";

const route4 = (name: string, metric: number): string => `${name} 192.168.1.0/24 metric ${metric}`;
const route6 = (name: string, metric: number): string => `${name} 2001:db8::/64 metric ${metric}`;
const NONE = Number.MAX_SAFE_INTEGER;

function link(name: string, index: number, ...addresses: readonly (readonly [string, number, number])[]): Link {
  const own = addresses.map(([address, prefixLength, metric]) => ({ address, prefixLength, metric }));
  const mac = `02:00:00:00:00:0${index}`;
  return { index, name, mac, carrier: true, master: "", kind: "", broadcast: true, addresses: own };
}

test.each<[string, readonly string[], readonly number[]]>([
  ["uses the metric of the subnet route", [route4("eth0", 100), route6("eth0", 100)], [100, 100]],
  ["uses the lowest of several metrics", [route4("eth0", 100), route4("eth0", 50), route6("eth0", 1024)], [50, 1024]],
  ["a route without a metric is lowest", [route4("eth0", 0), route6("eth0", 256)], [0, 256]],
  ["ignores routes of other interfaces", [route4("eth1", 100), route6("eth1", 100)], [NONE, NONE]],
  [
    "ignores routes through a router, routes that are down and routes to part of the subnet",
    [
      "eth0 192.168.1.0/24 via 192.168.1.1",
      "eth0 192.168.1.0/24 down",
      "eth0 192.168.1.0/25",
      "eth0 2001:db8::/64 via fe80::1",
    ],
    [NONE, NONE],
  ],
  ["an empty table gives the highest metric", [], [NONE, NONE]],
])("%s", (_, routes, expected) => {
  const eth0 = link("eth0", 2, ["192.168.1.7", 24, 0], ["2001:db8::7", 64, 0]);
  const [found] = withRouteMetrics([eth0], routeTable(routes));
  expect(found?.addresses.map((own) => own.metric)).toEqual(expected);
});

test("prefers wired to Wi-Fi in one network, even if the kernel created the IPv6 routes", () => {
  const wifi = link("wlan0", 2, ["192.168.1.7", 24, 0], ["2001:db8::7", 64, 0]);
  const wired = link("eth0", 3, ["192.168.1.8", 24, 0], ["2001:db8::8", 64, 0]);
  const routes = routeTable([route4("wlan0", 600), route4("eth0", 100), route6("wlan0", 256), route6("eth0", 256)]);
  const names = (links: readonly Link[]) => usableInterfaces(links).map((one) => one.name);
  expect(names([wifi, wired])).toEqual(["wlan0", "eth0"]);
  expect(names(withRouteMetrics([wifi, wired], routes))).toEqual(["eth0", "wlan0"]);
});

test("treats an address's own metric as that of the kernel's route", () => {
  const [found] = withRouteMetrics([link("eth0", 2, ["192.168.1.7", 24, 202])], routeTable([route4("eth0", 9)]));
  expect(found?.addresses[0]?.metric).toBe(202);
});
