/** A pending Service is reconciled again as soon as its obstacle is gone, without a restart. */
import { describe, expect, test } from "@jest/globals";
import { clearForeignHost, reportForeignHost } from "../foreign-host.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

describe("quota becomes available", () => {
  test("when another pool takes over an address", async () => {
    const scene = new TestCluster();
    scene.pool("a", ["10.0.0.1-10.0.0.9"], { quota: 1 });
    scene.service("s1");
    await scene.settle();
    scene.service("s2", { annotations: { "berth.dev/pool": "a" } });
    await scene.settle();
    expect(scene.serviceCondition("s2")).toMatch(/^QuotaExceeded/);
    scene.pool("b", ["10.0.0.1/32"], { priority: 1 });
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of b: default/s1", "10.0.0.2 of a: default/s2"]);
  });

  test("when a Service stops requesting the pool that its address was kept in", async () => {
    const scene = new TestCluster();
    const annotations = { "berth.dev/pool": "a" };
    scene.pool("a", ["10.0.0.1-10.0.0.9"], { quota: 1 });
    scene.service("s1", { annotations });
    await scene.settle();
    scene.service("s2", { annotations });
    scene.editPool("a", { addresses: ["10.0.0.2-10.0.0.9"] });
    scene.pool("b", ["10.0.0.1/32"]);
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of a: default/s1"]);
    scene.annotate("s1", { "berth.dev/pool": null });
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of b: default/s1", "10.0.0.2 of a: default/s2"]);
  });

  test("and stays available while a VirtualIP in its range is recreated for another pool", async () => {
    const scene = new TestCluster();
    scene.pool("a", ["10.0.0.1-10.0.0.9"]);
    scene.service("s1", { annotations: { "berth.dev/pool": "a" } });
    await scene.settle();
    scene.editPool("a", { addresses: ["10.0.0.2-10.0.0.9"] });
    scene.pool("b", ["10.0.0.1/32", "10.0.1.1/32"], { quota: 1 });
    await scene.settle();
    scene.deleteVip("10.0.0.1");
    let held = 0;
    scene.atWrite = async () => {
      if (scene.process.next?.verb !== "create" || held === 20) return "go on";
      held += 1;
      if (held === 1) scene.service("s2", { annotations: { "berth.dev/pool": "b" } });
      scene.process.proceed(1);
      return "done";
    };
    await scene.settle();
    expect(held).toBe(20);
    expect(scene.vipTable()).toEqual(["10.0.0.1 of a: default/s1", "10.0.1.1 of b: default/s2"]);
    expect(scene.warnings.map(({ reason }) => reason)).not.toContain("QuotaExceeded");
  });

  test("when an address is quarantined and so belongs to no Service", async () => {
    const scene = new TestCluster();
    scene.pool("a", ["10.0.0.1-10.0.0.9"], { quota: 1 });
    scene.service("s1", { annotations: { "berth.dev/pool": "b,a" } });
    await scene.settle();
    scene.service("s2", { annotations: { "berth.dev/pool": "a" } });
    scene.pool("b", ["10.0.1.1/32"]);
    await scene.settle();
    expect(addressesOf(scene, "s1", "s2")).toEqual({ s1: ["10.0.0.1"], s2: [] });
    reportForeignHost(scene, "10.0.0.1");
    await scene.settle();
    expect(addressesOf(scene, "s1", "s2")).toEqual({ s1: ["10.0.1.1"], s2: ["10.0.0.2"] });
  });
});

