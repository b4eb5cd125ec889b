/**
 * Chooses the prefix of a pool with `spec.dynamicIPv6` from what the selected nodes report. A wrong change is an outage,
 * so one node is enough to keep a prefix, but a new one needs more than half of them. A single node's report therefore
 * cannot decide, and neither can a minority on another network while the router is down.
 *
 * Nodes that get their addresses by DHCPv6 have none in a new prefix until they renew, so the change waits for that.
 */
import { parseIp } from "../../lib/address/ip.ts";
import { formatIpv6Prefix, parseIpv6Prefixes } from "../../lib/model/ipv6-prefixes.ts";
import { matchesGlob } from "../../lib/model/selector.ts";
import { parseInterfaces, type SpeakerInterface } from "../../lib/model/speaker-interface.ts";
import type { RawNodeNetworks } from "../../lib/model/speaker-lease.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import { type DynamicIPv6, parseAllowedPrefix } from "../ipam/pools/dynamic-ipv6.ts";

const MAX_NAMES_PER_MESSAGE = 8;
const ACCEPT_RA_HINT =
  "Set the sysctl net.ipv6.conf.INTERFACE.accept_ra to 2, or enable it in the network manager. With DHCPv6, renew the nodes' addresses";

type InterfaceNames = { readonly name: string; readonly altNames?: readonly string[] | undefined };

/** What one node sees on the interfaces that the pool may use. */
export interface NodeReport {
  readonly node: string;
  readonly advertised: ReadonlySet<string>;
  /** The advertised prefixes in which the node has an address. */
  readonly configured: ReadonlySet<string>;
  /** The prefixes that are left out of `advertised`, because they are on another network than the pool's prefix. */
  readonly elsewhere: ReadonlySet<string>;
}

export interface PrefixInput {
  readonly dynamic: DynamicIPv6;
  readonly reports: readonly NodeReport[];
  /** The selected nodes whose report is missing or may be out of date, but expected soon. */
  readonly awaited: readonly string[];
  /** For a pool without a prefix: those in which its Services have addresses, for example from a static range. */
  readonly inUse: ReadonlySet<string>;
}

/**
 * `reason` and `message` are for the pool's condition. Without `prefix`, the pool keeps the one that it has. `hasRival`
 * means that another prefix lost only because fewer nodes have an address in it.
 */
export type PrefixChoice = { readonly message: string } & (
  | { readonly reason: "Advertised"; readonly prefix: string; readonly hasRival?: boolean }
  | {
      readonly reason: "WaitingForSpeakers" | "NotAdvertised" | "TooFewNodes" | "NoNodeAddress" | "Ambiguous";
      readonly prefix?: undefined;
      readonly hasRival?: undefined;
    }
);

/**
 * The subnets that identify the network of the prefix: all those of each interface that has an address in it. Nodes may
 * drop that address when the prefix is withdrawn, so if none has one, the `previous` result identifies the interfaces.
 *
 * DHCPv6 replaces a /128 in one step, which can leave an interface without IPv4 none of its previous subnets. The result
 * therefore also lists such interfaces by MAC, until the prefix changes.
 */
export function subnetsBeside(
  prefix: string | undefined,
  previous: ReadonlySet<string>,
  leases: readonly RawNodeNetworks[],
  globs: readonly string[],
): ReadonlySet<string> {
  if (prefix === undefined) return new Set();
  const interfaces = leases
    .flatMap(({ interfacesJson }) => parseInterfaces(interfacesJson))
    .filter((link) => isSelected(link, globs));
  const inPrefix = interfaces.filter((link) => link.subnets.includes(prefix) || hasAddressIn(link, prefix));
  const onNetwork =
    inPrefix.length > 0 ? inPrefix : interfaces.filter(({ subnets }) => subnets.some((one) => previous.has(one)));
  const keyOf = ({ mac }: SpeakerInterface) => `${prefix} ${mac}`;
  const byMac = [
    ...inPrefix.filter(({ address4, subnets }) => address4 === "" && subnets.some((one) => one.endsWith("/128"))),
    ...interfaces.filter((link) => previous.has(keyOf(link))),
  ];
  return new Set([...[...onNetwork, ...byMac].flatMap(({ subnets }) => subnets), ...byMac.map(keyOf)]);
}

function hasAddressIn({ addresses }: SpeakerInterface, prefix: string): boolean {
  return addresses.map(parseIp).some((ip) => ip.ok && ip.value.family === 6 && formatIpv6Prefix(ip.value) === prefix);
}

function isSelected({ name, altNames = [] }: InterfaceNames, globs: readonly string[]): boolean {
  return globs.length === 0 || globs.some((glob) => [name, ...altNames].some((one) => matchesGlob(glob, one)));
}

/**
 * `globs` is the pool's `l2.interfaces`, `current` its prefix, and `network` the result of `subnetsBeside`. Returns
 * undefined if the speaker has not reported, or cannot know whether that prefix is still advertised because the
 * interface has lost carrier.
 */
