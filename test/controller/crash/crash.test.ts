/**
 * Crashes controllers at random points and checks that no address is duplicated, changed or leaked. A failing run
 * prints its seed.
 */
import { setImmediate as settled } from "node:timers/promises";
import { describe, expect, test } from "@jest/globals";
import type { Json, JsonObject } from "../../../lib/model/decode.ts";
import { parseService, type Service } from "../../../lib/model/service.ts";
import { parseVirtualIP, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import { MemoryApi, type StoredEvent } from "../../lib/kube/memory-api.ts";
import { must } from "../../objects.ts";
import { IS_FULL } from "../../scale.ts";
import { seededRandom } from "../../seeded-random.ts";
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

interface CrashRun {
  readonly api: MemoryApi;
  readonly random: Random;
  /**
   * True if only one controller acts at a time, as the leader Lease ensures. Otherwise two sometimes both act as
   * leader.
   */
  readonly hasSingleLeader: boolean;
  processes: ControllerProcess[];
  now: number;
  /** The addresses that each Service (by uid) had published when Berth last managed it, by family. */
  readonly published: Map<string, Map<string, string>>;
  checked: number;
  /** uids of VirtualIPs that the user deleted. */
  readonly deletedByHand: Set<string>;
  /** The last event at which Berth did not manage a Service (by uid). */
  readonly unmanagedAtEvent: Map<string, number>;
}

function createCrashRun(seed: number): CrashRun {
  const api = new MemoryApi();
  const body = { metadata: { name: "first" }, spec: { addresses: POOL } };
  api.call({ verb: "create", path: "/apis/berth.dev/v1alpha1/ippools", body });
  api.call({ verb: "create", path: "/api/v1/nodes", body: { metadata: { name: "n1" } } });
  const maps = { published: new Map(), deletedByHand: new Set<string>(), unmanagedAtEvent: new Map() };
  return {
    api,
    random: seededRandom(seed),
    hasSingleLeader: seed % 2 === 1,
    processes: [],
    now: 1_000,
    checked: 0,
    ...maps,
  };
}

const services = (run: CrashRun): readonly Service[] => run.api.list("services").map((raw) => must(parseService(raw)));
const vips = (run: CrashRun): readonly VirtualIP[] =>
  run.api.list("virtualips").map((raw) => must(parseVirtualIP(raw)));

/** Performs a random user action: creates or deletes a Service, toggles its type, or corrupts its status. */
function userActs(run: CrashRun): void {
  const name = `s${randomBelow(run, SERVICES)}`;
  const path = `/api/v1/namespaces/default/services/${name}`;
  const found = run.api.get("services", `default/${name}`);
  if (found === undefined) {
    createService(run, name);
    return;
  }
  const patch = (body: JsonObject, status = "") =>
    run.api.call({ verb: "patch", path: `${path}${status}`, body, patch: "merge" });
  const service = must(parseService(found));
  switch (randomBelow(run, 5)) {
    case 0:
      run.api.call({ verb: "delete", path });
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
      const ports = [{ protocol: "TCP", port: 80 + randomBelow(run, 3) }];
      const externalTrafficPolicy = pick(run, ["Cluster", "Local"]) ?? "";
      patch({ spec: { ports, externalTrafficPolicy } });
      return;
    }
    default:
      deleteVipByHand(run);
  }
}

