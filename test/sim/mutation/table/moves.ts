/** Mutations of the rules for take-overs and hand-overs (see table.ts). */
import type { VirtualIP } from "../../../../lib/model/virtual-ip.ts";
import type { AddressState } from "../../../../speaker/layer2/election/state.ts";
import type { SpeakerInput, SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import * as moves from "../scenarios/moves.ts";
import { defersToFirstCandidate } from "../scenarios/shutdown.ts";
import { withoutRelist } from "./records.ts";
import type { MutationCase } from "./table.ts";

export function withAddresses(state: SpeakerState, change: (address: AddressState) => AddressState): SpeakerState {
  return { ...state, addresses: new Map([...state.addresses].map(([name, address]) => [name, change(address)])) };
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
function hideLeaseTakeOver(input: SpeakerInput, state: SpeakerState): SpeakerInput | undefined {
  const holder = objectOf(input)?.holder;
  return holder?.node === state.node && holder.reason === "holder-lease-expired" ? undefined : input;
}

/** Drops frames about addresses whose take-over is not recorded yet. */
function dropFramesWhileUnrecorded(input: SpeakerInput, state: SpeakerState): SpeakerInput | undefined {
  if (input.type !== "worker" || input.message.type !== "heard") return input;
  const name = state.vipNames.get(input.message.address) ?? "";
  return state.addresses.get(name)?.unrecorded === undefined ? input : undefined;
}

/** Hides from an unrecorded holder that another node was recorded. */
function hideRecordFromUnrecordedHolder(input: SpeakerInput, state: SpeakerState): SpeakerInput | undefined {
  const vip = objectOf(input);
  const taken = state.addresses.get(vip?.meta.name ?? "")?.unrecorded;
  const isAnothers = vip?.holder !== undefined && vip.holder.node !== state.node;
  return isAnothers && taken !== undefined && vip.holder.epoch > taken.epoch ? undefined : input;
}

/** Drops the replies to the probe that precedes resuming without the API server. */
function dropResumeReplies(input: SpeakerInput, state: SpeakerState): SpeakerInput {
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
  return withAddresses(state, (address) =>
    address.announcing === undefined ? address : { ...address, announcing: { ...address.announcing, lastResort } },
  );
}

/** Drops the update that removes the last endpoint. */
function withoutLastEndpoint(input: SpeakerInput): SpeakerInput | undefined {
  return input.type === "endpoints" && input.endpoints?.[4].hasAny === false ? undefined : input;
}

export const MOVE_MUTATIONS: readonly MutationCase[] = [
  {
    rule: "a hand-over is abandoned if the successor does not announce within a second",
    mutation: { times: { handOverTimeoutMs: 1_000_000 } },
    scenario: moves.unresponsiveSuccessor,
  },
  {
    rule: "a successor that did not announce is skipped for a while",
    mutation: { times: { skipNodeMs: 0 } },
    scenario: moves.unresponsiveSuccessor,
  },
  {
    rule: "a node that was seen announcing is trusted for five seconds",
    mutation: { times: { trustAnnouncementMs: 0 } },
    scenario: defersToFirstCandidate,
  },
  {
    rule: "the recorded holder announces even while the previous holder still replies",
    mutation: { input: hideLeaseTakeOver },
    scenario: moves.cutOffForLong,
  },
  {
    rule: "the delay before a voluntary move doubles each time",
    mutation: {
      state: (state) => withAddresses(state, (address) => ({ ...address, voluntaryMoves: { count: 0, atMs: 0 } })),
    },
    scenario: moves.preferredNodeFlaps,
  },
  {
    rule: "a preferred node must have been available for 30 s",
    mutation: { times: { voluntaryBackoffMs: 0 } },
    scenario: moves.brieflyPreferred,
  },
  {
    rule: "a holder that gets the exclude label hands over at once",
    mutation: { state: (state) => withLastResort(state, 1) },
    scenario: moves.holderExcluded,
  },
  {
    rule: "a node must have been without the exclude label for 30 s before it is handed an address",
    mutation: { state: (state) => withLastResort(state, 0) },
    scenario: moves.labelComesAndGoes,
  },
  {
    rule: "of two nodes that took over at once, the lower-ranked one withdraws",
    mutation: { input: dropFramesWhileUnrecorded },
    scenario: moves.bothStartAnnouncing,
  },
  {
    rule: "the address of a failed node is announced before the take-over is recorded",
    mutation: { verdict: (verdict) => (verdict.kind === "gone" ? { ...verdict, kind: "addresses" } : verdict) },
    scenario: moves.diesWithSlowApi,
  },
  {
    rule: "after an etcd restore the record gets an epoch above all earlier ones",
    mutation: {
      state: (state) => withAddresses(state, (address) => ({ ...address, highestEpoch: address.record?.epoch ?? 0 })),
    },
    scenario: moves.etcdRestored,
  },
  {
    rule: "a holder that is probed by a peer reads its record",
    mutation: { input: withoutProbes },
    scenario: moves.etcdRestoredUnnoticed,
  },
  {
    rule: "a speaker relists when the watch does not deliver its own renewals",
    mutation: { effects: withoutRelist },
    scenario: moves.stalledWatches,
  },
  {
    rule: "a VirtualIP with a new UID belongs to another tenant",
    mutation: { input: sameUid },
    scenario: moves.recreatedVirtualIP,
  },
  {
    rule: "with externalTrafficPolicy Local, a holder whose Node is NotReady hands over",
    mutation: {
      input: (input) =>
        input.type === "node" && input.node !== undefined ? { ...input, node: { ...input.node, ready: true } } : input,
    },
    scenario: moves.notReadyWithLocal,
  },
  {
    rule: "a holder announces again when the router comes back",
    mutation: {
      input: (input) =>
        input.type === "worker" && input.message.type === "back" && input.message.node === "" ? undefined : input,
    },
    scenario: moves.routerIsBack,
  },
  {
    rule: "a node fault must persist before it causes a move, since other nodes may have it too",
    mutation: { times: { faultSettleMs: 0 } },
    scenario: moves.uplinkLostToAll,
  },
  {
    rule: "a Service without endpoints is not announced",
    mutation: { input: withoutLastEndpoint },
    scenario: moves.onlyPodRestarts,
  },
  {
    rule: "an unrecorded holder withdraws when another node is recorded",
    mutation: { input: hideRecordFromUnrecordedHolder },
    scenario: moves.bothStartAnnouncing,
  },
  {
    rule: "a node that withdrew in favour of another probes before it resumes",
    mutation: { input: dropResumeReplies },
    scenario: moves.cutOffForLong,
  },
  {
    rule: "a node that withdrew in favour of another waits for it to withdraw too before probing",
    mutation: { times: { resumeRankDelayMs: 0 } },
    scenario: moves.bothWithdraw,
  },
  {
    rule: "a new holder tolerates announcements in flight from the previous holder",
    mutation: { times: { declineDelayMs: 0 } },
    scenario: moves.handOverWithCrossingAnnouncements,
  },
  {
    rule: "a successor that cannot hold the address waits before declining, while the previous holder still announces",
    mutation: { times: { declineDelayMs: 0 } },
    scenario: moves.successorFlickers,
  },
];
