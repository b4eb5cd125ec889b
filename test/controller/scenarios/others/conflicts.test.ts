/** Tests addresses that turn out to be in use by foreign hosts. */

import { describe, expect, test } from "@jest/globals";
import { renderMetrics } from "../../../../lib/runtime/metrics.ts";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { clearForeignHost, FOREIGN_MAC, reportForeignHost } from "../foreign-host.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const MINUTE = 60_000;

async function served(addresses: readonly string[], options: ServiceBodyOptions = {}): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", addresses);
  cluster.service("web", options);
  await cluster.settle();
  return cluster;
}

describe("before the first announcement", () => {
  test("assigns another address, quarantines the conflicting one, and reports it on the Service and the pool", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.9"]);
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.2"]);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: ", "10.0.0.2 of first: default/web"]);
    expect(cluster.warnings.map(({ reason, message }) => `${reason}: ${message}`)).toEqual([
      `AddressConflict: 10.0.0.1 was released before it was announced: it is in use by a host with MAC ${FOREIGN_MAC}`,
    ]);
    expect(cluster.poolCondition("first", "Quarantined")).toMatch(
      new RegExp(
        `^True ForeignHost: 10.0.0.1 \\(used by ${FOREIGN_MAC}, until 2026-06-01T00:10:.*\\. Change the addresses of these hosts`,
      ),
    );
    cluster.service("asks", { annotations: { "berth.dev/ips": "10.0.0.1" } });
    await cluster.settle();
    expect(cluster.serviceCondition("asks")).toMatch(/^AddressInUse: 10.0.0.1 is quarantined until 2026-06-01T00:10/);
  });

  test("doubles the quarantine each time: ten minutes, then twenty", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.2"]);
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    expect(cluster.vips()[0]?.quarantine).toMatchObject({ times: 1, mac: FOREIGN_MAC });
    await cluster.settle(9 * MINUTE);
    expect(cluster.vipTable()).toHaveLength(2);
    await cluster.settle(2 * MINUTE);
    expect(cluster.vipTable()).toEqual(["10.0.0.2 of first: default/web"]);
    expect(cluster.poolCondition("first", "Quarantined")).toBe("");
    cluster.annotate("web", { "berth.dev/renumber": "1" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.2"]);
    expect(cluster.vips()[0]?.quarantine).toMatchObject({ times: 2 });
    await cluster.settle(18 * MINUTE);
    expect(cluster.vipTable()).toHaveLength(2);
    await cluster.settle(3 * MINUTE);
    expect(cluster.vipTable()).toHaveLength(1);
  });

  test("tracks quarantined addresses in a gauge per pool, and removes it with the pool", async () => {
    // Other tests in this process have left series for other pools.
    const own = /^berth_addresses_quarantined\{pool="(first|second)"/;
    const shown = async () =>
      (await renderMetrics())
        .split("\n")
        .filter((line) => own.test(line))
        .sort();
    const cluster = await served(["10.0.0.1-10.0.0.9"]);
    cluster.pool("second", ["10.0.1.1/32"], { autoAssign: false });
    for (const address of ["10.0.0.1", "10.0.0.2"]) {
      reportForeignHost(cluster, address);
      await cluster.settle();
    }
    expect(await shown()).toEqual([
      'berth_addresses_quarantined{pool="first"} 2',
      'berth_addresses_quarantined{pool="second"} 0',
    ]);
    cluster.deletePool("second");
    await cluster.settle(11 * MINUTE);
    expect(await shown()).toEqual(['berth_addresses_quarantined{pool="first"} 0']);
    cluster.resign();
    expect(await shown()).toEqual([]);
  });

  test("exports gauges for a pool's size and usage, by family", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.9", "fd00::8-fd00::9"]);
    const shown = async () =>
      (await renderMetrics()).split("\n").filter((line) => /^berth_pool_addresses.*pool="first"/.test(line));
    expect(await shown()).toEqual([
      'berth_pool_addresses{pool="first",family="IPv4"} 9',
      'berth_pool_addresses{pool="first",family="IPv6"} 2',
      'berth_pool_addresses_in_use{pool="first",family="IPv4"} 1',
      'berth_pool_addresses_in_use{pool="first",family="IPv6"} 0',
    ]);
    cluster.resign();
    expect(await shown()).toEqual([]);
  });

  test("keeps the quarantine across a restart", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.2"]);
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    cluster.restart();
    await cluster.settle(5 * MINUTE);
    expect(cluster.vipTable()).toHaveLength(2);
    await cluster.settle(6 * MINUTE);
    expect(cluster.vipTable()).toHaveLength(1);
  });

  test("warns a Service that requests this exact address, and lets it keep it", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.9"], { annotations: { "berth.dev/ips": "10.0.0.1" } });
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.serviceCondition("web")).toBe(
      `AddressConflict: 10.0.0.1 from IPPool first; 10.0.0.1 is in use by a host with MAC ${FOREIGN_MAC} and is not announced. Change the address of that host or of the Service`,
    );
  });

  test("moves Services that share the address to another one together", async () => {
    const annotations = { "berth.dev/sharing-key": "edge" };
    const cluster = await served(["10.0.0.1-10.0.0.9"], { annotations });
    cluster.service("more", { annotations, ports: [81] });
    await cluster.settle();
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    expect(addressesOf(cluster, "web", "more")).toEqual({ web: ["10.0.0.2"], more: ["10.0.0.2"] });
    expect(cluster.vips()[0]?.quarantine).toMatchObject({ times: 1 });
  });

  test("warns the Service while the pool has no other address, and moves it once there is one", async () => {
    const cluster = await served(["10.0.0.1/32"]);
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.serviceCondition("web")).toMatch(
      /^AddressConflict: 10.0.0.1 from IPPool first; 10.0.0.1 is in use by a host with MAC/,
    );
    cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.2"] });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.2"]);
  });
});

