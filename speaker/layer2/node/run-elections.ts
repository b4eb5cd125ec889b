/** Runs the election of each address that has new inputs or a due timer, and rebuilds the worker's table if needed. */
import { withChanges } from "../../../lib/collections/sharded-map.ts";
import type { Placement } from "../candidates/placement.ts";
import { handOverTarget } from "../election/candidate-order.ts";
import type { AddressState } from "../election/state.ts";
import { initialAddressState } from "../election/state.ts";
import { applyFramesFirst, stepElection } from "../election/step.ts";
import type { Effect, Input, SpeakerView } from "../election/types.ts";
import { onDeclaredUnreachable } from "../peers/broken-paths.ts";
import { requestKubeletReads } from "../peers/cut-off.ts";
import { pathKey } from "../peers/path.ts";
import type { TableEntry } from "../responder/address-index.ts";
import type { Batch } from "./batch.ts";
import { hasHolderAnnounced } from "./probe-plan.ts";
import type { SpeakerEffect, SpeakerState } from "./state.ts";
import { MAX_PENDING_PROBES } from "./state.ts";
import { announcingInterfaces, awaitedGeneration, buildTable, compareByAddress, reannouncements } from "./table.ts";

interface ElectionsResult {
  readonly state: SpeakerState;
  readonly effects: readonly SpeakerEffect[];
  /** The probe plan may have changed. */
  readonly probePlanStale: boolean;
}

interface AddressResult {
  readonly address: AddressState;
  readonly effects: readonly Effect[];
  readonly wakeAt: number;
  /** Announcing started, stopped, or both. */
  readonly announcingChanged: boolean;
}

/**
 * Runs the elections in name order, so that equal inputs give equal effects. The worker's address table gets a new
 * generation whenever this node starts or stops announcing an address. If it stops and starts again in one call, the
 * table is unchanged but still gets a new generation. The election may be waiting for the worker to confirm that
 * generation.
 * @param due the names of the VirtualIPs whose elections must run
 * @param interfacesChanged the table must be rebuilt even if no election changes anything
 */
export function runElections(
  state: SpeakerState,
  view: SpeakerView,
  { inputs }: Pick<Batch, "inputs">,
  due: readonly string[],
  interfacesChanged: boolean,
  now: number,
): ElectionsResult {
  if (due.length === 0 && !interfacesChanged) return { state, effects: [], probePlanStale: false };
  const changes: Changes = { addresses: new Map(), wakeTimes: new Map(), vipNames: new Map() };
  const probeRegistry = { lastId: state.lastProbeId, probes: new Map(state.probes) };
  const effects: SpeakerEffect[] = [];
  const sink: EffectSink = { effects, probeRegistry, declaredUnreachableBy: new Set(), kubeletsToCheck: new Set() };
  const moving = [...state.inTransition].flatMap((name) => state.addresses.get(name) ?? []);
  const handOversInFlight = countHandOversInFlight(moving, state.node, now);
  const sharedView: SpeakerView = { ...view, handOversInFlight, unrecordedCount: countUnrecorded(moving) };
  const inTransition = new Set(moving.filter((address) => isInTransition(address, view, now)).map(({ name }) => name));
  /** The addresses whose entries in the table must be rebuilt. */
  const staleEntries: AddressState[] = [];
  let probePlanStale = false;
  for (const name of due) {
    const placement = state.placements.get(name);
    const vip = state.vips.get(name);
    const previous = state.addresses.get(name);
    if (vip === undefined) {
      if (previous?.announcing !== undefined) {
        staleEntries.push(previous);
        effects.push({ type: "stopped-announcing", name, reason: "deleted", epoch: previous.record?.epoch ?? 0 });
      }
      changes.addresses.set(name, undefined);
      changes.wakeTimes.set(name, undefined);
      if (previous !== undefined) changes.vipNames.set(previous.address, undefined);
      continue;
    }
    if (placement === undefined) continue;
    if (previous?.address !== vip.address) changes.vipNames.set(vip.address, name);
    const result = runAddressElection(
      previous ?? initialAddressState(vip, now),
      inputsForAddress(inputs.get(name), previous),
      sharedView,
      placement,
      now,
    );
    for (const effect of result.effects) routeEffect(effect, result.address, placement, sink);
    moveCount(
      handOversInFlight,
      previous && handOverTarget(previous, state.node, now),
      handOverTarget(result.address, state.node, now),
    );
    if (result.announcingChanged || (interfacesChanged && result.address.announcing !== undefined))
      staleEntries.push(result.address);
    if (isInTransition(result.address, view, now)) inTransition.add(name);
    probePlanStale ||= !hasSameProbePlanInputs(previous, result.address);
    changes.addresses.set(name, result.address);
    changes.wakeTimes.set(name, result.wakeAt === Number.POSITIVE_INFINITY ? undefined : result.wakeAt);
  }
  const brokenPaths = onDeclaredUnreachable(state, sink.declaredUnreachableBy, now);
  const { kubeletChecks, toRead } = requestKubeletReads(state.kubeletChecks, sink.kubeletsToCheck, now);
  for (const node of toRead) effects.push({ type: "read-kubelet-lease", node });
  const { lastId: lastProbeId, probes } = probeRegistry;
  const updated = { ...applyChanges(state, changes), inTransition, brokenPaths, kubeletChecks, lastProbeId, probes };
  const isTableStale = interfacesChanged || staleEntries.length > 0;
  return { state: isTableStale ? updateTable(updated, staleEntries, effects) : updated, effects, probePlanStale };
}

