/** Tests the controller when etcd is restored from a backup. */
import { describe, expect, test } from "@jest/globals";
import { fields, items, type Json } from "../../../../lib/model/decode.ts";
import type { Snapshot } from "../../../lib/kube/memory-api.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

/** Shorter than the assume cache's TTL, so a repair that relies on expiry fails the test. */
const SOON_MS = 5_000;

/** True if the VirtualIP lists the Service. */
function isOf(vip: Json | undefined, name: string): boolean {
  return items(fields(fields(vip)["spec"])["services"]).some((one) => fields(one)["name"] === name);
}

/** Assigns two addresses, then restores etcd before any watch has delivered the writes. */
async function lost(versions: "go on" | "go back"): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
  await cluster.settle();
  cluster.service("a");
  cluster.service("b");
  cluster.deliverWatchEvents();
  const backup = cluster.api.snapshot();
  await cluster.process.runWithoutWatchEvents();
  expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.2"] });
  cluster.restoreEtcd(backup, versions);
  return cluster;
}

describe.each(["go on", "go back"] as const)("after etcd is restored and resource versions %s", (versions) => {
  test("immediately repeats writes that were lost before a watch delivered them", async () => {
    const cluster = await lost(versions);
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: [], b: [] });
    await cluster.settle(SOON_MS);
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.2"] });
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a", "10.0.0.2 of first: default/b"]);
  });

  test("frees an address whose allocation was lost for a new Service", async () => {
    const cluster = await lost(versions);
    for (const name of ["a", "b"]) cluster.delete(name);
    cluster.service("c", { annotations: { "berth.dev/ips": "10.0.0.2" } });
    await cluster.settle(SOON_MS);
    expect(cluster.vipTable()).toEqual(["10.0.0.2 of first: default/c"]);
  });
});

test.each(["go on", "go back"] as const)(
  "completes a renumbering whose status write is lost mid-reconcile when resource versions %s",
  async (versions) => {
    const cluster = new TestCluster();
    const key = { "berth.dev/sharing-key": "edge" };
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    for (const [name, port] of [
      ["a", 80],
      ["b", 81],
    ] as const) {
      cluster.service(name, { annotations: key, ports: [port] });
      await cluster.settle();
    }
    // Renumbering takes three writes: the new VirtualIP, the status, and removing the Service from the old VirtualIP.
    // The last arrives after the restore.
    const from = cluster.written;
    let backup: Snapshot | undefined;
    cluster.atWrite = async (write) => {
      if (write === from + 2) backup = cluster.api.snapshot();
      if (write !== from + 3 || backup === undefined) return "go on";
      expect(addressesOf(cluster, "a")).toEqual({ a: ["10.0.0.2"] });
      cluster.restoreEtcd(backup, versions);
      expect(addressesOf(cluster, "a")).toEqual({ a: ["10.0.0.1"] });
      return "go on";
    };
    cluster.annotate("a", { "berth.dev/renumber": "today" });
    await cluster.settle();
    expect(cluster.written).toBeGreaterThan(from + 3);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/b", "10.0.0.2 of first: default/a"]);
    expect(cluster.serviceCondition("a")).toBe("Assigned: 10.0.0.2 from IPPool first (renumber today)");
  },
);

describe.each(["go on", "go back"] as const)(
  "when etcd is restored during a reconcile and resource versions %s",
  (versions) => {
    test("does not publish an address until its lost VirtualIP is recreated", async () => {
      const cluster = new TestCluster();
      cluster.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"]);
      await cluster.settle();
      cluster.service("a", { families: ["IPv4", "IPv6"], policy: "PreferDualStack" });
      cluster.deliverWatchEvents();
      const backup = cluster.api.snapshot();
      const from = cluster.written;
      const published: string[] = [];
      cluster.atWrite = async (write) => {
        // The first VirtualIP is lost before the second is created. The Service is unchanged.
        if (write === from + 2) cluster.restoreEtcd(backup, versions);
        if (cluster.process.next?.path.endsWith("/services/a/status") === true)
          published.push(
            cluster
              .vips()
              .map((vip) => vip.address)
              .join(),
          );
        return "go on";
      };
      await cluster.settle();
      expect(published[0]).toBe("10.0.0.1,fd99::1");
      expect(addressesOf(cluster, "a")).toEqual({ a: ["10.0.0.1", "fd99::1"] });
    });

    test("allocates nothing to a Service that the restore removed, even if a response about it arrives later", async () => {
      const cluster = new TestCluster();
      cluster.pool("first", ["10.0.0.1/32"]);
      cluster.service("b");
      await cluster.settle();
      const backup = cluster.api.snapshot();
      cluster.service("a");
      let isBack = false;
      cluster.atWrite = async () => {
        if (isBack || cluster.process.next?.path.endsWith("/services/a/status") !== true) return "go on";
        isBack = true;
        // The pending condition is written, and the response is in flight when etcd is restored.
        cluster.process.proceed(0);
        cluster.restoreEtcd(backup, versions);
        cluster.delete("b");
        return "done";
      };
      await cluster.settle(SOON_MS);
      // Not even briefly, or a new Service would be refused the address.
      const given = cluster.api.events.filter(({ resource, object }) => resource === "virtualips" && isOf(object, "a"));
      expect(given).toEqual([]);
      expect(cluster.vipTable()).toEqual([]);
    });
  },
);
