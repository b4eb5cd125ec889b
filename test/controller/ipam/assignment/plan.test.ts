// biome-ignore-all lint/style/noExcessiveLinesPerFile: much of this file is tables of cases
import { describe, expect, test } from "@jest/globals";
import {
  type Allocations,
  beginCreation,
  createAllocations,
  endCreation,
  ownerOf,
  setPools,
  setService,
  setVip,
} from "../../../../controller/ipam/allocation/allocations.ts";
import type { Effect, Plan } from "../../../../controller/ipam/assignment/effects.ts";
import { planService } from "../../../../controller/ipam/assignment/plan.ts";
import { activePools, type Pools, setPool } from "../../../../controller/ipam/pools/pools.ts";
import type { IPPool } from "../../../../lib/model/ip-pool.ts";
import { type Service, serviceKey } from "../../../../lib/model/service.ts";
import type { VirtualIP, VirtualIPSpec } from "../../../../lib/model/virtual-ip.ts";
import { assertNever } from "../../../../lib/runtime/errors.ts";
import { ip } from "../../../lib/address/text.ts";
import { assigned, CLEANUP_FINALIZER, poolOf, serviceOf, vipOf } from "../../../objects.ts";

interface PlanCase {
  readonly service: Service | undefined;
  readonly key?: string;
  readonly pools?: readonly IPPool[];
  readonly vips?: readonly VirtualIP[];
  /** Other Services of the cluster. */
  readonly others?: readonly Service[];
  readonly classLess?: boolean;
}

const FIRST = poolOf("first", ["10.0.0.1-10.0.0.3", "fd99::1-fd99::3"]);

function plan({ service, key, pools = [FIRST], vips = [], others = [], classLess = true }: PlanCase): Plan {
  const allocations: Allocations = createAllocations();
  const all = pools.reduce((map: Pools, pool) => setPool(map, pool.meta.name, pool), new Map());
  setPools(allocations, activePools(all));
  for (const vip of vips) setVip(allocations, vip.meta.name, vip);
  for (const one of [...others, ...(service === undefined ? [] : [service])])
    setService(allocations, serviceKey(one.meta), one);
  const at = key ?? serviceKey(service?.meta ?? { namespace: "default", name: "web" });
  return planService({
    key: at,
    service,
    context: { allocations: allocations, pools: all, namespaceLabels: () => undefined },
    classLess,
    wallMs: 0,
  });
}

/** True if no Service uses the VirtualIP. It is deleted once its holder has withdrawn. */
function isEmptied({ services, quarantine }: VirtualIPSpec): boolean {
  return services.length === 0 && quarantine === undefined;
}

/** One line per effect, so that a table shows the order of the writes. */
function lines(effects: readonly Effect[]): readonly string[] {
  return effects.map((effect) => {
    switch (effect.type) {
      case "create-vip":
        return `create ${effect.spec.address} of ${effect.spec.pool}`;
      case "update-vip":
        return isEmptied(effect.spec)
          ? `empty ${effect.spec.address}`
          : `update ${effect.spec.address} of ${effect.spec.pool}`;
      case "delete-vip":
        return `delete ${effect.address}`;
      case "confirm-service":
      case "confirm-prefix":
        return "confirm";
      case "warn":
        return `warn ${effect.reason}`;
      case "write-service": {
        const ingress = effect.ingress === undefined ? "" : ` [${effect.ingress.map((one) => one.ip).join(" ")}]`;
        const finalizer = effect.removeFinalizer ? " -finalizer" : "";
        const condition =
          effect.condition === undefined
            ? ""
            : effect.condition === null
              ? " -condition"
              : ` ${effect.condition.status}/${effect.condition.reason}`;
        return `write${ingress}${finalizer}${condition}`;
      }
      default:
        return assertNever(effect);
    }
  });
}

const web = serviceOf("web");
const dual = serviceOf("web", { families: ["IPv4", "IPv6"] });
const other = serviceOf("other");
const done = { ingress: ["10.0.0.2"], conditions: [assigned("10.0.0.2 from IPPool first")] };
const published = serviceOf("web", done);
const full = poolOf("first", ["10.0.0.1/32"]);

