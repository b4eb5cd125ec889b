import type { SpeakerView } from "../../../speaker/election/inputs.ts";
import { pathKey } from "../../../speaker/neighbours/path.ts";
import type { EvaluatedVerdict } from "../../../speaker/neighbours/verdicts.ts";
import { ADDRESS, type Beat, holder, NOW, place, play, vip } from "./fixtures.ts";

export const OLD_MS = 5_000;

export function verdict(changes: Partial<EvaluatedVerdict> = {}, node = "b"): Pick<SpeakerView, "verdicts"> {
  const view: EvaluatedVerdict = {
    ...{ node, interface: "eth0", instance: `i${node}`, seen: 3, stations: 3, beside: 0 },
    kind: "gone",
    lastReplyMs: NOW + OLD_MS - 300,
    sinceMs: NOW + OLD_MS,
    reportedMs: NOW + OLD_MS,
    addresses: new Set([ADDRESS]),
    actionable: true,
    brokenPath: undefined,
    ...changes,
  };
  return { verdicts: new Map([[pathKey(node, "eth0"), view]]) };
}

/** Steps in which the record becomes old enough for a verdict, and the detector then declares its holder gone. */
export const lost = (
  order: string,
  world: Partial<SpeakerView> = {},
  view: Partial<EvaluatedVerdict> = {},
): readonly Beat[] => [
  { place: place(order) },
  { afterMs: OLD_MS, place: place(order), world: { ...verdict(view), ...world } },
];

export const start = (...beats: readonly Beat[]) => play(vip(holder("b", 3)), ...beats);
