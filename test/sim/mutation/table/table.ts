/**
 * The main table of mutation tests. Each entry has a protocol rule, the mutation that breaks it, and the scenario that
 * must detect that.
 */
import { orderCandidates } from "../../../../speaker/layer2/candidates/order.ts";
import type { TargetPlan, WatchPlan } from "../../../../speaker/layer2/detector/types.ts";
import type { AddressState } from "../../../../speaker/layer2/election/state.ts";
import type { SpeakerEffect, SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import type { Mutation } from "../mutation.ts";
import * as scenarios from "../scenarios/common.ts";
import * as large from "../scenarios/large-clusters.ts";
import * as quorum from "../scenarios/quorum.ts";
import * as shutdown from "../scenarios/shutdown.ts";

export interface MutationCase {
  readonly rule: string;
  readonly mutation: Mutation;
  readonly scenario: scenarios.MutationScenario;
}

/** Makes the first candidate claim addresses that a live node holds. */
function preemptHolder(effects: readonly SpeakerEffect[], state: SpeakerState, now: number): readonly SpeakerEffect[] {
  const claims = [...state.addresses.values()].flatMap((address): readonly SpeakerEffect[] => {
    const placement = state.placements.get(address.name);
    const first = placement && orderCandidates(placement)[0];
    const { record, task } = address;
    const isIdle = task.kind === "none" && record !== undefined && now > address.recordSeenMs + 2_000;
    if (first?.node !== state.node || !isIdle || record.node === state.node || record.node === "") return [];
    const holder = { ...first, from: "", epoch: record.epoch + 1, reason: "first-holder" };
    const { name, uid, resourceVersion } = address;
    const about = { name, uid, resourceVersion, fromEpoch: record.epoch, hasNoStatus: false, holder };
    return [{ type: "compare-and-set", ...about }];
  });
  return [...effects, ...claims];
}

function justMoved(addresses: Iterable<AddressState>, now: number): boolean {
  return [...addresses].some((address) => address.record !== undefined && now < address.recordSeenMs + 30_000);
}

/** Applies `change` to every target of a watch plan. */
export function mapPlanTargets(plan: WatchPlan, change: (target: TargetPlan) => TargetPlan): WatchPlan {
  return { segments: plan.segments.map((segment) => ({ ...segment, targets: segment.targets.map(change) })) };
}

export const CORE_MUTATIONS: readonly MutationCase[] = [
  {
    rule: "the API server rejects a write based on a stale epoch",
    mutation: { ignoresEpoch: true },
    scenario: scenarios.simultaneousTakeOver,
  },
  {
    rule: "an address removed from the table gets no replies",
    mutation: { neverWithdraws: true },
    scenario: scenarios.handOver,
  },
  {
    rule: "the worker receives other nodes' announcements",
    mutation: { ignoresAnnouncements: true },
    scenario: scenarios.splitWithoutApi,
  },
  {
    rule: "a holder that sees a peer announce its address confirms the record or withdraws",
    mutation: {
      input: (input) => {
        if (input.type !== "worker" || input.message.type !== "heard") return input;
        return input.message.how === "announcement" ? undefined : input;
      },
    },
    scenario: scenarios.splitWithoutApi,
  },
  {
    rule: "the worker withdraws by itself when its main thread is unresponsive",
    mutation: { waitsForMain: true },
    scenario: scenarios.stalledWhenPartitionHeals,
  },
  {
    rule: "a verdict needs proof of the node's own connectivity",
    mutation: { verdict: (verdict) => ({ ...verdict, seen: verdict.stations }) },
    scenario: scenarios.deadPortOnStandby,
  },
  {
    rule: "one unresponsive address does not mean that its node failed",
    mutation: {
      verdict: (verdict) =>
        verdict.kind === "addresses" ? { ...verdict, kind: "gone", seen: verdict.stations } : verdict,
    },
    scenario: scenarios.oneAddressUnresponsive,
  },
  {
    rule: "a node whose kernel replies is not declared failed, only its speaker is",
    mutation: {
      verdict: (verdict) =>
        verdict.kind === "silent" ? { ...verdict, kind: "gone", seen: verdict.stations } : verdict,
    },
    scenario: scenarios.containerRestart,
  },
  {
    rule: "an unresponsive speaker gets two seconds to come back",
    mutation: { times: { speakerRestartGraceMs: 0 } },
    scenario: scenarios.containerRestart,
  },
  {
    rule: "the reply timeout grows with the round-trip time",
    mutation: {
      detector: (state) => {
        const stations = [...state.targets].map(([key, target]) => {
          return [key, { ...target, rtt: { ...target.rtt, worstMs: 0, previousWorstMs: 0 } }] as const;
        });
        return { ...state, targets: new Map(stations) };
      },
    },
    scenario: scenarios.slowReplies,
  },
  {
    rule: "queued frames are read before timeouts are evaluated",
    mutation: { evaluatesBeforeReading: true },
    scenario: scenarios.starvedWatchers,
  },
  {
    rule: "the second candidate waits for the first",
    mutation: { times: { detectorRankDelayMs: 0 } },
    scenario: scenarios.singleTakeOver,
  },
  {
    rule: "requests queued during a stall get no reply",
    mutation: { repliesToBacklog: true },
    scenario: scenarios.frozen,
  },
  {
    rule: "the record of a hand-over names the previous holder",
    mutation: { omitsFrom: true },
    scenario: scenarios.handOver,
  },
  {
    rule: "a successor is handed no more addresses than it can announce in time",
    mutation: { times: { announceBudgetMs: 1_000_000 } },
    scenario: large.manyHandedOver,
  },
  {
    rule: "a Lease shows that its node is shutting down",
    mutation: { omitsLeaving: true },
    scenario: scenarios.handOverDuringShutdown,
  },
  {
    rule: "successors start as soon as a Lease shows that its node is shutting down",
    mutation: { omitsLeaving: true },
    scenario: shutdown.shutdownWithSlowApi,
  },
  {
    rule: "a node that shuts down gives its successors a second before it writes records",
    mutation: { times: { leavingGraceMs: 0 } },
    scenario: shutdown.shutdownAsPeerDies,
  },
  {
    rule: "a successor tolerates announcements in flight from the node that is shutting down",
    mutation: { times: { inFlightGraceMs: 0 } },
    scenario: shutdown.shutdownWithCrossingAnnouncements,
  },
  {
    rule: "an address does not move back to a node that returns",
    mutation: { effects: preemptHolder },
    scenario: scenarios.holderReturns,
  },
  {
    rule: "a node that never replied cannot be declared failed",
    mutation: {
      detector: (state) => {
        const stations = [...state.targets].map(([key, target]) => {
          return [key, { ...target, hasSpeakerReplied: true, lastReplyMs: target.lastReplyMs ?? 0 }] as const;
        });
        return { ...state, targets: new Map(stations) };
      },
    },
    scenario: scenarios.privateVlan,
  },
  {
    rule: "a node that is off does not count towards the quorum",
    mutation: { plan: (plan) => mapPlanTargets(plan, (target) => ({ ...target, countsForQuorum: true })) },
    scenario: quorum.oneOfThreeIsOff,
  },
  {
    rule: "an unresponsive node with a live Lease counts towards the quorum",
    mutation: { verdict: (verdict) => ({ ...verdict, stations: verdict.seen + 1 }) },
    scenario: quorum.twoAgainstTwo,
  },
  {
    rule: "a node that replies without a Lease proves connectivity but has no vote",
    mutation: {
      verdict: ({ seen, stations, beside, ...verdict }) => {
        return { ...verdict, seen: seen + beside, stations: stations + beside, beside: 0 };
      },
    },
    scenario: quorum.deadSpeakerOnEachSide,
  },
  {
    rule: "a gateway that is off does not count towards the quorum",
    mutation: {
      detector: (state) => {
        const lastMs = Math.max(...[...state.targets.values()].map((target) => target.lastReplyMs ?? 0));
        const stations = [...state.targets].map(([key, target]) => {
          const isSilent =
            target.plan.node === "" && target.lastReplyMs !== undefined && target.lastReplyMs < lastMs - 2_000;
          return [key, isSilent ? { ...target, lastReplyMs: lastMs - 2_000 } : target] as const;
        });
        return { ...state, targets: new Map(stations) };
      },
    },
    scenario: quorum.gatewayIsOff,
  },
  {
    rule: "a gateway that stops replying together with the holder counts towards the quorum",
    mutation: {
      plan: (plan) =>
        mapPlanTargets(plan, (target) => ({
          ...target,
          countsForQuorum: target.countsForQuorum && target.node !== "",
        })),
    },
    scenario: quorum.gatewayStaysWithTheHolder,
  },
  {
    rule: "a node that is off is not assigned as a watcher",
    mutation: { plan: (plan) => quorum.ringOfAll(plan, ["n1", "n2", "n3", "n4", "n5", "n6"]) },
    scenario: quorum.watchersAreOff,
  },
  {
    rule: "a holder that replies keeps its addresses until its Node is NotReady",
    mutation: {
      input: (input) =>
        input.type === "node" && input.node !== undefined ? { ...input, node: { ...input.node, ready: false } } : input,
    },
    scenario: scenarios.cutOff,
  },
  {
    rule: "earlier moves never delay the take-over of an unannounced address",
    mutation: {
      input: (input, state, now) => {
        const isVerdict = input.type === "worker" && input.message.type === "verdict";
        return isVerdict && justMoved(state.addresses.values(), now) ? undefined : input;
      },
    },
    scenario: scenarios.threeDeaths,
  },
  {
    rule: "a verdict applies only to records that are older than it",
    mutation: {
      state: (state, now) => {
        const verdicts = [...state.verdicts].map(
          ([key, verdict]) => [key, { ...verdict, reportedMs: now + 1_000 }] as const,
        );
        return { ...state, verdicts: new Map(verdicts) };
      },
    },
    scenario: scenarios.newRecordDuringGrace,
  },
  {
    rule: "the holder announces again when a failed node returns",
    mutation: {
      input: (input) => (input.type === "worker" && input.message.type === "back" ? undefined : input),
    },
    scenario: scenarios.pausedWithoutApi,
  },
  {
    rule: "a node that takes over an address sends announcements",
    mutation: {
      effects: (effects) => effects.filter((effect) => effect.type !== "worker" || effect.message.type !== "announce"),
    },
    scenario: scenarios.deadNode,
  },
  {
    rule: "a verdict applies only to the interface on which it was reached",
    mutation: { verdict: (verdict) => ({ ...verdict, interface: "eth0" }) },
    scenario: large.oneInterface,
  },
  {
    rule: "connectivity is proved per interface",
    mutation: {
      verdict: (verdict) => (verdict.interface === "eth1" ? { ...verdict, seen: verdict.stations } : verdict),
    },
    scenario: large.isolatedOnOneInterface,
  },
  {
    rule: "the release is recorded only after the worker has stopped replying",
    mutation: { state: (state) => ({ ...state, appliedGeneration: state.generation + 1 }) },
    scenario: scenarios.deleted,
  },
];
