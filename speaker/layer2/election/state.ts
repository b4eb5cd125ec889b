/** The state of the election for one address, as one immutable value. Times are monotonic milliseconds. */

import type { DesiredCondition } from "../../../lib/model/conditions.ts";
import type { Condition } from "../../../lib/model/meta.ts";
import { type Holder, requestedMoveTarget, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { LastResortRank } from "../../eligibility/node.ts";
import type { Candidate } from "../candidates/order.ts";
import type { FaultReason, MoveReason } from "../reasons.ts";

/** How this node announces the address, as last sent to the frame worker. */
export interface Announcing {
  readonly interface: string;
  readonly mac: string;
  readonly sinceMs: number;
  /** The generation of the first worker table that contains the address. */
  readonly generation: number;
  /**
   * This node's `Candidate.lastResort`, stored so that a change can be noticed. If it rises, this node hands the
   * address over to a better node. If there is none, this node stores the new value and keeps the address.
   */
  readonly lastResort: LastResortRank;
  /** Since when the pool's node selector has not matched this node; absent while it does. */
  readonly deselectedMs?: number | undefined;
}

/** A take-over from a holder that failed or is shutting down. The record still names that holder, at `epoch`. */
interface UnrecordedTakeOver {
  readonly epoch: number;
  /**
   * The node that is shutting down, which keeps announcing until it sees this node announce; "" if the holder failed.
   */
  readonly from: string;
  readonly reason: MoveReason;
  readonly sinceMs: number;
  /**
   * A lower-ranked node also took over the address. Clients may have learnt its MAC, so this node must announce again.
   */
  readonly contested?: boolean;
}

/** A hand-over in progress: the record names the successor and this node is still announcing. */
interface HandOver {
  readonly to: string;
  readonly epoch: number;
  /** When this node stops announcing even if it has not seen the successor announce. */
  readonly untilMs: number;
  /**
   * The API server confirmed this node's write. Otherwise the successor may have written the record itself after seeing
   * that this node is leaving, which proves that it is running even if its announcement is not seen here.
   */
  readonly writtenByThisNode: boolean;
}

/**
 * A candidate that would be a better holder than the current one: the pool prefers it, or the holder is drained or has
 * the exclude label.
 */
export interface PreferredCandidate {
  readonly node: string;
  /** The ID of the speaker process. */
  readonly instance: string;
  readonly sinceMs: number;
}

/**
 * The operation in progress. There is at most one. standby.ts starts a wait, probe.ts a probe and api-calls.ts a write.
 * They end through `endTask`, or are replaced by the next.
 */
type Task =
  | { readonly kind: "none" }
  /** Waiting for higher-ranked candidates, one second per rank. */
  | { readonly kind: "wait"; readonly reason: ProbeReason; readonly sinceMs: number }
  /**
   * Waiting for replies to a probe of the address. With `to`, the probe is unicast to that MAC, to check that a reply
   * to a broadcast came from the host itself and not from a switch on its behalf.
   */
  | {
      readonly kind: "probe";
      readonly reason: ProbeReason;
      readonly id: number;
      readonly sinceMs: number;
      readonly to?: string | undefined;
    }
  /** A compare-and-set is in flight. */
  | {
      readonly kind: "write";
      /** "claim" names this node in the record, "hand-over" names a successor, and "release" names no node. */
      readonly action: "claim" | "hand-over" | "release";
      /** The node being written into the record; "" for a release. */
      readonly to: string;
      readonly epoch: number;
      readonly reason: MoveReason;
    };

/**
 * Why the address is probed:
 * - a MoveReason: before this node takes the address;
 * - "resume-without-api": before it announces again although the API server cannot confirm that it is still the holder;
 * - "after-link-loss": to decide on a deferred hand-over;
 * - "after-idle": after a time without endpoints.
 */
export type ProbeReason = MoveReason | "resume-without-api" | "after-link-loss" | "after-idle";

export type ReadReason =
  /** An event had a lower epoch than one already seen: a lagging server, or a restored etcd. */
  | "lower-epoch"
  /** This node's copy of the record may be out of date, as after a write that was refused or got no response. */
  | "refresh"
  /** A peer announced an address that this node is announcing. */
  | "peer-announced"
  /** A peer probed an address that this node is announcing, so it may have read a different record. */
  | "peer-probed"
  /** This node stopped announcing and may have missed a change, for example after carrier loss or a stall. */
  | "after-withdrawal";

/** A consistent GET (without resourceVersion) that must complete before further decisions. */
interface PendingRead {
  readonly reason: ReadReason;
  readonly sinceMs: number;
  /** The ID of the request in flight; 0 if there is none. */
  readonly id: number;
  /** At least one attempt failed, or the response took longer than `TIMES.confirmReadMs`. */
  readonly failed: boolean;
}

/** The VirtualIP as this node last saw it. Maintained by record.ts. */
interface ObservedVirtualIP {
  readonly name: string;
  readonly address: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly deleting: boolean;
  readonly conditions: readonly Condition[];
  readonly record: Holder | undefined;
  /**
   * Where the record came from: the initial state, the watch (which may lag), or the response to a read or write by
   * this process.
   */
  readonly recordSource: "start" | "watch" | "response";
  /** When this process first saw the record's epoch. */
  readonly recordSeenMs: number;
  /** The node that the user asked to move the address to; "" if none. */
  readonly moveTo: string;
  /** The highest epoch ever seen for this uid. */
  readonly highestEpoch: number;
}

/** Whether this node is announcing. The record then names this node, unless `unrecorded` or `handOver` is set. */
interface AnnounceState {
  readonly announcing: Announcing | undefined;
  /**
   * The first worker table generation without the address. The withdrawal is confirmed once the worker has applied it.
   */
  readonly withdrawnGeneration: number;
  /** The last epoch for which this node emitted "started-announcing", so that each move is logged and counted once. */
  readonly reportedEpoch: number;
  readonly unrecorded: UnrecordedTakeOver | undefined;
  readonly handOver: HandOver | undefined;
  /**
   * Nodes to ignore for a while: successors that never announced, and holders that kept announcing although marked as
   * leaving. The list stays short, because entries expire and at most one is added per second.
   */
  readonly skippedNodes: readonly { readonly node: string; readonly untilMs: number }[];
}

/** Operations in progress, at most one of each kind. */
interface PendingOperations {
  readonly task: Task;
  readonly pendingRead: PendingRead | undefined;
  /** No write, read or probe task starts before this time. */
  readonly retryAtMs: number;
  /** Recent failed API calls, and probes that found a foreign host. Each one lengthens the retry delay. */
  readonly failures: number;
  /** Numbers probes and reads, so that a late result is not mistaken for a current one. */
  readonly lastRequestId: number;
}

/** What this node has seen peers send. Maintained by received-frames.ts. */
interface PeerObservations {
  /** The peer that was last seen announcing the address. */
  readonly lastAnnouncer:
    | {
        readonly node: string;
        readonly atMs: number;
        /** The peer was only seen replying to a probe, never announcing. */
        readonly onlyReplied?: boolean;
        /** This node has since probed the address once, to make the recorded holder announce again. */
        readonly holderPrompted?: boolean;
      }
    | undefined;
  /**
   * The peer seen announcing during this node's hand-over write; "" if none. The successor may see the record before
   * the write returns.
   */
  readonly announcerDuringWrite: string;
  /** When a peer's probe last triggered a read; -Infinity if never. */
  readonly lastPeerProbeMs: number;
}

/** Conflicts with foreign hosts. */
interface ForeignHostState {
  readonly foreignHost: { readonly mac: string; readonly sinceMs: number } | undefined;
  /** When this node last defended the address by announcing it against a foreign host; -Infinity if never. */
  readonly lastDefenceMs: number;
  /** The start of the idle period, during which no node can hold the address because it has no endpoints. */
  readonly idleSinceMs: number | undefined;
  /**
   * When the idle period ended, if it was long enough for a foreign host to take the address. Cleared by a probe
   * without replies, or when a node announces the address.
   */
  readonly idleEndedMs: number | undefined;
  /** The hand-over that this node put off while the record had this epoch. See `deferHandOver`. */
  readonly deferredHandOver: { readonly epoch: number; readonly to: Candidate } | undefined;
  /**
   * Set while the address has no candidate and this node periodically probes it for foreign hosts. `id` identifies the
   * probe in flight, and is 0 if there is none. `lastProbedMs` is the time of the last result.
   */
  readonly foreignHostCheck:
    | { readonly id: number; readonly lastProbedMs: number | undefined; readonly dueMs: number }
    | undefined;
  /** Set while this node owes a defence. It is the time of the first foreign announcement since the last defence. */
  readonly defencePendingSinceMs: number | undefined;
}

/** Reasons for the holder to hand over although it could stay. Maintained by voluntary-moves.ts. */
interface VoluntaryMoveState {
  /**
   * The best three candidates that are preferred over this holder. `sinceMs` restarts if a candidate stops being
   * preferred.
   */
  readonly preferredCandidates: readonly PreferredCandidate[];
  /**
   * A network fault of the holder's node, such as an unresponsive gateway. `sinceMs` is when the fault began, or when a
   * healthy candidate became available if that was later.
   */
  readonly fault: { readonly reason: FaultReason; readonly sinceMs: number } | undefined;
  /** The number of recent voluntary moves by any node, and when the last one was seen. */
  readonly voluntaryMoves: { readonly count: number; readonly atMs: number };
}

export interface AddressState
  extends ObservedVirtualIP,
    AnnounceState,
    PendingOperations,
    PeerObservations,
    ForeignHostState,
    VoluntaryMoveState {
  /**
   * The conditions that this node last wrote, at most one each of Announced, Conflict and Unreachable. The same
   * condition is not written again for a while, even if the VirtualIP lacks it, so that two nodes cannot overwrite each
   * other in a tight loop.
   */
  readonly postedConditions: readonly { readonly condition: DesiredCondition; readonly atMs: number }[];
}

export function initialAddressState(vip: VirtualIP, now: number): AddressState {
  return {
    name: vip.meta.name,
    address: vip.address,
    uid: vip.meta.uid,
    resourceVersion: vip.meta.resourceVersion,
    deleting: vip.meta.deletionTimestamp !== undefined,
    conditions: vip.conditions,
    record: vip.holder,
    recordSource: "start",
    recordSeenMs: now,
    moveTo: requestedMoveTarget(vip),
    highestEpoch: vip.holder?.epoch ?? 0,
    announcing: undefined,
    withdrawnGeneration: 0,
    handOver: undefined,
    unrecorded: undefined,
    lastAnnouncer: undefined,
    task: { kind: "none" },
    pendingRead: undefined,
    retryAtMs: 0,
    failures: 0,
    skippedNodes: [],
    preferredCandidates: [],
    fault: undefined,
    voluntaryMoves: { count: 0, atMs: 0 },
    announcerDuringWrite: "",
    lastDefenceMs: Number.NEGATIVE_INFINITY,
    defencePendingSinceMs: undefined,
    lastPeerProbeMs: Number.NEGATIVE_INFINITY,
    foreignHost: undefined,
    idleSinceMs: undefined,
    idleEndedMs: undefined,
    deferredHandOver: undefined,
    foreignHostCheck: undefined,
    postedConditions: [],
    lastRequestId: 0,
    reportedEpoch: 0,
  };
}
