/** The controller's API calls. Each is one request with its preconditions, and none makes a decision. */
import type { KubeApi } from "../../lib/kube/api.ts";
import { ignoreNotFound } from "../../lib/kube/errors.ts";
import { apiPath, pointerSegment } from "../../lib/kube/path.ts";
import { conditionJson, type DesiredCondition, stampCondition, withCondition } from "../../lib/model/conditions.ts";
import type { Json } from "../../lib/model/decode.ts";
import { type IPPool, parseIPPool } from "../../lib/model/ip-pool.ts";
import {
  API_VERSION,
  FIELD_MANAGER,
  type ObjectMeta,
  POOL_FINALIZER,
  SERVICE_FINALIZER,
  VIRTUAL_IP_FINALIZER,
} from "../../lib/model/meta.ts";
import type { Ingress, Service } from "../../lib/model/service.ts";
import {
  AWAITS_POOL_ANNOTATION,
  parseVirtualIP,
  type VirtualIP,
  type VirtualIPSpec,
  virtualIPJson,
  virtualIPSpecJson,
} from "../../lib/model/virtual-ip.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { ASSIGNED_CONDITION } from "../ipam/allocation/published.ts";
import type { ObjectVersion, ServiceWrite, VipCreation, VipUpdate } from "../ipam/assignment/effects.ts";
import { parseServiceWithRelevantAnnotations } from "../ipam/rules/relevant-annotations.ts";

const WRITE_OPTIONS = { query: { fieldManager: FIELD_MANAGER } };

function vipPath(name?: string): string {
  return apiPath(API_VERSION, "virtualips", name === undefined ? {} : { name });
}

function servicePath(meta: { readonly namespace: string; readonly name: string }): string {
  return apiPath("v1", "services", meta);
}

/** Returns undefined on 404. */
export async function readService(
  api: KubeApi,
  meta: { readonly namespace: string; readonly name: string },
): Promise<Service | undefined> {
  const { namespace, name } = meta;
  return parseIfPresent(
    await ignoreNotFound(api.get(servicePath({ namespace, name }))),
    parseServiceWithRelevantAnnotations,
  );
}

/** Returns undefined on 404. */
export async function readVip(api: KubeApi, name: string): Promise<VirtualIP | undefined> {
  return parseIfPresent(await ignoreNotFound(api.get(vipPath(name))), parseVirtualIP);
}

export async function readPool(api: KubeApi, name: string): Promise<IPPool | undefined> {
  return parseIfPresent(await ignoreNotFound(api.get(apiPath(API_VERSION, "ippools", { name }))), parseIPPool);
}

/** Rejects with "conflict" if the name, and so the address, is taken. */
export async function createVip(api: KubeApi, { name, spec, awaitsPool }: VipCreation): Promise<VirtualIP> {
  const body = virtualIPJson(name, spec, awaitsPool);
  return parseOrThrow(await api.create(vipPath(), body, vipWriteOptions(spec)), parseVirtualIP);
}

/**
 * Replaces the spec only if the VirtualIP is still at `version`, since another reconcile or controller may be adding a
 * Service.
 */
export async function updateVip(api: KubeApi, { spec, hasFoundPool, ...version }: VipUpdate): Promise<VirtualIP> {
  const patch = [
    { op: "test", path: "/metadata/uid", value: version.uid },
    { op: "test", path: "/metadata/resourceVersion", value: version.resourceVersion },
    { op: "replace", path: "/spec", value: virtualIPSpecJson(spec) },
    ...(hasFoundPool
      ? [{ op: "remove", path: `/metadata/annotations/${pointerSegment(AWAITS_POOL_ANNOTATION)}` }]
      : []),
  ];
  return parseOrThrow(await api.patch(vipPath(version.name), "json", patch, vipWriteOptions(spec)), parseVirtualIP);
}

/** An outdated CRD would silently drop `spec.dhcp`, and no speaker would then renew the address's lease. */
function vipWriteOptions({ dhcp }: VirtualIPSpec) {
  return dhcp === undefined ? WRITE_OPTIONS : { query: { ...WRITE_OPTIONS.query, fieldValidation: "Strict" } };
}

/**
 * Deletes only this version. Rejects with "conflict" if the object has changed, for example because a node has started
 * to announce the address or a Service was added.
 */
export async function deleteVip(api: KubeApi, { name, uid, resourceVersion }: ObjectVersion): Promise<void> {
  const preconditions = { uid, resourceVersion };
  await ignoreNotFound(api.delete(vipPath(name), { apiVersion: "v1", kind: "DeleteOptions", preconditions }));
}

/** Removes the finalizer that an earlier version of Berth added. Rejects with "conflict" if the pool has changed. */
export async function removePoolFinalizer(api: KubeApi, { meta }: IPPool): Promise<void> {
  await ignoreNotFound(
    api.patch(
      apiPath(API_VERSION, "ippools", { name: meta.name }),
      "merge",
      finalizerRemovalPatch(meta, POOL_FINALIZER),
      WRITE_OPTIONS,
    ),
  );
}

