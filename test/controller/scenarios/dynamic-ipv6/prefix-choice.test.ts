/** Which prefix a pool with dynamicIPv6 takes, when, and what its conditions say. */

import { describe, expect, test } from "@jest/globals";
import { renderMetrics } from "../../../../lib/runtime/metrics.ts";
import { A, B, C, DUAL_STACK, IPV4_RANGE, LanCluster, NODES, servedCluster, ULA } from "./lan-cluster.ts";

describe("the first prefix", () => {
  test("a pool without a prefix serves IPv4, and its Services say why they lack IPv6", async () => {
    const cluster = new LanCluster();
    cluster.advertise([]);
    cluster.dynamicPool("lan", { addresses: [IPV4_RANGE] });
    cluster.service("both", DUAL_STACK);
    cluster.service("named", { families: ["IPv6"], annotations: { "berth.dev/pool": "lan" } });
    cluster.service("suffix", { families: ["IPv6"], annotations: { "berth.dev/ips": "::1:0" } });
    await cluster.settle();
    const cause = `IPPool "lan" has no IPv6 prefix yet (see the pool's IPv6Prefix condition)`;
    expect(["both", "named", "suffix"].map((name) => cluster.serviceCondition(name))).toEqual([
      `PartlyAssigned: 10.0.0.1 from IPPool lan; ${cause}`,
      `PoolNotReady: ${cause}`,
      `PoolNotReady: ${cause}`,
    ]);
    expect(cluster.poolCondition("lan")).toMatch(/^False NoIPv6Prefix/);
    expect(cluster.poolStatus("lan")["addresses"]).toBe(`${IPV4_RANGE},::1:0-::1:ff`);
    cluster.advertise([ULA, A]);
    await cluster.settle();
    expect(["both", "named", "suffix"].map((name) => cluster.addresses(name))).toEqual([
      ["10.0.0.1", `${A}1:1`],
      [`${A}1:2`],
      [`${A}1:0`],
    ]);
    expect(cluster.poolCondition("lan")).toMatch(/^True Valid/);
    expect(cluster.poolStatus("lan")).toMatchObject({ addresses: `${IPV4_RANGE},${A}1:0-${A}1:ff`, totalIPv6: 256 });
    expect(cluster.takeEvents().filter((event) => event.startsWith("lan "))).toEqual([]);
  });

  test("the first node to report does not decide", async () => {
    const cluster = new LanCluster();
    cluster.advertise([C]);
    for (const node of ["n2", "n3"]) cluster.restartSpeaker(node);
    cluster.dynamicPool();
    await cluster.settle();
    expect(cluster.prefixCondition()).toMatch(/^False WaitingForSpeakers: The speakers on n2, n3 have not/);
    cluster.advertise([A], ["n2", "n3"]);
    await cluster.settle();
    expect(cluster.prefix()).toBe(A);
  });

  test("a second router's prefix that arrives within half a second is a tie", async () => {
    const cluster = new LanCluster();
    cluster.dynamicPool();
    cluster.advertise([A]);
    await cluster.settle(400);
    cluster.advertise([A, B]);
    await cluster.settle();
    expect([cluster.prefix(), cluster.prefixCondition()]).toEqual([
      undefined,
      expect.stringMatching(/^False Ambiguous/),
    ]);
  });

  test("half of the nodes are no majority", async () => {
    const cluster = new LanCluster();
    cluster.advertise([A], ["n1", "n2"]);
    cluster.advertise([], ["n3", "n4"]);
    cluster.dynamicPool();
    await cluster.settle();
    expect(cluster.prefix()).toBeUndefined();
    expect(cluster.prefixCondition()).toMatch(/^False TooFewNodes: .* only 2 of 4 selected nodes/);
  });

  test("only the selected nodes and interfaces count", async () => {
    const cluster = new LanCluster();
    cluster.advertise([C], ["n2", "n3"]);
    cluster.report("n1", { eth0: { prefixes: [B] }, lan0: { prefixes: [A] } });
    const body = { metadata: { labels: { edge: "yes" } } };
    cluster.api.call({ verb: "patch", path: "/api/v1/nodes/n1", body, patch: "merge" });
    cluster.dynamicPool("lan", { l2: { interfaces: ["lan*"], nodeSelector: { matchLabels: { edge: "yes" } } } });
    await cluster.settle();
    expect(cluster.prefix()).toBe(A);
  });
});

