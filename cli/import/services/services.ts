/** What must stand in Services before Berth looks at them, so that each keeps the addresses that it has. */
import { isAny, SHARING_ANNOTATION } from "../../../controller/rules/requests.ts";
import { formatIp, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { LB_CLASS } from "../../../lib/model/meta.ts";
import { parseService, type Service, serviceKey } from "../../../lib/model/service.ts";
import type { Found } from "../input/find.ts";
import { inside, type Report, refuse, tell } from "../input/report.ts";
import { type NewPool, poolWith } from "../pools/pools.ts";
import { aboutOf, addressesOf, type Habits, type Mover, moverOf } from "./movers.ts";
import { shareOut } from "./sharing.ts";
import { wishedIps, wishedPool } from "./wishes.ts";

/** A merge patch (RFC 7386) with the names of the Service in it: null takes an annotation or field away. */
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

export interface Moved {
  readonly patches: readonly ServicePatch[];
  /** Addresses in use that no pool has, for a pool of their own. */
  readonly strays: readonly Ip[];
  /** Addresses that Services of several namespaces share. */
  readonly sharedAcross: readonly Ip[];
}

/** RFC 1035 and 1123 labels; the names stand in commands. */
const NAME = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/;

export function moveServices(
  report: Report,
  found: readonly Found[],
  pools: readonly NewPool[],
  habits: Habits,
): Moved {
  const services = latest(report, found).filter((service) => service.type === "LoadBalancer");
  const all = services.flatMap((service) =>
    isTheirs(report, service, pools, habits) ? moverOf(report, service, habits) : [],
  );
  const strays = new Map<string, Ip>();
  for (const ip of all.flatMap(({ keeps }) => keeps)) {
    if (poolWith(pools, ip) === undefined) strays.set(formatIp(ip), ip);
  }
  const movers = all.filter((mover) => isServed(report, mover));
  const sharedAcross = shareOut(report, movers, habits);
  const patches = movers.flatMap((mover) => patchOf(report, mover, pools, habits) ?? []);
  return { patches, strays: [...strays.values()], sharedAcross };
}

/** Whether the other load balancer serves it: it says so, or has an address of one of the pools. */
function isTheirs(report: Report, service: Service, pools: readonly NewPool[], habits: Habits): boolean {
  const hasClass = service.loadBalancerClass !== undefined;
  const about = aboutOf(service);
  if (habits.isLeftAlone?.(service)) {
    const wayOut = "Set spec.loadBalancerClass to the class of the load balancer that should handle it";
    if (!hasClass)
      tell(
        report,
        about,
        `${habits.product} ignores this Service, but Berth handles every Service without a class. ${wayOut}`,
      );
    return false;
  }
  const has = addressesOf(service);
  if (habits.isTheirs(service) || has.some((ip) => poolWith(pools, ip) !== undefined)) return true;
  if (!hasClass && has.length > 0) {
    const ips = has.map(formatIp).join(", ");
    const text = `Uses ${ips}, which is not in any imported pool. Berth will assign a new address unless you add it to an IPPool first`;
    tell(report, about, text);
  }
  return false;
}

/** Each once, the oldest first; of a manifest and the same Service from the cluster the one with addresses counts. */
function latest(report: Report, found: readonly Found[]): readonly Service[] {
  const services = new Map<string, Service>();
  for (const { raw, at } of found) {
    const service = parseService(raw);
    if (service === undefined) continue;
    const odd = [service.meta.name, service.meta.namespace || "default"].find((name) => !NAME.test(name));
    if (odd !== undefined) {
      const reason = "invalid Service or namespace name. Use only lowercase letters, digits and '-'";
      refuse(report, inside(at, "metadata"), odd, reason);
      continue;
    }
    const key = serviceKey(service.meta);
    if ((services.get(key)?.ingress.length ?? 0) === 0) services.set(key, service);
  }
  const ageOf = ({ meta }: Service): string => `${meta.creationTimestamp || "~"} ${serviceKey(meta)}`;
  return [...services.values()].sort((left, right) => (ageOf(left) < ageOf(right) ? -1 : 1));
}

/** Whether Berth can serve it as it is: nobody can edit a class. */
function isServed(report: Report, { about, service, keeps }: Mover): boolean {
  const { loadBalancerClass } = service;
  if (loadBalancerClass === undefined || loadBalancerClass === LB_CLASS) return true;
  const ips = keeps.map(formatIp).join(",");
  const kept = ips === "" ? "" : `. To keep its address, add the annotation berth.dev/ips: ${ips}`;
  const steps = `Recreate the Service, or change its type to ClusterIP and back, with class ${LB_CLASS} or no class${kept}`;
  const text = `Berth does not handle loadBalancerClass "${loadBalancerClass}", and the class cannot be edited. ${steps}`;
  tell(report, about, text);
  return false;
}

/** Whether spec.loadBalancerIP must go: Berth would follow it to another address, or wait for one that it never gives. */
function isVoidRequest(report: Report, { service, about, keeps, loses }: Mover): boolean {
  const read = parseIp(service.loadBalancerIP);
  if (!read.ok) return false;
  const asked = read.value;
  const has = keeps.find(({ family }) => family === asked.family);
  if (isAny(asked) || loses.some((ip) => sameIp(ip, asked))) return true;
  if (has === undefined || sameIp(has, asked)) return false;
  const text = `spec.loadBalancerIP requests ${formatIp(asked)}, but the Service uses ${formatIp(has)}. The patch removes the field, so that the Service keeps its current address`;
  tell(report, about, text);
  return true;
}

function patchOf(report: Report, mover: Mover, pools: readonly NewPool[], habits: Habits): ServicePatch | undefined {
  const { service, sharingKey } = mover;
  const { namespace, name } = service.meta;
  const annotations: Record<string, string | null> = {
    ...wishedIps(report, mover, habits),
    ...wishedPool(report, mover, pools, habits),
    ...(sharingKey === undefined ? {} : { [SHARING_ANNOTATION]: sharingKey }),
    ...habits.repair?.(report, mover, pools),
  };
  const isVoid = isVoidRequest(report, mover);
  const hasAnnotations = Object.keys(annotations).length > 0;
  if (!hasAnnotations && !isVoid) return undefined;
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { namespace, name, ...(hasAnnotations ? { annotations } : {}) },
    ...(isVoid ? { spec: { loadBalancerIP: null } } : {}),
  };
}
