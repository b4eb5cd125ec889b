/**
 * Decides whether a node's uplink (its path beyond the local segment) works. No other node can see that, so each node
 * pings its own default gateways.
 *
 * It uses ICMP echo and not ARP: a switch or a second router may reply to ARP from a table, and a hung router often
 * still replies to ARP while it forwards nothing. The ping is bound to the interface, so that another route cannot hide
 * a broken one. The gateway comes from the node's routes. A configurable target would test more, but would need a
 * field, a default and per-node rules.
 *
 * A lost uplink demotes the node but never stops it from announcing. So a holder that reaches the API server only
 * through that gateway, and cannot hand over, carries on until its Node is NotReady, about 45 s later. The fault may
 * affect every node, and then clients on the segment would lose the address for nothing.
 */

/** One ping per second, with a shorter timeout. */
export const UPLINK_PERIOD_MS = 1_000;
export const UPLINK_TIMEOUT_MS = 900;
/**
 * This many consecutive results change the state, in either direction. A router may reply to pings slowly or drop some.
 */
const STATE_CHANGE_THRESHOLD = 4;
/** A node announces on only a few interfaces. */
const TARGETS_MAX = 16;

export interface UplinkTarget {
  readonly interface: string;
  /** The gateway's IPv4 address if it has one, otherwise its IPv6 link-local address. */
  readonly gateway: string;
}

export interface Uplink {
  /** "" if the lost state was inherited from the previous process and no gateway has been pinged yet. */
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
 * Uplinks that this node's Lease lists as lost stay lost until the gateway replies. Restarting the speaker does not
 * repair them.
 */
export function inheritedLostUplinks(lost: readonly string[]): ReadonlyMap<string, Uplink> {
  return new Map(lost.map((name) => [name, { gateway: "", hasReplied: true, isLost: true, contraryResults: 0 }]));
}

/**
 * A lost uplink that cannot be pinged, because its gateway has left the routing table, stays lost for as long as the
 * interface exists.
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

/** A router on the segment. An address that it does not have is "". */
export interface Gateway {
  readonly address4: string;
  readonly linkLocal: string;
}
