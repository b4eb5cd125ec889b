import { describe, expect, test } from "@jest/globals";
import { holderOf } from "../../../controller/ipam/allocation/vips.ts";
import { evaluateRelease } from "../../../controller/vips/release.ts";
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
});
