/** What happens to Services when the prefix of their pool changes, or the pool is converted. */

import { describe, expect, test } from "@jest/globals";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { reportForeignHost } from "../foreign-host.ts";
import { addressesOf } from "../test-cluster.ts";
import { A, B, C, DUAL_STACK, IPV4_RANGE, LanCluster, SUFFIXES, servedCluster, ULA } from "./lan-cluster.ts";

const IPV6: ServiceBodyOptions = { families: ["IPv6"] };
const KEY = { "berth.dev/sharing-key": "edge" };
const requesting = (ips: string): ServiceBodyOptions => ({ annotations: { "berth.dev/ips": ips } });

async function changeTo(cluster: LanCluster, prefix: string): Promise<void> {
  cluster.advertise([prefix]);
  await cluster.settle();
}

function vipName(cluster: LanCluster, address: string): string {
  return cluster.vips().find((vip) => vip.address === address)?.meta.name ?? "";
}

describe("a change of prefix", () => {
  test("keeps each suffix, leaves IPv4 alone, releases the old addresses and emits events", async () => {
    const cluster = await servedCluster();
    cluster.service("dns", { ...DUAL_STACK, ...requesting("10.0.0.5,::1:53") });
    await cluster.settle();
    const from = cluster.api.events.length;
    await changeTo(cluster, B);
    expect(addressesOf(cluster, "web", "dns")).toEqual({ web: ["10.0.0.1", `${B}1:0`], dns: ["10.0.0.5", `${B}1:53`] });
    expect(cluster.vips().map(({ address }) => address)).toEqual(["10.0.0.1", "10.0.0.5", `${B}1:0`, `${B}1:53`]);
    expect(cluster.api.events.slice(from).filter(({ key }) => key.startsWith("10."))).toEqual([]);
    // Each address is created, emptied and deleted, and each status is written once.
    expect([cluster.writes("virtualips", from), cluster.writes("services", from)]).toEqual([6, 2]);
    expect([...cluster.takeEvents()].sort()).toEqual([
      `dns PrefixChanged: ${A}1:53 was replaced by ${B}1:53, because the IPv6 prefix of IPPool "lan" changed`,
      `lan PrefixChanged: The IPv6 prefix changed from ${A}/64 to ${B}/64`,
      `web PrefixChanged: ${A}1:0 was replaced by ${B}1:0, because the IPv6 prefix of IPPool "lan" changed`,
    ]);
    expect(cluster.poolCondition("lan", "Retained")).toBe("");
  });

  test("is not undone by a new leader whose IPPool watch lags", async () => {
    const cluster = await servedCluster();
    cluster.service("dns", { ...IPV6, ...requesting("::1:53") });
    await cluster.settle();
    const since = cluster.api.events.length;
    await changeTo(cluster, B);
    const catchUp = cluster.failOverWithStalledWatch("ippools", since);
    const expected = { web: ["10.0.0.1", `${B}1:0`], dns: [`${B}1:53`] };
    await cluster.settle();
    expect(addressesOf(cluster, "web", "dns")).toEqual(expected);
    catchUp();
    await cluster.settle();
    expect(addressesOf(cluster, "web", "dns")).toEqual(expected);
    expect(cluster.vips()).toHaveLength(3);
  });

  test("gives no suffix of a full pool to a pending Service", async () => {
    const cluster = await servedCluster({ dynamicIPv6: { suffixes: ["::1:0"] } });
    cluster.service("any", IPV6);
    cluster.service("suffix", { ...IPV6, ...requesting("::1:0") });
    cluster.service("full", { ...IPV6, ...requesting(`${B}1:0`) });
    await cluster.settle();
    await changeTo(cluster, B);
    expect(addressesOf(cluster, "web", "any", "suffix", "full")).toEqual({
      web: ["10.0.0.1", `${B}1:0`],
      any: [],
      suffix: [],
      full: [],
    });
  });

  test("is not blocked by a quota, an access rule, or an unmet or invalid request", async () => {
    const cluster = await servedCluster();
    cluster.service("invalid", IPV6);
    await cluster.settle();
    cluster.editPool("lan", { quota: 1, namespaces: ["other"], autoAssign: false });
    cluster.annotate("web", { "berth.dev/ips": "10.9.9.9" });
    cluster.annotate("invalid", { "berth.dev/ips": "nonsense" });
    await changeTo(cluster, B);
    expect(addressesOf(cluster, "web", "invalid")).toEqual({ web: ["10.0.0.1", `${B}1:0`], invalid: [`${B}1:1`] });
  });

  test("moves the Services on a shared address together, even if they have become incompatible", async () => {
    const cluster = await servedCluster({}, { annotations: KEY });
    cluster.service("second", { ...DUAL_STACK, annotations: KEY, ports: [81] });
    cluster.service("third", { ...DUAL_STACK, annotations: KEY, ports: [82] });
    await cluster.settle();
    cluster.annotate("third", { "berth.dev/sharing-key": null });
    await cluster.settle();
    await changeTo(cluster, B);
    const users = "of lan: default/web, default/second, default/third";
    expect(cluster.vipTable()).toEqual([`10.0.0.1 ${users}`, `${B}1:0 ${users}`]);
    expect(["web", "second", "third"].map((name) => cluster.addresses(name)[1])).toEqual(Array(3).fill(`${B}1:0`));
  });

  test("does not wait for the old address's release, and reuses its VirtualIP when the prefix returns", async () => {
    const cluster = await servedCluster();
    const name = vipName(cluster, `${A}1:0`);
    cluster.vipStatus(name, { holder: { node: "n1", epoch: 1 } });
    await changeTo(cluster, B);
    expect(cluster.addresses("web")[1]).toBe(`${B}1:0`);
    expect(cluster.vipTable()).toContain(`${A}1:0 of lan: `);
    cluster.advertise([A]);
    await cluster.settle(60_000);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of lan: default/web", `${A}1:0 of lan: default/web`]);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${A}1:0`]);
  });

  test("does not repeat a fulfilled berth.dev/renumber", async () => {
    const cluster = await servedCluster();
    cluster.annotate("web", { "berth.dev/renumber": "1" });
    await cluster.settle();
    await changeTo(cluster, B);
    expect(cluster.addresses("web")).toEqual(["10.0.0.2", `${B}1:1`]);
  });

  test("leaves a Service that requests the full address, and reserves its suffix", async () => {
    const cluster = await servedCluster({}, requesting(`${A}1:0`));
    await changeTo(cluster, B);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${A}1:0`]);
    expect(cluster.takeEvents()).toContainEqual(expect.stringMatching(/^web AddressOutsidePool: .*the suffix ::1:0$/));
    cluster.service("any", IPV6);
    cluster.service("suffix", { ...IPV6, ...requesting("::1:0") });
    cluster.service("old", { ...IPV6, ...requesting(`${A}1:7`) });
    await cluster.settle();
    expect(cluster.addresses("any")).toEqual([`${B}1:1`]);
    expect(cluster.serviceCondition("suffix")).toContain(`${B}1:0 is reserved for default/web`);
    expect(cluster.serviceCondition("old")).toMatch(/^AddressNotInPool: .*request the suffix ::1:7$/);
    cluster.annotate("web", { "berth.dev/ips": "::1:0" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${B}1:0`]);
  });

  test("moves the other Services off a shared address that one requests in full", async () => {
    const cluster = await servedCluster({}, { annotations: { ...KEY, "berth.dev/ips": `${A}1:0` } });
    cluster.service("second", { ...IPV6, annotations: KEY, ports: [81] });
    await cluster.settle();
    await changeTo(cluster, B);
    expect(cluster.vipTable().slice(1)).toEqual([`${A}1:0 of lan: default/web`, `${B}1:0 of lan: default/second`]);
  });

  test("frees the reserved suffix when its Service is deleted", async () => {
    const cluster = await servedCluster({}, requesting(`${A}1:0`));
    cluster.vipStatus(vipName(cluster, `${A}1:0`), { holder: { node: "n1", epoch: 1 } });
    await changeTo(cluster, B);
    cluster.service("suffix", { ...IPV6, ...requesting("::1:0") });
    await cluster.settle();
    cluster.delete("web");
    await cluster.settle();
    expect(cluster.addresses("suffix")).toEqual([`${B}1:0`]);
  });
});

