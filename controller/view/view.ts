/**
 * The input for the CLI and the web UI: a snapshot of the cluster's objects and the state that the controller derives
 * from them.
 */
import type { IPPool } from "../../lib/model/ip-pool.ts";
import type { Node } from "../../lib/model/node.ts";
import type { Service } from "../../lib/model/service.ts";
import type { SpeakerLease } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { LeaderLease } from "../leader/leader.ts";
import type { PlanContext } from "../plan/problems.ts";

/** The web UI's port, on 127.0.0.1 of each controller pod. */
export const WEB_UI_PORT = 7474;

export interface ClusterView {
  /** The namespace in which Berth is installed. */
  readonly namespace: string;
  readonly services: readonly Service[];
  /** The custom resources for allocated addresses, one for each address. */
  readonly vips: readonly VirtualIP[];
  readonly pools: readonly IPPool[];
  readonly nodes: readonly Node[];
  /** The Leases of the speakers, Berth's agents on the nodes. */
  readonly speakers: readonly SpeakerLease[];
  /** The controllers' leader election Lease. */
  readonly controller: LeaderLease | undefined;
  /**
   * The controller's model of the pools and the addresses in use. It decides from this which address a Service gets.
   */
  readonly context: PlanContext;
  /** Milliseconds since 1970, by this machine's clock. */
  readonly wallMs: number;
  /** The EndpointSlices that were read. They are needed only while a node seems dead. */
  readonly slices?: readonly ReadyEndpoints[];
  /** When each node's kubelet last renewed its Lease, if that was read. */
  readonly kubeletRenewTimes?: ReadonlyMap<string, string>;
}

/** The nodes on which an EndpointSlice has a ready endpoint. */
export interface ReadyEndpoints {
  /** `namespace/name`. */
  readonly service: string;
  readonly ready: readonly string[];
}

export type LeaseView = Pick<ClusterView, "speakers" | "controller" | "wallMs">;

/** How far a live Lease may lag behind the newest one. Speakers renew theirs every 3 s. */
export const MAX_LEASE_LAG_MS = 15_000;
/** How far this machine's clock may be off. */
const MAX_CLOCK_SKEW_MS = 60_000;

/**
 * Returns a test for whether a Lease has expired: its renewal time lags well behind the newest Lease, or far behind
 * this machine's clock.
 */
export function createLeaseExpiryCheck(view: LeaseView): (renewTime: string) => boolean {
  const newest = newestRenewalMs(view);
  return (renewTime) => {
    const renewed = Date.parse(renewTime);
    return Number.isNaN(renewed) || newest - renewed > MAX_LEASE_LAG_MS || view.wallMs - renewed > MAX_CLOCK_SKEW_MS;
  };
}

/** The time of the latest renewal of any of Berth's Leases, or -Infinity if there is none. */
export function newestRenewalMs({ speakers, controller }: LeaseView): number {
  const times = [...speakers.map((speaker) => speaker.renewTime), controller?.renewTime ?? ""].map(Date.parse);
  return Math.max(...times.filter((time) => !Number.isNaN(time)));
}

/** Whether a controller is the leader. Without one, no Service gets an address. */
export function hasActiveController(view: ClusterView): boolean {
  const { controller } = view;
  return controller !== undefined && controller.holder !== "" && !createLeaseExpiryCheck(view)(controller.renewTime);
}

export function noControllerMessage({ namespace }: ClusterView): string {
  return `No controller is running. Check: kubectl -n ${namespace} get pods -l app.kubernetes.io/component=controller`;
}
