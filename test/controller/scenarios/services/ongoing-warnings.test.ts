/** Tests warnings that must stay visible in `kubectl describe svc` for as long as they apply. */
import { describe, expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

const MINUTE_MS = 60_000;

function told(scene: TestCluster, name: string): readonly string[] {
  return scene.warnings.flatMap((one) => (one.meta.name === name ? [`${one.reason}: ${one.message}`] : []));
}

describe("reports an unknown annotation and suggests the closest valid one", () => {
  test.each([
    ["berth.dev/ip", 'Unknown annotation "berth.dev/ip". Closest match: berth.dev/ips'],
    ["berth.dev/address", "Closest match: berth.dev/ips"],
    ["berth.dev/loadBalancerIPs", "Closest match: berth.dev/ips"],
    ["berth.dev/pools", "Closest match: berth.dev/pool"],
    ["berth.dev/address-pool", "Closest match: berth.dev/pool"],
    ["berth.dev/share", "Closest match: berth.dev/sharing-key"],
    ["berth.dev/sharing_key", "Closest match: berth.dev/sharing-key"],
    ["berth.dev/re-number", "Closest match: berth.dev/renumber"],
    ["berth.io/ip", "Closest match: berth.dev/ips"],
    ["metalb.io/loadBalancerIP", "Closest match: metallb.io/loadBalancerIPs"],
    ["projectcalico.org/loadBalancerIPs", "is ignored. Use berth.dev/ips"],
    ["berth.io/ips", "Closest match: berth.dev/ips"],
    ["metallb.universe.tf/loadBalancerIP", "Closest match: metallb.universe.tf/loadBalancerIPs"],
    ["metallb.io/allow-shared", "Closest match: metallb.io/allow-shared-ip"],
    ["metalb.io/address-pool", "Closest match: metallb.io/address-pool"],
    ["kube-vip.io/loadbalancerIPs", 'Annotation "kube-vip.io/loadbalancerIPs" is ignored. Use berth.dev/ips'],
    ["lbipam.cilium.io/sharing-key", "is ignored. Use berth.dev/sharing-key"],
    ["purelb.io/service-group", "is ignored. Use berth.dev/pool"],
  ])("%s", async (name, says) => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    scene.service("web", { annotations: { [name]: "10.0.0.7" } });
    await scene.settle();
    expect(told(scene, "web")).toEqual([expect.stringMatching(/^UnknownAnnotation: /)]);
    expect(told(scene, "web")[0]).toContain(says);
  });

  test("reports an annotation that was set as a label", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    scene.service("web", { labels: { "berth.dev/pool": "first" } });
    await scene.settle();
    expect(told(scene, "web")).toEqual([
      'UnknownAnnotation: Label "berth.dev/pool" is ignored. Set it as an annotation',
    ]);
  });

  test("ignores supported annotations, other tools' bookkeeping, and kube-vip's record of the current address", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    const annotations = {
      "berth.dev/sharing-key": "a",
      "metallb.io/address-pool": "first",
      "metallb.universe.tf/ip-allocated-from-pool": "old",
      "meta.helm.sh/release-name": "web",
      "kube-vip.io/loadbalancerIPs": "10.0.0.1",
      "monitoring.example.com/ips": "all",
    };
    scene.service("web", { annotations });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
    expect(told(scene, "web")).toEqual([]);
  });
});

