/** Tests a shared address whose VirtualIP is lost while one of its Services has a problem. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const KEY = { "berth.dev/sharing-key": "edge" };
const SHARED = ["10.0.0.1"];

/** Creates Services that share one address, oldest first, each with its port. */
async function sharing(...services: readonly (readonly [string, number])[]): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.9"]);
  for (const [name, port] of services) {
    scene.service(name, { annotations: KEY, ports: [port] });
    await scene.settle();
  }
  return scene;
}

/** Returns the Services listed in each VirtualIP. Only one VirtualIP is expected. */
function users(scene: TestCluster): readonly (readonly string[])[] {
  return scene.vips().map((vip) => vip.services.map((one) => one.name).sort());
}

function takeOut(scene: TestCluster, name: string): void {
  const left = scene.vips()[0]?.services.filter((one) => one.name !== name);
  scene.editVip("10.0.0.1", { spec: { services: JSON.parse(JSON.stringify(left)) } });
}

function putFirst(scene: TestCluster, first: string): void {
  const services = [...(scene.vips()[0]?.services ?? [])].sort((one) => (one.name === first ? -1 : 1));
  scene.editVip("10.0.0.1", { spec: { services: JSON.parse(JSON.stringify(services)) } });
}

function moveToPort(scene: TestCluster, name: string, port: number): void {
  scene.edit(name, { spec: { ports: [{ name: "p", protocol: "TCP", port }] } });
}

describe("keeps the shared address when two of three Services collide and the third is compatible with both", () => {
  const LOSSES: readonly (readonly [string, (scene: TestCluster) => void])[] = [
    ["deleted", (scene) => scene.deleteVip("10.0.0.1")],
    ["emptied", (scene) => scene.editVip("10.0.0.1", { spec: { services: [] } })],
    ["loses the edited Service", (scene) => takeOut(scene, "edited")],
    ["loses the Service that the edited one collides with", (scene) => takeOut(scene, "other")],
    ["loses the third Service", (scene) => takeOut(scene, "third")],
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
      const scene = await sharing(...order.split(",").map((name) => [name, PORTS[name] ?? 0] as const));
      moveToPort(scene, "edited", 80);
      await scene.settle();
      for (const isNew of [false, true]) {
        lose(scene);
        if (isNew) scene.restart();
        await scene.settle();
        expect(addressesOf(scene, "edited", "other", "third")).toEqual({
          edited: SHARED,
          other: SHARED,
          third: SHARED,
        });
        expect(users(scene)).toEqual([["edited", "other", "third"]]);
        for (const name of ["edited", "other"])
          expect(scene.serviceCondition(name)).toMatch(/^SharingConflict: 10.0.0.1 from IPPool first \(shared\); /);
        expect(scene.serviceCondition("third")).toBe("Assigned: 10.0.0.1 from IPPool first");
      }
      expect(scene.warnings.filter(({ reason }) => reason === "AddressLost")).toEqual([]);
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
    const scene = await sharing(["older", 80], ["younger", 81]);
    scene.annotate(who, annotations);
    await scene.settle();
    for (const isNew of [false, true]) {
      // The Service listed first in the VirtualIP is reconciled first after the loss, even before an older one.
      putFirst(scene, who);
      await scene.settle();
      scene.deleteVip("10.0.0.1");
      if (isNew) scene.restart();
      await scene.settle();
      expect(addressesOf(scene, "older", "younger")).toEqual({ older: SHARED, younger: SHARED });
      expect(users(scene)).toEqual([["older", "younger"]]);
      // A Service with a valid key shares normally.
      expect(scene.serviceCondition(who).split("; ")[0]).toBe(`RequestNotMet: 10.0.0.1 from IPPool first${note}`);
    }
    scene.annotate(who, Object.fromEntries(Object.keys(annotations).map((name) => [name, null])));
    await scene.settle();
    expect(scene.vips()[0]?.sharingKey).toBe("edge");
    const assigned = "Assigned: 10.0.0.1 from IPPool first";
    expect([scene.serviceCondition("older"), scene.serviceCondition("younger")]).toEqual([assigned, assigned]);
    expect(scene.warnings.filter(({ reason }) => reason === "AddressLost")).toEqual([]);
  });
});