const ASSIGNING: readonly (PlanCase & { name: string; effects: readonly string[]; waiting?: boolean })[] = [
  {
    name: "allocates the lowest free address: creates the VirtualIP, then writes the Service once",
    service: web,
    effects: ["create 10.0.0.1 of first", "write [10.0.0.1] True/Assigned"],
  },
  {
    name: "allocates the next address when the first is in use",
    service: web,
    vips: [vipOf("10.0.0.1", other)],
    effects: ["create 10.0.0.2 of first", "write [10.0.0.2] True/Assigned"],
  },
  {
    name: "skips an address listed in another Service's status",
    service: web,
    others: [serviceOf("old", { ingress: ["10.0.0.1"] })],
    effects: ["create 10.0.0.2 of first", "write [10.0.0.2] True/Assigned"],
  },
  {
    name: "skips an address that is still being released",
    service: web,
    vips: [vipOf("10.0.0.1", other, { deleting: true })],
    effects: ["create 10.0.0.2 of first", "write [10.0.0.2] True/Assigned"],
  },
  {
    name: "allocates both families in the Service's order",
    service: serviceOf("web", { families: ["IPv6", "IPv4"] }),
    effects: ["create fd99::1 of first", "create 10.0.0.1 of first", "write [fd99::1 10.0.0.1] True/Assigned"],
  },
  {
    name: "does nothing when everything is up to date",
    service: published,
    vips: [vipOf("10.0.0.2", published)],
    effects: [],
  },
  {
    name: "completes a reconcile that was interrupted after creating the VirtualIP",
    service: web,
    vips: [vipOf("10.0.0.2", web)],
    effects: ["write [10.0.0.2] True/Assigned"],
  },
  {
    name: "PreferDualStack gets the one family that is available",
    service: dual,
    pools: [full],
    effects: ["create 10.0.0.1 of first", "write [10.0.0.1] True/PartlyAssigned", "warn PartlyAssigned"],
    waiting: true,
  },
  {
    name: "PreferDualStack gets the second family later",
    service: serviceOf("web", { families: ["IPv4", "IPv6"], ingress: ["10.0.0.1"], finalizers: [CLEANUP_FINALIZER] }),
    vips: [vipOf("10.0.0.1", dual)],
    effects: ["create fd99::1 of first", "write [10.0.0.1 fd99::1] True/Assigned"],
  },
  {
    name: "RequireDualStack gets nothing while one family is unavailable",
    service: serviceOf("web", { families: ["IPv4", "IPv6"], policy: "RequireDualStack" }),
    pools: [full],
    effects: ["write False/NoPool", "warn NoPool"],
    waiting: true,
  },
  {
    name: "RequireDualStack releases the single address of an interrupted reconcile",
    service: serviceOf("web", { families: ["IPv4", "IPv6"], policy: "RequireDualStack" }),
    pools: [full],
    vips: [vipOf("10.0.0.1", web)],
    effects: ["write False/NoPool", "empty 10.0.0.1", "warn NoPool"],
    waiting: true,
  },
  {
    name: "releases a Service's only address when it changes to RequireDualStack",
    service: serviceOf("web", { ...done, families: ["IPv4", "IPv6"], policy: "RequireDualStack" }),
    pools: [full],
    vips: [vipOf("10.0.0.2", web)],
    effects: ["write [] False/NoPool", "empty 10.0.0.2", "warn NoPool"],
    waiting: true,
  },
  {
    name: "RequireDualStack keeps the remaining address if it once had both",
    service: serviceOf("web", {
      ingress: ["10.0.0.2", "fd99::1"],
      conditions: [assigned("10.0.0.2 from IPPool first, fd99::1 from IPPool first")],
      families: ["IPv4", "IPv6"],
      policy: "RequireDualStack",
    }),
    pools: [full],
    vips: [vipOf("10.0.0.2", web), vipOf("fd99::1", other)],
    others: [serviceOf("other", { ingress: ["fd99::1"] })],
    effects: ["write [10.0.0.2] True/PartlyAssigned", "warn PartlyAssigned", "warn AddressLost"],
    waiting: true,
  },
  {
    name: "allocates to a Service of Berth's class",
    service: serviceOf("web", { loadBalancerClass: "berth.dev/l2" }),
    classLess: false,
    effects: ["create 10.0.0.1 of first", "write [10.0.0.1] True/Assigned"],
  },
];

