/** Logs at debug level the candidates of each address, best first, and why the other nodes are excluded. */
import { changedKeys } from "../../../lib/collections/sharded-map.ts";
import { joinFirst } from "../../../lib/model/text.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { bestCandidates } from "../candidates/order.ts";
import type { Placement } from "../candidates/placement.ts";
import type { SpeakerState } from "../node/state.ts";

/** The most nodes listed in one log field. A cluster can have thousands. */
const LOGGED_NODES_MAX = 16;

export class CandidateLog {
  readonly #log: Logger;
  /** The candidates and excluded nodes of each VirtualIP at the last update. */
  #placements: ReadonlyMap<string, Placement> = new Map();
  /** The last text logged for each address. Bounded by the number of VirtualIPs, and empty at other log levels. */
  readonly #lastLogged = new Map<string, string>();

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Logs every address when debug logging has just been enabled, and after that only those that change. */
  update({ placements }: Pick<SpeakerState, "placements">): void {
    if (this.#log.level !== "debug") {
      this.#lastLogged.clear();
      this.#placements = new Map();
      return;
    }
    const changed = changedKeys(this.#placements, placements);
    this.#placements = placements;
    for (const name of changed) {
      const placement = placements.get(name);
      if (placement === undefined) {
        this.#lastLogged.delete(name);
        continue;
      }
      const candidateTexts = bestCandidates(placement, LOGGED_NODES_MAX).map(({ node, fault }) =>
        fault === undefined ? node : `${node} (${fault})`,
      );
      const excluded = placement.excluded();
      const excludedTexts = excluded.slice(0, LOGGED_NODES_MAX).map(({ node, reason }) => `${node}: ${reason}`);
      const candidates = joinFirst(candidateTexts, placement.candidates.size);
      const others = joinFirst(excludedTexts, excluded.length);
      const text = `${candidates}; ${others}`;
      if (this.#lastLogged.get(name) === text) continue;
      this.#lastLogged.set(name, text);
      this.#log.debug({ vip: name, candidates, others }, "Candidate nodes for address, best first");
    }
  }
}
