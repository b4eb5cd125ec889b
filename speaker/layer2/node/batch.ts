import type { LeaseEvent } from "../../lifecycle/shutdown.ts";
import type { Input } from "../election/types.ts";
import type { SpeakerEffect, SpeakerState } from "./state.ts";

/**
 * The result of applying one batch of inputs to the speaker's state. Node-wide changes are found later by comparing the
 * old and new states, so only changes to individual addresses are tracked here. VirtualIPs are identified by name.
 */
export interface Batch {
  state: SpeakerState;
  readonly effects: SpeakerEffect[];
  /** The events to pass to each VirtualIP's election, in arrival order. Bounded by the size of the batch. */
  readonly inputs: Map<string, Input[]>;
  /** VirtualIPs whose placement must be recomputed. */
  readonly stalePlacements: Set<string>;
  /** VirtualIPs whose election must run. */
  readonly due: Set<string>;
  shutdownRequested: boolean;
  /** The heartbeat's reports on how far shutdown has got. */
  readonly events: LeaseEvent[];
  /** The number of the fence, if the worker has fenced itself. */
  fence: number | undefined;
}

export function queueInput(batch: Batch, name: string, input: Input): void {
  const inputs = batch.inputs.get(name);
  if (inputs === undefined) batch.inputs.set(name, [input]);
  else inputs.push(input);
}
