import { isWatchOutage } from "../../lease/peer-leases.ts";
import { advanceShutdown } from "../../lifecycle/shutdown.ts";
import type { SpeakerView } from "../election/types.ts";
import { refreshBrokenPaths } from "../peers/broken-paths.ts";
import { buildMacOwners, evaluatePeers } from "../peers/peers.ts";
import { evaluateVerdicts } from "../peers/verdicts.ts";
import { applyInputs } from "./apply-inputs.ts";
import type { Batch } from "./batch.ts";
import { nextScanAt, probeFreeAddresses, updateScanTargets } from "./free-address-scan.ts";
import { changedNodeInfo, updateSegmentNames } from "./node-info.ts";
import { refreshPlacements } from "./placements.ts";
import { runElections } from "./run-elections.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState, SpeakerStep } from "./state.ts";
import { buildView, viewChanged } from "./view.ts";
import { buildWatchPlan } from "./watch-plan.ts";

export function stepSpeaker(before: SpeakerState, inputs: readonly SpeakerInput[], now: number): SpeakerStep {
  const batch = applyInputs(before, inputs, now);
  const { effects } = batch;
  const evaluated = evaluatePeerState(before, advanceShutdown(batch.state, batch, now, effects), now);
  const placementUpdate = refreshPlacements(before, evaluated, batch.stalePlacements, now);
  const listenSetChanged = placementUpdate.state.listening !== evaluated.listening;
  if (listenSetChanged) effects.push(listenEffect(placementUpdate.state));
  const prepared = updateScanTargets(updateSegmentNames(before, placementUpdate.state), now);
  const nodeInfo = changedNodeInfo(before, prepared);
  if (nodeInfo !== undefined) effects.unshift({ type: "facts", facts: nodeInfo });

  const view = buildView(prepared);
  const due = dueVipNames(prepared, view, [...batch.due, ...batch.inputs.keys(), ...placementUpdate.names], now);
  const elections = runElections({ ...prepared, view }, view, batch, due, placementUpdate.interfacesChanged, now);
  let { state } = elections;
  if (state.generation !== before.generation)
    effects.push({ type: "worker", message: { type: "table", generation: state.generation, entries: state.table } });
  effects.push(...elections.effects);
  const watchPlanStale =
    placementUpdate.names.length > 0 ||
    listenSetChanged ||
    elections.watchPlanStale ||
    watchInputsChanged(before, state);
  state = syncWorker(state, watchPlanStale, now, effects);
  resumeAfterFence(batch, effects);
  state = probeFreeAddresses(
    advanceShutdown(state, { shutdownRequested: false, events: [] }, now, effects),
    now,
    effects,
  );
  const nextStepMs = nextWakeAt(state, now);
  return { state: { ...state, nextStepMs }, effects, wakeAt: nextStepMs };
}

/**
 * A step that is this late means that the process stalled: it was paused, in a long garbage collection, or starved of
 * CPU.
 */
const STALL_THRESHOLD_MS = 500;

/**
 * Verdicts are evaluated against the previous peer state. A Lease that arrives in the same batch counts from the next
 * step on.
 */
function evaluatePeerState(before: SpeakerState, state: SpeakerState, now: number): SpeakerState {
  const brokenPaths = refreshBrokenPaths(state, now);
  const verdicts = evaluateVerdicts({ ...state, brokenPaths }, now);
  const canEvaluateLeases = !isWatchOutage(state.peerLeases, now);
  const inputsChanged =
    state.peerLeases !== before.peerLeases ||
    state.nodes !== before.nodes ||
    canEvaluateLeases !== before.canEvaluateLeases;
  // A Lease can expire without any input.
  const isDue = now >= before.peerLeasesWakeAt;
  const peers = inputsChanged || isDue ? evaluatePeers({ ...state, canEvaluateLeases }, before, now) : state.peers;
  const macsUnchanged = state.peerLeases.macs === before.peerLeases.macs && state.interfaces === before.interfaces;
  const macOwners = macsUnchanged ? state.macOwners : buildMacOwners(state.peerLeases, state.interfaces, now);
  const stalledMs = now - state.nextStepMs > STALL_THRESHOLD_MS ? now : state.stalledMs;
  return { ...state, brokenPaths, verdicts, canEvaluateLeases, peers, macOwners, stalledMs };
}