const KEEPING: typeof ASSIGNING = [
  {
    name: "removes the finalizer of an earlier version",
    service: serviceOf("web", { ...done, finalizers: [CLEANUP_FINALIZER] }),
    vips: [vipOf("10.0.0.2", web)],
    effects: ["write -finalizer"],
  },
  {
    name: "keeps the address when its pool is edited",
    service: published,
    pools: [poolOf("first", ["10.9.0.0/24"])],
    vips: [vipOf("10.0.0.2", published)],
    effects: [],
  },
  {
    name: "keeps the address when its pool is deleted",
    service: published,
    pools: [],
    vips: [vipOf("10.0.0.2", published)],
    effects: [],
  },
  {
    name: "moves the address to a renamed pool",
    service: published,
    pools: [poolOf("new", ["10.0.0.0/24"])],
    vips: [vipOf("10.0.0.2", published)],
    effects: ["update 10.0.0.2 of new", "write True/Assigned"],
  },
  {
    name: "recreates a lost VirtualIP with the same address",
    service: published,
    effects: ["create 10.0.0.2 of first"],
  },
  {
    name: "waits for a VirtualIP deleted by hand to disappear",
    service: published,
    vips: [vipOf("10.0.0.2", published, { deleting: true })],
    effects: [],
    waiting: true,
  },
  {
    name: "prefers the older of two Services that claim an address without a VirtualIP",
    service: serviceOf("web", { ingress: ["10.0.0.2"], created: "2026-01-02T00:00:00Z" }),
    others: [serviceOf("old", { ingress: ["10.0.0.2"] })],
    effects: ["create 10.0.0.1 of first", "write [10.0.0.1] True/Assigned"],
  },
  {
    name: "creates the VirtualIP for the older of the two Services",
    service: serviceOf("web", { ingress: ["10.0.0.2"] }),
    others: [serviceOf("young", { ingress: ["10.0.0.2"], created: "2026-01-02T00:00:00Z" })],
    effects: ["create 10.0.0.2 of first", "write True/Assigned"],
  },
  ...["10.0.0.2 from IPPool first (shared)", "10.0.0.2 from IPPool first"].map((message) => ({
    name: `reconciles the newer of two Services that Berth assigned the same address first: ${message}`,
    service: serviceOf("web", { ...done, conditions: [assigned(message)], created: "2026-01-02T00:00:00Z" }),
    others: [serviceOf("old", { ...done, conditions: [assigned("10.0.0.2 from IPPool first (shared)")] })],
    effects: message.endsWith("(shared)")
      ? ["create 10.0.0.2 of first"]
      : ["create 10.0.0.1 of first", "write [10.0.0.1] True/Assigned", "warn AddressLost"],
  })),
  {
    name: "does not let a Service with an invalid sharing key share with one that has no key",
    service: serviceOf("web", {
      ...done,
      annotations: { "berth.dev/sharing-key": "one", "metallb.io/allow-shared-ip": "two" },
      created: "2026-01-02T00:00:00Z",
    }),
    others: [serviceOf("old", done)],
    effects: ["write [] False/BadRequest", "warn BadRequest", "warn AddressLost"],
    waiting: true,
  },
  {
    name: "reverts another client's write to the status",
    service: serviceOf("web", { ...done, ingress: ["10.0.0.3"] }),
    vips: [vipOf("10.0.0.2", web)],
    effects: ["write [10.0.0.2]"],
  },
  {
    name: "removes a second VirtualIP of the same family and keeps the published one",
    service: published,
    vips: [vipOf("10.0.0.1", published), vipOf("10.0.0.2", published)],
    effects: ["confirm", "empty 10.0.0.1"],
  },
  {
    name: "updates the ports and traffic policy in the VirtualIP",
    service: serviceOf("web", { ...done, port: 81, local: true }),
    vips: [vipOf("10.0.0.2", web)],
    effects: ["update 10.0.0.2 of first"],
  },
  {
    name: "updates the pool's l2 rules in the VirtualIP",
    service: published,
    pools: [poolOf("first", ["10.0.0.0/24"], { interfaces: ["eth1"] })],
    vips: [vipOf("10.0.0.2", published)],
    effects: ["update 10.0.0.2 of first"],
  },
  {
    name: "updates the pool's preferred nodes in the VirtualIP",
    service: published,
    pools: [poolOf("first", ["10.0.0.0/24"], { preferred: { edge: "yes" } })],
    vips: [vipOf("10.0.0.2", published)],
    effects: ["update 10.0.0.2 of first"],
  },
  {
    name: "releases the address of a family that is no longer requested",
    service: serviceOf("web", { ...done, ingress: ["10.0.0.2", "fd99::1"] }),
    vips: [vipOf("10.0.0.2", web), vipOf("fd99::1", web)],
    effects: ["write [10.0.0.2]", "empty fd99::1"],
  },
  {
    name: "releases the VirtualIP of an earlier Service with the same name",
    service: published,
    vips: [vipOf("10.0.0.1", serviceOf("web", { uid: "before" })), vipOf("10.0.0.2", published)],
    effects: ["confirm", "empty 10.0.0.1"],
  },
];

