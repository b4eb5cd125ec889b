/** Which of the addresses that are given next this node asks for: on each segment one speaker does, by the order of candidates. */
import { type Family, formatIp, type Ip, parseIp, virtualIpName } from "../../lib/address/ip.ts";
import { type IpRange, rangeContains } from "../../lib/address/range.ts";
import type { NextAddresses } from "../../lib/model/next-addresses.ts";
import { poolFamilyKey } from "../../lib/model/speaker-lease.ts";
import { interfacesFor, type NodeInterface } from "../candidates/interfaces.ts";
import { type Candidate, candidatesOf, type EndpointFacts, type NodeFacts } from "../candidates/order.ts";

export interface Target {
  readonly address: string;
  /** The name that its VirtualIP would have. */
  readonly name: string;
  /** Its `poolFamilyKey`. */
  readonly poolFamily: string;
  readonly interface: string;
  /** Own address to ask from; undefined where this node has none beside it. */
  readonly from: string | undefined;
}

/** Where this node stands, and how the segments are named that it and the others stand on; undefined: not known. */
export interface Surroundings {
  readonly node: string;
  readonly interfaces: readonly NodeInterface[];
  readonly segmentOf: (node: string, name: string) => string | undefined;
}

/** More than are asked for within ten minutes at the pace of `scan.ts`. */
export const TARGETS_MAX = 4_096;
/** BOUNDED: a range that somebody else wrote into the Lease may be of any length. */
const RANGE_MAX = 1_024n;

/**
 * The interfaces on which this node could answer for the pools' addresses, whoever asks for them. All listen there alike before the first
 * address of all: one that heard others sooner than the rest would take every address of the first Services (election.md section 5).
 */
export function interfacesOf(next: readonly NextAddresses[], interfaces: readonly NodeInterface[]): readonly string[] {
  const names = next.flatMap(({ l2, ranges }) =>
    ranges.flatMap(({ family, first }) => {
      const matching = interfacesFor(interfaces, l2.interfaces, { family, value: first });
      return matching.filter((one) => one.carrier).map((one) => one.name);
    }),
  );
  return [...new Set(names)].sort();
}

/** No Service has the address yet, so no endpoint says who may hold it. */
const ANY_ENDPOINT: EndpointFacts = {
  hasServices: true,
  anywhere: true,
  readyNodes: undefined,
  servingNodes: undefined,
};

/** In the order in which they are given. `nodes` with this one. */
export function targetsOf(
  next: readonly NextAddresses[],
  around: Surroundings,
  nodes: readonly NodeFacts[],
): readonly Target[] {
  const targets: Target[] = [];
  for (const { pool, l2, ranges } of next) {
    /** By interface. */
    const asks = new Map<string, boolean>();
    for (const range of ranges) {
      const ip = { family: range.family, value: range.first };
      const own = interfacesFor(around.interfaces, l2.interfaces, ip).find((one) => one.carrier);
      if (own === undefined) continue;
      // The name of the pool stands for all its addresses: another first one, with each that is given, must not be another speaker's.
      const facts = { address: pool, ip, l2, endpoints: ANY_ENDPOINT };
      if (!asks.has(own.name)) asks.set(own.name, isFirst(candidatesOf(facts, nodes).ordered, around));
      if (asks.get(own.name) !== true) continue;
      const room = TARGETS_MAX - targets.length;
      if (room === 0) return targets;
      targets.push(...targetsIn(pool, range, own, room));
    }
  }
  return targets;
}

/** Two that do not know yet that they are on one segment both ask, which does no harm. */
function isFirst(ordered: readonly Candidate[], { node, segmentOf }: Surroundings): boolean {
  const own = ordered.find((one) => one.node === node);
  if (own === undefined) return false;
  const here = segmentOf(node, own.interface);
  const isHere = (one: Candidate): boolean => {
    const there = segmentOf(one.node, one.interface);
    return here === undefined || there === undefined || there === here;
  };
  return ordered.find(isHere) === own;
}

function targetsIn(
  pool: string,
  { family, first, last }: IpRange,
  own: NodeInterface,
  room: number,
): readonly Target[] {
  const whole = last - first + 1n;
  const length = Math.min(Number(whole < RANGE_MAX ? whole : RANGE_MAX), room);
  const from = sourceFor({ family, value: first }, own);
  const poolFamily = poolFamilyKey(pool, family);
  return Array.from({ length }, (_, at) => {
    const ip = { family, value: first + BigInt(at) };
    return { address: formatIp(ip), name: virtualIpName(ip), poolFamily, interface: own.name, from };
  });
}

/** A host answers whom it finds on its own network; a kernel may drop the question of anybody else. */
function sourceFor(ip: Ip, own: NodeInterface): string | undefined {
  if (ip.family === 6) return own.linkLocal === "" ? undefined : own.linkLocal;
  const network = own.networks.find((one) => rangeContains(one, ip));
  return own.addresses.find((text) => isIn(network, text, ip.family));
}

function isIn(network: IpRange | undefined, text: string, family: Family): boolean {
  const ip = parseIp(text);
  return network !== undefined && ip.ok && ip.value.family === family && rangeContains(network, ip.value);
}
