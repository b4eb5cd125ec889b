/** From the effects of single addresses to those of the node: on which interfaces, under which number, how often. */
import type { Placement } from "../candidates/place.ts";
import type { Effect } from "../election/inputs.ts";
import type { AddressState } from "../election/state.ts";
import { pathKey } from "../neighbours/path.ts";
import { MAX_PENDING_PROBES, type SpeakerEffect } from "./state.ts";
import { announcingInterfaces } from "./table.ts";

/** Where the effects of the addresses go. */
export interface EffectSink {
  readonly effects: SpeakerEffect[];
  readonly probeRegistry: ProbeRegistry;
  /** Peers that have found this node gone, by wireKey. */
  readonly declaredUnreachableBy: Set<string>;
}

/** What one address wants done, as the shell is told. */
export function routeEffect(effect: Effect, current: AddressState, placement: Placement, sink: EffectSink): void {
  const { effects, probeRegistry } = sink;
  switch (effect.type) {
    case "announce":
    case "moved":
      // Begun and ended within one batch: it was never answered, and so there is nothing to announce.
      if (current.announcing === undefined) return;
      if (effect.type === "moved") effects.push(effect);
      else
        for (const interfaceName of announcingInterfaces(current, placement))
          effects.push({ type: "worker", message: { ...effect, interface: interfaceName } });
      return;
    case "declared-unreachable":
      sink.declaredUnreachableBy.add(pathKey(effect.by, effect.interface));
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

export interface ProbeRegistry {
  lastId: number;
  readonly probes: Map<number, { readonly name: string; readonly id: number }>;
}

/** Probes of all addresses share the worker, so they get numbers of the node. */
function registerProbe(id: number, name: string, probeRegistry: ProbeRegistry): number {
  probeRegistry.lastId += 1;
  probeRegistry.probes.set(probeRegistry.lastId, { name, id });
  const oldest = probeRegistry.probes.keys().next();
  if (probeRegistry.probes.size > MAX_PENDING_PROBES && oldest.done !== true) probeRegistry.probes.delete(oldest.value);
  return probeRegistry.lastId;
}