test("lets Services join a shared address again once the foreign host stops replying", async () => {
  const scene = new TestCluster();
  const annotations = { "berth.dev/sharing-key": "edge" };
  scene.pool("first", ["10.0.0.1/32"]);
  scene.service("a", { annotations });
  await scene.settle();
  scene.vipStatus("10.0.0.1", { holder: { node: "n1", epoch: 1 } });
  reportForeignHost(scene, "10.0.0.1");
  await scene.settle();
  scene.service("b", { annotations, ports: [81] });
  await scene.settle();
  expect(scene.serviceCondition("b")).toMatch(/^PoolExhausted/);
  clearForeignHost(scene, "10.0.0.1");
  await scene.settle();
  expect(addressesOf(scene, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.1"] });
});

describe("re-evaluates a conflict when other addresses conflict", () => {
  test("reports proxy ARP on all addresses once a host replies for a third", async () => {
    const scene = new TestCluster();
    const asked = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];
    scene.pool("first", ["10.0.0.0/24"]);
    for (const [at, ip] of asked.entries()) scene.service(`s${at}`, { annotations: { "berth.dev/ips": ip } });
    await scene.settle();
    for (const ip of asked) {
      reportForeignHost(scene, ip);
      await scene.settle();
    }
    for (const name of ["s0", "s1", "s2"]) expect(scene.serviceCondition(name)).toMatch(/^ProxyARP/);
    const from = scene.api.events.length;
    reportForeignHost(scene, "10.0.0.1");
    await scene.settle();
    expect(scene.writes("services", from)).toBe(0);
  });

  test("warns a Service that keeps a conflicting address because the pool's quarantine is full", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.20"]);
    scene.service("asks", { annotations: { "berth.dev/ips": "10.0.0.9" } });
    scene.service("web");
    await scene.settle();
    reportForeignHost(scene, "10.0.0.9", "02:aa:00:00:00:09");
    for (let at = 1; at <= 4; at++) {
      await scene.settle();
      expect(scene.serviceCondition("asks")).toMatch(
        /^AddressConflict: .* Change the address of that host or of the Service$/,
      );
      reportForeignHost(scene, `10.0.0.${at}`, `02:aa:00:00:00:0${at}`);
    }
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.5"]);
    expect(scene.serviceCondition("asks")).toMatch(
      /^AddressConflict: .* IPPool "first" has reached its limit of quarantined/,
    );
  });
});

test("moves an address to another pool in one write, with no incorrect condition meanwhile", async () => {
  const scene = new TestCluster();
  scene.pool("a", ["10.0.0.1-10.0.0.9"]);
  for (let at = 1; at <= 5; at++) scene.service(`s${at}`);
  await scene.settle();
  const from = scene.api.events.length;
  const untrue: string[] = [];
  // The write that moves the address is in flight while the VirtualIP itself is reconciled.
  scene.atWrite = async () => {
    untrue.push(...scene.vips().flatMap(({ address }) => scene.vipCondition(address) || []));
    return "go on";
  };
  scene.pool("b", ["10.0.0.1-10.0.0.9"], { priority: 1 });
  await scene.settle();
  expect(scene.vipTable()[0]).toBe("10.0.0.1 of b: default/s1");
  expect(scene.writes("virtualips", from)).toBe(5);
  expect(untrue).toEqual([]);
});

test("names the current owner to a Service that requests an unavailable address", async () => {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.9"], { serviceSelector: { matchLabels: { expose: "public" } } });
  scene.service("a", { annotations: { "berth.dev/ips": "10.0.0.5" } });
  await scene.settle();
  expect(scene.serviceCondition("a")).toBe(
    'PoolNotAllowed: IPPool "first" does not select this Service\'s labels (see its spec.serviceSelector)',
  );
  scene.service("b", { annotations: { "berth.dev/ips": "10.0.0.5" }, labels: { expose: "public" } });
  await scene.settle();
  expect(addressesOf(scene, "a", "b")).toEqual({ a: [], b: ["10.0.0.5"] });
  expect(scene.serviceCondition("a")).toMatch(/^AddressInUse: 10.0.0.5 is in use by default\/b/);
});

test("still reports a foreign host after the VirtualIP was emptied by hand", async () => {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.9"]);
  scene.service("web");
  await scene.settle();
  scene.vipStatus("10.0.0.1", { holder: { node: "n1", epoch: 1 } });
  reportForeignHost(scene, "10.0.0.1");
  await scene.settle();
  const said = scene.serviceCondition("web");
  expect(said).toMatch(/^AddressConflict/);
  const from = scene.api.events.length;
  scene.editVip("10.0.0.1", { spec: { services: [] } });
  await scene.settle();
  expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
  expect(scene.serviceCondition("web")).toBe(said);
  expect(scene.writes("services", from)).toBe(0);
});
