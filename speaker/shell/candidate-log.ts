/** At log level debug: who may hold each address, in which order, and what keeps the others from it. */
import { listed } from "../../lib/model/text.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { Place } from "../candidates/place.ts";
import type { SpeakerState } from "../node/state.ts";

/** A cluster can have thousands. */
const NODES_NAMED_MAX = 16;

export class CandidateLog {
  readonly #log: Logger;
  #places: ReadonlyMap<string, Place> = new Map();
  /** What was told of each address. BOUNDED by the VirtualIPs; empty at other levels. */
  readonly #told = new Map<string, string>();

  constructor(log: Logger) {
    this.#log = log;
  }

  /** All of them when the level has just changed, then those that change. */
  show({ places }: Pick<SpeakerState, "places">): void {
    if (this.#log.level !== "debug") {
      this.#told.clear();
      this.#places = new Map();
      return;
    }
    if (places === this.#places) return;
    this.#places = places;
    for (const name of this.#told.keys()) if (!places.has(name)) this.#told.delete(name);
    for (const [name, { ordered, excluded }] of places) {
      const able = ordered.map(({ node, fault }) => (fault === undefined ? node : `${node} (${fault})`));
      const unable = excluded.map(({ node, reason }) => `${node}: ${reason}`);
      const [candidates, others] = [listed(able, NODES_NAMED_MAX), listed(unable, NODES_NAMED_MAX)];
      const text = `${candidates}; ${others}`;
      if (this.#told.get(name) === text) continue;
      this.#told.set(name, text);
      this.#log.debug({ vip: name, candidates, others }, "Candidate nodes for address, best first");
    }
  }
}
