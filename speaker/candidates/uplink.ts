/**
 * Whether a node's way beyond the segment is whole: nobody else can see it, so the node asks its default gateways.
 *
 * By ICMP echo and not by ARP: a switch or a second router answers ARP from a table, and a router that hangs often answers it while it
 * forwards nothing. Through the interface itself, so that no other route answers for a broken one. The gateway is in the node's routes; a
 * target of one's own would test more, and take a field, a default and other rules for each node.
 *
 * A lost uplink demotes the node and silences nothing. So a holder that reaches the API server by that gateway alone, and cannot hand over, goes
 * on until its Node is NotReady, some 45 s: the fault may be everybody's, and then clients on the segment would lose the address for nothing.
 */

/** One question a second, each answered within less. */
export const UPLINK_PERIOD_MS = 1_000;
export const UPLINK_TIMEOUT_MS = 900;
/** So many questions in a row change the judgement, in either direction: a router may answer echoes slowly, or drop some. */
const STATE_CHANGE_THRESHOLD = 4;
/** BOUNDED: a node announces on a handful of interfaces. */
const TARGETS_MAX = 16;

export interface UplinkTarget {
  readonly interface: string;
  /** IPv4 where the gateway has it, else its IPv6 link-local address. */
  readonly gateway: string;
}

export interface Uplink {
  /** "" until it is asked: the process before this one found the uplink lost. */
  readonly gateway: string;
  /** It has answered this process at least once: many a router does not answer echoes at all, and is not judged by them. */
  readonly hasReplied: boolean;
  readonly isLost: boolean;
  /** Outcomes in a row that speak against the judgement. */
  readonly contraryResults: number;
}

/** What is to be asked: the gateways of the interfaces that addresses may stand on. */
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

/** Not known yet, and not blamed. */
export function initialUplink(gateway: string): Uplink {
  return { gateway, hasReplied: false, isLost: false, contraryResults: 0 };
}

/** What the Lease of this node says was lost, is lost until the gateway answers: a restart makes no uplink whole. */
export function inheritedLostUplinks(lost: readonly string[]): ReadonlyMap<string, Uplink> {
  return new Map(lost.map((name) => [name, { gateway: "", hasReplied: true, isLost: true, contraryResults: 0 }]));
}

/** What cannot be asked, since its gateway left the routes, stays lost as long as the interface is there. */
export function lostWithoutTarget(
  before: ReadonlyMap<string, Uplink>,
  targets: readonly UplinkTarget[],
  interfaces: readonly string[],
): ReadonlyMap<string, Uplink> {
  const hasTarget = (name: string): boolean => targets.some((target) => target.interface === name);
  const kept = [...before].filter(([name, uplink]) => uplink.isLost && !hasTarget(name) && interfaces.includes(name));
  return new Map(kept.map(([name, uplink]) => [name, { ...uplink, contraryResults: 0 }]));
}

/** After one question. Another gateway than before begins anew. */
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

/** A router of the segment; "" for an address that it does not have. */
export interface Gateway {
  readonly address4: string;
  readonly linkLocal: string;
}
