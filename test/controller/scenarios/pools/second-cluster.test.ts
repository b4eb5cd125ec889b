/** A host that answers for several addresses is not proxy ARP while other addresses of the pool go unanswered. */
import { beforeEach, expect, test } from "@jest/globals";
import { FOREIGN_MAC, reportForeignHost } from "../foreign-host.ts";
import { TestCluster } from "../test-cluster.ts";

let cluster: TestCluster;

beforeEach(() => {
  cluster = new TestCluster();
  cluster.pool("lan", ["10.0.0.60-10.0.0.79"]);
});

const addresses = (first: number, count: number) => Array.from({ length: count }, (_, at) => `10.0.0.${first + at}`);

/** The speaker publishes the results of its probes. */
async function report(answered: readonly string[], unanswered: readonly string[]): Promise<void> {
  const hosts = { instance: "pod/1", macs: Object.fromEntries(answered.map((one) => [one, FOREIGN_MAC])), unanswered };
  const metadata = { annotations: { "berth.dev/foreign-hosts": JSON.stringify(hosts) } };
  const path = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases/berth-speaker-n0";
  cluster.api.call({ verb: "patch", patch: "merge", path, body: { metadata, spec: { holderIdentity: "pod/1" } } });
  await cluster.settle();
}

test.each([
  ["lan/IPv4", "10.0.0.64"],
  ["lan/IPv6", "10.0.0.60"],
  ["other/IPv4", "10.0.0.60"],
])("with unanswered addresses in %s a Service gets %s", async (unanswered, address) => {
  await report(addresses(60, 4), [unanswered]);
  cluster.service("web");
  await cluster.settle();
  expect(cluster.addresses("web")).toEqual([address]);
});

test("Services that got the host's addresses before the first probes all move to free ones", async () => {
  const names = ["a", "b", "c", "d", "e", "f", "g", "h"];
  for (const name of names) cluster.service(name);
  await cluster.settle();
  for (const address of addresses(60, 8)) reportForeignHost(cluster, address);
  await cluster.settle();
  expect(cluster.serviceCondition("a")).toMatch(/^ProxyARP/);
  await report([], ["lan/IPv4"]);
  expect(names.flatMap((name) => cluster.addresses(name)).sort()).toEqual(addresses(68, 8));
});

test.each([
  ["before", ["lan/IPv4"], /^AddressConflict: 10.0.0.65 /],
  ["after", [], /^ProxyARP: 10.0.0.62 /],
])("proxy ARP turned on beside announced addresses causes few moves %s the next probes", async (_, unanswered, end) => {
  for (const address of addresses(75, 5)) cluster.service(`old-${address}`, { loadBalancerIP: address });
  await report([], unanswered);
  for (const address of addresses(75, 5)) cluster.vipStatus(address, { holder: { node: "n0", epoch: 1 } });
  cluster.service("web");
  for (let round = 0; round < 12; round++) {
    for (const address of cluster.addresses("web")) reportForeignHost(cluster, address);
    await cluster.settle(1_000);
  }
  expect(cluster.serviceCondition("web")).toMatch(end);
});
