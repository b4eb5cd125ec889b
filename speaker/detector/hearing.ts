/**
 * Whether this node hears anybody at all on an interface (hazard E1), verdict or not: every station is asked for its own address every
 * few seconds, by a question to it alone, so an answer proves both ways. A node that holds nothing, and that nobody judges, knows by this that
 * its port is dead.
 *
 * A stream of its own, to three stations every two seconds, would tell three seconds sooner, and be one more to bound. The gateway alone will not do:
 * many a segment has none, and many a gateway answers late. Of a port that was dead before the first process heard anybody nothing is known: that
 * node looks like a sound one on a segment of its own.
 */
import { canProbeKernel, type Target } from "./station.ts";
import type { DetectorEffect } from "./types.ts";
import { ASSUME_OFF_AFTER_MS } from "./witnesses.ts";

/**
 * So long nobody answers before a node is isolated: a switch that learns anew is no dead port. One that watches nobody knows it within 6.2 s with up
 * to some thirty stations, within 17 s with a hundred and 24 s with 300, for its questions come in a bunch.
 */
export const ISOLATED_AFTER_MS = 3_000;
/** Questions in vain that it takes, of each station two at most: one station that is silent could be the broken one itself. */
const LOSSES_FOR_ISOLATION = 4;
const MAX_LOSSES_PER_TARGET = 2;

interface InterfaceConnectivity {
  /** As it was told; undefined: nobody has answered yet, and so nobody can be missed (E3). */
  readonly hears: boolean | undefined;
  /** Questions that were lost since anybody answered, by station. BOUNDED by the stations of the interface. */
  readonly lost: ReadonlyMap<string, number>;
  /** When the first of them was. */
  readonly sinceMs: number;
}

/** By interface. */
export type ConnectivityMap = ReadonlyMap<string, InterfaceConnectivity>;

const UNKNOWN: InterfaceConnectivity = { hears: undefined, lost: new Map(), sinceMs: 0 };

/**
 * The station has answered: this node hears, and is heard. Whoever heard nobody does so again when one station has answered two questions in
 * a row: a port that lets a frame through now and then is none to hold addresses.
 */
export function recordReply(connectivity: ConnectivityMap, { segment, lossStreak }: Target): ConnectivityMap {
  const before = connectivity.get(segment.interface);
  if (before?.hears === true && before.lost.size === 0) return connectivity;
  if (before?.hears === false && lossStreak.count > 0) return connectivity;
  return new Map(connectivity).set(segment.interface, { ...UNKNOWN, hears: true });
}

/** Questions to the station were lost. */
export function recordLosses(
  connectivity: ConnectivityMap,
  { key, segment }: Target,
  lostProbes: number,
  targets: ReadonlyMap<string, Target>,
  now: number,
): ConnectivityMap {
  const before = connectivity.get(segment.interface);
  if (before?.hears !== true) return connectivity;
  const lost = new Map(before.lost).set(key, (before.lost.get(key) ?? 0) + lostProbes);
  const sinceMs = before.lost.size === 0 ? now : before.sinceMs;
  const hears = now < sinceMs + ISOLATED_AFTER_MS || !hasEnoughLosses(lost, segment.interface, targets);
  return new Map(connectivity).set(segment.interface, { hears, lost, sinceMs });
}

/**
 * Stations that count are silent which were heard until now: one that had been silent for a minute when this node last heard anybody is off.
 * Measured like that, and not against the present, it holds after a stop of this node as well.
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
    if (
      target?.lastReplyMs === undefined ||
      !target.plan.countsForQuorum ||
      lastMs - target.lastReplyMs >= ASSUME_OFF_AFTER_MS
    )
      continue;
    if (canProbeKernel(target)) lostProbes += Math.min(count, MAX_LOSSES_PER_TARGET);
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

/** This node did not run, or lost frames: what was not answered until now says nothing. */
export function resetLosses(connectivity: ConnectivityMap): ConnectivityMap {
  return new Map([...connectivity].map(([interfaceName, entry]) => [interfaceName, { ...entry, lost: UNKNOWN.lost }]));
}

/** It did not run for a moment: that time does not count. */
export function discountStall(connectivity: ConnectivityMap, stallMs: number): ConnectivityMap {
  return new Map(
    [...connectivity].map(([interfaceName, entry]) => [interfaceName, { ...entry, sinceMs: entry.sinceMs + stallMs }]),
  );
}

/** What is asked nowhere is not known there. */
export function retainInterfaces(connectivity: ConnectivityMap, interfaces: readonly string[]): ConnectivityMap {
  return new Map([...connectivity].filter(([interfaceName]) => interfaces.includes(interfaceName)));
}

/** What changed on the interface. */
export function connectivityEffects(
  before: ConnectivityMap,
  after: ConnectivityMap,
  interfaceName: string,
  targets: ReadonlyMap<string, Target>,
  now: number,
): readonly DetectorEffect[] {
  const hears = after.get(interfaceName)?.hears;
  if (hears === undefined || hears === before.get(interfaceName)?.hears) return [];
  return [
    { type: "hearing", interface: interfaceName, hears, quietMs: now - lastReplyOnInterfaceMs(interfaceName, targets) },
  ];
}
