import { describe, expect, test } from "@jest/globals";
import { longestMissingMs, parseRouteChange } from "./route-changes.ts";

describe("parseRouteChange", () => {
  const time = "2026-01-02T03:04:05.678901";
  const timeMs = new Date(2026, 0, 2, 3, 4, 5, 678).getTime();

  test.each([
    ["10.50.0.1 nhid 7 via 10.99.0.11 dev eth0 proto bgp metric 20 ", "10.50.0.1", ["10.99.0.11"]],
    [
      "fd00:50::1 proto bird metric 32 pref medium\\\tnexthop via fd99::11 dev eth0 weight 1 \\\tnexthop via fd99::12 dev eth0 weight 1 ",
      "fd00:50::1",
      ["fd99::11", "fd99::12"],
    ],
    ["10.50.0.1 via inet6 fe80::1 dev eth0 proto bird metric 32 ", "10.50.0.1", ["fe80::1"]],
    ["Deleted 10.50.0.1 via 10.99.0.11 dev eth0 proto bird metric 32 ", "10.50.0.1", []],
  ])("reads %j", (route, address, nextHops) => {
    expect(parseRouteChange(`[${time}] ${route}`)).toEqual({ timeMs, address, nextHops });
  });

  test.each(["fe80::/64 dev eth0 proto kernel metric 256", "default via 10.99.0.1 dev eth0"])("ignores %j", (route) => {
    expect(parseRouteChange(`[${time}] ${route}`)).toBeUndefined();
  });
});

describe("longestMissingMs", () => {
  const change = (timeMs: number, ...nextHops: string[]) => ({ timeMs, address: "10.50.0.1", nextHops });
  const both = () => ["a", "b"];

  test("is 0 if no change removes a next hop", () => {
    expect(longestMissingMs([change(5, "a", "b"), change(50, "a", "b")], both)).toBe(0);
  });

  test("measures each next hop's absence separately, across other changes", () => {
    const changes = [change(10, "a"), change(20), change(40, "b"), change(45, "a", "b")];
    expect(longestMissingMs(changes, both)).toBe(30);
  });

  test("is infinite if a next hop does not return", () => {
    expect(longestMissingMs([change(10, "a")], both)).toBe(Number.POSITIVE_INFINITY);
  });
});
