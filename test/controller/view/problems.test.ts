/** Tests that `status` reports each cause once, and says why an address is not announced. */

import { describe, expect, test } from "@jest/globals";
import { renderStatus } from "../../../cli/output/status.ts";
import { formatAffected } from "../../../controller/view/problems.ts";
import { buildStatus, formatAnnouncers, type Status } from "../../../controller/view/status.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import { HEALTHY_CLUSTER, type Lists, loadSubject } from "../../cli/fixtures.ts";
import { controller, pool, service, speaker, vip, withSpec } from "../../objects.ts";
import { bgpSpeaker, bgpVip, notAnnounced } from "./fixtures.ts";

const DOWN = { peer: "router", address: "10.0.0.1", reason: "Unreachable", message: "no response" };
const UP = { peer: "other", address: "10.0.0.2", isEstablished: true };

async function statusOf(changes: Lists): Promise<Status> {
  const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, ...changes }, "10.0.0.10");
  return buildStatus(snapshot);
}

const render = (status: Status, isWide = false): string => renderStatus(status, isWide, 0, (_, text) => text);
const outline = ({ problemDetails }: Status) =>
  problemDetails.map(({ message, affected }) => [message, ...affected.map(formatAffected)]);
const withSessions = (n1: readonly object[], n2 = n1) => [bgpSpeaker("n1", n1), bgpSpeaker("n2", n2), controller()];

describe("a router that is down", () => {
  const virtualips = [bgpVip("192.0.2.1", "web"), bgpVip("192.0.2.2", "dns"), bgpVip("2001:db8::1", "web")];

  test("is one problem, with the addresses under it", async () => {
    const status = await statusOf({ virtualips, leases: withSessions([DOWN, { ...DOWN, address: "fd00::1" }]) });
    expect(render(status).split("\n").slice(0, 5)).toEqual([
      "✗ The BGP session from n1, n2 to 10.0.0.1, fd00::1 (BGPPeer router) is down: no response",
      "    192.0.2.1 (default/web)",
      "    192.0.2.2 (default/dns)",
      "    2001:db8::1 (default/web)",
      "",
    ]);
    expect(status.addresses.map(({ status }) => status)).toEqual(["NoSession", "NoSession", "NoSession"]);
  });

  test("is one problem although the nodes noticed it in different ways", async () => {
    const leases = withSessions([DOWN], [{ ...DOWN, reason: "Refused", message: "refused" }]);
    expect((await statusOf({ virtualips, leases })).problems).toEqual([
      expect.stringMatching(/from n1 .*no response; .*from n2 .*refused$/),
    ]);
  });

  test.each([
    ["another of its routers is up", [DOWN, UP], {}],
    ["it does not use that router", [DOWN], { peers: ["other"] }],
  ])("is not blamed for an address if %s", async (_, sessions, bgp) => {
    const status = await statusOf({ virtualips: [bgpVip("192.0.2.1", "web", bgp)], leases: withSessions(sessions) });
    expect(outline(status)).toEqual([
      [expect.stringContaining("is down")],
      [expect.stringContaining("No node announces the address by BGP"), "192.0.2.1 (default/web)"],
    ]);
  });
});

describe("addresses with the same cause share a problem", () => {
  const ADDRESSES = ["10.0.0.1", "10.0.0.10", "fd00::1"];
  const AFFECTED = ADDRESSES.map((address) => `${address} (default/web)`);
  const ippools = [pool("lan", ["10.0.0.0/24", "fd00::/120"])];

  test.each([
    ["No node announces @: no endpoint", "No node announces the address: no endpoint"],
    ["No node can announce @. n1: no carrier", "No node can announce the address. n1: no carrier"],
    ["10.0.0.100 also replies for @", "10.0.0.100 also replies for the address"],
    ["@: n1 drops the traffic", "n1 drops the traffic"],
    ["@ is in use", "The address is in use"],
  ])("%s", async (template, expected) => {
    const virtualips = ADDRESSES.map((address) =>
      vip(address, "web", { conditions: [notAnnounced("NoCarrier", template.replace("@", address))] }),
    );
    expect(outline(await statusOf({ ippools, virtualips }))).toEqual([[expected, ...AFFECTED]]);
  });

  test("but a command keeps its address", async () => {
    const conditions = [notAnnounced("NoCarrier", "10.0.0.10: run arping 10.0.0.10")];
    const status = await statusOf({ virtualips: [vip("10.0.0.10", "web", { conditions })] });
    expect(status.problems).toEqual(["10.0.0.10 (default/web): run arping 10.0.0.10"]);
  });

  test("a missing BGPPeer", async () => {
    const virtualips = ADDRESSES.map((address) =>
      bgpVip(address, "web", {}, [notAnnounced("NoPeer", `No node announces ${address}: there is no BGPPeer`)]),
    );
    expect(outline(await statusOf({ ippools, virtualips }))).toEqual([
      ["No node announces the address: there is no BGPPeer", ...AFFECTED],
    ]);
  });

  test("missing speakers, in layer 2 and BGP", async () => {
    const conditions = [notAnnounced("NoSpeaker", "No node can announce 10.0.0.10")];
    const virtualips = [vip("10.0.0.10", "web", { conditions }), bgpVip("192.0.2.1", "dns")];
    expect(outline(await statusOf({ virtualips, leases: [controller()] }))).toEqual([
      [expect.stringContaining("No speaker is running"), "10.0.0.10 (default/web)", "192.0.2.1 (default/dns)"],
    ]);
  });

  test("and only -o wide lists more than ten", async () => {
    const virtualips = Array.from({ length: 12 }, (_, index) => bgpVip(`192.0.2.${index}`, "web"));
    const status = await statusOf({ virtualips, leases: withSessions([DOWN]) });
    expect(render(status)).toContain("    192.0.2.8 (default/web)\n    and 3 more\n\n");
    expect(render(status, true)).toContain("    192.0.2.11 (default/web)\n\n");
  });
});

