/** What the election of one address knows, as one value: in parts, each with the files that write it. */
import type { DesiredCondition } from "../../lib/model/conditions.ts";
import type { Condition } from "../../lib/model/meta.ts";
import { type Holder, requestedMoveTarget, type VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { LastResortRank } from "../candidates/order.ts";
import type { FaultReason, MoveReason } from "../reasons.ts";

/** What this node answers for, as it was last told to the worker. */
export interface Announcing {
  readonly interface: string;
  readonly mac: string;
  readonly sinceMs: number;
  /** The generation of the table that first holds it. */
  readonly generation: number;
  /** Above 0 it answers although its Node has the exclude label or is drained: nobody better could when it began, or when that came. */
  readonly lastResort: LastResortRank;
}

/** Answered on the evidence of the wire, or because its holder leaves: the record still names that one, at this epoch. */
interface UnrecordedTakeOver {
  readonly epoch: number;
  /** The node that leaves, and answers until it hears this one; "" for one that is lost. */
  readonly from: string;
  readonly reason: MoveReason;
  readonly sinceMs: number;
  /** One that comes later in the order was heard to announce it as well, and was let: it is told once more. */
  readonly contested?: boolean;
}

/** The hand-over under way: the record names the successor, this node still answers. */
interface HandOver {
  readonly to: string;
  readonly epoch: number;
  readonly untilMs: number;
  /** The server has said that this node named it. One that has named itself, by the mark in the Lease, runs, whether it is heard here or not. */
  readonly writtenByThisNode: boolean;
}

/** A process that could hold the address instead. */
export interface PreferredCandidate {
  readonly node: string;
  readonly instance: string;
  readonly sinceMs: number;
}

/** The one thing in progress. */
export type Task =
  | { readonly kind: "none" }
  /** Others come first: this node tries itself `rank` seconds later. */
  | { readonly kind: "wait"; readonly reason: ProbeReason; readonly sinceMs: number }
  /** With `to` only that MAC is asked: it has answered a question to everybody, or somebody has in its name (E12). */
  | {
      readonly kind: "probe";
      readonly reason: ProbeReason;
      readonly id: number;
      readonly sinceMs: number;
      readonly to?: string | undefined;
    }
  /** A compare-and-set is under way. */
  | {
      readonly kind: "write";
      readonly action: "claim" | "hand-over" | "release";
      /** The node that it names; "" for none. */
      readonly to: string;
      readonly epoch: number;
      readonly reason: MoveReason;
    };

export type ProbeReason = MoveReason | "resume-without-api" | "after-idle";

export type ReadReason =
  /** An event went back behind what was seen; the server decides (election.md section 1, F6). */
  | "lower-epoch"
  /** A write was refused, or its outcome is unknown. */
  | "write-outcome"
  /** A known peer announces what this node answers for (rule Y). */
  | "peer-announced"
  /** A known peer asks whether anybody answers for what this node answers for: it has read another record (F6). */
  | "peer-probed"
  /** This node fell silent and may have missed a change: carrier came back, the worker was fenced, a gap. */
  | "after-withdrawal";

/** A GET without resourceVersion that is needed before more is decided. */
export interface PendingRead {
  readonly reason: ReadReason;
  readonly sinceMs: number;
  /** Of the request under way; 0 when none is. */
  readonly id: number;
  /** The server could not be asked at least once, or has not answered within the time of rule Y. */
  readonly failed: boolean;
}

/** The VirtualIP as this node has last seen it: record.ts. */
interface ObservedVirtualIP {
  readonly name: string;
  readonly address: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly deleting: boolean;
  readonly conditions: readonly Condition[];
  readonly record: Holder | undefined;
  /** What this process found first, what it has seen since in the watch only, which may lag, or what was told by the server in answer to this process. */
  readonly recordSource: "start" | "watch" | "answer";
  /** When this process first saw the record's epoch. */
  readonly recordSeenMs: number;
  /** The node that somebody wants to have it from here on; "" for none. */
  readonly moveTo: string;
  /** The highest epoch ever seen for this uid. */
  readonly highestEpoch: number;
}

/** Whether this node answers, and by what right: draft.ts, unrecorded.ts, hand-over.ts. With neither of the last two it is the record. */
interface AnnounceState {
  readonly announcing: Announcing | undefined;
  /** The first generation without the address; a silence is confirmed when the worker has applied it. */
  readonly withdrawnGeneration: number;
  /** The last epoch whose move was told. */
  readonly reportedEpoch: number;
  readonly unrecorded: UnrecordedTakeOver | undefined;
  readonly handOver: HandOver | undefined;
  /** Successors that were not heard, or a holder that was said to leave and goes on, and until when they are passed over. BOUNDED: pruned when over, one a second at most. */
  readonly skippedNodes: readonly { readonly node: string; readonly untilMs: number }[];
}

/** What is under way, one thing of each kind at a time: calls.ts, question.ts. */
interface PendingOperations {
  readonly task: Task;
  readonly pendingRead: PendingRead | undefined;
  readonly retryAtMs: number;
  readonly failures: number;
  /** Numbers probes and reads, so that a late answer is not taken for a new one. */
  readonly lastRequestId: number;
}

/** What was heard of other nodes: heard.ts. */
interface PeerObservations {
  /** The known peer that was last heard to announce the address. */
  readonly lastAnnouncer:
    | {
        readonly node: string;
        readonly atMs: number;
        readonly onlyReplied?: boolean;
        readonly holderPrompted?: boolean;
      }
    | undefined;
  /** Announced while a write of this node was under way: the successor may see the record before the write is answered. */
  readonly seenDuringWrite: string;
  /** When a peer's question last made this node read. */
  readonly lastPeerProbeMs: number;
}

/** Hosts that are no nodes: heard.ts. */
interface ForeignHostState {
  readonly foreignHost: { readonly mac: string; readonly sinceMs: number } | undefined;
  readonly defendedMs: number;
  /** Since when nobody could hold the address, for want of endpoints. */
  readonly idleSinceMs: number | undefined;
  /** When that ended, if it was so for long enough that a foreign host may have taken it, and nobody was heard to answer since. */
  readonly idleEndedMs: number | undefined;
  /** This node asks for them, since nobody can hold the address (unheld.ts): the question under way, 0 for none, the last answer, and when to ask next. */
  readonly foreignHostCheck:
    | { readonly id: number; readonly lastProbedMs: number | undefined; readonly dueMs: number }
    | undefined;
  /** When a foreign host first announced it after the last defence: one more is due. */
  readonly defencePendingSinceMs: number | undefined;
}

/** Why the holder may hand over though it could stay: by-choice.ts. */
interface VoluntaryMoveState {
  /** Candidates that come before this holder by choice, and since when without a gap. BOUNDED: the first three. */
  readonly preferredCandidates: readonly PreferredCandidate[];
  /** What is wrong with this holder's node, and since when without a gap while somebody is better off. */
  readonly fault: { readonly reason: FaultReason; readonly sinceMs: number } | undefined;
  /** Moves by choice of late, whoever made them, and when the last one was seen. */
  readonly voluntaryMoves: { readonly count: number; readonly atMs: number };
}

export interface AddressState
  extends ObservedVirtualIP,
    AnnounceState,
    PendingOperations,
    PeerObservations,
    ForeignHostState,
    VoluntaryMoveState {
  /** Claims as last posted (conditions.ts), so that none is posted twice within a while, shown or not. BOUNDED: three types. */
  readonly postedConditions: readonly { readonly claim: DesiredCondition; readonly atMs: number }[];
}

/** What is known of an address when it is first seen. */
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
    seenDuringWrite: "",
    defendedMs: Number.NEGATIVE_INFINITY,
    defencePendingSinceMs: undefined,
    lastPeerProbeMs: Number.NEGATIVE_INFINITY,
    foreignHost: undefined,
    idleSinceMs: undefined,
    idleEndedMs: undefined,
    foreignHostCheck: undefined,
    postedConditions: [],
    lastRequestId: 0,
    reportedEpoch: 0,
  };
}
