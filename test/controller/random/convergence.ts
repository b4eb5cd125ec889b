/**
 * Checks the invariants that hold once a random run has converged, and that a restarted controller has nothing to do.
 */
import { expect } from "@jest/globals";
import { fields, type Json } from "../../../lib/model/decode.ts";
import type { IPPool } from "../../../lib/model/ip-pool.ts";
import { parseNamespace } from "../../../lib/model/namespace.ts";
import { parseService, type Service } from "../../../lib/model/service.ts";
import type { StoredEvent } from "../../lib/kube/memory-api.ts";
import { must } from "../../objects.ts";
import { findOwningPool, findVipErrors } from "../vip-oracle.ts";
import {
  berthConditionOf,
  isOurs,
  ownIngress,
  POSSIBLE_ADDRESSES,
  pools,
  type RandomRun,
  services,
  vips,
} from "./cluster.ts";
import { countHeldAddresses, mayUsePool } from "./pool-rule-checks.ts";
import { settle } from "./simulation.ts";

/** Lets one controller converge and checks the result. A controller started afterwards must find nothing to do. */
export async function checkConvergence(run: RandomRun, leader: "new" | "last", onStep: () => void): Promise<void> {
  await settle(run, leader, onStep);
  checkConverged(run);
  const from = run.api.events.length;
  await settle(run, "new", onStep);
  const done = run.api.events.flatMap((event, at) =>
    at < from || isAllowedChange(before(run, at), event) ? [] : [describeChange(before(run, at), event)],
  );
  expect(done).toEqual([]);
}

/** Returns the object as it was before this event. */
function before({ api }: RandomRun, at: number): Json | undefined {
  const { resource, key } = api.events[at] ?? {};
  return api.events.slice(0, at).findLast((one) => one.resource === resource && one.key === key)?.object;
}

/**
 * True for changes allowed after convergence: speakers may write, and a pending Service's message may be refreshed,
 * except where it concerns an explicitly requested address.
 */
function isAllowedChange(was: Json | undefined, { resource, object }: StoredEvent): boolean {
  if (was === undefined || object === undefined) return false;
  if (resource === "virtualips") return withoutHolder(was) === withoutHolder(object);
  const isNamed =
    resource === "services" && requestedAddressMessages(was).join() !== requestedAddressMessages(object).join();
  return resource === "services" && !isNamed && isStillPending(was, object);
}

/** Describes a change, for a failure message. */
function describeChange(was: Json | undefined, { key, object }: StoredEvent): string {
  const [left, right] = [was, object].map((one) => JSON.stringify([fields(one)["spec"], fields(one)["status"]]));
  return `${key}: ${left} becomes ${right}`;
}

function withoutHolder(raw: Json): string {
  const { metadata, status, ...rest } = fields(raw);
  return JSON.stringify([rest, { ...fields(metadata), resourceVersion: "" }, { ...fields(status), holder: undefined }]);
}

/**
 * Returns the message parts about explicitly requested addresses. These must always be current, because the Service is
 * woken when another one gets the address.
 */
function requestedAddressMessages(raw: Json): readonly string[] {
  const service = must(parseService(raw));
  const requested = (service.meta.annotations["berth.dev/ips"] ?? "").split(",").filter((ip) => ip !== "");
  const parts = berthConditionOf(service)?.message.split("; ") ?? [];
  return parts.filter((part) => requested.some((ip) => part.startsWith(`${ip} `)));
}

/**
 * True if the Service has no address before or after and its conditions keep their status. Only their wording may have
 * been stale.
 */
function isStillPending(before: Json, now: Json): boolean {
  const [was, is] = [before, now].map((raw) => {
    const service = must(parseService(raw));
    return ownIngress(service).length > 0 ? undefined : service.conditions.map(({ status }) => status).join();
  });
  return was !== undefined && was === is;
}

