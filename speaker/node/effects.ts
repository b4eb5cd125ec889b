/** From the effects of single addresses to those of the node: on which interfaces, under which number, how often. */
import type { Place } from "../candidates/place.ts";
import type { Effect } from "../election/inputs.ts";
import type { AddressState } from "../election/state.ts";
import { pathKey } from "../neighbours/path.ts";
import { PROBES_MAX, type SpeakerEffect } from "./state.ts";
import { answeringOn } from "./table.ts";

/** Where the effects of the addresses go. */
export interface Outlet {
  readonly effects: SpeakerEffect[];
  readonly probing: Probing;
  /** Peers that have found this node gone, by wireKey. */
  readonly missed: Set<string>;
}

/** What one address wants done, as the shell is told. */
export function route(effect: Effect, current: AddressState, place: Place, out: Outlet): void {
  const { effects, probing } = out;
  switch (effect.type) {
    case "announce":
    case "moved":
      // Begun and ended within one batch: it was never answered, and so there is nothing to announce.
      if (current.serving === undefined) return;
      if (effect.type === "moved") effects.push(effect);
      else
        for (const one of answeringOn(current, place))
          effects.push({ type: "worker", message: { ...effect, interface: one } });
      return;
    case "missed":
      out.missed.add(pathKey(effect.by, effect.interface));
      return;
    case "probe":
      effects.push({ type: "worker", message: { ...effect, id: numberOf(effect.id, current.name, probing) } });
      return;
    default:
      effects.push(effect);
  }
}

export interface Probing {
  serial: number;
  readonly probes: Map<number, { readonly name: string; readonly id: number }>;
}

/** Probes of all addresses share the worker, so they get numbers of the node. */
function numberOf(id: number, name: string, probing: Probing): number {
  probing.serial += 1;
  probing.probes.set(probing.serial, { name, id });
  const oldest = probing.probes.keys().next();
  if (probing.probes.size > PROBES_MAX && oldest.done !== true) probing.probes.delete(oldest.value);
  return probing.serial;
}