function dueVipNames(
  state: SpeakerState,
  view: SpeakerView,
  affected: readonly string[],
  now: number,
): readonly string[] {
  if (!state.synced || !state.linksLoaded) return [];
  const due = new Set(affected);
  if (viewChanged(view, state.view)) for (const name of state.vips.keys()) due.add(name);
  for (const [name, at] of state.wakeTimes) if (at <= now) due.add(name);
  return [...due].filter((name) => state.vips.has(name) || state.addresses.has(name)).sort();
}

/**
 * Resumes the worker after it fenced itself. The new table holds only re-confirmed addresses; the rest are added as
 * their records are read.
 */
function resumeAfterFence({ fence }: Batch, effects: SpeakerEffect[]): void {
  if (fence === undefined) return;
  const tableIndex = effects.findIndex((effect) => effect.type === "worker" && effect.message.type === "table");
  // After the table, and before the announcements that depend on it.
  const insertAt = tableIndex < 0 ? effects.length : tableIndex + 1;
  effects.splice(insertAt, 0, { type: "worker", message: { type: "resume", fence } });
}

/** The worker listens for every address, because a standby must know if another node has already announced it. */
function listenEffect({ vips, listening }: SpeakerState): SpeakerEffect {
  const addresses = [...vips.values()].map((vip) => vip.address).sort();
  return { type: "worker", message: { type: "listen", interfaces: listening.interfaces, addresses } };
}

/** Whether an input of the watch plan changed, other than placements and address states. */
function watchInputsChanged(before: SpeakerState, state: SpeakerState): boolean {
  return (
    state.peers !== before.peers ||
    state.interfaces !== before.interfaces ||
    state.arpIgnore !== before.arpIgnore ||
    state.gateways !== before.gateways ||
    state.brokenPaths !== before.brokenPaths
  );
}

/** Sends the worker its listen set and the failure detector's watch plan, if they changed. */
function syncWorker(
  before: SpeakerState,
  watchPlanStale: boolean,
  now: number,
  effects: SpeakerEffect[],
): SpeakerState {
  let state = before;
  const { listening, sentWatchPlan } = state;
  if (listening.isStale && now >= listening.sentMs + LISTEN_UPDATE_INTERVAL_MS && state.linksLoaded) {
    effects.push(listenEffect(state));
    state = { ...state, listening: { ...listening, isStale: false, sentMs: now } };
  }
  if (!watchPlanStale && now < sentWatchPlan.wakeAt) return state;
  const { plan, wakeAt: planAt } = buildWatchPlan(state, now);
  const text = JSON.stringify(plan);
  if (text !== sentWatchPlan.text) effects.push({ type: "worker", message: { type: "watch", plan } });
  return { ...state, sentWatchPlan: { text, wakeAt: planAt } };
}

/**
 * Rate-limits updates, so that creating thousands of addresses does not make the worker rebuild its index for each one.
 */
const LISTEN_UPDATE_INTERVAL_MS = 200;
/** How often a process that is shutting down checks whether it may exit. */
const SHUTDOWN_TICK_MS = 250;
/** An acting process steps at least this often, so that it can detect stalls. */
const TICK_MS = 1_000;

function nextWakeAt(state: SpeakerState, now: number): number {
  let at = state.ownLease.phase === "acting" ? Math.min(state.peerLeasesWakeAt, now + TICK_MS) : state.peerLeasesWakeAt;
  for (const wake of state.wakeTimes.values()) if (wake < at) at = wake;
  at = Math.min(at, state.sentWatchPlan.wakeAt, nextScanAt(state));
  if (state.listening.isStale && state.linksLoaded)
    at = Math.min(at, Math.max(now + 1, state.listening.sentMs + LISTEN_UPDATE_INTERVAL_MS));
  if (state.shutdown !== undefined && state.shutdown.kind !== "done") at = Math.min(at, now + SHUTDOWN_TICK_MS);
  return at;
}
