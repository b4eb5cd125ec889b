/** Mutations of the rules for probing, replies and self-fencing (see table.ts). */
import type { Candidate } from "../../../../speaker/candidates/order.ts";
import type { DetectorState } from "../../../../speaker/detector/detector.ts";
import type { Target } from "../../../../speaker/detector/station.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState } from "../../../../speaker/node/state.ts";
import type { FenceTold } from "../sabotage.ts";
import * as paths from "../stories/broken-paths.ts";
import * as stories from "../stories/common.ts";
import * as fences from "../stories/fence.ts";
import * as isolated from "../stories/isolated.ts";
import * as wire from "../stories/wire.ts";
import { type Broken, withStations } from "./table.ts";

export function eachStation(state: DetectorState, change: (one: Target) => Target): DetectorState {
  return { ...state, targets: new Map([...state.targets].map(([key, one]) => [key, change(one)])) };
}

/** Hides stalls from the fence, and does not count them as time spent waiting for the main thread. */
function withoutGaps({ input, state }: FenceTold, now: number): FenceTold {
  return { input, state: { ...state, loopAt: now, mainAliveAt: state.mainAliveAt + now - state.loopAt } };
}

/** Reaches a verdict after two losses in a row instead of sixteen. */
function judgedSoon(one: Target): Target {
  const { burst } = one;
  if (burst === undefined || burst.lost < 2) return one;
  return { ...one, burst: { ...burst, lost: 16, nodeLost: burst.nodeSent } };
}

function nobodyAnswers(input: SpeakerInput): SpeakerInput {
  if (input.type !== "worker" || input.message.type !== "probed") return input;
  return { ...input, message: { ...input.message, answers: [] } };
}

/** Turns the unicast probe to a host that replied into a broadcast. */
function askedWithAll(effect: SpeakerEffect): SpeakerEffect {
  if (effect.type !== "worker" || effect.message.type !== "probe") return effect;
  return { ...effect, message: { ...effect.message, to: undefined } };
}

function withoutSegments(effect: SpeakerEffect): SpeakerEffect {
  return effect.type === "facts" ? { ...effect, facts: { ...effect.facts, segments: {} } } : effect;
}

function withoutHearing(effect: SpeakerEffect): SpeakerEffect {
  return effect.type === "facts" ? { ...effect, facts: { ...effect.facts, hearing: {} } } : effect;
}

/** Changes a node's view of itself as a candidate. */
function asOwn(state: SpeakerState, change: (own: Candidate) => Partial<Candidate>): SpeakerState {
  const places = [...state.placements].map(([name, place]) => {
    const ordered = place.ordered.map((one) => (one.node === state.node ? { ...one, ...change(one) } : one));
    return [name, { ...place, ordered }] as const;
  });
  return { ...state, placements: new Map(places) };
}

/** Makes it look as if the node had already announced under the next record. */
function asHeldBefore(state: SpeakerState): SpeakerState {
  const addresses = [...state.addresses].map(([name, one]) => {
    return [name, { ...one, reportedEpoch: (one.record?.epoch ?? 0) + 1 }] as const;
  });
  return { ...state, addresses: new Map(addresses) };
}

/** A node that has had no reply yet assumes that it has connectivity. */
function asHearing(state: SpeakerState): SpeakerState {
  const hearing = [...state.connectivity].map(
    ([name, one]) => [name, { ...one, connected: one.connected ?? true }] as const,
  );
  return { ...state, connectivity: new Map(hearing) };
}

/** Makes it look as if the node had just received a reply. */
function asHeardNow(state: SpeakerState, now: number): SpeakerState {
  const hearing = [...state.connectivity].map(([name, one]) => [name, { ...one, lastReplyMs: now }] as const);
  return { ...state, connectivity: new Map(hearing) };
}

