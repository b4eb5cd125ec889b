import type { View } from "../election/inputs.ts";
import { isOutage } from "../lease/peers.ts";
import { stillBroken } from "../neighbours/broken-paths.ts";
import { ownersOfMacs, seeNeighbours } from "../neighbours/neighbours.ts";
import { weigh } from "../neighbours/verdicts.ts";
import { aimAhead, askAhead, askAheadAt } from "./ask-ahead.ts";
import type { Batch } from "./batch.ts";
import { elect } from "./elect.ts";
import { learn } from "./learn.ts";
import { nameSegments, newLeaseFacts } from "./lease-facts.ts";
import { leave } from "./leave.ts";
import { refreshPlaces } from "./places.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState, SpeakerStep } from "./state.ts";
import { isAnother, viewOf } from "./view.ts";
import { watchPlan } from "./watch-plan.ts";

export function stepSpeaker(before: SpeakerState, inputs: readonly SpeakerInput[], now: number): SpeakerStep {
  const batch = learn(before, inputs, now);
  const { effects } = batch;
  const known = judge(before, leave(batch.state, batch, now, effects), now);
  const placed = refreshPlaces(before, known, batch.misplaced, now);
  const isListeningAnew = placed.state.listening !== known.listening;
  if (isListeningAnew) effects.push(listenTo(placed.state));
  const named = aimAhead(nameSegments(before, placed.state), now);
  const facts = newLeaseFacts(before, named);
  if (facts !== undefined) effects.unshift({ type: "facts", facts });

  const view = viewOf(named);
  const due = dueNames(named, view, [...batch.due, ...batch.inputs.keys(), ...placed.names], now);
  const elected = elect({ ...named, view }, view, batch, due, placed.isAnsweredElsewhere, now);
  let { state } = elected;
  if (state.generation !== before.generation)
    effects.push({ type: "worker", message: { type: "table", generation: state.generation, entries: state.table } });
  effects.push(...elected.effects);
  const isWatchedAnew =
    placed.names.length > 0 || isListeningAnew || elected.isWatchedAnew || isWatchingAnother(before, state);
  state = tellWorker(state, isWatchedAnew, now, effects);
  resume(batch, effects);
  state = askAhead(leave(state, { shutdown: false, events: [] }, now, effects), now, effects);
  const dueMs = wakeAt(state, now);
  return { state: { ...state, dueMs }, effects, wakeAt: dueMs };
}

/** A step that is so late was kept from running: a pause of the process, a long collection, no processor. */
const STALL_MS = 500;

/** Verdicts are weighed by what was known of the Leases when they were told; a Lease that comes with them counts from the next step on. */
function judge(before: SpeakerState, state: SpeakerState, now: number): SpeakerState {
  const brokenPaths = stillBroken(state, now);
  const verdicts = weigh({ ...state, brokenPaths }, now);
  const judging = !isOutage(state.peers, now);
  const isNews = state.peers !== before.peers || state.nodes !== before.nodes || judging !== before.judging;
  // A Lease that nobody renews changes by time alone.
  const isDue = now >= before.peersWakeAt;
  const neighbours = isNews || isDue ? seeNeighbours({ ...state, judging }, before, now) : state.neighbours;
  const isKnown = state.peers.macs === before.peers.macs && state.interfaces === before.interfaces;
  const macOwners = isKnown ? state.macOwners : ownersOfMacs(state.peers, state.interfaces, now);
  const stalledMs = now - state.dueMs > STALL_MS ? now : state.stalledMs;
  return { ...state, brokenPaths, verdicts, judging, neighbours, macOwners, stalledMs };
}

function dueNames(state: SpeakerState, view: View, concerned: readonly string[], now: number): readonly string[] {
  if (!state.synced || !state.linked) return [];
  const due = new Set(concerned);
  if (isAnother(view, state.view)) for (const name of state.vips.keys()) due.add(name);
  for (const [name, at] of state.wakes) if (at <= now) due.add(name);
  return [...due].filter((name) => state.vips.has(name) || state.addresses.has(name)).sort();
}

/** After a fence: the table that was just sent holds only what was read again; the rest joins it address by address. */
function resume({ fence }: Batch, effects: SpeakerEffect[]): void {
  if (fence === undefined) return;
  const table = effects.findIndex((effect) => effect.type === "worker" && effect.message.type === "table");
  // Behind the table, in front of everything that is announced under it.
  const at = table < 0 ? effects.length : table + 1;
  effects.splice(at, 0, { type: "worker", message: { type: "resume", fence } });
}

/** Every address is listened for: whoever is next must know that somebody else has announced it already. */
function listenTo({ vips, listening }: SpeakerState): SpeakerEffect {
  const addresses = [...vips.values()].map((vip) => vip.address).sort();
  return { type: "worker", message: { type: "listen", interfaces: listening.interfaces, addresses } };
}

/** What the detector's plan is made of, beside places and addresses. */
function isWatchingAnother(before: SpeakerState, state: SpeakerState): boolean {
  return (
    state.neighbours !== before.neighbours ||
    state.interfaces !== before.interfaces ||
    state.arpIgnore !== before.arpIgnore ||
    state.gateways !== before.gateways ||
    state.brokenPaths !== before.brokenPaths
  );
}

/** What the worker listens for and what its detector watches, when that is something else than before. */
function tellWorker(before: SpeakerState, isWatchedAnew: boolean, now: number, effects: SpeakerEffect[]): SpeakerState {
  let state = before;
  const { listening, watching } = state;
  if (listening.isStale && now >= listening.toldMs + LISTEN_EVERY_MS && state.linked) {
    effects.push(listenTo(state));
    state = { ...state, listening: { ...listening, isStale: false, toldMs: now } };
  }
  if (!isWatchedAnew && now < watching.wakeAt) return state;
  const { plan, wakeAt: planAt } = watchPlan(state, now);
  const text = JSON.stringify(plan);
  if (text !== watching.text) effects.push({ type: "worker", message: { type: "watch", plan } });
  return { ...state, watching: { text, wakeAt: planAt } };
}

/** Creating thousands of addresses must not cost the worker an index of all of them each. */
const LISTEN_EVERY_MS = 200;
/** How often a process that goes looks whether it may. */
const LEAVING_TICK_MS = 250;
/** A process that acts steps at least this often, so that it notices when it was stopped. */
const TICK_MS = 1_000;

function wakeAt(state: SpeakerState, now: number): number {
  let at = state.own.phase === "acting" ? Math.min(state.peersWakeAt, now + TICK_MS) : state.peersWakeAt;
  for (const wake of state.wakes.values()) if (wake < at) at = wake;
  at = Math.min(at, state.watching.wakeAt, askAheadAt(state));
  if (state.listening.isStale && state.linked)
    at = Math.min(at, Math.max(now + 1, state.listening.toldMs + LISTEN_EVERY_MS));
  if (state.leaving !== undefined && state.leaving.kind !== "done") at = Math.min(at, now + LEAVING_TICK_MS);
  return at;
}
