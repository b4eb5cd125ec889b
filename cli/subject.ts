/** What somebody asks about: `svc/web`, `web`, `shop/web`, or an address. */
import { formatIp, type Ip, parseIp } from "../lib/address/ip.ts";
import { type Service, serviceKey } from "../lib/model/service.ts";
import type { VirtualIP } from "../lib/model/virtual-ip.ts";
import { fail, ok, type Result } from "../lib/runtime/result.ts";
import type { Snapshot } from "./snapshot.ts";

export type Subject = { readonly ip: Ip } | { readonly service: Service };

const KINDS = /^(svc|services?)(\.v1)?\//i;
/** A Service's name, and its namespace before it. */
const NAME = /^([a-z0-9-]+\/)?[a-z0-9-]+$/i;
/** Of Services of that name elsewhere so many are named. */
const NAMED_MAX = 5;

/** @param namespace where a Service without one in its name is looked for */
export function parseSubject(text: string, namespace: string, services: readonly Service[]): Result<Subject> {
  const typed = text.trim();
  const ip = parseIp(typed.replace(/^\[(.*)\]$/, "$1").replace(/\/(32|128)$/, ""));
  if (ip.ok) return ok({ ip: ip.value });
  const name = typed.replace(KINDS, "");
  if (!NAME.test(name))
    return fail(
      `"${typed}" is not a valid IP address or Service name. Specify an address such as 192.0.2.10, or svc/NAME with -n NAMESPACE`,
    );
  const key = name.includes("/") ? name : `${namespace}/${name}`;
  const service = services.find(({ meta }) => serviceKey(meta) === key);
  if (service !== undefined) return ok({ service });
  const elsewhere = services.filter(({ meta }) => meta.name === name).map(({ meta }) => meta.namespace);
  if (elsewhere.length > 0) {
    const named = elsewhere.slice(0, NAMED_MAX).map((one) => `-n ${one}`);
    return fail(
      `Service "${name}" not found in namespace "${namespace}". It exists in another namespace: use ${named.join(" or ")}`,
    );
  }
  return fail(`Service "${key}" not found. Specify svc/NAME with -n NAMESPACE, or an IP address`);
}

export function vipsOf({ vips }: Pick<Snapshot, "vips">, subject: Subject): readonly VirtualIP[] {
  if ("ip" in subject) return vips.filter(({ address }) => address === formatIp(subject.ip));
  const own = serviceKey(subject.service.meta);
  return vips.filter(({ services }) => services.some((one) => serviceKey(one) === own));
}

/** The Services whose endpoints decide: that one, and those that share an address with it. */
export function concerned(snapshot: Pick<Snapshot, "vips" | "services">, subject: Subject): readonly Service[] {
  const own = "service" in subject ? [serviceKey(subject.service.meta)] : [];
  const keys = new Set([...own, ...vipsOf(snapshot, subject).flatMap((vip) => vip.services.map(serviceKey))]);
  return snapshot.services.filter(({ meta }) => keys.has(serviceKey(meta)));
}
