import { setImmediate as settled } from "node:timers/promises";
import { expect, test } from "@jest/globals";
import { createWarningSender } from "../../../controller/events/sender.ts";
import { KubeError } from "../../../lib/kube/errors.ts";
import { asText, fields, type Json } from "../../../lib/model/decode.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { serviceOf } from "../../objects.ts";
import { respondingWith } from "../recording-client.ts";

test("carries on when a warning event cannot be written", async () => {
  const { api, calls } = respondingWith(() => {
    throw new KubeError("api-refused", "the namespace is being terminated", { status: 403 });
  });
  const warn = createWarningSender({
    api,
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    log: silentLogger,
    instance: "pod",
  });
  const warning = {
    kind: "Service",
    apiVersion: "v1",
    meta: serviceOf("web").meta,
    reason: "NoPool",
    action: "AssignAddress",
    message: "m",
  } as const;
  warn(warning);
  warn(warning);
  await settled();
  expect(calls).toEqual(["create /apis/events.k8s.io/v1/namespaces/default/events"]);
});

test("adds a repeated warning to the existing event, even from another process", async () => {
  const events = new Map<string, Json>();
  const { api, calls } = respondingWith((verb, path, body) => {
    const name = asText(fields(fields(body)["metadata"])["name"]) ?? path.slice(path.lastIndexOf("/") + 1);
    const found = events.get(name);
    if (verb === "create" && found !== undefined) throw new KubeError("conflict", "it exists", { status: 409 });
    if (verb !== "get") events.set(name, { ...fields(found), ...fields(body) });
    return events.get(name) ?? null;
  });
  const { meta } = serviceOf("web");
  const warning = { kind: "Service", apiVersion: "v1", meta, reason: "NoPool", action: "AssignAddress" } as const;
  for (const hour of [0, 1, 2]) {
    const clock = { monotonicMs: () => 0, wallMs: () => hour * 3_600_000 };
    createWarningSender({ api, clock, log: silentLogger, instance: `pod-${hour}` })({ ...warning, message: "m" });
    await settled();
    await settled();
  }
  expect(events.size).toBe(1);
  expect([...events.values()][0]).toMatchObject({
    eventTime: "1970-01-01T00:00:00.000000Z",
    reportingInstance: "pod-0",
    series: { count: 3, lastObservedTime: "1970-01-01T02:00:00.000000Z" },
  });
  expect(calls.map((call) => call.split(" ")[0])).toEqual([
    "create",
    "create",
    "get",
    "patch",
    "create",
    "get",
    "patch",
  ]);
});
