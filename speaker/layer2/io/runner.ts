/**
 * Runs the speaker's core: collects inputs, calls `stepSpeaker` once per turn of the event loop, and executes the
 * effects in order. Inputs are only queued when they arrive, so many that arrive together cost a single step.
 */
import type { Clock } from "../../../lib/runtime/clock.ts";
import { type Scheduler, systemScheduler, WakeTimer } from "../../../lib/runtime/scheduler.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState } from "../node/state.ts";
import { stepSpeaker } from "../node/step.ts";

/** One executor per effect type. The result of an effect comes back later as an input. */
type Executors = {
  readonly [K in SpeakerEffect["type"]]: (effect: Extract<SpeakerEffect, { type: K }>, state: SpeakerState) => void;
};

interface RunnerOptions {
  readonly initialState: SpeakerState;
  readonly clock: Clock;
  readonly executors: Executors;
  /** Called after each step. */
  readonly onStep: (state: SpeakerState) => void;
  readonly scheduler?: Scheduler;
}

export class Runner {
  readonly #options: RunnerOptions;
  readonly #timer: WakeTimer;
  /** Bounded by the inputs that arrive within one turn of the event loop. */
  #inbox: SpeakerInput[] = [];
  #state: SpeakerState;
  #scheduled = false;

  constructor(options: RunnerOptions) {
    this.#options = options;
    this.#state = options.initialState;
    this.#timer = new WakeTimer(options.scheduler ?? systemScheduler, () => this.post({ type: "tick" }));
  }

  get state(): SpeakerState {
    return this.#state;
  }

  post(input: SpeakerInput): void {
    this.#inbox.push(input);
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => this.#step());
  }

  #step(): void {
    this.#scheduled = false;
    const inputs = this.#inbox;
    this.#inbox = [];
    const now = this.#options.clock.monotonicMs();
    const { state, effects, wakeAt } = stepSpeaker(this.#state, inputs, now);
    this.#state = state;
    for (const effect of effects) this.#execute(effect);
    // Every step postpones the next tick. A timer that was left to fire early would cost a step of its own.
    this.#timer.clear();
    this.#timer.set(wakeAt === Number.POSITIVE_INFINITY ? undefined : wakeAt, now);
    this.#options.onStep(state);
  }

  #execute(effect: SpeakerEffect): void {
    // TypeScript cannot see that the executor found by an effect's type accepts that effect.
    const execute = this.#options.executors[effect.type] as (effect: SpeakerEffect, state: SpeakerState) => void;
    execute(effect, this.#state);
  }
}
