/** The election's inputs and effects, and its view of the speaker that it runs in. */

import type { DesiredCondition } from "../../../lib/model/conditions.ts";
import type { Condition } from "../../../lib/model/meta.ts";
import type { Holder, VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { PeersState } from "../../lease/peer-leases.ts";
import type { ProbeRequest } from "../outgoing/prober.ts";
import type { ClusterLink } from "../peers/cluster-link.ts";
import type { Connectivity } from "../peers/connectivity.ts";
import type { KubeletChecks } from "../peers/cut-off.ts";
import type { Peers } from "../peers/peers.ts";
import type { ClosedKubelets } from "../peers/suspects.ts";
import type { Verdicts } from "../peers/verdicts.ts";
import type { MoveReason, WithdrawalReason } from "../reasons.ts";
import type { ClaimKind } from "../responder/responder.ts";

export type Input =
  | { readonly type: "watch-event"; readonly vip: VirtualIP }
  /** The result of the "read" effect with this `id`. */
  | { readonly type: "read"; readonly id: number; readonly result: ReadResult }
  /** The result of the "compare-and-set" effect that tried to write the record with this `epoch`. */
  | { readonly type: "written"; readonly epoch: number; readonly result: WriteResult }
  /** The result of a probe of the address: the MACs that replied. `sent` is false if the probe could not be sent. */
  | { readonly type: "probed"; readonly id: number; readonly replies: readonly string[]; readonly sent: boolean }
  /** This node received a frame about the address from `mac`. */
  | { readonly type: "heard"; readonly mac: string; readonly kind: ClaimKind }
  /**
   * While this process was stalled, the host with this MAC announced the address. The worker has therefore stopped
   * replying for the address by itself.
   */
  | { readonly type: "lost"; readonly mac: string }
  /** A node that was unresponsive for a while is replying again. */
  | { readonly type: "peer-returned" }
  /** This process stalled, so the worker has fenced itself. */
  | { readonly type: "fenced" }
  /** The view or the candidates changed, or a timer is due. */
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

/** The record to write. The code that makes the API call adds the timestamp `since`, which is informational. */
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
  /** Gets the VirtualIP from the API server, bypassing the cache. */
  | { readonly type: "read"; readonly name: string; readonly id: number }
  /** Gets the Lease of a peer's kubelet. The result appears in `SpeakerView.kubeletChecks`. */
  | { readonly type: "read-kubelet-lease"; readonly node: string }
  | ({ readonly type: "probe" } & ProbeRequest)
  | {
      readonly type: "announce";
      readonly address: string;
      readonly interface: string;
      readonly reason: MoveReason;
      /** Announce once without the usual repeats, as when defending the address against a foreign host. */
      readonly once?: boolean;
    }
  | {
      readonly type: "condition";
      readonly name: string;
      readonly uid: string;
      readonly condition: DesiredCondition;
      /** The object's current conditions. */
      readonly conditions: readonly Condition[];
    }
  /** The peer `by` declared this running node unreachable and took over an address that it held on `interface`. */
  | { readonly type: "declared-unreachable"; readonly by: string; readonly interface: string }
  /** This node started announcing the address. Emitted once per epoch. */
  | {
      readonly type: "started-announcing";
      readonly name: string;
      readonly reason: MoveReason;
      readonly epoch: number;
      readonly interface: string;
    }
  /** This node stopped announcing the address. */
  | {
      readonly type: "stopped-announcing";
      readonly name: string;
      readonly reason: WithdrawalReason;
      readonly epoch: number;
    };

export interface SpeakerView {
  readonly node: string;
  /** The ID of this speaker process. */
  readonly instance: string;
  /**
   * The node's Lease names this process and the initial state has loaded. Only then may the process announce addresses.
   */
  readonly acting: boolean;
  readonly actingSinceMs: number;
  /**
   * The previous speaker process on this node passed the node's Lease to this one. This process keeps announcing the
   * addresses whose records name the previous process, and does not rewrite those records.
   */
  readonly adopted: boolean;
  /** The API server is reachable and this process may use it. False once it is passing the Lease to its replacement. */
  readonly hasApi: boolean;
  /**
   * When this process last detected that it had stalled; -Infinity if never. Watch events that arrive just afterwards
   * may be out of date.
   */
  readonly stalledMs: number;
  /**
   * Shutdown has begun, with or without a replacement process on this node. This process takes over no more addresses,
   * and stops announcing an address when another candidate announces it.
   */
  readonly shutdownRequested: boolean;
  /** Shutting down with no replacement process on this node, so all addresses are handed over to other nodes. */
  readonly handingOverAll: boolean;
  /** When the node's Lease was marked to tell peers that it is shutting down; -Infinity if it has not been. */
  readonly leavingPublishedMs: number;
  readonly hasProxyStopped: boolean;
  readonly clusterLink: ClusterLink;
  readonly closedKubelets: ClosedKubelets;
  readonly peers: Peers;
  /** These two are consulted only when a probe returns, so a change need not run the elections. */
  readonly kubeletChecks: KubeletChecks;
  readonly peerLeases: PeersState;
  /**
   * By local interface, the name of its L2 segment, as published in this node's Lease. Nodes that reach each other on a
   * segment derive the same name for it.
   */
  readonly segments: Readonly<Record<string, string>>;
  /** By local interface, whether any other host replies there. */
  readonly connectivity: Connectivity;
  /** The node that owns each MAC, from all Leases of the last hour. Any other MAC belongs to a foreign host. */
  readonly macOwners: ReadonlyMap<string, string>;
  /** The peers that the failure detector's probes have found unresponsive. */
  readonly verdicts: Verdicts;
  /**
   * By node, how many addresses this node is handing over to it. Updated after each address's election runs, so the
   * next election sees the new count. Bounded by the number of nodes.
   */
  readonly handOversInFlight: ReadonlyMap<string, number>;
  /** The number of addresses that this node has taken over and announces, although their records do not name it yet. */
  readonly unrecordedCount: number;
  /** The generations of the next table to be sent to the worker, and of the last one that it has confirmed. */
  readonly nextGeneration: number;
  readonly appliedGeneration: number;
}
