import { describe, expect, test } from "@jest/globals";
import {
  createOpenbgpdParser,
  longestMissingMs,
  parseGobgpChanges,
  parseRouteChange,
  timeWithoutRouteMs,
} from "./route-changes.ts";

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

test("reads GoBGP's best paths and withdrawals", () => {
  const path = '"nlri":{"prefix":"10.50.0.1/32"},"attrs":[{"type":1,"value":0},{"type":3,"nexthop":"10.99.0.11"}]';
  expect([`1.5004 [{${path}}]`, `2.25 [{${path},"withdrawal":true}]`].flatMap(parseGobgpChanges)).toEqual([
    { timeMs: 1_500, address: "10.50.0.1", nextHops: ["10.99.0.11"] },
    { timeMs: 2_250, address: "10.50.0.1", nextHops: [] },
  ]);
});

test("follows each neighbour's path in OpenBGPD's log", () => {
  const lines = [
    "1 Rib Loc-RIB: neighbor 10.99.0.11 AS64512: update 10.50.0.1/32 via 10.99.0.11",
    "2 Rib Loc-RIB: neighbor 10.99.0.12 AS64512: update 10.50.0.1/32 via 10.99.0.12",
    "3 neighbor 10.99.0.11: state change Established -> Idle, reason: NOTIFICATION received",
    "4 Rib Loc-RIB: neighbor 10.99.0.11 AS64512: flush 10.50.0.1/32",
    "5 Rib Loc-RIB: neighbor 10.99.0.12 AS64512: withdraw 10.50.0.1/32",
  ];
  expect(lines.map(createOpenbgpdParser()).map((change) => change?.nextHops.length)).toEqual([1, 2, undefined, 1, 0]);
});

test.each([
  ["changing next hops", { 10: "a", 20: "b" }, 0],
  ["two gaps", { 10: "", 15: "", 30: "a", 40: "", 45: "b" }, 25],
  ["a gap that has not ended", { 10: "a", 20: "" }, Number.POSITIVE_INFINITY],
])("the time without a route for %s", (_, hops, expected) => {
  const changes = Object.entries(hops).map(([time, hop]) => ({
    timeMs: Number(time),
    address: "x",
    nextHops: [...hop],
  }));
  expect(timeWithoutRouteMs([{ timeMs: 0, address: "other", nextHops: [] }, ...changes], "x")).toBe(expected);
});
