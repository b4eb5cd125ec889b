import { describe, expect, test } from "@jest/globals";
import { parseInterfaces, serializeInterfaces } from "../../../lib/model/speaker-interface.ts";
import { listDefaultGateways, parseGateways, withGateways } from "../../../speaker/host/gateways.ts";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";

const HEAD = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT";
const route4 = (name: string, destination: string, gateway: string, flags: string, mask = "00000000"): string =>
  `${name}\t${destination}\t${gateway}\t${flags}\t0\t0\t0\t${mask}\t0\t0\t0`;
const ZERO = "0".repeat(32);
const route6 = (destination: string, length: string, gateway: string, flags: string, name: string): string =>
  `${destination} ${length} ${ZERO} 00 ${gateway} 00000400 00000001 00000000 ${flags}     ${name}`;
const ROUTER = "fe800000000000000000000000000001";

describe("reading default gateways from /proc/net", () => {
  test.each([
    ["nothing", [HEAD], [], {}],
    [
      "one of each family",
      [HEAD, route4("eth0", "00000000", "FE01630A", "0003")],
      [route6(ZERO, "00", ROUTER, "00450003", "eth0")],
      { eth0: { address4: "10.99.1.254", linkLocal: "fe80::1" } },
    ],
    [
      "IPv6 alone",
      [HEAD],
      [route6(ZERO, "00", ROUTER, "00000003", "eth1")],
      { eth1: { address4: "", linkLocal: "fe80::1" } },
    ],
    [
      "a subnet route is not a default route",
      [HEAD, route4("eth0", "0000630A", "00000000", "0001")],
      [route6("fd99".padEnd(32, "0"), "40", ROUTER, "00000003", "eth0")],
      {},
    ],
    [
      "a default route without a gateway",
      [HEAD, route4("ppp0", "00000000", "00000000", "0001")],
      [route6(ZERO, "00", ZERO, "00200200", "lo")],
      {},
    ],
    ["a route that is down", [HEAD, route4("eth0", "00000000", "FE01630A", "0002")], [], {}],
    [
      "a global IPv6 gateway cannot be probed",
      [HEAD],
      [route6(ZERO, "00", "20010db8".padEnd(32, "0"), "00000003", "eth0")],
      {},
    ],
    [
      "the first of two counts",
      [HEAD, route4("eth0", "00000000", "FE01630A", "0003"), route4("eth0", "00000000", "FD01630A", "0003")],
      [],
      { eth0: { address4: "10.99.1.254", linkLocal: "" } },
    ],
    ["unparsable lines are ignored", ["", "eth0 00000000 xyz 0003", "x"], ["", "a b c"], {}],
  ])("%s", (_, four, six, expected) => {
    expect(Object.fromEntries(parseGateways(four.join("\n"), six.join("\n")))).toEqual(expected);
  });
});

test("the Lease lists every default gateway of an interface, except link-local ones", () => {
  const link = { index: 1, mac: "02:00:00:00:00:01", carrier: true, master: "", kind: "", broadcast: true };
  const links = ["eth0", "eth1"].map((name) => ({ ...link, name, addresses: [] }));
  const four = ["0200000A", "0100000A"].map((gateway) => route4("eth0", "00000000", gateway, "0003"));
  const six = [ROUTER, ROUTER.replace("fe80", "fd00")].map((gateway) => route6(ZERO, "00", gateway, "0003", "eth0"));
  const interfaces = usableInterfaces(withGateways(links, [HEAD, ...four].join("\n"), six.join("\n")));
  const published = parseInterfaces(serializeInterfaces({ interfaces }));
  expect(published.map(({ gateways }) => gateways)).toEqual([["10.0.0.1", "10.0.0.2", "fd00::1"], undefined]);
});

test("the routes 0.0.0.0/1 and ::/1, which VPN clients add, are not default routes", () => {
  const half4 = route4("eth0", "00000000", "0900000A", "0003", "00000080");
  const half6 = route6(ZERO, "01", ROUTER, "0003", "eth0");
  const four = [HEAD, half4, route4("eth0", "00000000", "0100000A", "0003")].join("\n");
  expect(Object.fromEntries(parseGateways(four, half6))).toEqual({ eth0: { address4: "10.0.0.1", linkLocal: "" } });
  expect(listDefaultGateways(four, half6)).toEqual(["10.0.0.1"]);
  expect(listDefaultGateways(half4, half6)).toEqual([]);
});
