/**
 * Parses what a Service requests through annotations and `spec.loadBalancerIP`. MetalLB's annotations keep their
 * meaning.
 */

import { checkUsable, type Family, formatIp, type Ip, sameIp } from "../../../lib/address/ip.ts";
import { parseAddresses, splitList } from "../../../lib/address/user-input.ts";
import { type Labels, LB_CLASS } from "../../../lib/model/meta.ts";
import type { Service } from "../../../lib/model/service.ts";
import { RENUMBER_MAX_LENGTH } from "../../../lib/model/virtual-ip.ts";
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";

/**
 * One or more pool names, in order of preference. A Service may name a pool whose `autoAssign` is false. That setting
 * only affects Services that name no pool.
 */
export const POOL_ANNOTATION = "berth.dev/pool";
/** Addresses, at most one per family. The IPv6 one can be a suffix (see assignment/suffix-request.ts). */
export const IPS_ANNOTATION = "berth.dev/ips";
/** Setting this to any new text requests a different address for the Service, once. */
export const RENUMBER_ANNOTATION = "berth.dev/renumber";

/** The name that a DHCP server gets for the Service's lease. */
export const HOSTNAME_ANNOTATION = "berth.dev/hostname";

/** Services with the same value may share an address. */
export const SHARING_ANNOTATION = "berth.dev/sharing-key";

export const SHARING_ANNOTATIONS = [
  SHARING_ANNOTATION,
  "metallb.io/allow-shared-ip",
  "metallb.universe.tf/allow-shared-ip",
];
export const POOL_ANNOTATIONS = [POOL_ANNOTATION, "metallb.io/address-pool", "metallb.universe.tf/address-pool"];
export const IPS_ANNOTATIONS = [IPS_ANNOTATION, "metallb.io/loadBalancerIPs", "metallb.universe.tf/loadBalancerIPs"];
const MAX_SHARING_KEY_LENGTH = 253;
/** Limited because every reconcile walks the list. */
const MAX_REQUESTED_POOLS = 32;

export interface AddressRequest {
  /** In order of preference. Undefined means any autoAssign pool. */
  readonly pools: readonly string[] | undefined;
  readonly ips: ReadonlyMap<Family, Ip>;
  /** The value of RENUMBER_ANNOTATION, or "" for none. */
  readonly renumber: string;
  /** The value of one of the SHARING_ANNOTATIONS, or "" for none. */
  readonly sharingKey: string;
}

/** The Service's one or two families, in the order of `spec.ipFamilies`. */
export function familiesOf(service: Service): readonly Family[] {
  return service.ipFamilies.map((family) => (family === "IPv4" ? 4 : 6));
}

/** A value of `berth.dev/renumber` with this prefix changes only this family. Any other value changes both. */
export function renumberPrefix(family: Family): string {
  return `only-IPv${family}:`;
}

/** Returns the request, or an error that names the annotation or field and the remedy. */
export function parseRequest(service: Service): Result<AddressRequest> {
  const { annotations } = service.meta;
  const ips = parseIps(service);
  if (!ips.ok) return ips;
  const pools = parsePools(annotations);
  if (!pools.ok) return pools;
  const renumber = annotations[RENUMBER_ANNOTATION]?.trim() ?? "";
  if (renumber.length > RENUMBER_MAX_LENGTH) {
    return fail(
      `annotation ${RENUMBER_ANNOTATION} must be no more than ${RENUMBER_MAX_LENGTH} characters. Use any short value`,
    );
  }
  const sharingKey = parseSharingKey(annotations);
  if (!sharingKey.ok) return sharingKey;
  return ok({ pools: pools.value, ips: ips.value, renumber, sharingKey: sharingKey.value });
}

/** Whether the Service requests a specific address in this family, which `berth.dev/renumber` cannot change. */
export function requestsSpecificAddress(service: Service, family: Family): boolean {
  const request = parseRequest(service);
  return request.ok && request.value.ips.has(family);
}

/** The pools that the Service requests: empty for none, undefined if the annotation is invalid. */
export function requestedPoolsOf({ meta }: Service): readonly string[] | undefined {
  const pools = parsePools(meta.annotations);
  return pools.ok ? (pools.value ?? []) : undefined;
}

/**
 * The sharing key, which applies even if the rest of the request is invalid. "" for none, undefined if the key itself
 * is invalid.
 */
export function sharingKeyOf({ meta }: Service): string | undefined {
  const key = parseSharingKey(meta.annotations);
  return key.ok ? key.value : undefined;
}

function parseSharingKey(annotations: Labels): Result<string> {
  const [first, ...more] = findAnnotations(annotations, SHARING_ANNOTATIONS);
  if (first === undefined) return ok("");
  const other = more.find(({ text }) => text !== first.text);
  if (other !== undefined) {
    return fail(
      `annotation ${first.source} sets sharing key "${first.text}", but ${other.source} sets "${other.text}". Remove one`,
    );
  }
  if (first.text.length <= MAX_SHARING_KEY_LENGTH) return ok(first.text);
  return fail(`annotation ${first.source} must be no more than ${MAX_SHARING_KEY_LENGTH} characters`);
}

