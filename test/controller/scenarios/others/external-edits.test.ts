/** Tests that edits and deletions of Berth's objects by other clients do no harm. */
import { describe, expect, test } from "@jest/globals";
import { fields, type Json, type JsonObject } from "../../../../lib/model/decode.ts";
import { reportForeignHost } from "../foreign-host.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const KEY = { "berth.dev/sharing-key": "edge" };
const RENUMBER = "berth.dev/renumber";
const PORT_80 = { spec: { ports: [{ name: "p", protocol: "TCP", port: 80 }] } };

async function served(annotations: Readonly<Record<string, string>> = {}, spec: JsonObject = {}): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"], spec);
  cluster.service("web", { annotations });
  await cluster.settle();
  return cluster;
}

/** Writes a renumber value into the Service's entry in its VirtualIP, as another client. */
function mark(cluster: TestCluster, renumber: string): void {
  const services = cluster.vips()[0]?.services.map((one) => ({ ...one, renumber })) ?? [];
  cluster.editVip("10.0.0.1", { spec: { services: JSON.parse(JSON.stringify(services)) } });
}

function patchStatus(cluster: TestCluster, name: string, status: JsonObject): void {
  const path = `/api/v1/namespaces/default/services/${name}/status`;
  cluster.api.call({ verb: "patch", path, body: JSON.parse(JSON.stringify({ status })), patch: "merge" });
}

function ingress(cluster: TestCluster): Json | undefined {
  const status = fields(fields(cluster.api.get("services", "default/web"))["status"]);
  return fields(status["loadBalancer"])["ingress"];
}

/** Sets Berth's condition as an earlier version of the controller wrote it. */
function withMessage(cluster: TestCluster, name: string, message: string): void {
  const conditions = cluster.found(name).conditions.map((one) => ({ ...one, message }));
  patchStatus(cluster, name, { conditions: JSON.parse(JSON.stringify(conditions)) });
}

describe("display fields, and status that a cloud controller would write", () => {
  test.each(["nobody/else", ""])("repairs the SERVICES column of a VirtualIP set to %j", async (usedBy) => {
    const cluster = await served();
    cluster.editVip("10.0.0.1", { spec: { usedBy } });
    await cluster.settle();
    expect(cluster.vips()[0]?.usedBy).toBe("default/web");
  });

  test("handles ports written into a Service's status", async () => {
    const cluster = await served();
    const ports = [{ port: 80, protocol: "TCP", error: "NoSuchThing" }];
    patchStatus(cluster, "web", { loadBalancer: { ingress: [{ ip: "10.0.0.1", ipMode: "VIP", ports }] } });
    await cluster.settle();
    expect(ingress(cluster)).toEqual([{ ip: "10.0.0.1", ipMode: "VIP" }]);
  });

  test("preserves another controller's status entries when Berth releases its address", async () => {
    const cluster = await served();
    const others = { ip: "192.0.2.9", ports: [{ port: 80, protocol: "TCP" }] };
    cluster.edit("web", { spec: { loadBalancerClass: "example.com/lb" } });
    patchStatus(cluster, "web", { loadBalancer: { ingress: [{ ip: "10.0.0.1" }, others] } });
    await cluster.settle();
    expect(ingress(cluster)).toEqual([others]);
  });
});

