/** Tests combinations of request annotations and fields, and empty requests. docs/pools.md has the table. */

import { describe, expect, test } from "@jest/globals";
import type { JsonObject } from "../../../../lib/model/decode.ts";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const BOTH: ServiceBodyOptions = { families: ["IPv4", "IPv6"], policy: "PreferDualStack" };
const METALLB_POOL = ["metallb.io/address-pool", "metallb.universe.tf/address-pool"];

function createCluster(spec: JsonObject = {}): TestCluster {
  const made = new TestCluster();
  made.pool("v4", ["10.0.0.1-10.0.0.4"], spec);
  made.pool("v6", ["fd99::1-fd99::4"], spec);
  made.pool("both", ["10.0.1.1-10.0.1.4", "fd99::1:1-fd99::1:4"], spec);
  return made;
}

describe.each(METALLB_POOL)("a list of pools in %s", (annotation) => {
  test("works like berth.dev/pool: each family uses the first pool that has an address for it", async () => {
    const cluster = createCluster({ autoAssign: false });
    cluster.service("web", { ...BOTH, annotations: { [annotation]: "v4, v6, both" } });
    await cluster.settle();
    expect(addressesOf(cluster, "web")).toEqual({ web: ["10.0.0.1", "fd99::1"] });
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool v4, fd99::1 from IPPool v6");
  });

  test("may be combined with the same list in berth.dev/pool, but not in a different order", async () => {
    const cluster = createCluster();
    cluster.service("same", { annotations: { [annotation]: "both,v4", "berth.dev/pool": "both, v4" } });
    cluster.service("other", { annotations: { [annotation]: "v4,both", "berth.dev/pool": "both,v4" } });
    await cluster.settle();
    expect(addressesOf(cluster, "same", "other")).toEqual({ same: ["10.0.1.1"], other: [] });
    expect(cluster.serviceCondition("other")).toBe(
      `BadRequest: annotation berth.dev/pool requests pool "both,v4", but ${annotation} requests "v4,both". Remove one`,
    );
  });

  test("requests nothing when empty, as in MetalLB", async () => {
    const cluster = createCluster();
    cluster.service("web", { annotations: { [annotation]: " " } });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.1.1 from IPPool both");
  });
});

describe("reports an empty Berth annotation as an error", () => {
  test.each([
    ["berth.dev/pool", "BadRequest: annotation berth.dev/pool is empty. Specify a pool, or remove the annotation"],
    [
      "berth.dev/ips",
      'BadRequest: annotation berth.dev/ips: "" contains no address: use an address such as 10.0.0.200',
    ],
  ])("%s: allocates nothing and keeps existing addresses", async (annotation, expected) => {
    const cluster = createCluster();
    cluster.service("had");
    await cluster.settle();
    cluster.annotate("had", { [annotation]: "" });
    cluster.service("new", { annotations: { [annotation]: "" } });
    await cluster.settle();
    expect(addressesOf(cluster, "had", "new")).toEqual({ had: ["10.0.1.1"], new: [] });
    expect(cluster.serviceCondition("new")).toBe(expected);
    cluster.annotate("new", { [annotation]: null });
    await cluster.settle();
    expect(addressesOf(cluster, "new")).toEqual({ new: ["10.0.1.2"] });
  });
});

describe("spec.loadBalancerIP for one family and an annotation for the other", () => {
  test("combines them into one request", async () => {
    const cluster = createCluster();
    cluster.service("web", { ...BOTH, loadBalancerIP: "10.0.0.3", annotations: { "berth.dev/ips": "fd99::1:2" } });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.3 from IPPool v4, fd99::1:2 from IPPool both");
  });

  test("allocates the other family automatically when only the field is set", async () => {
    const cluster = createCluster();
    cluster.service("web", { ...BOTH, loadBalancerIP: "fd99::3" });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.1.1 from IPPool both, fd99::3 from IPPool v6");
  });

  test("rejects two different addresses of the same family", async () => {
    const cluster = createCluster();
    cluster.service("web", { loadBalancerIP: "10.0.0.3", annotations: { "metallb.io/loadBalancerIPs": "10.0.0.4" } });
    await cluster.settle();
    expect(addressesOf(cluster, "web")).toEqual({ web: [] });
    expect(cluster.serviceCondition("web")).toBe(
      "BadRequest: both 10.0.0.4 and 10.0.0.3 are requested (metallb.io/loadBalancerIPs and spec.loadBalancerIP). Request at most one address per IP family",
    );
  });
});
