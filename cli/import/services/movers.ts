/** One Service on its way to Berth: which of its addresses it can keep. */
import { isRouters } from "../../../controller/pools/pool-config.ts";
import { type Family, formatIp, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import { type Report, tell } from "../input/report.ts";
import type { NewPool } from "../pools/pools.ts";

/** What a Service asks for by annotations that Berth does not read. */
export interface Wishes {
  /** Addresses; 0.0.0.0 stands for those that it has. */
  readonly ips?: string | undefined;
  readonly pool?: string | undefined;
  readonly sharingKey?: string | undefined;
}

/** How a load balancer treats Services. */
export interface Habits {
  readonly product: string;
  /** Whether the Service says that this load balancer serves it. */
  readonly isTheirs: (service: Service) => boolean;
  /** Whether it says that this load balancer must leave it alone. */
  readonly isLeftAlone?: (service: Service) => boolean;
  readonly wishesOf: (service: Service) => Wishes;
  /** Berth reads its annotations, so that Services which share an address go on doing so. */
  readonly isRead?: boolean;
  /** What must change in annotations that Berth reads. */
  readonly repair?: (report: Report, mover: Mover, pools: readonly NewPool[]) => Annotations;
  /** Annotations of the product, and of these the ones that need no word. */
  readonly annotations: { readonly all: RegExp; readonly quiet: RegExp };
}

export type Annotations = Readonly<Record<string, string | null>>;

/** A Service on its way. */
export interface Mover {
  readonly service: Service;
  readonly about: string;
  /** The addresses that it can keep, one of each family at most. */
  keeps: readonly Ip[];
  /** Those that it cannot. */
  readonly loses: Ip[];
  sharingKey: string | undefined;
}

/** A manifest may leave the namespace open. */
export function aboutOf({ meta }: Service): string {
  return `Service ${meta.namespace === "" ? meta.name : serviceKey(meta)}`;
}

/** The addresses in its status. */
export function addressesOf({ ingress }: Service): readonly Ip[] {
  return ingress.flatMap(({ ip }) => {
    const read = parseIp(ip);
    return read.ok ? [read.value] : [];
  });
}

export function moverOf(report: Report, service: Service, habits: Habits): Mover {
  const about = aboutOf(service);
  const mover: Mover = { service, about, keeps: [], loses: [], sharingKey: habits.wishesOf(service).sharingKey };
  const families = new Set<Family>();
  for (const ip of addressesOf(service)) {
    if (isRouters(ip)) {
      lose(report, mover, ip, "the first address of a /64 is reserved for routers");
    } else if (families.has(ip.family)) {
      const wayOut = `To keep it, create a second Service with the same selector and the annotation berth.dev/ips: ${formatIp(ip)}`;
      lose(report, mover, ip, `Berth assigns one address per IP family. ${wayOut}`, false);
    } else mover.keeps = [...mover.keeps, ip];
    families.add(ip.family);
  }
  const { all, quiet } = habits.annotations;
  const unread = Object.keys(service.meta.annotations).filter((name) => all.test(name) && !quiet.test(name));
  if (unread.length > 0) {
    const isWhere = unread.some((name) => /interface|vlan/i.test(name));
    const wayOut = isWhere ? "Set interfaces in the IPPool's spec.l2.interfaces instead" : "Check whether you need it";
    tell(report, about, `Berth does not support the annotation ${unread.join(", ")}. ${wayOut}`);
  }
  return mover;
}

/** Says that an address goes, and why. */
export function lose(report: Report, mover: Mover, ip: Ip, why: string, isReplaced = true): void {
  mover.loses.push(ip);
  mover.keeps = mover.keeps.filter((one) => !sameIp(one, ip));
  const next = isReplaced
    ? "will get a new address (update DNS records and firewall rules)"
    : "will not get a replacement";
  tell(report, mover.about, `Cannot keep ${formatIp(ip)} and ${next}: ${why}`);
}
