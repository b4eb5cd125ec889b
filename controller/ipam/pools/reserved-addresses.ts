/**
 * Collects the reserved addresses, which are not allocated even if a pool contains them:
 * - node addresses and gateways;
 * - addresses for which a foreign host has replied to a probe;
 * - the "ends" of every subnet that a node is connected to: its network and broadcast address, or its IPv6
 *   subnet-router anycast address.
 *
 * Most of this data comes from the speakers, which publish it in their Leases.
 */
import { compareIps, type Family, formatIp, type Ip, parseIp, virtualIpName } from "../../../lib/address/ip.ts";
import { cidrRange, type IpRange, parseCidr, rangeContains } from "../../../lib/address/range.ts";
import { parseInterfaces } from "../../../lib/model/speaker-interface.ts";
import { parseForeignHosts, type RawNodeNetworks } from "../../../lib/model/speaker-lease.ts";

export interface ReservedAddress {
  readonly ip: Ip;
  /** Completes the sentence "ADDRESS is …". */
  readonly description: string;
  /**
   * The address is reserved only as a precaution. A Service that explicitly requests it still gets it, and no error is
   * reported.
   */
  readonly isGuess?: boolean;
  /**
   * The address is listed in a Node object. Not set for an address that was only seen on a node's interface, because
   * that may be a Service's address: kube-vip adds those to interfaces and leaves them until it is uninstalled.
   */
  readonly isNodeAddress?: true;
  /**
   * A ClusterIP, an address in a Service CIDR, or a gateway. Assigning it to a Service would divert traffic that the
   * cluster needs.
   */
  readonly isUsedByCluster?: true;
  /** The Node that has the address, or whose speaker reported it. Undefined for addresses that belong to a subnet. */
  readonly node?: string;
  /** The MAC of the foreign host that replied for the address. */
  readonly mac?: string;
}

/**
 * The addresses in the Services' `spec.externalIPs`. If Berth assigned one to a different Service, every node would
 * still send its traffic to the Service that lists it. A Service that explicitly requests such an address still gets
 * it.
 */
export function reservedExternalIps(byService: ReadonlyMap<string, readonly string[]>): readonly ReservedAddress[] {
  return [...byService].flatMap(([key, texts]) =>
    texts.flatMap((text) => {
      const ip = parseIp(text);
      return ip.ok ? [{ ip: ip.value, description: `in spec.externalIPs of Service ${key}`, isGuess: true }] : [];
    }),
  );
}

/** The reserved addresses as last computed, and those that were recently removed from a Node that still exists. */
export interface ReservedHistory {
  readonly reserved: readonly ReservedAddress[];
  readonly recentlyRemoved: readonly { readonly address: ReservedAddress; readonly untilMs: number }[];
}

/**
 * How long an address stays reserved after it disappears from a node. It may be a floating address: keepalived takes a
 * second or two to move one to another node, and that node's speaker needs a few more to report it.
 */
const REMOVED_HOLD_MS = 10_000;

/** The addresses of one Node. The list may also contain host names. */
interface NodeAddresses {
  readonly name: string;
  readonly addresses: readonly string[];
}

/** The interface data that one speaker publishes in its Lease. */
interface NodeNetworks {
  readonly node: string;
  readonly subnets: readonly string[];
  readonly gateways?: readonly string[];
  readonly addresses: readonly string[];
}

export function parseNodeNetworks({ node, interfacesJson }: RawNodeNetworks): NodeNetworks {
  const interfaces = parseInterfaces(interfacesJson);
  // Older speakers leave `addresses` empty and report only `address4`, the interface's main IPv4 address.
  const addresses = interfaces.flatMap(({ address4, addresses }) =>
    address4 === "" ? addresses : [address4, ...addresses],
  );
  const gateways = interfaces.flatMap((iface) => iface.gateways ?? []);
  return { node, subnets: interfaces.flatMap((iface) => iface.subnets), addresses, gateways };
}

/**
 * Sorted by address, without duplicates. If an address has several sources, the first of these wins: Node object,
 * interface, gateway, subnet, `additional` (foreign hosts and guessed gateways).
 */
export function collectReservedAddresses(
  nodes: readonly NodeAddresses[],
  networks: readonly NodeNetworks[],
  additional: readonly ReservedAddress[] = [],
): readonly ReservedAddress[] {
  const found = new Map<string, ReservedAddress>();
  const addIfNew = (address: ReservedAddress): void => {
    const name = virtualIpName(address.ip);
    if (!found.has(name)) found.set(name, address);
  };
  for (const address of reservedNodeAddresses(nodes)) addIfNew({ ...address, isNodeAddress: true });
  for (const address of reservedNodeAddresses(networks.map(({ node, addresses }) => ({ name: node, addresses }))))
    addIfNew(address);
  for (const address of reservedNodeAddresses(
    networks.map(({ node, gateways = [] }) => ({ name: node, addresses: gateways })),
  )) {
    addIfNew({ ...address, description: `a gateway of node ${address.node}`, isUsedByCluster: true });
  }
  const subnets = new Set(networks.flatMap((network) => network.subnets));
  for (const subnet of [...subnets].sort()) for (const address of reservedSubnetEnds(subnet)) addIfNew(address);
  for (const address of additional) addIfNew(address);
  return [...found.values()].sort((left, right) => compareIps(left.ip, right.ip));
}

