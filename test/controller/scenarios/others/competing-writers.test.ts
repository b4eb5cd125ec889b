/**
 * Another controller keeps overwriting Berth's addresses in the status. This must not cause a write storm. See
 * docs/troubleshooting.md.
 */
import { describe, expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

const KEY = { "berth.dev/sharing-key": "edge" };
/** After Berth has settled, the other controller overwrites every change for a second and a half. */
const ROUNDS = 30;
const ROUND_MS = 50;

interface OverwriteCase {
  readonly state: string;
  /** Brings the Service `web` into this state. */
  readonly set: (cluster: TestCluster) => Promise<void>;
  readonly has: readonly string[];
  /** The address that the other controller writes. By default it is outside Berth's pools. */
  readonly foreign?: string;
}

/** Sets up the scenario so that another Service is created before "web". */
async function comeSecond(cluster: TestCluster): Promise<void> {
  cluster.service("first-come");
  await cluster.settle();
  cluster.service("web");
  await cluster.settle();
}

const OVERWRITE_CASES: readonly OverwriteCase[] = [
  {
    state: "Assigned",
    set: async (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
      cluster.service("web");
      await cluster.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "PartlyAssigned",
    set: async (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
      cluster.service("web", { families: ["IPv4", "IPv6"] });
      await cluster.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "RequestNotMet",
    set: async (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
      cluster.service("web");
      await cluster.settle();
      cluster.annotate("web", { "berth.dev/pool": "nowhere" });
      await cluster.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "SharingConflict",
    set: async (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
      cluster.service("web", { annotations: KEY });
      cluster.service("other", { annotations: KEY, ports: [81] });
      await cluster.settle();
      cluster.edit("other", { spec: { ports: [{ name: "p", protocol: "TCP", port: 80 }] } });
      await cluster.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "AddressConflict",
    set: async (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
      cluster.service("web");
      await cluster.settle();
      cluster.vipStatus("10.0.0.1", {
        holder: { node: "n1", epoch: 1 },
        conditions: [
          {
            type: "Conflict",
            status: "True",
            reason: "ForeignHost",
            message: "02:00:00:00:00:99 uses it",
            lastTransitionTime: "2026-01-01T00:00:00Z",
          },
        ],
      });
      await cluster.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "PoolExhausted",
    set: async (cluster) => {
      cluster.pool("first", ["10.0.0.1/32"]);
      await comeSecond(cluster);
    },
    has: [],
    foreign: "10.0.0.1",
  },
  {
    state: "QuotaExceeded",
    set: async (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.3"], { quota: 1 });
      await comeSecond(cluster);
    },
    has: [],
    foreign: "10.0.0.3",
  },
  {
    state: "PoolNotAllowed",
    set: async (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.3"], { namespaces: ["other"] });
      cluster.service("web");
      await cluster.settle();
    },
    has: [],
  },
];

test.each(OVERWRITE_CASES)(
  "repairs a repeatedly overwritten status at most once a second in state $state",
  async (overwriteCase) => {
    const cluster = new TestCluster();
    await overwriteCase.set(cluster);
    expect(cluster.serviceCondition("web")).toMatch(new RegExp(`^${overwriteCase.state}: `));
    const from = cluster.api.events.length;
    let lost = 0;
    for (let round = 0; round < ROUNDS; round++) {
      if (cluster.addresses("web").join() !== (overwriteCase.foreign ?? "203.0.113.9")) {
        cluster.overwriteStatus("web", [overwriteCase.foreign ?? "203.0.113.9"]);
        lost++;
      }
      await cluster.settle(ROUND_MS);
    }
    // Count only Service writes, since the pool's counters may be written too.
    const written = cluster.writes("services", from) - lost;
    expect(written).toBeGreaterThanOrEqual(1);
    expect(written).toBeLessThanOrEqual(2);
    expect(lost).toBeLessThanOrEqual(3);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(overwriteCase.has);
    expect(cluster.serviceCondition("web")).toMatch(new RegExp(`^${overwriteCase.state}: `));
  },
);

describe("names the other writer in a warning on the Service", () => {
  const overwritten = async (cluster: TestCluster, manager: string, addresses: readonly string[]): Promise<void> => {
    const fieldsV1 = { "f:status": { "f:loadBalancer": { "f:ingress": {} } } };
    const managedFields = addresses.length === 0 ? [] : [{ manager, subresource: "status", fieldsV1 }];
    cluster.edit("web", { metadata: { managedFields } });
    cluster.overwriteStatus("web", addresses);
    await cluster.settle(2_000);
  };
  const warningsOf = (cluster: TestCluster): readonly string[] =>
    cluster.warnings.filter(({ reason }) => reason === "StatusOverwritten").map(({ message }) => message);

  test.each([
    ["k3s", /ServiceLB.*--disable=servicelb/],
    ["rke2-cloud-controller-manager", /ServiceLB.*without --enable-servicelb/],
    ["controller", /MetalLB.*delete deployment/],
    ["kube-controllers", /Calico.*allowedUses/],
    ["kube-vip-cloud-provider", /kube-vip.*svc_enable/],
    ["cilium-operator-generic", /Cilium.*ciliumloadbalancerippools/],
    ["acme-cloud-controller-manager", /cloud controller manager.*berth\.dev\/l2/],
  ])("names %s immediately, with a remedy", async (manager, message) => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
    cluster.service("web");
    await cluster.settle();
    await overwritten(cluster, manager, ["192.168.1.10"]);
    expect(warningsOf(cluster)).toEqual([expect.stringMatching(message)]);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("says that Berth clears the status of a Service that no pool selects, and how to run both", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.3"], { namespaces: ["other"] });
    cluster.service("web");
    await cluster.settle();
    await overwritten(cluster, "kube-vip", ["192.168.1.10"]);
    expect(cluster.addresses("web")).toEqual([]);
    expect(warningsOf(cluster)).toEqual([
      expect.stringMatching(/kube-vip.*Berth clears.*loadBalancerClass=berth\.dev\/l2.*--class-less=false/),
    ]);
    expect(warningsOf(cluster).join()).not.toContain("restores");
  });

  test("names a program that clears the list by the condition that it also wrote", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
    cluster.service("web");
    await cluster.settle();
    const fieldsV1 = { "f:status": { "f:conditions": {} } };
    const managedFields = [
      ...["cilium-operator-lb-ipam", "berth-controller"].map((manager) => ({
        manager,
        subresource: "status",
        fieldsV1,
      })),
      { manager: "kubectl-edit", fieldsV1: { "f:spec": {} } },
    ];
    cluster.edit("web", { metadata: { managedFields } });
    cluster.overwriteStatus("web", []);
    await cluster.settle(2_000);
    expect(warningsOf(cluster)).toEqual([
      expect.stringMatching(/Cilium \(field manager "cilium-operator-lb-ipam"\).*its pools/),
    ]);
  });

  test.each([
    ["an unknown program", ["192.168.1.10"], /"somebody".*stop that program/],
    ["a writer that clears the list and so cannot be identified", [], /clearing the addresses.*--disable=servicelb/],
  ] as const)("reports %s only the second time, since once may be an accident", async (_, addresses, message) => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
    cluster.service("web");
    await cluster.settle();
    await overwritten(cluster, "somebody", addresses);
    expect(warningsOf(cluster)).toEqual([]);
    await overwritten(cluster, "somebody", addresses);
    expect(warningsOf(cluster)).toEqual([expect.stringMatching(message)]);
  });
});
