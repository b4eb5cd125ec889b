/**
 * Converts the effects of individual elections into effects of the speaker: picks the interfaces to announce on and
 * assigns probe IDs.
 */
import type { Placement } from "../candidates/placement.ts";
import type { AddressState } from "../election/state.ts";
import type { Effect } from "../election/types.ts";
import { pathKey } from "../peers/path.ts";
import { MAX_PENDING_PROBES, type SpeakerEffect } from "./state.ts";
import { announcingInterfaces } from "./table.ts";

/** Collects the effects of all addresses in one step. */
export interface EffectSink {
  readonly effects: SpeakerEffect[];
  readonly probeRegistry: ProbeRegistry;
  /** The paths (by pathKey) to peers that declared this node unreachable. */
  readonly declaredUnreachableBy: Set<string>;
}

/** Converts one election effect into effects for the shell. */
export function routeEffect(effect: Effect, current: AddressState, placement: Placement, sink: EffectSink): void {
  const { effects, probeRegistry } = sink;
  switch (effect.type) {
    case "announce":
    case "moved":
      // Announcing started and stopped within one batch, so there is nothing to send or report.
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

/** All addresses share the worker, so each probe gets a node-wide ID. */
function registerProbe(id: number, name: string, probeRegistry: ProbeRegistry): number {
  probeRegistry.lastId += 1;
  probeRegistry.probes.set(probeRegistry.lastId, { name, id });
  const oldest = probeRegistry.probes.keys().next();
  if (probeRegistry.probes.size > MAX_PENDING_PROBES && oldest.done !== true) probeRegistry.probes.delete(oldest.value);
  return probeRegistry.lastId;
}
