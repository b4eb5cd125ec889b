/**
 * Tracks on which interfaces this node gets replies from other hosts. The reports come from the failure detector. The
 * node is isolated on an interface where no host replies, for example because its switch port is dead. The node
 * publishes its isolation in its Lease. All nodes then rank it last.
 */
import type { PeersState } from "../../lease/peer-leases.ts";

const NEVER = Number.NEGATIVE_INFINITY;

interface InterfaceConnectivity {
  /** Whether any host replies on the interface; undefined until that is known. */
  readonly connected: boolean | undefined;
  /** When probing began on the interface. It begins again when the interface regains its carrier. */
  readonly sinceMs: number;
  /** The time of the latest reply, recorded only when `connected` changes. -Infinity if there never was one. */
  readonly lastReplyMs: number;
}

/** Has an entry for each local interface that the worker listens on. */
export type Connectivity = ReadonlyMap<string, InterfaceConnectivity>;

/** By interface name, whether any host replies there. */
type ConnectivityFlags = Readonly<Record<string, boolean>>;

export interface ConnectivityState {
  readonly connectivity: Connectivity;
  readonly peerLeases: PeersState;
}

/** Sets the tracked interfaces. New ones start as unknown, and existing ones keep their state. */
export function trackInterfaces(previous: Connectivity, interfaces: readonly string[], now: number): Connectivity {
  return new Map(
    interfaces.map((name) => [name, previous.get(name) ?? { connected: undefined, sinceMs: now, lastReplyMs: NEVER }]),
  );
}

export function onConnectivityChanged(
  previous: Connectivity,
  name: string,
  connected: boolean,
  lastReplyMs: number,
): Connectivity {
  const known = previous.get(name);
  // The worker may report on an interface before it learns that it is no longer tracked.
  if (known === undefined || known.connected === connected) return previous;
  return new Map(previous).set(name, { ...known, connected, lastReplyMs });
}

/**
 * The flags to publish in this node's Lease. An interface's connectivity is unknown after this program restarts or the
 * interface loses carrier. If the Lease says that such an interface is isolated, it keeps that flag, because a restart
 * does not fix a port. Otherwise the interface gets no flag until its connectivity is known.
 */
export function connectivityToPublish(state: ConnectivityState): ConnectivityFlags {
  const published = publishedConnectivity(state.peerLeases);
  return toFlags(state.connectivity, (name, connected) => connected ?? falseIfPublishedIsolated(published, name));
}

/**
 * The flags by which this node ranks itself in the election. The node counts as isolated as soon as it gets no replies.
 * After replies return, it stays isolated until its Lease has been updated. Otherwise it could rank itself first while
 * the other nodes, which see only the Lease, rank it last.
 */
export function connectivityForElection(state: ConnectivityState): ConnectivityFlags {
  const published = publishedConnectivity(state.peerLeases);
  return toFlags(state.connectivity, (name, connected) => falseIfPublishedIsolated(published, name) ?? connected);
}

function toFlags(
  connectivity: Connectivity,
  evaluate: (name: string, connected: boolean | undefined) => boolean | undefined,
): ConnectivityFlags {
  const flags: Record<string, boolean> = {};
  for (const [name, { connected }] of connectivity) {
    const flag = evaluate(name, connected);
    if (flag !== undefined) flags[name] = flag;
  }
  return flags;
}

function falseIfPublishedIsolated(published: ConnectivityFlags, name: string): false | undefined {
  return published[name] === false ? false : undefined;
}

/** The flags in this node's Lease, as the other nodes see them. */
function publishedConnectivity(peerLeases: PeersState): ConnectivityFlags {
  return peerLeases.peers.get(peerLeases.self)?.lease.nodeInfo.connectivity ?? {};
}

export function sameConnectivity(left: ConnectivityFlags, right: ConnectivityFlags): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}
