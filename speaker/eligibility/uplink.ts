/**
 * Decides whether a node's uplink (its connection beyond the local L2 segment) works. No other node can see that, so
 * each speaker pings the node's default gateways.
 *
 * The check uses ICMP echo and not ARP: a switch or a second router may reply to ARP from a table, and a hung router
 * often still replies to ARP while it forwards nothing. The ping is bound to the interface, so that a working route
 * through another interface cannot hide a broken one. The gateway comes from the node's routes. A configurable ping
 * target would test more, but would need an API field, a default and per-node rules.
 *
 * A node that has lost its uplink passes the Service addresses that it announces to a healthy node. If it cannot, it
 * keeps announcing them. The fault may affect every node, and stopping would then only cut off the local clients too.
 *
 * Passing an address on takes an API write, which fails if the API server is behind the failed gateway. The node then
 * keeps its addresses until Kubernetes marks it NotReady, about 45 s later, and other nodes take them over.
 */

/** One ping per second. Each times out before the next is sent. */
export const UPLINK_PERIOD_MS = 1_000;
export const UPLINK_TIMEOUT_MS = 900;
/**
 * An uplink is declared lost after this many unanswered pings in a row, and working again after this many replies in a
 * row. One result is not enough, because a router may reply to pings slowly or drop some.
 */
const STATE_CHANGE_THRESHOLD = 4;
/** The most gateways that are pinged. A node announces on only a few interfaces. */
const TARGETS_MAX = 16;

export interface UplinkTarget {
  readonly interface: string;
  /** The gateway's IPv4 address if it has one, otherwise its IPv6 link-local address. */
  readonly gateway: string;
}

export interface Uplink {
  /**
   * The gateway's address; "" if the lost state was inherited from the previous speaker process and no gateway has been
   * pinged yet.
   */
  readonly gateway: string;
  /**
   * The gateway has replied at least once. Many routers never reply to pings, and such an uplink is never declared
   * lost.
   */
  readonly hasReplied: boolean;
  readonly isLost: boolean;
  /** The number of consecutive results that contradict `isLost`. */
  readonly contraryResults: number;
}

/** The gateways to ping: those of the interfaces on which addresses may be announced. */
export function uplinkTargets(
  interfaces: readonly string[],
  gateways: ReadonlyMap<string, Gateway>,
): readonly UplinkTarget[] {
  const targets = interfaces.map((name) => {
    const found = gateways.get(name);
    return { interface: name, gateway: found === undefined ? "" : found.address4 || found.linkLocal };
  });
  return targets.filter((target) => target.gateway !== "").slice(0, TARGETS_MAX);
}

/** An uplink whose gateway has not replied yet. It does not count as lost. */
export function initialUplink(gateway: string): Uplink {
  return { gateway, hasReplied: false, isLost: false, contraryResults: 0 };
}

/**
 * The initial state for the uplinks that the previous speaker process published as lost in this node's Lease. They stay
 * lost until the gateway replies, because restarting the speaker does not repair them.
 */
export function inheritedLostUplinks(lost: readonly string[]): ReadonlyMap<string, Uplink> {
  return new Map(lost.map((name) => [name, { gateway: "", hasReplied: true, isLost: true, contraryResults: 0 }]));
}

/**
 * Returns the lost uplinks that cannot be pinged, because their gateway has left the routing table. They stay lost for
 * as long as the interface exists.
 */
export function lostWithoutTarget(
  before: ReadonlyMap<string, Uplink>,
  targets: readonly UplinkTarget[],
  interfaces: readonly string[],
): ReadonlyMap<string, Uplink> {
  const hasTarget = (name: string): boolean => targets.some((target) => target.interface === name);
  const kept = [...before].filter(([name, uplink]) => uplink.isLost && !hasTarget(name) && interfaces.includes(name));
  return new Map(kept.map(([name, uplink]) => [name, { ...uplink, contraryResults: 0 }]));
}

/** Applies the result of one ping. The state is reset if the gateway has changed. */
export function stepUplink(before: Uplink | undefined, gateway: string, gotReply: boolean): Uplink {
  const isSameGateway = before !== undefined && (before.gateway === gateway || before.gateway === "");
  const state = isSameGateway ? { ...before, gateway } : initialUplink(gateway);
  const hasReplied = state.hasReplied || gotReply;
  if (!hasReplied || gotReply !== state.isLost) return { ...state, hasReplied, contraryResults: 0 };
  const contraryResults = state.contraryResults + 1;
  return contraryResults < STATE_CHANGE_THRESHOLD
    ? { ...state, hasReplied, contraryResults }
    : { gateway, hasReplied, isLost: !state.isLost, contraryResults: 0 };
}

/** The addresses of an interface's default gateway: IPv4 and IPv6 link-local. Either is "" if there is none. */
export interface Gateway {
  readonly address4: string;
  readonly linkLocal: string;
}
