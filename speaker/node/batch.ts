import type { Input } from "../election/inputs.ts";
import type { LeaseEvent, SpeakerEffect, SpeakerState } from "./state.ts";

/**
 * What one batch of inputs has brought. What it changes of the state is found by comparing (places.ts, view.ts), so nothing has to be marked
 * here; only what concerns single addresses is.
 */
export interface Batch {
  state: SpeakerState;
  readonly effects: SpeakerEffect[];
  /** Inputs for single addresses, in the order in which they came. BOUNDED by the batch. */
  readonly inputs: Map<string, Input[]>;
  /** Addresses whose place is to be computed again. */
  readonly stalePlacements: Set<string>;
  /** Addresses that have to look again. */
  readonly due: Set<string>;
  shutdownRequested: boolean;
  readonly events: LeaseEvent[];
  fence: number | undefined;
}

export function queueInput(batch: Batch, name: string, input: Input): void {
  const inputs = batch.inputs.get(name);
  if (inputs === undefined) batch.inputs.set(name, [input]);
  else inputs.push(input);
}
