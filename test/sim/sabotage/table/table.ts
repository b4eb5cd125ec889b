/**
 * The main table of mutation tests. Each entry has a protocol rule, the mutation that breaks it, and the scenario that
 * must detect that.
 */
import type { TargetPlan, WatchPlan } from "../../../../speaker/detector/types.ts";
import type { AddressState } from "../../../../speaker/election/state.ts";
import type { SpeakerEffect, SpeakerState } from "../../../../speaker/node/state.ts";
import type { Sabotage } from "../sabotage.ts";
import * as stories from "../stories/common.ts";
import * as leaving from "../stories/leave.ts";
import * as off from "../stories/off.ts";
import * as wide from "../stories/wide.ts";

export interface Broken {
  readonly rule: string;
  readonly sabotage: Sabotage;
  readonly story: stories.SabotageStory;
}

/** Makes the first candidate claim addresses that a live node holds. */
function takeBack(effects: readonly SpeakerEffect[], state: SpeakerState, now: number): readonly SpeakerEffect[] {
  const claims = [...state.addresses.values()].flatMap((one): readonly SpeakerEffect[] => {
    const first = state.placements.get(one.name)?.ordered[0];
    const { record, task } = one;
    const isIdle = task.kind === "none" && record !== undefined && now > one.recordSeenMs + 2_000;
    if (first?.node !== state.node || !isIdle || record.node === state.node || record.node === "") return [];
    const holder = { ...first, from: "", epoch: record.epoch + 1, reason: "first-holder" };
    const { name, uid, resourceVersion } = one;
    const about = { name, uid, resourceVersion, fromEpoch: record.epoch, hasNoStatus: false, holder };
    return [{ type: "compare-and-set", ...about }];
  });
  return [...effects, ...claims];
}

function justMoved(addresses: Iterable<AddressState>, now: number): boolean {
  return [...addresses].some((one) => one.record !== undefined && now < one.recordSeenMs + 30_000);
}

/** Applies `change` to every target of a watch plan. */
export function withStations(plan: WatchPlan, change: (one: TargetPlan) => TargetPlan): WatchPlan {
  return { segments: plan.segments.map((segment) => ({ ...segment, targets: segment.targets.map(change) })) };
}

