/** Mutations of the rules for retries and back-offs (see table.ts). */
import type { AddressState } from "../../../../speaker/election/state.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState } from "../../../../speaker/node/state.ts";
import * as retries from "../stories/retries.ts";
import { withAddresses } from "./moves.ts";
import type { Broken } from "./table.ts";
import { eachStation } from "./wire.ts";

/** Hides from an announcing node that another node was recorded. */
function othersUnread(input: SpeakerInput, state: SpeakerState): SpeakerInput | undefined {
  if (input.type !== "virtual-ip") return input;
  const isServing = state.addresses.get(input.name)?.announcing !== undefined;
  return isServing && input.vip?.holder?.node !== state.node ? undefined : input;
}

function withoutOutcome(one: AddressState): AddressState {
  return one.pendingRead?.reason === "write-outcome" ? { ...one, pendingRead: undefined } : one;
}

/** Treats a MAC as foreign as soon as no Lease lists it. */
function withoutFormerMacs(state: SpeakerState): SpeakerState {
  const { peerLeases } = state;
  const macOwners = new Map([...state.macOwners].filter(([mac]) => peerLeases.macs.get(mac)?.lastSeenMs === undefined));
  return { ...state, macOwners };
}

/** Withdraws every address as soon as shutdown begins. */
function silentAsItLeaves(effects: readonly SpeakerEffect[], state: SpeakerState): readonly SpeakerEffect[] {
  const silence = { type: "table", generation: state.generation, entries: [] } as const;
  return state.shutdown !== undefined ? [...effects, { type: "worker", message: silence }] : effects;
}

export const BROKEN_RETRIES: readonly Broken[] = [
  {
    rule: "two nodes on a one-way path do not keep taking an address from each other",
    sabotage: { state: (state) => ({ ...state, brokenPaths: new Map() }) },
    story: retries.oneWayPath,
  },
  {
    rule: "a speaker that sees a higher epoch withdraws within one step",
    sabotage: { input: othersUnread },
    story: retries.recordedUnheard,
  },
  {
    rule: "the worker stops replying when its speaker sees a higher epoch",
    sabotage: { neverYields: true },
    story: retries.recordedUnheard,
  },
  {
    rule: "after a Lease expires, candidates take turns one second apart",
    sabotage: { times: { leaseRankDelayMs: 0 } },
    story: retries.turnsByLease,
  },
  {
    rule: "a holder without API access is probed again after three seconds",
    sabotage: { times: { cutOffRetryMs: 60_000 } },
    story: retries.diesAfterItAnswered,
  },
  {
    rule: "a node that withdrew probes again two seconds after getting a reply",
    sabotage: { times: { peerRetryMs: 60_000 } },
    story: retries.otherOneDies,
  },
  {
    rule: "the record is read again after a rejected write",
    sabotage: { state: (state) => withAddresses(state, withoutOutcome) },
    story: retries.refusedUnseen,
  },
  {
    rule: "alarms trigger at most one burst a second per pair of nodes",
    sabotage: { detector: (state) => eachStation(state, (one) => ({ ...one, lastBurstMs: Number.NEGATIVE_INFINITY })) },
    story: retries.manyAlarms,
  },
  {
    rule: "a MAC that was in a Lease within the last hour belongs to a peer",
    sabotage: { state: withoutFormerMacs },
    story: retries.withoutLease,
  },
  {
    rule: "a node that shuts down without a successor announces until its process exits",
    sabotage: { effects: silentAsItLeaves },
    story: retries.leavesAlone,
  },
];
