/**
 * The input for the CLI and the web UI: a snapshot of the cluster's objects and the state that the controller derives
 * from them.
 */

import type { IPPool } from "../../lib/model/ip-pool.ts";
import type { LeaderLease } from "../../lib/model/leader-lease.ts";
import { DEFAULT_LEASE_SECONDS } from "../../lib/model/lease-seconds.ts";
import type { Node } from "../../lib/model/node.ts";
import type { Service } from "../../lib/model/service.ts";
import type { SpeakerLease } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { PlanContext } from "../ipam/context.ts";

/** The web UI's port, on 127.0.0.1 of each controller pod. */
export const WEB_UI_PORT = 7474;

export interface ClusterView {
  /** The namespace in which Berth is installed. */
  readonly namespace: string;
  readonly services: readonly Service[];
  readonly vips: readonly VirtualIP[];
  readonly pools: readonly IPPool[];
  readonly nodes: readonly Node[];
  readonly speakers: readonly SpeakerLease[];
  /** The controllers' leader election Lease. */
  readonly controller: LeaderLease | undefined;
  /**
   * The controller's model of the pools and the addresses in use. It decides from this which address a Service gets.
   */
  readonly context: PlanContext;
  /** Milliseconds since 1970, by this machine's clock. */
  readonly wallMs: number;
  readonly leaseAges: LeaseAges;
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

/**
 * For how many milliseconds the observer has seen no renewal of each Lease. A Lease's `renewTime` cannot tell this,
 * because it comes from another machine's clock.
 */
interface LeaseAges {
  readonly controller: number;
  /** By node. A missing entry means 0. */
  readonly speakers: ReadonlyMap<string, number>;
}

export type LeaseView = Pick<ClusterView, "speakers" | "controller" | "wallMs" | "leaseAges">;

export function speakerLeaseAgeMs({ leaseAges }: LeaseView, node: string): number {
  return leaseAges.speakers.get(node) ?? 0;
}

export function hasSpeakerLeaseExpired(view: LeaseView, node: string): boolean {
  const ageMs = speakerLeaseAgeMs(view, node);
  // Spares a search for each healthy node.
  if (ageMs < DEFAULT_LEASE_SECONDS * 1_000) return false;
  return ageMs >= (view.speakers.find((lease) => lease.node === node)?.leaseSeconds ?? 0) * 1_000;
}

export function listRunningSpeakers(view: LeaseView): readonly SpeakerLease[] {
  return view.speakers.filter(({ instance, node }) => instance !== "" && !hasSpeakerLeaseExpired(view, node));
}

/** Whether a controller is the leader. Without one, no Service gets an address. */
export function hasActiveController({ controller, leaseAges }: LeaseView): boolean {
  return controller !== undefined && controller.holder !== "" && leaseAges.controller < controller.leaseSeconds * 1_000;
}

/** For a pod that renews no Lease. It stays Ready, so only its log shows why. */
export function logAdvice({ namespace }: ClusterView): string {
  return `If the pod is running (kubectl -n ${namespace} get pods -o wide), read its log: kubectl -n ${namespace} logs POD. "Unauthorized" means invalid credentials, as after its ServiceAccount was recreated: delete the pod`;
}
