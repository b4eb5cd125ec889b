/**
 * Finds Service annotations that were probably meant for Berth but that it ignores: misspelt ones and those of other
 * products.
 */

import { formatIp } from "../../../lib/address/ip.ts";
import { parseAddresses } from "../../../lib/address/user-input.ts";
import { MARK_PODS_ANNOTATION } from "../../../lib/model/dead-nodes.ts";
import type { Service } from "../../../lib/model/service.ts";
import { STEER_BACKENDS_ANNOTATION } from "../../../lib/model/steering.ts";
import { editDistance } from "../../../lib/model/text.ts";
import {
  HOSTNAME_ANNOTATION,
  IPS_ANNOTATIONS,
  isUnspecified,
  POOL_ANNOTATIONS,
  RENUMBER_ANNOTATION,
  SHARING_ANNOTATIONS,
} from "./requests.ts";

/**
 * For each kind of request, `sources` are the supported annotation names, Berth's own first and then MetalLB's.
 * `aliases` are unsupported suffixes (the part after the domain) that users commonly try.
 */
const SUPPORTED: readonly { readonly sources: readonly string[]; readonly aliases: readonly string[] }[] = [
  { sources: IPS_ANNOTATIONS, aliases: ["ip", "address", "addresses", "ip-address", "loadBalancerIP"] },
  { sources: POOL_ANNOTATIONS, aliases: ["pools", "ip-pool", "address-pools"] },
  { sources: SHARING_ANNOTATIONS, aliases: ["share", "shared-ip", "allow-shared"] },
  { sources: [RENUMBER_ANNOTATION], aliases: [] },
  { sources: [HOSTNAME_ANNOTATION], aliases: [] },
  { sources: [STEER_BACKENDS_ANNOTATION], aliases: [] },
  { sources: [MARK_PODS_ANNOTATION], aliases: [] },
];
const DOMAINS = ["berth.dev", "metallb.io", "metallb.universe.tf"];
const KNOWN_SUFFIXES: ReadonlySet<string> = new Set(
  SUPPORTED.flatMap(({ sources, aliases }) =>
    [...sources.map(suffixOf), ...aliases].map((suffix) => suffix.toLowerCase()),
  ),
);
/** MetalLB writes this annotation itself. It is not a request. */
const IGNORED_SUFFIXES = ["ip-allocated-from-pool"];

/** Annotations of other products, mapped to the ones to use instead. */
const OTHER_PRODUCTS: ReadonlyMap<string, readonly string[]> = new Map([
  ["kube-vip.io/loadbalancerIPs", IPS_ANNOTATIONS],
  ["lbipam.cilium.io/ips", IPS_ANNOTATIONS],
  ["io.cilium/lb-ipam-ips", IPS_ANNOTATIONS],
  ["projectcalico.org/loadBalancerIPs", IPS_ANNOTATIONS],
  ["purelb.io/addresses", IPS_ANNOTATIONS],
  ["eip.openelb.kubesphere.io/v1alpha1", IPS_ANNOTATIONS],
  ["eip.openelb.kubesphere.io/v1alpha2", POOL_ANNOTATIONS],
  ["purelb.io/service-group", POOL_ANNOTATIONS],
  ["lbipam.cilium.io/sharing-key", SHARING_ANNOTATIONS],
  ["io.cilium/lb-ipam-sharing-key", SHARING_ANNOTATIONS],
  ["purelb.io/allow-shared-ip", SHARING_ANNOTATIONS],
]);
/** Catches misspelt domains such as berth.io and metalb.io. */
const MAX_DOMAIN_EDIT_DISTANCE = 3;
const MAX_ANNOTATIONS_PER_MESSAGE = 4;

/** The warning for the user, or undefined if there is nothing to report. */
export function describeUnknownAnnotations(service: Service): string | undefined {
  const { annotations, labels } = service.meta;
  const texts = Object.keys(annotations).flatMap((name) => describeIfUnknown(service, name) ?? []);
  const asLabel = Object.keys(labels).filter((name) => isSupported(name));
  texts.push(...asLabel.map((name) => `Label "${name}" is ignored. Set it as an annotation`));
  return texts.length === 0 ? undefined : texts.slice(0, MAX_ANNOTATIONS_PER_MESSAGE).join("; ");
}

/** The part of the name after the domain. */
function suffixOf(name: string): string {
  return name.slice(name.indexOf("/") + 1);
}

function isSupported(name: string): boolean {
  return SUPPORTED.some(({ sources }) => sources.includes(name));
}

/** A cheap first filter. Nearly all annotations on thousands of Services are for other programs. */
export function mayBeMeantForBerth(name: string): boolean {
  const [domain = "", suffix = ""] = name.split("/");
  return OTHER_PRODUCTS.has(name) || DOMAINS.includes(domain) || KNOWN_SUFFIXES.has(suffix.toLowerCase());
}

function describeIfUnknown(service: Service, name: string): string | undefined {
  const replacements = OTHER_PRODUCTS.get(name);
  if (replacements !== undefined) {
    const hasReplacement = replacements.some((source) => service.meta.annotations[source] !== undefined);
    const isAlreadyAssigned =
      replacements === IPS_ANNOTATIONS && statusHasAddresses(service, service.meta.annotations[name] ?? "");
    return hasReplacement || isAlreadyAssigned ? undefined : `Annotation "${name}" is ignored. Use ${replacements[0]}`;
  }
  if (!mayBeMeantForBerth(name)) return undefined;
  const [domain = "", suffix = ""] = name.split("/");
  if (isSupported(name) || IGNORED_SUFFIXES.includes(suffix)) return undefined;
  const intendedDomain = DOMAINS.find((candidate) => editDistance(candidate, domain) <= MAX_DOMAIN_EDIT_DISTANCE);
  if (intendedDomain === undefined) return undefined;
  const nearest = findNearestAnnotation(intendedDomain, suffix);
  // A similar domain may belong to another product, so it counts only with an exactly matching suffix.
  if (intendedDomain !== domain && nearest.distance > 0) return undefined;
  return `Unknown annotation "${name}". Closest match: ${nearest.name}`;
}

/**
 * Whether the Service already has the addresses in this annotation value. kube-vip's cloud provider writes the assigned
 * address into `kube-vip.io/loadbalancerIPs` on every Service, so a matching value is no request and needs no warning.
 */
function statusHasAddresses({ ingress }: Service, text: string): boolean {
  const ips = parseAddresses(text);
  return ips.ok && ips.value.every((ip) => isUnspecified(ip) || ingress.some((entry) => entry.ip === formatIp(ip)));
}

function findNearestAnnotation(domain: string, suffix: string): { readonly name: string; readonly distance: number } {
  const all = SUPPORTED.flatMap(({ sources, aliases }) => {
    const name = sources.find((source) => source.startsWith(`${domain}/`));
    const known = [...sources.map(suffixOf), ...aliases];
    return name === undefined ? [] : known.map((candidate) => ({ name, distance: editDistance(candidate, suffix) }));
  });
  return all.reduce((best, candidate) => (candidate.distance < best.distance ? candidate : best), {
    name: "",
    distance: Infinity,
  });
}
