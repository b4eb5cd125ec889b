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
import { requiresImmediateWithdrawal } from "../../../speaker/election/hand-over.ts";
import { TIMES } from "../../../speaker/times.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimWire } from "../world/wire.ts";

/** Events within one frame's travel time count as simultaneous. */
const MOMENT_MS = 1;
/** A process that has just become able first reads what it missed. Its peers wait two seconds before they take over. */
const ABLE_MS = 2_500;
/** After the network has been healthy for this long, no take-over caused by lost connectivity is still unresolved. */
const WHOLE_MS = 5_000;
/**
 * The gap allowed while a conflict is resolved: a read that is late or times out after two seconds, the rank delay and
 * jitter of the last of a few candidates, and three probes.
 */
const RULE_Y_MS = 4_000;
/** After a period without endpoints, hundreds of addresses may be probed one after another. */
const ASKING_MS = 4_000;
/**
 * After an etcd restore, the older records may be noticed only at the next renewal, and Lease ages then start again
 * from zero.
 */
const PUT_BACK_MS = 60_000;

const NEVER = Number.NEGATIVE_INFINITY;

/** One second on a fast clock, counted from the write of the record, which precedes its confirmation. */
const HANDING_MS = 0.97 * TIMES.handOverTimeoutMs;

export interface World {
  readonly processes: ReadonlyMap<string, readonly SimProcess[]>;
  readonly wires: readonly SimWire[];
  readonly wireOf: (address: string) => SimWire;
  readonly now: () => number;
  readonly protest: (what: string) => void;
  readonly reachesApi: (node: string) => boolean;
  /** When etcd was last restored, or -Infinity if never. */
  readonly putBackMs: () => number;
  /** Whether API calls currently take a second or more. */
  readonly isSlow: () => boolean;
}

interface Debt {
  readonly uid: string;
  readonly epoch: number;
  readonly process: SimProcess;
}

interface Silence {
  readonly process: SimProcess;
  readonly sinceMs: number;
}

