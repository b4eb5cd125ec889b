import { describe, expect, test } from "@jest/globals";
import {
  evaluateHolder,
  evaluateRelease,
  holderOf,
  isExpired,
  type LeaseReads,
  recordLeaseRead,
} from "../../../controller/plan/vip-release.ts";
import { serviceOf, vipOf } from "../objects.ts";

const OLD = { finalizers: ["berth.dev/held"] };

describe("releasing a VirtualIP", () => {
  const web = serviceOf("web");
  test.each([
    { name: "in use", vip: vipOf("10.0.0.1", web), verdict: { type: "stays" } },
    {
      name: "in use, as an earlier version left it",
      vip: vipOf("10.0.0.1", web, OLD),
      verdict: { type: "remove-finalizer" },
    },
    { name: "without Services", vip: vipOf("10.0.0.1", undefined), verdict: { type: "released" } },
    { name: "the same of an earlier version", vip: vipOf("10.0.0.1", undefined, OLD), verdict: { type: "released" } },
    {
      name: "whose deletion an earlier version has begun",
      vip: vipOf("10.0.0.1", web, { ...OLD, deleting: true }),
      verdict: { type: "released" },
    },
    {
      name: "that waits for a finalizer of somebody else",
      vip: vipOf("10.0.0.1", web, { deleting: true, finalizers: ["other.io/x"] }),
      verdict: { type: "stays" },
    },
  ])("$name", ({ vip, verdict }) => {
    expect(evaluateRelease(vip)).toEqual(verdict);
  });

  test.each([
    { name: "never held", holder: undefined, node: undefined },
    { name: "silent", holder: { node: "", epoch: 2 }, node: undefined },
    { name: "held", holder: { node: "n1" }, node: "n1" },
  ])("its holder: $name", ({ holder, node }) => {
    expect(holderOf(vipOf("10.0.0.1", undefined, holder === undefined ? {} : { holder }))).toBe(node);
  });

  const read = (...reads: readonly (readonly [version: string, atMs: number])[]) =>
    reads.reduce<LeaseReads | undefined>((before, [version, at]) => recordLeaseRead(before, version, at), undefined);

  test.each([
    { name: "one read proves nothing", reads: read(["5", 0]), expired: false },
    { name: "unchanged just under 10 s", reads: read(["5", 0], ["5", 4000], ["5", 8000], ["5", 9999]), expired: false },
    { name: "unchanged for 10 s", reads: read(["5", 0], ["5", 4000], ["5", 8000], ["5", 10_000]), expired: true },
    { name: "renewed in between", reads: read(["5", 0], ["5", 4000], ["6", 8000], ["6", 10_000]), expired: false },
    { name: "no Lease for 10 s", reads: read(["", 0], ["", 4000], ["", 8000], ["", 12_000]), expired: true },
    { name: "through an outage nothing is proven", reads: read(["5", 0], ["5", 4000], ["5", 30_000]), expired: false },
    { name: "nor by the first seconds after it", reads: read(["5", 0], ["5", 30_000], ["5", 34_000]), expired: false },
  ])("$name", ({ reads, expired }) => {
    expect(reads !== undefined && isExpired(reads)).toBe(expired);
    expect(evaluateHolder(true, reads)).toBe(expired ? "lease-expired" : "holding");
    expect(evaluateHolder(false, reads)).toBe("node-gone");
  });
});
