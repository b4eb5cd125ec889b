/**
 * From what the API server and the kernel show to what each address wants to know: who may hold it, whether this node may,
 * and where. A snapshot in, a plain value out; what changed since is nobody's business here.
 */
import { type Family, parseIp } from "../../lib/address/ip.ts";
import { isDrained, isExcluded, isOutOfService, type Node } from "../../lib/model/node.ts";
import { matchesSelector } from "../../lib/model/selector.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { ExclusionReason, FaultReason } from "../reasons.ts";
import type { ServiceEndpoints } from "./endpoints.ts";
import { interfacesFor, type NodeInterface } from "./interfaces.ts";
import {
  type AddressFacts,
  type Candidates,
  candidatesOf,
  type EndpointFacts,
  endpointRule,
  faultOf,
  type JudgedSpeaker,
  kernelRule,
  type NodeFacts,
  type NodeObjectFacts,
  nodeRule,
} from "./order.ts";
import { type ArpProxy, arpProxyOf } from "./proxy-arp.ts";
import { rendezvousOrder } from "./rendezvous.ts";
import type { Unheard } from "./reverse-path.ts";
import { type Joined, segmentsOf } from "./segments.ts";

/** What this node knows of the cluster. BOUNDED by the objects of the API server. */
export interface Cluster {
  readonly node: string;
  readonly instance: string;
  /** Node objects by name. */
  readonly nodes: ReadonlyMap<string, NodeObjectFacts>;
  /** Interfaces of this node, out of rtnetlink, best first. */
  readonly interfaces: readonly NodeInterface[];
  /** Which of them were found to be on one segment. */
  readonly joined: Joined;
  /** kube-proxy of this node translates, or there is none. */
  readonly proxyReady: boolean;
  /** Addresses that the kernel of this node answers for by itself. */
  readonly kernelAnswers: ReadonlySet<string>;
  /** Interfaces of this node whose gateway does not answer any more. */
  readonly uplinkLost: ReadonlySet<string>;
  /** Whose packets the kernel of this node drops, by interface. */
  readonly unheard: Readonly<Record<string, Unheard>>;
  /** Interfaces of this node, and whether it hears anybody there. */
  readonly hearing: Readonly<Record<string, boolean>>;
  /** Whether this node answers where nobody else may while it has the exclude label. */
  readonly answersExcluded: boolean;
  /** Endpoints by `namespace/name` of the Service. */
  readonly endpoints: ReadonlyMap<string, ServiceEndpoints>;
}

/** One interface of this node, and what would break the traffic of an address there. */
export interface Usable {
  readonly interface: string;
  readonly mac: string;
  readonly fault?: FaultReason | undefined;
  /** Whose packets for the address the kernel drops there, although it is answered. */
  readonly unheard?: Unheard | undefined;
}

/** Where this node stands with an address. */
export interface Standing {
  /** The rule of node, endpoints or kernel that keeps this node from the address. */
  readonly rule: ExclusionReason | undefined;
  /** Interfaces with carrier that may carry the address, best first. */
  readonly usable: readonly Usable[];
  /** Their names by segment, best first; an address is answered on one of each. */
  readonly segments: readonly (readonly string[])[];
  /** A node can carry traffic to its own endpoints only (externalTrafficPolicy Local). */
  readonly isLocal: boolean;
  /** Its Node is Ready, as far as the API server shows one. */
  readonly isReady: boolean;
  /** Somebody drains it of addresses. */
  readonly isDrained: boolean;
  /** Why `usable` is empty. */
  readonly unusable: "no-interface" | "no-carrier" | undefined;
}

export interface Place extends Candidates {
  readonly standing: Standing;
  /** Nobody can hold the address and this node is the one to say so. */
  readonly reporter: boolean;
  /** Nodes whose kernel has the address as its own, even if `excluded` gives another reason for them. */
  readonly kernelRivals?: readonly string[];
  /** Another node whose kernel answers for it by proxy ARP. */
  readonly arpProxy?: ArpProxy | undefined;
}

/** Every node that has a Node object or a speaker, by name; this node with what it sees itself. Once per change of the cluster. */
export function nodeFacts(cluster: Cluster, others: Iterable<NodeFacts>): readonly NodeFacts[] {
  const known = [...others].filter((one) => one.node !== undefined || one.speaker !== undefined);
  return [ownFacts(cluster), ...known].sort((left, right) => (left.name < right.name ? -1 : 1));
}

