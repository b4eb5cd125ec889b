/**
 * Converts the address and pool requests in another load balancer's annotations into Berth's annotations. A request
 * that cannot be converted gets a note.
 */
import {
  IPS_ANNOTATION,
  isUnspecified,
  POOL_ANNOTATION,
  parseRequest,
} from "../../../controller/ipam/rules/requests.ts";
import { formatIp, sameIp } from "../../../lib/address/ip.ts";
import { parseAddresses, splitList } from "../../../lib/address/user-input.ts";
import { matchesSelector } from "../../../lib/model/selector.ts";
import type { Service } from "../../../lib/model/service.ts";
import { ok } from "../../../lib/runtime/result.ts";
import { addNote, type Report } from "../input/report.ts";
import type { PoolDraft } from "../pools/pools.ts";
import type { AnnotationPatch, MigrationContext, ServiceMigration, ServiceRules } from "./migration.ts";

/**
 * Carries over a requested address only if the Service already uses it and can keep it, or has no address yet.
 * Requesting any other address would make Berth change the Service's address.
 */
export function convertAddressRequest(
  report: Report,
  { service, noteSubject, keptAddresses, lostAddresses }: ServiceMigration,
  serviceRules: ServiceRules,
): AnnotationPatch {
  const { ips } = serviceRules.readRequests(service);
  const parsed = ips ? parseAddresses(ips) : ok([]);
  const hasNoAddress = keptAddresses.length + lostAddresses.length === 0;
  if (!parsed.ok) {
    const text = hasNoAddress
      ? `Its address request is invalid: ${parsed.reason}. If a tool replaces the value, import from the cluster`
      : `Keeps its current address, because its address request is invalid: ${parsed.reason}`;
    addNote(report, noteSubject, text);
  }
  const listed = parsed.ok ? parsed.value : [];
  const requested = listed.filter((ip) => !isUnspecified(ip));
  // A request for 0.0.0.0 or :: stands for the Service's current addresses.
  const wantsCurrent = serviceRules.clearsStatus || requested.length < listed.length;
  const wanted = hasNoAddress
    ? requested
    : keptAddresses.filter((ip) => wantsCurrent || requested.some((other) => sameIp(other, ip)));
  const ignored = requested.filter((ip) => ![...wanted, ...lostAddresses].some((other) => sameIp(other, ip)));
  if (ignored.length > 0) {
    addNote(
      report,
      noteSubject,
      `Requests ${ignored.map(formatIp).join(", ")}, which is not assigned to it. The Service keeps its current address`,
    );
  }
  const isAlreadyInSpec = wanted.length === 1 && wanted.every((ip) => formatIp(ip) === service.loadBalancerIP);
  return wanted.length === 0 || isAlreadyInSpec ? {} : { [IPS_ANNOTATION]: wanted.map(formatIp).join(",") };
}

export function convertPoolRequest(
  report: Report,
  migration: ServiceMigration,
  { pools, serviceRules, findOwner }: MigrationContext,
): AnnotationPatch {
  const { service, noteSubject, keptAddresses } = migration;
  const { pool: requestedPool = "" } = serviceRules.readRequests(service);
  if (requestedPool === "") return {};
  const pool = findRequestedPool(report, noteSubject, requestedPool, pools);
  if (pool === undefined) return {};
  if (keptAddresses.some((ip) => findOwner(ip) !== pool)) {
    addNote(
      report,
      noteSubject,
      `Requests pool "${requestedPool}", but its address is from another pool. The Service keeps its current address`,
    );
    return {};
  }
  if (mayAllowNamespace(pool, service.meta.namespace)) return { [POOL_ANNOTATION]: pool.newName };
  const text = `Keeps its address from pool "${requestedPool}", which is restricted to other namespaces. If recreated, the Service gets no address from that pool unless you add "${service.meta.namespace}" to spec.namespaces`;
  addNote(report, noteSubject, text);
  return {};
}

/** Requests the pool with `dhcp`, and after it the pool of the Service's IPv6 address if that is another one. */
export function convertDhcpRequest(
  { service, keptAddresses, dhcp }: ServiceMigration,
  { pools, serviceRules, findOwner, unpooledPoolName }: MigrationContext,
): AnnotationPatch {
  if (dhcp === undefined) return {};
  const requested = parseAddresses(serviceRules.readRequests(service).ips ?? "");
  const ipv6Pools =
    keptAddresses.length > 0
      ? keptAddresses.map((ip) => findOwner(ip)?.newName ?? unpooledPoolName)
      : (requested.ok ? requested.value : []).flatMap((ip) => findOwner(ip)?.newName ?? []);
  const dhcpPool = pools.find(({ name }) => name === dhcp.pool)?.newName ?? dhcp.pool;
  return { [POOL_ANNOTATION]: [...new Set([dhcpPool, ...ipv6Pools])].join(","), ...dhcp.annotations };
}

/**
 * Finds the requested pool. Adds a note if it was not imported, because the Service would get no address if it were
 * recreated.
 */
export function findRequestedPool<T extends PoolDraft>(
  report: Report,
  noteSubject: string,
  requestedPool: string,
  pools: readonly T[],
): T | undefined {
  const [name = ""] = splitList(requestedPool);
  const pool = pools.find((candidate) => candidate.name === requestedPool || candidate.name === name);
  if (pool === undefined) {
    const text = `Requests pool "${requestedPool}", which was not imported. The Service keeps its address, but if recreated it stays pending until that IPPool exists`;
    addNote(report, noteSubject, text);
  }
  return pool;
}

/** Parses the patched Service's request as the controller will, and notes a request that Berth cannot meet. */
export function checkPatchedRequest(
  report: Report,
  { noteSubject, keptAddresses }: ServiceMigration,
  patched: Service,
  { findOwner }: MigrationContext,
): void {
  // The API server fills in the families, so a manifest may lack them.
  const request = parseRequest(patched.ipFamilies.length > 0 ? patched : { ...patched, ipFamilies: ["IPv4", "IPv6"] });
  if (!request.ok) {
    addNote(report, noteSubject, `Berth will reject this Service's request: ${request.reason}`);
    return;
  }
  const { namespace, labels } = patched.meta;
  for (const ip of request.value.ips.values()) {
    const pool = findOwner(ip);
    if (pool === undefined && !keptAddresses.some((kept) => sameIp(kept, ip))) {
      addNote(
        report,
        noteSubject,
        `Requests ${formatIp(ip)}, which is not in any imported pool. The Service cannot get it until an IPPool contains it`,
      );
    } else if (
      pool !== undefined &&
      !(mayAllowNamespace(pool, namespace) && matchesSelector(pool.serviceSelector, labels))
    ) {
      const text = `Requests ${formatIp(ip)}, but IPPool ${pool.newName} does not allow its namespace or labels. Unless the address stays in its status, the Service cannot get it. Allow the Service in that pool`;
      addNote(report, noteSubject, text);
    }
  }
}

/**
 * A namespace selector counts as a match, because the namespace's labels are not known here. So does a manifest without
 * a namespace.
 */
function mayAllowNamespace({ namespaces = [], namespaceSelector }: PoolDraft, namespace: string): boolean {
  return (
    namespace === "" || namespaces.length === 0 || namespaceSelector !== undefined || namespaces.includes(namespace)
  );
}