/**
 * Records the current reserved addresses. An address that disappears from a Node stays reserved for a while, because it
 * may be moving to another node. It is freed at once if the Node is deleted.
 */
export function updateReservedHistory(
  before: ReservedHistory,
  reserved: readonly ReservedAddress[],
  nodeExists: (node: string) => boolean,
  nowMs: number,
): ReservedHistory {
  const names = new Set(reserved.map(({ ip }) => virtualIpName(ip)));
  const previous = before.reserved.map((address) => ({ address, untilMs: nowMs + REMOVED_HOLD_MS }));
  const recentlyRemoved = [...previous, ...before.recentlyRemoved].filter(
    ({ address: { ip, node }, untilMs }) =>
      node !== undefined && nodeExists(node) && untilMs > nowMs && !names.has(virtualIpName(ip)),
  );
  return { reserved, recentlyRemoved };
}

/** The current and the recently removed reserved addresses, sorted by address. */
export function allReservedAddresses({ reserved, recentlyRemoved }: ReservedHistory): readonly ReservedAddress[] {
  if (recentlyRemoved.length === 0) return reserved;
  return [...reserved, ...recentlyRemoved.map(({ address }) => address)].sort((left, right) =>
    compareIps(left.ip, right.ip),
  );
}

/**
 * A host that replies for at least this many addresses is assumed to do proxy ARP. Proxy ARP is ruled out if probes for
 * other addresses in the pool get no reply, since a proxy would reply to them all.
 */
export const PROXY_ARP_THRESHOLD = 3;

/**
 * The free addresses on which speakers found foreign hosts. A host that seems to do proxy ARP is ignored. It replies
 * for every address, so the whole pool would otherwise be reserved.
 */
export function reservedForeignAddresses(
  reports: readonly Pick<RawNodeNetworks, "node" | "foreignHostsJson">[],
  isProxyRuledOut: (ip: Ip) => boolean,
): readonly ReservedAddress[] {
  const found = new Map<string, ReservedAddress & { readonly mac: string }>();
  for (const { node, foreignHostsJson } of reports) {
    for (const { ip, mac } of parseForeignHosts(foreignHostsJson)) {
      const description = `in use by a host outside the cluster with MAC ${mac}`;
      found.set(virtualIpName(ip), { ip, description, node, mac });
    }
  }
  const byMac = Map.groupBy(found.values(), ({ mac }) => mac);
  return [...byMac.values()].flatMap((reserved) =>
    reserved.length < PROXY_ARP_THRESHOLD ? reserved : reserved.filter(({ ip }) => isProxyRuledOut(ip)),
  );
}

function reservedNodeAddresses(nodes: readonly NodeAddresses[]): readonly ReservedAddress[] {
  return [...nodes].sort(byName).flatMap(({ name, addresses }) =>
    addresses.flatMap((text) => {
      const ip = parseIp(text);
      return ip.ok ? [{ ip: ip.value, description: `an address of node ${name}`, node: name }] : [];
    }),
  );
}

/**
 * Guesses the gateways while no speaker has reported its network yet, as happens just after installation. The
 * controller may already be allocating then, and must not assign a router's address. Routers commonly use .1 or .254,
 * so this reserves both in the /24 of each Node's IPv4 address: for 10.0.5.17, that is 10.0.5.1 and 10.0.5.254.
 */
export function likelyGateways(
  nodes: readonly NodeAddresses[],
  networks: readonly NodeNetworks[],
): readonly ReservedAddress[] {
  if (networks.some(({ subnets }) => subnets.length > 0)) return [];
  const description = "possibly a gateway (no speaker has reported its routes yet)";
  return reservedNodeAddresses(nodes)
    .filter(({ ip }) => ip.family === 4)
    .flatMap(({ ip }) =>
      [1n, 254n].map((host) => ({ ip: toIp(4, (ip.value & ~0xffn) | host), description, isGuess: true })),
    );
}

/** Present while some speakers have not reported their subnets. */
export interface UnknownSubnets {
  readonly knownSubnets: readonly IpRange[];
  /** Which speakers have not reported, for use in a message. */
  readonly explanation: string;
}

/** Long enough for a slow node to pull the image and start its speaker. */
const SPEAKER_WAIT_MS = 600_000;

/**
 * The Nodes that may yet get a speaker, each with the wall time until which to wait for it. The wait begins when both the
 * Node and any speaker's Lease exist, so that every controller and the CLI come to the same result.
 */
