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
  /**
   * The events to pass to each VirtualIP's election, in arrival order. An election decides whether this node announces
   * the address. Bounded by the size of the batch.
   */
  readonly inputs: Map<string, Input[]>;
  /** VirtualIPs whose placement (the nodes and interfaces that may announce the address) must be recomputed. */
  readonly stalePlacements: Set<string>;
  /** VirtualIPs whose election must run. */
  readonly due: Set<string>;
  shutdownRequested: boolean;
  /**
   * Events from the code that renews this node's Lease. They report how far shutdown has got, for example that the
   * Lease has been passed to the process that replaces this one.
   */
  readonly events: LeaseEvent[];
  /**
   * Set if the thread that replies to ARP and NDP has fenced itself, which means that it stopped replying after a
   * stall. The number identifies that fence. The main thread lifts the fence by sending the number back in a `resume`
   * message.
   */
  fence: number | undefined;
}

export function queueInput(batch: Batch, name: string, input: Input): void {
  const inputs = batch.inputs.get(name);
  if (inputs === undefined) batch.inputs.set(name, [input]);
  else inputs.push(input);
}