/**
 * Removes the finalizer that an earlier version of Berth added to a VirtualIP, which may complete its deletion. Rejects
 * with "conflict" if the VirtualIP has changed.
 */
export async function removeVipFinalizer(api: KubeApi, { meta }: VirtualIP): Promise<void> {
  await ignoreNotFound(
    api.patch(vipPath(meta.name), "merge", finalizerRemovalPatch(meta, VIRTUAL_IP_FINALIZER), WRITE_OPTIONS),
  );
}

/** A merge patch. */
function finalizerRemovalPatch({ uid, resourceVersion, finalizers }: ObjectMeta, finalizer: string): Json {
  return { metadata: { uid, resourceVersion, finalizers: finalizers.filter((name) => name !== finalizer) } };
}

/**
 * Uses server-side apply with a separate field manager for this condition. The speakers write other conditions, which
 * must stay untouched.
 */
export async function writeVipCondition(
  api: KubeApi,
  vip: VirtualIP,
  desired: DesiredCondition,
  wallMs: number,
): Promise<void> {
  const { name, uid } = vip.meta;
  // Stamping adds lastTransitionTime, which changes only when the condition's status does.
  const condition = stampCondition(vip.conditions, desired, { wallMs, observedGeneration: undefined });
  // The uid keeps this write from recreating a deleted VirtualIP. It also makes the write fail on a newer object of the
  // same name (422, since a uid is immutable).
  const body = { apiVersion: API_VERSION, kind: "VirtualIP", metadata: { name, uid } };
  const status = { conditions: [conditionJson(condition)] };
  const query = { fieldManager: `${FIELD_MANAGER}-${desired.type.toLowerCase()}`, force: "true" };
  const path = apiPath(API_VERSION, "virtualips", { name, subresource: "status" });
  await ignoreNotFound(api.patch(path, "apply", { ...body, status }, { query }));
}

/**
 * Sends a merge patch to the status of one of Berth's own objects. Rejects with "conflict" if the object has changed, so
 * whole lists can be replaced safely.
 */
export async function patchStatus(api: KubeApi, plural: string, version: ObjectVersion, status: Json): Promise<void> {
  const { name, uid, resourceVersion } = version;
  const path = apiPath(API_VERSION, plural, { name, subresource: "status" });
  await ignoreNotFound(api.patch(path, "merge", { metadata: { uid, resourceVersion }, status }, WRITE_OPTIONS));
}

/**
 * Sends one merge patch to services/status. It includes the resourceVersion, so whole lists can be replaced safely: a
 * condition or finalizer added in the meantime causes a conflict instead of being lost. The status subresource also
 * accepts finalizers.
 */
export async function writeService(
  api: KubeApi,
  service: Service,
  write: ServiceWrite,
  wallMs: number,
): Promise<Service> {
  const { uid, resourceVersion } = service.meta;
  const others = service.meta.finalizers.filter((name) => name !== SERVICE_FINALIZER);
  const finalizers = write.removeFinalizer ? { finalizers: others } : {};
  const body = { metadata: { uid, resourceVersion, ...finalizers }, status: statusPatch(service, write, wallMs) };
  const path = `${servicePath({ namespace: service.meta.namespace, name: service.meta.name })}/status`;
  return parseOrThrow(await api.patch(path, "merge", body, WRITE_OPTIONS), parseServiceWithRelevantAnnotations);
}

function statusPatch(service: Service, write: ServiceWrite, wallMs: number): Json {
  return {
    ...(write.ingress === undefined ? {} : { loadBalancer: { ingress: write.ingress.map(ingressJson) } }),
    ...(write.condition === undefined ? {} : { conditions: conditionsAfter(service, write.condition, wallMs) }),
  };
}

/** The Service's conditions with Berth's AddressAssigned condition set to `desired`, or removed if that is null. */
function conditionsAfter(
  service: Service,
  desired: NonNullable<ServiceWrite["condition"]> | null,
  wallMs: number,
): Json {
  if (desired === null)
    return service.conditions.filter((condition) => condition.type !== ASSIGNED_CONDITION).map(conditionJson);
  const stamp = { wallMs, observedGeneration: undefined };
  return withCondition(service.conditions, stampCondition(service.conditions, desired, stamp)).map(conditionJson);
}

function ingressJson({ ports = [], ...stringFields }: Ingress): Json {
  const nonEmpty = Object.entries(stringFields).filter(([, text]) => text !== "");
  const portsJson = ports.map(({ error, ...port }): Json => (error === "" ? port : { ...port, error }));
  return { ...Object.fromEntries(nonEmpty), ...(ports.length === 0 ? {} : { ports: portsJson }) };
}

function parseIfPresent<T>(raw: Json | undefined, parse: (raw: Json) => T | undefined): T | undefined {
  return raw === undefined ? undefined : parseOrThrow(raw, parse);
}

function parseOrThrow<T>(raw: Json, parse: (raw: Json) => T | undefined): T {
  const value = parse(raw);
  if (value === undefined) throw new BerthError("bad-object", "cannot decode the object returned by the API server");
  return value;
}