export function readReport(
  lease: RawNodeNetworks,
  globs: readonly string[],
  current: string | undefined,
  network: ReadonlySet<string>,
): NodeReport | undefined {
  const entries = parseIpv6Prefixes(lease.ipv6PrefixesJson ?? "");
  if (entries === undefined) return undefined;
  const interfaces = parseInterfaces(lease.interfacesJson);
  const [advertised, configured, elsewhere] = [new Set<string>(), new Set<string>(), new Set<string>()];
  let isDisconnected = false;
  for (const { interface: name, prefix } of entries) {
    const link = interfaces.find((one) => one.name === name);
    const { subnets = [], carrier = false } = link ?? {};
    if (!isSelected(link ?? { name }, globs)) continue;
    isDisconnected ||= !carrier && prefix === current;
    if (!carrier) continue;
    const isOnNetwork = prefix === current || network.size === 0 || subnets.some((subnet) => network.has(subnet));
    (isOnNetwork ? advertised : elsewhere).add(prefix);
    if (link !== undefined && hasAddressIn(link, prefix)) configured.add(prefix);
  }
  if (isDisconnected && !advertised.has(current ?? "")) return undefined;
  return { node: lease.node, advertised, configured, elsewhere };
}

export function choosePrefix({ dynamic, reports, awaited, inUse }: PrefixInput): PrefixChoice {
  const all = [...new Set(reports.flatMap(({ advertised }) => [...advertised]))].sort();
  const allowed = all.filter((prefix) => parseAllowedPrefix(prefix, dynamic.within) !== undefined);
  const current = allowed.find((prefix) => parseAllowedPrefix(prefix, dynamic.within) === dynamic.prefix);
  if (current !== undefined) return describeAdvertised(current, reports);
  if (reports.length === 0 || awaited.length > 0) {
    const subject =
      reports.length === 0 ? "No speaker on a selected node has" : `The speakers on ${list(awaited)} have not`;
    const message = `${subject} reported IPv6 prefixes. If this lasts, check spec.l2.nodeSelector, the nodes' links, and that the speakers are running and up to date`;
    return { reason: "WaitingForSpeakers", message };
  }
  const elsewhere = [...new Set(reports.flatMap((report) => [...report.elsewhere]))].sort();
  if (all.length === 0 && elsewhere.length > 0) {
    const message = `The routers advertise prefixes only on other networks: ${list(elsewhere)}. Check the router, or select one with spec.dynamicIPv6.within`;
    return { reason: "NotAdvertised", message };
  }
  if (allowed.length === 0) {
    const message =
      all.length === 0
        ? "No router advertises an IPv6 prefix to the selected nodes. Check the router and spec.l2.interfaces"
        : `The routers advertise only ${list(all)}, outside spec.dynamicIPv6.within. Check the router, or change that field`;
    return { reason: "NotAdvertised", message };
  }
  const retained = allowed.filter((prefix) => inUse.has(prefix));
  return chooseNewPrefix(retained.length > 0 ? retained : allowed, reports);
}

function chooseNewPrefix(candidates: readonly string[], reports: readonly NodeReport[]): PrefixChoice {
  const advertisedTo = (prefix: string) => reports.filter(({ advertised }) => advertised.has(prefix));
  const configuredOn = (prefix: string) => reports.filter(({ configured }) => configured.has(prefix));
  const withMajority = candidates.filter((prefix) => advertisedTo(prefix).length > reports.length / 2);
  const best =
    withMajority.length > 0 ? withMostNodes(withMajority, configuredOn) : withMostNodes(candidates, advertisedTo);
  const [prefix = ""] = best;
  if (withMajority.length > 0 && configuredOn(prefix).length === 0)
    return { reason: "NoNodeAddress", message: `No selected node has an address in ${list(best)}. ${ACCEPT_RA_HINT}` };
  if (best.length > 1) {
    const message = `${list(best)} are advertised to equally many nodes. Select one with spec.dynamicIPv6.within, spec.l2.interfaces or spec.l2.nodeSelector`;
    return { reason: "Ambiguous", message };
  }
  if (withMajority.length > 0) return { ...describeAdvertised(prefix, reports), hasRival: withMajority.length > 1 };
  const nodes = advertisedTo(prefix).map(({ node }) => node);
  const message = `${prefix} is advertised to only ${nodes.length} of ${reports.length} selected nodes (${list(nodes)}). If the others are on another network, set spec.l2.nodeSelector`;
  return { reason: "TooFewNodes", message };
}

function withMostNodes(
  prefixes: readonly string[],
  nodesOf: (prefix: string) => readonly NodeReport[],
): readonly string[] {
  const most = prefixes.reduce((max, prefix) => Math.max(max, nodesOf(prefix).length), 0);
  return prefixes.filter((prefix) => nodesOf(prefix).length === most);
}

function describeAdvertised(prefix: string, reports: readonly NodeReport[]): Extract<PrefixChoice, { prefix: string }> {
  const lacking = reports.filter(({ advertised, configured }) => advertised.has(prefix) && !configured.has(prefix));
  const note = `, but these nodes have no address in it: ${list(lacking.map(({ node }) => node))}. ${ACCEPT_RA_HINT}`;
  return { reason: "Advertised", prefix, message: `A router advertises ${prefix}${lacking.length > 0 ? note : ""}` };
}

function list(names: readonly string[]): string {
  return joinWithLimit(names, MAX_NAMES_PER_MESSAGE);
}
