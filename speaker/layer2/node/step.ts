/**
 * The core of the layer 2 speaker, a pure state machine on the main thread. One step:
 * 1. applies a batch of inputs (apply-inputs.ts);
 * 2. recomputes the placements that they affect (placements.ts);
 * 3. runs the elections of the affected addresses (run-elections.ts);
 * 4. sends the worker the table of addresses to reply for (table.ts), and the hosts to probe (probe-plan.ts).
 *
 * io/runner.ts supplies the inputs and executes the effects. worker/messages.ts describes the worker's side.
 *
 * This is the main loop of every speaker, even one that only uses BGP. Besides the elections, it builds the node's
 * Lease contents, drives the shutdown and chooses the DHCP client. The nftables, IPv6 prefix and DHCP code read its
 * state.
 *
 * When a holder dies, the worker's loop on another node (../worker/core.ts) runs ../detector/monitor.ts, which counts
 * lost probes and posts a verdict to this loop. ../peers/verdicts.ts checks the witnesses, and
 * ../election/holder-failure.ts decides when it is this node's turn. ../election/take-over.ts then starts announcing
 * and writes the record. The worker gets a new table, and ../worker/sender.ts sends the announcements. With
 * avoidDeadNodes, ../peers/dead-nodes.ts finds the node dead by the same verdict, and speaker/nftables/ steers.
 */

import { isWatchOutage } from "../../lease/peer-leases.ts";
import { advanceShutdown, type ShutdownInputs } from "../../lifecycle/shutdown.ts";
import { isReadyForShutdown } from "../election/hand-over.ts";
import { isIdleStandby } from "../election/step.ts";
import type { SpeakerView } from "../election/types.ts";
import { refreshBrokenPaths } from "../peers/broken-paths.ts";
import { keepExpiredPeers } from "../peers/cut-off.ts";
import { judgePeers } from "../peers/dead-nodes.ts";
import { buildMacOwners, evaluatePeers, mayPeersHaveChanged } from "../peers/peers.ts";
import { hasKubeletStopped } from "../peers/suspects.ts";
import { evaluateVerdicts } from "../peers/verdicts.ts";
import { applyInputs } from "./apply-inputs.ts";
import type { Batch } from "./batch.ts";
import { nextScanAt, probeFreeAddresses, updateScanTargets } from "./free-address-scan.ts";
import { changedNodeInfo, updateSegmentNames } from "./node-info.ts";
import { type PlacementUpdate, refreshPlacements } from "./placements.ts";
import { buildProbePlan } from "./probe-plan.ts";
import { runElections } from "./run-elections.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState, SpeakerStep } from "./state.ts";
import { buildView, viewChanged } from "./view.ts";

export function stepSpeaker(before: SpeakerState, inputs: readonly SpeakerInput[], now: number): SpeakerStep {
  const batch = applyInputs(before, inputs, now);
  const step: Step = { before, batch, now, effects: batch.effects };
  let state = continueShutdown(step, batch.state, batch);
  state = evaluatePeerState(before, state, now);
  const placementUpdate = updatePlacements(step, state);
  state = updateSegmentNames(before, placementUpdate.state);
  state = { ...state, ...judgePeers(state, now) };
  state = updateScanTargets(state, now);
  const nodeInfo = changedNodeInfo(before, state);
  const elected = electHolders(step, state, placementUpdate);
  state = syncWorker(step, elected.state, placementUpdate.probePlanStale || elected.probePlanStale);
  if (state.generation === before.generation) resumeAfterFence(step);
  // During shutdown, the elections may just have handed the last address over to another node.
  state = continueShutdown(step, state, { shutdownRequested: false, events: [] });
  state = probeFreeAddresses(state, now, step.effects);
  const wakeAt = nextWakeAt(state, now);
  // The node info goes first, so that a Lease write that a later effect causes already contains it.
  const effects: SpeakerEffect[] =
    nodeInfo === undefined ? step.effects : [{ type: "node-info", nodeInfo }, ...step.effects];
  return { state: { ...state, nextStepMs: wakeAt }, effects, wakeAt };
}

/** What all phases of one step share. The phases append to `effects`, which are executed in that order. */
interface Step {
  readonly before: SpeakerState;
  readonly batch: Batch;
  readonly now: number;
  readonly effects: SpeakerEffect[];
}

interface PhaseResult {
  readonly state: SpeakerState;
  readonly probePlanStale: boolean;
}

