/**
 * Runs a pure state machine that maintains a Lease: the speaker's heartbeat or the controllers' leader election. The
 * loop feeds it inputs and timer ticks, sends the requests that it returns, and feeds their outcomes back.
 */
import type { Clock } from "../runtime/clock.ts";
import { BerthError } from "../runtime/errors.ts";
import type { Logger } from "../runtime/log.ts";
import { type Scheduler, systemScheduler, WakeTimer } from "../runtime/scheduler.ts";
import { SerialQueue } from "../runtime/serial-queue.ts";
import type { KubeApi } from "./api.ts";
import { isNoResponse, retryAfterMsOf } from "./errors.ts";

/**
 * When a Lease request gets no response, the other API connections may be stuck too, and are closed. If another one got
 * none within this time, the server is probably overloaded, as after its restart. Closing them again would add to that.
 */
const SAME_OUTAGE_MS = 30_000;

/** The effect that asks for an API request. `request` is its ID, which the outcome repeats. */
export interface RequestEffect<Call> {
  readonly type: "request";
  readonly request: number;
  readonly call: Call;
  readonly timeoutMs: number;
}

export type RequestOutcome<Lease> =
  /** The request succeeded. `lease` is the resulting object, or undefined if a read found none. */
  | { readonly type: "answered"; readonly request: number; readonly lease: Lease | undefined }
  /** The API server rejected the request: 404, 409, 422 (a failed test in a JSON patch) or another refusal. */
  | { readonly type: "refused"; readonly request: number; readonly retryAfterMs: number | undefined }
  /** The API server cannot serve the request now. It is not known whether the request took effect. */
  | { readonly type: "unavailable"; readonly request: number; readonly retryAfterMs: number | undefined }
  /** There was no response, so it is not known whether the request took effect. */
  | { readonly type: "failed"; readonly request: number };

interface Tagged {
  readonly type: string;
}

/** The inputs that the loop produces itself. */
type LoopInput<Lease> = RequestOutcome<Lease> | { readonly type: "tick" };

interface LeaseMachine<State, Input, Call, Event, Lease> {
  readonly initialState: State;
  readonly step: (
    state: State,
    input: NoInfer<Input> | LoopInput<Lease>,
    now: number,
  ) => {
    readonly state: State;
    readonly effects: readonly (RequestEffect<Call> | Event)[];
    readonly wakeAt: number | undefined;
  };
  /** Sends the request and parses the response. If a call of type "read" rejects with "not-found", that is an answer. */
  readonly send: (call: Call, timeoutMs: number) => Promise<Lease>;
  /** For metrics. Called before the state machine gets the outcome. */
  readonly onOutcome: (call: Call, outcome: RequestOutcome<Lease>["type"], durationMs: number) => void;
  /** Receives every effect that is not a request. */
  readonly onEvent: (event: Event) => void;
  /** The log message for a request that did not succeed. */
  readonly failureMessage: string;
}

export interface LeaseLoopDeps {
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  readonly scheduler?: Scheduler;
}

export class LeaseLoop<State, Input, Call extends Tagged, Event extends Tagged, Lease> {
  readonly #machine: LeaseMachine<State, Input, Call, Event, Lease>;
  readonly #deps: LeaseLoopDeps;
  readonly #timer: WakeTimer;
  readonly #inbox = new SerialQueue<Input | LoopInput<Lease>>((input) => this.#handle(input));
  #state: State;
  #lastNoResponseMs = Number.NEGATIVE_INFINITY;

  constructor(machine: LeaseMachine<State, Input, Call, Event, Lease>, deps: LeaseLoopDeps) {
    this.#machine = machine;
    this.#deps = deps;
    this.#state = machine.initialState;
    this.#timer = new WakeTimer(deps.scheduler ?? systemScheduler, () => this.#inbox.enqueue({ type: "tick" }));
  }

  get state(): State {
    return this.#state;
  }

  post(input: Input): void {
    this.#inbox.enqueue(input);
  }

  #handle(input: Input | LoopInput<Lease>): void {
    const now = this.#deps.clock.monotonicMs();
    const step = this.#machine.step(this.#state, input, now);
    this.#state = step.state;
    this.#timer.set(step.wakeAt, now);
    for (const effect of step.effects) {
      if (isRequest<Call>(effect)) void this.#run(effect);
      else this.#emit(effect);
    }
  }

  #emit(event: Event): void {
    if (event.type === "api-unresponsive") {
      const now = this.#deps.clock.monotonicMs();
      const isNewOutage = now >= this.#lastNoResponseMs + SAME_OUTAGE_MS;
      this.#lastNoResponseMs = now;
      if (isNewOutage) this.#deps.api.closeConnections();
    }
    this.#machine.onEvent(event);
  }

  async #run(effect: RequestEffect<Call>): Promise<void> {
    const { clock } = this.#deps;
    const startedMs = clock.monotonicMs();
    const outcome = await this.#send(effect);
    this.#machine.onOutcome(effect.call, outcome.type, clock.monotonicMs() - startedMs);
    this.#inbox.enqueue(outcome);
  }

  async #send({ request, call, timeoutMs }: RequestEffect<Call>): Promise<RequestOutcome<Lease>> {
    try {
      return { type: "answered", request, lease: await this.#machine.send(call, timeoutMs) };
    } catch (thrown) {
      const error = BerthError.from(thrown);
      if (call.type === "read" && error.code === "not-found") return { type: "answered", request, lease: undefined };
      this.#deps.log.warn({ call: call.type, error }, this.#machine.failureMessage);
      return outcomeOfError(request, error);
    }
  }
}

export function outcomeOfError(request: number, error: BerthError): RequestOutcome<never> {
  if (isNoResponse(error)) return { type: "failed", request };
  const retryAfterMs = retryAfterMsOf(error);
  return { type: error.code === "api-unavailable" ? "unavailable" : "refused", request, retryAfterMs };
}

function isRequest<Call>(effect: Tagged): effect is RequestEffect<Call> {
  return effect.type === "request";
}
