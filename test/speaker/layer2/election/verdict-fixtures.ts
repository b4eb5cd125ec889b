import type { SpeakerView } from "../../../../speaker/layer2/election/types.ts";
import { pathKey } from "../../../../speaker/layer2/peers/path.ts";
import type { EvaluatedVerdict } from "../../../../speaker/layer2/peers/verdicts.ts";
import { ADDRESS, holder, NOW, place, runSteps, type TestStep, vip } from "./fixtures.ts";

export const RECORD_AGE_MS = 5_000;

export function verdict(changes: Partial<EvaluatedVerdict> = {}, node = "b"): Pick<SpeakerView, "verdicts"> {
  const overrides: EvaluatedVerdict = {
    ...{ node, interface: "eth0", instance: `i${node}`, reachableVoters: 3, voters: 3, reachableNonVoters: 0 },
    kind: "gone",
    lastReplyMs: NOW + RECORD_AGE_MS - 300,
    sinceMs: NOW + RECORD_AGE_MS,
    reportedMs: NOW + RECORD_AGE_MS,
    addresses: new Set([ADDRESS]),
    actionable: true,
    brokenPath: undefined,
    ...changes,
  };
  return { verdicts: new Map([[pathKey(node, "eth0"), overrides]]) };
}

/** Steps in which the record becomes old enough for a verdict, and the detector then declares its holder gone. */
export const holderFails = (
  order: string,
  view: Partial<SpeakerView> = {},
  overrides: Partial<EvaluatedVerdict> = {},
): readonly TestStep[] => [
  { place: place(order) },
  { afterMs: RECORD_AGE_MS, place: place(order), view: { ...verdict(overrides), ...view } },
];

export const start = (...steps: readonly TestStep[]) => runSteps(vip(holder("b", 3)), ...steps);