const REQUESTING: typeof ASSIGNING = [
  {
    name: "allocates from a requested pool regardless of autoAssign",
    service: serviceOf("web", { annotations: { "berth.dev/pool": "b" } }),
    pools: [FIRST, poolOf("b", ["10.1.0.1/32"], { autoAssign: false })],
    effects: ["create 10.1.0.1 of b", "write [10.1.0.1] True/Assigned"],
  },
  {
    name: "allocates requested addresses, one per family",
    service: serviceOf("web", { families: ["IPv4", "IPv6"], annotations: { "berth.dev/ips": "fd99::3, 10.0.0.3" } }),
    effects: ["create 10.0.0.3 of first", "create fd99::3 of first", "write [10.0.0.3 fd99::3] True/Assigned"],
  },
  {
    name: "spec.loadBalancerIP",
    service: serviceOf("web", { loadBalancerIP: "10.0.0.3" }),
    effects: ["create 10.0.0.3 of first", "write [10.0.0.3] True/Assigned"],
  },
  {
    name: "assigns a newly requested address before releasing the old one",
    service: serviceOf("web", { ...done, annotations: { "berth.dev/ips": "10.0.0.3" } }),
    vips: [vipOf("10.0.0.2", web)],
    effects: ["create 10.0.0.3 of first", "write [10.0.0.3] True/Assigned", "empty 10.0.0.2"],
  },
  {
    name: "keeps the current address when the requested one is in use",
    service: serviceOf("web", { ...done, annotations: { "berth.dev/ips": "10.0.0.3" } }),
    vips: [vipOf("10.0.0.2", web), vipOf("10.0.0.3", other)],
    effects: ["write True/RequestNotMet", "warn RequestNotMet"],
    waiting: true,
  },
  {
    name: "taken",
    service: serviceOf("web", { annotations: { "berth.dev/ips": "10.0.0.3" } }),
    vips: [vipOf("10.0.0.3", other)],
    effects: ["write False/AddressInUse", "warn AddressInUse"],
    waiting: true,
  },
  {
    name: "rejects an address that is in no pool",
    service: serviceOf("web", { annotations: { "berth.dev/ips": "10.7.7.7" } }),
    effects: ["write False/AddressNotInPool", "warn AddressNotInPool"],
    waiting: true,
  },
  {
    name: "rejects a pool that does not exist",
    service: serviceOf("web", { annotations: { "berth.dev/pool": "b" } }),
    effects: ["write False/PoolNotFound", "warn PoolNotFound"],
    waiting: true,
  },
  {
    name: "rejects an invalid request",
    service: serviceOf("web", { annotations: { "berth.dev/ips": "lan" } }),
    effects: ["write False/BadRequest", "warn BadRequest"],
    waiting: true,
  },
  {
    name: "keeps the current address when the request is invalid",
    service: serviceOf("web", { ...done, annotations: { "berth.dev/ips": "lan" } }),
    vips: [vipOf("10.0.0.2", web)],
    effects: ["write True/RequestNotMet", "warn RequestNotMet"],
    waiting: true,
  },
  {
    name: "handles a requested pool that no longer contains the address",
    service: serviceOf("web", { ...done, annotations: { "berth.dev/pool": "first" } }),
    pools: [poolOf("first", ["10.9.0.0/24"])],
    vips: [vipOf("10.0.0.2", web)],
    effects: [],
  },
];

