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
    rule: "a successor that is not heard within a second is given up (F10)",
    sabotage: { times: { handOverTimeoutMs: 1_000_000 } },
    story: moves.unheardSuccessor,
  },
  {
    rule: "a successor that was not heard is passed over for a while (F10)",
    sabotage: { times: { skipNodeMs: 0 } },
    story: moves.unheardSuccessor,
  },
  {
    rule: "whoever was heard to announce is believed for five seconds (S2)",
    sabotage: { times: { trustAnnouncementMs: 0 } },
    story: leftToTheFirst,
  },
  {
    rule: "whom the record names announces, though its predecessor answers still (E10)",
    sabotage: { input: waitsForSilence },
    story: moves.cutOffForLong,
  },
  {
    rule: "moves by choice wait twice as long each time (E13)",
    sabotage: {
      state: (state) => withAddresses(state, (one) => ({ ...one, voluntaryMoves: { count: 0, atMs: 0 } })),
    },
    story: moves.comesAndGoes,
  },
  {
    rule: "a preferred node must have been there for half a minute (E13)",
    sabotage: { times: { voluntaryBackoffMs: 0 } },
    story: moves.looksIn,
  },
  {
    rule: "a holder that gets the exclude label hands over at once (E19)",
    sabotage: { state: (state) => withLastResort(state, 1) },
    story: moves.labelled,
  },
  {
    rule: "who comes back without the exclude label must have been there for half a minute (E19)",
    sabotage: { state: (state) => withLastResort(state, 0) },
    story: moves.labelComesAndGoes,
  },
  {
    rule: "of two that have begun the one that comes later in the order yields (E7)",
    sabotage: { input: deafWhileUnrecorded },
    story: moves.bothBegin,
  },
  {
    rule: "what the wire finds lost is answered before it is recorded (F5)",
    sabotage: { verdict: (verdict) => (verdict.kind === "gone" ? { ...verdict, kind: "addresses" } : verdict) },
    story: moves.diesWithSlowApi,
  },
  {
    rule: "after a store was put back the record gets an epoch above all that were seen (F6)",
    sabotage: {
      state: (state) => withAddresses(state, (one) => ({ ...one, highestEpoch: one.record?.epoch ?? 0 })),
    },
    story: moves.putBack,
  },
  {
    rule: "who answers a peer's first question reads its record (F6)",
    sabotage: { input: withoutProbes },
    story: moves.putBackUnseen,
  },
  {
    rule: "own renewals that do not come through the watch have everything listed anew (F7)",
    sabotage: { effects: withoutDoubt },
    story: moves.hushed,
  },
  {
    rule: "another uid under the same name is another tenant's address (A1)",
    sabotage: { input: sameUid },
    story: moves.createdAnew,
  },
  {
    rule: "where only local endpoints carry traffic a holder whose Node is not Ready hands over (F12)",
    sabotage: {
      input: (input) =>
        input.type === "node" && input.node !== undefined ? { ...input, node: { ...input.node, ready: true } } : input,
    },
    story: moves.notReadyWithLocal,
  },
  {
    rule: "whoever hears the router again tells what it holds (F3)",
    sabotage: {
      input: (input) =>
        input.type === "worker" && input.message.type === "back" && input.message.node === "" ? undefined : input,
    },
    story: moves.routerIsBack,
  },
  {
    rule: "a fault of a node counts when it has lasted: others may find the same (E9)",
    sabotage: { times: { faultSettleMs: 0 } },
    story: moves.uplinkLostToAll,
  },
  {
    rule: "nobody answers for a Service without an endpoint (F12)",
    sabotage: { input: withoutLastEndpoint },
    story: moves.onlyPodRestarts,
  },
  {
    rule: "an unrecorded holder loses to any record (rule Y)",
    sabotage: { input: unrecordedStays },
    story: moves.bothBegin,
  },
  {
    rule: "whoever fell silent for another asks the wire before it comes back (rule Y)",
    sabotage: { input: comesBackUnasked },
    story: moves.cutOffForLong,
  },
  {
    rule: "whoever fell silent for another leaves it the time to yield, too, before it asks (rule Y)",
    sabotage: { times: { resumeRankDelayMs: 0 } },
    story: moves.bothYield,
  },
  {
    rule: "rounds of the one that hands over may be under way as its successor begins (F10)",
    sabotage: { times: { declineDelayMs: 0 } },
    story: moves.handedOverInARound,
  },
  {
    rule: "a successor that cannot hold the address leaves it for a while to the one that answers still (F10)",
    sabotage: { times: { declineDelayMs: 0 } },
    story: moves.successorFlickers,
  },
];
