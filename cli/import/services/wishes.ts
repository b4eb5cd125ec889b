/** What a Service asks for by the annotations of another load balancer, by those of Berth. */
import { IPS_ANNOTATION, isAny, POOL_ANNOTATION } from "../../../controller/rules/requests.ts";
import { formatIp, sameIp } from "../../../lib/address/ip.ts";
import { parseAddresses, typedNames } from "../../../lib/address/typed.ts";
import { type Report, tell } from "../input/report.ts";
import { type NewPool, type PoolDraft, poolWith } from "../pools/pools.ts";
import type { Annotations, Habits, Mover } from "./movers.ts";

/** An address that was asked for is asked for again, as far as the Service has it: a wish for another one would renumber it. */
export function wishedIps(report: Report, { service, about, keeps, loses }: Mover, habits: Habits): Annotations {
  const { ips } = habits.wishesOf(service);
  if (ips === undefined || ips === "") return {};
  const read = parseAddresses(ips);
  if (!read.ok) {
    tell(report, about, `Keeps its current address, because its address request is invalid: ${read.reason}`);
    return {};
  }
  const asked = read.value.filter((ip) => !isAny(ip));
  const hasNone = keeps.length + loses.length === 0;
  const takesAny = asked.length < read.value.length;
  const wanted = hasNone ? asked : keeps.filter((ip) => takesAny || asked.some((one) => sameIp(one, ip)));
  const ignored = asked.filter((ip) => ![...wanted, ...loses].some((one) => sameIp(one, ip)));
  if (ignored.length > 0) {
    tell(
      report,
      about,
      `Requests ${ignored.map(formatIp).join(", ")}, which is not assigned to it. The Service keeps its current address`,
    );
  }
  const isSaid = wanted.length === 1 && wanted.every((ip) => formatIp(ip) === service.loadBalancerIP);
  return wanted.length === 0 || isSaid ? {} : { [IPS_ANNOTATION]: wanted.map(formatIp).join(",") };
}

export function wishedPool(report: Report, mover: Mover, pools: readonly NewPool[], habits: Habits): Annotations {
  const { service, about, keeps } = mover;
  const { pool: wish = "" } = habits.wishesOf(service);
  if (wish === "") return {};
  const pool = askedPool(report, about, wish, pools);
  if (pool === undefined) return {};
  if (keeps.some((ip) => poolWith([pool], ip) === undefined)) {
    tell(
      report,
      about,
      `Requests pool "${wish}", but its address is from another pool. The Service keeps its current address`,
    );
    return {};
  }
  if (isOpenTo(pool, service.meta.namespace)) return { [POOL_ANNOTATION]: pool.newName };
  const text = `Keeps its address from pool "${wish}", which is restricted to other namespaces. If recreated, the Service gets no address from that pool unless you add "${service.meta.namespace}" to spec.namespaces`;
  tell(report, about, text);
  return {};
}

/** The pool of this name; one that is not there leaves a Service that is made anew without an address. */
export function askedPool<T extends PoolDraft>(
  report: Report,
  about: string,
  wish: string,
  pools: readonly T[],
): T | undefined {
  const [name = ""] = typedNames(wish);
  const pool = pools.find((one) => one.name === wish || one.name === name);
  if (pool === undefined) {
    const text = `Requests pool "${wish}", which was not imported. The Service keeps its address, but if recreated it stays pending until that IPPool exists`;
    tell(report, about, text);
  }
  return pool;
}

function isOpenTo({ namespaces = [], namespaceSelector }: PoolDraft, namespace: string): boolean {
  return namespaces.length === 0 || namespaceSelector !== undefined || namespaces.includes(namespace);
}
