/** The turn of each address that something happened to, or whose time has come, and what becomes of the node's table by it. */
import type { Place } from "../candidates/place.ts";
import type { Effect, Input, View } from "../election/inputs.ts";
import type { AddressState } from "../election/state.ts";
import { handedTo, hearFirst, initialState, step } from "../election/step.ts";
import { onMissed } from "../neighbours/broken-paths.ts";
import type { Batch } from "./batch.ts";
import { type Outlet, route } from "./effects.ts";
import type { SpeakerEffect, SpeakerState } from "./state.ts";
import { reannouncements, tableOf } from "./table.ts";
import { hasHolderAnnounced } from "./watch-plan.ts";

interface Elected {
  readonly state: SpeakerState;
  readonly effects: readonly SpeakerEffect[];
  /** What the detector watches may be another by it. */
  readonly isWatchedAnew: boolean;
}

interface AddressTurn {
  readonly address: AddressState;
  readonly effects: readonly Effect[];
  readonly wakeAt: number;
  /** It began or ended to be answered, or even both. */
  readonly isAnsweredAnew: boolean;
}

/**
 * By name, so that equal inputs give equal effects. A new generation of the table whenever an address began or ended to be answered, even if
 * both: who waits for one must get it.
 * @param due the addresses that have to look
 * @param isAnsweredElsewhere the table is another although nobody decides anything
 */
export function elect(
  state: SpeakerState,
  view: View,
  { inputs }: Pick<Batch, "inputs">,
  due: readonly string[],
  isAnsweredElsewhere: boolean,
  now: number,
): Elected {
  // A copy of everything only where something may change: most steps of a node with thousands of addresses are about none of them.
  if (due.length === 0 && !isAnsweredElsewhere) return { state, effects: [], isWatchedAnew: false };
  const addresses = new Map(state.addresses);
  const wakes = new Map(state.wakes);
  const names = new Map(state.names);
  const probing = { serial: state.probeSerial, probes: new Map(state.probes) };
  const effects: SpeakerEffect[] = [];
  const out: Outlet = { effects, probing, missed: new Set() };
  const onTheWay = countOnTheWay(addresses.values(), state.node, now);
  const shared: View = { ...view, onTheWay, unrecorded: countUnrecorded(addresses.values()) };
  let isAnsweredAnew = isAnsweredElsewhere;
  let isWatchedAnew = false;
  for (const name of due) {
    const place = state.places.get(name);
    const vip = state.vips.get(name);
    const known = addresses.get(name);
    if (vip === undefined) {
      if (known?.serving !== undefined) {
        isAnsweredAnew = true;
        effects.push({ type: "yielded", name, reason: "deleted", epoch: known.record?.epoch ?? 0 });
      }
      addresses.delete(name);
      wakes.delete(name);
      if (known !== undefined) names.delete(known.address);
      continue;
    }
    if (place === undefined) continue;
    names.set(vip.address, name);
    const turn = takeTurn(known ?? initialState(vip, now), told(inputs.get(name), known), shared, place, now);
    for (const effect of turn.effects) route(effect, turn.address, place, out);
    recount(onTheWay, known && handedTo(known, state.node, now), handedTo(turn.address, state.node, now));
    isAnsweredAnew ||= turn.isAnsweredAnew;
    isWatchedAnew ||= !isWatchedAlike(known, turn.address);
    addresses.set(name, turn.address);
    wakes.set(name, turn.wakeAt);
  }
  const brokenPaths = onMissed(state, out.missed, now);
  const { serial: probeSerial, probes } = probing;
  const elected = { ...state, addresses, wakes, names, brokenPaths, probeSerial, probes };
  return { state: isAnsweredAnew ? tabled(elected, effects) : elected, effects, isWatchedAnew };
}

/** An address that is new here begins with its newest state; what was seen of it before, in the same batch, is past. */
function told(inputs: readonly Input[] = [], known: AddressState | undefined): readonly Input[] {
  const fresh = known === undefined ? inputs.filter((input) => input.type !== "seen") : inputs;
  return fresh.length > 0 ? fresh : [{ type: "tick" }];
}

function takeTurn(before: AddressState, inputs: readonly Input[], view: View, place: Place, now: number): AddressTurn {
  let address = hearFirst(before, inputs, view, place, now);
  let wakeAt = Number.POSITIVE_INFINITY;
  let isAnsweredAnew = false;
  const effects: Effect[] = [];
  for (const input of inputs) {
    const done = step(address, input, view, place, now);
    isAnsweredAnew ||= done.state.serving !== address.serving;
    address = done.state;
    wakeAt = done.wakeAt;
    effects.push(...done.effects);
  }
  return { address, effects, wakeAt, isAnsweredAnew };
}

function tabled(state: SpeakerState, effects: SpeakerEffect[]): SpeakerState {
  const table = tableOf(state.addresses, state.places);
  const placeAt = (address: string): Place | undefined => state.places.get(state.names.get(address) ?? "");
  for (const message of reannouncements(state.table, table, placeAt)) effects.push({ type: "worker", message });
  return { ...state, table, generation: state.generation + 1 };
}

/** How many addresses are answered without a record, and announced all at once (election.md section 5). */
function countUnrecorded(addresses: Iterable<AddressState>): number {
  let count = 0;
  for (const one of addresses) if (one.unrecorded !== undefined) count += 1;
  return count;
}

/** How many addresses are on their way to each successor (election.md section 8). */
function countOnTheWay(addresses: Iterable<AddressState>, node: string, now: number): Map<string, number> {
  const count = new Map<string, number>();
  for (const one of addresses) recount(count, undefined, handedTo(one, node, now));
  return count;
}

function recount(count: Map<string, number>, former: string | undefined, to: string | undefined): void {
  if (former === to) return;
  if (former !== undefined) count.set(former, (count.get(former) ?? 1) - 1);
  if (to !== undefined) count.set(to, (count.get(to) ?? 0) + 1);
}

/** Whether the watch plan is the same after this turn of an address. */
function isWatchedAlike(before: AddressState | undefined, after: AddressState): boolean {
  return (
    before !== undefined &&
    before.record?.epoch === after.record?.epoch &&
    before.recordSeenMs === after.recordSeenMs &&
    (before.serving === undefined) === (after.serving === undefined) &&
    hasHolderAnnounced(before) === hasHolderAnnounced(after) &&
    before.deleting === after.deleting
  );
}
