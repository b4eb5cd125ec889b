/** Tests which API calls the controller's I/O layer makes, and when. */

import { setImmediate as settled } from "node:timers/promises";
import { describe, expect, test } from "@jest/globals";
import { Controller } from "../../controller/controller.ts";
import { createWarningSender } from "../../controller/events/sender.ts";
import { controllerCommand, readControllerFlags } from "../../controller/flags.ts";
import { LeaseTracker } from "../../controller/leases/tracker.ts";
import { createHolderChecker } from "../../controller/vips/holder-checker.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { KubeError } from "../../lib/kube/errors.ts";
import { asText, fields, type Json } from "../../lib/model/decode.ts";
import type { Service } from "../../lib/model/service.ts";
import { parseRenewal } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { silentLogger } from "../../lib/runtime/log.ts";
import { clientOf } from "../lib/kube/memory-api.ts";
import { assigned, noCache, poolOf, serviceOf, vipOf } from "../objects.ts";

type Answer = (verb: string, path: string, body: Json | undefined) => Json;

/** A fake client that responds immediately from a function and records every call. */
function respondingWith(answer: Answer): { api: KubeApi; calls: string[] } {
  const calls: string[] = [];
  const api = clientOf(async (verb, path, body) => {
    calls.push(`${verb} ${path}`);
    return answer(verb, path, body);
  });
  return { api, calls };
}

const notFound = () => {
  throw new KubeError("not-found", "not found", { status: 404 });
};

describe("holder checker", () => {
  const clock = { ms: 0, monotonicMs: () => clock.ms };
  const lease = (renewTime: string, resourceVersion = renewTime): Json => ({
    metadata: { name: "berth-speaker-n1", resourceVersion },
    spec: { renewTime },
  });

  /** The watch has delivered the renewal "5". */
  function checker(api: KubeApi) {
    const renewals = new LeaseTracker();
    renewals.observe("n1", parseRenewal(lease("5")), 0);
    return createHolderChecker({ api, namespace: "berth-system", renewals }, clock);
  }

  async function findings(
    answer: Answer,
    times: readonly number[],
  ): Promise<{ found: readonly string[]; calls: readonly string[] }> {
    const { api, calls } = respondingWith(answer);
    const holders = checker(api);
    const found: string[] = [];
    for (const at of times) {
      clock.ms = at;
      found.push(await holders.check("n1", at));
      await settled();
    }
    return { found, calls };
  }

  test("treats a holder as gone when its Lease is not renewed for 10 s", async () => {
    const { found, calls } = await findings(
      (_, path) => (path.includes("leases") ? lease("5") : {}),
      [0, 2000, 4000, 6000, 8000, 10_000],
    );
    expect(found).toEqual(["holding", "holding", "holding", "holding", "holding", "lease-expired"]);
    expect(calls.slice(0, 2)).toEqual([
      "get /api/v1/nodes/n1",
      "get /apis/coordination.k8s.io/v1/namespaces/berth-system/leases/berth-speaker-n1",
    ]);
  });

  test("treats a holder as alive while its Lease is renewed", async () => {
    let version = 0;
    const { found } = await findings(
      (_, path) => (path.includes("leases") ? lease(String(version++)) : {}),
      [0, 4000, 8000, 12_000, 16_000],
    );
    expect(new Set(found)).toEqual(new Set(["holding"]));
  });

  test("does not take another program's write to the Lease for a renewal", async () => {
    let version = 0;
    const { found } = await findings(() => lease("5", String(version++)), [0, 4000, 8000, 12_000]);
    expect(found.at(-1)).toBe("lease-expired");
  });

  test("treats a holder as gone when its Node is deleted", async () => {
    expect((await findings(notFound, [0])).found).toEqual(["node-gone"]);
  });

  test("reads once every two seconds for all addresses of a node", async () => {
    const { calls } = await findings(
      (_, path) => (path.includes("leases") ? lease("5") : {}),
      [0, 100, 200, 1000, 2000],
    );
    expect(calls).toHaveLength(4);
  });

  test("draws no conclusion from a failed read, and retries it", async () => {
    const { api, calls } = respondingWith(() => {
      throw new KubeError("api-timeout", "no answer");
    });
    const holders = checker(api);
    await expect(holders.check("n1", 0)).rejects.toMatchObject({ code: "api-timeout" });
    await settled();
    await expect(holders.check("n1", 10)).rejects.toMatchObject({ code: "api-timeout" });
    expect(calls).toHaveLength(2);
  });
});