function checkConverged(run: RandomRun): void {
  const all = services(run);
  const byUid = new Map(all.map((service) => [service.meta.uid, service]));
  expect(findVipErrors(run.api)).toEqual([]);
  for (const vip of vips(run)) {
    expect(vip.meta.deletionTimestamp).toBeUndefined();
    expect({ vip: vip.address, empty: vip.services.length === 0 }).toEqual({
      vip: vip.address,
      empty: vip.quarantine !== undefined,
    });
    for (const { uid, name } of vip.services) {
      const listed = byUid.get(uid)?.ingress.map((entry) => entry.ip) ?? [];
      expect({ name, has: listed.includes(vip.address) }).toEqual({ name, has: true });
    }
  }
  for (const service of all) checkService(run, service);
  for (const { meta } of [...pools(run), ...vips(run)]) expect(meta.finalizers).toEqual([]);
}

function checkService(run: RandomRun, service: Service): void {
  const { name, deletionTimestamp, finalizers } = service.meta;
  expect(deletionTimestamp).toBeUndefined();
  const own = ownIngress(service);
  for (const ip of own) {
    const vip = vips(run).find((one) => one.address === ip);
    expect({ ip, named: vip?.services.some((one) => one.uid === service.meta.uid) }).toEqual({ ip, named: true });
  }
  expect(finalizers).toEqual([]);
  expect({ name, marked: berthConditionOf(service) !== undefined }).toEqual({ name, marked: isOurs(service) });
  checkConflictReported(run, service);
  checkPendingJustified(run, service);
}

/** Checks that each of the incompatible Services on one address reports the conflict. */
function checkConflictReported(run: RandomRun, service: Service): void {
  const condition = berthConditionOf(service);
  for (const ip of ownIngress(service)) {
    for (const other of services(run)) {
      if (other.meta.uid === service.meta.uid || !ownIngress(other).includes(ip)) continue;
      const collide = other.ports.some((one) => service.ports.some((own) => own.port === one.port));
      const differ = other.externalTrafficPolicy !== service.externalTrafficPolicy;
      const bad = collide || differ;
      if (bad)
        expect({ service: service.meta.name, reason: condition?.reason }).not.toMatchObject({ reason: "Assigned" });
    }
  }
}

/** Checks that a Service without a request is pending only while no pool has an address for it. */
function checkPendingJustified(run: RandomRun, service: Service): void {
  const hasRequest = Object.keys(service.meta.annotations).some((name) => /\/(ips|pool)$/.test(name));
  const { "berth.dev/sharing-key": own, "metallb.io/allow-shared-ip": metallb } = service.meta.annotations;
  // Two different keys make the request invalid.
  if (own !== undefined && metallb !== undefined && own !== metallb) return;
  if (hasRequest || !isOurs(service) || service.ipFamilyPolicy === "RequireDualStack") return;
  const has = ownIngress(service);
  const lacking = service.ipFamilies.filter((family) => !has.some((ip) => ip.includes(":") === (family === "IPv6")));
  const status = fields(fields(run.api.get("nodes", "n1"))["status"]);
  const ofNode = JSON.stringify(status["addresses"] ?? []);
  const namespace = must(parseNamespace(run.api.get("namespaces", service.meta.namespace) ?? null));
  const isOpen = (pool: IPPool) =>
    pool.meta.deletionTimestamp === undefined &&
    pool.autoAssign &&
    mayUsePool(pool, service, namespace) &&
    countHeldAddresses(run, pool.meta.name, service.meta.namespace) < (pool.quota ?? Number.POSITIVE_INFINITY);
  const listed = services(run).flatMap(({ ingress }) => ingress.map(({ ip }) => ip));
  const free = POSSIBLE_ADDRESSES.filter((text) => {
    const owningPool = findOwningPool(pools(run), text);
    const isFree = !vips(run).some((vip) => vip.address === text) && !listed.includes(text);
    // No speaker has a Lease in this simulation, so the likely gateway in the Node's subnet stays reserved.
    if (text === "10.0.0.1" && ofNode.includes('"10.0.0.')) return false;
    return owningPool !== undefined && isOpen(owningPool) && isFree && !ofNode.includes(`"${text}"`);
  });
  const couldHave = lacking.filter((family) => free.some((text) => text.includes(":") === (family === "IPv6")));
  expect({ service: service.meta.name, couldHave }).toEqual({ service: service.meta.name, couldHave: [] });
}