export const BROKEN_WIRE: readonly Broken[] = [
  { rule: "the worker detects its own stalls", sabotage: { fence: withoutGaps }, story: stories.frozen },
  {
    rule: "the worker stops replying when the main thread is unresponsive for three seconds",
    sabotage: { fence: ({ input, state }) => ({ input, state: { ...state, isMainUnresponsive: true } }) },
    story: fences.mainStandsStill,
  },
  {
    rule: "after a stall in which frames were dropped, every record is read first",
    sabotage: {
      fence: ({ input, state }) => ({ input: input.type === "drained" ? { ...input, dropped: 0 } : input, state }),
    },
    story: fences.stoppedInAFlood,
  },
  {
    rule: "after a stall of more than five seconds, every record is read first",
    sabotage: {
      fence: ({ input, state }) => ({ input, state: { ...state, drainingGapMs: state.drainingGapMs && 0 } }),
    },
    story: fences.asleep,
  },
  {
    rule: "announcements stop for an address that was lost during a stall",
    sabotage: { keepsRounds: true },
    story: fences.stoppedWhileItAnnounces,
  },
  {
    rule: "after a stall, a speaker reads the record before trusting an event that names it",
    sabotage: { times: { stallBacklogMs: 0 } },
    story: fences.namedWhileStopped,
  },
  {
    rule: "for a second after a stall, a speaker does not trust a peer's leaving mark",
    sabotage: { times: { stallBacklogMs: 0 } },
    story: fences.saidToLeaveWhileStopped,
  },
  {
    rule: "without a third host as witness, the Lease must also miss a renewal",
    sabotage: {
      verdict: (verdict) => (verdict.stations <= 2 ? { ...verdict, seen: verdict.stations } : verdict),
    },
    story: wire.twoAlone,
  },
  {
    rule: "a node detects its isolation even without any verdict",
    sabotage: {
      input: (input) =>
        input.type === "worker" && input.message.type === "hearing" && !input.message.hears ? undefined : input,
    },
    story: isolated.leaseRunsOut,
  },
  {
    rule: "an isolated node does not take over on Lease expiry while another candidate is connected",
    sabotage: { state: (state) => asOwn(state, () => ({ isolated: false })) },
    story: isolated.leaseRunsOut,
  },
  {
    rule: "an isolated node publishes that in its Lease",
    sabotage: { effects: (effects) => effects.map(withoutHearing) },
    story: isolated.handedOn("deaf"),
  },
  {
    rule: "an isolated node does not take over from a node that shuts down",
    sabotage: { effects: (effects) => effects.map(withoutHearing) },
    story: isolated.left("deaf"),
  },
  {
    rule: "a node that has had no reply yet leaves the first addresses to connected nodes",
    sabotage: { state: asHearing },
    story: isolated.firstEver("dead-port"),
  },
  {
    rule: "an isolated node declines a hand-over",
    sabotage: { state: asHeldBefore },
    story: isolated.namedTooEarly,
  },
  {
    rule: "a holder that has had no reply since it started announcing hands over",
    sabotage: { state: asHeardNow },
    story: isolated.deafAndUnknown,
  },
  {
    rule: "if all nodes are isolated, they take over as usual",
    sabotage: { state: (state) => asOwn(state, ({ hasConnectivity }) => ({ isolated: hasConnectivity === false })) },
    story: isolated.nobodyHears,
  },
  {
    rule: "probes rotate through all addresses of a holder",
    sabotage: { detector: (state) => eachStation(state, (one) => ({ ...one, nextVipIndex: 0 })) },
    story: wire.oneOfManySilent,
  },
  {
    rule: "a candidate on a different segment from the holder waits",
    sabotage: { effects: (effects) => effects.map(withoutSegments) },
    story: wire.twoSites,
  },
  {
    rule: "a verdict needs sixteen lost probes in a row",
    sabotage: { detector: (state) => eachStation(state, judgedSoon) },
    story: wire.lossyLink,
  },
  {
    rule: "each node is watched by three others",
    sabotage: { plan: (plan) => withStations(plan, (one) => ({ ...one, watched: one.node !== "" })) },
    story: wire.manyNodes,
  },
  {
    rule: "an alarm alerts the candidates that do not watch the holder",
    sabotage: { watching: (input) => (input.type === "heard" ? { ...input, alarms: [] } : input) },
    story: wire.diesAmongMany,
  },
  {
    rule: "a reply counts only if it has the MAC of the probed node",
    sabotage: { watching: wire.anyMac },
    story: wire.strangerAnswers,
  },
  {
    rule: "a holder that replies after its Lease expired is probed by unicast, to bypass ARP suppression",
    sabotage: { effects: (effects) => effects.map(askedWithAll) },
    story: wire.suppressingSwitch,
  },
  {
    rule: "a node probes before it takes over on Lease expiry",
    sabotage: { input: nobodyAnswers },
    story: stories.cutOff,
  },
  {
    rule: "an address is probed before its first announcement",
    sabotage: {
      input: (input, state) =>
        [...state.addresses.values()].some((one) => one.record === undefined) ? nobodyAnswers(input) : input,
    },
    story: wire.usedBefore,
  },
  {
    rule: "an address is probed again after a period without endpoints",
    sabotage: { times: { probeAfterIdleMs: Number.POSITIVE_INFINITY } },
    story: wire.takenWhileIdle,
  },
  {
    rule: "an address is defended after the foreign host has finished announcing",
    sabotage: { times: { defendDelayMs: 0 } },
    story: wire.strangerComesUp,
  },
  {
    rule: "a holder that sees a peer announce its address continues if the API server confirms its record",
    sabotage: { times: { confirmReadMs: 0 } },
    story: wire.peerInError,
  },
  {
    rule: "a node with a broken path to a peer leaves failure detection to the other nodes",
    sabotage: { state: (state) => ({ ...state, brokenPaths: new Map() }) },
    story: paths.heardByAThird,
  },
  {
    rule: "without other nodes, the two ends of a broken path back off for a while",
    sabotage: { times: { brokenPathBackoffMs: 0 } },
    story: paths.heardByNobodyElse,
  },
  {
    rule: "the back-off on a broken path expires, since the other end may have failed",
    sabotage: { times: { brokenPathBackoffMs: 3_600_000 } },
    story: paths.takerFallsSilent,
  },
  {
    rule: "a reply from the peer clears the broken path",
    sabotage: { state: paths.apartForGood() },
    story: paths.mendedBefore,
  },
  {
    rule: "a node that was declared failed probes the new holder at once, and records no broken path if it replies",
    sabotage: { plan: (plan) => withStations(plan, (one) => ({ ...one, reportedUsGone: false })) },
    story: paths.foundGoneBefore,
  },
];
