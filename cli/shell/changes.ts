/** The commands that change something: each tells what has become of it. */
import { vipsOfPool, vipsOfService } from "../../controller/books/ledger.ts";
import { ASSIGNED_CONDITION } from "../../controller/books/published.ts";
import { familyOfName } from "../../controller/books/vip-names.ts";
import { isOutsidePool } from "../../controller/rules/pool-source.ts";
import {
  asksByName,
  IPS_ANNOTATION,
  parseRequest,
  RENUMBER_ANNOTATION,
  renumberPrefix,
} from "../../controller/rules/requests.ts";
import { type Family, formatIp } from "../../lib/address/ip.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { findCondition } from "../../lib/model/conditions.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { hasRelief, missingNode, refusal } from "../explain/holder.ts";
import type { Snapshot } from "../snapshot.ts";
import { vipsOf } from "../subject.ts";
import { readCluster, readSlices } from "./cluster.ts";
import { find, type Session } from "./session.ts";
import { annotate, comesTrue, drain, moveTo, undrain } from "./wishes.ts";

export type Tell = (line: string) => void;

/** Addresses are given anew one after the other. */
const RENUMBER_MS = 60_000;

export async function moveAddresses(session: Session, text: string, to: string, tell: Tell): Promise<void> {
  const { snapshot, subject } = await find(session, text);
  const vips = vipsOf(snapshot, subject);
  const problem = vips.map((vip) => refusal(snapshot, vip, to)).find((one) => one !== undefined);
  if (problem !== undefined) throw new BerthError("bad-flag", problem);
  if (vips.length === 0) throw new BerthError("not-found", `${text} has no assigned address to move`);
  for (const vip of vips) {
    if (vip.holder?.node === to) {
      tell(`${vip.address} is already announced by ${to}`);
      continue;
    }
    await moveTo(session, vip, to);
    tell(`${vip.address}: ${vip.holder?.node || "<none>"} → ${to}`);
  }
}

/** Throws "api-timeout" where an address stays that another node may have. */
export async function drainNode(session: Session, node: string, tell: Tell): Promise<void> {
  await checkNode(session.api, node);
  const left = await drain(session, node, now());
  if (left.length === 0) return tell(`node/${node} drained`);
  const late = await movable(session.api, left);
  const bound = left.filter((address) => !late.includes(address));
  if (bound.length > 0) tell(`node/${node} still announces ${bound.join(", ")}: no other node is eligible`);
  if (late.length === 0) return;
  const message = `timed out waiting for node "${node}" to hand over ${late.join(", ")}, although another node is eligible. The node stays drained. Check its speaker logs`;
  throw new BerthError("api-timeout", message);
}

async function movable(api: KubeApi, addresses: readonly string[]): Promise<readonly string[]> {
  const cluster = await readCluster(api);
  const vips = cluster.vips.filter(({ address }) => addresses.includes(address));
  const snapshot = { ...cluster, slices: await readSlices(api, usersOf(cluster, vips)) };
  return vips.filter((vip) => hasRelief(snapshot, vip)).map(({ address }) => address);
}

export async function undrainNode({ api }: Session, node: string, tell: Tell): Promise<void> {
  await checkNode(api, node);
  await undrain(api, node);
  tell(`node/${node} undrained`);
}

async function checkNode(api: KubeApi, node: string): Promise<void> {
  const problem = missingNode(await readCluster(api), node);
  if (problem !== undefined) throw new BerthError("not-found", problem);
}

/** Each Service asks for the addresses that it has, so that it gets them in another cluster too. */
export async function pin({ api, namespace }: Session, isEverywhere: boolean, tell: Tell): Promise<void> {
  const snapshot = await readCluster(api);
  const own = snapshot.services.filter(({ meta }) => isEverywhere || meta.namespace === namespace);
  const wishes = own
    .map((service) => ({ service, addresses: vipsOf(snapshot, { service }).map((one) => one.address) }))
    .filter(({ addresses }) => addresses.length > 0);
  for (const { service, addresses } of wishes) {
    const key = serviceKey(service.meta);
    if (asksForMore(service, addresses)) {
      tell(
        `${key} not pinned: its current request is not satisfied. For details, run: kubectl berth explain svc/${key}`,
      );
      continue;
    }
    await annotate(api, pathOf(service), IPS_ANNOTATION, addresses.join());
    tell(`${key} pinned to ${addresses.join(" and ")}`);
  }
  if (wishes.length > 0) return;
  const where = isEverywhere
    ? "any namespace"
    : `namespace "${namespace}". Use -n for another namespace, or -A for all`;
  tell(`No Services with an address found in ${where}`);
}

