/** The state, inputs and effects of the state machine in heartbeat.ts. */
import type { RequestEffect, RequestOutcome } from "../../lib/kube/lease-loop.ts";
import type { SpeakerLease, SpeakerNodeInfo } from "../../lib/model/speaker-lease.ts";

export type HeartbeatRole =
  /** Does not hold the Lease: the process has just started, or another one acts for the node. */
  | { readonly type: "waiting" }
  /** The Lease names this process, so it acts for the node. */
  | { readonly type: "acting" }
  /**
   * The Lease was handed over to instance `to`. The role ends when the Lease's renewTime differs from `atRenewTime`,
   * which shows that the new instance is renewing it.
   */
  | { readonly type: "handed"; readonly to: string; readonly atRenewTime: string }
  /** Another instance has taken the Lease. This process must stop announcing and exit, and never acts again. */
  | { readonly type: "lost"; readonly by: string }
  /** Shutdown is complete, and no more requests are sent. */
  | { readonly type: "ended" };

/**
 * An operation on the Lease. `from` is the version of the Lease that it is based on. `buildLeaseRequest` turns it into
 * an API request.
 */
export type LeaseCall =
  | { readonly type: "read" }
  | { readonly type: "create"; readonly nodeInfo: SpeakerNodeInfo }
  /**
   * Makes this process the holder of the Lease, whichever process held it. Rejected if the Lease has changed since it
   * was read.
   */
  | { readonly type: "take"; readonly from: SpeakerLease; readonly nodeInfo: SpeakerNodeInfo }
  /** The regular renewal, which also carries any pending changes. Rejected if the Lease names another instance. */
  | {
      readonly type: "renew";
      readonly from: SpeakerLease;
      /** undefined if the Lease already has the current node info. */
      readonly nodeInfo: SpeakerNodeInfo | undefined;
      /** Sets the `leaving` annotation, which tells other nodes that this speaker is shutting down. */
      readonly leaving: boolean;
      /** Removes the `next-instance` annotation, unless its value has changed since `from`. */
      readonly removesNextInstance: boolean;
    }
  /** Registers this process as the next instance. "unqueue" withdraws the registration. */
  | { readonly type: "queue"; readonly from: SpeakerLease }
  | { readonly type: "unqueue"; readonly from: SpeakerLease }
  /** On shutdown, makes the next instance (`to`) the holder of the Lease. */
  | { readonly type: "hand-over"; readonly from: SpeakerLease; readonly to: string }
  /** On shutdown without a next instance, leaves the Lease without a holder. */
  | { readonly type: "release"; readonly from: SpeakerLease };

export interface HeartbeatState {
  readonly node: string;
  readonly instance: string;
  /** This process's setting. The Lease has its predecessor's until this process first writes it. */
  readonly leaseSeconds: number;
  readonly role: HeartbeatRole;
  readonly started: boolean;
  /** The Lease as last seen; undefined if it does not exist or has not been read yet. */
  readonly lease: SpeakerLease | undefined;
  /** A read or a write has shown whether the Lease exists and what it contains. */
  readonly isLeaseKnown: boolean;
  /**
   * When this process last saw the Lease's holder renew it. Also reset when a call fails, because renewals may have
   * gone unseen.
   */
  readonly lastRenewalSeenMs: number;
  /** The highest resourceVersion seen. A response with a lower one means that etcd was restored from a backup. */
  readonly highestVersion: string;
  readonly nodeInfo: SpeakerNodeInfo | undefined;
  /** The ID of the last request sent. */
  readonly request: number;
  /**
   * Only one request is in flight at a time. `request` is its ID, and `highestVersion` is the highest resourceVersion
   * that had been seen when it was sent.
   */
  readonly inFlight:
    | { readonly request: number; readonly call: LeaseCall; readonly sentMs: number; readonly highestVersion: string }
    | undefined;
  /** When the next call is due, in monotonic milliseconds. */
  readonly dueMs: number;
  /** When the last write was sent. Used to rate-limit writes of changed node info. */
  readonly lastWriteMs: number;
  /** The cached Lease may be wrong, for example after a rejected call, so it must be read again. */
  readonly mustRead: boolean;
  /** The number of rejected calls since the last successful write. */
  readonly refusals: number;
  readonly apiStatus: "unknown" | "reachable" | "lost";
  /** "requested" after the `shutdown` input, and "release" after the `release` input. */
  readonly shutdown: "no" | "requested" | "release";
  /** The `leaving` effect has been emitted. */
  readonly leavingEmitted: boolean;
  /** This process has already registered as the next instance once, overwriting any earlier entry. */
  readonly queuedOnce: boolean;
  /** When the Lease's current next instance was first seen. */
  readonly nextInstanceSinceMs: number;
  /** The state of the pseudo-random generator used for jitter. */
  readonly random: number;
}

export type HeartbeatInput =
  | { readonly type: "start" }
  /** This node's Lease from the watch; undefined if it was deleted. */
  | { readonly type: "observed"; readonly lease: SpeakerLease | undefined }
  | RequestOutcome<SpeakerLease>
  /** The node info has changed. */
  | { readonly type: "node-info"; readonly nodeInfo: SpeakerNodeInfo }
  /** SIGTERM: hand the Lease to the next instance, or mark the node as leaving. */
  | { readonly type: "shutdown" }
  /** All addresses have been handed over to other nodes: release the Lease. */
  | { readonly type: "release" }
  | { readonly type: "tick" };

export type HeartbeatEffect = RequestEffect<LeaseCall> | HeartbeatEvent;

export type HeartbeatEvent =
  /**
   * This process acts for the node from now on. If the previous instance handed the Lease over, `adopt` is that
   * instance's ID, and this process inherits its addresses. Otherwise `adopt` is "".
   */
  | { readonly type: "acting"; readonly adopt: string }
  /** Instance `by` now acts for the node: stop announcing everything and exit. */
  | { readonly type: "lost"; readonly by: string }
  /** This process is waiting for instance `behind` to hand over. */
  | { readonly type: "queued"; readonly behind: string }
  /**
   * The API server served or refused a call. `restored` means that this ends an outage, so the informers should end
   * their back-off.
   */
  | { readonly type: "api-responded"; readonly restored: boolean }
  /** A Lease request got no response. The loop closes the API connections, which restarts the watches. */
  | { readonly type: "api-unresponsive" }
  /** The API server cannot serve a Lease request now. That is an outage too, but the connections stay open. */
  | { readonly type: "api-unavailable" }
  /** This node's Lease was renewed. If this version does not then arrive through the Lease watch, the watch is dead. */
  | { readonly type: "renewed"; readonly resourceVersion: string }
  /** etcd was restored from a backup, or the Lease has vanished: relist everything without a resourceVersion. */
  | { readonly type: "rollback" }
  /** The Lease now has the `leaving` annotation: move every address to another node, then send the `release` input. */
  | { readonly type: "leaving" }
  /** The Lease now names the next instance. Keep announcing until one second after `successor-acting`. */
  | { readonly type: "handed-over"; readonly to: string }
  /** The next instance has renewed the Lease, which shows that it is running. */
  | { readonly type: "successor-acting" }
  /** Nothing more to do for the Lease; the process may exit. */
  | { readonly type: "ended" };

export interface HeartbeatStep {
  readonly state: HeartbeatState;
  readonly effects: readonly HeartbeatEffect[];
  readonly wakeAt: number | undefined;
}