describe("excluding the conflicting addresses, as the condition advises", () => {
  test("ends the quarantine immediately and removes it from the pool's status", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.9"]);
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    expect(cluster.poolCondition("first", "Quarantined")).toMatch(
      /\. Change the addresses of these hosts, or add them to spec\.excluded$/,
    );
    cluster.editPool("first", { excluded: ["10.0.0.1/32"] });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.2 of first: default/web"]);
    expect(["Quarantined", "Retained"].map((type) => cluster.poolCondition("first", type))).toEqual(["", ""]);
    expect(cluster.poolStatus("first")).toMatchObject({ totalIPv4: 8, assignedIPv4: 1, availableIPv4: 7 });
  });

  test("makes room in the quarantine for a Service that could not be moved", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.20"]);
    for (let at = 1; at <= 5; at++) {
      reportForeignHost(cluster, `10.0.0.${at}`, `02:aa:00:00:00:0${at}`);
      await cluster.settle();
    }
    expect(cluster.serviceCondition("web")).toMatch(
      /^AddressConflict: 10.0.0.5 .* has reached its limit of quarantined addresses/,
    );
    cluster.editPool("first", { excluded: ["10.0.0.1-10.0.0.4"] });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.6 from IPPool first");
    expect(cluster.vipTable()).toEqual(["10.0.0.5 of first: ", "10.0.0.6 of first: default/web"]);
  });
});

describe("limits", () => {
  test("treats a host that replies for three addresses as proxy ARP, keeps the third and reports it", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.9"]);
    for (const address of ["10.0.0.1", "10.0.0.2", "10.0.0.3"]) {
      reportForeignHost(cluster, address);
      await cluster.settle();
    }
    expect(cluster.addresses("web")).toEqual(["10.0.0.3"]);
    expect(cluster.serviceCondition("web")).toMatch(
      /^ProxyARP: 10.0.0.3 from IPPool first; The host with MAC .* suggests proxy ARP/,
    );
  });

  test("quarantines at most four addresses of a small pool", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.20"]);
    for (let at = 1; at <= 5; at++) {
      reportForeignHost(cluster, `10.0.0.${at}`, `02:aa:00:00:00:0${at}`);
      await cluster.settle();
    }
    expect(cluster.addresses("web")).toEqual(["10.0.0.5"]);
    expect(cluster.serviceCondition("web")).toMatch(
      /^AddressConflict: .* IPPool "first" has reached its limit of quarantined addresses/,
    );
  });

  test("does not delay a pool's deletion for quarantined addresses", async () => {
    const cluster = await served(["10.0.0.1-10.0.0.9"]);
    reportForeignHost(cluster, "10.0.0.1");
    await cluster.settle();
    cluster.delete("web");
    cluster.deletePool("first");
    await cluster.settle(11 * MINUTE);
    expect(cluster.poolExists("first")).toBe(false);
  });
});

test("keeps an address assigned when a foreign host took it while the Service had no endpoints", async () => {
  const cluster = await served(["10.0.0.1-10.0.0.9"]);
  reportForeignHost(cluster, "10.0.0.1", FOREIGN_MAC, { node: "", epoch: 2 });
  await cluster.settle();
  expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  expect(cluster.serviceCondition("web")).toMatch(
    /^AddressConflict: .*10.0.0.1 is in use by .* and is not announced\. Change that host's address/,
  );
});

test("only reports a conflict after the first announcement, and keeps the address", async () => {
  const cluster = await served(["10.0.0.1-10.0.0.9"]);
  reportForeignHost(cluster, "10.0.0.1", FOREIGN_MAC, { node: "n1", epoch: 1 });
  await cluster.settle();
  expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  expect(cluster.serviceCondition("web")).toMatch(/^AddressConflict: .* 10.0.0.1 is in use by .* as well/);
  clearForeignHost(cluster, "10.0.0.1");
  await cluster.settle();
  expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool first");
});
