/**
 * A mutation breaks one protocol rule on purpose, so that mutation.test.ts can check that the simulation notices. The
 * production code is not changed: a mutation alters the inputs, state or effects of its state machines, or the
 * simulated environment.
 */
import type { DetectorState } from "../../../speaker/layer2/detector/detector.ts";
import type { DetectorInput, Verdict, WatchPlan } from "../../../speaker/layer2/detector/types.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState } from "../../../speaker/layer2/node/state.ts";
import type { TIMES } from "../../../speaker/layer2/times.ts";
import { type FenceInput, type FenceState, type FenceStep, stepFence } from "../../../speaker/layer2/worker/fence.ts";

export interface Mutation {
  /** The API server accepts writes that it should reject. */
  readonly ignoresEpoch?: boolean;
  /** The record of a hand-over omits the previous holder. */
  readonly omitsFrom?: boolean;
  /** A Lease never shows that its node is shutting down. */
  readonly omitsLeaving?: boolean;
  /** A new process does not register in the Lease as the next instance. */
  readonly omitsNextInstance?: boolean;
  /** A renewal that times out closes no connections, and one that reveals an etcd restore triggers no relist. */
  readonly ignoresRenewalOutcome?: boolean;
  /** The worker keeps replying for addresses that were removed from its table. */
  readonly neverWithdraws?: boolean;
  /** The worker waits for the main thread to withdraw an address, even if that thread is stalled. */
  readonly waitsForMain?: boolean;
  /** Announcements from other nodes are dropped. */
  readonly ignoresAnnouncements?: boolean;
  /** Requests queued while the worker was stopped get a reply when it resumes. */
  readonly repliesToBacklog?: boolean;
  /** Announcements are not rate-limited. */
  readonly unpaced?: boolean;
  /** Announcements continue for addresses that were lost. */
  readonly keepsRounds?: boolean;
  /** Alters the input and state of the worker's fence. */
  readonly fence?: (original: FenceArguments, now: number) => FenceArguments;
  /** After a short stop, the detector evaluates timeouts before reading queued frames, and ignores late replies. */
  readonly evaluatesBeforeReading?: boolean;
  /** Alters an input of the main thread. Returning undefined drops it. */
  readonly input?: (input: SpeakerInput, state: SpeakerState, now: number) => SpeakerInput | undefined;
  /** Alters the main thread's state before a step. */
  readonly state?: (state: SpeakerState, now: number) => SpeakerState;
  /** Alters the main thread's effects after a step. */
  readonly effects?: (effects: readonly SpeakerEffect[], state: SpeakerState, now: number) => readonly SpeakerEffect[];
  /** Overrides timing constants. */
  readonly times?: Partial<Record<keyof typeof TIMES, number>>;
  readonly plan?: (plan: WatchPlan) => WatchPlan;
  readonly detector?: (state: DetectorState) => DetectorState;
  /** Alters an input of the failure detector. */
  readonly detectorInput?: (input: DetectorInput, state: DetectorState) => DetectorInput;
  readonly verdict?: (verdict: Verdict) => Verdict;
}

export interface FenceArguments {
  readonly input: FenceInput;
  readonly state: FenceState;
}

export const NO_MUTATION: Mutation = {};

/** Steps the real fence with the mutated input and state. */
export function stepMutatedFence({ fence }: Mutation, state: FenceState, input: FenceInput, now: number): FenceStep {
  const mutated = fence?.({ input, state }, now) ?? { input, state };
  return stepFence(mutated.state, mutated.input, now);
}

/** Returns the main thread's inputs after mutation. */
export function mutateInputs(
  { input: mutate }: Mutation,
  inputs: readonly SpeakerInput[],
  before: SpeakerState,
  now: number,
): readonly SpeakerInput[] {
  if (mutate === undefined) return inputs;
  return inputs.map((input) => mutate(input, before, now)).filter((input) => input !== undefined);
}