/** New entries for the state's maps of the same names. An undefined value deletes the entry. */
interface Changes {
  readonly addresses: Map<string, AddressState | undefined>;
  readonly wakeTimes: Map<string, number | undefined>;
  readonly vipNames: Map<string, string | undefined>;
}

function applyChanges(state: SpeakerState, changes: Changes): SpeakerState {
  return {
    ...state,
    addresses: withChanges(state.addresses, changes.addresses),
    wakeTimes: withChanges(state.wakeTimes, changes.wakeTimes),
    vipNames: withChanges(state.vipNames, changes.vipNames),
  };
}

/** Only an election can make this true for an address, so the other addresses need not be checked. */
function isInTransition(address: AddressState, view: SpeakerView, now: number): boolean {
  return (
    address.unrecorded !== undefined ||
    handOverTarget(address, view.node, now) !== undefined ||
    awaitedGeneration(address) > view.appliedGeneration
  );
}

/** The state of a new address is built from its latest VirtualIP object, so older watch events for it are dropped. */
function inputsForAddress(inputs: readonly Input[] = [], previous: AddressState | undefined): readonly Input[] {
  const relevant = previous === undefined ? inputs.filter((input) => input.type !== "watch-event") : inputs;
  return relevant.length > 0 ? relevant : [{ type: "tick" }];
}

function runAddressElection(
  before: AddressState,
  inputs: readonly Input[],
  view: SpeakerView,
  placement: Placement,
  now: number,
): AddressResult {
  // Apply received ARP and NDP frames first, so that no decision overlooks an announcement later in the same batch.
  let address = applyFramesFirst(before, inputs, view, placement, now);
  let wakeAt = Number.POSITIVE_INFINITY;
  let announcingChanged = false;
  const effects: Effect[] = [];
  for (const input of inputs) {
    const stepResult = stepElection(address, input, view, placement, now);
    announcingChanged ||= stepResult.state.announcing !== address.announcing;
    address = stepResult.state;
    wakeAt = stepResult.wakeAt;
    effects.push(...stepResult.effects);
  }
  return { address, effects, wakeAt, announcingChanged };
}

function updateTable(state: SpeakerState, stale: readonly AddressState[], effects: SpeakerEffect[]): SpeakerState {
  const staleAddresses = new Set(stale.map(({ address }) => address));
  const added = buildTable(
    stale.filter(({ name }) => state.addresses.has(name)),
    state.placements,
  );
  const [removed, kept]: [TableEntry[], TableEntry[]] = [[], []];
  for (const entry of state.table) (staleAddresses.has(entry.address) ? removed : kept).push(entry);
  const placementOfAddress = (address: string): Placement | undefined =>
    state.placements.get(state.vipNames.get(address) ?? "");
  // An address that stays on this node but changes interfaces needs a new gratuitous ARP or unsolicited NA.
  for (const message of reannouncements(removed, added, placementOfAddress)) effects.push({ type: "worker", message });
  return { ...state, table: kept.concat(added).sort(compareByAddress), generation: state.generation + 1 };
}