describe("Services keep their addresses", () => {
  test.each<[string, (cluster: LanCluster) => void, RegExp]>([
    ["a second prefix appears", (cluster) => cluster.advertise([A, B]), /^True Advertised/],
    ["one node still reports the prefix", (cluster) => cluster.advertise([B], ["n2", "n3"]), /^True Advertised/],
    ["the router is down", (cluster) => cluster.advertise([]), /^False NotAdvertised: No router/],
    ["only a ULA is left", (cluster) => cluster.advertise([ULA]), /^False NotAdvertised: .*fd00:1::.64, outside/],
    ["two routers disagree", (cluster) => cluster.advertise([B, C]), /^False Ambiguous: 2001:db8:b::.64, 2001:db8:c/],
    ["all speakers are down", (cluster) => cluster.alive.clear(), /^False WaitingForSpeakers/],
    [
      "one node sees another prefix while the router is down",
      (cluster) => {
        cluster.advertise([]);
        cluster.advertise([C], ["n2"]);
      },
      /^False TooFewNodes: .* only 1 of 3 selected nodes \(n2\)/,
    ],
    [
      "no node has an address in the new prefix",
      (cluster) => {
        for (const node of NODES) cluster.report(node, { eth0: { prefixes: [B], configured: [A] } });
      },
      /^False NoNodeAddress: .*accept_ra/,
    ],
    [
      "the LAN's switch is off, and the nodes have a second network",
      (cluster) => {
        for (const node of NODES)
          cluster.report(node, { eth0: { prefixes: [A], carrier: false }, eth1: { prefixes: [C] } });
      },
      /^False WaitingForSpeakers/,
    ],
  ])("if %s", async (_, change, condition) => {
    const cluster = await servedCluster();
    change(cluster);
    await cluster.settle(90_000);
    expect([cluster.prefix(), cluster.addresses("web")]).toEqual([A, ["10.0.0.1", `${A}1:0`]]);
    expect(cluster.prefixCondition()).toMatch(condition);
    expect(cluster.poolCondition("lan")).toMatch(/^True/);
    const [status, ...text] = cluster.prefixCondition().split(" ");
    expect(cluster.takeEvents()).toEqual(status === "True" ? [] : [`lan ${text.join(" ")}`]);
  });

  test("while the only speaker that sees the prefix restarts", async () => {
    const cluster = await servedCluster();
    cluster.advertise([C], ["n2", "n3"]);
    cluster.restartSpeaker("n1");
    await cluster.settle(50_000);
    cluster.advertise([A], ["n1"]);
    await cluster.settle(20_000);
    expect(cluster.prefix()).toBe(A);
  });

  test("with its condition, while a restarted controller has yet to see a renewal", async () => {
    const cluster = await servedCluster();
    const condition = cluster.prefixCondition();
    cluster.alive.clear();
    cluster.restart();
    await cluster.settle(5_000);
    expect([cluster.prefix(), cluster.prefixCondition()]).toEqual([A, condition]);
  });

  test("when a restarted controller finds an earlier prefix in the Leases of nodes that are off", async () => {
    const cluster = await servedCluster();
    for (const node of ["n2", "n3"]) cluster.alive.delete(node);
    cluster.advertise([B], ["n1"]);
    await cluster.settle(150_000);
    cluster.advertise([], ["n1"]);
    cluster.restart();
    await cluster.settle(90_000);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${B}1:0`]);
  });

  test("when the prefix is withdrawn, and the nodes have another one on a second network", async () => {
    const cluster = await servedCluster();
    const iot = { prefixes: [C], subnet: "10.0.20.0/24" };
    for (const node of NODES) cluster.report(node, { eth0: { prefixes: [], configured: [A] }, iot });
    await cluster.settle(90_000);
    expect(cluster.prefix()).toBe(A);
    for (const node of NODES) cluster.report(node, { eth0: { prefixes: [B], configured: [A, B] }, iot });
    await cluster.settle(1_000);
    expect(cluster.prefix()).toBe(B);
  });

  test("when the nodes drop their addresses in the withdrawn prefix, and have another on a second network", async () => {
    const cluster = await servedCluster();
    const iot = { prefixes: [C], subnet: "10.0.20.0/24" };
    for (const node of NODES) cluster.report(node, { eth0: { prefixes: [] }, iot });
    await cluster.settle(90_000);
    expect(cluster.prefix()).toBe(A);
    for (const node of NODES) cluster.report(node, { eth0: { prefixes: [B] }, iot });
    await cluster.settle(1_000);
    expect(cluster.prefix()).toBe(B);
  });

  test("when a new leader's Lease watch still shows the previous prefix", async () => {
    const cluster = await servedCluster();
    const since = cluster.api.events.length;
    cluster.advertise([B]);
    await cluster.settle();
    cluster.alive.clear();
    cluster.failOverWithStalledWatch("leases", since);
    await cluster.settle(30_000);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${B}1:0`]);
  });

  test("when only a node on another network is left running, until within excludes the prefix", async () => {
    const cluster = await servedCluster();
    cluster.report("n3", { eth0: { prefixes: [C], subnet: "10.0.20.0/24" } });
    for (const node of ["n1", "n2"]) cluster.alive.delete(node);
    await cluster.settle(150_000);
    expect(cluster.prefix()).toBe(A);
    expect(cluster.prefixCondition()).toMatch(/^False NotAdvertised: .*only on other networks: 2001:db8:c::.64/);
    cluster.editPool("lan", { dynamicIPv6: { within: `${C}/48` } });
    await cluster.settle();
    expect(cluster.prefix()).toBe(C);
  });

  test("when a second router's prefix leads only until the nodes have addresses in the new one", async () => {
    const cluster = await servedCluster();
    for (const node of NODES) cluster.report(node, { eth0: { prefixes: [B, C], configured: [A, C] } });
    await cluster.settle(3_000);
    cluster.advertise([B, C]);
    await cluster.settle();
    expect([cluster.prefix(), cluster.prefixCondition()]).toEqual([A, expect.stringMatching(/^False Ambiguous/)]);
  });

  test("when a node on another network is the first to return after an outage", async () => {
    const cluster = await servedCluster();
    cluster.alive.clear();
    await cluster.settle(90_000);
    cluster.advertise([C], ["n3"]);
    await cluster.settle(20_000);
    expect(cluster.prefix()).toBe(A);
  });
});

