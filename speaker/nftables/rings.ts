/**
 * Finds the next node in each address's ring: its holder and its living previous holders, in the order of their names.
 * Nodes outside the ring forward to a member too. They then already have the right rules when the address moves to
 * them, so a move needs no coordination.
 *
 * The nodes' clocks need not agree, but setting a previous holder's clock forward shortens its time in the ring. Until
 * a dead previous holder's Lease expires, its connections hang.
 */
import type { Family } from "../../lib/address/ip.ts";
import type { SpeakerInterface } from "../../lib/model/speaker-interface.ts";
import { drainingHolders } from "../../lib/model/virtual-ip.ts";
import type { PeersState } from "../lease/peer-leases.ts";
import { estimateWallClocks, type Now } from "../lease/peer-leases.ts";
import type { Link } from "../sockets/link.ts";
import type { ServedAddress } from "./addresses.ts";
import type { Hop } from "./rules.ts";

/** A node whose speaker has exited still forwards traffic. It counts as alive for long enough to replace the pod. */
const RESTART_GRACE_MS = 30_000;

type OwnInterface = Pick<SpeakerInterface, "name" | "subnets" | "gateways" | "address4" | "linkLocal">;

/** The parts of the layer 2 main loop's state that decide the rings. */
export interface Layer2View {
  readonly node: string;
  readonly interfaces: readonly OwnInterface[];
  /** The interfaces on which this node announces addresses, or would. */
  readonly listening: { readonly interfaces: readonly string[] };
  /** By VirtualIP name, this node's interfaces that may announce the address. */
  readonly placements: ReadonlyMap<
    string,
    { readonly eligibility: { readonly usable: readonly { readonly interface: string }[] } }
  >;
  /** `isVoter` means that the Lease is fresh, or was when this node lost the API server. */
  readonly peers: ReadonlyMap<string, { readonly lease: string; readonly isVoter: boolean }>;
  readonly peerLeases: PeersState;
  /** The failure detector's findings. */
  readonly verdicts: ReadonlyMap<
    string,
    { readonly node: string; readonly kind: string; readonly actionable: boolean }
  >;
}

/** All of `served` must have the same IP family. */
export function planHops(
  served: readonly ServedAddress[],
  view: Layer2View,
  links: readonly Link[],
  now: Now,
): readonly Hop[] {
  const living = interfacesOfLivingPeers(view, now.monotonicMs);
  const wallMsOf = estimateWallClocks(view.peerLeases, now);
  const indexes = new Map(links.map(({ name, index }) => [name, index]));
  const hops = new Map<string, Hop & { readonly addresses: string[] }>();
  const ownAddresses = new Set(links.flatMap((link) => link.addresses.map(({ address }) => address)));
  for (const { name, address, family, holder } of served) {
    // Another program has configured the address on this node, and its packets must not be diverted.
    if (ownAddresses.has(address)) continue;
    const members = new Set([holder?.node ?? "", ...drainingHolders(holder, wallMsOf).map(({ node }) => node)]);
    for (const usable of view.placements.get(name)?.eligibility.usable ?? []) {
      const own = view.interfaces.find((iface) => iface.name === usable.interface);
      const interfaceIndex = indexes.get(usable.interface);
      if (own === undefined || interfaceIndex === undefined) continue;
      const others = [...members].sort().flatMap((node) => {
        const iface = findOnSameSegment(own, living.get(node) ?? []);
        const nodeAddress = iface && nextHopAddress(iface, family);
        return nodeAddress ? [{ node, nodeAddress }] : [];
      });
      const nextNode = (others.find(({ node }) => node > view.node) ?? others[0])?.nodeAddress;
      if (nextNode === undefined) continue;
      const isMember = members.has(view.node);
      const hop = { interfaceIndex, nextNode, ringSize: others.length + Number(isMember), isMember };
      hops.getOrInsertComputed(JSON.stringify(hop), () => ({ ...hop, addresses: [] })).addresses.push(address);
    }
  }
  return [...hops.values()];
}

/** An announcing interface of this node to which other nodes cannot pass packets, because it has no address. */
export function findUnaddressedInterface(
  served: readonly ServedAddress[],
  view: Layer2View,
  family: Family,
): string | undefined {
  const isUsedBy = (own: OwnInterface, { name }: ServedAddress): boolean =>
    view.placements.get(name)?.eligibility.usable.some((usable) => usable.interface === own.name) === true;
  return view.interfaces.find((own) => nextHopAddress(own, family) === "" && served.some((one) => isUsedBy(own, one)))
    ?.name;
}

/** The interfaces that lead to clients or routers, unlike those of the pod network. */
export function externalInterfaceIndexes(
  { interfaces, listening }: Layer2View,
  links: readonly Link[],
): readonly number[] {
  return interfaces
    .filter(({ name, gateways = [] }) => gateways.length > 0 || listening.interfaces.includes(name))
    .flatMap(({ name }) => links.find((link) => link.name === name)?.index ?? []);
}

function nextHopAddress({ address4, linkLocal }: OwnInterface, family: Family): string {
  return family === 4 ? address4 : linkLocal;
}

/** Packets that were passed to a dead node would be lost, so its clients would hang instead of being reset. */
function interfacesOfLivingPeers(view: Layer2View, now: number): ReadonlyMap<string, readonly SpeakerInterface[]> {
  const living = new Map<string, readonly SpeakerInterface[]>();
  for (const [node, { lease, changedMs }] of view.peerLeases.peers) {
    const peer = view.peers.get(node);
    if (peer?.isVoter || (peer?.lease === "released" && now - changedMs < RESTART_GRACE_MS))
      living.set(node, lease.nodeInfo.interfaces);
  }
  for (const { node, kind, actionable } of view.verdicts.values())
    if (kind === "gone" && actionable) living.delete(node);
  return living;
}

/** Interfaces without a common subnet are named by the pool, so nodes are assumed to name them alike. */
function findOnSameSegment(own: OwnInterface, interfaces: readonly SpeakerInterface[]): SpeakerInterface | undefined {
  const connected = interfaces.filter(({ carrier }) => carrier);
  return (
    connected.find(({ subnets }) => subnets.some((subnet) => own.subnets.includes(subnet))) ??
    connected.find(({ name }) => name === own.name)
  );
}
