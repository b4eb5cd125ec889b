/**
 * A pure state machine that tracks this node's links and addresses from rtnetlink dumps and events. Its only effects
 * are dump requests.
 */
import { assertNever } from "../../lib/runtime/errors.ts";
import type { Link, LinkAddress } from "./link.ts";
import type { AddressMessage, LinkMessage, NetlinkMessage } from "./netlink.ts";

const IFF_UP = 0x1;
const IFF_BROADCAST = 0x2;
const IFF_LOOPBACK = 0x8;
const IFF_POINTOPOINT = 0x10;
const IFF_NOARP = 0x80;
const IFF_LOWER_UP = 0x1_0000;
const ARPHRD_ETHER = 1;

interface Entry<T> {
  readonly value: T;
  /** The number of the last dump that included the entry. Entries missing from a complete dump are removed. */
  readonly dump: number;
}

export interface LinksState {
  /** The number of the dump that is in progress or finished last; 0 before the first. */
  readonly dump: number;
  /** A dump reads the links first and then the addresses. "settled" means that no dump is in progress. */
  readonly phase: "links" | "addresses" | "settled";
  /**
   * The sequence number of the last dump request that the kernel flagged as inconsistent (NLM_F_DUMP_INTR). Its
   * response is read to the end before the dump is repeated, because the kernel refuses a second dump in parallel.
   */
  readonly interrupted?: number;
  /**
   * How many links have been removed. Callers need this to notice that a link was recreated, because the new link can
   * be identical to the old one, even in its index.
   */
  readonly removals: number;
  /**
   * By link index, how often the link regained carrier or moved to another switch port. Each time, multicast group
   * memberships must be reported to the switches again. Bounded by the number of links.
   */
  readonly rejoins: ReadonlyMap<number, number>;
  /**
   * By link index, how often the link switched to another port or bond member while keeping carrier, as in a bond
   * failover. Other hosts may then have a stale MAC or switch port for the addresses announced on it. Bounded by the
   * number of links.
   */
  readonly failovers: ReadonlyMap<number, number>;
  /** Links by index, and addresses by index and address. Bounded by what the kernel has. */
  readonly links: ReadonlyMap<number, Entry<LinkMessage>>;
  readonly addresses: ReadonlyMap<string, Entry<AddressMessage>>;
}

type LinksEffect = { readonly type: "dump-links" | "dump-addresses"; readonly sequence: number };

interface LinksStep {
  readonly state: LinksState;
  readonly effects: readonly LinksEffect[];
}

export type LinksInput =
  | NetlinkMessage
  /** Sent at the start, and when events were lost (ENOBUFS). */
  | { readonly type: "resync" };

export function createLinks(): LinksState {
  return {
    dump: 0,
    phase: "settled",
    removals: 0,
    rejoins: new Map(),
    failovers: new Map(),
    links: new Map(),
    addresses: new Map(),
  };
}

export function stepLinks(state: LinksState, input: LinksInput): LinksStep {
  switch (input.type) {
    case "resync":
      return resync(state);
    case "link": {
      const links = new Map(state.links).set(input.index, { value: input, dump: state.dump });
      const failovers = failoversAfter(state, input.index, input);
      return { state: { ...state, links, rejoins: rejoinsAfter(state, input), failovers }, effects: [] };
    }
    case "link-gone":
      return { state: withoutLink(state, input.index), effects: [] };
    case "address": {
      const entry = { value: input, dump: state.dump };
      return { state: { ...state, addresses: new Map(state.addresses).set(addressKey(input), entry) }, effects: [] };
    }
    case "address-gone": {
      const addresses = new Map(state.addresses);
      addresses.delete(addressKey(input));
      return { state: { ...state, addresses }, effects: [] };
    }
    case "interrupted":
      return { state: { ...state, interrupted: input.sequence }, effects: [] };
    case "done":
      return onDumpDone(state, input.sequence, input.interrupted);
    case "error":
      // Retry a rejected dump request. Other errors do not belong to the current request.
      return input.sequence === currentSequence(state) && input.errno !== 0 ? resync(state) : { state, effects: [] };
    // A netlink message of a type that is not tracked.
    case "other":
      return { state, effects: [] };
    default:
      return assertNever(input);
  }
}

