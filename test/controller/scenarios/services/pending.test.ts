/** A pending Service is reconciled again as soon as its obstacle is gone, without a restart. */
import { describe, expect, test } from "@jest/globals";
import { clearForeignHost, reportForeignHost } from "../foreign-host.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

describe("quota becomes available", () => {
  test("when another pool takes over an address", async () => {
    const cluster = new TestCluster();
    cluster.pool("a", ["10.0.0.1-10.0.0.9"], { quota: 1 });
    cluster.service("s1");
    await cluster.settle();
    cluster.service("s2", { annotations: { "berth.dev/pool": "a" } });
    await cluster.settle();
    expect(cluster.serviceCondition("s2")).toMatch(/^QuotaExceeded/);
    cluster.pool("b", ["10.0.0.1/32"], { priority: 1 });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of b: default/s1", "10.0.0.2 of a: default/s2"]);
  });

  test("when a Service stops requesting the pool that its address was kept in", async () => {
    const cluster = new TestCluster();
    const annotations = { "berth.dev/pool": "a" };
    cluster.pool("a", ["10.0.0.1-10.0.0.9"], { quota: 1 });
    cluster.service("s1", { annotations });
    await cluster.settle();
    cluster.service("s2", { annotations });
    cluster.editPool("a", { addresses: ["10.0.0.2-10.0.0.9"] });
    cluster.pool("b", ["10.0.0.1/32"]);
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of a: default/s1"]);
    cluster.annotate("s1", { "berth.dev/pool": null });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of b: default/s1", "10.0.0.2 of a: default/s2"]);
  });

  test("and stays available while a VirtualIP in its range is recreated for another pool", async () => {
    const cluster = new TestCluster();
    cluster.pool("a", ["10.0.0.1-10.0.0.9"]);
    cluster.service("s1", { annotations: { "berth.dev/pool": "a" } });
    await cluster.settle();
    cluster.editPool("a", { addresses: ["10.0.0.2-10.0.0.9"] });
    cluster.pool("b", ["10.0.0.1/32", "10.0.1.1/32"], { quota: 1 });
    await cluster.settle();
    cluster.deleteVip("10.0.0.1");
    let held = 0;
    cluster.atWrite = async () => {
      if (cluster.process.next?.verb !== "create" || held === 20) return "go on";
      held += 1;
      if (held === 1) cluster.service("s2", { annotations: { "berth.dev/pool": "b" } });
      cluster.process.proceed(1);
      return "done";
    };
    await cluster.settle();
    expect(held).toBe(20);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of a: default/s1", "10.0.1.1 of b: default/s2"]);
    expect(cluster.warnings.map(({ reason }) => reason)).not.toContain("QuotaExceeded");
  });

  test("when an address is quarantined and so belongs to no Service", async () => {
    const cluster = new TestCluster();
    cluster.pool("a", ["10.0.0.1-10.0.0.9"], { quota: 1 });
    cluster.service("s1", { annotations: { "berth.dev/pool": "b,a" } });
    await cluster.settle();
    cluster.service("s2", { annotations: { "berth.dev/pool": "a" } });
    cluster.pool("b", ["10.0.1.1/32"]);
    await cluster.settle();
    expect(addressesOf(cluster, "s1", "s2")).toEqual({ s1: ["10.0.0.1"], s2: [] });
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    expect(addressesOf(cluster, "s1", "s2")).toEqual({ s1: ["10.0.1.1"], s2: ["10.0.0.2"] });
  });
});

test("lets Services join a shared address again once the foreign host stops replying", async () => {
  const cluster = new TestCluster();
  const annotations = { "berth.dev/sharing-key": "edge" };
  cluster.pool("first", ["10.0.0.1/32"]);
  cluster.service("a", { annotations });
  await cluster.settle();
  cluster.vipStatus("10.0.0.1", { holder: { node: "n1", epoch: 1 } });
  reportForeignHost(cluster, "10.0.0.1");
  await cluster.settle();
  cluster.service("b", { annotations, ports: [81] });
  await cluster.settle();
  expect(cluster.serviceCondition("b")).toMatch(/^PoolExhausted/);
  clearForeignHost(cluster, "10.0.0.1");
  await cluster.settle();
  expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.1"] });
});

