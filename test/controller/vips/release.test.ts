import { describe, expect, test } from "@jest/globals";
import { holderOf } from "../../../controller/ipam/allocation/vips.ts";
import {
  evaluateHolder,
  evaluateRelease,
  isExpired,
  type LeaseReads,
  recordLeaseRead,
} from "../../../controller/vips/release.ts";
import { serviceOf, vipOf } from "../../objects.ts";

const OLD = { finalizers: ["berth.dev/held"] };

describe("releasing a VirtualIP", () => {
  const web = serviceOf("web");
  test.each([
    { name: "keeps a VirtualIP that is in use", vip: vipOf("10.0.0.1", web), verdict: { type: "stays" } },
    {
      name: "removes an earlier version's finalizer from a VirtualIP in use",
      vip: vipOf("10.0.0.1", web, OLD),
      verdict: { type: "remove-finalizer" },
    },
    {
      name: "releases a VirtualIP without Services",
      vip: vipOf("10.0.0.1", undefined),
      verdict: { type: "releasing" },
    },
    {
      name: "releases a VirtualIP without Services that has an earlier version's finalizer",
      vip: vipOf("10.0.0.1", undefined, OLD),
      verdict: { type: "releasing" },
    },
    {
      name: "releases a VirtualIP that an earlier version began to delete",
      vip: vipOf("10.0.0.1", web, { ...OLD, deleting: true }),
      verdict: { type: "releasing" },
    },
    {
      name: "leaves a VirtualIP that waits for another controller's finalizer",
      vip: vipOf("10.0.0.1", web, { deleting: true, finalizers: ["other.io/x"] }),
      verdict: { type: "stays" },
    },
  ])("$name", ({ vip, verdict }) => {
    expect(evaluateRelease(vip)).toEqual(verdict);
  });

  test.each([
    { name: "never held", holder: undefined, node: undefined },
    { name: "withdrawn", holder: { node: "", epoch: 2 }, node: undefined },
    { name: "held", holder: { node: "n1" }, node: "n1" },
  ])("finds the current holder: $name", ({ holder, node }) => {
    expect(holderOf(vipOf("10.0.0.1", undefined, holder === undefined ? {} : { holder }))).toBe(node);
  });

  const read = (...reads: readonly (readonly [renewedMs: number, atMs: number])[]) =>
    reads.reduce<LeaseReads | undefined>(
      (before, [renewedMs, at]) => recordLeaseRead(before, renewedMs, at),
      undefined,
    );

  test.each([
    { name: "a Lease is not expired after a single read", reads: read([0, 0]), expired: false },
    {
      name: "a Lease unchanged for just under 10 s is not expired",
      reads: read([0, 0], [0, 4000], [0, 8000], [0, 9999]),
      expired: false,
    },
    {
      name: "a Lease unchanged for 10 s is expired",
      reads: read([0, 0], [0, 4000], [0, 8000], [0, 10_000]),
      expired: true,
    },
    {
      name: "a Lease renewed between reads is not expired",
      reads: read([0, 0], [0, 4000], [7000, 8000], [7000, 10_000]),
      expired: false,
    },
    {
      name: "a Lease missing for 10 s is expired",
      reads: read([-Infinity, 0], [-Infinity, 4000], [-Infinity, 8000], [-Infinity, 12_000]),
      expired: true,
    },
    {
      name: "an API server outage does not count towards expiry",
      reads: read([0, 0], [0, 4000], [0, 30_000]),
      expired: false,
    },
    {
      name: "a Lease is not expired in the first seconds after an outage",
      reads: read([0, 0], [0, 30_000], [0, 34_000]),
      expired: false,
    },
  ])("$name", ({ reads, expired }) => {
    expect(reads !== undefined && isExpired(reads)).toBe(expired);
    expect(evaluateHolder(true, reads)).toBe(expired ? "lease-expired" : "holding");
    expect(evaluateHolder(false, reads)).toBe("node-gone");
  });
});
