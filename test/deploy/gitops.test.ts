/** Tests how Flux and Argo CD assess pools and Services in each of their states. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "@jest/globals";
import { load } from "js-yaml";
import { fields, items, type Json, type JsonObject } from "../../lib/model/decode.ts";
import { TestCluster } from "../controller/scenarios/test-cluster.ts";
import { argoHealth, changedFields, fluxStatus } from "./gitops.ts";

const crd = load(readFileSync(new URL("../../crds/ippool.yaml", import.meta.url), "utf8")) as Json;

/** Returns the pool as the API server stores it: with its kind, and the schema's default for an unwritten status. */
function poolIn(scene: TestCluster, name = "first"): Json {
  const [version] = items(fields(fields(crd)["spec"])["versions"]);
  const root = fields(fields(fields(fields(version)["schema"])["openAPIV3Schema"])["properties"]);
  const object = fields(scene.api.get("ippools", name));
  return { kind: "IPPool", ...object, status: object["status"] ?? fields(root["status"])["default"] };
}

async function poolOf(addresses: readonly string[], spec: JsonObject = {}): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.pool("first", addresses, spec);
  await scene.settle();
  return scene;
}

describe("a pool", () => {
  test("is in progress when just applied and while no controller runs", () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1/32"]);
    expect(fluxStatus(poolIn(scene))).toBe("InProgress");
  });

  test("is ready both with free addresses and when full", async () => {
    const scene = await poolOf(["10.0.0.1/32"]);
    expect(fluxStatus(poolIn(scene))).toBe("Current");
    for (const name of ["web", "db"]) scene.service(name);
    await scene.settle();
    expect(scene.serviceCondition("db")).toMatch(/^PoolExhausted/);
    expect(fluxStatus(poolIn(scene))).toBe("Current");
  });

  test("is in progress after a change until the controller has seen it, then ready", async () => {
    const scene = await poolOf(["10.0.0.1/32"]);
    scene.editPool("first", { addresses: ["10.0.0.2/32"] });
    expect(fluxStatus(poolIn(scene))).toBe("InProgress");
    await scene.settle();
    expect(fluxStatus(poolIn(scene))).toBe("Current");
  });

  test.each([
    ["an invalid range", ["10.0.0.9-10.0.0.1"], {}],
    ["every address excluded", ["10.0.0.1/32"], { excluded: ["10.0.0.1/32"] }],
  ])("%s: not ready", async (_, addresses, spec) => {
    expect(fluxStatus(poolIn(await poolOf(addresses, spec)))).toBe("InProgress");
  });
});

test("a Service is in progress for Argo CD until it has an address", async () => {
  const scene = await poolOf(["10.0.0.1/32"]);
  for (const name of ["web", "db"]) scene.service(name);
  await scene.settle();
  const healthOf = (name: string) =>
    argoHealth({ kind: "Service", ...fields(scene.api.get("services", `default/${name}`)) });
  expect([healthOf("web"), healthOf("db")]).toEqual(["Healthy", "Progressing"]);
});

test("fields that the API server adds do not count as drift, but fields that it changes do", () => {
  const written = { a: [{ b: 1 }], c: "1000m" };
  expect(changedFields(written, { a: [{ b: 1, more: true }], c: "1000m", d: 1 })).toEqual([]);
  expect(changedFields(written, { a: [{ b: 1 }, {}], c: "1" })).toEqual([
    '.a: [{"b":1}] is [{"b":1},{}]',
    '.c: "1000m" is "1"',
  ]);
});