const PENDING: typeof ASSIGNING = [
  {
    name: "reports that there is no pool",
    service: web,
    pools: [],
    effects: ["write False/NoPool", "warn NoPool"],
    waiting: true,
  },
  {
    name: "reports that all addresses are in use",
    service: web,
    pools: [full],
    vips: [vipOf("10.0.0.1", other)],
    effects: ["write False/PoolExhausted", "warn PoolExhausted"],
    waiting: true,
  },
  {
    name: "reports an invalid pool",
    service: web,
    pools: [poolOf("first", ["lan"])],
    effects: ["write False/PoolNotReady", "warn PoolNotReady"],
    waiting: true,
  },
  {
    name: "reports the same problem only once",
    service: serviceOf("web", {
      conditions: [assigned("No IPPool found. Create one with free addresses from your network", "NoPool", "False")],
    }),
    pools: [],
    effects: [],
    waiting: true,
  },
  {
    name: "keeps another controller's earlier status while Berth has no address to assign",
    service: serviceOf("web", { ingress: ["192.0.2.1"] }),
    pools: [],
    effects: ["write False/NoPool", "warn NoPool"],
    waiting: true,
  },
  {
    name: "removes an address of another Service from the earlier status",
    service: serviceOf("web", { ingress: ["10.0.0.1"] }),
    pools: [full],
    vips: [vipOf("10.0.0.1", other)],
    effects: ["write [] False/PoolExhausted", "warn PoolExhausted"],
    waiting: true,
  },
];

const RELEASING: typeof ASSIGNING = [
  {
    name: "cleans up the status, VirtualIP and condition in that order while another finalizer delays deletion",
    service: serviceOf("web", { ...done, deleting: true }),
    vips: [vipOf("10.0.0.2", web)],
    effects: ["write []", "empty 10.0.0.2", "write -condition"],
  },
  {
    name: "removes the finalizer of an earlier version last when the Service is deleted",
    service: serviceOf("web", { ...done, finalizers: [CLEANUP_FINALIZER], deleting: true }),
    vips: [vipOf("10.0.0.2", web)],
    effects: ["write []", "empty 10.0.0.2", "write -finalizer -condition"],
  },
  {
    name: "releases the address when the type changes (the API server has cleared the status)",
    service: serviceOf("web", { ...done, type: "ClusterIP", ingress: [] }),
    vips: [vipOf("10.0.0.2", web)],
    effects: ["confirm", "empty 10.0.0.2", "write -condition"],
  },
  {
    name: "releases the address of a Service without a class when --class-less is turned off",
    service: published,
    classLess: false,
    vips: [vipOf("10.0.0.2", web)],
    effects: ["write []", "empty 10.0.0.2", "write -condition"],
  },
  {
    name: "releases a deleted Service's VirtualIP after confirming with the API server",
    service: undefined,
    vips: [vipOf("10.0.0.2", web)],
    effects: ["confirm", "delete 10.0.0.2"],
  },
  {
    name: "waits for the holder before deleting a deleted Service's VirtualIP",
    service: undefined,
    vips: [vipOf("10.0.0.2", web, { holder: { node: "n1" } })],
    effects: ["confirm", "empty 10.0.0.2"],
  },
  {
    name: "keeps a deleted Service's VirtualIP while another Service lists the address",
    service: undefined,
    others: [serviceOf("other", done)],
    vips: [vipOf("10.0.0.2", web)],
    effects: ["confirm", "empty 10.0.0.2"],
  },
  {
    name: "removes a deleted Service from a VirtualIP that a finalizer keeps",
    service: undefined,
    vips: [vipOf("10.0.0.2", web, { finalizers: ["example.com/backup"] })],
    effects: ["confirm", "empty 10.0.0.2"],
  },
  {
    name: "ignores a Service of another class",
    service: serviceOf("web", {
      loadBalancerClass: "other.io/lb",
      ingress: ["10.0.0.2"],
      finalizers: [CLEANUP_FINALIZER],
    }),
    effects: [],
  },
  { name: "ignores a ClusterIP Service", service: serviceOf("web", { type: "ClusterIP" }), effects: [] },
  {
    name: "cleans up after a Service that was deleted before its status was written",
    service: serviceOf("web", { deleting: true }),
    vips: [vipOf("10.0.0.1", web)],
    effects: ["confirm", "empty 10.0.0.1"],
  },
];

