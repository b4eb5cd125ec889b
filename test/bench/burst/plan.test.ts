import { describe, expect, test } from "@jest/globals";
import { formatFigure } from "../figures.ts";
import {
  actorsFor,
  burstName,
  burstNames,
  countRequests,
  countWrites,
  RESTART,
  summariseBurst,
  summariseIdle,
  sumOf,
  writesBetween,
} from "./plan.ts";

describe("the figure names", () => {
  test("match the documentation and are unique", () => {
    expect(new Set(burstNames).size).toBe(burstNames.length);
    const documented = [
      "burst/bare/1000",
      "burst/ideal/1000",
      "burst/asked/1000",
      "burst/1000",
      "burst/10000",
      "restart/10000",
    ];
    expect(burstNames).toEqual(expect.arrayContaining(documented));
  });

  test("a burst of Berth also runs its baselines, and the other bursts run alone", () => {
    expect(actorsFor(1_000, new Set([burstName("berth", 1_000)]))).toEqual(["bare", "ideal", "berth"]);
    expect(actorsFor(1_000, new Set([burstName("bare", 1_000)]))).toEqual(["bare"]);
    expect(actorsFor(1_000, new Set([RESTART]))).toEqual([]);
    expect(actorsFor(10_000, new Set([RESTART]))).toEqual(["berth"]);
    expect(actorsFor(1_000, new Set([burstName("asked", 1_000)]))).toEqual(["ideal", "berth", "asked"]);
    expect(actorsFor(1_000, new Set(burstNames))).toEqual(["bare", "ideal", "berth", "asked"]);
  });
});

describe("the API server's counters", () => {
  const metrics = (services: number, leases: number) =>
    [
      "# TYPE apiserver_request_total counter",
      `apiserver_request_total{code="200",component="apiserver",dry_run="",group="",resource="services",scope="resource",subresource="status",verb="PATCH",version="v1"} ${services}`,
      `apiserver_request_total{code="409",component="apiserver",dry_run="",group="",resource="services",scope="resource",subresource="status",verb="PATCH",version="v1"} 2`,
      `apiserver_request_total{code="200",group="coordination.k8s.io",resource="leases",subresource="",verb="PATCH"} ${leases}`,
      `apiserver_request_total{code="200",group="berth.dev",resource="virtualips",subresource="",verb="LIST"} 7`,
      `apiserver_request_total{code="201",group="berth.dev",resource="virtualips",subresource="",verb="POST"} 1e+03`,
      `apiserver_request_terminations_total{resource="services",verb="POST"} 5`,
    ].join("\n");

  test("sums writes over their status codes, and ignores reads and Leases", () => {
    expect(countWrites(metrics(10, 50))).toEqual({ "PATCH services/status": 12, "POST berth.dev/virtualips": 1_000 });
  });

  test("omits unchanged counters from the difference", () => {
    const writes = writesBetween(countWrites(metrics(10, 50)), countWrites(metrics(13, 60)));
    expect(writes).toEqual({ "PATCH services/status": 3 });
    expect(sumOf(writes)).toBe(3);
    expect(sumOf(writes, (key) => key.startsWith("POST"))).toBe(0);
  });
});

test("counts an idle controller's requests from the audit log, with Leases and new watches separate", () => {
  const event = (verb: string, resource: string, more: object = {}) =>
    JSON.stringify({ kind: "Event", verb, objectRef: { resource, ...more } });
  const lease = event("patch", "leases", { apiGroup: "coordination.k8s.io", name: "berth-controller" });
  const requests = countRequests([
    ...[lease, lease, lease],
    ...[event("watch", "services"), event("list", "nodes"), event("patch", "services", { subresource: "status" })],
    JSON.stringify({ kind: "Event", verb: "get", requestURI: "/version" }),
  ]);
  expect(requests).toMatchObject({
    "patch coordination.k8s.io/leases": 3,
    "patch services/status": 1,
    "get /version": 1,
  });
  const line = JSON.parse(
    formatFigure({ name: "rest", unit: "requests", ...summariseIdle({ requests, seconds: 60 }) }),
  );
  expect(line).toMatchObject({ value: 3, writes: 1, watches: 1, leases: 3, seconds: 60 });
});

describe("the figure", () => {
  const round = (seconds: number, latencyMs: number) => ({
    seconds,
    latenciesMs: [1, 2, latencyMs],
    cpuS: seconds / 100,
    writes: {
      "POST berth.dev/virtualips": 10,
      "PATCH services/status": 11,
      "POST services": 10,
      "APPLY berth.dev/ippools/status": 3,
      "POST events.k8s.io/events": 1,
    },
  });

  test("reports the total time, per-address p50 and p99, and ratios of medians to three digits", () => {
    const measured = summariseBurst([round(3, 30), round(1, 50), round(2.1234, 40)], 10, { bare: 1, ideal: 2 });
    const line = JSON.parse(formatFigure({ name: "burst/10", unit: "s", ...measured }));
    expect(line).toMatchObject({ n: 3, value: 2.123, p50: 2, p99: 40, ratioToBare: 2.123, ratioToIdeal: 1.062 });
    expect(line).toMatchObject({ writesPerAddress: 2.1, poolWrites: 3, events: 1, perSecond: 5, cpuMs: 2.12 });
  });

  test("reports only the time when no controller assigns addresses", () => {
    const measured = summariseBurst([{ seconds: 2, latenciesMs: [], writes: {}, cpuS: 0 }], 10, {});
    expect(measured.also).toEqual({ value: 2, p50: 2, p99: 2, max: 2, perSecond: 5 });
  });
});

test("a handful of writes in a large burst is not rounded away", () => {
  const writes = { "POST events.k8s.io/events": 3, "APPLY berth.dev/ippools/status": 7 };
  const measured = summariseBurst([{ seconds: 9, latenciesMs: [1], writes, cpuS: 1 }], 1_000, {});
  expect(measured.also).toMatchObject({ events: 3, poolWrites: 7 });
});