describe("repeats an ongoing warning before its event expires", () => {
  test("repeats it for a pending Service, even after a restart, until it has an address", async () => {
    const scene = new TestCluster();
    scene.pool("small", ["10.0.0.1/32"]);
    scene.service("first");
    await scene.settle();
    scene.service("second");
    await scene.settle();
    const text = "PoolExhausted: No free IPv4 addresses in any IPPool (small). Add addresses or delete a Service";
    expect(told(scene, "second")).toEqual([text]);
    await scene.settle(31 * MINUTE_MS);
    expect(told(scene, "second")).toEqual([text, text]);
    scene.restart();
    await scene.settle();
    await scene.settle();
    expect(told(scene, "second")).toEqual([text, text, text]);
    scene.delete("first");
    await scene.settle();
    await scene.settle(31 * MINUTE_MS);
    expect(scene.addresses("second")).toEqual(["10.0.0.1"]);
    expect(told(scene, "second")).toHaveLength(3);
    expect(told(scene, "first")).toEqual([]);
  });

  test("explains to both incompatible Services with the same key why they have separate addresses", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    const annotations = { "berth.dev/sharing-key": "home" };
    scene.service("web", { annotations, local: true });
    await scene.settle();
    scene.service("mail", { annotations, local: true, ports: [25] });
    await scene.settle();
    await scene.settle(31 * MINUTE_MS);
    const says = (ip: string, other: string) =>
      expect.stringMatching(`^NotShared: ${ip} is assigned to this Service only: .* default/${other}, which`);
    expect(told(scene, "mail")).toEqual([says("10.0.0.2", "web"), says("10.0.0.2", "web")]);
    expect(new Set(told(scene, "mail")).size).toBe(1);
    scene.annotate("web", { "example.com/touched": "yes" });
    await scene.settle(31 * MINUTE_MS);
    expect(told(scene, "web")).toEqual([says("10.0.0.1", "mail")]);
  });
});

describe("the controller warns when no speaker is running", () => {
  const missing = expect.stringMatching(/^NoSpeaker: 10\.0\.0\.1 .*kubectl -n berth-system describe/);

  function cluster(): TestCluster {
    const scene = new TestCluster({ isBlind: true });
    scene.isSpeakerAlive = false;
    scene.node("n1", "10.0.1.11");
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    scene.service("web");
    return scene;
  }

  async function renewFor(scene: TestCluster, minutes: number): Promise<void> {
    for (let renewal = 0; renewal < minutes * 6; renewal++) {
      scene.renew("n1", {});
      await scene.settle(MINUTE_MS / 6);
    }
  }

  test("warns when no speaker has ever started", async () => {
    const scene = cluster();
    await scene.settle(MINUTE_MS);
    expect(told(scene, "web")).toEqual([missing]);
  });

  test("warns from when the last speaker stops until one is back", async () => {
    const scene = cluster();
    scene.speaker("n1", ["10.0.0.0/24"]);
    await renewFor(scene, 2);
    expect(told(scene, "web")).toEqual([]);
    await scene.settle(MINUTE_MS);
    await scene.settle(31 * MINUTE_MS);
    expect(told(scene, "web")).toEqual([missing, missing]);
    await renewFor(scene, 31);
    expect(told(scene, "web")).toHaveLength(2);
  });
});

describe("spec.externalIPs", () => {
  test("reserves the address and explains to its owner how to request it", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.4-10.0.0.6"]);
    scene.service("dns", { externalIPs: ["10.0.0.5"] });
    scene.service("new");
    scene.service("third");
    await scene.settle();
    expect([scene.addresses("dns"), scene.addresses("new"), scene.addresses("third")].flat().sort()).toEqual([
      "10.0.0.4",
      "10.0.0.6",
    ]);
    expect(told(scene, "dns")).toContain(
      "ExternalIPs: Addresses in spec.externalIPs are neither assigned nor announced. Use the annotation berth.dev/ips: 10.0.0.5 instead",
    );
    scene.annotate("dns", { "berth.dev/ips": "10.0.0.5" });
    await scene.settle();
    expect(scene.addresses("dns")).toEqual(["10.0.0.5"]);
    expect(scene.addresses("third")).toHaveLength(1);
  });
});

test("marks a pool that has only a node's address as Empty and suggests an alternative", async () => {
  const scene = new TestCluster();
  scene.node("n2", "10.0.0.12");
  scene.pool("own", ["10.0.0.12/32"]);
  await scene.settle();
  expect(scene.poolCondition("own")).toMatch(/^False Empty: The pool has no allocatable addresses\. .*NodePort/);
});