/**
 * Returns `rejoins` updated for this link message. It is a count and not a flag, so that a carrier flap is noticed even
 * if it is over before the state is next read. `hasPathChanged` means that the link may now lead to another switch
 * port.
 */
function rejoinsAfter(state: LinksState, { index, flags, hasPathChanged }: LinkMessage): ReadonlyMap<number, number> {
  const before = state.links.get(index)?.value.flags;
  const regainedCarrier = before !== undefined && !hasCarrier(before) && hasCarrier(flags);
  if (!regainedCarrier && !hasPathChanged) return state.rejoins;
  return new Map(state.rejoins).set(index, (state.rejoins.get(index) ?? 0) + 1);
}

/** Returns `failovers` updated for a change to one link. `after` is its new state, or undefined if it was removed. */
function failoversAfter(state: LinksState, index: number, after?: LinkMessage): ReadonlyMap<number, number> {
  const affected = [...(after?.hasPathChanged === true ? [index] : []), ...linksAffectedByMember(state, index, after)];
  if (affected.length === 0) return state.failovers;
  const failovers = new Map(state.failovers);
  for (const linkIndex of affected) {
    // A failover makes this node announce its addresses again, so count it only if the link had carrier. Without
    // carrier, another node may have taken the addresses over in the meantime.
    if (hasCarrier(state.links.get(linkIndex)?.value.flags ?? 0))
      failovers.set(linkIndex, (failovers.get(linkIndex) ?? 0) + 1);
  }
  return failovers;
}

/**
 * Returns the links on which clients may be using a MAC that no longer works, because a bond member changed. They are
 * the bond itself and the VLANs and bridges that share its MAC.
 *
 * A balance-alb bond gives some clients the MAC of a member instead of its own. That MAC stops working when the member
 * fails, leaves the bond or takes over the bond's MAC. The kernel may raise no event on the bond itself.
 */
function linksAffectedByMember({ links }: LinksState, index: number, after?: LinkMessage): readonly number[] {
  const before = links.get(index)?.value;
  if (before === undefined || !hasCarrier(before.flags)) return [];
  const bond = links.get(before.master)?.value;
  if (bond?.kind !== "bond" || before.mac === bond.mac) return [];
  if (after?.master === before.master && after.mac === before.mac && hasCarrier(after.flags)) return [];
  return [...links.values()].flatMap(({ value }) =>
    value.mac === bond.mac && value.master !== bond.index ? [value.index] : [],
  );
}

function hasCarrier(flags: number): boolean {
  return (flags & IFF_UP) !== 0 && (flags & IFF_LOWER_UP) !== 0;
}

function resync(state: LinksState): LinksStep {
  const next: LinksState = { ...state, dump: state.dump + 1, phase: "links" };
  return { state: next, effects: [{ type: "dump-links", sequence: currentSequence(next) }] };
}

/**
 * Each dump makes two requests, for links and for addresses. The sequence number identifies the request that a response
 * belongs to.
 */
function currentSequence(state: LinksState): number {
  return state.dump * 2 + (state.phase === "links" ? 0 : 1);
}

function onDumpDone(state: LinksState, sequence: number, interrupted: boolean): LinksStep {
  if (state.phase === "settled" || sequence !== currentSequence(state)) return { state, effects: [] };
  if (interrupted || state.interrupted === sequence) return resync(state);
  if (state.phase === "links") {
    const next: LinksState = { ...state, phase: "addresses" };
    return { state: next, effects: [{ type: "dump-addresses", sequence: currentSequence(next) }] };
  }
  const keepDumped = <K, V extends { dump: number }>(map: ReadonlyMap<K, V>) =>
    new Map([...map].filter(([, entry]) => entry.dump === state.dump));
  const next = {
    ...state,
    phase: "settled",
    links: keepDumped(state.links),
    addresses: keepDumped(state.addresses),
  } as const;
  return { state: next, effects: [] };
}