describe("controller", () => {
  function build(services: readonly Service[], vips: readonly VirtualIP[], answer: Answer = () => ({})) {
    const { api, calls } = respondingWith(answer);
    const queue: string[] = [];
    const clock = { ms: 10_000, monotonicMs: () => clock.ms, wallMs: () => 0 };
    const leader = { leads: true };
    const find = <T extends { readonly meta: { readonly name: string; readonly namespace: string } }>(
      all: readonly T[],
    ) => ({
      get: (key: string) =>
        all.find(({ meta }) => (meta.namespace === "" ? meta.name : `${meta.namespace}/${meta.name}`) === key),
      list: () => all,
    });
    const controller = new Controller({
      api,
      services: find(services),
      vips: find(vips),
      pools: find([poolOf("first", ["10.0.0.0/28"])]),
      namespaces: noCache,
      nodes: noCache,
      leases: noCache,
      bgpPeers: noCache,
      renewals: new LeaseTracker(),
      enqueue: (key) => queue.push(key),
      clock,
      isLeader: () => leader.leads,
      warn: () => {},
      log: silentLogger,
      classLess: true,
      namespace: "berth-system",
    });
    return { controller, calls, queue, clock, leader };
  }

  const young = serviceOf("young", { created: "2026-01-03T00:00:00Z" });
  const old = serviceOf("old", { created: "2026-01-01T00:00:00Z" });
  const done = serviceOf("zz", { created: "2026-01-09T00:00:00Z", ingress: ["10.0.0.5"] });

  test("starts with the Services that have addresses, then the oldest", () => {
    const { controller, queue } = build([young, old, done], []);
    controller.begin();
    expect(queue.filter((key) => key.startsWith("service:"))).toEqual([
      "service:default/zz",
      "service:default/old",
      "service:default/young",
    ]);
  });

  test("requeues a Service that waits for another Service's VirtualIP, even if the creation fails", async () => {
    const published = { ingress: ["10.0.0.5"], conditions: [assigned("10.0.0.5 from IPPool first (shared)")] };
    const [one, two] = [serviceOf("one", published), serviceOf("two", published)];
    const { controller, queue, calls } = build([one, two], [], (verb) => {
      if (verb === "create") throw new KubeError("api-timeout", "no answer");
      return {};
    });
    controller.begin();
    const creation = controller.reconcile("service:default/one");
    expect(await controller.reconcile("service:default/two")).toEqual({ type: "done" });
    expect(calls).toEqual(["create /apis/berth.dev/v1alpha1/virtualips"]);
    queue.length = 0;
    await expect(creation).rejects.toMatchObject({ code: "api-timeout" });
    expect(queue).toContain("retry-next-pending");
  });

  test("retries the 16 oldest pending Services when an address is freed, and all when a pool changes", async () => {
    const annotations = { "berth.dev/pool": "missing" };
    const names = Array.from({ length: 40 }, (_, index) => `s${index + 10}`);
    const services = names.map((name) => serviceOf(name, { annotations }));
    const { controller, queue } = build(services, [], notFound);
    const keys = names.map((name) => `service:default/${name}`);
    controller.begin();
    for (const key of keys) await controller.reconcile(key);
    queue.length = 0;
    await controller.reconcile("retry-next-pending");
    expect(queue.splice(0)).toEqual(keys.slice(0, 16));
    await controller.reconcile("retry-all-pending");
    expect(queue).toEqual(keys);
  });

  test("does nothing before or after it leads", async () => {
    const { controller, calls, queue, leader } = build([old], []);
    controller.onWatchEvent({ resource: "services", key: "default/old" });
    expect(queue).toEqual([]);
    expect(await controller.reconcile("service:default/old")).toEqual({ type: "done" });
    controller.begin();
    leader.leads = false;
    expect(await controller.reconcile("service:default/old")).toEqual({ type: "done" });
    controller.end();
    leader.leads = true;
    expect(await controller.reconcile("service:default/old")).toEqual({ type: "done" });
    expect(calls).toEqual([]);
  });

  test("repairs a repeatedly overwritten status at most once a second", async () => {
    const published = { conditions: [assigned("10.0.0.2 from IPPool first")] };
    const service = serviceOf("web", { ...published, ingress: ["192.0.2.1"] });
    const raw: Json = {
      metadata: { namespace: "default", name: "web", uid: "uid-web", resourceVersion: "5" },
      spec: { type: "LoadBalancer" },
    };
    const { controller, calls, clock } = build([service], [vipOf("10.0.0.2", service)], () => raw);
    controller.begin();
    expect(await controller.reconcile("service:default/web")).toEqual({ type: "done" });
    expect(calls).toEqual(["patch /api/v1/namespaces/default/services/web/status"]);
    clock.ms += 400;
    controller.end();
    controller.begin();
    expect(await controller.reconcile("service:default/web")).toEqual({ type: "requeue", afterMs: 600 });
    clock.ms += 600;
    expect(await controller.reconcile("service:default/web")).toEqual({ type: "done" });
    expect(calls).toHaveLength(2);
  });

  test("writes a pool's status at most once a second", async () => {
    const { controller, calls, clock } = build([], []);
    controller.begin();
    expect(await controller.reconcile("pool:first")).toEqual({ type: "done" });
    clock.ms += 250;
    expect(await controller.reconcile("pool:first")).toEqual({ type: "requeue", afterMs: 750 });
    expect(calls).toEqual(["patch /apis/berth.dev/v1alpha1/ippools/first/status"]);
  });
});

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

describe("flags", () => {
  const read = (...args: readonly string[]) =>
    readControllerFlags(
      ["node", "controller", ...args],
      controllerCommand()
        .exitOverride()
        .configureOutput({ writeErr: () => {} }),
    );

  test("have defaults", () => {
    expect(read()).toMatchObject({ classLess: true, concurrency: 32, healthPort: 7472, logLevel: "info" });
  });

  test("take the given values", () => {
    expect(read("--class-less=false", "--concurrency", "4", "--health-port", "8080")).toMatchObject({
      classLess: false,
      concurrency: 4,
      healthPort: 8080,
    });
  });

  test.each([
    ["--class-less=maybe", "true or false"],
    ["--concurrency=0", "1 to 256"],
    ["--health-port=70000", "1 to 65535"],
    ["--health-port=x", "1 to 65535"],
    ["--log-level=loud", "Allowed choices"],
    ["--namespace=", "must not be empty"],
    ["--nonsense", "unknown option"],
  ])("rejects %s and names the flag", (flag, text) => {
    expect(() => read(flag)).toThrow(text);
    expect(() => read(flag)).toThrow(flag.split("=")[0] ?? "");
  });

  test("are all documented with their environment variable", () => {
    for (const option of controllerCommand().options.filter(({ long }) => long !== "--version"))
      expect([option.long, option.envVar, option.description.length > 10]).toEqual([
        option.long,
        expect.stringMatching(/^(BERTH|POD|NODE)_/),
        true,
      ]);
  });
});