export const BROKEN: readonly Broken[] = [
  {
    rule: "the API server rejects a write based on a stale epoch",
    sabotage: { ignoresEpoch: true },
    story: stories.twoTakers,
  },
  {
    rule: "an address removed from the table gets no replies",
    sabotage: { neverYields: true },
    story: stories.handOver,
  },
  { rule: "the worker receives other nodes' announcements", sabotage: { deaf: true }, story: stories.splitWithoutApi },
  {
    rule: "a holder that sees a peer announce its address confirms the record or withdraws",
    sabotage: {
      input: (input) => {
        if (input.type !== "worker" || input.message.type !== "heard") return input;
        return input.message.how === "announcement" ? undefined : input;
      },
    },
    story: stories.splitWithoutApi,
  },
  {
    rule: "the worker withdraws by itself when its main thread is unresponsive",
    sabotage: { waitsForMain: true },
    story: stories.stuckAtHealing,
  },
  {
    rule: "a verdict needs proof of the node's own connectivity",
    sabotage: { verdict: (verdict) => ({ ...verdict, seen: verdict.stations }) },
    story: stories.deadPortBeside,
  },
  {
    rule: "one unresponsive address does not mean that its node failed",
    sabotage: {
      verdict: (verdict) =>
        verdict.kind === "addresses" ? { ...verdict, kind: "gone", seen: verdict.stations } : verdict,
    },
    story: stories.oneAddressSilent,
  },
  {
    rule: "a node whose kernel replies is not declared failed, only its speaker is",
    sabotage: {
      verdict: (verdict) =>
        verdict.kind === "silent" ? { ...verdict, kind: "gone", seen: verdict.stations } : verdict,
    },
    story: stories.restartAtHome,
  },
  {
    rule: "an unresponsive speaker gets two seconds to come back",
    sabotage: { times: { speakerRestartGraceMs: 0 } },
    story: stories.restartAtHome,
  },
  {
    rule: "the reply timeout grows with the round-trip time",
    sabotage: {
      detector: (state) => {
        const stations = [...state.targets].map(([key, one]) => {
          return [key, { ...one, rtt: { ...one.rtt, worstMs: 0, previousWorstMs: 0 } }] as const;
        });
        return { ...state, targets: new Map(stations) };
      },
    },
    story: stories.slowAnswers,
  },
  {
    rule: "queued frames are read before timeouts are evaluated",
    sabotage: { judgesUnread: true },
    story: stories.starvedWatchers,
  },
  {
    rule: "the second candidate waits for the first",
    sabotage: { times: { detectorRankDelayMs: 0 } },
    story: stories.oneTaker,
  },
  { rule: "requests queued during a stall get no reply", sabotage: { answersBacklog: true }, story: stories.frozen },
  {
    rule: "the record of a hand-over names the previous holder",
    sabotage: { forgetsFrom: true },
    story: stories.handOver,
  },
  {
    rule: "a successor is handed no more addresses than it can announce in time",
    sabotage: { times: { announceBudgetMs: 1_000_000 } },
    story: wide.manyHandedOver,
  },
  { rule: "a Lease shows that its node is shutting down", sabotage: { forgetsLeaving: true }, story: stories.twoLeave },
  {
    rule: "successors start as soon as a Lease shows that its node is shutting down",
    sabotage: { forgetsLeaving: true },
    story: leaving.leftWithSlowApi,
  },
  {
    rule: "a node that shuts down gives its successors a second before it writes records",
    sabotage: { times: { leavingGraceMs: 0 } },
    story: leaving.leavesAsAnotherDies,
  },
  {
    rule: "a successor tolerates announcements in flight from the node that is shutting down",
    sabotage: { times: { inFlightGraceMs: 0 } },
    story: leaving.leavesInARound,
  },
  {
    rule: "an address does not move back to a node that returns",
    sabotage: { effects: takeBack },
    story: stories.returns,
  },
  {
    rule: "a node that never replied cannot be declared failed",
    sabotage: {
      detector: (state) => {
        const stations = [...state.targets].map(([key, one]) => {
          return [key, { ...one, hasSpeakerReplied: true, lastReplyMs: one.lastReplyMs ?? 0 }] as const;
        });
        return { ...state, targets: new Map(stations) };
      },
    },
    story: stories.privateVlan,
  },
  {
    rule: "a node that is off does not count towards the quorum",
    sabotage: { plan: (plan) => withStations(plan, (one) => ({ ...one, countsForQuorum: true })) },
    story: off.oneOfThreeIsOff,
  },
  {
    rule: "an unresponsive node with a live Lease counts towards the quorum",
    sabotage: { verdict: (verdict) => ({ ...verdict, stations: verdict.seen + 1 }) },
    story: off.twoAgainstTwo,
  },
  {
    rule: "a node that replies without a Lease proves connectivity but has no vote",
    sabotage: {
      verdict: ({ seen, stations, beside, ...verdict }) => {
        return { ...verdict, seen: seen + beside, stations: stations + beside, beside: 0 };
      },
    },
    story: off.oneBesideOnEachSide,
  },
  {
    rule: "a gateway that is off does not count towards the quorum",
    sabotage: {
      detector: (state) => {
        const lastMs = Math.max(...[...state.targets.values()].map((one) => one.lastReplyMs ?? 0));
        const stations = [...state.targets].map(([key, one]) => {
          const isSilent = one.plan.node === "" && one.lastReplyMs !== undefined && one.lastReplyMs < lastMs - 2_000;
          return [key, isSilent ? { ...one, lastReplyMs: lastMs - 2_000 } : one] as const;
        });
        return { ...state, targets: new Map(stations) };
      },
    },
    story: off.gatewayIsOff,
  },
  {
    rule: "a gateway that stops replying together with the holder counts towards the quorum",
    sabotage: {
      plan: (plan) =>
        withStations(plan, (one) => ({ ...one, countsForQuorum: one.countsForQuorum && one.node !== "" })),
    },
    story: off.gatewayStaysWithTheHolder,
  },
  {
    rule: "a node that is off is not assigned as a watcher",
    sabotage: { plan: (plan) => off.ringOfAll(plan, ["n1", "n2", "n3", "n4", "n5", "n6"]) },
    story: off.followersAreOff,
  },
  {
    rule: "a holder that replies keeps its addresses until its Node is NotReady",
    sabotage: {
      input: (input) =>
        input.type === "node" && input.node !== undefined ? { ...input, node: { ...input.node, ready: false } } : input,
    },
    story: stories.cutOff,
  },
  {
    rule: "earlier moves never delay the take-over of an unannounced address",
    sabotage: {
      input: (input, state, now) => {
        const isVerdict = input.type === "worker" && input.message.type === "verdict";
        return isVerdict && justMoved(state.addresses.values(), now) ? undefined : input;
      },
    },
    story: stories.threeDeaths,
  },
  {
    rule: "a verdict applies only to records that are older than it",
    sabotage: {
      state: (state, now) => {
        const verdicts = [...state.verdicts].map(([key, one]) => [key, { ...one, reportedMs: now + 1_000 }] as const);
        return { ...state, verdicts: new Map(verdicts) };
      },
    },
    story: stories.backInTime,
  },
  {
    rule: "the holder announces again when a failed node returns",
    sabotage: {
      input: (input) => (input.type === "worker" && input.message.type === "back" ? undefined : input),
    },
    story: stories.pausedWithoutApi,
  },
  {
    rule: "a node that takes over an address sends announcements",
    sabotage: {
      effects: (effects) => effects.filter((effect) => effect.type !== "worker" || effect.message.type !== "announce"),
    },
    story: stories.deadNode,
  },
  {
    rule: "a verdict applies only to the interface on which it was reached",
    sabotage: { verdict: (verdict) => ({ ...verdict, interface: "eth0" }) },
    story: wide.oneInterface,
  },
  {
    rule: "connectivity is proved per interface",
    sabotage: {
      verdict: (verdict) => (verdict.interface === "eth1" ? { ...verdict, seen: verdict.stations } : verdict),
    },
    story: wide.deafOnOne,
  },
  {
    rule: "the release is recorded only after the worker has stopped replying",
    sabotage: { state: (state) => ({ ...state, appliedGeneration: state.generation + 1 }) },
    story: stories.deleted,
  },
];
