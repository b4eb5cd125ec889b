/** A VirtualIP gets its pool's BGP rules, and keeps them until its routes are withdrawn. */
import { expect, test } from "@jest/globals";
import { bgpRulesJson, NO_LAYER2, usesLayer2 } from "../../../../lib/model/bgp/rules.ts";
import type { JsonObject } from "../../../../lib/model/decode.ts";
import { parseIPPool } from "../../../../lib/model/ip-pool.ts";
import { NEXT_ADDRESSES_ANNOTATION } from "../../../../lib/model/next-addresses.ts";
import { renderMetrics } from "../../../../lib/runtime/metrics.ts";
import { must } from "../../../objects.ts";
import { TestCluster } from "../test-cluster.ts";
import { ADDRESS, announcingCluster } from "./bgp-cluster.ts";

test.each([
  { spec: {}, layer2: true, bgp: undefined },
  { spec: { bgp: {} }, layer2: false, bgp: { peers: undefined } },
  { spec: { bgp: { peers: [] } }, layer2: false, bgp: { peers: [] } },
  { spec: { bgp: { peers: ["a"] }, l2: {} }, layer2: true, bgp: { peers: ["a"] } },
])("a pool with $spec", async ({ spec, layer2, bgp }) => {
  const cluster = new TestCluster({ withoutSpeaker: true });
  cluster.pool("first", ["10.0.0.0/29"], spec);
  cluster.service("web");
  await cluster.settle();
  const vip = must(cluster.vips()[0]);
  expect([usesLayer2(vip), vip.bgp]).toEqual([layer2, bgp]);
  // Only in layer 2 could the first address be the network address of a subnet that no speaker has reported yet.
  expect(vip.address).toBe(layer2 ? "10.0.0.1" : "10.0.0.0");
  expect(cluster.process.leaseAnnotations()[NEXT_ADDRESSES_ANNOTATION]?.includes("first")).toBe(layer2);
});

test("an edit of the pool's bgp block reaches its addresses", async () => {
  const cluster = await announcingCluster();
  cluster.editPool("routed", { bgp: { peers: ["other"] } });
  await cluster.run();
  expect(cluster.vips()).toMatchObject([{ bgp: { peers: ["other"] }, l2: NO_LAYER2 }]);
  cluster.editPool("routed", { bgp: null });
  await cluster.run();
  expect(cluster.vips().map((vip) => [usesLayer2(vip), vip.bgp])).toEqual([[true, undefined]]);
});

test.each<readonly [string, (cluster: TestCluster) => void]>([
  ["its pool is deleted", (cluster) => cluster.deletePool("routed")],
  ["its VirtualIP is deleted", (cluster) => cluster.deleteVip(ADDRESS)],
  ["its pool becomes invalid", (cluster) => cluster.editPool("routed", { addresses: ["fd00::9-fd00::1"], bgp: null })],
  [
    "it has left its pool and its VirtualIP is deleted",
    (cluster) => {
      cluster.editPool("routed", { addresses: ["10.0.1.0/24"] });
      cluster.deleteVip(ADDRESS);
    },
  ],
])("an address keeps its rules, also under a new leader, after %s", async (_, change) => {
  const cluster = await announcingCluster();
  change(cluster);
  await cluster.run();
  cluster.restart();
  await cluster.run();
  expect(cluster.vips()).toEqual([expect.objectContaining({ address: ADDRESS, bgp: {}, l2: NO_LAYER2 })]);
});

test("an address is reused as soon as the last node has withdrawn it", async () => {
  const cluster = await announcingCluster();
  cluster.delete("web");
  cluster.service("next");
  cluster.report("n1");
  cluster.patchLease("n2", { metadata: { annotations: { "berth.dev/leaving": "true" } } });
  await cluster.run(15);
  cluster.restart();
  await cluster.run(15);
  expect(cluster.vips()).toEqual([expect.objectContaining({ services: [], bgp: {}, l2: NO_LAYER2 })]);
  cluster.report("n2");
  await cluster.settle(0);
  expect(cluster.addresses("next")).toEqual([ADDRESS]);
});