describe("a change", () => {
  test("takes half a second, even just after another status write", async () => {
    const cluster = await servedCluster();
    cluster.service("other");
    await cluster.settle(1);
    for (const node of NODES) cluster.report(node, { eth0: { prefixes: [B], configured: [A] } });
    await cluster.settle(1);
    cluster.advertise([B]);
    await cluster.settle(501);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${B}1:0`]);
  });

  test("follows the previous one after a minute at the earliest", async () => {
    const cluster = await servedCluster();
    cluster.advertise([B]);
    await cluster.settle(1_000);
    cluster.advertise([C]);
    await cluster.settle(59_000);
    expect([cluster.prefix(), cluster.prefixCondition()]).toEqual([B, expect.stringMatching(/^False Changing/)]);
    await cluster.settle(1_000);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${C}1:0`]);
  });

  test.each<[string, (cluster: LanCluster) => void]>([
    ["is dead", (cluster) => cluster.alive.delete("n1")],
    ["has lost carrier", (cluster) => cluster.report("n1", { eth0: { prefixes: [A], carrier: false } })],
    ["never reports", (cluster) => cluster.restartSpeaker("n1")],
  ])("does not wait for a node that %s for over a minute", async (_, fail) => {
    const cluster = await servedCluster();
    fail(cluster);
    await cluster.settle(80_000);
    cluster.advertise([B], ["n2", "n3"]);
    await cluster.settle(1_000);
    expect(cluster.prefix()).toBe(B);
  });

  test("follows nodes that have left all subnets of the old network", async () => {
    const cluster = await servedCluster();
    for (const node of NODES) cluster.report(node, { eth0: { prefixes: [B], subnet: "10.0.20.0/24" } });
    await cluster.settle(1_000);
    expect(cluster.prefix()).toBe(B);
  });

  test("goes to the prefix in which most nodes have an address, and names the other nodes", async () => {
    const cluster = await servedCluster();
    cluster.report("n1", { eth0: { prefixes: [B, C] } });
    cluster.report("n2", { eth0: { prefixes: [B, C], configured: [C] } });
    cluster.report("n3", { eth0: { prefixes: [B, C], configured: [] } });
    await cluster.settle();
    expect(cluster.prefix()).toBe(C);
    expect(cluster.prefixCondition()).toMatch(/^True Advertised: .*no address in it: n3\. .*accept_ra/);
  });

  test("is not undone by a status write from a stale cache", async () => {
    const cluster = await servedCluster();
    cluster.service("other");
    cluster.atWrite = async () => {
      const path = cluster.process.next?.path ?? "";
      if (!path.endsWith("lan/status")) return "go on";
      cluster.atWrite = undefined;
      cluster.api.call({ verb: "patch", path, body: { status: { ipv6Prefix: `${B}/64` } }, patch: "merge" });
      cluster.advertise([A, B]);
      return "go on";
    };
    await cluster.settle();
    expect(cluster.prefix()).toBe(B);
  });
});

