/** Parses the subject of a command, which is a Service (`svc/web`, `web` or `shop/web`) or an address. */
import { formatIp, type Ip, parseIp } from "../../lib/address/ip.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { fail, ok, type Result } from "../../lib/runtime/result.ts";
import type { ServiceDetails } from "./service-details.ts";
import type { Snapshot } from "./snapshot.ts";

export type Subject<S extends Service = ServiceDetails> = { readonly ip: Ip } | { readonly service: S };

const KIND_PREFIX = /^(svc|services?)(\.v1\.?)?\//i;
/** A Service name, optionally preceded by its namespace. */
const SERVICE_NAME_PATTERN = /^([a-z0-9-]+\/)?[a-z0-9-]+$/i;
/** Limits the suggestions when a Service of that name exists in other namespaces. */
const MAX_SUGGESTED_NAMESPACES = 5;

/** Joins kubectl's two-argument form, `svc web`, into `svc/web`. A single argument is returned unchanged. */
export function joinSubjectArguments([first = "", name]: readonly string[]): Result<string> {
  if (name === undefined) return ok(first);
  if (`${first}/`.replace(KIND_PREFIX, "") === "") return ok(`${first}/${name}`);
  return fail(
    `too many arguments: "${first}" and "${name}". Specify one Service, as svc/NAME or svc NAME, or one address`,
  );
}

/** @param namespace The namespace to use if `text` does not include one. */
export function parseSubject(text: string, namespace: string, services: readonly ServiceDetails[]): Result<Subject> {
  const trimmed = text.trim();
  const ip = parseIp(trimmed.replace(/^\[(.*)\]$/, "$1").replace(/\/(32|128)$/, ""));
  if (ip.ok) return ok({ ip: ip.value });
  const name = trimmed.replace(KIND_PREFIX, "");
  if (!SERVICE_NAME_PATTERN.test(name))
    return fail(
      `"${trimmed}" is not a valid IP address or Service name. Specify an address such as 192.0.2.10, or svc/NAME with -n NAMESPACE`,
    );
  const key = name.includes("/") ? name : `${namespace}/${name}`;
  const service = services.find(({ meta }) => serviceKey(meta) === key);
  if (service !== undefined) return ok({ service });
  const otherNamespaces = services.filter(({ meta }) => meta.name === name).map(({ meta }) => meta.namespace);
  if (otherNamespaces.length > 0) {
    const suggestions = otherNamespaces.slice(0, MAX_SUGGESTED_NAMESPACES).map((other) => `-n ${other}`);
    return fail(
      `Service "${name}" not found in namespace "${namespace}". It exists in another namespace: use ${suggestions.join(" or ")}`,
    );
  }
  return fail(`Service "${key}" not found. Specify svc/NAME with -n NAMESPACE, or an IP address`);
}

/** Returns the namespace in a subject such as `shop/web`, or undefined if the subject names none. */
export function namespaceOfSubject(text: string): string | undefined {
  return SERVICE_NAME_PATTERN.exec(text.trim().replace(KIND_PREFIX, ""))?.[1]?.slice(0, -1);
}

/** Returns the VirtualIPs of the Service or address. */
export function vipsOfSubject({ vips }: Pick<Snapshot, "vips">, subject: Subject<Service>): readonly VirtualIP[] {
  if ("ip" in subject) return vips.filter(({ address }) => address === formatIp(subject.ip));
  const key = serviceKey(subject.service.meta);
  return vips.filter(({ services }) => services.some((user) => serviceKey(user) === key));
}

/**
 * Returns the Services whose endpoints affect which node announces the subject's addresses: the subject itself if it is
 * a Service, and all Services that use those addresses.
 */
export function relatedServices(
  snapshot: Pick<Snapshot, "vips" | "services">,
  subject: Subject,
): readonly ServiceDetails[] {
  const subjectKeys = "service" in subject ? [serviceKey(subject.service.meta)] : [];
  const keys = new Set([
    ...subjectKeys,
    ...vipsOfSubject(snapshot, subject).flatMap((vip) => vip.services.map(serviceKey)),
  ]);
  return snapshot.services.filter(({ meta }) => keys.has(serviceKey(meta)));
}