export function awaitedNodes(
  nodes: readonly { readonly name: string; readonly creationTimestamp: string }[],
  leases: readonly { readonly creationTimestamp: string }[],
  wallMs: number,
): readonly { readonly name: string; readonly untilMs: number }[] {
  const installedMs = Math.min(...leases.map(({ creationTimestamp }) => Date.parse(creationTimestamp) || 0));
  return nodes
    .map(({ name, creationTimestamp }) => {
      const sinceMs = Math.max(installedMs, Date.parse(creationTimestamp) || 0);
      return { name, untilMs: sinceMs + SPEAKER_WAIT_MS };
    })
    .filter(({ untilMs }) => untilMs > wallMs);
}

/** Without duplicates. */
export function reportedSubnets(networks: readonly NodeNetworks[]): readonly IpRange[] {
  return [...new Set(networks.flatMap(({ subnets }) => subnets))].flatMap((subnet) => {
    const cidr = parseCidr(subnet);
    return cidr.ok ? [cidrRange(cidr.value)] : [];
  });
}

/** Returns undefined once at least one speaker, and that of each of `nodes`, has reported its subnets. */
export function findUnknownSubnets(
  nodes: readonly { readonly name: string }[],
  networks: readonly NodeNetworks[],
): UnknownSubnets | undefined {
  const reports = networks.filter(({ subnets }) => subnets.length > 0);
  const reportingNodes = new Set(reports.map(({ node }) => node));
  const unreportedNodes = nodes.map(({ name }) => name).filter((name) => !reportingNodes.has(name));
  if (reports.length > 0 && unreportedNodes.length === 0) return undefined;
  return {
    knownSubnets: reportedSubnets(reports),
    explanation:
      reports.length === 0
        ? "no speaker has reported its subnets yet"
        : describeUnreportedNodes(unreportedNodes.sort()),
  };
}

/**
 * Guesses network and broadcast addresses while some speakers have not reported their subnets. `runs` are a pool's IPv4
 * ranges. A range's first address could be a network address if it is a multiple of 4. Its last address could be a
 * broadcast address if it is one below a multiple of 4. Such addresses are reserved unless they lie in a known subnet.
 * A Service that got a real network or broadcast address would be unreachable and would keep that address, whereas
 * withholding it until the speakers report costs nothing.
 *
 * Guessing stops once every speaker has reported. A range that is still outside all known subnets is then either routed
 * or on a network where the nodes have no address. Only the user knows whether its first and last address are usable,
 * so Berth allocates them, and the user can list them in `spec.excluded`.
 *
 * A Node that never runs a speaker (one outside the DaemonSet's nodeSelector, for example) counts only for
 * SPEAKER_WAIT_MS. Meanwhile the pool's status names it, and a Service can request the guessed addresses explicitly.
 */
export function guessSubnetEnds(
  runs: readonly { readonly first: bigint; readonly last: bigint }[],
  { knownSubnets, explanation }: UnknownSubnets,
): readonly ReservedAddress[] {
  const guess = (value: bigint, end: string): ReservedAddress => {
    return {
      ip: toIp(4, value),
      description: `possibly the ${end} address of a subnet (${explanation})`,
      isGuess: true,
    };
  };
  return runs
    .filter(({ first, last }) => last - first >= 3n)
    .flatMap(({ first, last }) => [
      ...(first % 4n === 0n ? [guess(first, "network")] : []),
      ...(last % 4n === 3n ? [guess(last, "broadcast")] : []),
    ])
    .filter(({ ip }) => !knownSubnets.some((subnet) => rangeContains(subnet, ip)));
}

function describeUnreportedNodes(unreportedNodes: readonly string[]): string {
  const [first = ""] = unreportedNodes;
  if (unreportedNodes.length === 1) return `the speaker on node ${first} has not reported its subnets yet`;
  return `the speakers on ${unreportedNodes.length} nodes, including ${first}, have not reported their subnets yet`;
}

/**
 * The network and broadcast address of an IPv4 subnet, or the subnet-router anycast address of an IPv6 one. Two-address
 * links (RFC 3021, RFC 6164) and single addresses have none of these.
 */
function reservedSubnetEnds(subnet: string): readonly ReservedAddress[] {
  const cidr = parseCidr(subnet);
  if (!cidr.ok) return [];
  const { family, first, last } = cidrRange(cidr.value);
  if (last - first < 3n) return [];
  const text = `${formatIp({ family, value: first })}/${cidr.value.prefixLength}`;
  // RFC 4291 section 2.6.1: the subnet-router anycast address.
  if (family === 6)
    return [{ ip: { family, value: first }, description: `the subnet-router anycast address of ${text}` }];
  return [
    { ip: toIp(family, first), description: `the network address of subnet ${text}` },
    { ip: toIp(family, last), description: `the broadcast address of subnet ${text}` },
  ];
}

function toIp(family: Family, value: bigint): Ip {
  return { family, value };
}

function byName(left: NodeAddresses, right: NodeAddresses): number {
  return left.name < right.name ? -1 : left.name > right.name ? 1 : 0;
}

/** Appended to messages for a user who wants a node's own address, for example on a rented server that has only one. */
export const NODE_PORT_HINT = ". To expose a Service on a node's own address, use type NodePort";
