/** What `kubectl describe svc` should explain for as long as it is true, beyond the life of one event. */
import { findCondition, isTrouble } from "../../lib/model/conditions.ts";
import type { Service } from "../../lib/model/service.ts";
import { bounded, NOTE_MAX_BYTES } from "../../lib/model/text.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { withoutPrior } from "../books/prior-status.ts";
import { ASSIGNED_CONDITION } from "../books/published.ts";
import { type Fact, REMIND_MS } from "../queue/reminders.ts";
import { unreadAnnotations } from "../rules/unread-annotations.ts";
import { addressWarning } from "./address-warnings.ts";
import type { Plan, Told } from "./effects.ts";
import type { World } from "./problems.ts";
import { findSplitKeys } from "./split-keys.ts";

/** An event lives an hour; the speaker writes one when an address falls silent. */
const AFTER_SPEAKER_MS = 3_480_000;
/** What every new Service is for a moment is told when it lasts: no speaker writes an event for it. */
const EXPECTED_MS = 300_000;
const EXPECTED: ReadonlySet<string> = new Set(["NoService", "NoEndpoint"]);

/** Of a Service of Berth's, after a pass over it was planned. */
export function factsOfService(service: Service, plan: Plan, nowMs: number): readonly Fact[] {
  const unread = unreadAnnotations(service);
  // That it is not shared was told when it got its address.
  const notes = (plan.notes ?? []).map((note) => ({
    ...note,
    dueMs: note.reason === "NotShared" ? nowMs + REMIND_MS : nowMs,
  }));
  const advice =
    unread === undefined ? notes : [...notes, { reason: "UnknownAnnotation", message: unread, dueMs: nowMs }];
  if (!plan.waiting) return advice;
  const written = plan.effects.find((one) => one.type === "write-service")?.condition;
  const told = findCondition(withoutPrior(service.conditions), ASSIGNED_CONDITION);
  const reason = written?.reason ?? told?.reason ?? "Assigned";
  if (reason === "Assigned") return advice;
  const warned = plan.effects.find((one) => one.type === "warn" && one.reason === reason);
  if (warned?.type === "warn") return [{ ...factOf(warned), dueMs: nowMs + REMIND_MS }, ...advice];
  // Told by whoever led before, some time ago.
  return told === undefined ? advice : [{ ...factOf(told), dueMs: nowMs }, ...advice];
}

/** Of an address: why nobody answers for it, or who else does. `wallMs`: the same moment as `nowMs`, since 1970. */
export function factsOfVip(vip: Pick<VirtualIP, "conditions">, nowMs: number, wallMs: number): readonly Fact[] {
  return vip.conditions.filter(isTrouble).map((condition) => {
    const sinceMs = Date.parse(condition.lastTransitionTime);
    const ageMs = Number.isNaN(sinceMs) ? 0 : Math.max(0, wallMs - sinceMs);
    const restMs = (EXPECTED.has(condition.reason) ? EXPECTED_MS : AFTER_SPEAKER_MS) - ageMs;
    return { ...factOf(condition), dueMs: nowMs + Math.max(0, restMs) };
  });
}

/** The warnings about assigned addresses, by VirtualIP name. Many objects affect them, so the sweep recomputes them. */
export function addressFacts(world: World, nowMs: number): ReadonlyMap<string, readonly Fact[]> {
  const splits = findSplitKeys(world);
  const facts = new Map<string, readonly Fact[]>();
  for (const [name, vip] of world.ledger.vips) {
    const split = splits.get(name);
    const notShared = split?.isReported === false ? { reason: "NotShared", message: split.message } : undefined;
    const warnings = [addressWarning(vip, world), notShared].filter((one) => one !== undefined);
    if (warnings.length > 0)
      facts.set(
        name,
        warnings.map((one) => ({ ...factOf(one), dueMs: nowMs })),
      );
  }
  return facts;
}

/** Of every address while no speaker works: nobody is there to write that into its conditions, or to keep them true. */
export function noSpeakerFact({ address }: VirtualIP, namespace: string, nowMs: number): Fact {
  const message = `${address} might not be announced: no speaker is running, or none can reach the API server. Check: kubectl -n ${namespace} describe daemonset,pods`;
  return { reason: "NoSpeaker", message, dueMs: nowMs };
}

function factOf({ reason, message }: Told): Told {
  // As an event has it: what is cut later was the same text.
  return { reason, message: bounded(message, NOTE_MAX_BYTES) };
}