describe("an edit of within that excludes the prefix", () => {
  test("takes effect at once, even after a recent change", async () => {
    const cluster = await servedCluster();
    cluster.advertise([B]);
    await cluster.settle();
    cluster.advertise([A, B]);
    cluster.editPool("lan", { dynamicIPv6: { within: `${A}/48` } });
    await cluster.settle(1_000);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", `${A}1:0`]);
  });

  test("stops allocation in it if there is no successor", async () => {
    const cluster = await servedCluster();
    cluster.editPool("lan", { dynamicIPv6: { within: "fc00::/7" } });
    cluster.service("late", DUAL_STACK);
    await cluster.settle();
    expect([cluster.prefix(), cluster.addresses("web"), cluster.addresses("late")]).toEqual([
      undefined,
      ["10.0.0.1", `${A}1:0`],
      ["10.0.0.2"],
    ]);
    cluster.advertise([A, ULA]);
    await cluster.settle();
    expect([cluster.addresses("web")[1], cluster.addresses("late")[1]]).toEqual([`${ULA}1:0`, `${ULA}1:1`]);
  });
});

test.each([
  [{ dynamicIPv6: { suffixes: [`${A}1:0/120`] } }, 'InvalidRange: spec.dynamicIPv6.suffixes[0]: "2001:db8:a::1:0/120"'],
  [{ dynamicIPv6: { suffixes: ["::1:ff-::1:0"] } }, 'InvalidRange: spec.dynamicIPv6.suffixes[0]: "::1:ff-::1:0"'],
  [{ dynamicIPv6: { suffixes: ["10.0.0.1"] } }, 'InvalidRange: spec.dynamicIPv6.suffixes[0]: "10.0.0.1"'],
  [{ dynamicIPv6: { suffixes: [] } }, "InvalidRange: spec.dynamicIPv6.suffixes is empty"],
  [{ dynamicIPv6: { within: "2001:db8::/80" } }, 'InvalidRange: spec.dynamicIPv6.within: "2001:db8::/80"'],
  [{ dynamicIPv6: { within: "10.0.0.0/8" } }, 'InvalidRange: spec.dynamicIPv6.within: "10.0.0.0/8"'],
  [{ bgp: {} }, "InvalidRoute: spec.dynamicIPv6: must not be combined with spec.bgp"],
])("after the invalid edit %j, the last valid spec still follows the prefix", async (spec, problem) => {
  const cluster = await servedCluster({ addresses: undefined }, { families: ["IPv6"] });
  cluster.editPool("lan", spec);
  await cluster.settle();
  expect(cluster.poolCondition("lan")).toContain(`False ${problem}`);
  cluster.restart();
  await cluster.settle();
  cluster.advertise([B]);
  await cluster.settle();
  expect(cluster.addresses("web")).toEqual([`${B}1:0`]);
});

test("the speakers are asked to report only while a pool has dynamicIPv6", async () => {
  const cluster = await servedCluster();
  const request = () => cluster.process.leaseAnnotations(false)["berth.dev/report-ipv6-prefixes"];
  cluster.restart();
  expect(request()).toBe("true");
  cluster.editPool("lan", { dynamicIPv6: null });
  await cluster.settle();
  expect(request()).toBeUndefined();
});

test("metrics show whether the prefix is advertised, and count its changes", async () => {
  const read = async (series: string) => {
    const line = (await renderMetrics()).split("\n").find((one) => one.startsWith(`${series} `));
    return line === undefined ? undefined : Number(line.split(" ")[1]);
  };
  const changesBefore = (await read("berth_ipv6_prefix_changes_total")) ?? 0;
  const cluster = new LanCluster();
  cluster.dynamicPool("measured");
  const advertised = [];
  for (const prefixes of [[A], [], [B]]) {
    cluster.advertise(prefixes);
    await cluster.settle();
    advertised.push(await read('berth_pool_ipv6_prefix_advertised{pool="measured"}'));
  }
  cluster.deletePool("measured");
  await cluster.settle();
  advertised.push(await read('berth_pool_ipv6_prefix_advertised{pool="measured"}'));
  expect(advertised).toEqual([1, 0, 1, undefined]);
  expect(await read("berth_ipv6_prefix_changes_total")).toBe(changesBefore + 1);
});
