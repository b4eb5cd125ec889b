import type { HolderIntent } from "../../../speaker/layer2/election/types.ts";
import { CONCURRENT_RECORD_CALLS_MAX } from "../../../speaker/layer2/io/concurrency-limiter.ts";
import type { SpeakerEffect } from "../../../speaker/layer2/node/state.ts";
import type { SimApi, Verb } from "./api.ts";
import type { SimProcess } from "./process.ts";

type ConditionEffect = Extract<SpeakerEffect, { type: "condition" }>;

/** Server-side apply of one type of condition; the others stay. */
export function postCondition(api: SimApi, by: string, { condition: desired, name, uid }: ConditionEffect): void {
  const operation = (): void => {
    const vip = api.vips.get(name);
    if (vip === undefined || vip.meta.uid !== uid) return;
    const others = vip.conditions.filter((existing) => existing.type !== desired.type);
    const condition = { ...desired, lastTransitionTime: "", observedGeneration: undefined };
    api.putVip({ ...vip, conditions: [...others, condition] });
  };
  api.call(by, "write", operation, () => {});
}

/**
 * Detects a violation: a holder must stop announcing before it writes that it no longer holds the address, unless it
 * writes a hand-over.
 */
export function releasesWhileAnnouncing({ node, state, worker }: SimProcess, name: string, to: HolderIntent): boolean {
  if (to.node === node || to.from === node) return false;
  const { address = name, record } = state.addresses.get(name) ?? {};
  return record?.node === node && worker.isAnnouncing(address);
}

/** Limits the number of concurrent API calls, as the real speaker shell does. */
export class SimRecords {
  readonly #api: SimApi;
  readonly #node: string;
  readonly #runOrDefer: (run: () => void) => void;
  /** Bounded by the number of addresses, since each has at most one call pending. */
  readonly #waiting: (() => void)[] = [];
  #inFlight = 0;

  constructor(api: SimApi, node: string, runOrDefer: (run: () => void) => void) {
    this.#api = api;
    this.#node = node;
    this.#runOrDefer = runOrDefer;
  }

  call<T>(verb: Verb, operation: () => T, reply: (result: T | undefined) => void): void {
    this.#waiting.push(() =>
      this.#api.call(this.#node, verb, operation, (result) =>
        this.#runOrDefer(() => {
          this.#inFlight -= 1;
          reply(result);
          this.#next();
        }),
      ),
    );
    this.#next();
  }

  #next(): void {
    if (this.#inFlight >= CONCURRENT_RECORD_CALLS_MAX) return;
    const run = this.#waiting.shift();
    if (run === undefined) return;
    this.#inFlight += 1;
    run();
  }
}
