/** What the election of one address is told, what it sees of the node around it, and what it wants done. */
import type { DesiredCondition } from "../../lib/model/conditions.ts";
import type { Condition } from "../../lib/model/meta.ts";
import type { Holder, VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { ProbeRequest } from "../frames/prober.ts";
import type { Connectivity } from "../neighbours/hearing.ts";
import type { Peers } from "../neighbours/neighbours.ts";
import type { Verdicts } from "../neighbours/verdicts.ts";
import type { MoveReason, WithdrawalReason } from "../reasons.ts";

export type Input =
  | { readonly type: "watch-event"; readonly vip: VirtualIP }
  | { readonly type: "read"; readonly id: number; readonly result: ReadResult }
  | { readonly type: "written"; readonly epoch: number; readonly result: WriteResult }
  | { readonly type: "probed"; readonly id: number; readonly replies: readonly string[]; readonly sent: boolean }
  | { readonly type: "heard"; readonly mac: string; readonly how: "announcement" | "answer" | "probe" | "instead" }
  /** After a gap the worker dropped the address because this MAC announced it meanwhile. */
  | { readonly type: "lost"; readonly mac: string }
  /** A node answers on the wire again that was not heard for a while. */
  | { readonly type: "back" }
  /** The worker answers nothing until it is told to resume. */
  | { readonly type: "fenced" }
  /** Something in the world or the place is another now, or it is time. */
  | { readonly type: "tick" };

export type ReadResult =
  | { readonly kind: "found"; readonly vip: VirtualIP }
  | { readonly kind: "gone" }
  | { readonly kind: "failed" };

export type WriteResult =
  | { readonly kind: "ok"; readonly vip: VirtualIP }
  /** The server said no: somebody else was faster, or the object is another. */
  | { readonly kind: "refused" }
  /** No answer: it may have been written or not. */
  | { readonly kind: "unknown" };

/** The record to write; the shell adds `since`, which is for people. */
export type HolderIntent = Omit<Holder, "since">;

export type Effect =
  | {
      readonly type: "compare-and-set";
      readonly name: string;
      readonly uid: string;
      /** The epoch that the server must still have; undefined when the object has no record yet. */
      readonly fromEpoch: number | undefined;
      /** For the first record alone, where there is no epoch to test. */
      readonly resourceVersion: string;
      /** The object has no status to add to. */
      readonly hasNoStatus: boolean;
      readonly holder: HolderIntent;
    }
  | { readonly type: "read"; readonly name: string; readonly id: number }
  | ({ readonly type: "probe" } & ProbeRequest)
  | {
      readonly type: "announce";
      readonly address: string;
      readonly interface: string;
      readonly reason: MoveReason;
      /** One round alone: a defence (A4). */
      readonly once?: boolean;
    }
  | {
      readonly type: "condition";
      readonly name: string;
      readonly uid: string;
      readonly claim: DesiredCondition;
      readonly conditions: readonly Condition[];
    }
  /** This node runs, and a peer that found it gone, behind this interface of it, has taken what it held. */
  | { readonly type: "declared-unreachable"; readonly by: string; readonly interface: string }
  /** This node became the one that answers; once per epoch. */
  | {
      readonly type: "moved";
      readonly name: string;
      readonly reason: MoveReason;
      readonly epoch: number;
      readonly interface: string;
    }
  | { readonly type: "yielded"; readonly name: string; readonly reason: WithdrawalReason; readonly epoch: number };

export interface SpeakerView {
  readonly node: string;
  readonly instance: string;
  /** The node's Lease names this instance: only then may it act for the node. */
  readonly acting: boolean;
  readonly actingSinceMs: number;
  /** The Lease was handed over by the former instance of this node: its records are ours as they stand. */
  readonly adopted: boolean;
  /** The API server answers, and this process has a say there: not any more once the Lease names the next one. */
  readonly hasApi: boolean;
  /** When this process last found that it had been stopped: what the watch shows right after is a backlog, not the present. */
  readonly stalledMs: number;
  /** This process was told to end, whichever way: it takes nothing, and whoever announces what it answers for takes it over. */
  readonly shutdownRequested: boolean;
  /** It is on its way out: it hands over and takes nothing. */
  readonly handingOverAll: boolean;
  /** When the node's Lease was written to say that it leaves; -Infinity as long as it does not. */
  readonly leavingPublishedMs: number;
  readonly peers: Peers;
  /** The segments that the interfaces of this node stand on, as its Lease names them. */
  readonly segments: Readonly<Record<string, string>>;
  readonly connectivity: Connectivity;
  /** Which node a MAC belongs to, out of all Leases of the last hour. A MAC that is not here is foreign. */
  readonly macOwners: ReadonlyMap<string, string>;
  readonly verdicts: Verdicts;
  /** By successor: addresses that are on their way to it, as they stand at the turn of each address. BOUNDED by the nodes of the cluster. */
  readonly handOversInFlight: ReadonlyMap<string, number>;
  /** Addresses that this node answers on the evidence of the wire, without a record. */
  readonly unrecordedCount: number;
  /** The generation that the next table will have, and the last one the worker confirmed. */
  readonly nextGeneration: number;
  readonly appliedGeneration: number;
}
