/** Tests which keys the controller enqueues and which API calls it makes, and when. */

import { describe, expect, test } from "@jest/globals";
import { Controller } from "../../controller/controller.ts";
import { LeaseTracker } from "../../controller/leases/tracker.ts";
import { KubeError } from "../../lib/kube/errors.ts";
import type { Json } from "../../lib/model/decode.ts";
import type { Service } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { silentLogger } from "../../lib/runtime/log.ts";
import { assigned, noCache, poolOf, serviceOf, vipOf } from "../objects.ts";
import { notFound, type Responder, respondingWith } from "./recording-client.ts";

describe("controller", () => {
  function build(services: readonly Service[], vips: readonly VirtualIP[], respond: Responder = () => ({})) {
    const { api, calls } = respondingWith(respond);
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
      addToQueue: (key) => queue.push(key),
      clock,
      holdsLease: () => leader.leads,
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
