/**
 * On which interfaces this node hears anybody (election.md section 4, E1), as its worker tells it; what the Lease says of it; and what that
 * makes of this node as a candidate.
 */
import type { PeersState } from "../lease/peers.ts";

const NEVER = Number.NEGATIVE_INFINITY;

/** Whether this node hears anybody on an interface. */
export interface InterfaceConnectivity {
  /** undefined: nobody has answered yet. */
  readonly connected: boolean | undefined;
  /** Others are asked there since then. */
  readonly sinceMs: number;
  /** When anybody last answered, once nobody does; -Infinity: never. */
  readonly lastReplyMs: number;
}

/** The interfaces that are listened to. BOUNDED by those of this node. */
export type Connectivity = ReadonlyMap<string, InterfaceConnectivity>;

/** By interface, whether anybody is heard there. */
type ConnectivityFlags = Readonly<Record<string, boolean>>;

export interface ConnectivityState {
  readonly connectivity: Connectivity;
  readonly peerLeases: PeersState;
}

/** An interface on which nothing was listened to until now is asked from now on. What was known of the others stays. */
export function trackInterfaces(before: Connectivity, interfaces: readonly string[], now: number): Connectivity {
  return new Map(
    interfaces.map((name) => [name, before.get(name) ?? { connected: undefined, sinceMs: now, lastReplyMs: NEVER }]),
  );
}

/** `heardMs`: when anybody last answered. */
export function onConnectivityChanged(
  before: Connectivity,
  name: string,
  connected: boolean,
  lastReplyMs: number,
): Connectivity {
  const known = before.get(name);
  // Told before the worker knew that nothing is asked there any more.
  if (known === undefined || known.connected === connected) return before;
  return new Map(before).set(name, { ...known, connected, lastReplyMs });
}

/**
 * For the Lease. A process that has heard nobody yet goes on with what its predecessor, or itself before the cable was out, has found out:
 * no restart mends a port. That somebody was heard it must find out itself.
 */
export function connectivityToPublish(state: ConnectivityState): ConnectivityFlags {
  const published = publishedConnectivity(state.peerLeases);
  return toFlags(state.connectivity, (name, connected) => connected ?? falseIfPublishedIsolated(published, name));
}

/**
 * For the order of candidates: this node is isolated as soon as it knows it, and until the others can know that it is no longer, or it would
 * find itself first in a line that ends with it for them.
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

/** What the Lease of this node says, as all see it. */
function publishedConnectivity(peerLeases: PeersState): ConnectivityFlags {
  return peerLeases.peers.get(peerLeases.self)?.lease.nodeInfo.hearing ?? {};
}

export function sameConnectivity(left: ConnectivityFlags, right: ConnectivityFlags): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}
