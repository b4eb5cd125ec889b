/**
 * Crashes controllers at random points and checks that no address is duplicated, changed or leaked. A failing run
 * prints its seed.
 */
import { setImmediate as settled } from "node:timers/promises";
import { describe, expect, test } from "@jest/globals";
import type { Json, JsonObject } from "../../../lib/model/decode.ts";
import { parseService, type Service } from "../../../lib/model/service.ts";
import { parseVirtualIP, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { type Random, seededRandom } from "../../../lib/runtime/random.ts";
import { MemoryApi, type StoredEvent } from "../../lib/kube/memory-api.ts";
import { must } from "../../objects.ts";
import { IS_FULL } from "../../scale.ts";
import { findVipErrors } from "../vip-oracle.ts";
import { pick, randomBelow } from "./random-choice.ts";
import { ControllerProcess } from "./simulation.ts";

const SERVICES = 6;
/** Fewer addresses than the Services need, so some stay pending until others are released. */
const POOL = ["10.0.0.1-10.0.0.5", "fd99::1-fd99::4"];
const STEPS = 700;
/** The most API server events that can lie between a plan and its last write. */
const TOGGLE_EVENTS = 40;
const SETTLE_STEPS_MAX = 20_000;

interface World {
  readonly api: MemoryApi;
  readonly random: Random;
  /**
   * True if only one controller acts at a time, as the leader Lease ensures. Otherwise two sometimes both act as
   * leader.
   */
  readonly isAlone: boolean;
  processes: ControllerProcess[];
  now: number;
  /** The addresses that each Service (by uid) had published when Berth last managed it, by family. */
  readonly published: Map<string, Map<string, string>>;
  checked: number;
  /** uids of VirtualIPs that the user deleted. */
  readonly deletedByHand: Set<string>;
  /** The last event at which Berth did not manage a Service (by uid). */
  readonly unwanted: Map<string, number>;
}

function createWorld(seed: number): World {
  const api = new MemoryApi();
  const body = { metadata: { name: "first" }, spec: { addresses: POOL } };
  api.call({ verb: "create", path: "/apis/berth.dev/v1alpha1/ippools", body });
  api.call({ verb: "create", path: "/api/v1/nodes", body: { metadata: { name: "n1" } } });
  const maps = { published: new Map(), deletedByHand: new Set<string>(), unwanted: new Map() };
  return { api, random: seededRandom(seed), isAlone: seed % 2 === 1, processes: [], now: 1_000, checked: 0, ...maps };
}

const services = (world: World): readonly Service[] => world.api.list("services").map((raw) => must(parseService(raw)));
const vips = (world: World): readonly VirtualIP[] =>
  world.api.list("virtualips").map((raw) => must(parseVirtualIP(raw)));

/** Performs a random user action: creates or deletes a Service, toggles its type, or corrupts its status. */
function userActs(world: World): void {
  const name = `s${randomBelow(world, SERVICES)}`;
  const path = `/api/v1/namespaces/default/services/${name}`;
  const found = world.api.get("services", `default/${name}`);
  if (found === undefined) {
    createService(world, name);
    return;
  }
  const patch = (body: JsonObject, status = "") =>
    world.api.call({ verb: "patch", path: `${path}${status}`, body, patch: "merge" });
  const service = must(parseService(found));
  switch (randomBelow(world, 5)) {
    case 0:
      world.api.call({ verb: "delete", path });
      return;
    case 1: {
      const type = service.type === "LoadBalancer" ? "ClusterIP" : "LoadBalancer";
      patch({ spec: { type } });
      // The API server clears the status of a Service that is no longer a LoadBalancer.
      if (type === "ClusterIP") patch({ status: { loadBalancer: { ingress: null } } }, "/status");
      return;
    }
    case 2:
      if (service.ingress.length > 0)
        patch({ status: { loadBalancer: { ingress: [{ ip: "192.0.2.7" }] } } }, "/status");
      return;
    case 3: {
      const ports = [{ protocol: "TCP", port: 80 + randomBelow(world, 3) }];
      const externalTrafficPolicy = pick(world, ["Cluster", "Local"]) ?? "";
      patch({ spec: { ports, externalTrafficPolicy } });
      return;
    }
    default:
      deleteVipByHand(world);
  }
}

function createService(world: World, name: string): void {
  const families = pick(world, [["IPv4"], ["IPv6"], ["IPv4", "IPv6"], ["IPv6", "IPv4"]]) ?? [];
  const policy = families.length === 1 ? "SingleStack" : (pick(world, ["PreferDualStack", "RequireDualStack"]) ?? "");
  const spec = {
    type: "LoadBalancer",
    ipFamilies: families,
    ipFamilyPolicy: policy,
    ports: [{ protocol: "TCP", port: 80 }],
  };
  world.api.call({
    verb: "create",
    path: "/api/v1/namespaces/default/services",
    body: { metadata: { namespace: "default", name }, spec },
  });
}

/**
 * Deletes a VirtualIP as a user would. With overlapping controllers, it deletes only one whose address every cache
 * knows to be published. Otherwise one controller could release an address that the other is about to publish. The
 * VirtualIP then decides, and the losing Service gets a new address and an `AddressLost` event.
 *
 * Closing that race would need a read of the VirtualIP before any publication that does not directly follow its
 * creation, and a user-visible write to the Service before releasing an unpublished VirtualIP that was deleted by hand.
 */
function deleteVipByHand(world: World): void {
  const vip = pick(world, vips(world));
  if (vip === undefined) return;
  const owner = services(world).find((service) => service.meta.uid === vip.services[0]?.uid);
  const isPublished = owner?.ingress.some((entry) => entry.ip === vip.address) === true;
  if (!world.isAlone && (!isPublished || world.processes.some((process) => process.lag() > 0))) return;
  world.deletedByHand.add(vip.meta.uid);
  world.api.call({ verb: "delete", path: `/apis/berth.dev/v1alpha1/virtualips/${vip.meta.name}` });
}

/**
 * Simulates a speaker: takes over addresses without a holder, and records its withdrawal from those that no Service
 * uses.
 */
function speakerActs(world: World): void {
  const vip = pick(world, vips(world));
  if (vip === undefined) return;
  const isLeft = vip.services.length === 0;
  const node = vip.holder?.node ?? "";
  if (isLeft === (node === "")) return;
  const holder = { node: isLeft ? "" : "n1", epoch: (vip.holder?.epoch ?? 0) + 1 };
  const path = `/apis/berth.dev/v1alpha1/virtualips/${vip.meta.name}/status`;
  world.api.call({ verb: "patch", path, body: { status: { holder } }, patch: "merge" });
}

/** Advances the simulation by one step. If `wild` is set, users also act, and controllers crash or overlap. */
async function step(world: World, wild: boolean): Promise<void> {
  world.now += randomBelow(world, 5);
  const process = pick(world, world.processes);
  switch (randomBelow(world, wild ? 12 : 9)) {
    case 0:
    case 1:
      process?.deliver();
      break;
    case 2:
    case 3:
      process?.work();
      break;
    case 4:
    case 5:
    case 6:
    case 7:
      if (process !== undefined && process.pending.length > 0)
        process.proceed(randomBelow(world, process.pending.length));
      break;
    case 8:
      speakerActs(world);
      break;
    case 9:
    case 10:
      userActs(world);
      break;
    default:
      if (world.random() < 0.25) disturb(world);
  }
  await settled();
  if (world.checked < world.api.events.length) checkSafety(world);
}

function disturb(world: World): void {
  const alive = world.processes.filter((process) => !process.dead);
  if (world.isAlone || alive.length > 1 || world.random() < 0.3) pick(world, alive)?.die();
  world.processes = world.processes.filter((process) => !process.dead);
  if (world.processes.length < 2) world.processes.push(new ControllerProcess(world.api, () => world.now, world.random));
}

/** Checks every new API server event, so that even a momentary violation is caught. */
function checkSafety(world: World): void {
  for (; world.checked < world.api.events.length; world.checked++) {
    const event = world.api.events[world.checked];
    if (event?.resource === "services") checkPublished(world, event.key, event.object);
    if (event?.resource === "virtualips") checkRelease(world, event);
  }
  const listed = services(world)
    .flatMap((service) => service.ingress.map((entry) => entry.ip))
    .filter((ip) => ip !== "192.0.2.7");
  expect(listed).toHaveLength(new Set(listed).size);
}

/** Checks that a published address never changes while the Service stays a LoadBalancer. */
function checkPublished(world: World, key: string, raw: Json | undefined): void {
  const service = raw === undefined ? undefined : must(parseService(raw));
  if (service === undefined) return;
  const { uid } = service.meta;
  if (service.type !== "LoadBalancer" || service.meta.deletionTimestamp !== undefined) {
    world.published.delete(uid);
    world.unwanted.set(uid, world.checked);
    return;
  }
  const before = world.published.get(uid) ?? new Map<string, string>();
  for (const { ip } of service.ingress) {
    if (ip === "192.0.2.7") continue;
    const family = ip.includes(":") ? "6" : "4";
    expect([key, before.get(family) ?? ip]).toEqual([key, ip]);
    before.set(family, ip);
  }
  world.published.set(uid, before);
}

/** The object as it was just before the event that is being checked. */
function storedBefore({ api, checked }: World, resource: string, key: string): Json | undefined {
  return api.events.slice(0, checked).findLast((one) => one.resource === resource && one.key === key)?.object;
}

/**
 * Checks that a VirtualIP is deleted only when it lists no existing Service and its holder has recorded its withdrawal.
 */
function checkRelease(world: World, { key, object }: StoredEvent): void {
  const raw = storedBefore(world, "virtualips", key);
  const before = raw === undefined ? undefined : must(parseVirtualIP(raw));
  if (before === undefined || world.deletedByHand.has(before.meta.uid)) return;
  if (object === undefined) {
    const { holder } = before;
    const named = before.services.filter(({ namespace, name, uid }) => {
      const service = storedBefore(world, "services", `${namespace}/${name}`);
      return service !== undefined && must(parseService(service)).meta.uid === uid;
    });
    expect({ key, named, holder: holder?.node ?? "" }).toEqual({ key, named: [], holder: "" });
  } else if (must(parseVirtualIP(object)).services.length === 0) checkUnwanted(world, before);
}

/**
 * Checks that no controller removes a Service from the VirtualIP of an address that it has published and still needs.
 */
function checkUnwanted(world: World, before: VirtualIP): void {
  const owner = services(world).find((service) => service.meta.uid === before.services[0]?.uid);
  const wants = owner?.type === "LoadBalancer" && owner.meta.deletionTimestamp === undefined;
  // Toggling the type within a few milliseconds may delete the VirtualIP. It is recreated with the same address.
  const toggled =
    world.checked - (world.unwanted.get(owner?.meta.uid ?? "") ?? Number.NEGATIVE_INFINITY) < TOGGLE_EVENTS;
  const published = wants && !toggled && owner.ingress.some((entry) => entry.ip === before.address);
  expect({ vip: before.meta.name, published }).toEqual({ vip: before.meta.name, published: false });
}

/**
 * Runs one controller without faults until the cluster converges. A "new" controller reconciles everything at startup;
 * the "last" survivor does not.
 */
async function settle(world: World, who: "new" | "last"): Promise<void> {
  const last = who === "last" ? world.processes.findLast(({ dead }) => !dead) : undefined;
  for (const process of world.processes) if (process !== last) process.die();
  world.processes = [last ?? new ControllerProcess(world.api, () => world.now, world.random)];
  let steps = 0;
  for (let quiet = 0; quiet < 60; steps++) {
    expect(steps).toBeLessThan(SETTLE_STEPS_MAX);
    const before = world.api.events.length;
    await step(world, false);
    for (const vip of vips(world)) if (vip.services.length === 0) speakerActs(world);
    const [process] = world.processes;
    const idle = process?.idle === true && before === world.api.events.length;
    quiet = idle ? quiet + 1 : 0;
    if (idle) world.now += 200;
  }
}

function checkRest(world: World): void {
  expect(findVipErrors(world.api)).toEqual([]);
  const ours = services(world).filter((service) => service.type === "LoadBalancer");
  const byUid = new Map(services(world).map((service) => [service.meta.uid, service]));
  for (const vip of vips(world)) {
    expect(vip.meta.deletionTimestamp).toBeUndefined();
    const owner = byUid.get(vip.services[0]?.uid ?? "");
    expect(owner?.ingress.map((entry) => entry.ip)).toContain(vip.address);
  }
  const addresses = vips(world).map((vip) => vip.address);
  for (const service of services(world)) {
    expect(service.meta.deletionTimestamp).toBeUndefined();
    for (const { ip } of service.ingress) expect(addresses).toContain(ip);
    const marked = service.conditions.some((one) => one.type === "berth.dev/AddressAssigned");
    expect(marked).toBe(service.type === "LoadBalancer");
    expect(service.meta.finalizers).toEqual([]);
    if (service.ipFamilyPolicy === "RequireDualStack") expect([0, 2]).toContain(service.ingress.length);
  }
  checkNobodyWaitsInVain(world, ours);
}

/**
 * Checks that a Service is pending only if its pool is exhausted for that family (either family for RequireDualStack).
 */
function checkNobodyWaitsInVain(world: World, ours: readonly Service[]): void {
  const used = (colon: boolean) => vips(world).filter((vip) => vip.address.includes(":") === colon).length;
  const free = { IPv4: 5 - used(false), IPv6: 4 - used(true) };
  for (const service of ours) {
    const lacking = service.ipFamilies.filter(
      (family) => !service.ingress.some((entry) => entry.ip.includes(":") === (family === "IPv6")),
    );
    const couldHave =
      service.ipFamilyPolicy === "RequireDualStack"
        ? lacking.length > 0 && lacking.every((family) => free[family] > 0)
        : lacking.some((family) => free[family] > 0);
    expect({ service: service.meta.name, couldHave }).toEqual({ service: service.meta.name, couldHave: false });
  }
}

describe("keeps addresses unique and stable when controllers crash and overlap", () => {
  async function run(seed: number): Promise<void> {
    const world = createWorld(seed);
    disturb(world);
    for (let at = 0; at < STEPS; at++) await step(world, true);
    await settle(world, seed % 4 < 2 ? "last" : "new");
    checkRest(world);
    expect(world.api.events.length).toBeGreaterThan(50);
    expect(world.published.size).toBeGreaterThan(0);
  }

  // The timeout is generous to allow for a loaded machine.
  const seeds = Array.from({ length: IS_FULL ? 100 : 8 }, (_, at) => at + 1);
  test.each(seeds)("seed %d", run, 120_000);
});
