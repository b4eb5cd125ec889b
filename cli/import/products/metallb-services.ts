/**
 * Migration rules for MetalLB's Services. Berth reads MetalLB's annotations, so a patch is needed only where the two
 * interpret them differently.
 */
import { formatIp, sameIp } from "../../../lib/address/ip.ts";
import { parseAddresses } from "../../../lib/address/user-input.ts";
import { addNote, type Report } from "../input/report.ts";
import type { NamedPool } from "../pools/pools.ts";
import type { AnnotationPatch, ServiceMigration, ServiceRules } from "../services/migration.ts";
import { findRequestedPool } from "../services/requests.ts";

const ANNOTATION_NAMES = ["address-pool", "loadBalancerIPs", "allow-shared-ip"];
const CURRENT_PREFIX = "metallb.io/";
const LEGACY_PREFIX = "metallb.universe.tf/";

export const metallbServiceRules: ServiceRules = {
  product: "MetalLB",
  isManaged: ({ meta }) =>
    Object.keys(meta.annotations).some((name) => name.startsWith(CURRENT_PREFIX) || name.startsWith(LEGACY_PREFIX)),
  readRequests: () => ({}),
  hasCompatibleAnnotations: true,
  fixAnnotations,
  // These patterns match nothing, because Berth's controller reports misspelt MetalLB annotations itself.
  annotations: { all: /^$/, known: /^$/ },
};

function fixAnnotations(report: Report, migration: ServiceMigration, pools: readonly NamedPool[]): AnnotationPatch {
  const { annotations } = migration.service.meta;
  const changes: Record<string, string | null> = {};
  for (const name of ANNOTATION_NAMES) {
    const [current, legacy] = [
      annotations[CURRENT_PREFIX + name]?.trim() ?? "",
      annotations[LEGACY_PREFIX + name]?.trim() ?? "",
    ];
    if (current === "" || legacy === "" || current === legacy) continue;
    changes[LEGACY_PREFIX + name] = null;
    const text = `The patch removes ${LEGACY_PREFIX}${name}: ${legacy}. MetalLB uses ${CURRENT_PREFIX}${name}: ${current}, and Berth rejects conflicting values`;
    addNote(report, migration.noteSubject, text);
  }
  for (const prefix of [CURRENT_PREFIX, LEGACY_PREFIX]) {
    const [pool, ips] = [`${prefix}address-pool`, `${prefix}loadBalancerIPs`];
    if (!(pool in changes)) Object.assign(changes, updatePoolName(report, migration, pool, pools));
    if (!(ips in changes)) Object.assign(changes, removeLostAddresses(migration, ips));
  }
  return changes;
}

function updatePoolName(
  report: Report,
  { service, noteSubject }: ServiceMigration,
  annotation: string,
  pools: readonly NamedPool[],
): AnnotationPatch {
  const requestedPool = service.meta.annotations[annotation]?.trim() ?? "";
  const pool = requestedPool === "" ? undefined : findRequestedPool(report, noteSubject, requestedPool, pools);
  if (pool === undefined || pool.newName === requestedPool) return {};
  const text = `Requests pool "${requestedPool}", which was renamed to "${pool.newName}". Update the Service's manifest too`;
  addNote(report, noteSubject, text);
  return { [annotation]: pool.newName };
}

/**
 * Removes the addresses that the Service cannot keep under Berth from the annotation that requests them. If it
 * requested an address that Berth never allocates, it would get no address at all.
 */
function removeLostAddresses({ service, lostAddresses }: ServiceMigration, annotation: string): AnnotationPatch {
  const parsed = parseAddresses(service.meta.annotations[annotation] ?? "");
  if (!parsed.ok || !parsed.value.some((ip) => lostAddresses.some((lost) => sameIp(lost, ip)))) return {};
  const remaining = parsed.value.filter((ip) => !lostAddresses.some((lost) => sameIp(lost, ip)));
  return { [annotation]: remaining.length === 0 ? null : remaining.map(formatIp).join(",") };
}