interface RequestedIp {
  readonly ip: Ip;
  readonly source: string;
}

function parseIps(service: Service): Result<ReadonlyMap<Family, Ip>> {
  const requested: RequestedIp[] = [];
  const texts = findAnnotations(service.meta.annotations, IPS_ANNOTATIONS);
  if (service.loadBalancerIP !== "") texts.push({ source: "spec.loadBalancerIP", text: service.loadBalancerIP });
  for (const { source, text } of texts) {
    const list = parseList(source, text);
    if (!list.ok) return list;
    requested.push(...list.value.map((ip) => ({ ip, source })));
  }
  const ips = new Map<Family, Ip>();
  for (const { ip, source } of requested) {
    const first = requested.find((other) => other.ip.family === ip.family);
    if (first !== undefined && !sameIp(first.ip, ip)) {
      const sources = first.source === source ? source : `${first.source} and ${source}`;
      return fail(
        `both ${formatIp(first.ip)} and ${formatIp(ip)} are requested (${sources}). Request at most one address per IP family`,
      );
    }
    if (!familiesOf(service).includes(ip.family)) {
      return fail(
        `${formatIp(ip)} is requested (${source}), but spec.ipFamilies does not include IPv${ip.family}. Add it, or request a different address`,
      );
    }
    ips.set(ip.family, ip);
  }
  return ok(ips);
}

function parsePools(annotations: Labels): Result<readonly string[] | undefined> {
  const [first, ...more] = findAnnotations(annotations, POOL_ANNOTATIONS);
  if (first === undefined) return ok(undefined);
  const pools = [...new Set(splitList(first.text))];
  const other = more.find(({ text }) => splitList(text).join() !== splitList(first.text).join());
  if (other !== undefined) {
    return fail(
      `annotation ${first.source} requests pool "${first.text}", but ${other.source} requests "${other.text}". Remove one`,
    );
  }
  if (pools.length === 0) return fail(`annotation ${first.source} is empty. Specify a pool, or remove the annotation`);
  if (pools.length > MAX_REQUESTED_POOLS)
    return fail(`annotation ${first.source} must list no more than ${MAX_REQUESTED_POOLS} pools`);
  return ok(pools);
}

/**
 * For messages: the annotation among `sources` that the Service has, or else Berth's own. Advice to add a second one
 * would lead to two contradicting requests.
 */
export function annotationName({ meta }: Service, sources: readonly string[]): string {
  return findAnnotations(meta.annotations, sources)[0]?.source ?? sources[0] ?? "";
}

/**
 * Returns those annotations in `sources` that are set. The first source is Berth's own annotation. It is returned even
 * if it is empty, so that the mistake can be reported. An empty MetalLB annotation is skipped, as MetalLB does.
 */
function findAnnotations(annotations: Labels, sources: readonly string[]): { source: string; text: string }[] {
  return sources.flatMap((source, index) => {
    const text = annotations[source];
    return text === undefined || (index > 0 && text.trim() === "") ? [] : [{ source, text: text.trim() }];
  });
}

/** Converts an IPv4-mapped IPv6 address (RFC 4291 section 2.5.5.2) to IPv4, as MetalLB does. */
function unmapIpv4(ip: Ip): Ip {
  return ip.family === 6 && ip.value >> 32n === 0xffffn ? { family: 4, value: ip.value & 0xffff_ffffn } : ip;
}

function parseList(source: string, text: string): Result<readonly Ip[]> {
  const label = source.startsWith("spec.") ? source : `annotation ${source}`;
  const list = parseAddresses(text);
  if (!list.ok) return fail(`${label}: ${list.reason}`);
  const ips = list.value.filter((ip) => !isUnspecified(ip)).map(unmapIpv4);
  const unusable = ips.map(checkUsable).find((result) => !result.ok);
  return unusable?.ok === false ? fail(`${label}: ${unusable.reason} and cannot be assigned to a Service`) : ok(ips);
}

/** 0.0.0.0 or ::. Services migrated from kube-vip use these for "any address", which kube-vip obtains by DHCP. */
export function isUnspecified({ value }: Ip): boolean {
  return value === 0n;
}

/**
 * True for a LoadBalancer Service with Berth's class, or with no class if `classLess` is set. False once it is being
 * deleted, even if a finalizer still holds it.
 */
export function isManagedByBerth(service: Service, classLess: boolean): boolean {
  if (service.type !== "LoadBalancer" || service.meta.deletionTimestamp !== undefined) return false;
  return service.loadBalancerClass === undefined ? classLess : service.loadBalancerClass === LB_CLASS;
}

/** The specific addresses that the Service requests, if Berth could manage it and the request is valid. */
export function requestedIps(service: Service | undefined): readonly Ip[] {
  // `true`: Services without a loadBalancerClass count as managed too.
  if (service === undefined || !isManagedByBerth(service, true)) return [];
  const request = parseRequest(service);
  return request.ok ? [...request.value.ips.values()] : [];
}