function continueShutdown(
  { now, effects }: Step,
  state: SpeakerState,
  { shutdownRequested, events }: Pick<ShutdownInputs, "shutdownRequested" | "events">,
): SpeakerState {
  const isNodeStopping = hasKubeletStopped(state, state.node, now);
  const inputs = { shutdownRequested, events, isNodeStopping, allHandedOver: () => allHandedOver(state) };
  return advanceShutdown(state, inputs, now, effects);
}

/**
 * Whether shutdown may proceed. An address that no other node can take does not delay it, and is announced until the
 * process exits.
 */
function allHandedOver(state: SpeakerState): boolean {
  return [...state.addresses.values()].every((address) => {
    const placement = state.placements.get(address.name);
    return placement === undefined || isReadyForShutdown(address, placement, state.view);
  });
}

/** Recomputes each address's placement, and on which interfaces the worker must listen. */
function updatePlacements({ before, batch, now, effects }: Step, state: SpeakerState): PlacementUpdate & PhaseResult {
  const update = refreshPlacements(before, state, batch.stalePlacements, now);
  const listenSetChanged = update.state.listening !== state.listening;
  if (listenSetChanged) effects.push(listenEffect(update.state));
  return { ...update, probePlanStale: update.names.length > 0 || listenSetChanged };
}

/** Runs the election of each affected address, and sends the worker the table of addresses to announce. */
function electHolders(step: Step, state: SpeakerState, placementUpdate: PlacementUpdate): PhaseResult {
  const { before, batch, now, effects } = step;
  const view = buildView(state);
  const due = dueVipNames(state, view, [...batch.due, ...batch.inputs.keys()], placementUpdate.names, now);
  const elections = runElections({ ...state, view }, view, batch, due, placementUpdate.interfacesChanged, now);
  const { generation, table } = elections.state;
  if (generation !== before.generation) {
    effects.push({ type: "worker", message: { type: "table", generation, entries: table } });
    resumeAfterFence(step);
  }
  effects.push(...elections.effects);
  return elections;
}

/**
 * A step that is this late means that the process stalled: it was paused, in a long garbage collection, or starved of
 * CPU.
 */
const STALL_THRESHOLD_MS = 500;

/**
 * Updates what is known about the peers from their Leases, and detects a stall of this process. Verdicts are evaluated
 * before `peers` is updated. A Lease that arrives in this batch therefore affects the verdicts only in the next step.
 */
function evaluatePeerState(before: SpeakerState, state: SpeakerState, now: number): SpeakerState {
  const brokenPaths = refreshBrokenPaths(state, now);
  const verdicts = evaluateVerdicts({ ...state, brokenPaths }, now);
  // If the API watch does not even deliver this node's own renewals, a peer's missing renewals prove nothing.
  const canEvaluateLeases = !isWatchOutage(state.peerLeases, now);
  const sources = { peerLeases: state.peerLeases, nodes: state.nodes, canEvaluateLeases };
  // A Lease can expire without any input.
  const isDue = now >= before.peerLeasesWakeAt;
  const peers = isDue || mayPeersHaveChanged(sources, before, now) ? evaluatePeers(sources, before, now) : state.peers;
  const macsUnchanged = state.peerLeases.macs === before.peerLeases.macs && state.interfaces === before.interfaces;
  const macOwners = macsUnchanged ? state.macOwners : buildMacOwners(state.peerLeases, state.interfaces, now);
  const stalledMs = now - state.nextStepMs > STALL_THRESHOLD_MS ? now : state.stalledMs;
  const kubeletChecks = keepExpiredPeers(state.kubeletChecks, peers);
  return { ...state, brokenPaths, verdicts, canEvaluateLeases, peers, kubeletChecks, macOwners, stalledMs };
}

/**
 * @param withInputs the VirtualIPs whose elections have inputs
 * @param placed those whose placement was recomputed
 */
function dueVipNames(
  state: SpeakerState,
  view: SpeakerView,
  withInputs: readonly string[],
  placed: readonly string[],
  now: number,
): readonly string[] {
  if (!state.synced || !state.linksLoaded) return [];
  const due = new Set(withInputs);
  for (const name of viewChanged(view, state.view) ? state.vips.keys() : placed) {
    const [address, placement] = [state.addresses.get(name), state.placements.get(name)];
    const isIdle = address !== undefined && placement !== undefined && isIdleStandby(address, view, placement);
    if (!isIdle || state.wakeTimes.has(name)) due.add(name);
  }
  for (const [name, at] of state.wakeTimes) if (at <= now) due.add(name);
  return [...due].filter((name) => state.vips.has(name) || state.addresses.has(name)).sort();
}