/**
 * Counts the addresses that this node has taken over and already announces, but whose holder records it has yet to
 * write.
 */
function countUnrecorded(addresses: Iterable<AddressState>): number {
  let count = 0;
  for (const address of addresses) if (address.unrecorded !== undefined) count += 1;
  return count;
}

/** Counts, by receiving node, the addresses that this node is handing over. */
function countHandOversInFlight(addresses: Iterable<AddressState>, node: string, now: number): Map<string, number> {
  const count = new Map<string, number>();
  for (const address of addresses) moveCount(count, undefined, handOverTarget(address, node, now));
  return count;
}

/** Subtracts one from the count of `from` and adds one to that of `to`. An undefined key is skipped. */
function moveCount(count: Map<string, number>, from: string | undefined, to: string | undefined): void {
  if (from === to) return;
  if (from !== undefined) count.set(from, (count.get(from) ?? 1) - 1);
  if (to !== undefined) count.set(to, (count.get(to) ?? 0) + 1);
}

/** Whether the fields that the probe plan depends on are unchanged. */
function hasSameProbePlanInputs(before: AddressState | undefined, after: AddressState): boolean {
  return (
    before !== undefined &&
    before.record?.epoch === after.record?.epoch &&
    before.recordSeenMs === after.recordSeenMs &&
    (before.announcing === undefined) === (after.announcing === undefined) &&
    hasHolderAnnounced(before) === hasHolderAnnounced(after) &&
    before.deleting === after.deleting
  );
}

/** Collects the effects of all addresses while one batch of inputs is processed. */
interface EffectSink {
  readonly effects: SpeakerEffect[];
  readonly probeRegistry: ProbeRegistry;
  /**
   * The peers that considered this node unreachable and took over one of its addresses. Each entry (a `pathKey`)
   * combines the peer's name with the local interface on which the address was announced.
   */
  readonly declaredUnreachableBy: Set<string>;
  /** The peers whose kubelet's Lease an election wants to be read. */
  readonly kubeletsToCheck: Set<string>;
}

/** Converts an election's effect into the speaker's: picks the interfaces to announce on, and assigns IDs to probes. */
function routeEffect(effect: Effect, current: AddressState, placement: Placement, sink: EffectSink): void {
  const { effects, probeRegistry } = sink;
  switch (effect.type) {
    case "announce":
    case "started-announcing":
      // Announcing started and stopped within one batch, so there is nothing to send or report.
      if (current.announcing === undefined) return;
      if (effect.type === "started-announcing") effects.push(effect);
      else
        for (const interfaceName of announcingInterfaces(current, placement))
          effects.push({ type: "worker", message: { ...effect, interface: interfaceName } });
      return;
    case "declared-unreachable":
      sink.declaredUnreachableBy.add(pathKey(effect.by, effect.interface));
      return;
    case "read-kubelet-lease":
      sink.kubeletsToCheck.add(effect.node);
      return;
    case "probe":
      effects.push({
        type: "worker",
        message: { ...effect, id: registerProbe(effect.id, current.name, probeRegistry) },
      });
      return;
    default:
      effects.push(effect);
  }
}

interface ProbeRegistry {
  lastId: number;
  /** The pending probes, keyed by node-wide ID. `name` is the VirtualIP, and `id` is its election's own probe ID. */
  readonly probes: Map<number, { readonly name: string; readonly id: number }>;
}

/** Returns a node-wide ID for the probe. Each election numbers its own probes, but they all share the worker. */
function registerProbe(id: number, name: string, probeRegistry: ProbeRegistry): number {
  probeRegistry.lastId += 1;
  probeRegistry.probes.set(probeRegistry.lastId, { name, id });
  const oldest = probeRegistry.probes.keys().next();
  if (probeRegistry.probes.size > MAX_PENDING_PROBES && oldest.done !== true) probeRegistry.probes.delete(oldest.value);
  return probeRegistry.lastId;
}
