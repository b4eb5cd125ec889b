/** Tests warnings that must stay visible in `kubectl describe svc` for as long as they apply. */
import { describe, expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

const MINUTE_MS = 60_000;

function warningsOf(cluster: TestCluster, name: string): readonly string[] {
  return cluster.warnings.flatMap((one) => (one.meta.name === name ? [`${one.reason}: ${one.message}`] : []));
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
  ])("%s", async (name, expected) => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.service("web", { annotations: { [name]: "10.0.0.7" } });
    await cluster.settle();
    expect(warningsOf(cluster, "web")).toEqual([expect.stringMatching(/^UnknownAnnotation: /)]);
    expect(warningsOf(cluster, "web")[0]).toContain(expected);
  });

  test("reports an annotation that was set as a label", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.service("web", { labels: { "berth.dev/pool": "first" } });
    await cluster.settle();
    expect(warningsOf(cluster, "web")).toEqual([
      'UnknownAnnotation: Label "berth.dev/pool" is ignored. Set it as an annotation',
    ]);
  });

  test("ignores supported annotations, other tools' bookkeeping, and kube-vip's record of the current address", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    const annotations = {
      "berth.dev/sharing-key": "a",
      "metallb.io/address-pool": "first",
      "metallb.universe.tf/ip-allocated-from-pool": "old",
      "meta.helm.sh/release-name": "web",
      "kube-vip.io/loadbalancerIPs": "10.0.0.1",
      "monitoring.example.com/ips": "all",
    };
    cluster.service("web", { annotations });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(warningsOf(cluster, "web")).toEqual([]);
  });
});

describe("repeats an ongoing warning before its event expires", () => {
  test("repeats it for a pending Service, even after a restart, until it has an address", async () => {
    const cluster = new TestCluster();
    cluster.pool("small", ["10.0.0.1/32"]);
    cluster.service("first");
    await cluster.settle();
    cluster.service("second");
    await cluster.settle();
    const text = "PoolExhausted: No free IPv4 addresses in any IPPool (small). Add addresses or delete a Service";
    expect(warningsOf(cluster, "second")).toEqual([text]);
    await cluster.settle(31 * MINUTE_MS);
    expect(warningsOf(cluster, "second")).toEqual([text, text]);
    cluster.restart();
    await cluster.settle();
    await cluster.settle();
    expect(warningsOf(cluster, "second")).toEqual([text, text, text]);
    cluster.delete("first");
    await cluster.settle();
    await cluster.settle(31 * MINUTE_MS);
    expect(cluster.addresses("second")).toEqual(["10.0.0.1"]);
    expect(warningsOf(cluster, "second")).toHaveLength(3);
    expect(warningsOf(cluster, "first")).toEqual([]);
  });

  test("explains to both incompatible Services with the same key why they have separate addresses", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    const annotations = { "berth.dev/sharing-key": "home" };
    cluster.service("web", { annotations, local: true });
    await cluster.settle();
    cluster.service("mail", { annotations, local: true, ports: [25] });
    await cluster.settle();
    await cluster.settle(31 * MINUTE_MS);
    const expected = (ip: string, other: string) =>
      expect.stringMatching(`^NotShared: ${ip} is assigned to this Service only: .* default/${other}, which`);
    expect(warningsOf(cluster, "mail")).toEqual([expected("10.0.0.2", "web"), expected("10.0.0.2", "web")]);
    expect(new Set(warningsOf(cluster, "mail")).size).toBe(1);
    cluster.annotate("web", { "example.com/touched": "yes" });
    await cluster.settle(31 * MINUTE_MS);
    expect(warningsOf(cluster, "web")).toEqual([expected("10.0.0.1", "mail")]);
  });
});

describe("the controller warns when no speaker is running", () => {
  const missing = expect.stringMatching(/^NoSpeaker: 10\.0\.0\.1 .*kubectl -n berth-system describe/);

  function createCluster(): TestCluster {
    const cluster = new TestCluster({ withoutSpeaker: true });
    cluster.isSpeakerAlive = false;
    cluster.node("n1", "10.0.1.11");
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.service("web");
    return cluster;
  }

  async function renewFor(cluster: TestCluster, minutes: number): Promise<void> {
    for (let renewal = 0; renewal < minutes * 6; renewal++) {
      cluster.renew("n1", {});
      await cluster.settle(MINUTE_MS / 6);
    }
  }

  test("warns when no speaker has ever started", async () => {
    const cluster = createCluster();
    await cluster.settle(MINUTE_MS);
    expect(warningsOf(cluster, "web")).toEqual([missing]);
  });

  test("warns from when the last speaker stops until one is back", async () => {
    const cluster = createCluster();
    cluster.speaker("n1", ["10.0.0.0/24"]);
    await renewFor(cluster, 2);
    expect(warningsOf(cluster, "web")).toEqual([]);
    await cluster.settle(MINUTE_MS);
    await cluster.settle(31 * MINUTE_MS);
    expect(warningsOf(cluster, "web")).toEqual([missing, missing]);
    await renewFor(cluster, 31);
    expect(warningsOf(cluster, "web")).toHaveLength(2);
  });
});

describe("spec.externalIPs", () => {
  test("reserves the address and explains to its owner how to request it", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.4-10.0.0.6"]);
    cluster.service("dns", { externalIPs: ["10.0.0.5"] });
    cluster.service("new");
    cluster.service("third");
    await cluster.settle();
    expect([cluster.addresses("dns"), cluster.addresses("new"), cluster.addresses("third")].flat().sort()).toEqual([
      "10.0.0.4",
      "10.0.0.6",
    ]);
    expect(warningsOf(cluster, "dns")).toContain(
      "ExternalIPs: Addresses in spec.externalIPs are neither assigned nor announced. Use the annotation berth.dev/ips: 10.0.0.5 instead",
    );
    cluster.annotate("dns", { "berth.dev/ips": "10.0.0.5" });
    await cluster.settle();
    expect(cluster.addresses("dns")).toEqual(["10.0.0.5"]);
    expect(cluster.addresses("third")).toHaveLength(1);
  });
});

test("marks a pool that has only a node's address as Empty and suggests an alternative", async () => {
  const cluster = new TestCluster();
  cluster.node("n2", "10.0.0.12");
  cluster.pool("own", ["10.0.0.12/32"]);
  await cluster.settle();
  expect(cluster.poolCondition("own")).toMatch(/^False Empty: The pool has no allocatable addresses\. .*NodePort/);
});
