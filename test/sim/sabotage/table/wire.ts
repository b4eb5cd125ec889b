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
  { rule: "the worker notices its own gaps (F1)", sabotage: { fence: withoutGaps }, story: stories.frozen },
  {
    rule: "a main thread that is silent for three seconds stops the answers (F1)",
    sabotage: { fence: ({ input, state }) => ({ input, state: { ...state, isMainUnresponsive: true } }) },
    story: fences.mainStandsStill,
  },
  {
    rule: "after a gap in which frames were lost every record is read first (F1)",
    sabotage: {
      fence: ({ input, state }) => ({ input: input.type === "drained" ? { ...input, dropped: 0 } : input, state }),
    },
    story: fences.stoppedInAFlood,
  },
  {
    rule: "after a gap of more than five seconds every record is read first (F1)",
    sabotage: {
      fence: ({ input, state }) => ({ input, state: { ...state, drainingGapMs: state.drainingGapMs && 0 } }),
    },
    story: fences.asleep,
  },
  {
    rule: "announcements end for an address that was lost in a gap (F1)",
    sabotage: { keepsRounds: true },
    story: fences.stoppedWhileItAnnounces,
  },
  {
    rule: "whoever was stopped reads the record before it believes that it is named (F1)",
    sabotage: { times: { stallBacklogMs: 0 } },
    story: fences.namedWhileStopped,
  },
  {
    rule: "whoever was stopped does not believe for a second that another one leaves (F1)",
    sabotage: { times: { stallBacklogMs: 0 } },
    story: fences.saidToLeaveWhileStopped,
  },
  {
    rule: "where no third station counts the Lease must miss a renewal, too (E1)",
    sabotage: {
      verdict: (verdict) => (verdict.stations <= 2 ? { ...verdict, seen: verdict.stations } : verdict),
    },
    story: wire.twoAlone,
  },
  {
    rule: "a node finds that it hears nobody, also where it judges nobody (E1)",
    sabotage: {
      input: (input) =>
        input.type === "worker" && input.message.type === "hearing" && !input.message.hears ? undefined : input,
    },
    story: isolated.leaseRunsOut,
  },
  {
    rule: "who hears nobody takes nothing by a Lease while another candidate hears (E1)",
    sabotage: { state: (state) => asOwn(state, () => ({ isolated: false })) },
    story: isolated.leaseRunsOut,
  },
  {
    rule: "who hears nobody says so in its Lease (E1)",
    sabotage: { effects: (effects) => effects.map(withoutHearing) },
    story: isolated.handedOn("deaf"),
  },
  {
    rule: "who hears nobody does not begin in the place of one that leaves (E1)",
    sabotage: { effects: (effects) => effects.map(withoutHearing) },
    story: isolated.left("deaf"),
  },
  {
    rule: "who has heard nobody yet leaves the first addresses to those who hear (E1)",
    sabotage: { state: asHearing },
    story: isolated.firstEver("dead-port"),
  },
  {
    rule: "who hears nobody declines what it is handed (E1)",
    sabotage: { state: asHeldBefore },
    story: isolated.namedTooEarly,
  },
  {
    rule: "who has heard nobody since it began to answer hands over (E1)",
    sabotage: { state: asHeardNow },
    story: isolated.deafAndUnknown,
  },
  {
    rule: "where nobody hears anybody all take as ever (E3)",
    sabotage: { state: (state) => asOwn(state, ({ hasConnectivity }) => ({ isolated: hasConnectivity === false })) },
    story: isolated.nobodyHears,
  },
  {
    rule: "questions go through all addresses of a holder by turns (E2)",
    sabotage: { detector: (state) => eachStation(state, (one) => ({ ...one, nextVipIndex: 0 })) },
    story: wire.oneOfManySilent,
  },
  {
    rule: "a candidate on another segment than the holder's waits (E3)",
    sabotage: { effects: (effects) => effects.map(withoutSegments) },
    story: wire.twoSites,
  },
  {
    rule: "sixteen questions in a row must be lost (E5)",
    sabotage: { detector: (state) => eachStation(state, judgedSoon) },
    story: wire.lossyLink,
  },
  {
    rule: "each node is watched by three (E6)",
    sabotage: { plan: (plan) => withStations(plan, (one) => ({ ...one, watched: one.node !== "" })) },
    story: wire.manyNodes,
  },
  {
    rule: "the alarm: candidates that do not watch a holder are told (E6)",
    sabotage: { watching: (input) => (input.type === "heard" ? { ...input, alarms: [] } : input) },
    story: wire.diesAmongMany,
  },
  {
    rule: "an answer counts only with the MAC of the one that was asked (E12)",
    sabotage: { watching: wire.anyMac },
    story: wire.strangerAnswers,
  },
  {
    rule: "a holder that answers by its Lease's end is asked alone, past a switch that answers for it (E12)",
    sabotage: { effects: (effects) => effects.map(askedWithAll) },
    story: wire.suppressingSwitch,
  },
  {
    rule: "whoever takes by a Lease asks the wire first (S2)",
    sabotage: { input: nobodyAnswers },
    story: stories.cutOff,
  },
  {
    rule: "the wire is asked before an address is announced for the first time (A3)",
    sabotage: {
      input: (input, state) =>
        [...state.addresses.values()].some((one) => one.record === undefined) ? nobodyAnswers(input) : input,
    },
    story: wire.usedBefore,
  },
  {
    rule: "whoever answers again after a time without endpoints asks first",
    sabotage: { times: { probeAfterIdleMs: Number.POSITIVE_INFINITY } },
    story: wire.takenWhileIdle,
  },
  {
    rule: "a stranger is told off when it has said all that it says (A4)",
    sabotage: { times: { defendDelayMs: 0 } },
    story: wire.strangerComesUp,
  },
  {
    rule: "with the API server a record confirms whoever hears a peer announce its address (rule Y)",
    sabotage: { times: { confirmReadMs: 0 } },
    story: wire.peerInError,
  },
  {
    rule: "whoever is apart from a peer leaves it to the others to find it gone",
    sabotage: { state: (state) => ({ ...state, brokenPaths: new Map() }) },
    story: paths.heardByAThird,
  },
  {
    rule: "where there are no others the two leave each other alone for a while",
    sabotage: { times: { brokenPathBackoffMs: 0 } },
    story: paths.heardByNobodyElse,
  },
  {
    rule: "and no longer than for a while: nobody may be left to answer (E13)",
    sabotage: { times: { brokenPathBackoffMs: 3_600_000 } },
    story: paths.takerFallsSilent,
  },
  {
    rule: "a peer that is heard again is apart no more",
    sabotage: { state: paths.apartForGood() },
    story: paths.mendedBefore,
  },
  {
    rule: "whoever was found gone asks the peer that has taken at once, and is not apart from one that answers",
    sabotage: { plan: (plan) => withStations(plan, (one) => ({ ...one, reportedUsGone: false })) },
    story: paths.foundGoneBefore,
  },
];
