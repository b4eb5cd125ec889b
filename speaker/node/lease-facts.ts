/** What the others must know of this node, for its Lease. */

import { findCondition } from "../../lib/model/conditions.ts";
import type { SpeakerFacts } from "../../lib/model/speaker-lease.ts";
import type { InterfaceFacts } from "../candidates/interfaces.ts";
import { hearingTold, sameTold } from "../neighbours/hearing.ts";
import { metSpeakers, segmentNames } from "../neighbours/met.ts";
import type { SpeakerState } from "./state.ts";

/** Undefined as long as they are what they were before the step. */
export function newLeaseFacts(before: SpeakerState, state: SpeakerState): SpeakerFacts | undefined {
  const hearing = hearingTold(state);
  const isSame =
    state.interfaces === before.interfaces &&
    state.proxyReady === before.proxyReady &&
    state.kernelAnswers === before.kernelAnswers &&
    state.uplinkLost === before.uplinkLost &&
    state.segments === before.segments &&
    state.scan.hosts === before.scan.hosts &&
    state.scan.unanswered === before.scan.unanswered &&
    (state.vips === before.vips || hasFindings(state) === hasFindings(before)) &&
    sameTold(hearing, hearingTold(before));
  if (!state.linked || (before.linked && isSame)) return undefined;
  const { hosts: macs, unanswered } = state.scan;
  return {
    interfaces: interfaceFactsOf(state),
    proxyReady: state.proxyReady,
    kernelAnswers: [...state.kernelAnswers],
    uplinkLost: [...state.uplinkLost],
    segments: state.segments,
    hearing,
    answersExcluded: state.answersExcluded,
    foreignHosts: hasFindings(state) ? { instance: state.instance, macs, unanswered } : undefined,
  };
}

/** Unanswered probes are worth a write only while some address, free or assigned, is in conflict. */
function hasFindings({ scan, vips }: SpeakerState): boolean {
  if (Object.keys(scan.hosts).length > 0) return true;
  return (
    scan.unanswered.length > 0 &&
    vips.values().some(({ conditions }) => findCondition(conditions, "Conflict")?.status === "True")
  );
}

export function interfaceFactsOf(state: SpeakerState): readonly InterfaceFacts[] {
  return state.interfaces.map(({ networks: _, ...facts }) => facts);
}

/** By whom this node hears (E3), and whom of them it still has to remember. The names stay the same object while they say the same. */
export function nameSegments(before: SpeakerState, state: SpeakerState): SpeakerState {
  const { node, interfaces, peers } = state;
  if (state.met === before.met && interfaces === before.interfaces && peers === before.peers) return state;
  const met = metSpeakers(state.met, peers.peers);
  const live = interfaces.filter((one) => one.carrier).map((one) => one.name);
  const segments = segmentNames(node, live, met, (name) => peers.peers.has(name));
  const isSame = JSON.stringify(segments) === JSON.stringify(state.segments);
  return { ...state, met, segments: isSame ? state.segments : segments };
}