function createService(run: CrashRun, name: string): void {
  const families = pick(run, [["IPv4"], ["IPv6"], ["IPv4", "IPv6"], ["IPv6", "IPv4"]]) ?? [];
  const policy = families.length === 1 ? "SingleStack" : (pick(run, ["PreferDualStack", "RequireDualStack"]) ?? "");
  const spec = {
    type: "LoadBalancer",
    ipFamilies: families,
    ipFamilyPolicy: policy,
    ports: [{ protocol: "TCP", port: 80 }],
  };
  run.api.call({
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
function deleteVipByHand(run: CrashRun): void {
  const vip = pick(run, vips(run));
  if (vip === undefined) return;
  const owner = services(run).find((service) => service.meta.uid === vip.services[0]?.uid);
  const isPublished = owner?.ingress.some((entry) => entry.ip === vip.address) === true;
  if (!run.hasSingleLeader && (!isPublished || run.processes.some((process) => process.lag() > 0))) return;
  run.deletedByHand.add(vip.meta.uid);
  run.api.call({ verb: "delete", path: `/apis/berth.dev/v1alpha1/virtualips/${vip.meta.name}` });
}

/**
 * Simulates a speaker: takes over addresses without a holder, and records its withdrawal from those that no Service
 * uses.
 */
function speakerActs(run: CrashRun): void {
  const vip = pick(run, vips(run));
  if (vip === undefined) return;
  const isLeft = vip.services.length === 0;
  const node = vip.holder?.node ?? "";
  if (isLeft === (node === "")) return;
  const holder = { node: isLeft ? "" : "n1", epoch: (vip.holder?.epoch ?? 0) + 1 };
  const path = `/apis/berth.dev/v1alpha1/virtualips/${vip.meta.name}/status`;
  run.api.call({ verb: "patch", path, body: { status: { holder } }, patch: "merge" });
}

/** Advances the simulation by one step. If `withFaults` is set, users also act, and controllers crash or overlap. */
async function step(run: CrashRun, withFaults: boolean): Promise<void> {
  run.now += randomBelow(run, 5);
  const process = pick(run, run.processes);
  switch (randomBelow(run, withFaults ? 12 : 9)) {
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
        process.proceed(randomBelow(run, process.pending.length));
      break;
    case 8:
      speakerActs(run);
      break;
    case 9:
    case 10:
      userActs(run);
      break;
    default:
      if (run.random() < 0.25) crashOrAddController(run);
  }
  await settled();
  if (run.checked < run.api.events.length) checkSafety(run);
}

function crashOrAddController(run: CrashRun): void {
  const alive = run.processes.filter((process) => !process.dead);
  if (run.hasSingleLeader || alive.length > 1 || run.random() < 0.3) pick(run, alive)?.die();
  run.processes = run.processes.filter((process) => !process.dead);
  if (run.processes.length < 2) run.processes.push(new ControllerProcess(run.api, () => run.now, run.random));
}

/** Checks every new API server event, so that even a momentary violation is caught. */
function checkSafety(run: CrashRun): void {
  for (; run.checked < run.api.events.length; run.checked++) {
    const event = run.api.events[run.checked];
    if (event?.resource === "services") checkPublished(run, event.key, event.object);
    if (event?.resource === "virtualips") checkRelease(run, event);
  }
  const listed = services(run)
    .flatMap((service) => service.ingress.map((entry) => entry.ip))
    .filter((ip) => ip !== "192.0.2.7");
  expect(listed).toHaveLength(new Set(listed).size);
}

/** Checks that a published address never changes while the Service stays a LoadBalancer. */
function checkPublished(run: CrashRun, key: string, raw: Json | undefined): void {
  const service = raw === undefined ? undefined : must(parseService(raw));
  if (service === undefined) return;
  const { uid } = service.meta;
  if (service.type !== "LoadBalancer" || service.meta.deletionTimestamp !== undefined) {
    run.published.delete(uid);
    run.unmanagedAtEvent.set(uid, run.checked);
    return;
  }
  const before = run.published.get(uid) ?? new Map<string, string>();
  for (const { ip } of service.ingress) {
    if (ip === "192.0.2.7") continue;
    const family = ip.includes(":") ? "6" : "4";
    expect([key, before.get(family) ?? ip]).toEqual([key, ip]);
    before.set(family, ip);
  }
  run.published.set(uid, before);
}

/** The object as it was just before the event that is being checked. */
function storedBefore({ api, checked }: CrashRun, resource: string, key: string): Json | undefined {
  return api.events.slice(0, checked).findLast((one) => one.resource === resource && one.key === key)?.object;
}

/**
 * Checks that a VirtualIP is deleted only when it lists no existing Service and its holder has recorded its withdrawal.
 */
function checkRelease(run: CrashRun, { key, object }: StoredEvent): void {
  const raw = storedBefore(run, "virtualips", key);
  const before = raw === undefined ? undefined : must(parseVirtualIP(raw));
  if (before === undefined || run.deletedByHand.has(before.meta.uid)) return;
  if (object === undefined) {
    const { holder } = before;
    const named = before.services.filter(({ namespace, name, uid }) => {
      const service = storedBefore(run, "services", `${namespace}/${name}`);
      return service !== undefined && must(parseService(service)).meta.uid === uid;
    });
    expect({ key, named, holder: holder?.node ?? "" }).toEqual({ key, named: [], holder: "" });
  } else if (must(parseVirtualIP(object)).services.length === 0) checkNotStillNeeded(run, before);
}

/**
 * Checks that no controller removes a Service from the VirtualIP of an address that it has published and still needs.
 */
function checkNotStillNeeded(run: CrashRun, before: VirtualIP): void {
  const owner = services(run).find((service) => service.meta.uid === before.services[0]?.uid);
  const wants = owner?.type === "LoadBalancer" && owner.meta.deletionTimestamp === undefined;
  // Toggling the type within a few milliseconds may delete the VirtualIP. It is recreated with the same address.
  const toggled =
    run.checked - (run.unmanagedAtEvent.get(owner?.meta.uid ?? "") ?? Number.NEGATIVE_INFINITY) < TOGGLE_EVENTS;
  const published = wants && !toggled && owner.ingress.some((entry) => entry.ip === before.address);
  expect({ vip: before.meta.name, published }).toEqual({ vip: before.meta.name, published: false });
}

/**
 * Runs one controller without faults until the cluster converges. A "new" controller reconciles everything at startup;
 * the "last" survivor does not.
 */
async function settle(run: CrashRun, leader: "new" | "last"): Promise<void> {
  const last = leader === "last" ? run.processes.findLast(({ dead }) => !dead) : undefined;
  for (const process of run.processes) if (process !== last) process.die();
  run.processes = [last ?? new ControllerProcess(run.api, () => run.now, run.random)];
  let steps = 0;
  for (let quiet = 0; quiet < 60; steps++) {
    expect(steps).toBeLessThan(SETTLE_STEPS_MAX);
    const before = run.api.events.length;
    await step(run, false);
    for (const vip of vips(run)) if (vip.services.length === 0) speakerActs(run);
    const [process] = run.processes;
    const idle = process?.idle === true && before === run.api.events.length;
    quiet = idle ? quiet + 1 : 0;
    if (idle) run.now += 200;
  }
}

function checkConverged(run: CrashRun): void {
  expect(findVipErrors(run.api)).toEqual([]);
  const ours = services(run).filter((service) => service.type === "LoadBalancer");
  const byUid = new Map(services(run).map((service) => [service.meta.uid, service]));
  for (const vip of vips(run)) {
    expect(vip.meta.deletionTimestamp).toBeUndefined();
    const owner = byUid.get(vip.services[0]?.uid ?? "");
    expect(owner?.ingress.map((entry) => entry.ip)).toContain(vip.address);
  }
  const addresses = vips(run).map((vip) => vip.address);
  for (const service of services(run)) {
    expect(service.meta.deletionTimestamp).toBeUndefined();
    for (const { ip } of service.ingress) expect(addresses).toContain(ip);
    const marked = service.conditions.some((one) => one.type === "berth.dev/AddressAssigned");
    expect(marked).toBe(service.type === "LoadBalancer");
    expect(service.meta.finalizers).toEqual([]);
    if (service.ipFamilyPolicy === "RequireDualStack") expect([0, 2]).toContain(service.ingress.length);
  }
  checkPendingJustified(run, ours);
}

/**
 * Checks that a Service is pending only if its pool is exhausted for that family (either family for RequireDualStack).
 */
function checkPendingJustified(run: CrashRun, ours: readonly Service[]): void {
  const used = (colon: boolean) => vips(run).filter((vip) => vip.address.includes(":") === colon).length;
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
  async function runSeed(seed: number): Promise<void> {
    const run = createCrashRun(seed);
    crashOrAddController(run);
    for (let at = 0; at < STEPS; at++) await step(run, true);
    await settle(run, seed % 4 < 2 ? "last" : "new");
    checkConverged(run);
    expect(run.api.events.length).toBeGreaterThan(50);
    expect(run.published.size).toBeGreaterThan(0);
  }

  // The timeout is generous to allow for a loaded machine.
  const seeds = Array.from({ length: IS_FULL ? 100 : 8 }, (_, at) => at + 1);
  test.each(seeds)("seed %d", runSeed, 120_000);
});