describe("recorded values of berth.dev/renumber", () => {
  test.each([
    { name: "a Service that was never renumbered", annotations: {}, stays: "" },
    { name: "a Service that was already renumbered", annotations: { [RENUMBER]: "today" }, stays: "today" },
  ])("reverts an edited value in the VirtualIP without renumbering: $name", async ({ annotations, stays }) => {
    const cluster = await served(annotations);
    for (const text of ["evil", ""]) {
      mark(cluster, text);
      await cluster.settle();
      expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
      expect(cluster.vips()[0]?.services[0]?.renumber ?? "").toBe(stays);
      cluster.restart();
    }
    cluster.annotate("web", { [RENUMBER]: "tomorrow" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.2"]);
  });

  test("does not renumber when the record on the Service is removed or edited", async () => {
    const cluster = await served({ [RENUMBER]: "today, (at) noon; 100 %" });
    expect(cluster.serviceCondition("web")).toBe(
      "Assigned: 10.0.0.1 from IPPool first (renumber today%2C%20%28at%29%20noon%3B%20100%20%25)",
    );
    for (const edit of [
      () => patchStatus(cluster, "web", { conditions: null }),
      () => withMessage(cluster, "web", "10.0.0.1 from IPPool first (renumber evil)"),
    ]) {
      edit();
      await cluster.settle();
      expect(cluster.serviceCondition("web")).toMatch(/^Assigned: 10.0.0.1 from IPPool first \(renumber today/);
    }
    patchStatus(cluster, "web", { conditions: null, loadBalancer: null });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test.each([
    { name: "the first request", annotations: {}, stays: "", noted: "" },
    { name: "a later request", annotations: { [RENUMBER]: "one" }, stays: "one", noted: " (renumber one)" },
  ])("keeps a renumber request pending whatever happens to the VirtualIP: $name", async (had) => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("web", { annotations: had.annotations });
    await cluster.settle();
    cluster.annotate("web", { [RENUMBER]: "two; (at) noon" });
    await cluster.settle();
    for (const edit of [
      () => mark(cluster, "three"),
      () => mark(cluster, "two; (at) noon"),
      () => cluster.editVip("10.0.0.1", { spec: { services: [] } }),
      () => cluster.deleteVip("10.0.0.1"),
    ]) {
      edit();
      await cluster.settle();
      expect(cluster.vips()[0]?.services[0]?.renumber ?? "").toBe(had.stays);
      const waits = "berth.dev/renumber two%3B%20%28at%29%20noon waits: No free IPv4 addresses";
      expect(cluster.serviceCondition("web")).toContain(
        `RequestNotMet: 10.0.0.1 from IPPool first${had.noted}; ${waits}`,
      );
      cluster.restart();
    }
    cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.2"] });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.2"]);
  });

  test.each([
    { name: "unchanged", edit: () => {} },
    { name: "with the VirtualIP deleted first", edit: (cluster: TestCluster) => cluster.deleteVip("10.0.0.1") },
  ])("accepts objects from a version that recorded the value only in the VirtualIP: $name", async ({ edit }) => {
    const cluster = await served({ [RENUMBER]: "today" });
    withMessage(cluster, "web", "10.0.0.1 from IPPool first");
    edit(cluster);
    cluster.restart();
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool first (renumber today)");
  });

  test("ignores renumber for an explicitly requested address, even after that request is removed", async () => {
    const cluster = await served({ "berth.dev/ips": "10.0.0.5" });
    cluster.annotate("web", { [RENUMBER]: "today" });
    await cluster.settle();
    cluster.annotate("web", { "berth.dev/ips": null });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.5 of first: default/web"]);
    cluster.annotate("web", { [RENUMBER]: "tomorrow" });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
  });

  test("still assigns an address in two writes when the annotation is set", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    await cluster.settle();
    const from = cluster.api.events.length;
    cluster.service("web", { annotations: { [RENUMBER]: "today" } });
    await cluster.settle();
    // The first of the two Service writes is its creation.
    expect([cluster.writes("services", from), cluster.writes("virtualips", from)]).toEqual([2, 1]);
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
  const LOSSES: readonly (readonly [string, (cluster: TestCluster) => void])[] = [
    ["deleted", (cluster) => cluster.deleteVip("10.0.0.1")],
    [
      "deleted with the finalizer of an earlier version",
      (cluster) => {
        cluster.editVip("10.0.0.1", { metadata: { finalizers: ["berth.dev/held"] } });
        cluster.deleteVip("10.0.0.1");
      },
    ],
    ["emptied", (cluster) => cluster.editVip("10.0.0.1", { spec: { services: [] } })],
  ];

  test.each(cases.flatMap((one) => LOSSES.map(([how, lose]) => ({ ...one, how, lose }))))(
    "$name, VirtualIP $how",
    async ({ change, who, lose }) => {
      const cluster = new TestCluster();
      cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
      for (const [name, port] of [
        ["a", 80],
        ["b", 81],
        ["c", 82],
      ] as const) {
        cluster.service(name, { annotations: KEY, ports: [who === "a" && name !== "c" ? 161 - port : port] });
        await cluster.settle();
      }
      cluster.edit(who, change);
      await cluster.settle();
      for (const isNew of [false, true]) {
        lose(cluster);
        if (isNew) cluster.restart();
        await cluster.settle();
        const all = ["10.0.0.1"];
        expect(addressesOf(cluster, "a", "b", "c")).toEqual({ a: all, b: all, c: all });
        expect(cluster.vips().map((vip) => vip.services.map((one) => one.name).sort())).toEqual([["a", "b", "c"]]);
        expect(cluster.serviceCondition(who)).toMatch(/^SharingConflict: 10.0.0.1 from IPPool first \(shared\); /);
      }
      expect(cluster.warnings.filter(({ reason }) => reason === "AddressLost")).toEqual([]);
    },
  );

  test("removes the shared note when the Services are compatible again or only one is left", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    for (const [name, port] of [
      ["a", 80],
      ["b", 81],
    ] as const) {
      cluster.service(name, { annotations: KEY, ports: [port] });
      await cluster.settle();
    }
    const assigned = "Assigned: 10.0.0.1 from IPPool first";
    cluster.edit("b", NO_KEY);
    await cluster.settle();
    cluster.annotate("b", KEY);
    await cluster.settle();
    expect([cluster.serviceCondition("a"), cluster.serviceCondition("b")]).toEqual([assigned, assigned]);
    cluster.edit("b", NO_KEY);
    await cluster.settle();
    cluster.delete("b");
    await cluster.settle();
    expect(cluster.serviceCondition("a")).toBe(assigned);
  });

  test("does not share because of a copied status, and warns that Service even without a VirtualIP", async () => {
    const cluster = await served();
    const { status } = JSON.parse(JSON.stringify(cluster.api.get("services", "default/web")));
    cluster.service("copy");
    patchStatus(cluster, "copy", status);
    cluster.deleteVip("10.0.0.1");
    await cluster.settle();
    expect(addressesOf(cluster, "web", "copy")).toEqual({ web: ["10.0.0.1"], copy: ["10.0.0.2"] });
    expect(cluster.warnings.map(({ reason, message }) => `${reason}: ${message}`)).toEqual([
      expect.stringMatching(
        /^AddressLost: 10.0.0.1 belongs to default\/web according to its .*\. This Service now has 10.0.0.2$/,
      ),
    ]);
  });
});

describe("what a recreated VirtualIP retains", () => {
  test("remembers that the address was in use, so a foreign host is reported and the address is kept", async () => {
    const cluster = await served();
    expect(cluster.vips()[0]?.inUseBefore).toBeUndefined();
    cluster.vipStatus("10.0.0.1", { holder: { node: "", epoch: 2 } });
    cluster.deleteVip("10.0.0.1");
    await cluster.settle();
    expect(cluster.vips()).toMatchObject([{ inUseBefore: true, holder: undefined }]);
    reportForeignHost(cluster, "10.0.0.1");
    // The flag survives unrelated writes.
    cluster.edit("web", { spec: { ports: [{ name: "p", protocol: "TCP", port: 8080 }] } });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(cluster.serviceCondition("web")).toMatch(
      /^AddressConflict: 10.0.0.1 from IPPool first; .* and is not announced\. /,
    );
  });

  const RULES = { l2: { interfaces: ["eth7"] } };

  test("keeps the l2 rules of an invalid pool, even if this controller never saw it valid", async () => {
    const cluster = await served({}, RULES);
    cluster.editPool("first", { addresses: ["10.0.0.9-10.0.0.1"] });
    cluster.restart();
    await cluster.settle();
    cluster.deleteVip("10.0.0.1");
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(cluster.vips()[0]?.l2.interfaces).toEqual(["eth7"]);
  });

  test("keeps the l2 rules of a pool that is being deleted, while it exists", async () => {
    const cluster = await served({}, RULES);
    cluster.editPoolMeta("first", { finalizers: ["example.com/hold"] });
    cluster.deletePool("first");
    await cluster.settle();
    cluster.deleteVip("10.0.0.1");
    await cluster.settle();
    expect(cluster.vips()[0]?.l2.interfaces).toEqual(["eth7"]);
  });

  test("drops the l2 rules of a deleted pool and keeps the address", async () => {
    const cluster = await served({}, RULES);
    cluster.deletePool("first");
    await cluster.settle();
    cluster.deleteVip("10.0.0.1");
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
    expect(cluster.vips()[0]?.l2.interfaces).toEqual([]);
  });
});