test("an address that no longer uses BGP also waits for the withdrawal", async () => {
  const cluster = await announcingCluster();
  cluster.editPool("routed", { bgp: null });
  cluster.deletePeer("tor");
  await cluster.run();
  cluster.delete("web");
  await cluster.run();
  expect(cluster.vipTable()).toEqual([`${ADDRESS} of routed: `]);
  for (const node of cluster.alive) cluster.report(node, { sessions: [] });
  await cluster.run(1);
  expect(cluster.vips()).toEqual([]);
});

test("a dead node blocks the release only until its Lease expires", async () => {
  const cluster = await announcingCluster();
  cluster.alive.delete("n2");
  cluster.delete("web");
  cluster.report("n1");
  await cluster.run(8);
  expect(cluster.vips()).toHaveLength(1);
  await cluster.run(2);
  expect(cluster.vips()).toEqual([]);
});

const AGGREGATE = { prefixLength: { ipv4: 24 }, communities: ["no-export"], med: 0 };

async function aggregatingCluster(): Promise<TestCluster> {
  const cluster = new TestCluster({ withoutSpeaker: true });
  cluster.pool("routed", ["10.0.0.0/25", "10.0.0.128-10.0.1.255"], { bgp: { routes: [AGGREGATE] } });
  cluster.service("web");
  await cluster.settle();
  return cluster;
}

const routesOf = (cluster: TestCluster) => bgpRulesJson(must(must(cluster.vips()[0]).bgp));

test.each<readonly [JsonObject, string]>([
  [
    { addresses: ["10.0.0.0-10.0.0.254"] },
    "prefixLength.ipv4: 24 gives 10.0.0.0/24, which reaches beyond the pool's range 10.0.0.0-10.0.0.254",
  ],
  [{ excluded: ["10.0.1.7"] }, "prefixLength.ipv4: 24 gives 10.0.1.0/24, which reaches beyond"],
  [
    { addresses: ["10.0.0.0/24", "fd00::1-fd00::ff"], bgp: { routes: [{ prefixLength: { ipv6: 120 } }] } },
    "prefixLength.ipv6: 120 gives fd00::/120",
  ],
  [{ bgp: { routes: [{ communities: ["1:2:4294967296"] }] } }, 'communities: "1:2:4294967296" is out of range'],
  [{ bgp: { peers: ["a"], routes: [{ peers: ["b"] }] } }, 'peers: "b" is not in spec.bgp.peers'],
])("the edit %j is reported, and the routes stay", async (edit, message) => {
  const cluster = await aggregatingCluster();
  cluster.editPool("routed", edit);
  await cluster.settle();
  const { conditions } = must(parseIPPool(cluster.api.get("ippools", "routed") ?? null));
  expect(conditions.find(({ type }) => type === "Ready")).toMatchObject({
    status: "False",
    reason: "InvalidRoute",
    message: expect.stringContaining(`spec.bgp.routes[0].${message}`),
  });
  expect(routesOf(cluster)).toEqual({ routes: [AGGREGATE] });
  expect(await renderMetrics()).toContain("berth_pools_invalid 1\n");
});

test.each<readonly [string, (cluster: TestCluster) => void]>([
  ["has left its pool", (cluster) => cluster.editPool("routed", { addresses: ["10.0.1.0/24"] })],
  ["has lost its pool", (cluster) => cluster.deletePool("routed")],
])("an address that %s gets a host route instead of the aggregate", async (_, change) => {
  const cluster = await aggregatingCluster();
  change(cluster);
  await cluster.settle();
  expect(routesOf(cluster)).toEqual({ routes: [{ communities: ["no-export"], med: 0 }] });
});

test("a recreated VirtualIP gets its aggregate back", async () => {
  const cluster = await aggregatingCluster();
  cluster.deleteVip("10.0.0.0");
  await cluster.settle();
  expect(routesOf(cluster)).toEqual({ routes: [AGGREGATE] });
});
