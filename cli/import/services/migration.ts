/** The migration of one Service to Berth: which of its addresses it can keep. */
import { isSubnetRouterAnycast } from "../../../controller/ipam/pools/pool-config.ts";
import { type Family, formatIp, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import { addNote, type Report } from "../input/report.ts";
import type { FindOwner } from "../pools/checks.ts";
import type { NamedPool, PoolDraft } from "../pools/pools.ts";

/** What a Service requests through those annotations of the other load balancer that Berth does not read. */
export interface ServiceRequests {
  /**
   * The requested addresses, as a list in one string. If it contains 0.0.0.0 or ::, the import requests the addresses
   * that the Service can keep.
   */
  readonly ips?: string | undefined;
  readonly pool?: string | undefined;
  readonly sharingKey?: string | undefined;
}

/** How another load balancer selects Services and interprets their annotations. */
export interface ServiceRules {
  readonly product: string;
  /** Whether the Service is marked as managed by this load balancer. */
  readonly isManaged: (service: Service) => boolean;
  /** Whether the Service is marked to be ignored by this load balancer. */
  readonly isIgnored?: (service: Service) => boolean;
  readonly readRequests: (service: Service) => ServiceRequests;
  /** True if removing the product clears the Services' status, so that each Service must request its addresses. */
  readonly clearsStatus?: boolean;
  /** True if Berth reads this product's annotations, so that Services which share an address continue to share it. */
  readonly hasCompatibleAnnotations?: boolean;
  /**
   * Berth reads some annotations of other load balancers directly. Returns the changes that those need, for example
   * because a pool was renamed. `pools` are the imported pools with their new names.
   */
  readonly fixAnnotations?: (
    report: Report,
    migration: ServiceMigration,
    pools: readonly NamedPool[],
  ) => AnnotationPatch;
  /**
   * `all` matches the product's annotations. `known` matches those that the import converts or can safely ignore. The
   * rest are reported to the user as unsupported.
   */
  readonly annotations: { readonly all: RegExp; readonly known: RegExp };
}

/** How a Service that gets its IPv4 address by DHCP is converted. It cannot keep that address. */
export interface DhcpMigration {
  /** The original name of the pool with `dhcp`. */
  readonly pool: string;
  readonly annotations: AnnotationPatch;
  /** Matches the product's annotations that need no note on such a Service. */
  readonly known: RegExp;
}

export interface DhcpPlan {
  /** All pools, with or without `dhcp`. */
  readonly pools: readonly PoolDraft[];
  readonly migrations: ReadonlyMap<Service, DhcpMigration>;
}

/** What the migration of every Service depends on. */
export interface MigrationContext {
  readonly serviceRules: ServiceRules;
  readonly pools: readonly NamedPool[];
  readonly findOwner: FindOwner;
  /** The addresses that no Service can keep, each with a text that completes "it is …". */
  readonly reserved: ReadonlyMap<string, string>;
  /** Whether the input contains the Nodes. If so, `reserved` has their addresses. */
  readonly hasNodes: boolean;
  readonly dhcp: DhcpPlan["migrations"];
  /** The name of the pool for the addresses that `findOwner` does not know. */
  readonly unpooledPoolName: string;
}

/** New annotation values by name. Null removes the annotation. */
export type AnnotationPatch = Readonly<Record<string, string | null>>;

export interface ServiceMigration {
  readonly service: Service;
  /** How the import's notes to the user refer to the Service, such as "Service shop/web". */
  readonly noteSubject: string;
  /** The addresses that the Service can keep, at most one per IP family. */
  keptAddresses: readonly Ip[];
  /** The addresses that it cannot keep. */
  readonly lostAddresses: Ip[];
  /** The value for the berth.dev/sharing-key annotation. */
  sharingKey: string | undefined;
  readonly dhcp: DhcpMigration | undefined;
}

/**
 * Returns how notes refer to the Service, such as "Service shop/web". Leaves out the namespace if the manifest has
 * none.
 */
export function describeService({ meta }: Service): string {
  return `Service ${meta.namespace === "" ? meta.name : serviceKey(meta)}`;
}

export function statusAddresses({ ingress }: Service): readonly Ip[] {
  return ingress.flatMap(({ ip }) => {
    const parsed = parseIp(ip);
    return parsed.ok ? [parsed.value] : [];
  });
}

export function planMigration(report: Report, service: Service, context: MigrationContext): ServiceMigration {
  const { serviceRules, reserved } = context;
  const dhcp = context.dhcp.get(service);
  const noteSubject = describeService(service);
  const migration: ServiceMigration = {
    service,
    noteSubject,
    keptAddresses: [],
    lostAddresses: [],
    sharingKey: serviceRules.readRequests(service).sharingKey,
    dhcp,
  };
  const families = new Set<Family>();
  for (const ip of statusAddresses(service)) {
    if (dhcp !== undefined && ip.family === 4) continue;
    if (isSubnetRouterAnycast(ip)) {
      markAddressLost(report, migration, ip, "the first address of a /64 is reserved for routers");
    } else if (reserved.has(formatIp(ip))) {
      markAddressLost(report, migration, ip, `it is ${reserved.get(formatIp(ip))}`);
    } else if (families.has(ip.family)) {
      const remedy = `To keep it, create a second Service with the same selector and the annotation berth.dev/ips: ${formatIp(ip)}`;
      markAddressLost(report, migration, ip, `Berth assigns one address per IP family. ${remedy}`, false);
    } else {
      migration.keptAddresses = [...migration.keptAddresses, ip];
      families.add(ip.family);
    }
  }
  const { all, known } = serviceRules.annotations;
  const unsupported = Object.keys(service.meta.annotations).filter(
    (name) => all.test(name) && !known.test(name) && !dhcp?.known.test(name),
  );
  for (const [remedy, names] of Map.groupBy(unsupported, remedyForAnnotation))
    addNote(report, noteSubject, `Berth does not support the annotation ${names.join(", ")}. ${remedy}`);
  return migration;
}

function remedyForAnnotation(name: string): string {
  if (/interface|vlan/i.test(name)) return "Set interfaces in the IPPool's spec.l2.interfaces instead";
  if (name.endsWith("sharing-cross-namespace"))
    return "If the IPPool has sharing: AcrossNamespaces, Services of any namespace can share an address by using the same key. The import sets that where addresses are already shared across namespaces";
  return "Check whether you need it";
}

/** Records that the Service cannot keep an address, and adds a note with the reason. */
export function markAddressLost(
  report: Report,
  migration: ServiceMigration,
  ip: Ip,
  reason: string,
  getsNewAddress = true,
): void {
  migration.lostAddresses.push(ip);
  migration.keptAddresses = migration.keptAddresses.filter((kept) => !sameIp(kept, ip));
  const outcome = getsNewAddress
    ? "will get a new address (update DNS records and firewall rules)"
    : "will not get a replacement";
  addNote(report, migration.noteSubject, `Cannot keep ${formatIp(ip)} and ${outcome}: ${reason}`);
}