/** Services with addresses that the pool does not have any more ask for others. Throws "api-timeout" where one gets none. */
export async function renumber({ api, sleep }: Session, pool: string, tell: Tell): Promise<void> {
  const before = await readCluster(api);
  if (!before.world.pools.has(pool) && !before.world.ledger.uses.has(pool)) {
    const names = [...before.world.pools.keys()].join(", ") || "<none>";
    throw new BerthError("not-found", `IPPool "${pool}" not found. Available: ${names}`);
  }
  const concerned = outside(before, pool);
  const asking = concerned.filter((one) => lostFamilies(before, pool, one).some((family) => asksByName(one, family)));
  const toChange = (snapshot: Snapshot, service: Service) =>
    lostFamilies(snapshot, pool, service).filter((family) => !asksByName(service, family));
  const free = concerned.filter((one) => toChange(before, one).length > 0);
  for (const service of free)
    await annotate(api, pathOf(service), RENUMBER_ANNOTATION, renumberValue(service, toChange(before, service)));
  let after = before;
  const has = (snapshot: Snapshot, service: Service) => vipsOf(snapshot, { service }).map((one) => one.address);
  let late = free;
  const isDone = async (): Promise<boolean> => {
    after = await readCluster(api);
    late = free.filter((one) => toChange(after, one).length > 0 || has(after, one).length === 0);
    return late.length === 0;
  };
  const isInTime = await comesTrue(sleep, "waiting for the new addresses", isDone, RENUMBER_MS);
  for (const service of free.filter((one) => !late.includes(one)))
    tell(`${serviceKey(service.meta)}: ${has(before, service).join(", ")} → ${has(after, service).join(", ")}`);
  for (const { meta } of asking)
    tell(
      `${serviceKey(meta)} not renumbered: it requests its address explicitly. Change the annotation or field that requests it`,
    );
  if (concerned.length === 0)
    tell(`Nothing to renumber: all addresses assigned from IPPool "${pool}" are still in the pool`);
  if (isInTime) return;
  const names = late.map(({ meta }) => serviceKey(meta));
  const message = `timed out after ${RENUMBER_MS / 1_000} s waiting for a new address for ${names.join(", ")}. For details, run: kubectl berth explain svc/${names[0]}`;
  throw new BerthError("api-timeout", message);
}

function outside(snapshot: Snapshot, pool: string): readonly Service[] {
  const { world } = snapshot;
  return usersOf(
    snapshot,
    vipsOfPool(world.ledger, pool).filter((vip) => isOutsidePool(vip, world)),
  );
}

/** The families in which the Service has an address that is no longer in this pool. */
function lostFamilies({ world }: Snapshot, pool: string, { meta }: Service): readonly Family[] {
  const lost = vipsOfService(world.ledger, serviceKey(meta)).filter(
    (vip) => vip.pool === pool && isOutsidePool(vip, world),
  );
  return [...new Set(lost.map((vip) => familyOfName(vip.meta.name)))];
}

function renumberValue({ ipFamilies }: Service, families: readonly Family[]): string {
  const [family] = families;
  return family !== undefined && families.length < ipFamilies.length ? `${renumberPrefix(family)}${now()}` : now();
}

function usersOf({ services }: Snapshot, vips: readonly VirtualIP[]): readonly Service[] {
  const keys = new Set(vips.flatMap((vip) => vip.services.map(serviceKey)));
  return services.filter(({ meta }) => keys.has(serviceKey(meta)));
}

/** A pin would erase that request, or contradict it. */
function asksForMore(service: Service, addresses: readonly string[]): boolean {
  const request = parseRequest(service);
  if (!request.ok || findCondition(service.conditions, ASSIGNED_CONDITION)?.reason === "RequestNotMet") return true;
  return [...request.value.ips.values()].some((ip) => !addresses.includes(formatIp(ip)));
}

function pathOf({ meta }: Service): string {
  return apiPath("v1", "services", { namespace: meta.namespace, name: meta.name });
}

function now(): string {
  return new Date(systemClock.wallMs()).toISOString();
}
