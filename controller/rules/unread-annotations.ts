/** Annotations of a Service that nobody reads although their owner meant Berth: misspelt ones, and those of other products. */

import { formatIp } from "../../lib/address/ip.ts";
import { parseAddresses } from "../../lib/address/typed.ts";
import type { Service } from "../../lib/model/service.ts";
import { IPS_SOURCES, isAny, POOL_SOURCES, RENUMBER_ANNOTATION, SHARING_SOURCES } from "./requests.ts";

/** What can be asked for: the names that are read, Berth's own first, and what people call it as well. */
const WISHES: readonly { readonly sources: readonly string[]; readonly words: readonly string[] }[] = [
  { sources: IPS_SOURCES, words: ["ip", "address", "addresses", "ip-address", "loadBalancerIP"] },
  { sources: POOL_SOURCES, words: ["pools", "ip-pool", "address-pools"] },
  { sources: SHARING_SOURCES, words: ["share", "shared-ip", "allow-shared"] },
  { sources: [RENUMBER_ANNOTATION], words: [] },
];
const DOMAINS = ["berth.dev", "metallb.io", "metallb.universe.tf"];
const WORDS: ReadonlySet<string> = new Set(
  WISHES.flatMap(({ sources, words }) => [...sources.map(wordOf), ...words].map((word) => word.toLowerCase())),
);
/** MetalLB's own note on a Service; it asks for nothing. */
const NOTES = ["ip-allocated-from-pool"];

/** Names of other products, by what to write instead. */
const FOREIGN: ReadonlyMap<string, readonly string[]> = new Map([
  ["kube-vip.io/loadbalancerIPs", IPS_SOURCES],
  ["lbipam.cilium.io/ips", IPS_SOURCES],
  ["io.cilium/lb-ipam-ips", IPS_SOURCES],
  ["projectcalico.org/loadBalancerIPs", IPS_SOURCES],
  ["purelb.io/addresses", IPS_SOURCES],
  ["eip.openelb.kubesphere.io/v1alpha1", IPS_SOURCES],
  ["eip.openelb.kubesphere.io/v1alpha2", POOL_SOURCES],
  ["purelb.io/service-group", POOL_SOURCES],
  ["lbipam.cilium.io/sharing-key", SHARING_SOURCES],
  ["io.cilium/lb-ipam-sharing-key", SHARING_SOURCES],
  ["purelb.io/allow-shared-ip", SHARING_SOURCES],
]);
/** Letters that may be wrong in a domain: berth.io, metalb.io. */
const DOMAIN_SLIPS_MAX = 3;
/** A message names so many. */
const NAMED_MAX = 4;

/** What the owner is told, or undefined if everything that he wrote is read. */
export function unreadAnnotations(service: Service): string | undefined {
  const { annotations, labels } = service.meta;
  const texts = Object.keys(annotations).flatMap((name) => unread(service, name) ?? []);
  const asLabel = Object.keys(labels).filter((name) => isRead(name));
  texts.push(...asLabel.map((name) => `Label "${name}" is ignored. Set it as an annotation`));
  return texts.length === 0 ? undefined : texts.slice(0, NAMED_MAX).join("; ");
}

/** What stands behind the domain. */
function wordOf(name: string): string {
  return name.slice(name.indexOf("/") + 1);
}

function isRead(name: string): boolean {
  return WISHES.some(({ sources }) => sources.includes(name));
}

/** Whether the owner may have meant Berth by it: of thousands of Services nearly all have annotations of others alone. */
export function mayBeMeant(name: string): boolean {
  const [domain = "", word = ""] = name.split("/");
  return FOREIGN.has(name) || DOMAINS.includes(domain) || WORDS.has(word.toLowerCase());
}

function unread(service: Service, name: string): string | undefined {
  const foreign = FOREIGN.get(name);
  if (foreign !== undefined) {
    const isSaid = foreign.some((source) => service.meta.annotations[source] !== undefined);
    const isMet = foreign === IPS_SOURCES && hasThese(service, service.meta.annotations[name] ?? "");
    return isSaid || isMet ? undefined : `Annotation "${name}" is ignored. Use ${foreign[0]}`;
  }
  if (!mayBeMeant(name)) return undefined;
  const [domain = "", word = ""] = name.split("/");
  if (isRead(name) || NOTES.includes(word)) return undefined;
  const meant = DOMAINS.find((one) => slips(one, domain) <= DOMAIN_SLIPS_MAX);
  if (meant === undefined) return undefined;
  const nearest = nearestOf(meant, word);
  // Another domain may be somebody else's: only a known word counts there.
  if (meant !== domain && nearest.distance > 0) return undefined;
  return `Unknown annotation "${name}". Closest match: ${nearest.name}`;
}

/** kube-vip's cloud provider notes the address in each Service, where it is no wish any more. */
function hasThese({ ingress }: Service, text: string): boolean {
  const ips = parseAddresses(text);
  return ips.ok && ips.value.every((ip) => isAny(ip) || ingress.some((entry) => entry.ip === formatIp(ip)));
}

function nearestOf(domain: string, word: string): { readonly name: string; readonly distance: number } {
  const all = WISHES.flatMap(({ sources, words }) => {
    const name = sources.find((source) => source.startsWith(`${domain}/`));
    const known = [...sources.map(wordOf), ...words];
    return name === undefined ? [] : known.map((one) => ({ name, distance: slips(one, word) }));
  });
  return all.reduce((best, one) => (one.distance < best.distance ? one : best), { name: "", distance: Infinity });
}

/** How many letters are to be changed, added or removed (Levenshtein), whatever their case. BOUNDED by the 63 letters of a name. */
function slips(left: string, right: string): number {
  const [from, to] = [left.toLowerCase(), right.toLowerCase()];
  let row = Array.from({ length: to.length + 1 }, (_, at) => at);
  for (let i = 1; i <= from.length; i++) {
    const next = [i];
    for (let j = 1; j <= to.length; j++) {
      const changed = (row[j - 1] ?? 0) + Number(from[i - 1] !== to[j - 1]);
      next.push(Math.min(changed, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[to.length] ?? 0;
}
