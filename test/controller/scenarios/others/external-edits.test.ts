/** Tests that edits and deletions of Berth's objects by other clients do no harm. */
import { describe, expect, test } from "@jest/globals";
import { fields, type Json, type JsonObject } from "../../../../lib/model/decode.ts";
import { reportForeignHost } from "../foreign-host.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const KEY = { "berth.dev/sharing-key": "edge" };
const RENUMBER = "berth.dev/renumber";
const PORT_80 = { spec: { ports: [{ name: "p", protocol: "TCP", port: 80 }] } };

async function served(annotations: Readonly<Record<string, string>> = {}, spec: JsonObject = {}): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.9"], spec);
  scene.service("web", { annotations });
  await scene.settle();
  return scene;
}

/** Writes a renumber value into the Service's entry in its VirtualIP, as another client. */
function mark(scene: TestCluster, renumber: string): void {
  const services = scene.vips()[0]?.services.map((one) => ({ ...one, renumber })) ?? [];
  scene.editVip("10.0.0.1", { spec: { services: JSON.parse(JSON.stringify(services)) } });
}

function patchStatus(scene: TestCluster, name: string, status: JsonObject): void {
  const path = `/api/v1/namespaces/default/services/${name}/status`;
  scene.api.call({ verb: "patch", path, body: JSON.parse(JSON.stringify({ status })), patch: "merge" });
}

function ingress(scene: TestCluster): Json | undefined {
  const status = fields(fields(scene.api.get("services", "default/web"))["status"]);
  return fields(status["loadBalancer"])["ingress"];
}

/** Sets Berth's condition as an earlier version of the controller wrote it. */
function withMessage(scene: TestCluster, name: string, message: string): void {
  const conditions = scene.found(name).conditions.map((one) => ({ ...one, message }));
  patchStatus(scene, name, { conditions: JSON.parse(JSON.stringify(conditions)) });
}

describe("display fields, and status that a cloud controller would write", () => {
  test.each(["nobody/else", ""])("repairs the SERVICES column of a VirtualIP set to %j", async (usedBy) => {
    const scene = await served();
    scene.editVip("10.0.0.1", { spec: { usedBy } });
    await scene.settle();
    expect(scene.vips()[0]?.usedBy).toBe("default/web");
  });

  test("handles ports written into a Service's status", async () => {
    const scene = await served();
    const ports = [{ port: 80, protocol: "TCP", error: "NoSuchThing" }];
    patchStatus(scene, "web", { loadBalancer: { ingress: [{ ip: "10.0.0.1", ipMode: "VIP", ports }] } });
    await scene.settle();
    expect(ingress(scene)).toEqual([{ ip: "10.0.0.1", ipMode: "VIP" }]);
  });

  test("preserves another controller's status entries when Berth releases its address", async () => {
    const scene = await served();
    const others = { ip: "192.0.2.9", ports: [{ port: 80, protocol: "TCP" }] };
    scene.edit("web", { spec: { loadBalancerClass: "example.com/lb" } });
    patchStatus(scene, "web", { loadBalancer: { ingress: [{ ip: "10.0.0.1" }, others] } });
    await scene.settle();
    expect(ingress(scene)).toEqual([others]);
  });
});

