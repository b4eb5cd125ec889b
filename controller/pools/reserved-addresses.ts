/**
 * Collects the reserved addresses, which are not allocated even if a pool contains them: node addresses, gateways,
 * addresses for which a foreign host (one outside the cluster) has replied, and the ends of every subnet that a speaker
 * is connected to, which routers and hosts treat as network, broadcast or anycast addresses.
 */
import { compareIps, type Family, formatIp, type Ip, parseIp, virtualIpName } from "../../lib/address/ip.ts";
import { cidrRange, type IpRange, parseCidr, rangeContains } from "../../lib/address/range.ts";
import { parseInterfaces } from "../../lib/model/speaker-interface.ts";
import { parseForeignHosts, type RawNodeNetworks } from "../../lib/model/speaker-lease.ts";

export interface ReservedAddress {
  readonly ip: Ip;
  /** Completes the sentence "ADDRESS is …". */
  readonly description: string;
  /**
   * Reserved only as a precaution. A Service that requests the address by name gets it, and using it is not an error.
   */
  readonly isGuess?: boolean;
  /**
   * The address is listed in a Node object. One that is only on an interface may be there for a Service: kube-vip adds
   * such addresses and leaves them until it is uninstalled.
   */
  readonly isNodeAddress?: true;
  /** A ClusterIP, an address in a Service CIDR, or a gateway: a Service on it takes traffic that the cluster needs. */
  readonly isUsedByCluster?: true;
  /** The Node that has the address, or whose speaker reported it. Undefined for addresses that belong to a subnet. */
  readonly node?: string;
  /** The MAC of the foreign host that replied for the address. */
  readonly mac?: string;
}

/**
 * The addresses in `spec.externalIPs`. If another Service got one, every node would send its traffic to the Service
 * that lists it. A Service that requests one by name still gets it.
 */
export function reservedExternalIps(byService: ReadonlyMap<string, readonly string[]>): readonly ReservedAddress[] {
  return [...byService].flatMap(([key, texts]) =>
    texts.flatMap((text) => {
      const ip = parseIp(text);
      return ip.ok ? [{ ip: ip.value, description: `in spec.externalIPs of Service ${key}`, isGuess: true }] : [];
    }),
  );
}

/** The reserved addresses at the last read, and those that were recently removed from a Node that still exists. */
export interface ReservedHistory {
  readonly reserved: readonly ReservedAddress[];
  readonly recentlyRemoved: readonly { readonly address: ReservedAddress; readonly untilMs: number }[];
}

/**
 * keepalived takes a second or two to move an address to another node, and the speaker needs a few more to report it.
 */
const REMOVED_HOLD_MS = 10_000;

/** The addresses of one Node. The list may also contain host names. */
export interface NodeAddresses {
  readonly name: string;
  readonly addresses: readonly string[];
}

/** The interface data that one speaker publishes in its Lease. */
export interface NodeNetworks {
  readonly node: string;
  readonly subnets: readonly string[];
  readonly gateways?: readonly string[];
  readonly addresses: readonly string[];
}

export function parseNodeNetworks({ node, interfacesJson }: RawNodeNetworks): NodeNetworks {
  const interfaces = parseInterfaces(interfacesJson);
  // Older speakers report only one address.
  const addresses = interfaces.flatMap(({ address4, addresses }) =>
    address4 === "" ? addresses : [address4, ...addresses],
  );
  const gateways = interfaces.flatMap((iface) => iface.gateways ?? []);
  return { node, subnets: interfaces.flatMap((iface) => iface.subnets), addresses, gateways };
}

/**
 * Sorted by address, without duplicates. If an address has several sources, the first of these wins: Node object,
 * interface, gateway, subnet, foreign host.
 */
export function collectReservedAddresses(
  nodes: readonly NodeAddresses[],
  networks: readonly NodeNetworks[],
  foreign: readonly ReservedAddress[] = [],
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
  for (const address of foreign) addIfNew(address);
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
 * A host that replies for this many addresses is assumed to do proxy ARP, unless other probes in the pool get no reply.
 */
export const PROXY_ARP_THRESHOLD = 3;

/**
 * The free addresses on which speakers found foreign hosts. Ignores proxy ARP hosts, which would block the whole pool.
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

/** On a fresh install the controller may allocate before any speaker runs: hold back .1 and .254 beside each Node. */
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

/** Returns undefined once the speaker of every Node has reported the subnets that it is connected to. */
export function findUnknownSubnets(
  nodes: readonly { readonly name: string }[],
  networks: readonly NodeNetworks[],
): UnknownSubnets | undefined {
  const reports = networks.filter(({ subnets }) => subnets.length > 0);
  const reportingNodes = new Set(reports.map(({ node }) => node));
  const unreportedNodes = nodes.map(({ name }) => name).filter((name) => !reportingNodes.has(name));
  if (reports.length > 0 && unreportedNodes.length === 0) return undefined;
  const knownSubnets = [...new Set(reports.flatMap(({ subnets }) => subnets))].flatMap((subnet) => {
    const cidr = parseCidr(subnet);
    return cidr.ok ? [cidrRange(cidr.value)] : [];
  });
  return {
    knownSubnets,
    explanation:
      reports.length === 0
        ? "no speaker has reported its subnets yet"
        : describeUnreportedNodes(unreportedNodes.sort()),
  };
}

/**
 * Used while some speakers have not reported their subnets. Reserves the first and last address of each IPv4 range if
 * it could be a network or broadcast address and is in no known subnet. Clients cannot reach such an address and a
 * Service would keep it, whereas waiting another minute costs nothing.
 *
 * Once every speaker has reported, a range outside all known subnets is either routed or announced on a network where
 * the nodes have no address. Only the user knows whether its ends are usable, so they are allocated rather than
 * withheld for ever, and `spec.excluded` can remove them.
 *
 * A Node that never runs a speaker (one with another operating system, for example) does keep them reserved. The pool's
 * status names that Node, and a Service can still request the addresses by name.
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

/** Two-address links (RFC 3021, RFC 6164) and single addresses have no reserved ends. IPv6 has no broadcast address. */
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
