/**
 * Tracks the cluster link, which is the link with this node's InternalIP. While it is down, the only server still
 * reaches its local API server, and sees all other Leases expire. It cannot tell whether its own cable is out or the
 * switch is rebooting, and a switch that boots gives its ports a carrier long before they forward.
 */
import { type PeersState, WATCH_LAG_MAX_MS } from "../../lease/peer-leases.ts";
import type { Link } from "../../sockets/link.ts";
import type { Connectivity } from "./connectivity.ts";

/** Spanning tree blocks a new port for up to 50 s. */
const FORWARDING_DELAY_MS = 60_000;
/** How much later than this node's port the other nodes' ports may begin to forward. */
const PORT_SPREAD_MS = 10_000;

export interface ClusterLink {
  readonly isUp: boolean;
  /** When `isUp` last changed; -Infinity if it never has. */
  readonly sinceMs: number;
}

export const INITIAL_CLUSTER_LINK: ClusterLink = { isUp: true, sinceMs: Number.NEGATIVE_INFINITY };

/** A network manager may remove the address when the carrier is lost. */
export function updateClusterLink(
  before: ClusterLink,
  links: readonly Link[],
  internalIps: readonly string[],
  now: number,
): ClusterLink {
  const isUp =
    internalIps.length === 0 ||
    links.some(({ carrier, addresses }) => carrier && addresses.some(({ address }) => internalIps.includes(address)));
  return isUp === before.isUp ? before : { isUp, sinceMs: now };
}

interface LinkView {
  readonly clusterLink: ClusterLink;
  readonly connectivity: Connectivity;
  readonly peerLeases: PeersState;
}

/** From when the interface's port counts as forwarding, after the cluster link has come back. */
export function forwardingFromMs({ clusterLink, connectivity }: LinkView, interfaceName: string): number {
  const own = connectivity.get(interfaceName);
  // An InternalIP from DHCP returns only once the port forwards, but probing over IPv6 restarts with the carrier.
  const restartedMs = own !== undefined && own.sinceMs > clusterLink.sinceMs ? own.sinceMs : Number.NEGATIVE_INFINITY;
  const carrierMs = clusterLink.isUp ? clusterLink.sinceMs : restartedMs;
  const firstReplyMs = own?.connected === true ? own.lastReplyMs : Number.POSITIVE_INFINITY;
  return Math.min(firstReplyMs, carrierMs + FORWARDING_DELAY_MS);
}

/** Until then, a peer that does not reply may only be waiting for the switch. */
export function linkSettledMs(view: LinkView, interfaceName: string): number {
  return forwardingFromMs(view, interfaceName) + PORT_SPREAD_MS;
}

/** Whether the peer has reached the API server since the cluster link last went down or came back. */
export function hasRenewedSinceLinkChange({ clusterLink, peerLeases }: LinkView, node: string): boolean {
  return (peerLeases.peers.get(node)?.changedMs ?? Number.NEGATIVE_INFINITY) > clusterLink.sinceMs + WATCH_LAG_MAX_MS;
}
