import { describe, expect, test } from "@jest/globals";
import { nextPreviousHolders } from "../../../lib/model/virtual-ip.ts";
import { estimateWallClocks } from "../../../speaker/lease/peer-leases.ts";
import { toServedAddress } from "../../../speaker/nftables/addresses.ts";
import { type Layer2View, planHops } from "../../../speaker/nftables/rings.ts";
import { FAR_FUTURE, LINKS, viewOf, vip } from "./fixtures.ts";

const draining = (...nodes: readonly string[]) => nodes.map((node) => ({ node, until: FAR_FUTURE }));

/** The next node's address and the ring's size, for an address that n4 holds. */
function hopOf(view: Layer2View, previous = draining("n2", "n1"), { address = "10.0.0.200", monotonicMs = 0 } = {}) {
  const served = [vip(address, { holder: "n4", previous })].flatMap((one) => toServedAddress(one) ?? []);
  const hops = planHops(served, view, LINKS, { monotonicMs, wallMs: Date.parse("2026-01-01T00:00:00Z") });
  return hops.map(({ nextNode, ringSize, interfaceIndex }) => `${nextNode} of ${ringSize} on ${interfaceIndex}`).join();
}

describe("the next node", () => {
  test.each([
    ["n1", "10.0.0.2"],
    ["n2", "10.0.0.4"],
    ["n4", "10.0.0.1"],
    ["n3", "10.0.0.4"],
    ["n5", "10.0.0.1"],
  ])("of %s in the ring n1, n2, n4 is %s, on the interface with the same subnet", (node, next) => {
    expect(hopOf(viewOf(node))).toBe(`${next} of 3 on 7`);
  });

  test("returns a packet only to a member of the ring", () => {
    const served = toServedAddress(vip("10.0.0.200", { holder: "n4", previous: draining("n1") })) ?? [];
    const hopsOn = (node: string) => planHops([served].flat(), viewOf(node), LINKS, { monotonicMs: 0, wallMs: 0 });
    expect(["n1", "n2", "n4"].flatMap(hopsOn).map(({ isMember }) => isMember)).toEqual([true, false, true]);
  });

  test("is reached by its link-local address in IPv6", () => {
    expect(hopOf(viewOf("n4"), draining("n1"), { address: "fd00::200" })).toBe("fe80::1 of 2 on 7");
  });

  test("of a standby is the holder before any move, and the holder has none", () => {
    expect([hopOf(viewOf("n1"), []), hopOf(viewOf("n4"), [])]).toEqual(["10.0.0.4 of 1 on 7", ""]);
  });

  test("is never one whose drain time has ended or cannot be read", () => {
    const previous = [
      { node: "n1", until: "2025-12-31T23:59:59Z" },
      { node: "n2", until: "soon" },
    ];
    expect(hopOf(viewOf("n4"), previous)).toBe("");
  });

  test.each([
    ["behind", "2025-12-31T22:00:00Z", "2025-12-31T22:01:00Z"],
    ["ahead", "2026-01-01T02:00:00Z", "2026-01-01T02:01:00Z"],
  ])("is a previous holder for exactly the drain time, although its clock is two hours %s", (_, renewTime, until) => {
    const view = viewOf("n4", {}, { n1: renewTime });
    const hopAt = (monotonicMs: number) => hopOf(view, [{ node: "n1", until }], { monotonicMs });
    expect([hopAt(59_000), hopAt(60_000)]).toEqual(["10.0.0.1 of 2 on 7", ""]);
  });

  test.each(["expired", "none"] as const)("is not one whose Lease is %s", (lease) => {
    expect(hopOf(viewOf("n4", { n1: lease }))).toBe("10.0.0.2 of 2 on 7");
  });

  test("is not one whose expired Lease only looks fresh because the API server is unreachable", () => {
    expect(hopOf(viewOf("n4", { n1: "fresh" }))).toBe("10.0.0.2 of 2 on 7");
  });

  test("is absent for an address that is configured on this node", () => {
    expect(hopOf(viewOf("n3"), [], { address: "10.0.0.9" })).toBe("");
  });

  test("may be one whose speaker exited, for 30 s", () => {
    const hopAt = (monotonicMs: number) => hopOf(viewOf("n4", { n1: "released" }), draining("n1"), { monotonicMs });
    expect([hopAt(29_000), hopAt(30_000)]).toEqual(["10.0.0.1 of 2 on 7", ""]);
  });

  test.each([
    ["gone", true, ""],
    ["gone", false, "10.0.0.1 of 2 on 7"],
    ["silent", true, "10.0.0.1 of 2 on 7"],
  ])("after the verdict %s (actionable: %s) is '%s'", (kind, actionable, hop) => {
    const verdicts = new Map([["n1 eth0", { node: "n1", kind, actionable }]]);
    expect(hopOf({ ...viewOf("n4"), verdicts }, draining("n1"))).toBe(hop);
  });
});

describe("the previous holders in a new record", () => {
  const next = (from: string, previous: ReturnType<typeof draining>, node: string, reason = "hand-over-asked") =>
    nextPreviousHolders(vip("10.0.0.200", { holder: from, previous }).holder, { node, reason }, () => 1_000, 60_000);

  test("start with the last holder, and leave out the new one and those that have drained", () => {
    const previous = [...draining("n2", "n3"), { node: "n4", until: "1970-01-01T00:00:01Z" }];
    expect(next("n1", previous, "n2")).toEqual([{ node: "n1", until: "1970-01-01T00:01:01.000Z" }, ...draining("n3")]);
  });

  test.each([
    ["a holder that was unreachable", "n1", "n2", "holder-unreachable"],
    ["a holder that claims the address again", "n1", "n1", "taken-back"],
    ["a released record", "", "n2", "holder-released"],
  ])("gain nothing from %s", (_, from, node, reason) => {
    expect(next(from, draining("n3"), node, reason)).toEqual(draining("n3"));
  });

  test("each drain by their own clock, whatever the writer's says", () => {
    const view = viewOf("n2", {}, { n1: "2026-01-01T00:00:00Z", n3: "2020-01-01T00:00:00Z" });
    const wallMsOf = estimateWallClocks(view.peerLeases, { monotonicMs: 2_000, wallMs: Date.parse("2030-01-01") });
    const previous = [{ node: "n3", until: "2020-01-01T00:00:30Z" }];
    const { holder } = vip("10.0.0.200", { holder: "n1", previous });
    expect(nextPreviousHolders(holder, { node: "n2", reason: "holder-released" }, wallMsOf, 60_000)).toEqual([
      { node: "n1", until: "2026-01-01T00:01:02.000Z" },
      ...previous,
    ]);
  });

  test("are at most 14, so that the ring fits in the TTL", () => {
    const many = draining(...Array.from({ length: 14 }, (_, at) => `old${at}`));
    expect(next("n1", many, "n2").map(({ node }) => node)).toEqual([
      "n1",
      ...many.slice(0, 13).map(({ node }) => node),
    ]);
  });
});
