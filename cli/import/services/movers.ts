/** One Service on its way to Berth: which of its addresses it can keep. */
import { isSubnetRouterAnycast } from "../../../controller/pools/pool-config.ts";
import { type Family, formatIp, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import { addNote, type Report } from "../input/report.ts";
import type { NamedPool } from "../pools/pools.ts";

/** What a Service asks for by annotations that Berth does not read. */
export interface ServiceRequests {
  /** Addresses; 0.0.0.0 stands for those that it has. */
  readonly ips?: string | undefined;
  readonly pool?: string | undefined;
  readonly sharingKey?: string | undefined;
}

/** How a load balancer treats Services. */
export interface ServiceRules {
  readonly product: string;
  /** Whether the Service says that this load balancer serves it. */
  readonly isManaged: (service: Service) => boolean;
  /** Whether it says that this load balancer must leave it alone. */
  readonly isIgnored?: (service: Service) => boolean;
  readonly readRequests: (service: Service) => ServiceRequests;
  /** Berth reads its annotations, so that Services which share an address go on doing so. */
  readonly hasCompatibleAnnotations?: boolean;
  /** What must change in annotations that Berth reads. */
  readonly fixAnnotations?: (
    report: Report,
    migration: ServiceMigration,
    pools: readonly NamedPool[],
  ) => AnnotationPatch;
  /** Annotations of the product, and of these the ones that need no word. */
  readonly annotations: { readonly all: RegExp; readonly known: RegExp };
}

export type AnnotationPatch = Readonly<Record<string, string | null>>;

/** A Service on its way. */
export interface ServiceMigration {
  readonly service: Service;
  readonly about: string;
  /** The addresses that it can keep, one of each family at most. */
  keptAddresses: readonly Ip[];
  /** Those that it cannot. */
  readonly lostAddresses: Ip[];
  sharingKey: string | undefined;
}

/** A manifest may leave the namespace open. */
export function describeService({ meta }: Service): string {
  return `Service ${meta.namespace === "" ? meta.name : serviceKey(meta)}`;
}

/** The addresses in its status. */
export function statusAddresses({ ingress }: Service): readonly Ip[] {
  return ingress.flatMap(({ ip }) => {
    const parsed = parseIp(ip);
    return parsed.ok ? [parsed.value] : [];
  });
}

export function planMigration(report: Report, service: Service, serviceRules: ServiceRules): ServiceMigration {
  const about = describeService(service);
  const migration: ServiceMigration = {
    service,
    about,
    keptAddresses: [],
    lostAddresses: [],
    sharingKey: serviceRules.readRequests(service).sharingKey,
  };
  const families = new Set<Family>();
  for (const ip of statusAddresses(service)) {
    if (isSubnetRouterAnycast(ip)) {
      markAddressLost(report, migration, ip, "the first address of a /64 is reserved for routers");
    } else if (families.has(ip.family)) {
      const remedy = `To keep it, create a second Service with the same selector and the annotation berth.dev/ips: ${formatIp(ip)}`;
      markAddressLost(report, migration, ip, `Berth assigns one address per IP family. ${remedy}`, false);
    } else migration.keptAddresses = [...migration.keptAddresses, ip];
    families.add(ip.family);
  }
  const { all, known } = serviceRules.annotations;
  const unsupported = Object.keys(service.meta.annotations).filter((name) => all.test(name) && !known.test(name));
  if (unsupported.length > 0) {
    const selectsInterface = unsupported.some((name) => /interface|vlan/i.test(name));
    const remedy = selectsInterface
      ? "Set interfaces in the IPPool's spec.l2.interfaces instead"
      : "Check whether you need it";
    addNote(report, about, `Berth does not support the annotation ${unsupported.join(", ")}. ${remedy}`);
  }
  return migration;
}

/** Says that an address goes, and why. */
export function markAddressLost(
  report: Report,
  migration: ServiceMigration,
  ip: Ip,
  reason: string,
  isReplaced = true,
): void {
  migration.lostAddresses.push(ip);
  migration.keptAddresses = migration.keptAddresses.filter((kept) => !sameIp(kept, ip));
  const outcome = isReplaced
    ? "will get a new address (update DNS records and firewall rules)"
    : "will not get a replacement";
  addNote(report, migration.about, `Cannot keep ${formatIp(ip)} and ${outcome}: ${reason}`);
}
