import type { SpeakerEffect, SpeakerInput } from "../../../speaker/layer2/node/state.ts";

/**
 * A deliberate bug, with which a test checks that an invariant can fail. It alters what goes into or comes out of the
 * main thread, or the simulated environment. It never touches the speaker's state, so refactoring does not affect it.
 */
export interface Mutation {
  /** The API server accepts writes that it should reject. */
  readonly ignoresEpoch?: boolean;
  /** The worker keeps replying for addresses that were removed from its table. */
  readonly neverWithdraws?: boolean;
  /** Announcements from other nodes are dropped. */
  readonly ignoresAnnouncements?: boolean;
  /** Requests queued while the worker was stopped get a reply when it resumes. */
  readonly repliesToBacklog?: boolean;
  /** Announcements continue for addresses that were lost. */
  readonly keepsRounds?: boolean;
  /** Replaces an input of the node's main thread. */
  readonly input?: (input: SpeakerInput, node: string) => readonly SpeakerInput[];
  /** Replaces an effect of the main thread. */
  readonly effect?: (effect: SpeakerEffect) => readonly SpeakerEffect[];
}

export const NO_MUTATION: Mutation = {};

/** No node notices a broken path, because the record never shows that a peer declared the node unreachable. */
export const IGNORES_BROKEN_PATHS: Mutation = {
  effect: (effect) =>
    effect.type === "compare-and-set" && effect.holder.reason === "holder-unreachable"
      ? [{ ...effect, holder: { ...effect.holder, reason: "holder-speaker-silent" } }]
      : [effect],
};