describe("pending Services", () => {
  const pending = (reason: string, message: string) =>
    ["a", "b"].map((name) => service(name, { condition: [reason, message] }));
  const invalidPool = {
    ...fields(pool("lan", ["10.0.0.9-10.0.0.1"])),
    status: { conditions: [{ type: "Ready", status: "False", message: "swap the two addresses" }] },
  };

  test.each<readonly [string, Lists]>([
    ["No free addresses", { services: pending("PoolExhausted", "No free addresses") }],
    ["No controller is active", { services: [service("a"), service("b")], leases: [speaker("n1"), speaker("n2")] }],
    [
      "No IPPool found",
      { ippools: [], services: pending("NoPool", "No IPPool found. Create one with free addresses from your network") },
    ],
    [
      "IPPool lan: swap",
      { ippools: [invalidPool], services: pending("PoolNotReady", 'IPPool "lan" cannot be used: swap them') },
    ],
    [
      "IPPool lan: swap the two",
      { ippools: [invalidPool], services: pending("PoolNotReady", "the IPPool lan cannot be used: swap them") },
    ],
  ])("are listed under their cause: %s", async (cause, changes) => {
    expect(outline(await statusOf(changes))).toEqual([[expect.stringContaining(cause), "default/a", "default/b"]]);
  });

  test("get a row, unless they keep an earlier address", async () => {
    const condition = ["AddressInUse", "taken"] as const;
    const status = await statusOf({
      services: [service("web", { ip: "10.0.0.10", condition }), service("new", { condition })],
    });
    expect(status.pendingServices).toEqual([{ service: "default/new", ports: "80/TCP", status: "AddressInUse" }]);
    expect(render(status)).toMatch(/^<pending> +default\/new +AddressInUse /m);
  });
});

describe("the row of an address", () => {
  const held = (...conditions: readonly object[]) => vip("10.0.0.10", "web", { holder: "n1", conditions });
  const conflict = { type: "Conflict", status: "True", reason: "ForeignHost", message: "conflict" };
  const quarantine = { until: "2026-01-01T00:00:00Z" };

  test.each<readonly [string, string, number, Json]>([
    ["Announced", "n1", 0, held()],
    ["NoEndpoint", "", 1, held(notAnnounced("NoEndpoint", "no endpoint"))],
    ["NoEndpoint", "", 1, withSpec(held(notAnnounced("NoEndpoint", "no endpoint")), { bgp: {} })],
    ["ForeignHost", "n1", 1, held(conflict)],
    ["AddressInUse", "", 1, vip("10.0.0.10", "web", { conditions: [conflict, notAnnounced("AddressInUse", "")] })],
    ["NoRoute", "n1", 1, withSpec(held(), { bgp: {} })],
    ["AllocateOnly", "<external>", 0, bgpVip("10.0.0.10", "web", { peers: [] })],
    ["Releasing", "n1", 0, withSpec(held(), { services: [] })],
    ["Quarantined", "", 0, withSpec(vip("10.0.0.10", "web"), { services: [], quarantine })],
  ])("has the status %s with the nodes '%s' and %i problems (%#)", async (expected, nodes, count, object) => {
    const { addresses, problems } = await statusOf({ virtualips: [object] });
    expect(addresses.map((row) => [row.status, formatAnnouncers(row)])).toEqual([[expected, nodes]]);
    expect(problems).toHaveLength(count);
  });

  test("does not claim that a holder without a running speaker announces it", async () => {
    const { addresses } = await statusOf({ virtualips: [held()], leases: [speaker("n2"), controller()] });
    expect(addresses).toMatchObject([{ node: "n1", status: "Unknown" }]);
  });

  test("keeps the status Unknown once the controller has set the condition to Unknown", async () => {
    const expired = { type: "Announced", status: "Unknown", reason: "HolderLeaseExpired", message: "expired" };
    const { addresses } = await statusOf({ virtualips: [held(expired)], leases: [speaker("n2"), controller()] });
    expect(addresses).toMatchObject([{ node: "n1", status: "Unknown" }]);
  });

  test("keeps the holder and the last move in JSON, and shows the last move only with -o wide", async () => {
    const status = await statusOf({ virtualips: [held(notAnnounced("NoEndpoint", "no endpoint"))] });
    expect(status.addresses).toMatchObject([{ node: "n1", reason: "first-holder" }]);
    expect(render(status)).not.toContain("first-holder");
    expect(render(status, true)).toMatch(/LAST MOVE.*\n.*first-holder/);
  });
});

test("status shows each pool's mode, and warns about its spec without counting a problem", async () => {
  const status = await statusOf({
    ippools: [
      pool("lan", ["10.0.0.10"], { l2: { interfaces: ["^eth"] } }),
      pool("routed", ["192.0.2.1"], { bgp: {} }),
      pool("both", ["192.0.2.2"], { bgp: {}, l2: {} }),
      pool("calico", ["192.0.2.3"], { bgp: { peers: [] } }),
    ],
  });
  expect(status.pools.map(({ mode }) => mode)).toEqual(["layer2", "bgp", "both", "external"]);
  expect(render(status)).toMatch(/^✓ No problems found\n• IPPool lan: spec.l2.interfaces\[0\]/);
  expect(render(status)).toMatch(/^lan +Layer2 .*^routed +BGP .*^both +Layer2AndBGP .*^calico +AllocateOnly /ms);
});
