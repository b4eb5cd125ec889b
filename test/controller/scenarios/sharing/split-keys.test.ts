/** A sharing key that ends up on two addresses is reported. */
import { expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

const annotations = { "berth.dev/sharing-key": "dns" };

/** `web` has its address before the other two request a different one. */
async function split(namespace: string, sharing = "SameNamespace"): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.pool("lan", ["10.0.0.43-10.0.0.47", "fd00::1"], { sharing });
  scene.service("web", { annotations, namespace, families: ["IPv4", "IPv6"] });
  await scene.settle();
  scene.service("tcp", { annotations, loadBalancerIP: "10.0.0.46", ports: [53] });
  scene.service("udp", { annotations, loadBalancerIP: "10.0.0.46", ports: ["53/UDP"] });
  await scene.settle();
  return scene;
}

function takeWarned(scene: TestCluster): readonly string[] {
  const warnings = scene.warnings
    .splice(0)
    .filter(({ message }) => /split across 10.0.0.4. .* and 10.0.0.4/.test(message));
  return warnings.map(({ meta, reason }) => `${meta.name} ${reason}`).sort();
}

test("every Service is warned until the advice is followed", async () => {
  const scene = await split("default");
  expect(takeWarned(scene)).toEqual(["tcp NotShared", "udp NotShared", "web NotShared"]);
  scene.annotate("web", { "berth.dev/ips": "10.0.0.46" });
  await scene.settle(3_600_000);
  expect([scene.addresses("web"), scene.warnings]).toEqual([["10.0.0.46", "fd00::1"], []]);
});

test("the same key in another namespace counts only if the pool shares across namespaces", async () => {
  expect(takeWarned(await split("other"))).toEqual([]);
  expect(takeWarned(await split("other", "AcrossNamespaces"))).toHaveLength(3);
});
