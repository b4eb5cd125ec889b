/** Tests that messages about very many items stay within the API server's size limits. See docs/troubleshooting.md. */
import { expect, test } from "@jest/globals";
import { warningEvent } from "../../../../controller/events/warning.ts";
import { createAllocations, setPools } from "../../../../controller/ipam/allocation/allocations.ts";
import { activePools, type Pools, setPool } from "../../../../controller/ipam/pools/pools.ts";
import { planPoolStatus } from "../../../../controller/pool-status/status.ts";
import { fields } from "../../../../lib/model/decode.ts";
import { readCrd, schemaOf, violations } from "../../../crds/schema.ts";
import { must, poolOf } from "../../../objects.ts";
import { conditionsOf, TestCluster } from "../test-cluster.ts";

const STATUS = schemaOf(readCrd("ippool.yaml")).properties?.["status"];

/** Checks that each pool's status conforms to the schema and is no longer being rewritten. */
async function expectFit(cluster: TestCluster, ...pools: readonly string[]): Promise<void> {
  for (const pool of pools) expect(STATUS && violations(STATUS, cluster.poolStatus(pool))).toEqual([]);
  const from = cluster.api.events.length;
  cluster.restart();
  await cluster.settle();
  expect(cluster.writes("ippools", from)).toBe(0);
}

test("lists the first of 400 overlapping pools and counts the rest", () => {
  const small = Array.from({ length: 400 }, (_, at) =>
    poolOf(`a-pool-with-a-rather-long-name-${at}`, [`10.0.${at % 256}.${at < 256 ? 0 : 128}/25`]),
  );
  const wide = poolOf("wide", ["10.0.0.0/8"], { priority: 1 });
  const pools = [...small, wide].reduce((all: Pools, pool) => setPool(all, pool.meta.name, pool), new Map());
  const allocations = createAllocations();
  setPools(allocations, activePools(pools));
  const { apply } = planPoolStatus(must(pools.get("wide")), allocations, 0);
  const status = fields(fields(apply)["status"]);
  expect(STATUS && violations(STATUS, status)).toEqual([]);
  expect(conditionsOf(status)[0]).toMatchObject({ message: expect.stringMatching(/^10\.0\.0\.0-.*; and 384 more$/) });
});

test("fits the status for 256 duplicate ranges", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", Array<string>(256).fill("fd99::1111:2222:3333:4444-fd99::1111:2222:3333:5555"));
  await cluster.settle();
  expect(cluster.poolCondition("first")).toMatch(/^True Valid: spec.addresses\[1\]: .*; and 239 more$/);
  await expectFit(cluster, "first");
});

test("fits the status for 256 invalid ranges and 256 that stay in effect", async () => {
  const cluster = new TestCluster();
  const good = Array.from({ length: 256 }, (_, at) => `10.0.${at}.1-10.0.${at}.100`);
  cluster.pool("first", good);
  await cluster.settle();
  cluster.editPool("first", { addresses: Array<string>(256).fill("fd99::9999-fd99::1111") });
  await cluster.settle();
  expect(cluster.poolCondition("first")).toMatch(
    /^False InvalidRange: .*; and 240 more\. Until this is fixed, .* remain in effect: 10\.0\.0\.1-.* and 240 more$/,
  );
  await expectFit(cluster, "first");
});

test("lists errors before informational notes, however many notes there are", async () => {
  const cluster = new TestCluster();
  cluster.pool("last", ["10.0.0.0/24", ...Array<string>(100).fill("10.0.0.0/24")]);
  cluster.pool("best", ["10.0.0.1/32"], { priority: 1 });
  await cluster.settle();
  expect(cluster.poolCondition("last")).toMatch(
    /^False Overlap: 10\.0\.0\.1-10\.0\.0\.1 is also in IPPool "best", .*; and 85 more$/,
  );
});

test("bounds the message for a request of any length, identically on every controller", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1/32"]);
  cluster.service("web", { annotations: { "berth.dev/pool": "ü".repeat(100_000) } });
  await cluster.settle();
  expect(cluster.serviceCondition("web")).toMatch(/^PoolNotFound: IPPool "ü+…/);
  const service = fields(fields(cluster.api.get("services", "default/web"))["status"]);
  for (const { message } of conditionsOf(service)) expect(Buffer.byteLength(`${message}`)).toBeLessThanOrEqual(32_768);
  const from = cluster.api.events.length;
  cluster.restart();
  await cluster.settle();
  expect(cluster.writes("services", from)).toBe(0);
  const notes = cluster.warnings.map((warning) => fields(warningEvent("n", warning, 0, "i").body)["note"]);
  expect(notes).toHaveLength(2);
  expect(notes[0]).toBe(notes[1]);
  expect(Buffer.byteLength(`${notes[0]}`)).toBeLessThanOrEqual(1_024);
});
