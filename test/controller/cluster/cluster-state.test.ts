/** Tests which keys each change enqueues. */

import { describe, expect, test } from "@jest/globals";
import { ClusterState } from "../../../controller/cluster/cluster-state.ts";
import { queueKeys } from "../../../controller/cluster/queue-key.ts";
import { beginCreation } from "../../../controller/ipam/allocation/allocations.ts";
import { LeaseTracker } from "../../../controller/leases/tracker.ts";
import { planPoolStatus } from "../../../controller/pool-status/status.ts";
import { type Ip, parseIp } from "../../../lib/address/ip.ts";
import { parseConditions } from "../../../lib/model/conditions.ts";
import type { IPPool } from "../../../lib/model/ip-pool.ts";
import type { Service } from "../../../lib/model/service.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { must, noCache, poolOf, serviceOf, vipOf } from "../../objects.ts";

const ip = (text: string): Ip => {
  const parsed = parseIp(text);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.value;
};

function build(onEnqueue: (key: string) => void = () => {}) {
  const services = new Map<string, Service>();
  const vips = new Map<string, VirtualIP>();
  const pools = new Map<string, IPPool>();
  const cache = <T>(map: ReadonlyMap<string, T>) => ({
    get: (key: string) => map.get(key),
    list: () => [...map.values()],
  });
  let enqueued: string[] = [];
  const caches = { services: cache(services), vips: cache(vips), pools: cache(pools) };
  const cluster = new ClusterState(
    {
      ...caches,
      namespaces: noCache,
      nodes: noCache,
      leases: noCache,
      renewals: new LeaseTracker(),
      clock: { monotonicMs: () => 0, wallMs: () => 0 },
      enqueue: (key) => {
        enqueued.push(queueKeys.format(key));
        onEnqueue(queueKeys.format(key));
      },
    },
    () => [],
  );
  /** Returns the keys enqueued since the last call. */
  const queued = (): readonly string[] => {
    const before = enqueued;
    enqueued = [];
    return [...new Set(before)].sort();
  };
  return { services, vips, pools, cluster, queued };
}

const at = (service: Service, resourceVersion: string): Service => ({
  ...service,
  meta: { ...service.meta, resourceVersion },
});

const web = serviceOf("web");
const other = serviceOf("other");

describe("the watch event for the controller's own write", () => {
  test("does not enqueue the Service, whereas another client's write does", () => {
    const { services, cluster, queued } = build();
    services.set("default/web", web);
    cluster.load();
    queued();
    const written = at(web, "20");
    cluster.observe({ type: "service", key: "default/web", service: written }, 0);
    services.set("default/web", written);
    cluster.onService("default/web");
    expect(queued()).toEqual([]);
    services.set("default/web", at(web, "21"));
    cluster.onService("default/web");
    expect(queued()).toEqual(["service:default/web"]);
  });

  test("enqueues the VirtualIP but not the Service that wrote it", () => {
    const { vips, cluster, queued } = build();
    cluster.load();
    const vip = vipOf("10.0.0.1", web);
    cluster.observe({ type: "vip", name: "10.0.0.1", vip }, 0);
    vips.set("10.0.0.1", vip);
    queued();
    cluster.onVip("10.0.0.1");
    expect(queued().filter((key) => !key.startsWith("pool:"))).toEqual(["vip:10.0.0.1"]);
  });

  test("is matched to the pending creation when it arrives before the response", () => {
    const { vips, cluster, queued } = build();
    cluster.load();
    beginCreation(cluster.allocations, ip("10.0.0.1"), "default/web");
    vips.set("10.0.0.1", vipOf("10.0.0.1", web));
    cluster.onVip("10.0.0.1");
    expect(queued()).not.toContain("service:default/web");
  });

  test("enqueues both Services when the address has meanwhile gone to another one", () => {
    const { vips, cluster, queued } = build();
    cluster.load();
    beginCreation(cluster.allocations, ip("10.0.0.1"), "default/web");
    vips.set("10.0.0.1", vipOf("10.0.0.1", other));
    cluster.onVip("10.0.0.1");
    expect(queued()).toContain("service:default/other");
  });

  test("enqueues the only remaining Service when one leaves a shared address", () => {
    const { vips, cluster, queued } = build();
    const shared = vipOf("10.0.0.1", web);
    vips.set("10.0.0.1", { ...shared, services: [...shared.services, ...vipOf("10.0.0.1", other).services] });
    cluster.load();
    queued();
    const left = { ...vipOf("10.0.0.1", other), meta: { ...shared.meta, resourceVersion: "20" } };
    cluster.observe({ type: "vip", name: "10.0.0.1", vip: left }, 0);
    vips.set("10.0.0.1", left);
    cluster.onVip("10.0.0.1");
    expect(queued()).toContain("service:default/other");
  });

  test("also enqueues the Service when a foreign host uses the address", () => {
    const { vips, cluster, queued } = build();
    const message = "02:aa:00:00:00:01, a host outside the cluster, replies for 10.0.0.1";
    const conditions = parseConditions([{ type: "Conflict", status: "True", reason: "ForeignHost", message }]);
    const vip = { ...vipOf("10.0.0.1", web), conditions };
    cluster.load();
    cluster.observe({ type: "vip", name: "10.0.0.1", vip }, 0);
    vips.set("10.0.0.1", vip);
    queued();
    cluster.onVip("10.0.0.1");
    expect(queued()).toContain("service:default/web");
  });

  test("enqueues the Service when its VirtualIP is deleted", () => {
    const { vips, cluster, queued } = build();
    vips.set("10.0.0.1", vipOf("10.0.0.1", web));
    cluster.load();
    queued();
    vips.delete("10.0.0.1");
    cluster.onVip("10.0.0.1");
    expect(queued()).toEqual(expect.arrayContaining(["retry-next-pending", "service:default/web", "vip:10.0.0.1"]));
  });
});

