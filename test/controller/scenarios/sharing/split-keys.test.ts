/** A sharing key that ends up on two addresses is reported. */
import { expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

const annotations = { "berth.dev/sharing-key": "dns" };

/** `web` has its address before the other two request a different one. */
async function split(namespace: string, sharing = "SameNamespace"): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("lan", ["10.0.0.43-10.0.0.47", "fd00::1"], { sharing });
  cluster.service("web", { annotations, namespace, families: ["IPv4", "IPv6"] });
  await cluster.settle();
  cluster.service("tcp", { annotations, loadBalancerIP: "10.0.0.46", ports: [53] });
  cluster.service("udp", { annotations, loadBalancerIP: "10.0.0.46", ports: ["53/UDP"] });
  await cluster.settle();
  return cluster;
}

function takeWarned(cluster: TestCluster): readonly string[] {
  const warnings = cluster.warnings
    .splice(0)
    .filter(({ message }) => /split across 10.0.0.4. .* and 10.0.0.4/.test(message));
  return warnings.map(({ meta, reason }) => `${meta.name} ${reason}`).sort();
}

test("every Service is warned until the advice is followed", async () => {
  const cluster = await split("default");
  expect(takeWarned(cluster)).toEqual(["tcp NotShared", "udp NotShared", "web NotShared"]);
  cluster.annotate("web", { "berth.dev/ips": "10.0.0.46" });
  await cluster.settle(3_600_000);
  expect([cluster.addresses("web"), cluster.warnings]).toEqual([["10.0.0.46", "fd00::1"], []]);
});

test("the same key in another namespace counts only if the pool shares across namespaces", async () => {
  expect(takeWarned(await split("other"))).toEqual([]);
  expect(takeWarned(await split("other", "AcrossNamespaces"))).toHaveLength(3);
});