describe("re-evaluates a conflict when other addresses conflict", () => {
  test("reports proxy ARP on all addresses once a host replies for a third", async () => {
    const cluster = new TestCluster();
    const asked = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];
    cluster.pool("first", ["10.0.0.0/24"]);
    for (const [at, ip] of asked.entries()) cluster.service(`s${at}`, { annotations: { "berth.dev/ips": ip } });
    await cluster.settle();
    for (const ip of asked) {
      reportForeignHost(cluster, ip);
      await cluster.settle();
    }
    for (const name of ["s0", "s1", "s2"]) expect(cluster.serviceCondition(name)).toMatch(/^ProxyARP/);
    const from = cluster.api.events.length;
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    expect(cluster.writes("services", from)).toBe(0);
  });

  test("warns a Service that keeps a conflicting address because the pool's quarantine is full", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.20"]);
    cluster.service("asks", { annotations: { "berth.dev/ips": "10.0.0.9" } });
    cluster.service("web");
    await cluster.settle();
    reportForeignHost(cluster, "10.0.0.9", "02:aa:00:00:00:09");
    for (let at = 1; at <= 4; at++) {
      await cluster.settle();
      expect(cluster.serviceCondition("asks")).toMatch(
        /^AddressConflict: .* Change the address of that host or of the Service$/,
      );
      reportForeignHost(cluster, `10.0.0.${at}`, `02:aa:00:00:00:0${at}`);
    }
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.5"]);
    expect(cluster.serviceCondition("asks")).toMatch(
      /^AddressConflict: .* IPPool "first" has reached its limit of quarantined/,
    );
  });
});

test("moves an address to another pool in one write, with no incorrect condition meanwhile", async () => {
  const cluster = new TestCluster();
  cluster.pool("a", ["10.0.0.1-10.0.0.9"]);
  for (let at = 1; at <= 5; at++) cluster.service(`s${at}`);
  await cluster.settle();
  const from = cluster.api.events.length;
  const inPoolConditions: string[] = [];
  // The write that moves the address is in flight while the VirtualIP itself is reconciled.
  cluster.atWrite = async () => {
    inPoolConditions.push(...cluster.vips().flatMap(({ address }) => cluster.vipCondition(address) || []));
    return "go on";
  };
  cluster.pool("b", ["10.0.0.1-10.0.0.9"], { priority: 1 });
  await cluster.settle();
  expect(cluster.vipTable()[0]).toBe("10.0.0.1 of b: default/s1");
  expect(cluster.writes("virtualips", from)).toBe(5);
  expect(inPoolConditions).toEqual([]);
});

test("names the current owner to a Service that requests an unavailable address", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"], { serviceSelector: { matchLabels: { expose: "public" } } });
  cluster.service("a", { annotations: { "berth.dev/ips": "10.0.0.5" } });
  await cluster.settle();
  expect(cluster.serviceCondition("a")).toBe(
    'PoolNotAllowed: IPPool "first" does not select this Service\'s labels (see its spec.serviceSelector)',
  );
  cluster.service("b", { annotations: { "berth.dev/ips": "10.0.0.5" }, labels: { expose: "public" } });
  await cluster.settle();
  expect(addressesOf(cluster, "a", "b")).toEqual({ a: [], b: ["10.0.0.5"] });
  expect(cluster.serviceCondition("a")).toMatch(/^AddressInUse: 10.0.0.5 is in use by default\/b/);
});

test("still reports a foreign host after the VirtualIP was emptied by hand", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
  cluster.service("web");
  await cluster.settle();
  cluster.vipStatus("10.0.0.1", { holder: { node: "n1", epoch: 1 } });
  reportForeignHost(cluster, "10.0.0.1");
  await cluster.settle();
  const condition = cluster.serviceCondition("web");
  expect(condition).toMatch(/^AddressConflict/);
  const from = cluster.api.events.length;
  cluster.editVip("10.0.0.1", { spec: { services: [] } });
  await cluster.settle();
  expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
  expect(cluster.serviceCondition("web")).toBe(condition);
  expect(cluster.writes("services", from)).toBe(0);
});
