/** A tenant that floods the API server with Services must delay only its own Services. See SECURITY.md. */
import { describe, expect, test } from "@jest/globals";
import { parseServiceWithRelevantAnnotations } from "../../../../controller/ipam/rules/relevant-annotations.ts";
import { longTest } from "../../../long-test.ts";
import { IS_FULL } from "../../../scale.ts";
import { TestCluster } from "../test-cluster.ts";

const SERVICES = IS_FULL ? 5_000 : 500;
/** The API server accepts 256 KiB of annotations per object. */
const LONG = "x".repeat(250_000);
const MANY = Array.from({ length: 25_000 }, () => "10.0.0.7").join();
const MISSPELT = Object.fromEntries(
  Array.from({ length: 4_000 }, (_, at) => [`berth.dev/pol-${"o".repeat(40)}${at}`, ""]),
);

/**
 * The annotations of the noisy tenant's Services. Every request is different, and they exceed what the tenant may have.
 */
const annotationsOf = (at: number): Readonly<Record<string, string>> => {
  const nonce = String(at);
  return at % 2 === 0 ? { "berth.dev/renumber": nonce } : { "berth.dev/pool": `pool-${nonce}-${"x".repeat(240)}` };
};

longTest("serves another tenant without delay while thousands of Services keep changing", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.0/16"], { quota: 10 });
  await cluster.settle();
  const serve = (name: string, user?: () => void): Promise<number> => {
    cluster.service(name, { namespace: "quiet" });
    return cluster.countRoundsUntil(() => cluster.addresses(name, "quiet").length > 0, user);
  };
  const alone = await serve("before");
  for (let at = 0; at < SERVICES; at++)
    cluster.service(`s${at}`, { namespace: "loud", annotations: annotationsOf(at) });
  const turns: number[] = [];
  let changes = SERVICES;
  const flood = (): void => {
    for (let count = 0; count < 50; count++)
      cluster.annotate(`s${++changes % SERVICES}`, annotationsOf(changes), "loud");
  };
  for (let turn = 0; turn < 40; turn++) {
    await cluster.countRoundsUntil(() => true, flood);
    if (turn % 10 === 0) turns.push(await serve(`s${turn}`, flood));
  }
  expect(turns).toEqual(turns.map(() => alone));
  const had = cluster.vips().flatMap(({ services }) => services.filter(({ namespace }) => namespace === "loud"));
  expect(had.length).toBeLessThanOrEqual(10);
});

test("assigns a freed address to the oldest Service, and the next one to a different tenant", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
  for (const name of ["a", "b"]) cluster.service(name);
  await cluster.settle();
  // Make every request different, so that the queue cannot skip identical ones.
  for (let at = 0; at < 100; at++) cluster.service(`s${at}`, { namespace: "loud", labels: { at: String(at) } });
  cluster.service("web", { namespace: "quiet" });
  await cluster.settle();
  for (const name of ["a", "b"]) cluster.delete(name);
  await cluster.settle();
  expect(
    cluster
      .vipTable()
      .map((line) => line.split(": ")[1])
      .sort(),
  ).toEqual(["loud/s0", "quiet/web"]);
});

describe("very large annotations", () => {
  test.each([
    ["an unrelated annotation", { "example.com/notes": LONG }],
    ["a very long pool name", { "berth.dev/pool": LONG }],
    ["thousands of addresses", { "berth.dev/ips": MANY }],
    ["thousands of misspelt annotations", MISSPELT],
  ])("%s: caches little of it and names the mistake", async (_, annotations) => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.0/24"]);
    cluster.service("web", { annotations });
    await cluster.settle();
    const kept = parseServiceWithRelevantAnnotations(cluster.api.get("services", "default/web") ?? null);
    expect(JSON.stringify(kept?.meta.annotations).length).toBeLessThan(5_000);
    const isOthers = "example.com/notes" in annotations;
    const reasons = cluster.warnings.map(({ reason }) => reason);
    expect(reasons).toEqual(isOthers ? [] : [expect.stringMatching(/^(PoolNotFound|BadRequest|UnknownAnnotation)$/)]);
  });
});
