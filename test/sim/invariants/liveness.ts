/**
 * Checks that, after all faults are cleared, every address that has a candidate is announced within its bound. The
 * final state is checked by Invariants.convergenceErrors.
 */
import type { Holder, VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { SimProcess } from "../world/process.ts";
import { type Bound, DRIFT, recordLongest, TRUST_ANNOUNCEMENT_MS } from "./bound.ts";
import type { FaultHistory, SimulationView } from "./fault-history.ts";
import { type RecoveryConditions, recoveryBoundFor } from "./recovery-bounds.ts";

/** A speaker that has run for this long has found its probe targets and read the records. */
const SETTLED_MS = 5_000;

export interface LivenessOptions {
  readonly simulation: SimulationView;
  readonly history: FaultHistory;
  readonly reportViolation: (message: string) => void;
  readonly isRestoreSettling: () => boolean;
  /** The round trip of an API call. */
  readonly callMs: number;
  readonly leaseSeconds: number;
}

interface Gap {
  readonly sinceMs: number;
  readonly bound: Bound;
  isReported: boolean;
}

export class LivenessChecker {
  /** The longest gap of each kind, for reports. Bounded by the number of recovery bounds. */
  readonly longest = new Map<string, number>();
  #healedMs: number | undefined;
  /** By address. Bounded by the number of addresses. */
  readonly #gaps = new Map<string, Gap>();
  readonly #options: LivenessOptions;

  constructor(options: LivenessOptions) {
    this.#options = options;
  }

  /** Called when all faults have just been cleared. */
  onHealed(): void {
    this.#healedMs = this.#options.simulation.now();
    this.#gaps.clear();
  }

  /**
   * Evaluated when the gap begins, so a process that was about to exit when faults were cleared does not count as
   * running.
   */
  #boundOf(vip: VirtualIP): Bound {
    const { holder } = vip;
    const { isMonitored, wasAnnounced } = this.#peerKnowledge(vip);
    return recoveryBoundFor({
      wasRestored: this.#options.isRestoreSettling(),
      isHolderRunning: this.#isHolderRunning(holder),
      leaseSeconds: this.#options.leaseSeconds,
      isMonitored,
      wasAnnounced,
      earlierCandidates: this.#countEarlierCandidates(vip),
    });
  }

  /** Called for each address with the nodes that announce it. */
  checkAddress(vip: VirtualIP, nodes: readonly string[]): void {
    // A new fault ends the measurement.
    if (this.#options.history.faultMs > (this.#healedMs ?? Number.POSITIVE_INFINITY)) this.#healedMs = undefined;
    if (this.#healedMs === undefined) return;
    const { address } = vip;
    const gap = this.#gaps.get(address);
    const isUnannounced = nodes.length === 0 && this.#hasCandidate(vip);
    if (gap !== undefined) this.#checkGap(address, gap);
    else if (isUnannounced)
      this.#gaps.set(address, {
        sinceMs: this.#options.simulation.now(),
        bound: this.#boundOf(vip),
        isReported: false,
      });
    if (!isUnannounced) this.#gaps.delete(address);
  }

  #checkGap(address: string, gap: Gap): void {
    const { simulation, reportViolation, callMs } = this.#options;
    const { sinceMs, bound } = gap;
    const lastedMs = simulation.now() - sinceMs;
    recordLongest(this.longest, bound.name, lastedMs);
    if (lastedMs <= bound.ms * DRIFT + callMs || gap.isReported) return;
    gap.isReported = true;
    reportViolation(
      `recovery: ${address} unannounced for ${Math.round(lastedMs)} ms after faults were cleared, ${bound.name}: ${bound.ms} ms`,
    );
  }

  #isHolderRunning(holder: Holder | undefined): boolean {
    const processes = this.#options.simulation.processesOf(holder?.node ?? "");
    return processes.some(({ instance, state }) => instance === holder?.instance && isActing(state));
  }

  /**
   * Whether a peer can detect that the holder is unresponsive, which requires an earlier reply from it for some Service
   * address, and whether that peer still trusts a third node's announcement.
   */
  #peerKnowledge({ address, holder }: VirtualIP): Pick<RecoveryConditions, "isMonitored" | "wasAnnounced"> {
    const { simulation } = this.#options;
    if (holder === undefined || holder.node === "") return { isMonitored: false, wasAnnounced: false };
    const addresses = [...simulation.api.vips.keys()];
    const observers = [...simulation.processes]
      .filter(([node]) => node !== holder.node && this.#wasHealthy(node))
      .flatMap(([, processes]) => processes.filter(isSettled))
      .filter(({ worker }) => addresses.some((vip) => worker.received.lastReplyMs(vip, holder.node) > 0));
    const wasAnnounced = observers.some((process) => {
      const { node = "", atMs = 0 } = process.worker.received.announcerOf(address) ?? {};
      return !["", process.node, holder.node].includes(node) && process.msSince(atMs) < TRUST_ANNOUNCEMENT_MS;
    });
    return { isMonitored: observers.length > 0, wasAnnounced };
  }

  /** The number of candidates that rank before the last one. */
  #countEarlierCandidates({ holder }: VirtualIP): number {
    const others = [...this.#options.simulation.processes].filter(
      ([node, processes]) => processes.length > 0 && node !== holder?.node,
    );
    return Math.max(0, others.length - 1);
  }

  /**
   * Whether the node has recently been running with API access, so that it knows the record and how long the holder has
   * been unresponsive.
   */
  #wasHealthy(node: string): boolean {
    const { simulation, history } = this.#options;
    const sinceMs = simulation.now() - SETTLED_MS;
    const wasStalled = history.wasStoppedSince(node, sinceMs) || history.stuckMsOf(node) >= sinceMs;
    return !wasStalled && !history.hadApiTroubleSince(node, sinceMs);
  }

  #hasCandidate({ meta }: VirtualIP): boolean {
    return [...this.#options.simulation.processes.values()].some((processes) =>
      processes.some(({ state }) => isActing(state) && (state.placements.get(meta.name)?.candidates.size ?? 0) > 0),
    );
  }
}

/** Whether the process has acted for its node for at least SETTLED_MS. */
function isSettled(process: SimProcess): boolean {
  const { ownLease } = process.state;
  return ownLease.phase === "acting" && process.msSince(ownLease.sinceMs) > SETTLED_MS;
}

function isActing(state: SimProcess["state"]): boolean {
  return state.ownLease.phase === "acting";
}