describe.each([
  ["allocating addresses", ASSIGNING],
  ["keeping addresses", KEEPING],
  ["requests", REQUESTING],
  ["no address available", PENDING],
  ["releasing addresses", RELEASING],
])("%s", (_, scenes) => {
  test.each(scenes)("$name", ({ effects, waiting = false, ...cluster }) => {
    const result = plan(cluster);
    expect(lines(result.effects)).toEqual(effects);
    expect(result.isPending).toBe(waiting);
  });
});

describe("messages name the problem and the remedy", () => {
  const messageOf = (cluster: PlanCase): string =>
    plan(cluster)
      .effects.flatMap((effect) => (effect.type === "warn" ? [effect.message] : []))
      .join();

  test.each([
    [{ service: web, pools: [] }, "No IPPool found. Create one"],
    [
      { service: web, pools: [full], vips: [vipOf("10.0.0.1", other)] },
      "No free IPv4 addresses in any IPPool (first). Add addresses or delete a Service",
    ],
    [
      { service: dual, pools: [full] },
      "10.0.0.1 from IPPool first; No IPPool with autoAssign has IPv6 addresses. Add some",
    ],
    [
      { service: serviceOf("web", { annotations: { "berth.dev/ips": "10.0.0.3" } }), vips: [vipOf("10.0.0.3", other)] },
      "10.0.0.3 is in use by default/other",
    ],
    [
      { service: serviceOf("web", { annotations: { "berth.dev/ips": "fd99::1" } }) },
      "spec.ipFamilies does not include IPv6. Add it",
    ],
    [
      { service: serviceOf("web", { annotations: { "berth.dev/ips": "10.0.0.1,10.0.0.2" } }) },
      "both 10.0.0.1 and 10.0.0.2 are requested (berth.dev/ips). Request at most one address per IP family",
    ],
    [
      { service: serviceOf("web", { annotations: { "berth.dev/pool": "b" } }) },
      'IPPool "b" not found. Create it, or fix the berth.dev/pool annotation',
    ],
    [
      { service: web, pools: [poolOf("first", ["lan"])] },
      'IPPool "first" cannot be used: spec.addresses[0]: "lan" is not an IP address: use a range such as 10.0.0.200-10.0.0.220 or a CIDR such as 10.0.0.16/28',
    ],
    [
      { service: serviceOf("web", { families: ["IPv4", "IPv6"], policy: "RequireDualStack" }), pools: [full] },
      "IPv4 address not assigned until the other IP family has one too",
    ],
  ] as const)("%#: %s", (cluster, text) => {
    expect(messageOf(cluster)).toContain(text);
  });
});

describe("allocation state", () => {
  test("withholds an address from other plans while its VirtualIP is being created", () => {
    const allocations = createAllocations();
    const pools: Pools = setPool(new Map(), "first", full);
    setPools(allocations, activePools(pools));
    const planFor = (service: Service) =>
      planService({
        key: serviceKey(service.meta),
        service,
        context: { allocations: allocations, pools, namespaceLabels: () => undefined },
        classLess: true,
        wallMs: 0,
      });
    beginCreation(allocations, ip("10.0.0.1"), "default/web");
    expect(planFor(other).outcome).toBe("not-assigned");
    expect(endCreation(allocations, ip("10.0.0.1"))).toBe(true);
    expect(planFor(other).outcome).toBe("assigned");
  });

  test("frees an address only when no VirtualIP, status or pending creation refers to it", () => {
    const allocations = createAllocations();
    setPools(allocations, activePools(setPool(new Map(), "first", full)));
    expect(setVip(allocations, "10.0.0.1", vipOf("10.0.0.1", web))).toBe(false);
    expect(setService(allocations, "default/web", serviceOf("web", { ingress: ["10.0.0.1"] }))).toBe(false);
    expect(setVip(allocations, "10.0.0.1", undefined)).toBe(false);
    expect(ownerOf(allocations, ip("10.0.0.1"))).toMatchObject({ type: "claim", claim: { key: "default/web" } });
    expect(setService(allocations, "default/web", undefined)).toBe(true);
    expect(ownerOf(allocations, ip("10.0.0.1"))).toEqual({ type: "nobody" });
    expect({
      claims: allocations.claims.size,
      claimsOf: allocations.claimsByService.size,
      vipsOf: allocations.vipsByService.size,
    }).toEqual({
      claims: 0,
      claimsOf: 0,
      vipsOf: 0,
    });
  });
});
