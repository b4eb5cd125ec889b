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

interface Fight {
  readonly state: string;
  /** Brings the Service `web` into this state. */
  readonly set: (scene: TestCluster) => Promise<void>;
  readonly has: readonly string[];
  /** The address that the other controller writes. By default it is outside Berth's pools. */
  readonly foreign?: string;
}

/** Sets up the scenario so that another Service is created before "web". */
async function comeSecond(scene: TestCluster): Promise<void> {
  scene.service("first-come");
  await scene.settle();
  scene.service("web");
  await scene.settle();
}

const FIGHTS: readonly Fight[] = [
  {
    state: "Assigned",
    set: async (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.3"]);
      scene.service("web");
      await scene.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "PartlyAssigned",
    set: async (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.3"]);
      scene.service("web", { families: ["IPv4", "IPv6"] });
      await scene.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "RequestNotMet",
    set: async (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.3"]);
      scene.service("web");
      await scene.settle();
      scene.annotate("web", { "berth.dev/pool": "nowhere" });
      await scene.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "SharingConflict",
    set: async (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.3"]);
      scene.service("web", { annotations: KEY });
      scene.service("other", { annotations: KEY, ports: [81] });
      await scene.settle();
      scene.edit("other", { spec: { ports: [{ name: "p", protocol: "TCP", port: 80 }] } });
      await scene.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "AddressConflict",
    set: async (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.3"]);
      scene.service("web");
      await scene.settle();
      scene.vipStatus("10.0.0.1", {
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
      await scene.settle();
    },
    has: ["10.0.0.1"],
  },
  {
    state: "PoolExhausted",
    set: async (scene) => {
      scene.pool("first", ["10.0.0.1/32"]);
      await comeSecond(scene);
    },
    has: [],
    foreign: "10.0.0.1",
  },
  {
    state: "QuotaExceeded",
    set: async (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.3"], { quota: 1 });
      await comeSecond(scene);
    },
    has: [],
    foreign: "10.0.0.3",
  },
  {
    state: "PoolNotAllowed",
    set: async (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.3"], { namespaces: ["other"] });
      scene.service("web");
      await scene.settle();
    },
    has: [],
  },
];

test.each(FIGHTS)("repairs a repeatedly overwritten status at most once a second in state $state", async (fight) => {
  const scene = new TestCluster();
  await fight.set(scene);
  expect(scene.serviceCondition("web")).toMatch(new RegExp(`^${fight.state}: `));
  const from = scene.api.events.length;
  let lost = 0;
  for (let round = 0; round < ROUNDS; round++) {
    if (scene.addresses("web").join() !== (fight.foreign ?? "203.0.113.9")) {
      scene.overwriteStatus("web", [fight.foreign ?? "203.0.113.9"]);
      lost++;
    }
    await scene.settle(ROUND_MS);
  }
  // Count only Service writes, since the pool's counters may be written too.
  const written = scene.writes("services", from) - lost;
  expect(written).toBeGreaterThanOrEqual(1);
  expect(written).toBeLessThanOrEqual(2);
  expect(lost).toBeLessThanOrEqual(3);
  await scene.settle();
  expect(scene.addresses("web")).toEqual(fight.has);
  expect(scene.serviceCondition("web")).toMatch(new RegExp(`^${fight.state}: `));
});

describe("names the other writer in a warning on the Service", () => {
  const overwritten = async (scene: TestCluster, manager: string, addresses: readonly string[]): Promise<void> => {
    const fieldsV1 = { "f:status": { "f:loadBalancer": { "f:ingress": {} } } };
    const managedFields = addresses.length === 0 ? [] : [{ manager, subresource: "status", fieldsV1 }];
    scene.edit("web", { metadata: { managedFields } });
    scene.overwriteStatus("web", addresses);
    await scene.settle(2_000);
  };
  const told = (scene: TestCluster): readonly string[] =>
    scene.warnings.filter(({ reason }) => reason === "StatusOverwritten").map(({ message }) => message);

  test.each([
    ["k3s", /ServiceLB.*--disable=servicelb/],
    ["rke2-cloud-controller-manager", /ServiceLB.*without --enable-servicelb/],
    ["controller", /MetalLB.*delete deployment/],
    ["kube-controllers", /Calico.*allowedUses/],
    ["kube-vip-cloud-provider", /kube-vip.*svc_enable/],
    ["cilium-operator-generic", /Cilium.*ciliumloadbalancerippools/],
    ["acme-cloud-controller-manager", /cloud controller manager.*berth\.dev\/l2/],
  ])("names %s immediately, with a remedy", async (manager, message) => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.3"]);
    scene.service("web");
    await scene.settle();
    await overwritten(scene, manager, ["192.168.1.10"]);
    expect(told(scene)).toEqual([expect.stringMatching(message)]);
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("names a program that clears the list by the condition that it also wrote", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.3"]);
    scene.service("web");
    await scene.settle();
    const fieldsV1 = { "f:status": { "f:conditions": {} } };
    const managedFields = [
      ...["cilium-operator-lb-ipam", "berth-controller"].map((manager) => ({
        manager,
        subresource: "status",
        fieldsV1,
      })),
      { manager: "kubectl-edit", fieldsV1: { "f:spec": {} } },
    ];
    scene.edit("web", { metadata: { managedFields } });
    scene.overwriteStatus("web", []);
    await scene.settle(2_000);
    expect(told(scene)).toEqual([
      expect.stringMatching(/Cilium \(field manager "cilium-operator-lb-ipam"\).*its pools/),
    ]);
  });

  test.each([
    ["an unknown program", ["192.168.1.10"], /"somebody".*stop that program/],
    ["a writer that clears the list and so cannot be identified", [], /clearing the addresses.*--disable=servicelb/],
  ] as const)("reports %s only the second time, since once may be an accident", async (_, addresses, message) => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.3"]);
    scene.service("web");
    await scene.settle();
    await overwritten(scene, "somebody", addresses);
    expect(told(scene)).toEqual([]);
    await overwritten(scene, "somebody", addresses);
    expect(told(scene)).toEqual([expect.stringMatching(message)]);
  });
});