/**
 * Lets the worker resume after it has fenced itself. If the step has a new table, this must come after it, and before
 * the announcements, which a fenced worker cannot send. That table has only the addresses that this node is confirmed
 * to still hold. The rest are added as their VirtualIPs are read again from the API server.
 */
function resumeAfterFence({ batch: { fence }, effects }: Step): void {
  if (fence !== undefined) effects.push({ type: "worker", message: { type: "resume", fence } });
}

/**
 * The worker listens for all addresses, not only this node's. Before taking an address over, this node must know
 * whether another has already announced it.
 */
function listenEffect({ vips, listening }: SpeakerState): SpeakerEffect {
  const addresses = [...vips.values()].map((vip) => vip.address).sort();
  return { type: "worker", message: { type: "listen", interfaces: listening.interfaces, addresses } };
}

/**
 * Whether node-wide state that the probe plan depends on changed. Per-address changes are reported in `probePlanStale`.
 */
function probePlanInputsChanged(before: SpeakerState, state: SpeakerState): boolean {
  return (
    state.peers !== before.peers ||
    state.interfaces !== before.interfaces ||
    state.arpIgnore !== before.arpIgnore ||
    state.gateways !== before.gateways ||
    state.probesAllPeers !== before.probesAllPeers ||
    state.avoidsDeadNodes !== before.avoidsDeadNodes ||
    state.brokenPaths !== before.brokenPaths
  );
}

/** Sends the worker the addresses to listen for and the probe plan, if they changed. */
function syncWorker({ before, now, effects }: Step, current: SpeakerState, probePlanStale: boolean): SpeakerState {
  let state = current;
  const { listening, sentProbePlan } = state;
  if (listening.isStale && now >= listening.sentMs + LISTEN_UPDATE_INTERVAL_MS && state.linksLoaded) {
    effects.push(listenEffect(state));
    state = { ...state, listening: { ...listening, isStale: false, sentMs: now } };
  }
  const delayedMs = now + probePlanDelayMs(state);
  const dueMs = probePlanStale ? Math.min(sentProbePlan.wakeAt, delayedMs) : sentProbePlan.wakeAt;
  if (now < dueMs && !probePlanInputsChanged(before, state))
    return { ...state, sentProbePlan: { ...sentProbePlan, wakeAt: dueMs } };
  const { plan, wakeAt } = buildProbePlan(state, now);
  const text = JSON.stringify(plan);
  if (text !== sentProbePlan.text) effects.push({ type: "worker", message: { type: "probe-plan", plan } });
  return { ...state, sentProbePlan: { text, wakeAt: Math.max(wakeAt, delayedMs) } };
}

/**
 * How long changes to addresses are collected before the probe plan is rebuilt. A plan lists every address and peer, so
 * the delay grows with their number, by 4 ms per full hundred. To the failure detector, it looks like a slow API watch.
 * It stays far below `TIMES.speakerRestartGraceMs`, so probes for an address that has gone cause no take-over. There is
 * no delay while a speaker shuts down, because an outdated plan can then interrupt a hand-over for some milliseconds.
 */
function probePlanDelayMs({ addresses, peers, shutdown }: SpeakerState): number {
  if (shutdown !== undefined || peers.values().some(({ speaker }) => speaker?.leaving)) return 0;
  return Math.min(4 * Math.floor((addresses.size + peers.size) / 100), 250);
}

/**
 * The minimum interval between lists of addresses to listen for, so that creating thousands of addresses does not make
 * the worker rebuild its index for each one.
 */
const LISTEN_UPDATE_INTERVAL_MS = 200;
/** How often a process that is shutting down checks whether it may exit. */
const SHUTDOWN_TICK_MS = 250;
/** The acting process steps at least this often, so that it can detect stalls. */
const TICK_MS = 1_000;

function nextWakeAt(state: SpeakerState, now: number): number {
  let at = state.ownLease.phase === "acting" ? Math.min(state.peerLeasesWakeAt, now + TICK_MS) : state.peerLeasesWakeAt;
  for (const wake of state.wakeTimes.values()) if (wake < at) at = wake;
  at = Math.min(at, state.sentProbePlan.wakeAt, nextScanAt(state));
  if (state.listening.isStale && state.linksLoaded)
    at = Math.min(at, Math.max(now + 1, state.listening.sentMs + LISTEN_UPDATE_INTERVAL_MS));
  if (state.shutdown !== undefined && state.shutdown.kind !== "done") at = Math.min(at, now + SHUTDOWN_TICK_MS);
  return at;
}