describe("recorded values of berth.dev/renumber", () => {
  test.each([
    { name: "a Service that was never renumbered", annotations: {}, stays: "" },
    { name: "a Service that was already renumbered", annotations: { [RENUMBER]: "today" }, stays: "today" },
  ])("reverts an edited value in the VirtualIP without renumbering: $name", async ({ annotations, stays }) => {
    const scene = await served(annotations);
    for (const text of ["evil", ""]) {
      mark(scene, text);
      await scene.settle();
      expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
      expect(scene.vips()[0]?.services[0]?.renumber ?? "").toBe(stays);
      scene.restart();
    }
    scene.annotate("web", { [RENUMBER]: "tomorrow" });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.2"]);
  });

  test("does not renumber when the record on the Service is removed or edited", async () => {
    const scene = await served({ [RENUMBER]: "today, (at) noon; 100 %" });
    expect(scene.serviceCondition("web")).toBe(
      "Assigned: 10.0.0.1 from IPPool first (renumber today%2C%20%28at%29%20noon%3B%20100%20%25)",
    );
    for (const meddle of [
      () => patchStatus(scene, "web", { conditions: null }),
      () => withMessage(scene, "web", "10.0.0.1 from IPPool first (renumber evil)"),
    ]) {
      meddle();
      await scene.settle();
      expect(scene.serviceCondition("web")).toMatch(/^Assigned: 10.0.0.1 from IPPool first \(renumber today/);
    }
    patchStatus(scene, "web", { conditions: null, loadBalancer: null });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test.each([
    { name: "the first request", annotations: {}, stays: "", noted: "" },
    { name: "a later request", annotations: { [RENUMBER]: "one" }, stays: "one", noted: " (renumber one)" },
  ])("keeps a renumber request pending whatever happens to the VirtualIP: $name", async (had) => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1/32"]);
    scene.service("web", { annotations: had.annotations });
    await scene.settle();
    scene.annotate("web", { [RENUMBER]: "two; (at) noon" });
    await scene.settle();
    for (const meddle of [
      () => mark(scene, "three"),
      () => mark(scene, "two; (at) noon"),
      () => scene.editVip("10.0.0.1", { spec: { services: [] } }),
      () => scene.deleteVip("10.0.0.1"),
    ]) {
      meddle();
      await scene.settle();
      expect(scene.vips()[0]?.services[0]?.renumber ?? "").toBe(had.stays);
      const waits = "berth.dev/renumber two%3B%20%28at%29%20noon waits: No free IPv4 addresses";
      expect(scene.serviceCondition("web")).toContain(
        `RequestNotMet: 10.0.0.1 from IPPool first${had.noted}; ${waits}`,
      );
      scene.restart();
    }
    scene.editPool("first", { addresses: ["10.0.0.1-10.0.0.2"] });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.2"]);
  });

  test.each([
    { name: "unchanged", meddle: () => {} },
    { name: "with the VirtualIP deleted first", meddle: (scene: TestCluster) => scene.deleteVip("10.0.0.1") },
  ])("accepts objects from a version that recorded the value only in the VirtualIP: $name", async ({ meddle }) => {
    const scene = await served({ [RENUMBER]: "today" });
    withMessage(scene, "web", "10.0.0.1 from IPPool first");
    meddle(scene);
    scene.restart();
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(scene.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool first (renumber today)");
  });

  test("ignores renumber for an explicitly requested address, even after that request is removed", async () => {
    const scene = await served({ "berth.dev/ips": "10.0.0.5" });
    scene.annotate("web", { [RENUMBER]: "today" });
    await scene.settle();
    scene.annotate("web", { "berth.dev/ips": null });
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.5 of first: default/web"]);
    scene.annotate("web", { [RENUMBER]: "tomorrow" });
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
  });

  test("still assigns an address in two writes when the annotation is set", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    await scene.settle();
    const from = scene.api.events.length;
    scene.service("web", { annotations: { [RENUMBER]: "today" } });
    await scene.settle();
    // The first of the two Service writes is its creation.
    expect([scene.writes("services", from), scene.writes("virtualips", from)]).toEqual([2, 1]);
  });
});

describe("Services that became incompatible keep their shared address when the VirtualIP is lost", () => {
  const NO_KEY = { metadata: { annotations: { "berth.dev/sharing-key": null } } };
  const cases = [
    { name: "the key", change: NO_KEY },
    { name: "a port", change: PORT_80 },
    { name: "the policy", change: { spec: { externalTrafficPolicy: "Local" } } },
  ].flatMap((one) => [
    { ...one, name: `${one.name} of the newer Service changed`, who: "b" },
    { ...one, name: `${one.name} of the older Service changed`, who: "a" },
  ]);
  const LOSSES: readonly (readonly [string, (scene: TestCluster) => void])[] = [
    ["deleted", (scene) => scene.deleteVip("10.0.0.1")],
    [
      "deleted with the finalizer of an earlier version",
      (scene) => {
        scene.editVip("10.0.0.1", { metadata: { finalizers: ["berth.dev/held"] } });
        scene.deleteVip("10.0.0.1");
      },
    ],
    ["emptied", (scene) => scene.editVip("10.0.0.1", { spec: { services: [] } })],
  ];

  test.each(cases.flatMap((one) => LOSSES.map(([how, lose]) => ({ ...one, how, lose }))))(
    "$name, VirtualIP $how",
    async ({ change, who, lose }) => {
      const scene = new TestCluster();
      scene.pool("first", ["10.0.0.1-10.0.0.9"]);
      for (const [name, port] of [
        ["a", 80],
        ["b", 81],
        ["c", 82],
      ] as const) {
        scene.service(name, { annotations: KEY, ports: [who === "a" && name !== "c" ? 161 - port : port] });
        await scene.settle();
      }
      scene.edit(who, change);
      await scene.settle();
      for (const isNew of [false, true]) {
        lose(scene);
        if (isNew) scene.restart();
        await scene.settle();
        const all = ["10.0.0.1"];
        expect(addressesOf(scene, "a", "b", "c")).toEqual({ a: all, b: all, c: all });
        expect(scene.vips().map((vip) => vip.services.map((one) => one.name).sort())).toEqual([["a", "b", "c"]]);
        expect(scene.serviceCondition(who)).toMatch(/^SharingConflict: 10.0.0.1 from IPPool first \(shared\); /);
      }
      expect(scene.warnings.filter(({ reason }) => reason === "AddressLost")).toEqual([]);
    },
  );

  test("removes the shared note when the Services are compatible again or only one is left", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    for (const [name, port] of [
      ["a", 80],
      ["b", 81],
    ] as const) {
      scene.service(name, { annotations: KEY, ports: [port] });
      await scene.settle();
    }
    const assigned = "Assigned: 10.0.0.1 from IPPool first";
    scene.edit("b", NO_KEY);
    await scene.settle();
    scene.annotate("b", KEY);
    await scene.settle();
    expect([scene.serviceCondition("a"), scene.serviceCondition("b")]).toEqual([assigned, assigned]);
    scene.edit("b", NO_KEY);
    await scene.settle();
    scene.delete("b");
    await scene.settle();
    expect(scene.serviceCondition("a")).toBe(assigned);
  });

  test("does not share because of a copied status, and warns that Service even without a VirtualIP", async () => {
    const scene = await served();
    const { status } = JSON.parse(JSON.stringify(scene.api.get("services", "default/web")));
    scene.service("copy");
    patchStatus(scene, "copy", status);
    scene.deleteVip("10.0.0.1");
    await scene.settle();
    expect(addressesOf(scene, "web", "copy")).toEqual({ web: ["10.0.0.1"], copy: ["10.0.0.2"] });
    expect(scene.warnings.map(({ reason, message }) => `${reason}: ${message}`)).toEqual([
      expect.stringMatching(
        /^AddressLost: 10.0.0.1 belongs to default\/web according to its .*\. This Service now has 10.0.0.2$/,
      ),
    ]);
  });
});

describe("what a recreated VirtualIP retains", () => {
  test("remembers that the address was in use, so a foreign host is reported and the address is kept", async () => {
    const scene = await served();
    expect(scene.vips()[0]?.inUseBefore).toBeUndefined();
    scene.vipStatus("10.0.0.1", { holder: { node: "", epoch: 2 } });
    scene.deleteVip("10.0.0.1");
    await scene.settle();
    expect(scene.vips()).toMatchObject([{ inUseBefore: true, holder: undefined }]);
    reportForeignHost(scene, "10.0.0.1");
    // The flag survives unrelated writes.
    scene.edit("web", { spec: { ports: [{ name: "p", protocol: "TCP", port: 8080 }] } });
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(scene.serviceCondition("web")).toMatch(
      /^AddressConflict: 10.0.0.1 from IPPool first; .* and is not announced\. /,
    );
  });

  const RULES = { l2: { interfaces: ["eth7"] } };

  test("keeps the l2 rules of an invalid pool, even if this controller never saw it valid", async () => {
    const scene = await served({}, RULES);
    scene.editPool("first", { addresses: ["10.0.0.9-10.0.0.1"] });
    scene.restart();
    await scene.settle();
    scene.deleteVip("10.0.0.1");
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(scene.vips()[0]?.l2.interfaces).toEqual(["eth7"]);
  });

  test("keeps the l2 rules of a pool that is being deleted, while it exists", async () => {
    const scene = await served({}, RULES);
    scene.editPoolMeta("first", { finalizers: ["example.com/hold"] });
    scene.deletePool("first");
    await scene.settle();
    scene.deleteVip("10.0.0.1");
    await scene.settle();
    expect(scene.vips()[0]?.l2.interfaces).toEqual(["eth7"]);
  });

  test("drops the l2 rules of a deleted pool and keeps the address", async () => {
    const scene = await served({}, RULES);
    scene.deletePool("first");
    await scene.settle();
    scene.deleteVip("10.0.0.1");
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(scene.vips()[0]?.l2.interfaces).toEqual([]);
  });
});