test("enqueues a VirtualIP without Services when the last status stops listing its address", () => {
  const { services, vips, cluster, queued } = build();
  services.set("default/web", serviceOf("web", { ingress: ["10.0.0.1"] }));
  vips.set("10.0.0.1", vipOf("10.0.0.1", undefined));
  cluster.load();
  queued();
  services.set("default/web", at(serviceOf("web"), "6"));
  cluster.onService("default/web");
  expect(queued()).toContain("vip:10.0.0.1");
});

test("enqueues an address's owner when another Service's status stops listing it", () => {
  const { services, vips, cluster, queued } = build();
  services.set("default/web", serviceOf("web", { ingress: ["10.0.0.1"] }));
  vips.set("10.0.0.1", vipOf("10.0.0.1", other));
  cluster.load();
  queued();
  services.set("default/web", at(web, "6"));
  cluster.onService("default/web");
  expect(queued()).toContain("service:default/other");
});

describe("an edited pool", () => {
  test("enqueues its own Services and those whose address is outside their pool", () => {
    const { vips, pools, cluster, queued } = build();
    pools.set("first", poolOf("first", ["10.0.0.0/24"]));
    pools.set("second", poolOf("second", ["10.0.1.0/24"]));
    vips.set("10.0.0.1", vipOf("10.0.0.1", serviceOf("own")));
    vips.set("10.0.1.1", vipOf("10.0.1.1", serviceOf("apart"), { pool: "second" }));
    vips.set("10.0.2.1", vipOf("10.0.2.1", serviceOf("stray"), { pool: "second" }));
    vips.set("10.0.3.1", vipOf("10.0.3.1", serviceOf("homeless"), { pool: "gone" }));
    cluster.load();
    queued();
    pools.set("first", poolOf("first", ["10.0.0.0/23"], { generation: 2 }));
    cluster.onPool("first");
    const services = queued().filter((key) => key.startsWith("service:"));
    expect(services).toEqual(["service:default/homeless", "service:default/own", "service:default/stray"]);
  });
});

test("a worker that starts inside enqueue computes a pool's first status from the new or edited pool", () => {
  const totals: number[] = [];
  const { pools, cluster } = build((key) => {
    if (key !== "pool:lan") return;
    const context = cluster.planContext();
    totals.push(planPoolStatus(must(context.pools.get("lan")), context.allocations, 0).status.totalIPv4);
  });
  cluster.load();
  for (const generation of [1, 2]) {
    pools.set("lan", poolOf("lan", [`10.0.0.1-10.0.0.${generation}`], { generation }));
    cluster.onPool("lan");
    expect(totals.splice(0)[0]).toBe(generation);
  }
});

describe("a response that arrives after the watch has delivered the object's deletion", () => {
  function deleteWeb() {
    const { services, cluster } = build();
    services.set("default/web", web);
    cluster.load();
    services.delete("default/web");
    cluster.onService("default/web");
    const respond = (service: Service) => {
      cluster.observe({ type: "service", key: "default/web", service }, 0);
      return cluster.services.get("default/web");
    };
    return { cluster, respond };
  }

  test("does not bring the Service back", () => {
    expect(deleteWeb().respond(at(web, "20"))).toBeUndefined();
  });

  test("does not bring the VirtualIP back", () => {
    const { vips, cluster } = build();
    cluster.load();
    const vip = vipOf("10.0.0.1", web);
    vips.set("10.0.0.1", vip);
    cluster.onVip("10.0.0.1");
    vips.delete("10.0.0.1");
    cluster.onVip("10.0.0.1");
    cluster.observe({ type: "vip", name: "10.0.0.1", vip }, 0);
    expect(cluster.allocations.vips.has("10.0.0.1")).toBe(false);
  });

  test("counts if it has a new Service of the same name", () => {
    const recreated = { ...web, meta: { ...web.meta, uid: "recreated", resourceVersion: "20" } };
    expect(deleteWeb().respond(recreated)).toBe(recreated);
  });

  test("counts after etcd was restored", () => {
    const { cluster, respond } = deleteWeb();
    cluster.sweep(Number.POSITIVE_INFINITY);
    expect(respond(web)).toBe(web);
  });
});
