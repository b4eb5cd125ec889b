/** Tests how Berth treats a Service status that predates it, and writes to the status while the Service is pending. */
import { describe, expect, test } from "@jest/globals";
import type { JsonObject } from "../../../../lib/model/decode.ts";
import { TestCluster } from "../test-cluster.ts";

const OTHERS = { namespaces: ["other"] };

interface Refusal {
  readonly expected: string;
  /** Makes the Service `web` pending. */
  readonly set: (cluster: TestCluster) => void;
}

/** In every case 10.0.0.5 is free, but `web` is not allowed to have it. */
const REFUSALS: readonly Refusal[] = [
  {
    expected: "QuotaExceeded",
    set: (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.9"], { quota: 1 });
      cluster.service("first-come");
      cluster.service("web");
    },
  },
  {
    expected: "PoolNotAllowed",
    set: (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.9"], OTHERS);
      cluster.service("web");
    },
  },
  {
    expected: "PoolNotAllowed",
    set: (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.9"], { serviceSelector: { matchLabels: { expose: "public" } } });
      cluster.service("web");
    },
  },
  {
    expected: "NoPool",
    set: (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.9"], { autoAssign: false });
      cluster.service("web");
    },
  },
  {
    expected: "PoolExhausted",
    set: (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
      cluster.pool("full", ["10.0.1.1/32"]);
      cluster.service("first-come", { annotations: { "berth.dev/pool": "full" } });
      cluster.service("web", { annotations: { "berth.dev/pool": "full" } });
    },
  },
  {
    expected: "PoolDeleting",
    set: (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.9"], { autoAssign: false });
      cluster.editPoolMeta("first", { finalizers: ["example.com/hold"] });
      cluster.deletePool("first");
      cluster.service("web", { annotations: { "berth.dev/pool": "first" } });
    },
  },
  {
    expected: "BadRequest",
    set: (cluster) => {
      cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
      cluster.service("web", { annotations: { "berth.dev/ips": "nonsense" } });
    },
  },
];
const FOREIGN = ["10.0.0.5", "203.0.113.9"];

async function waiting({ set, expected }: Refusal): Promise<TestCluster> {
  const cluster = new TestCluster();
  set(cluster);
  await cluster.settle();
  expect(cluster.serviceCondition("web")).toMatch(new RegExp(`^${expected}: `));
  expect(cluster.addresses("web")).toEqual([]);
  return cluster;
}

function patchStatus(cluster: TestCluster, name: string, status: JsonObject): void {
  const path = `/api/v1/namespaces/default/services/${name}/status`;
  cluster.api.call({ verb: "patch", path, body: JSON.parse(JSON.stringify({ status })), patch: "merge" });
}

