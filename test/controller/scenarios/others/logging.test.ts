/**
 * Tests the controller's log. Every decision about an address is logged with its reason. Only the names and addresses
 * of objects appear.
 */
import { expect, test } from "@jest/globals";
import { createWarningSender } from "../../../../controller/events/sender.ts";
import { createLogger, type LogLevel } from "../../../../lib/runtime/log.ts";
import { clientOf } from "../../../lib/kube/memory-api.ts";
import { TestCluster } from "../test-cluster.ts";

function logged(level: LogLevel) {
  const lines: string[] = [];
  const log = createLogger({ name: "c", level, sink: { write: (line) => lines.push(line) } });
  const cluster = new TestCluster({ log });
  const clock = { monotonicMs: () => cluster.now, wallMs: () => cluster.now };
  const warn = createWarningSender({ api: clientOf(async () => ({})), clock, log, instance: "pod" });
  /** Returns `reason object: message` for each line logged since the last call. */
  const takeLogLines = async (): Promise<readonly string[]> => {
    await cluster.settle();
    for (const warning of cluster.warnings.splice(0)) warn(warning);
    const parsed = lines.splice(0).map((line) => JSON.parse(line));
    return parsed.map((one) => `${one.reason} ${one.service ?? one.object ?? one.address}: ${one.msg}`);
  };
  return { cluster, takeLogLines, lines, warn };
}

test("logs when an address is assigned, refused, changed, released and freed", async () => {
  const { cluster, takeLogLines } = logged("info");
  cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
  cluster.service("web");
  expect(await takeLogLines()).toEqual(["Assigned default/web: 10.0.0.1 from IPPool first"]);
  cluster.service("db", { annotations: { "berth.dev/ips": "10.0.0.1" } });
  expect(await takeLogLines()).toEqual([
    expect.stringMatching(/^AddressInUse db: 10\.0\.0\.1 is in use by default\/web/),
  ]);
  cluster.annotate("web", { "berth.dev/renumber": "1" });
  const moved = await takeLogLines();
  expect(moved).toContain("Assigned default/web: 10.0.0.2 from IPPool first (renumber 1)");
  expect(moved).toContain("released 10.0.0.1: Released address");
  expect(moved).toContain("Assigned default/db: 10.0.0.1 from IPPool first");
  cluster.edit("db", { spec: { type: "ClusterIP" } });
  expect(await takeLogLines()).toEqual([
    "released default/db: Service is no longer managed by Berth",
    "released 10.0.0.1: Released address",
  ]);
  cluster.delete("web");
  expect(await takeLogLines()).toEqual(["released 10.0.0.2: Released address"]);
});

test("logs the outcome of every reconcile at debug level, without private Service data", async () => {
  const { cluster, takeLogLines, lines, warn } = logged("debug");
  cluster.pool("first", ["10.0.0.1/32"]);
  const secret = "hunter2";
  const applied = { "kubectl.kubernetes.io/last-applied-configuration": secret, "example.com/password": secret };
  cluster.service("web", { annotations: applied, labels: { owner: secret }, selector: { app: secret } });
  cluster.service("db", { annotations: { ...applied, "berth.dev/ipz": secret } });
  await cluster.settle();
  cluster.delete("web");
  await cluster.settle();
  for (const warning of cluster.warnings) warn(warning);
  expect(lines.join("")).toContain('"service":"default/web","outcome":"assigned"');
  expect(lines.join("")).toContain("PoolExhausted");
  expect(lines.join("")).not.toContain(secret);
  await takeLogLines();
});
