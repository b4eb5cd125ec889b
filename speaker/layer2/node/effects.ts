/**
 * Converts the elections' effects into the speaker's: picks the interfaces to announce on, and assigns IDs to probes.
 */
import type { Placement } from "../candidates/placement.ts";
import type { AddressState } from "../election/state.ts";
import type { Effect } from "../election/types.ts";
import { pathKey } from "../peers/path.ts";
import { MAX_PENDING_PROBES, type SpeakerEffect } from "./state.ts";
import { announcingInterfaces } from "./table.ts";

/** Collects the effects of all addresses while one batch of inputs is processed. */
export interface EffectSink {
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

/** Converts one election effect into speaker effects, and adds them to `sink`. */
export function routeEffect(effect: Effect, current: AddressState, placement: Placement, sink: EffectSink): void {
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

export interface ProbeRegistry {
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
