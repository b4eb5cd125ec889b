/**
 * Checks at every step that a holder which is able to announce an address does so without a gap. An unreachable, slow
 * or lagging API server, clock jumps, a rolling update and a planned move must not interrupt it.
 *
 * The responsible process is the one that announced under the current holder record and was the last to announce. In a
 * hand-over it is the previous holder, until its one second of overlap is over. A process is able if it runs, acts for
 * its node, is not fenced, has no mark in its Lease that forbids announcing and has a carrier, and if all of that has
 * been true for a short while.
 *
 * Gaps are allowed in these cases:
 * - After a period without endpoints, the speaker first probes whether a foreign host has taken the address.
 * - After etcd is restored from a backup, the restored record wins and a node that it does not name withdraws.
 * - On a one-way, lossy or split network, two nodes sometimes take over the same address. A node that sees the other's
 *   announcement and cannot read the record in time withdraws, and probes before it resumes.
 * - If two nodes announce, for any reason, while the API server is too slow to confirm the record in time, both
 *   withdraw.
 */
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { requiresImmediateWithdrawal } from "../../../speaker/layer2/election/hand-over.ts";
import { TIMES } from "../../../speaker/layer2/times.ts";
import type { SimNetwork } from "../world/network.ts";
import type { SimProcess } from "../world/process.ts";

/** Events within one frame's travel time count as simultaneous. */
const MOMENT_MS = 1;
/** A process that has just become able first reads what it missed. Its peers wait two seconds before they take over. */
const CATCH_UP_MS = 2_500;
/** After the network has been healthy for this long, no take-over caused by lost connectivity is still unresolved. */
const NETWORK_SETTLE_MS = 5_000;
/**
 * The gap allowed while a conflict is resolved: a read that is late or times out after two seconds, the rank delay and
 * jitter of the last of a few candidates, and three probes.
 */
const CONFLICT_GAP_MS = 4_000;
/** After a period without endpoints, hundreds of addresses may be probed one after another. */
const PROBING_MS = 4_000;
/**
 * After an etcd restore, the older records may be noticed only at the next renewal, and Lease ages then start again
 * from zero.
 */
const RESTORE_SETTLE_MS = 60_000;

const NEVER = Number.NEGATIVE_INFINITY;

/** One second on a fast clock, counted from the write of the record, which precedes its confirmation. */
const HAND_OVER_MS = 0.97 * TIMES.handOverTimeoutMs;

export interface ContinuityContext {
  readonly processes: ReadonlyMap<string, readonly SimProcess[]>;
  readonly networks: readonly SimNetwork[];
  readonly networkFor: (address: string) => SimNetwork;
  readonly now: () => number;
  readonly reportViolation: (message: string) => void;
  readonly reachesApi: (node: string) => boolean;
  /** When etcd was last restored, or -Infinity if never. */
  readonly restoredMs: () => number;
  /** Whether API calls currently take a second or more. */
  readonly isSlow: () => boolean;
}

interface Obligation {
  readonly uid: string;
  readonly epoch: number;
  readonly process: SimProcess;
}

interface Gap {
  readonly process: SimProcess;
  readonly sinceMs: number;
}

export class ContinuityChecker {
  /**
   * The process that must announce each address. Bounded by the number of addresses, as are the other maps by address.
   */
  readonly #obligations = new Map<string, Obligation>();
  /** When each holder record last changed. */
  readonly #recorded = new Map<string, { readonly epoch: number; readonly sinceMs: number }>();
  readonly #gaps = new Map<string, Gap>();
  /** The nodes that last announced each address. */
  readonly #lastAnnouncers = new Map<string, readonly string[]>();
  /** When each process was last unable to announce. Bounded by the number of processes in a run. */
  readonly #unableMs = new Map<SimProcess, number>();
  readonly #brokenMs = new Map<SimNetwork, number>();
  /**
   * When two nodes last announced an address while API reads were too slow to decide. Bounded by the number of
   * addresses.
   */
  readonly #undecidedMs = new Map<string, number>();
  /**
   * When etcd was last restored. Moves forward while some node cannot reach the API server and so cannot notice the
   * restore.
   */
  #restoredMs = NEVER;
  readonly #context: ContinuityContext;

  constructor(context: ContinuityContext) {
    this.#context = context;
  }

