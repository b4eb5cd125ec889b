/**
 * Addresses that no Service gets although a pool has them: those of Nodes, the first and last of every subnet that a
 * speaker is connected to, since routers and hosts take these for their own or for everybody's, and those that a host outside the
 * cluster has answered for.
 */
import { compareIps, type Family, formatIp, type Ip, parseIp, virtualIpName } from "../../lib/address/ip.ts";
import { cidrRange, type IpRange, parseCidr, rangeContains } from "../../lib/address/range.ts";
import { parseForeignHosts, parseInterfaces, type RawNodeNetworks } from "../../lib/model/speaker-lease.ts";

export interface ReservedAddress {
  readonly ip: Ip;
  /** What the address is, to end the sentence "… is …". */
  readonly description: string;
  /** Not known, but likely: whoever asks for it by name gets it, and one in use is no fault. */
  readonly isGuess?: boolean;
  /**
   * It stands in a Node object, so it is the node's own. One that is merely on an interface may be there for a Service: kube-vip puts
   * them there, and leaves them until it is removed.
   */
  readonly isNodeAddress?: true;
  /** A ClusterIP, an address in a Service CIDR, or a gateway: a Service on it takes traffic that the cluster needs. */
  readonly isUsedByCluster?: true;
  /** The Node whose address it is, or whose speaker has found it in use; undefined for what belongs to a subnet. */
  readonly node?: string;
  /** Of the host outside the cluster that has answered for it. */
  readonly mac?: string;
}

/** Addresses in `spec.externalIPs`, by Service: all nodes would bring another Service's visitors there. Who asks for one by name gets it. */
export function reservedExternalIps(byService: ReadonlyMap<string, readonly string[]>): readonly ReservedAddress[] {
  return [...byService].flatMap(([key, texts]) =>
    texts.flatMap((text) => {
      const ip = parseIp(text);
      return ip.ok ? [{ ip: ip.value, description: `in spec.externalIPs of Service ${key}`, isGuess: true }] : [];
    }),
  );
}

/** What was off limits when it was last looked, and what a Node that is still there has lost a moment ago. */
export interface ReservedHistory {
  readonly reserved: readonly ReservedAddress[];
  readonly recentlyRemoved: readonly { readonly address: ReservedAddress; readonly untilMs: number }[];
}

/** keepalived takes a second or two to move an address to another node, and a speaker some more to tell of it. */
const REMOVED_HOLD_MS = 10_000;

/** The addresses of one Node, as texts that may also be names. */
export interface NodeAddresses {
  readonly name: string;
  readonly addresses: readonly string[];
}

/** What one speaker's Lease says of its node's interfaces. */
export interface NodeNetworks {
  readonly node: string;
  readonly subnets: readonly string[];
  readonly gateways?: readonly string[];
  readonly addresses: readonly string[];
}

export function parseNodeNetworks({ node, interfacesJson }: RawNodeNetworks): NodeNetworks {
  const interfaces = parseInterfaces(interfacesJson);
  // An older speaker tells of one address only.
  const addresses = interfaces.flatMap(({ address4, addresses }) =>
    address4 === "" ? addresses : [address4, ...addresses],
  );
  const gateways = interfaces.flatMap((iface) => iface.gateways ?? []);
  return { node, subnets: interfaces.flatMap((iface) => iface.subnets), addresses, gateways };
}

/** In the order of the addresses, each once: a Node object counts before an interface, that before a subnet, and a foreign host last. */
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

/** What is off limits now is `limits`. An address that a Node has no more is held back for a while, since it may be on its way to another; not when the Node is gone. */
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

/** Both, in the order of the addresses. */
export function allReservedAddresses({ reserved, recentlyRemoved }: ReservedHistory): readonly ReservedAddress[] {
  if (recentlyRemoved.length === 0) return reserved;
  return [...reserved, ...recentlyRemoved.map(({ address }) => address)].sort((left, right) =>
    compareIps(left.ip, right.ip),
  );
}

/** A host that answers for this many addresses counts as proxy ARP, unless others in the pool go unanswered. */
export const PROXY_ARP_THRESHOLD = 3;

/** What the speakers have found before anybody had the address. Hosts that do proxy ARP would take the whole pool. */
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

/** That not every subnet is known. */
export interface UnknownSubnets {
  readonly knownSubnets: readonly IpRange[];
  /** Who has not told, for a message. */
  readonly explanation: string;
}

/** undefined when the speaker of every one of these Nodes has told the subnets that it is connected to. */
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
 * While not every speaker has told its subnets: the first and the last of each of these runs of IPv4 addresses, if it can be that of a
 * subnet and lies in none that is known. Clients do not reach such an address; a Service that got it would keep it, and whoever waits
 * for another minute loses nothing. When every Node's speaker has told, nobody is connected to a subnet around the run: it is
 * routed, or announced where the nodes have no address, and what its ends are only its owner knows. Then they are given out, since
 * holding two addresses back for ever from who means just these would be no better; `spec.excluded` is for the others. A Node
 * that never gets a speaker (of another operating system) does hold them back: the pool names it, and who asks by name has them.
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

/** Links of two addresses (RFC 3021, RFC 6164) and single addresses have no ends to spare. IPv6 has no broadcast. */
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

/** Ends a message to whoever wants the address of a node, as on a rented machine that has only one. */
export const NODE_PORT_HINT = ". To expose a Service on a node's own address, use type NodePort";
