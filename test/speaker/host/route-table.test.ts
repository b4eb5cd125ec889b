import { expect, test } from "@jest/globals";
import { formatIp } from "../../../lib/address/ip.ts";
import { parseRouteTable, type Route } from "../../../speaker/host/route-table.ts";

const ZERO = "0".repeat(32);

function format({ destination, gateway, metric, isUp, usesGateway, interface: name }: Route): string {
  const flags = `${isUp ? "U" : "-"}${usesGateway ? "G" : "-"}`;
  return `${name} ${formatIp(destination.address)}/${destination.prefixLength} ${formatIp(gateway)} ${metric} ${flags}`;
}

test("IPv4 routes have little-endian addresses and decimal metrics", () => {
  const lines = [
    "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT   ",
    "eth0\t00000000\tFE01630A\t0003\t0\t0\t100\t00000000\t0\t0\t0   ",
    "eth0\t8001A8C0\t00000000\t0001\t0\t0\t0\t80FFFFFF\t0\t0\t0   ",
    "cali1\t0700F40A\t00000000\t0005\t0\t0\t0\tFFFFFFFF\t0\t0\t0   ",
    "",
  ];
  expect(parseRouteTable(lines.join("\n"), "").ipv4.map(format)).toEqual([
    "eth0 0.0.0.0/0 10.99.1.254 100 UG",
    "eth0 192.168.1.128/25 0.0.0.0 0 U-",
    "cali1 10.244.0.7/32 0.0.0.0 0 U-",
  ]);
});

test("IPv6 routes have hexadecimal prefix lengths and metrics", () => {
  const lines = [
    `20010db8000000000000000000000000 40 ${ZERO} 00 ${ZERO} 00000100 00000001 00000000 00000001     eth0`,
    `${ZERO} 00 ${ZERO} 00 fe800000000000000000000000000001 00000400 00000001 00000000 00450003     eth0`,
    `${ZERO} 00 ${ZERO} 00 ${ZERO} ffffffff 00000001 00000000 00200200       lo`,
    "",
  ];
  expect(parseRouteTable("", lines.join("\n")).ipv6.map(format)).toEqual([
    "eth0 2001:db8::/64 :: 256 U-",
    "eth0 ::/0 fe80::1 1024 UG",
    "lo ::/0 :: 4294967295 --",
  ]);
});

test("lines that are not routes are skipped", () => {
  const ipv4 = ["", "x", "eth0 xyz", "eth0 00000000 xyz 0003", "eth0 00000000 FE01630A 0003 0 0 0"];
  const ipv6 = ["", "a b c", `${ZERO} 81 ${ZERO} 00 ${ZERO} 0 0 0 1 eth0`, `${ZERO} x ${ZERO} 00 ${ZERO} 0 0 0 1 eth0`];
  expect(parseRouteTable(ipv4.join("\n"), ipv6.join("\n"))).toEqual({ ipv4: [], ipv6: [] });
});