  /** Called after each event, before the addresses are checked. */
  update(): void {
    const now = this.#context.now();
    for (const nodeProcesses of this.#context.processes.values()) {
      for (const process of nodeProcesses) if (!canAnnounce(process)) this.#unableMs.set(process, now);
    }
    for (const network of this.#context.networks) {
      const isBroken =
        network.isOneWay || network.sides.size + network.unplugged.size + network.off.size > 0 || network.loss > 0;
      // Conflicting take-overs from the network fault are resolved only when both nodes can reach the API server.
      const isUnresolved =
        !this.#isNetworkSettled(network) && network.nodes.some((node) => !this.#context.reachesApi(node));
      if (isBroken || isUnresolved) this.#brokenMs.set(network, now);
    }
    this.#restoredMs = Math.max(this.#restoredMs, this.#context.restoredMs());
    if (!this.isRestoreSettling) return;
    if (this.#context.processes.keys().some((node) => !this.#context.reachesApi(node))) this.#restoredMs = now;
  }

  /** Whether etcd was restored so recently that a speaker may not have noticed, or may still be waiting for a Lease. */
  get isRestoreSettling(): boolean {
    return this.#context.now() - this.#restoredMs < RESTORE_SETTLE_MS;
  }

  /** Called for each address with the nodes that announce it. */
  checkAddress(vip: VirtualIP, nodes: readonly string[]): void {
    const { address, holder } = vip;
    if (holder !== undefined && this.#recorded.get(address)?.epoch !== holder.epoch) {
      this.#recorded.set(address, { epoch: holder.epoch, sinceMs: this.#context.now() });
    }
    if (this.#context.isSlow() && isContested(vip, nodes)) this.#undecidedMs.set(address, this.#context.now());
    if (nodes.length > 0) {
      this.#lastAnnouncers.set(address, nodes);
      this.#gaps.delete(address);
      this.#recordObligation(vip, nodes);
      return;
    }
    const responsible = this.#responsibleProcess(vip);
    const gap = this.#gaps.get(address);
    if (responsible === undefined) this.#gaps.delete(address);
    else if (gap?.process === responsible) this.#checkGap(address, gap);
    else this.#gaps.set(address, { process: responsible, sinceMs: this.#context.now() });
  }

  #recordObligation({ address, meta, holder }: VirtualIP, nodes: readonly string[]): void {
    const obligation = this.#obligations.get(address);
    if (holder === undefined || !nodes.includes(holder.node)) return;
    const isSame =
      obligation?.epoch === holder.epoch &&
      obligation.uid === meta.uid &&
      obligation.process.worker.isAnnouncing(address);
    if (isSame) return;
    for (const process of this.#context.processes.get(holder.node) ?? []) {
      if (!process.worker.isAnnouncing(address)) continue;
      this.#obligations.set(address, { uid: meta.uid, epoch: holder.epoch, process });
    }
  }

  #checkGap(address: string, { process, sinceMs }: Gap): void {
    const lastedMs = this.#context.now() - sinceMs;
    const isUndecided = this.#context.now() - (this.#undecidedMs.get(address) ?? NEVER) <= NETWORK_SETTLE_MS;
    if (
      lastedMs <=
      (this.#isNetworkSettled(this.#context.networkFor(address)) && !isUndecided ? MOMENT_MS : CONFLICT_GAP_MS)
    )
      return;
    this.#context.reportViolation(
      `gap: ${process.node} was able to announce ${address} but did not for ${Math.round(lastedMs)} ms`,
    );
    this.#obligations.delete(address);
  }

  #isNetworkSettled(network: SimNetwork): boolean {
    return this.#context.now() - (this.#brokenMs.get(network) ?? NEVER) > NETWORK_SETTLE_MS;
  }

  #responsibleProcess({ meta, address, holder }: VirtualIP): SimProcess | undefined {
    const obligation = this.#obligations.get(address);
    if (obligation === undefined || holder === undefined || obligation.uid !== meta.uid) return undefined;
    const { process, epoch } = obligation;
    const { node } = process;
    const now = this.#context.now();
    if (holder.node !== node || holder.epoch !== epoch) {
      if (holder.from !== node || holder.epoch !== epoch + 1) return undefined;
      if (now - (this.#recorded.get(address)?.sinceMs ?? now) > HAND_OVER_MS) return undefined;
    }
    // A node that withdrew in favour of another is not responsible when that other node dies.
    if (this.#lastAnnouncers.get(address)?.includes(node) !== true) return undefined;
    if (meta.deletionTimestamp !== undefined || this.isRestoreSettling) return undefined;
    if (!canAnnounce(process) || now - (this.#unableMs.get(process) ?? NEVER) < CATCH_UP_MS) return undefined;
    const network = this.#context.networkFor(address);
    if (network.unplugged.has(node) || network.off.has(node) || network.unanswered.has(`${node} ${address}`))
      return undefined;
    const { idleEndedMs } = process.state.addresses.get(meta.name) ?? {};
    if (idleEndedMs !== undefined && process.msSince(idleEndedMs) < PROBING_MS) return undefined;
    const placement = process.state.placements.get(meta.name);
    // No node is eligible, or this one is not. Without an endpoint there is nothing to announce.
    return placement === undefined ||
      placement.candidates.size === 0 ||
      requiresImmediateWithdrawal(placement.eligibility.exclusion)
      ? undefined
      : process;
  }
}

/** Whether several nodes announce the address, other than the two sides of a recorded hand-over. */
function isContested({ holder }: VirtualIP, nodes: readonly string[]): boolean {
  return (
    nodes.length > 1 && !(holder !== undefined && [holder.node, holder.from].every((node) => nodes.includes(node)))
  );
}

function canAnnounce({ dead, frozen, worker, state }: SimProcess): boolean {
  return !dead && !frozen && worker.isRunning && state.ownLease.phase === "acting";
}
