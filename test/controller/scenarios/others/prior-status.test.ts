/** Tests how Berth treats a Service status that predates it, and writes to the status while the Service is pending. */
import { describe, expect, test } from "@jest/globals";
import type { JsonObject } from "../../../../lib/model/decode.ts";
import { TestCluster } from "../test-cluster.ts";

const OTHERS = { namespaces: ["other"] };

interface Refusal {
  readonly says: string;
  /** Makes the Service `web` pending. */
  readonly set: (scene: TestCluster) => void;
}

/** In every case 10.0.0.5 is free, but `web` is not allowed to have it. */
const REFUSALS: readonly Refusal[] = [
  {
    says: "QuotaExceeded",
    set: (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.9"], { quota: 1 });
      scene.service("first-come");
      scene.service("web");
    },
  },
  {
    says: "PoolNotAllowed",
    set: (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.9"], OTHERS);
      scene.service("web");
    },
  },
  {
    says: "PoolNotAllowed",
    set: (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.9"], { serviceSelector: { matchLabels: { expose: "public" } } });
      scene.service("web");
    },
  },
  {
    says: "NoPool",
    set: (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.9"], { autoAssign: false });
      scene.service("web");
    },
  },
  {
    says: "PoolExhausted",
    set: (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.9"]);
      scene.pool("full", ["10.0.1.1/32"]);
      scene.service("first-come", { annotations: { "berth.dev/pool": "full" } });
      scene.service("web", { annotations: { "berth.dev/pool": "full" } });
    },
  },
  {
    says: "PoolDeleting",
    set: (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.9"], { autoAssign: false });
      scene.editPoolMeta("first", { finalizers: ["example.com/hold"] });
      scene.deletePool("first");
      scene.service("web", { annotations: { "berth.dev/pool": "first" } });
    },
  },
  {
    says: "BadRequest",
    set: (scene) => {
      scene.pool("first", ["10.0.0.1-10.0.0.9"]);
      scene.service("web", { annotations: { "berth.dev/ips": "nonsense" } });
    },
  },
];
const FOREIGN = ["10.0.0.5", "203.0.113.9"];

async function waiting({ set, says }: Refusal): Promise<TestCluster> {
  const scene = new TestCluster();
  set(scene);
  await scene.settle();
  expect(scene.serviceCondition("web")).toMatch(new RegExp(`^${says}: `));
  expect(scene.addresses("web")).toEqual([]);
  return scene;
}

function patchStatus(scene: TestCluster, name: string, status: JsonObject): void {
  const path = `/api/v1/namespaces/default/services/${name}/status`;
  scene.api.call({ verb: "patch", path, body: JSON.parse(JSON.stringify({ status })), patch: "merge" });
}