describe("if the new address is unavailable", () => {
  test("a Service gets another one, unless it requests the suffix", async () => {
    const cluster = await servedCluster();
    cluster.service("dns", { ...IPV6, ...requesting("::1:53") });
    cluster.service("next", IPV6);
    cluster.node("n9", `${B}1:0`, `${B}1:53`);
    await cluster.settle();
    await changeTo(cluster, B);
    expect(addressesOf(cluster, "web", "next", "dns")).toEqual({
      web: ["10.0.0.1", `${B}1:2`],
      next: [`${B}1:1`],
      dns: [`${A}1:53`],
    });
    expect(cluster.takeEvents()).toContainEqual(
      expect.stringMatching(/^web PrefixChanged: .*b::1:0 is not available$/),
    );
    expect(cluster.serviceCondition("dns")).toMatch(/^RequestNotMet: .*b::1:53 is an address of node n9/);
    cluster.deleteNode("n9");
    await cluster.settle();
    expect(cluster.addresses("dns")).toEqual([`${B}1:53`]);
  });

  test("an address on which the probe finds a foreign host is quarantined", async () => {
    const cluster = await servedCluster();
    await changeTo(cluster, B);
    reportForeignHost(cluster, `${B}1:0`);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${B}1:1`]);
  });
});

describe("requesting a suffix", () => {
  test.each([
    [{ "berth.dev/ips": "::2:0" }, "AddressNotInPool: ::2:0 is not among the suffixes of any IPPool"],
    [
      { "berth.dev/ips": "::1:9", "berth.dev/pool": "ula" },
      "AddressNotInPool: ::1:9 is not among the suffixes of IPPool ula",
    ],
    [{ "berth.dev/ips": "::1:0" }, `AddressInUse: ${A}1:0 is in use by default/web`],
    [
      { "berth.dev/ips": "::1:8" },
      `AddressNotInPool: ${A}1:8 is not in any IPPool. Add it to one (check that spec.excluded`,
    ],
  ])("%j is refused", async (annotations, condition) => {
    const cluster = await servedCluster({ excluded: ["::1:8"] });
    cluster.pool("ula", [`${ULA}1:0/120`]);
    cluster.service("dns", { ...IPV6, annotations });
    await cluster.settle();
    expect(cluster.serviceCondition("dns")).toContain(condition);
  });

  test("a new pool with the same suffixes moves no Service until it is requested", async () => {
    const cluster = await servedCluster({}, requesting("::1:53"));
    cluster.advertise([A, ULA]);
    cluster.dynamicPool("ula", { priority: 1, dynamicIPv6: { suffixes: [SUFFIXES], within: "fc00::/7" } });
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(cluster.addresses("web")[1]).toBe(`${A}1:53`);
    cluster.annotate("web", { "berth.dev/pool": "ula,other" });
    cluster.editPool("ula", { addresses: ["10.0.1.1"] });
    await cluster.settle();
    expect(cluster.addresses("web")[1]).toBe(`${ULA}1:53`);
  });

  test("a Service that is served earlier leaves the suffix free, or takes it if they share", async () => {
    const cluster = await servedCluster();
    cluster.service("a", IPV6);
    cluster.service("b", { ...IPV6, annotations: KEY, ports: [81] });
    cluster.service("c", { ...IPV6, ...requesting("::1:1") });
    cluster.service("d", { ...IPV6, annotations: { ...KEY, "berth.dev/ips": "::1:53" } });
    await cluster.settle();
    expect(["a", "b", "c", "d"].flatMap((name) => cluster.addresses(name))).toEqual(
      ["1:2", "1:53", "1:1", "1:53"].map((suffix) => A + suffix),
    );
  });
});

describe("overlaps", () => {
  test("of two pools in one prefix, the first owns the common suffixes, also after a change", async () => {
    const cluster = await servedCluster();
    cluster.dynamicPool("more", { dynamicIPv6: { suffixes: ["::1:0-::1:100"] } });
    cluster.service("extra", { ...IPV6, annotations: { "berth.dev/pool": "more" } });
    await cluster.settle();
    await changeTo(cluster, B);
    expect(cluster.poolCondition("more")).toContain(`False Overlap: ${B}1:0-${B}1:ff is also in IPPool "lan"`);
    expect(cluster.vipTable().slice(1)).toEqual([`${B}1:0 of lan: default/web`, `${B}1:100 of more: default/extra`]);
  });

  test("an address that a static pool lists does not move", async () => {
    const cluster = await servedCluster();
    cluster.pool("fixed", [`${A}1:0`], { priority: 1 });
    await cluster.settle();
    expect(cluster.poolCondition("lan")).toMatch(/^False Overlap/);
    await changeTo(cluster, B);
    expect(cluster.vipTable()[1]).toBe(`${A}1:0 of fixed: default/web`);
  });

  test("a static address of the pool itself does not move, whatever its suffix", async () => {
    const cluster = await servedCluster({ addresses: [IPV4_RANGE, `${ULA}1:0`] });
    cluster.service("local", { ...IPV6, ...requesting(`${ULA}1:0`) });
    await cluster.settle();
    cluster.annotate("local", { "berth.dev/ips": null });
    await changeTo(cluster, B);
    expect([cluster.addresses("web")[1], cluster.addresses("local")]).toEqual([`${B}1:0`, [`${ULA}1:0`]]);
  });
});

describe("conversion", () => {
  test("to a static pool keeps every address, and satisfies requests for suffixes", async () => {
    const cluster = await servedCluster({}, requesting("::1:53"));
    const from = cluster.api.events.length;
    cluster.editPool("lan", {
      addresses: String(cluster.poolStatus("lan")["addresses"]).split(","),
      dynamicIPv6: null,
    });
    await changeTo(cluster, B);
    cluster.restart();
    await cluster.settle();
    expect([cluster.writes("services", from), cluster.writes("virtualips", from)]).toEqual([0, 0]);
    expect([cluster.prefix(), cluster.prefixCondition(), cluster.takeEvents()]).toEqual([undefined, "", []]);
  });

  test("to a dynamic pool keeps every address, even if a second prefix is advertised", async () => {
    const cluster = new LanCluster();
    cluster.advertise([A, B]);
    cluster.pool("lan", [IPV4_RANGE, `${B}1:0-${B}1:ff`]);
    cluster.service("web", { ...DUAL_STACK, policy: "RequireDualStack" });
    await cluster.settle();
    for (const node of cluster.alive) cluster.restartSpeaker(node);
    const from = cluster.api.events.length;
    cluster.editPool("lan", { addresses: [IPV4_RANGE], dynamicIPv6: { suffixes: [SUFFIXES] } });
    await cluster.settle();
    cluster.advertise([A, B]);
    await cluster.settle();
    expect([cluster.prefix(), cluster.writes("services", from), cluster.takeEvents()]).toEqual([B, 0, []]);
    await changeTo(cluster, C);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${C}1:0`]);
  });
});
