/** Tests the check that replies to clients leave through the announcing interface. */

import { describe, expect, test } from "@jest/globals";
import type { Link } from "../../../cli/explain/explanation.ts";
import { returnRouteLinks } from "../../../cli/explain/return-route.ts";
import { speaker, type VipParts, vip } from "../../objects.ts";
import { HEALTHY_CLUSTER, loadSubject } from "../fixtures.ts";

const V4 = "10.0.0.10";
const V6 = "fd00::10";

/** @param routes each "CIDR" or "CIDR GATEWAY" */
function iface(name: string, subnets: readonly string[], routes?: readonly string[]): object {
  const parsed = routes?.map((route) => route.split(" ")).map(([to, via]) => ({ to, via }));
  return { name, mac: "02:00:00:00:00:01", carrier: true, subnets, routes: parsed };
}

const UPLINK = iface("wan", ["192.168.1.0/24", "fd01::/64"], ["0.0.0.0/0", "::/0"]);
const SUBNETS = ["10.0.0.0/24", "fd00::/64"];

/** n1 announces the address on eth0. n2 has the address 10.0.0.2. */
async function check(address: string, interfaces: readonly object[], parts: VipParts = {}, agoMs = 0) {
  const peer = [{ ...iface("eth0", SUBNETS), addresses: ["10.0.0.2"] }];
  const leases = [
    speaker("n1", agoMs, { "berth.dev/interfaces": JSON.stringify(interfaces) }),
    speaker("n2", 0, { "berth.dev/interfaces": JSON.stringify(peer) }),
  ];
  const virtualips = [vip(address, "web", { holder: "n1", ...parts })];
  const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, leases, virtualips }, address);
  return snapshot.vips.flatMap((one): readonly Link[] => returnRouteLinks(snapshot, one));
}

describe.each([
  [V4, "10.0.0.0/24", "172.20.0.0/16 10.0.0.1"],
  [V6, "fd00::/64", "fd20::/48 fe80::1"],
])("the return route of %s", (address, subnet, staticRoute) => {
  test.each<readonly [string, readonly object[]]>([
    ["a single interface", [iface("eth0", SUBNETS, ["0.0.0.0/0", "::/0"])]],
    ["a single interface without a default route", [iface("eth0", SUBNETS, SUBNETS)]],
    ["a pool outside the subnet of the default route's interface", [{ ...UPLINK, name: "eth0" }]],
    ["a VLAN with its own route", [UPLINK, iface("eth0", [], [subnet])]],
    ["a static route to routed clients", [UPLINK, iface("eth0", SUBNETS, [subnet, staticRoute])]],
    ["two interfaces in one subnet", [{ ...UPLINK, subnets: SUBNETS }, iface("eth0", SUBNETS, SUBNETS)]],
  ])("passes with %s", async (_name, interfaces) => {
    expect(await check(address, interfaces)).toEqual([{ what: "Return route", state: "ok", lines: expect.any(Array) }]);
  });

  test("is missing on an interface without routes", async () => {
    const [link] = await check(address, [UPLINK, iface("eth0", [], [])]);
    expect(link?.state).toBe("open");
    expect(link?.lines[0]).toMatch(/^n1 has no IPv. route through eth0, so replies to clients leave through wan$/);
    expect(link?.wayOut).toContain(`run: ip route add ${subnet} dev eth0`);
  });

  test("is missing if only the other family has a route", async () => {
    const others = SUBNETS.filter((one) => one !== subnet);
    const [link] = await check(address, [iface("eth0", others, others)]);
    expect(link?.lines[0]).toContain("replies to clients cannot be sent");
  });

  test("is missing for routed clients if the default route is on another interface", async () => {
    const [link] = await check(address, [UPLINK, iface("eth0", SUBNETS, SUBNETS)]);
    expect(link?.state).toBe("open");
    expect(link?.lines).toEqual([
      `the routing table of n1 has a route through eth0 to ${subnet}`,
      "replies to other clients leave through wan, unless policy routing redirects them",
    ]);
    expect(link?.wayOut).toMatch(/^If clients behind a router .* ip route add CLIENT_SUBNET via ROUTER dev eth0$/);
  });

  test("suggests both routes if the interface is in another subnet", async () => {
    const others = ["10.7.0.0/24", "fd07::/64"];
    const [link] = await check(address, [UPLINK, iface("eth0", others, others)]);
    expect(link?.wayOut).toContain(`ip route add ${subnet} dev eth0. If clients behind a router`);
  });
});

test("claims only what the routing table shows, since an ip rule can override it", async () => {
  const [link] = await check(V4, [iface("eth0", SUBNETS, ["0.0.0.0/0"])]);
  expect(link?.lines).toEqual(["the routing table of n1 has a default route on the network of eth0"]);
});

test("a route to another node's pods is not a return route", async () => {
  const [link] = await check(V4, [UPLINK, iface("eth0", SUBNETS, ["10.0.0.0/24", "10.244.1.0/24 10.0.0.2"])]);
  expect([link?.state, link?.lines[0]]).toEqual([
    "open",
    "the routing table of n1 has a route through eth0 to 10.0.0.0/24",
  ]);
});

test("says that the routes of an older speaker were not checked", async () => {
  const [link] = await check(V4, [iface("eth0", [])]);
  expect(link?.isSkipped).toBe(true);
  expect([link?.lines, link?.wayOut]).toEqual([[expect.stringContaining("not checked")], undefined]);
});

test("reports nothing unless a running speaker announces the address", async () => {
  const interfaces = [UPLINK, iface("eth0", [], [])];
  const conditions = [{ type: "Announced", status: "False", reason: "NoEndpoint", message: "" }];
  expect(await check(V4, interfaces, { conditions })).toEqual([]);
  expect(await check(V4, interfaces, { holder: "" })).toEqual([]);
  expect(await check(V4, interfaces, {}, 600_000)).toEqual([]);
  expect(await check(V4, [UPLINK])).toEqual([]);
});
