/**
 * Checks that, after all faults are cleared, every address that has a candidate is announced within its bound. The
 * final state is checked by Invariants.convergenceErrors.
 */
import type { Holder, VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { SimProcess } from "../world/process.ts";
import { answerBoundOf, type Healing } from "./answer-bound.ts";
import { BELIEVED_MS, type Bound, DRIFT, noteLongest } from "./bound.ts";
import type { Happened, RunWorld } from "./happened.ts";

/** As in continuity.ts. By then a renewal has revealed the restore, and any restored Lease has expired. */
const PUT_BACK_MS = 60_000;
/** A speaker that has run for this long has found its probe targets and read the records. */
const SETTLED_MS = 5_000;

export interface LivenessOptions {
  readonly world: RunWorld;
  readonly happened: Happened;
  readonly protest: (what: string) => void;
  /** The round trip of an API call. */
  readonly callMs: number;
}

interface Silence {
  readonly sinceMs: number;
  readonly bound: Bound;
  told: boolean;
}

export class Liveness {
  /** The longest gap of each kind, for reports. Bounded by the number of recovery bounds. */
  readonly longest = new Map<string, number>();
  #healedMs: number | undefined;
  /** By address. Bounded by the number of addresses. */
  readonly #silent = new Map<string, Silence>();
  readonly #options: LivenessOptions;

  constructor(options: LivenessOptions) {
    this.#options = options;
  }

  /** Called when all faults have just been cleared. */
  healed(): void {
    this.#healedMs = this.#options.world.now();
    this.#silent.clear();
  }

  /**
   * Evaluated when the gap begins, so a process that was about to exit when faults were cleared does not count as
   * running.
   */
  #boundOf(vip: VirtualIP): Bound {
    const { world } = this.#options;
    const { holder } = vip;
    const isPutBack = world.now() - world.api.putBackMs < PUT_BACK_MS;
    const { isWatched, wasAnnounced } = this.#knownOf(vip);
    return answerBoundOf({
      isPutBack,
      isThere: this.#isThere(holder),
      isWatched,
      wasAnnounced,
      turns: this.#turnsOf(vip),
    });
  }

  /** Called for each address with the nodes that announce it. */
  look(vip: VirtualIP, nodes: readonly string[]): void {
    // A new fault ends the measurement.
    if (this.#options.happened.faultMs > (this.#healedMs ?? Number.POSITIVE_INFINITY)) this.#healedMs = undefined;
    if (this.#healedMs === undefined) return;
    const { address } = vip;
    const silence = this.#silent.get(address);
    const isSilent = nodes.length === 0 && this.#hasCandidate(vip);
    if (silence !== undefined) this.#judge(address, silence);
    else if (isSilent)
      this.#silent.set(address, { sinceMs: this.#options.world.now(), bound: this.#boundOf(vip), told: false });
    if (!isSilent) this.#silent.delete(address);
  }

  #judge(address: string, silence: Silence): void {
    const { world, protest, callMs } = this.#options;
    const { sinceMs, bound } = silence;
    const lastedMs = world.now() - sinceMs;
    noteLongest(this.longest, bound.name, lastedMs);
    if (lastedMs <= bound.ms * DRIFT + callMs || silence.told) return;
    silence.told = true;
    protest(
      `recovery: ${address} unannounced for ${Math.round(lastedMs)} ms after faults were cleared, ${bound.name}: ${bound.ms} ms`,
    );
  }

  #isThere(holder: Holder | undefined): boolean {
    const processes = this.#options.world.processesOf(holder?.node ?? "");
    return processes.some(({ instance, state }) => instance === holder?.instance && acts(state));
  }

  /**
   * Whether a peer can detect that the holder is unresponsive, which requires an earlier reply from it for some Service
   * address, and whether that peer still trusts a third node's announcement.
   */
  #knownOf({ address, holder }: VirtualIP): Pick<Healing, "isWatched" | "wasAnnounced"> {
    const { world } = this.#options;
    if (holder === undefined || holder.node === "") return { isWatched: false, wasAnnounced: false };
    const addresses = [...world.api.vips.keys()];
    const heard = [...world.processes]
      .filter(([node]) => node !== holder.node && this.#wasThere(node))
      .flatMap(([, all]) => all.filter(isSettled))
      .filter(({ worker }) => addresses.some((one) => worker.heard.answeredMs(one, holder.node) > 0));
    const wasAnnounced = heard.some((process) => {
      const { node = "", atMs = 0 } = process.worker.heard.announcerOf(address) ?? {};
      return !["", process.node, holder.node].includes(node) && process.ago(atMs) < BELIEVED_MS;
    });
    return { isWatched: heard.length > 0, wasAnnounced };
  }

  /** The number of candidates that rank before the last one. */
  #turnsOf({ holder }: VirtualIP): number {
    const others = [...this.#options.world.processes].filter(([node, all]) => all.length > 0 && node !== holder?.node);
    return Math.max(0, others.length - 1);
  }

  /**
   * Whether the node has recently been running with API access, so that it knows the record and how long the holder has
   * been unresponsive.
   */
  #wasThere(node: string): boolean {
    const { world, happened } = this.#options;
    const sinceMs = world.now() - SETTLED_MS;
    const hasStood = happened.stoodSince(node, sinceMs) || happened.stuckMsOf(node) >= sinceMs;
    return !hasStood && !happened.unansweredSince(node, sinceMs);
  }

  #hasCandidate({ meta }: VirtualIP): boolean {
    return [...this.#options.world.processes.values()].some((all) =>
      all.some(({ state }) => acts(state) && (state.placements.get(meta.name)?.ordered.length ?? 0) > 0),
    );
  }
}

/** Whether the process has acted for its node for at least SETTLED_MS. */
function isSettled(process: SimProcess): boolean {
  const { ownLease } = process.state;
  return ownLease.phase === "acting" && process.ago(ownLease.sinceMs) > SETTLED_MS;
}

function acts(state: SimProcess["state"]): boolean {
  return state.ownLease.phase === "acting";
}
