/**
 * Metrics of routes that were not created by the kernel. Routes are lines of /proc/net/route and /proc/net/ipv6_route.
 */
import { expect, test } from "@jest/globals";
import { withRouteMetrics } from "../../../speaker/host/route-metrics.ts";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import type { Link } from "../../../speaker/sockets/link.ts";

const HEAD = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT";
const route4 = (name: string, destination: string, metric: number, flags = "0001", mask = "00FFFFFF"): string =>
  `${name}\t${destination}\t00000000\t${flags}\t0\t0\t${metric}\t${mask}\t0\t0\t0`;
const route6 = (name: string, metric: string, flags = "00000001"): string =>
  `${"20010db8".padEnd(32, "0")} 40 ${"0".repeat(32)} 00 ${"0".repeat(32)} ${metric} 00000001 00000000 ${flags}     ${name}`;
const NONE = Number.MAX_SAFE_INTEGER;
const HOME = "0001A8C0";

function link(name: string, index: number, ...addresses: readonly (readonly [string, number, number])[]): Link {
  const own = addresses.map(([address, prefixLength, metric]) => ({ address, prefixLength, metric }));
  const mac = `02:00:00:00:00:0${index}`;
  return { index, name, mac, carrier: true, master: "", kind: "", broadcast: true, addresses: own };
}

test.each<[string, readonly string[], readonly string[], readonly number[]]>([
  ["uses the metric of the subnet route", [route4("eth0", HOME, 100)], [route6("eth0", "00000064")], [100, 100]],
  [
    "uses the lowest of several metrics",
    [route4("eth0", HOME, 100), route4("eth0", HOME, 50)],
    [route6("eth0", "00000400")],
    [50, 1024],
  ],
  ["a route without a metric is lowest", [route4("eth0", HOME, 0)], [route6("eth0", "00000100")], [0, 256]],
  ["ignores routes of other interfaces", [route4("eth1", HOME, 100)], [route6("eth1", "00000064")], [NONE, NONE]],
  [
    "ignores routes through a router, routes that are down and routes to part of the subnet",
    [route4("eth0", HOME, 1, "0003"), route4("eth0", HOME, 1, "0000"), route4("eth0", HOME, 1, "0001", "80FFFFFF")],
    [route6("eth0", "00000001", "00000003")],
    [NONE, NONE],
  ],
  ["ignores unparsable tables", ["x", ""], ["a b c"], [NONE, NONE]],
])("%s", (_, four, six, expected) => {
  const eth0 = link("eth0", 2, ["192.168.1.7", 24, 0], ["2001:db8::7", 64, 0]);
  const [found] = withRouteMetrics([eth0], [HEAD, ...four].join("\n"), six.join("\n"));
  expect(found?.addresses.map((own) => own.metric)).toEqual(expected);
});

test("prefers wired to Wi-Fi in one network, even if the kernel created the IPv6 routes", () => {
  const wifi = link("wlan0", 2, ["192.168.1.7", 24, 0], ["2001:db8::7", 64, 0]);
  const wire = link("eth0", 3, ["192.168.1.8", 24, 0], ["2001:db8::8", 64, 0]);
  const routes4 = [HEAD, route4("wlan0", HOME, 600), route4("eth0", HOME, 100)].join("\n");
  const routes6 = [route6("wlan0", "00000100"), route6("eth0", "00000100")].join("\n");
  const names = (links: readonly Link[]) => usableInterfaces(links).map((one) => one.name);
  expect(names([wifi, wire])).toEqual(["wlan0", "eth0"]);
  expect(names(withRouteMetrics([wifi, wire], routes4, routes6))).toEqual(["eth0", "wlan0"]);
});

test("treats an address's own metric as that of the kernel's route", () => {
  const [found] = withRouteMetrics(
    [link("eth0", 2, ["192.168.1.7", 24, 202])],
    `${HEAD}\n${route4("eth0", HOME, 9)}`,
    "",
  );
  expect(found?.addresses[0]?.metric).toBe(202);
});
