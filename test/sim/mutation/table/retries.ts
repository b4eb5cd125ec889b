/** Mutations of the rules for retries and back-offs (see table.ts). */
import type { AddressState } from "../../../../speaker/layer2/election/state.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import * as retries from "../scenarios/retries.ts";
import { withAddresses } from "./moves.ts";
import { mapTargets } from "./network.ts";
import type { MutationCase } from "./table.ts";

/** Hides from an announcing node that another node was recorded. */
function hideOtherHolders(input: SpeakerInput, state: SpeakerState): SpeakerInput | undefined {
  if (input.type !== "virtual-ip") return input;
  const isServing = state.addresses.get(input.name)?.announcing !== undefined;
  return isServing && input.vip?.holder?.node !== state.node ? undefined : input;
}

function withoutOutcome(address: AddressState): AddressState {
  return address.pendingRead?.reason === "write-outcome" ? { ...address, pendingRead: undefined } : address;
}

/** Treats a MAC as foreign as soon as no Lease lists it. */
function withoutFormerMacs(state: SpeakerState): SpeakerState {
  const { peerLeases } = state;
  const macOwners = new Map([...state.macOwners].filter(([mac]) => peerLeases.macs.get(mac)?.lastSeenMs === undefined));
  return { ...state, macOwners };
}

/** Withdraws every address as soon as shutdown begins. */
function withdrawOnShutdown(effects: readonly SpeakerEffect[], state: SpeakerState): readonly SpeakerEffect[] {
  const emptyTable = { type: "table", generation: state.generation, entries: [] } as const;
  return state.shutdown !== undefined ? [...effects, { type: "worker", message: emptyTable }] : effects;
}

export const RETRY_MUTATIONS: readonly MutationCase[] = [
  {
    rule: "two nodes on a one-way path do not keep taking an address from each other",
    mutation: { state: (state) => ({ ...state, brokenPaths: new Map() }) },
    scenario: retries.oneWayPath,
  },
  {
    rule: "a speaker that sees a higher epoch withdraws within one step",
    mutation: { input: hideOtherHolders },
    scenario: retries.recordedWithoutAnnouncement,
  },
  {
    rule: "the worker stops replying when its speaker sees a higher epoch",
    mutation: { neverWithdraws: true },
    scenario: retries.recordedWithoutAnnouncement,
  },
  {
    rule: "after a Lease expires, candidates take turns one second apart",
    mutation: { times: { leaseRankDelayMs: 0 } },
    scenario: retries.rankOrderAfterLeaseExpiry,
  },
  {
    rule: "a holder without API access is probed again after three seconds",
    mutation: { times: { cutOffRetryMs: 60_000 } },
    scenario: retries.diesAfterReplying,
  },
  {
    rule: "a node that withdrew probes again two seconds after getting a reply",
    mutation: { times: { peerRetryMs: 60_000 } },
    scenario: retries.newHolderDies,
  },
  {
    rule: "the record is read again after a rejected write",
    mutation: { state: (state) => withAddresses(state, withoutOutcome) },
    scenario: retries.staleWriteRejected,
  },
  {
    rule: "alarms trigger at most one burst a second per pair of nodes",
    mutation: {
      detector: (state) => mapTargets(state, (target) => ({ ...target, lastBurstMs: Number.NEGATIVE_INFINITY })),
    },
    scenario: retries.manyAlarms,
  },
  {
    rule: "a MAC that was in a Lease within the last hour belongs to a peer",
    mutation: { state: withoutFormerMacs },
    scenario: retries.withoutLease,
  },
  {
    rule: "a node that shuts down without a successor announces until its process exits",
    mutation: { effects: withdrawOnShutdown },
    scenario: retries.onlyNodeShutsDown,
  },
];
