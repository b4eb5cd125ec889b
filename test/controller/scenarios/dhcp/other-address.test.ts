/** Reports of another address that must not move a Service. */
import { expect, test } from "@jest/globals";
import { leasedCluster } from "./dhcp-cluster.ts";

const FIRST = "10.0.0.100";
const OTHER = "10.0.0.50";

test("two speakers that disagree move nothing, even if the one with the other address sorts first", async () => {
  const cluster = await leasedCluster();
  const mac = cluster.macOf(FIRST);
  cluster.client = undefined;
  cluster.reportLeases("n2", new Map([[mac, FIRST]]));
  await cluster.settle();
  cluster.reportLeases("n1", new Map([[mac, OTHER]]));
  await cluster.settle(45_000);
  expect(cluster.addresses("web")).toEqual([FIRST]);
  expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^Unknown NoReport/);
});

test.each(["NoReply", "Refused", "Expired"] as const)(
  "a lease of another address in state %s neither moves the Service nor counts for its address",
  async (state) => {
    const cluster = await leasedCluster();
    cluster.state = state;
    cluster.leases.set(cluster.macOf(FIRST), OTHER);
    await cluster.settle(20_000);
    expect(cluster.addresses("web")).toEqual([FIRST]);
    expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^False /);
  },
);
