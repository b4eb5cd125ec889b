import type { LeaseEvent } from "../../lifecycle/shutdown.ts";
import type { Input } from "../election/types.ts";
import type { SpeakerEffect, SpeakerState } from "./state.ts";

/**
 * The result of applying one batch of inputs. Node-wide changes are found later by comparing states, so only changes to
 * individual addresses are tracked here.
 */
export interface Batch {
  state: SpeakerState;
  readonly effects: SpeakerEffect[];
  /** The inputs for each VirtualIP, in arrival order. Bounded by the size of the batch. */
  readonly inputs: Map<string, Input[]>;
  /** VirtualIPs whose placement must be recomputed. */
  readonly stalePlacements: Set<string>;
  /** VirtualIPs whose election must run. */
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