function ownFacts(cluster: Cluster): NodeFacts {
  const speaker: JudgedSpeaker = {
    instance: cluster.instance,
    expired: false,
    leaving: false,
    interfaces: cluster.interfaces,
    proxyReady: cluster.proxyReady,
    kernelAnswers: cluster.kernelAnswers,
    uplinkLost: cluster.uplinkLost,
    hearing: cluster.hearing,
    answersExcluded: cluster.answersExcluded,
  };
  return { name: cluster.node, node: cluster.nodes.get(cluster.node), speaker };
}

/** undefined for an address that cannot be read; nobody announces that. */
export function placeOf(vip: VirtualIP, cluster: Cluster, nodes: readonly NodeFacts[]): Place | undefined {
  const ip = parseIp(vip.address);
  if (!ip.ok) return undefined;
  const endpoints = endpointsOf(vip, ip.value.family, cluster.endpoints);
  const facts: AddressFacts = { address: vip.address, ip: ip.value, l2: vip.l2, endpoints };
  const candidates = candidatesOf(facts, nodes);
  return {
    ...candidates,
    standing: standingOf(facts, cluster),
    reporter: candidates.ordered.length === 0 && isReporter(facts, cluster.node, nodes),
    kernelRivals: nodes
      .filter(({ speaker }) => speaker?.expired === false && speaker.kernelAnswers.has(vip.address))
      .map(({ name }) => name),
    arpProxy: arpProxyOf(ip.value, vip.l2.interfaces, cluster.node, nodes),
  };
}

/**
 * Without a candidate somebody must tell the user why, and hear whether a foreign host uses the address: the first living speaker of the
 * rendezvous order, candidate or not, and if there are any one of those that stand where it would be announced. Two observers that disagree
 * on who lives write the same text, so nothing worse than a needless write comes of it.
 */
function isReporter({ address, ip, l2 }: AddressFacts, node: string, nodes: readonly NodeFacts[]): boolean {
  const all = nodes.filter(({ speaker }) => speaker !== undefined && !speaker.expired && !speaker.leaving);
  const there = all.filter((one) => {
    const isSelected = matchesSelector(l2.nodeSelector, one.node?.labels ?? {});
    return isSelected && interfacesFor(one.speaker?.interfaces ?? [], l2.interfaces, ip).some(({ carrier }) => carrier);
  });
  const living = there.length > 0 ? there : all;
  return (
    rendezvousOrder(
      address,
      living.map(({ name }) => name),
    )[0] === node
  );
}

function standingOf(facts: AddressFacts, cluster: Cluster): Standing {
  const own = ownFacts(cluster);
  const matching = interfacesFor(cluster.interfaces, facts.l2.interfaces, facts.ip);
  const live = matching.filter((one) => one.carrier);
  const usable = live.map(
    ({ name, mac }): Usable => ({
      interface: name,
      mac,
      fault: faultOf(own.node, cluster.uplinkLost, name),
      unheard: facts.ip.family === 4 ? cluster.unheard[name] : undefined,
    }),
  );
  return {
    rule:
      nodeRule(facts, own) ??
      endpointRule(facts.endpoints, cluster.node) ??
      kernelRule(cluster.kernelAnswers, facts.address),
    usable,
    segments: segmentsOf(live, facts.ip, cluster.joined),
    isLocal: facts.endpoints.readyNodes !== undefined,
    isReady: own.node?.ready !== false,
    isDrained: own.node?.drained === true,
    unusable: usable.length > 0 ? undefined : matching.length === 0 ? "no-interface" : "no-carrier",
  };
}

/** Services that share an address must each find what they need: a node counts when it serves all of the Local ones. */
export function endpointsOf(
  vip: VirtualIP,
  family: Family,
  byService: ReadonlyMap<string, ServiceEndpoints>,
): EndpointFacts {
  const found = vip.services.map((service) => ({
    local: service.externalTrafficPolicy === "Local",
    endpoints: byService.get(`${service.namespace}/${service.name}`)?.[family],
  }));
  const local = found.filter((one) => one.local).map((one) => one.endpoints);
  return {
    hasServices: found.length > 0,
    anywhere: found.some((one) => one.endpoints?.anywhere === true),
    readyNodes: intersection(local.map((one) => one?.ready)),
    servingNodes: intersection(local.map((one) => one?.serving)),
  };
}

function intersection(sets: readonly (ReadonlySet<string> | undefined)[]): ReadonlySet<string> | undefined {
  const [first, ...rest] = sets.map((set) => set ?? new Set<string>());
  return first === undefined ? undefined : rest.reduce((left, right) => left.intersection(right), first);
}

export function nodeObjectFacts(node: Node): NodeObjectFacts {
  return {
    labels: node.meta.labels,
    ready: node.ready,
    networkUnavailable: node.networkUnavailable,
    excluded: isExcluded(node),
    drained: isDrained(node),
    outOfService: isOutOfService(node),
  };
}