function withoutLink(state: LinksState, index: number): LinksState {
  const links = new Map(state.links);
  links.delete(index);
  const addresses = new Map([...state.addresses].filter(([, entry]) => entry.value.index !== index));
  const rejoins = new Map([...state.rejoins].filter(([other]) => other !== index));
  const failovers = new Map([...failoversAfter(state, index)].filter(([other]) => other !== index));
  return { ...state, removals: state.removals + 1, rejoins, failovers, links, addresses };
}

function addressKey(message: {
  readonly index: number;
  readonly address: string;
  readonly prefixLength: number;
}): string {
  return `${message.index} ${message.address}/${message.prefixLength}`;
}

/** All links, sorted by index, with their addresses oldest first. Returns undefined while a dump is in progress. */
export function listLinks(state: LinksState): readonly Link[] | undefined {
  if (state.phase !== "settled" || state.dump === 0) return undefined;
  const byIndex = Map.groupBy(state.addresses.values(), (entry) => entry.value.index);
  const bonds = memberMacsByBond(state);
  return [...state.links.values()]
    .map((entry) => entry.value)
    .sort((left, right) => left.index - right.index)
    .map((link) =>
      toLink(
        state,
        link,
        bonds,
        (byIndex.get(link.index) ?? []).map((entry) => entry.value),
      ),
    );
}

/**
 * The MACs of each bond's members, including their permanent MACs. The kernel assigns and swaps them as members join,
 * fail and leave.
 */
function memberMacsByBond({ links }: LinksState): readonly (readonly string[])[] {
  const members = [...links.values()].map((entry) => entry.value);
  const byBond = Map.groupBy(members, ({ master }) => (links.get(master)?.value.kind === "bond" ? master : 0));
  byBond.delete(0);
  return [...byBond.values()].map((bondMembers) =>
    [...new Set(bondMembers.flatMap((member) => [member.mac, member.permanentMac]))].filter((mac) => mac !== "").sort(),
  );
}

function toLink(
  state: LinksState,
  link: LinkMessage,
  bonds: readonly (readonly string[])[],
  addresses: readonly AddressMessage[],
): Link {
  const { index, name, altNames, mac, kind, flags } = link;
  const has = (flag: number) => (flags & flag) !== 0;
  // Match by MAC, as the kernel does to decide which ARP replies to rewrite (bond_alb.c, rlb_arp_xmit). This also
  // covers VLANs and bridges on top of a bond.
  const bondMacs = bonds.find((macs) => macs.includes(mac))?.filter((memberMac) => memberMac !== mac);
  return {
    index,
    name,
    altNames,
    mac,
    bondMacs,
    carrier: hasCarrier(flags),
    master: masterName(state, link.master),
    kind,
    // A dummy device, such as kube-ipvs0 with every ClusterIP, does no ARP and has no hosts behind it.
    broadcast:
      link.deviceType === ARPHRD_ETHER &&
      has(IFF_BROADCAST) &&
      !has(IFF_LOOPBACK) &&
      !has(IFF_POINTOPOINT) &&
      !has(IFF_NOARP),
    addresses: addresses.toSorted(oldestFirst).map(toLinkAddress),
  };
}

/**
 * Returns the name of the master device with this index, or "" for none. A master that is unknown here, as in another
 * network namespace, still owns the link and is returned as `#index`. A VRF does not count as a master: it is only a
 * routing table, and its members carry their own traffic.
 */
function masterName({ links }: LinksState, index: number): string {
  const master = links.get(index)?.value;
  if (index === 0 || master?.kind === "vrf") return "";
  return master?.name ?? `#${index}`;
}

function toLinkAddress({ address, prefixLength, metric, tentative, temporary }: LinkAddress): LinkAddress {
  return {
    ...{ address, prefixLength, metric },
    ...(tentative === true ? { tentative } : {}),
    ...(temporary === true ? { temporary } : {}),
  };
}

/** The order of a dump is no guide to age: it starts with the newest IPv6 address, and with IPv4 link scope. */
function oldestFirst(left: AddressMessage, right: AddressMessage): number {
  return (
    left.createdCs - right.createdCs ||
    compareText(left.address, right.address) ||
    left.prefixLength - right.prefixLength
  );
}

function compareText(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
