/** Tests a shared address whose VirtualIP is lost while one of its Services has a problem. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const KEY = { "berth.dev/sharing-key": "edge" };
const SHARED = ["10.0.0.1"];

/** Creates Services that share one address, oldest first, each with its port. */
async function sharing(...services: readonly (readonly [string, number])[]): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
  for (const [name, port] of services) {
    cluster.service(name, { annotations: KEY, ports: [port] });
    await cluster.settle();
  }
  return cluster;
}

/** Returns the Services listed in each VirtualIP. Only one VirtualIP is expected. */
function users(cluster: TestCluster): readonly (readonly string[])[] {
  return cluster.vips().map((vip) => vip.services.map((one) => one.name).sort());
}

function removeFromVip(cluster: TestCluster, name: string): void {
  const left = cluster.vips()[0]?.services.filter((one) => one.name !== name);
  cluster.editVip("10.0.0.1", { spec: { services: JSON.parse(JSON.stringify(left)) } });
}

function putFirst(cluster: TestCluster, first: string): void {
  const services = [...(cluster.vips()[0]?.services ?? [])].sort((one) => (one.name === first ? -1 : 1));
  cluster.editVip("10.0.0.1", { spec: { services: JSON.parse(JSON.stringify(services)) } });
}

function moveToPort(cluster: TestCluster, name: string, port: number): void {
  cluster.edit(name, { spec: { ports: [{ name: "p", protocol: "TCP", port }] } });
}

describe("keeps the shared address when two of three Services collide and the third is compatible with both", () => {
  const LOSSES: readonly (readonly [string, (cluster: TestCluster) => void])[] = [
    ["deleted", (cluster) => cluster.deleteVip("10.0.0.1")],
    ["emptied", (cluster) => cluster.editVip("10.0.0.1", { spec: { services: [] } })],
    ["loses the edited Service", (cluster) => removeFromVip(cluster, "edited")],
    ["loses the Service that the edited one collides with", (cluster) => removeFromVip(cluster, "other")],
    ["loses the third Service", (cluster) => removeFromVip(cluster, "third")],
  ];
  const ORDERS = [
    ["third", "other", "edited"],
    ["third", "edited", "other"],
    ["edited", "third", "other"],
    ["other", "edited", "third"],
  ];
  const PORTS: Readonly<Record<string, number>> = { third: 82, other: 80, edited: 81 };

  test.each(ORDERS.flatMap((order) => LOSSES.map(([how, lose]) => ({ order: order.join(), how, lose }))))(
    "order $order, VirtualIP $how",
    async ({ order, lose }) => {
      const cluster = await sharing(...order.split(",").map((name) => [name, PORTS[name] ?? 0] as const));
      moveToPort(cluster, "edited", 80);
      await cluster.settle();
      for (const isNew of [false, true]) {
        lose(cluster);
        if (isNew) cluster.restart();
        await cluster.settle();
        expect(addressesOf(cluster, "edited", "other", "third")).toEqual({
          edited: SHARED,
          other: SHARED,
          third: SHARED,
        });
        expect(users(cluster)).toEqual([["edited", "other", "third"]]);
        for (const name of ["edited", "other"])
          expect(cluster.serviceCondition(name)).toMatch(/^SharingConflict: 10.0.0.1 from IPPool first \(shared\); /);
        expect(cluster.serviceCondition("third")).toBe("Assigned: 10.0.0.1 from IPPool first");
      }
      expect(cluster.warnings.filter(({ reason }) => reason === "AddressLost")).toEqual([]);
    },
  );
});

describe("keeps the shared address when one Service's request is invalid", () => {
  const TYPOS = [
    { typo: "berth.dev/ips", note: "", annotations: { "berth.dev/ips": "10.0.0.x" } },
    { typo: "the key itself", note: " (shared)", annotations: { "metallb.io/allow-shared-ip": "other" } },
  ];
  const cases = TYPOS.flatMap((one) => ["older", "younger"].map((who) => ({ ...one, who })));

  test.each(cases)("with a mistake in $typo of the $who Service", async ({ annotations, note, who }) => {
    const cluster = await sharing(["older", 80], ["younger", 81]);
    cluster.annotate(who, annotations);
    await cluster.settle();
    for (const isNew of [false, true]) {
      // The Service listed first in the VirtualIP is reconciled first after the loss, even before an older one.
      putFirst(cluster, who);
      await cluster.settle();
      cluster.deleteVip("10.0.0.1");
      if (isNew) cluster.restart();
      await cluster.settle();
      expect(addressesOf(cluster, "older", "younger")).toEqual({ older: SHARED, younger: SHARED });
      expect(users(cluster)).toEqual([["older", "younger"]]);
      // A Service with a valid key shares normally.
      expect(cluster.serviceCondition(who).split("; ")[0]).toBe(`RequestNotMet: 10.0.0.1 from IPPool first${note}`);
    }
    cluster.annotate(who, Object.fromEntries(Object.keys(annotations).map((name) => [name, null])));
    await cluster.settle();
    expect(cluster.vips()[0]?.sharingKey).toBe("edge");
    const assigned = "Assigned: 10.0.0.1 from IPPool first";
    expect([cluster.serviceCondition("older"), cluster.serviceCondition("younger")]).toEqual([assigned, assigned]);
    expect(cluster.warnings.filter(({ reason }) => reason === "AddressLost")).toEqual([]);
  });
});
