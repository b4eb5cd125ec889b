/** Mutations of the rules for take-overs and hand-overs (see table.ts). */
import type { VirtualIP } from "../../../../lib/model/virtual-ip.ts";
import type { AddressState } from "../../../../speaker/election/state.ts";
import type { SpeakerInput, SpeakerState } from "../../../../speaker/node/state.ts";
import { leftToTheFirst } from "../stories/leave.ts";
import * as moves from "../stories/moves.ts";
import { withoutDoubt } from "./records.ts";
import type { Broken } from "./table.ts";

export function withAddresses(state: SpeakerState, change: (one: AddressState) => AddressState): SpeakerState {
  return { ...state, addresses: new Map([...state.addresses].map(([name, one]) => [name, change(one)])) };
}

/** The VirtualIP that an input carries, from any source. */
function objectOf(input: SpeakerInput): VirtualIP | undefined {
  if (input.type === "virtual-ip") return input.vip;
  if (input.type === "written" && input.result.kind === "ok") return input.result.vip;
  return input.type === "read" && input.result.kind === "found" ? input.result.vip : undefined;
}

/** Gives the VirtualIP in a watch event the UID that the speaker already knows. */
function sameUid(input: SpeakerInput, state: SpeakerState): SpeakerInput {
  if (input.type !== "virtual-ip" || input.vip === undefined) return input;
  const uid = state.addresses.get(input.name)?.uid ?? input.vip.meta.uid;
  return { ...input, vip: { ...input.vip, meta: { ...input.vip.meta, uid } } };
}

/** Hides from a node that it was recorded as holder after the previous holder's Lease expired. */
function waitsForSilence(input: SpeakerInput, state: SpeakerState): SpeakerInput | undefined {
  const holder = objectOf(input)?.holder;
  return holder?.node === state.node && holder.reason === "holder-lease-expired" ? undefined : input;
}

/** Drops frames about addresses whose take-over is not recorded yet. */
function deafWhileUnrecorded(input: SpeakerInput, state: SpeakerState): SpeakerInput | undefined {
  if (input.type !== "worker" || input.message.type !== "heard") return input;
  const name = state.vipNames.get(input.message.address) ?? "";
  return state.addresses.get(name)?.unrecorded === undefined ? input : undefined;
}

/** Hides from an unrecorded holder that another node was recorded. */
function unrecordedStays(input: SpeakerInput, state: SpeakerState): SpeakerInput | undefined {
  const vip = objectOf(input);
  const taken = state.addresses.get(vip?.meta.name ?? "")?.unrecorded;
  const isAnothers = vip?.holder !== undefined && vip.holder.node !== state.node;
  return isAnothers && taken !== undefined && vip.holder.epoch > taken.epoch ? undefined : input;
}

/** Drops the replies to the probe that precedes resuming without the API server. */
function comesBackUnasked(input: SpeakerInput, state: SpeakerState): SpeakerInput {
  if (input.type !== "worker" || input.message.type !== "probed") return input;
  const name = state.probes.get(input.message.id)?.name ?? "";
  const task = state.addresses.get(name)?.task;
  const isBack = task?.kind === "probe" && task.reason === "resume-without-api";
  return isBack ? { ...input, message: { ...input.message, answers: [] } } : input;
}

function withoutProbes(input: SpeakerInput): SpeakerInput | undefined {
  return input.type === "worker" && input.message.type === "heard" && input.message.how === "probe" ? undefined : input;
}

/** Overrides whether a holder considers itself a last resort already. */
function withLastResort(state: SpeakerState, lastResort: 0 | 1): SpeakerState {
  return withAddresses(state, (one) =>
    one.announcing === undefined ? one : { ...one, announcing: { ...one.announcing, lastResort } },
  );
}

/** Drops the update that removes the last endpoint. */
function withoutLastEndpoint(input: SpeakerInput): SpeakerInput | undefined {
  return input.type === "endpoints" && input.endpoints?.[4].hasAny === false ? undefined : input;
}

