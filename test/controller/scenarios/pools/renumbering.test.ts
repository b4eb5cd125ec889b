/** What happens to an address that is no longer in its pool. */

import { expect, test } from "@jest/globals";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { TestCluster } from "../test-cluster.ts";

async function served(options: ServiceBodyOptions = {}): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("lan", ["10.0.0.1-10.0.0.5", "fd0a::1-fd0a::5"]);
  cluster.service("web", options);
  await cluster.settle();
  return cluster;
}

test.each([
  ["only-IPv6:1", ["10.0.0.1", "fd0a::2"]],
  ["only-IPv4:1", ["10.0.0.2", "fd0a::1"]],
  ["IPv6", ["10.0.0.2", "fd0a::2"]],
  ["2026-01-01T00:00:00.000Z", ["10.0.0.2", "fd0a::2"]],
])("berth.dev/renumber: %s leads to %j, once", async (value, addresses) => {
  const cluster = await served({ families: ["IPv4", "IPv6"], policy: "RequireDualStack" });
  cluster.annotate("web", { "berth.dev/renumber": value });
  await cluster.settle();
  cluster.restart();
  await cluster.settle();
  expect(cluster.addresses("web")).toEqual(addresses);
  // An older controller would renumber every family that has not recorded the value.
  expect(cluster.vips().map(({ services }) => services[0]?.renumber)).toEqual([value, value]);
});

const HOUR_MS = 3_600_000;
const takeWarnings = (cluster: TestCluster) =>
  cluster.warnings.splice(0).map(({ reason, message }) => `${reason}: ${message}`);

test("after a range is corrected the address stays, and events give the command until it is run", async () => {
  const cluster = await served();
  const condition = { type: "Announced", status: "False", reason: "NoInterface", message: "set l2.interfaces" };
  cluster.vipStatus("10.0.0.1", { conditions: [condition] });
  cluster.editPool("lan", { addresses: ["10.9.0.1"] });
  for (const waitMs of [10_000, HOUR_MS]) {
    await cluster.settle(waitMs);
    expect(takeWarnings(cluster)).toEqual([
      'AddressOutsidePool: 10.0.0.1 is no longer in IPPool "lan": to get a new address, run `kubectl berth renumber lan` or, without a local plugin, `kubectl annotate --overwrite -n NAMESPACE svc/NAME berth.dev/renumber=only-IPv4:$(date +%s)`',
    ]);
  }
  expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  cluster.annotate("web", { "berth.dev/renumber": "only-IPv4:1" });
  await cluster.settle(HOUR_MS);
  expect([cluster.addresses("web"), takeWarnings(cluster)]).toEqual([["10.9.0.1"], []]);
});

test("the event mentions a deleted pool, and a request that would defeat the command", async () => {
  const cluster = await served({ loadBalancerIP: "10.0.0.3" });
  cluster.deletePool("lan");
  await cluster.settle();
  expect(takeWarnings(cluster)).toEqual([
    expect.stringContaining('"lan", which was deleted: default/web requests this address explicitly'),
  ]);
});
