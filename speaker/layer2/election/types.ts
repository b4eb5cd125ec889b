/** The inputs and effects of the election for one address, and its view of the speaker that it runs in. */
import type { DesiredCondition } from "../../../lib/model/conditions.ts";
import type { Condition } from "../../../lib/model/meta.ts";
import type { Holder, VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { ProbeRequest } from "../frames/prober.ts";
import type { Connectivity } from "../peers/connectivity.ts";
import type { Peers } from "../peers/peers.ts";
import type { Verdicts } from "../peers/verdicts.ts";
import type { MoveReason, WithdrawalReason } from "../reasons.ts";

export type Input =
  | { readonly type: "watch-event"; readonly vip: VirtualIP }
  | { readonly type: "read"; readonly id: number; readonly result: ReadResult }
  | { readonly type: "written"; readonly epoch: number; readonly result: WriteResult }
  | { readonly type: "probed"; readonly id: number; readonly replies: readonly string[]; readonly sent: boolean }
  | { readonly type: "heard"; readonly mac: string; readonly how: "announcement" | "answer" | "probe" | "instead" }
  /** After a stall the worker withdrew the address, because this MAC announced it in the meantime. */
  | { readonly type: "lost"; readonly mac: string }
  /** A node that was unresponsive for a while is replying again. */
  | { readonly type: "back" }
  /** The worker fenced itself after a stall: it sends no replies until it is resumed. */
  | { readonly type: "fenced" }
  /** The view or the placement changed, or a timer is due. */
  | { readonly type: "tick" };

export type ReadResult =
  | { readonly kind: "found"; readonly vip: VirtualIP }
  | { readonly kind: "gone" }
  | { readonly kind: "failed" };

export type WriteResult =
  | { readonly kind: "ok"; readonly vip: VirtualIP }
  /** The API server rejected the write: another node was faster, or the object was replaced. */
  | { readonly kind: "refused" }
  /** No response, so the write may or may not have been applied. */
  | { readonly kind: "unknown" };

/** The holder record to write. The shell adds `since`, which is informational. */
export type HolderIntent = Omit<Holder, "since">;

export type Effect =
  | {
      readonly type: "compare-and-set";
      readonly name: string;
      readonly uid: string;
      /** The epoch that the server must still have; undefined when the object has no record yet. */
      readonly fromEpoch: number | undefined;
      /** Used only for the first record, when there is no epoch to test. */
      readonly resourceVersion: string;
      /** The object has no status yet, so the patch must create it. */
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
      /** Send a single round, as when defending the address against a foreign host. */
      readonly once?: boolean;
    }
  | {
      readonly type: "condition";
      readonly name: string;
      readonly uid: string;
      readonly claim: DesiredCondition;
      readonly conditions: readonly Condition[];
    }
  /** The peer `by` declared this running node unreachable and took over an address that it held on `interface`. */
  | { readonly type: "declared-unreachable"; readonly by: string; readonly interface: string }
  /** This node started announcing the address. Emitted once per epoch. */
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
  /** The node's Lease names this instance and the initial state has loaded. Only then may it act for the node. */
  readonly acting: boolean;
  readonly actingSinceMs: number;
  /** The previous speaker on this node handed over its Lease, so this process inherits its records unchanged. */
  readonly adopted: boolean;
  /** The API server is reachable and this process may use it. False once the Lease names the next instance. */
  readonly hasApi: boolean;
  /**
   * When this process last detected that it had stalled. Watch events that arrive just afterwards may be out of date.
   */
  readonly stalledMs: number;
  /**
   * Shutdown has begun, by either route. This process stops taking over, and withdraws when a candidate announces one
   * of its addresses.
   */
  readonly shutdownRequested: boolean;
  /** Shutting down with no replacement process on this node, so all addresses are handed over to other nodes. */
  readonly handingOverAll: boolean;
  /** When the node's Lease was marked as leaving; -Infinity if it has not been. */
  readonly leavingPublishedMs: number;
  readonly peers: Peers;
  /** The L2 segment name of each interface of this node, as published in its Lease. */
  readonly segments: Readonly<Record<string, string>>;
  readonly connectivity: Connectivity;
  /** The node that owns each MAC, from all Leases of the last hour. Any other MAC belongs to a foreign host. */
  readonly macOwners: ReadonlyMap<string, string>;
  readonly verdicts: Verdicts;
  /**
   * The number of addresses being handed to each successor, updated after each address. Bounded by the number of nodes.
   */
  readonly handOversInFlight: ReadonlyMap<string, number>;
  /** The number of addresses that this node announces ahead of their records. */
  readonly unrecordedCount: number;
  /** The generation of the next address table sent to the worker, and the last generation that the worker confirmed. */
  readonly nextGeneration: number;
  readonly appliedGeneration: number;
}