export const BROKEN_MOVES: readonly Broken[] = [
  {
    rule: "a hand-over is abandoned if the successor does not announce within a second",
    sabotage: { times: { handOverTimeoutMs: 1_000_000 } },
    story: moves.unheardSuccessor,
  },
  {
    rule: "a successor that did not announce is skipped for a while",
    sabotage: { times: { skipNodeMs: 0 } },
    story: moves.unheardSuccessor,
  },
  {
    rule: "a node that was seen announcing is trusted for five seconds",
    sabotage: { times: { trustAnnouncementMs: 0 } },
    story: leftToTheFirst,
  },
  {
    rule: "the recorded holder announces even while the previous holder still replies",
    sabotage: { input: waitsForSilence },
    story: moves.cutOffForLong,
  },
  {
    rule: "the delay before a voluntary move doubles each time",
    sabotage: {
      state: (state) => withAddresses(state, (one) => ({ ...one, voluntaryMoves: { count: 0, atMs: 0 } })),
    },
    story: moves.comesAndGoes,
  },
  {
    rule: "a preferred node must have been available for 30 s",
    sabotage: { times: { voluntaryBackoffMs: 0 } },
    story: moves.looksIn,
  },
  {
    rule: "a holder that gets the exclude label hands over at once",
    sabotage: { state: (state) => withLastResort(state, 1) },
    story: moves.labelled,
  },
  {
    rule: "a node must have been without the exclude label for 30 s before it is handed an address",
    sabotage: { state: (state) => withLastResort(state, 0) },
    story: moves.labelComesAndGoes,
  },
  {
    rule: "of two nodes that took over at once, the lower-ranked one withdraws",
    sabotage: { input: deafWhileUnrecorded },
    story: moves.bothBegin,
  },
  {
    rule: "the address of a failed node is announced before the take-over is recorded",
    sabotage: { verdict: (verdict) => (verdict.kind === "gone" ? { ...verdict, kind: "addresses" } : verdict) },
    story: moves.diesWithSlowApi,
  },
  {
    rule: "after an etcd restore the record gets an epoch above all earlier ones",
    sabotage: {
      state: (state) => withAddresses(state, (one) => ({ ...one, highestEpoch: one.record?.epoch ?? 0 })),
    },
    story: moves.putBack,
  },
  {
    rule: "a holder that is probed by a peer reads its record",
    sabotage: { input: withoutProbes },
    story: moves.putBackUnseen,
  },
  {
    rule: "a speaker relists when the watch does not deliver its own renewals",
    sabotage: { effects: withoutDoubt },
    story: moves.hushed,
  },
  {
    rule: "a VirtualIP with a new UID belongs to another tenant",
    sabotage: { input: sameUid },
    story: moves.createdAnew,
  },
  {
    rule: "with externalTrafficPolicy Local, a holder whose Node is NotReady hands over",
    sabotage: {
      input: (input) =>
        input.type === "node" && input.node !== undefined ? { ...input, node: { ...input.node, ready: true } } : input,
    },
    story: moves.notReadyWithLocal,
  },
  {
    rule: "a holder announces again when the router comes back",
    sabotage: {
      input: (input) =>
        input.type === "worker" && input.message.type === "back" && input.message.node === "" ? undefined : input,
    },
    story: moves.routerIsBack,
  },
  {
    rule: "a node fault must persist before it causes a move, since other nodes may have it too",
    sabotage: { times: { faultSettleMs: 0 } },
    story: moves.uplinkLostToAll,
  },
  {
    rule: "a Service without endpoints is not announced",
    sabotage: { input: withoutLastEndpoint },
    story: moves.onlyPodRestarts,
  },
  {
    rule: "an unrecorded holder withdraws when another node is recorded",
    sabotage: { input: unrecordedStays },
    story: moves.bothBegin,
  },
  {
    rule: "a node that withdrew in favour of another probes before it resumes",
    sabotage: { input: comesBackUnasked },
    story: moves.cutOffForLong,
  },
  {
    rule: "a node that withdrew in favour of another waits for it to withdraw too before probing",
    sabotage: { times: { resumeRankDelayMs: 0 } },
    story: moves.bothYield,
  },
  {
    rule: "a new holder tolerates announcements in flight from the previous holder",
    sabotage: { times: { declineDelayMs: 0 } },
    story: moves.handedOverInARound,
  },
  {
    rule: "a successor that cannot hold the address waits before declining, while the previous holder still announces",
    sabotage: { times: { declineDelayMs: 0 } },
    story: moves.successorFlickers,
  },
];