describe("reverts an address written into a pending Service's status and does not assign it", () => {
  test.each(REFUSALS.flatMap((one) => FOREIGN.map((foreign) => ({ ...one, foreign }))))(
    "$says, and $foreign is written",
    async ({ foreign, ...refusal }) => {
      const cluster = await waiting(refusal);
      const [expected, table] = [cluster.serviceCondition("web"), cluster.vipTable()];
      cluster.overwriteStatus("web", [foreign]);
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual([]);
      expect(cluster.vipTable()).toEqual(table);
      expect(cluster.serviceCondition("web")).toBe(expected);
    },
  );

  test.each(REFUSALS)("$says, and it is written while no controller runs", async (refusal) => {
    const cluster = await waiting(refusal);
    const table = cluster.vipTable();
    cluster.overwriteStatus("web", FOREIGN);
    cluster.restart();
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([]);
    expect(cluster.vipTable()).toEqual(table);
  });

  test("enforces the quota on an address written for the Service's second family", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"], { quota: 1 });
    cluster.service("web", { families: ["IPv4", "IPv6"] });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toMatch(/^PartlyAssigned: /);
    cluster.overwriteStatus("web", ["10.0.0.1", "fd99::5"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
  });

  test("does not adopt a requested address that the Service may not have", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.pool("others", ["10.0.1.1-10.0.1.9"], OTHERS);
    cluster.service("web");
    await cluster.settle();
    cluster.annotate("web", { "berth.dev/ips": "10.0.1.5" });
    await cluster.settle();
    cluster.overwriteStatus("web", ["10.0.1.5"]);
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("does not adopt both families written for a RequireDualStack Service", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.service("web", { families: ["IPv4", "IPv6"], policy: "RequireDualStack" });
    await cluster.settle();
    cluster.overwriteStatus("web", ["10.0.0.5", "fd99::5"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([]);
    expect(cluster.vipTable()).toEqual([]);
  });

  test("applies the normal allocation rules once an address is free", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("first-come");
    cluster.service("web");
    await cluster.settle();
    cluster.overwriteStatus("web", ["203.0.113.9"]);
    cluster.delete("first-come");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });
});

describe("keeps the status from before Berth", () => {
  /** Creates two Services with addresses from another load balancer that are not in Berth's pools. */
  async function migrated(): Promise<TestCluster> {
    const cluster = new TestCluster();
    cluster.pool("others", ["10.9.0.0/24"], OTHERS);
    cluster.service("web");
    cluster.overwriteStatus("web", ["10.0.0.5"]);
    cluster.service("named");
    patchStatus(cluster, "named", { loadBalancer: { ingress: [{ hostname: "lb.example.com" }] } });
    cluster.restart();
    await cluster.settle();
    return cluster;
  }

  test("records the prior status in the condition across leader changes, and never extends it", async () => {
    const cluster = await migrated();
    const expected = cluster.serviceCondition("web");
    expect(expected).toMatch(/^PoolNotAllowed: .* \(before: 10.0.0.5\)$/);
    expect(cluster.serviceCondition("named")).toMatch(/ \(before: lb.example.com\)$/);
    // The event does not include the note.
    expect(cluster.warnings.map(({ message }) => message)).not.toContainEqual(expect.stringContaining("before"));
    cluster.overwriteStatus("web", ["10.9.0.7", "10.0.0.5", "203.0.113.9"]);
    patchStatus(cluster, "named", { loadBalancer: { ingress: [{ hostname: "lb.example.com" }, { ip: "10.9.0.8" }] } });
    for (const isNew of [false, true]) {
      if (isNew) cluster.restart();
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual(["10.0.0.5"]);
      expect(cluster.found("named").ingress.map(({ hostname }) => hostname)).toEqual(["lb.example.com"]);
      expect(cluster.serviceCondition("web")).toBe(expected);
      expect(cluster.vipTable()).toEqual([]);
    }
  });

  test("adopts the address when a pool comes to contain it, regardless of the pool's rules", async () => {
    const cluster = await migrated();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"], OTHERS);
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.5 of first: default/web"]);
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.5 from IPPool first");
  });

  test("does not restore an entry that was removed", async () => {
    const cluster = await migrated();
    cluster.overwriteStatus("web", []);
    await cluster.settle();
    expect(cluster.serviceCondition("web")).not.toMatch(/before/);
    cluster.overwriteStatus("web", ["10.0.0.5"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([]);
  });

  test("does not revert the other load balancer's writes while there is no IPPool", async () => {
    const cluster = new TestCluster();
    cluster.service("web");
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toMatch(/^NoPool: No IPPool found\. /);
    cluster.overwriteStatus("web", ["10.0.0.5"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.5"]);
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.5"]);
    expect(cluster.vipTable()).toEqual(["10.0.0.5 of first: default/web"]);
  });

  test("removes nothing when there are too many entries to record in the condition", async () => {
    const cluster = new TestCluster();
    cluster.pool("others", ["10.9.0.0/24"], OTHERS);
    const all = Array.from({ length: 400 }, (_, at) => `172.16.${at >> 8}.${at & 255}`);
    cluster.service("web");
    cluster.overwriteStatus("web", all);
    cluster.restart();
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(all);
    expect(cluster.serviceCondition("web")).toMatch(/ \(before: many\)$/);
    cluster.overwriteStatus("web", all.slice(1));
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(all.slice(1));
  });
});