describe("reverts an address written into a pending Service's status and does not assign it", () => {
  test.each(REFUSALS.flatMap((one) => FOREIGN.map((foreign) => ({ ...one, foreign }))))(
    "$says, and $foreign is written",
    async ({ foreign, ...refusal }) => {
      const scene = await waiting(refusal);
      const [says, table] = [scene.serviceCondition("web"), scene.vipTable()];
      scene.overwriteStatus("web", [foreign]);
      await scene.settle();
      expect(scene.addresses("web")).toEqual([]);
      expect(scene.vipTable()).toEqual(table);
      expect(scene.serviceCondition("web")).toBe(says);
    },
  );

  test.each(REFUSALS)("$says, and it is written while no controller runs", async (refusal) => {
    const scene = await waiting(refusal);
    const table = scene.vipTable();
    scene.overwriteStatus("web", FOREIGN);
    scene.restart();
    await scene.settle();
    expect(scene.addresses("web")).toEqual([]);
    expect(scene.vipTable()).toEqual(table);
  });

  test("enforces the quota on an address written for the Service's second family", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"], { quota: 1 });
    scene.service("web", { families: ["IPv4", "IPv6"] });
    await scene.settle();
    expect(scene.serviceCondition("web")).toMatch(/^PartlyAssigned: /);
    scene.overwriteStatus("web", ["10.0.0.1", "fd99::5"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
  });

  test("does not adopt a requested address that the Service may not have", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    scene.pool("others", ["10.0.1.1-10.0.1.9"], OTHERS);
    scene.service("web");
    await scene.settle();
    scene.annotate("web", { "berth.dev/ips": "10.0.1.5" });
    await scene.settle();
    scene.overwriteStatus("web", ["10.0.1.5"]);
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("does not adopt both families written for a RequireDualStack Service", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    scene.service("web", { families: ["IPv4", "IPv6"], policy: "RequireDualStack" });
    await scene.settle();
    scene.overwriteStatus("web", ["10.0.0.5", "fd99::5"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual([]);
    expect(scene.vipTable()).toEqual([]);
  });

  test("applies the normal allocation rules once an address is free", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1/32"]);
    scene.service("first-come");
    scene.service("web");
    await scene.settle();
    scene.overwriteStatus("web", ["203.0.113.9"]);
    scene.delete("first-come");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });
});

describe("keeps the status from before Berth", () => {
  /** Creates two Services with addresses from another load balancer that are not in Berth's pools. */
  async function migrated(): Promise<TestCluster> {
    const scene = new TestCluster();
    scene.pool("others", ["10.9.0.0/24"], OTHERS);
    scene.service("web");
    scene.overwriteStatus("web", ["10.0.0.5"]);
    scene.service("named");
    patchStatus(scene, "named", { loadBalancer: { ingress: [{ hostname: "lb.example.com" }] } });
    scene.restart();
    await scene.settle();
    return scene;
  }

  test("records the prior status in the condition across leader changes, and never extends it", async () => {
    const scene = await migrated();
    const says = scene.serviceCondition("web");
    expect(says).toMatch(/^PoolNotAllowed: .* \(before: 10.0.0.5\)$/);
    expect(scene.serviceCondition("named")).toMatch(/ \(before: lb.example.com\)$/);
    // The event does not include the note.
    expect(scene.warnings.map(({ message }) => message)).not.toContainEqual(expect.stringContaining("before"));
    scene.overwriteStatus("web", ["10.9.0.7", "10.0.0.5", "203.0.113.9"]);
    patchStatus(scene, "named", { loadBalancer: { ingress: [{ hostname: "lb.example.com" }, { ip: "10.9.0.8" }] } });
    for (const isNew of [false, true]) {
      if (isNew) scene.restart();
      await scene.settle();
      expect(scene.addresses("web")).toEqual(["10.0.0.5"]);
      expect(scene.found("named").ingress.map(({ hostname }) => hostname)).toEqual(["lb.example.com"]);
      expect(scene.serviceCondition("web")).toBe(says);
      expect(scene.vipTable()).toEqual([]);
    }
  });

  test("adopts the address when a pool comes to contain it, regardless of the pool's rules", async () => {
    const scene = await migrated();
    scene.pool("first", ["10.0.0.1-10.0.0.9"], OTHERS);
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.5 of first: default/web"]);
    expect(scene.serviceCondition("web")).toBe("Assigned: 10.0.0.5 from IPPool first");
  });

  test("does not restore an entry that was removed", async () => {
    const scene = await migrated();
    scene.overwriteStatus("web", []);
    await scene.settle();
    expect(scene.serviceCondition("web")).not.toMatch(/before/);
    scene.overwriteStatus("web", ["10.0.0.5"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual([]);
  });

  test("does not revert the other load balancer's writes while there is no IPPool", async () => {
    const scene = new TestCluster();
    scene.service("web");
    await scene.settle();
    expect(scene.serviceCondition("web")).toMatch(/^NoPool: No IPPool found\. /);
    scene.overwriteStatus("web", ["10.0.0.5"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.5"]);
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.5"]);
    expect(scene.vipTable()).toEqual(["10.0.0.5 of first: default/web"]);
  });

  test("removes nothing when there are too many entries to record in the condition", async () => {
    const scene = new TestCluster();
    scene.pool("others", ["10.9.0.0/24"], OTHERS);
    const all = Array.from({ length: 400 }, (_, at) => `172.16.${at >> 8}.${at & 255}`);
    scene.service("web");
    scene.overwriteStatus("web", all);
    scene.restart();
    await scene.settle();
    expect(scene.addresses("web")).toEqual(all);
    expect(scene.serviceCondition("web")).toMatch(/ \(before: many\)$/);
    scene.overwriteStatus("web", all.slice(1));
    await scene.settle();
    expect(scene.addresses("web")).toEqual(all.slice(1));
  });
});