export class Continuity {
  /**
   * The process that must announce each address. Bounded by the number of addresses, as are the other maps by address.
   */
  readonly #debts = new Map<string, Debt>();
  /** When each holder record last changed. */
  readonly #recorded = new Map<string, { readonly epoch: number; readonly sinceMs: number }>();
  readonly #silences = new Map<string, Silence>();
  /** The nodes that last announced each address. */
  readonly #last = new Map<string, readonly string[]>();
  /** When each process was last unable to announce. Bounded by the number of processes in a run. */
  readonly #unableMs = new Map<SimProcess, number>();
  readonly #brokenMs = new Map<SimWire, number>();
  /**
   * When two nodes last announced an address while API reads were too slow to decide. Bounded by the number of
   * addresses.
   */
  readonly #undecidedMs = new Map<string, number>();
  /**
   * When etcd was last restored. Moves forward while some node cannot reach the API server and so cannot notice the
   * restore.
   */
  #putBackMs = NEVER;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Called after each event, before the addresses are checked. */
  turn(): void {
    const now = this.#world.now();
    for (const each of this.#world.processes.values()) {
      for (const process of each) if (!isAble(process)) this.#unableMs.set(process, now);
    }
    for (const wire of this.#world.wires) {
      const isBroken = wire.isOneWay || wire.sides.size + wire.unplugged.size + wire.off.size > 0 || wire.loss > 0;
      // Conflicting take-overs from the network fault are resolved only when both nodes can reach the API server.
      const isOpen = !this.#isWhole(wire) && wire.nodes.some((node) => !this.#world.reachesApi(node));
      if (isBroken || isOpen) this.#brokenMs.set(wire, now);
    }
    this.#putBackMs = Math.max(this.#putBackMs, this.#world.putBackMs());
    const isUnread = [...this.#world.processes.keys()].some((node) => !this.#world.reachesApi(node));
    if (isUnread && now - this.#putBackMs < PUT_BACK_MS) this.#putBackMs = now;
  }

  /** Called for each address with the nodes that announce it. */
  look(vip: VirtualIP, nodes: readonly string[]): void {
    const { address, holder } = vip;
    if (holder !== undefined && this.#recorded.get(address)?.epoch !== holder.epoch) {
      this.#recorded.set(address, { epoch: holder.epoch, sinceMs: this.#world.now() });
    }
    if (this.#world.isSlow() && isContested(vip, nodes)) this.#undecidedMs.set(address, this.#world.now());
    if (nodes.length > 0) {
      this.#last.set(address, nodes);
      this.#silences.delete(address);
      this.#owe(vip, nodes);
      return;
    }
    const debtor = this.#debtorOf(vip);
    const silence = this.#silences.get(address);
    if (debtor === undefined) this.#silences.delete(address);
    else if (silence?.process === debtor) this.#judge(address, silence);
    else this.#silences.set(address, { process: debtor, sinceMs: this.#world.now() });
  }

  #owe({ address, meta, holder }: VirtualIP, nodes: readonly string[]): void {
    const debt = this.#debts.get(address);
    if (holder === undefined || !nodes.includes(holder.node)) return;
    const isSame = debt?.epoch === holder.epoch && debt.uid === meta.uid && debt.process.worker.answers(address);
    if (isSame) return;
    for (const process of this.#world.processes.get(holder.node) ?? []) {
      if (!process.worker.answers(address)) continue;
      this.#debts.set(address, { uid: meta.uid, epoch: holder.epoch, process });
    }
  }

  #judge(address: string, { process, sinceMs }: Silence): void {
    const lastedMs = this.#world.now() - sinceMs;
    const isUndecided = this.#world.now() - (this.#undecidedMs.get(address) ?? NEVER) <= WHOLE_MS;
    if (lastedMs <= (this.#isWhole(this.#world.wireOf(address)) && !isUndecided ? MOMENT_MS : RULE_Y_MS)) return;
    this.#world.protest(
      `gap: ${process.node} was able to announce ${address} but did not for ${Math.round(lastedMs)} ms`,
    );
    this.#debts.delete(address);
  }

  #isWhole(wire: SimWire): boolean {
    return this.#world.now() - (this.#brokenMs.get(wire) ?? NEVER) > WHOLE_MS;
  }

  #debtorOf({ meta, address, holder }: VirtualIP): SimProcess | undefined {
    const debt = this.#debts.get(address);
    if (debt === undefined || holder === undefined || debt.uid !== meta.uid) return undefined;
    const { process, epoch } = debt;
    const { node } = process;
    const now = this.#world.now();
    if (holder.node !== node || holder.epoch !== epoch) {
      if (holder.from !== node || holder.epoch !== epoch + 1) return undefined;
      if (now - (this.#recorded.get(address)?.sinceMs ?? now) > HANDING_MS) return undefined;
    }
    // A node that withdrew in favour of another is not responsible when that other node dies.
    if (this.#last.get(address)?.includes(node) !== true) return undefined;
    if (meta.deletionTimestamp !== undefined || now - this.#putBackMs < PUT_BACK_MS) return undefined;
    if (!isAble(process) || now - (this.#unableMs.get(process) ?? NEVER) < ABLE_MS) return undefined;
    const wire = this.#world.wireOf(address);
    if (wire.unplugged.has(node) || wire.off.has(node) || wire.unanswered.has(`${node} ${address}`)) return undefined;
    const { idleEndedMs } = process.state.addresses.get(meta.name) ?? {};
    if (idleEndedMs !== undefined && process.ago(idleEndedMs) < ASKING_MS) return undefined;
    const place = process.state.placements.get(meta.name);
    // No node is eligible, or this one is not. Without an endpoint there is nothing to announce.
    return place === undefined || place.ordered.length === 0 || requiresImmediateWithdrawal(place.eligibility.exclusion)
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

function isAble({ dead, frozen, worker, state }: SimProcess): boolean {
  return !dead && !frozen && worker.isRunning && state.ownLease.phase === "acting";
}
