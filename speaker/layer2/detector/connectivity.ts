/**
 * Tracks whether any host replies to this node on each interface. An interface on which none does is isolated. To a
 * node whose switch port is dead all other nodes look dead, and it must not take over their addresses.
 *
 * The evidence comes from the failure detector, which sends a unicast ARP or NDP probe to every target every few
 * seconds. A reply proves that the link works in both directions. A node therefore notices a dead port even if it
 * announces no address and no other node probes it.
 *
 * Two alternatives were rejected. Extra probes to three hosts every two seconds would notice a dead port three seconds
 * sooner, but would add traffic that needs its own rate limit. Probing only the gateway is not enough: many segments
 * have none, and many gateways reply late.
 *
 * A port that has been dead since before this node got its first reply is not detected, because that looks like a
 * healthy node alone on its segment.
 *
 * Isolation is not detected either if nodes have no address on the interface and arp_ignore is set, as by kube-proxy's
 * strictARP. Nodes then reply only for the IPv4 Service addresses that they hold. A disconnected holder that still
 * renews its Lease is replaced only if it holds such an address and a witness holds another. IPv6 link-local addresses
 * remove this limit.
 */
import { canProbeNodeAddress, type Target } from "./target.ts";
import type { DetectorEffect } from "./types.ts";
import { ASSUME_OFF_AFTER_MS } from "./witnesses.ts";

/**
 * An interface is isolated once probes have been lost for this long without any reply. The delay gives a switch time to
 * relearn its MAC table.
 *
 * The failure detector probes some targets continuously and the rest only in periodic rounds. A node that has only the
 * rounds takes longer to notice isolation, because the pause between rounds grows with the number of targets. It
 * notices within 6.2 s with up to about 30 targets, within 17 s with 100 and within 24 s with 300.
 */
const ISOLATED_AFTER_MS = 3_000;
/**
 * Lost probes needed to conclude isolation. At most two count per target, since a single target may itself be broken.
 */
const LOSSES_FOR_ISOLATION = 4;
const MAX_LOSSES_PER_TARGET = 2;

interface InterfaceConnectivity {
  /**
   * Whether any host replies on the interface; false means isolated. Undefined until the first reply, since missing
   * replies prove nothing before it.
   */
  readonly hasConnectivity: boolean | undefined;
  /** Probes lost since the last reply from any host, by target key. Bounded by the interface's targets. */
  readonly lost: ReadonlyMap<string, number>;
  /** When the first of those probes was lost. */
  readonly sinceMs: number;
}

/** Keyed by interface name. */
export type ConnectivityMap = ReadonlyMap<string, InterfaceConnectivity>;

const UNKNOWN: InterfaceConnectivity = { hasConnectivity: undefined, lost: new Map(), sinceMs: 0 };

/**
 * Records a reply, which proves connectivity in both directions. An isolated interface recovers only when one target
 * has replied to two probes in a row, because a port that passes an occasional frame is not fit to hold addresses.
 * `lossStreak` counts the target's consecutive lost probes before this reply.
 */
export function recordReply(connectivity: ConnectivityMap, { segment, lossStreak }: Target): ConnectivityMap {
  const before = connectivity.get(segment.interface);
  if (before?.hasConnectivity === true && before.lost.size === 0) return connectivity;
  if (before?.hasConnectivity === false && lossStreak.count > 0) return connectivity;
  return new Map(connectivity).set(segment.interface, { ...UNKNOWN, hasConnectivity: true });
}

/** Records lost probes to a target, and marks the interface as isolated if there have been enough. */
export function recordLosses(
  connectivity: ConnectivityMap,
  { key, segment }: Target,
  lostProbes: number,
  targets: ReadonlyMap<string, Target>,
  now: number,
): ConnectivityMap {
  const before = connectivity.get(segment.interface);
  if (before?.hasConnectivity !== true) return connectivity;
  const lost = new Map(before.lost).set(key, (before.lost.get(key) ?? 0) + lostProbes);
  const sinceMs = before.lost.size === 0 ? now : before.sinceMs;
  const hasConnectivity = now < sinceMs + ISOLATED_AFTER_MS || !hasEnoughLosses(lost, segment.interface, targets);
  return new Map(connectivity).set(segment.interface, { hasConnectivity, lost, sinceMs });
}

/**
 * Whether enough probes were lost to targets that ought to reply. These are the voters that have an address of their
 * own to probe.
 *
 * A target does not count if it seems to be switched off. That is assumed if other hosts on the interface went on
 * replying for a minute or more after the target's last reply. The current time plays no part, or every target would
 * seem to be off after this node was paused for a minute.
 */
function hasEnoughLosses(
  lost: ReadonlyMap<string, number>,
  interfaceName: string,
  targets: ReadonlyMap<string, Target>,
): boolean {
  const lastMs = lastReplyOnInterfaceMs(interfaceName, targets);
  let lostProbes = 0;
  for (const [key, count] of lost) {
    const target = targets.get(key);
    if (target?.lastReplyMs === undefined || !target.plan.isVoter || lastMs - target.lastReplyMs >= ASSUME_OFF_AFTER_MS)
      continue;
    if (canProbeNodeAddress(target)) lostProbes += Math.min(count, MAX_LOSSES_PER_TARGET);
  }
  return lostProbes >= LOSSES_FOR_ISOLATION;
}

function lastReplyOnInterfaceMs(interfaceName: string, targets: ReadonlyMap<string, Target>): number {
  let lastMs = Number.NEGATIVE_INFINITY;
  for (const target of targets.values()) {
    if (target.segment.interface === interfaceName) lastMs = Math.max(lastMs, target.lastReplyMs ?? lastMs);
  }
  return lastMs;
}

/** Forgets the losses so far. They prove nothing if this node was paused or dropped frames. */
export function resetLosses(connectivity: ConnectivityMap): ConnectivityMap {
  return new Map([...connectivity].map(([interfaceName, entry]) => [interfaceName, { ...entry, lost: UNKNOWN.lost }]));
}

/** Keeps the time for which this process did not run (`stallMs`) from counting towards isolation. */
export function discountStall(connectivity: ConnectivityMap, stallMs: number): ConnectivityMap {
  return new Map(
    [...connectivity].map(([interfaceName, entry]) => [interfaceName, { ...entry, sinceMs: entry.sinceMs + stallMs }]),
  );
}

/** Drops the state of interfaces that are no longer probed. */
export function retainInterfaces(connectivity: ConnectivityMap, interfaces: readonly string[]): ConnectivityMap {
  return new Map([...connectivity].filter(([interfaceName]) => interfaces.includes(interfaceName)));
}

/** The report for the main thread, if the interface's connectivity has changed. */
export function connectivityEffects(
  before: ConnectivityMap,
  after: ConnectivityMap,
  interfaceName: string,
  targets: ReadonlyMap<string, Target>,
  now: number,
): readonly DetectorEffect[] {
  const hasConnectivity = after.get(interfaceName)?.hasConnectivity;
  if (hasConnectivity === undefined || hasConnectivity === before.get(interfaceName)?.hasConnectivity) return [];
  return [
    {
      type: "connectivity",
      interface: interfaceName,
      connected: hasConnectivity,
      sinceLastReplyMs: now - lastReplyOnInterfaceMs(interfaceName, targets),
    },
  ];
}
