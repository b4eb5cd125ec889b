/**
 * Computes the patches that Services need before Berth's controller starts, so that each keeps the addresses that the
 * previous load balancer gave it.
 */
import { isSubnetRouterAnycast } from "../../../controller/ipam/pools/pool-config.ts";
import { isUnspecified, SHARING_ANNOTATION } from "../../../controller/ipam/rules/requests.ts";
import { formatIp, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { textMap } from "../../../lib/model/decode.ts";
import { LB_CLASS } from "../../../lib/model/meta.ts";
import { parseService, type Service, serviceKey } from "../../../lib/model/service.ts";
import type { FoundObject } from "../input/find.ts";
import { addNote, addProblem, childLocation, type Report } from "../input/report.ts";
import {
  type AnnotationPatch,
  describeService,
  type MigrationContext,
  planMigration,
  type ServiceMigration,
  statusAddresses,
} from "./migration.ts";
import { checkPatchedRequest, convertAddressRequest, convertDhcpRequest, convertPoolRequest } from "./requests.ts";
import { resolveSharing } from "./sharing.ts";

/**
 * A merge patch (RFC 7386) that also carries the Service's namespace and name. A null value removes an annotation or
 * field.
 */
export interface ServicePatch {
  readonly apiVersion: "v1";
  readonly kind: "Service";
  readonly metadata: {
    readonly namespace: string;
    readonly name: string;
    readonly annotations?: Readonly<Record<string, string | null>>;
  };
  readonly spec?: { readonly loadBalancerIP: null };
}

interface MigrationPlan {
  readonly patches: readonly ServicePatch[];
  /** Addresses that are in use but belong to no imported pool. They get a pool of their own. */
  readonly unpooledAddresses: readonly Ip[];
  /** Addresses shared by Services in different namespaces. */
  readonly sharedAcrossNamespaces: readonly Ip[];
}

/** An RFC 1035 or RFC 1123 label. Names are validated because they are printed in shell commands. */
const NAME_PATTERN = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/;

export function migrateServices(
  report: Report,
  services: readonly Service[],
  context: MigrationContext,
): MigrationPlan {
  const allMigrations = services.flatMap((service) =>
    service.type === "LoadBalancer" && isManagedByProduct(report, service, context)
      ? planMigration(report, service, context)
      : [],
  );
  const unpooledAddresses = new Map<string, Ip>();
  for (const ip of allMigrations.flatMap(({ keptAddresses }) => keptAddresses)) {
    if (context.findOwner(ip) === undefined) unpooledAddresses.set(formatIp(ip), ip);
  }
  const migrations = allMigrations.filter((migration) => hasSupportedClass(report, migration, context));
  const sharedAcrossNamespaces = resolveSharing(report, migrations, context.serviceRules);
  const patches = migrations.flatMap((migration) => buildPatch(report, migration, context) ?? []);
  return { patches, unpooledAddresses: [...unpooledAddresses.values()], sharedAcrossNamespaces };
}

/**
 * Whether the product manages the Service: its annotations or spec select that product, or it has an address from one
 * of the imported pools.
 */
function isManagedByProduct(
  report: Report,
  service: Service,
  { serviceRules, findOwner, reserved, hasNodes, dhcp }: MigrationContext,
): boolean {
  const hasClass = service.loadBalancerClass !== undefined;
  const noteSubject = describeService(service);
  if (serviceRules.isIgnored?.(service)) {
    const remedy = "Set spec.loadBalancerClass to the class of the load balancer that should handle it";
    if (!hasClass)
      addNote(
        report,
        noteSubject,
        `${serviceRules.product} ignores this Service, but Berth handles every Service without a class. ${remedy}`,
      );
    return false;
  }
  const current = statusAddresses(service);
  // No IPPool owns the first address of a /64, although other load balancers assign it.
  const isFromPool = (ip: Ip) => findOwner(ip) !== undefined || isSubnetRouterAnycast(ip);
  if (serviceRules.isManaged(service) || dhcp.has(service) || current.some(isFromPool)) return true;
  if (!hasClass && current.length > 0) {
    const ips = current.map(formatIp).join(", ");
    const owner = current.map((ip) => reserved.get(formatIp(ip))).find((description) => description !== undefined);
    const remedy = hasNodes ? "" : ". Do not add a node's own address: Berth always replaces that";
    const text =
      owner === undefined
        ? `Uses ${ips}, which is not in any imported pool. Berth will assign a new address unless you add it to an IPPool first${remedy}`
        : `Uses ${ips}, which includes ${owner}. Berth will assign a new address (update DNS records and firewall rules)`;
    addNote(report, noteSubject, text);
  }
  return false;
}

/**
 * Returns each Service once, oldest first. If a Service appears both as a manifest and as read from the cluster, the
 * copy with addresses is used.
 */
export function parseUniqueServices(report: Report, found: readonly FoundObject[]): readonly Service[] {
  const services = new Map<string, Service>();
  for (const { raw, at } of found) {
    const service = parseService(raw);
    if (service === undefined) continue;
    const invalidName = [service.meta.name, service.meta.namespace || "default"].find(
      (name) => !NAME_PATTERN.test(name),
    );
    if (invalidName !== undefined) {
      const reason = "invalid Service or namespace name. Use only lowercase letters, digits and '-'";
      addProblem(report, childLocation(at, "metadata"), invalidName, reason);
      continue;
    }
    const key = serviceKey(service.meta);
    if ((services.get(key)?.ingress.length ?? 0) === 0) services.set(key, service);
  }
  // "~" sorts after every timestamp, so Services without one come last.
  const sortKey = ({ meta }: Service): string => `${meta.creationTimestamp || "~"} ${serviceKey(meta)}`;
  return [...services.values()].sort((left, right) => (sortKey(left) < sortKey(right) ? -1 : 1));
}

/**
 * Whether Berth can manage the Service without it being recreated. Kubernetes does not allow loadBalancerClass to be
 * edited.
 */
function hasSupportedClass(report: Report, migration: ServiceMigration, context: MigrationContext): boolean {
  const { noteSubject, service, keptAddresses } = migration;
  const { loadBalancerClass } = service;
  if (loadBalancerClass === undefined || loadBalancerClass === LB_CLASS) return true;
  const ips = keptAddresses.map(formatIp).join(",");
  const kept = ips === "" ? "" : `. To keep its address, add the annotation berth.dev/ips: ${ips}`;
  const forDhcp = Object.entries(convertDhcpRequest(migration, context)).map(([name, value]) => `${name}: ${value}`);
  const leased = forDhcp.length === 0 ? "" : `. To use DHCP, annotate it with ${forDhcp.join(" and ")}`;
  const steps = `Recreate the Service, or change its type to ClusterIP and back, with class ${LB_CLASS} or no class${kept}${leased}`;
  const text = `Berth does not handle loadBalancerClass "${loadBalancerClass}", and the class cannot be edited. ${steps}`;
  addNote(report, noteSubject, text);
  return false;
}

/**
 * Whether spec.loadBalancerIP must be removed, because Berth treats it as a request. If it differs from the current
 * address, Berth would move the Service. If it is unspecified (0.0.0.0) or an address that the Service cannot keep, the
 * Service would wait for it for ever.
 */
function mustClearLoadBalancerIp(
  report: Report,
  { service, noteSubject, keptAddresses, lostAddresses, dhcp }: ServiceMigration,
): boolean {
  const parsed = parseIp(service.loadBalancerIP);
  if (!parsed.ok) return false;
  const requested = parsed.value;
  const current = keptAddresses.find(({ family }) => family === requested.family);
  if (isUnspecified(requested) || lostAddresses.some((ip) => sameIp(ip, requested))) return true;
  if (dhcp !== undefined && requested.family === 4) return true;
  if (current === undefined || sameIp(current, requested)) return false;
  const text = `spec.loadBalancerIP requests ${formatIp(requested)}, but the Service uses ${formatIp(current)}. The patch removes the field, so that the Service keeps its current address`;
  addNote(report, noteSubject, text);
  return true;
}

function buildPatch(report: Report, migration: ServiceMigration, context: MigrationContext): ServicePatch | undefined {
  const { serviceRules, pools } = context;
  const { service, sharingKey } = migration;
  const { namespace, name } = service.meta;
  const annotations: Record<string, string | null> = {
    ...convertAddressRequest(report, migration, serviceRules),
    ...convertPoolRequest(report, migration, context),
    ...convertDhcpRequest(migration, context),
    ...(sharingKey === undefined ? {} : { [SHARING_ANNOTATION]: sharingKey }),
    ...serviceRules.fixAnnotations?.(report, migration, pools),
  };
  const clearsLoadBalancerIp = mustClearLoadBalancerIp(report, migration);
  checkPatchedRequest(report, migration, applyPatch(service, annotations, clearsLoadBalancerIp), context);
  const hasAnnotations = Object.keys(annotations).length > 0;
  if (!hasAnnotations && !clearsLoadBalancerIp) return undefined;
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { namespace, name, ...(hasAnnotations ? { annotations } : {}) },
    ...(clearsLoadBalancerIp ? { spec: { loadBalancerIP: null } } : {}),
  };
}

function applyPatch(service: Service, changes: AnnotationPatch, clearsLoadBalancerIp: boolean): Service {
  const annotations = textMap({ ...service.meta.annotations, ...changes });
  const loadBalancerIP = clearsLoadBalancerIp ? "" : service.loadBalancerIP;
  return { ...service, meta: { ...service.meta, annotations }, loadBalancerIP };
}
