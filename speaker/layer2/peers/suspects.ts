/**
 * Finds the nodes whose pods may be gone although the failure detector has no verdict on them. The evidence is weak, so
 * it steers only new connections, and only for SUSPICION_MS. There are two kinds:
 * - The kubelet's port accepted connections, and now refuses them. That is the first sign of a reboot: the pods exit
 *   next, and the kernel replies to probes long after. A restart of the kubelet or of k3s looks the same. Waiting for the
 *   speaker to leave as well would tell them apart, but a server's speaker has by then lost the API server.
 * - The node has shown no sign of life since this node began to probe, as when it stays off after a power cut.
 */
import { DEFAULT_LEASE_SECONDS } from "../../../lib/model/lease-seconds.ts";
import type { AvoidedNodes } from "../../avoided-nodes.ts";
import { type PeersState, WATCH_LAG_MAX_MS } from "../../lease/peer-leases.ts";
import { leaseMissedMs } from "../../lease/timings.ts";
import { type NodeInterface, sharesSegment, withParsedSubnets } from "../candidates/interfaces.ts";
import { type ClusterLink, forwardingFromMs } from "./cluster-link.ts";
import type { Connectivity } from "./connectivity.ts";
import { pathKey } from "./path.ts";

/** Covers two of systemd's stop timeouts, and the time that a restarted control plane needs to mark a Node NotReady. */
export const SUSPICION_MS = 180_000;
/** Allows for several probes. It does not grow with `leaseSeconds`, because requests fail meanwhile. */
const FIRST_REPLY_MS = leaseMissedMs(DEFAULT_LEASE_SECONDS);

/** "stopped" means that the port refuses connections, and has accepted one before. */
export type KubeletPortStatus = "open" | "stopped" | "unreachable";

/** The nodes whose kubelet accepts no connection, and when it stopped, if it did. Bounded by the Nodes. */
export type ClosedKubelets = ReadonlyMap<string, { readonly stoppedMs: number | undefined }>;

export function onKubeletPort(
  { closedKubelets, nodes }: { readonly closedKubelets: ClosedKubelets; readonly nodes: ReadonlyMap<string, unknown> },
  { node, status }: { readonly node: string; readonly status: KubeletPortStatus },
  now: number,
): ClosedKubelets {
  const others = new Map(closedKubelets.entries().filter(([name]) => name !== node && nodes.has(name)));
  const stoppedMs = closedKubelets.get(node)?.stoppedMs ?? (status === "stopped" ? now : undefined);
  return status === "open" ? others : others.set(node, { stoppedMs });
}

export interface SuspectView {
  readonly closedKubelets: ClosedKubelets;
  readonly peerLeases: PeersState;
  /** The paths on which a peer has ever replied. */
  readonly reachedPaths: ReadonlySet<string>;
  readonly interfaces: readonly NodeInterface[];
  readonly connectivity: Connectivity;
  readonly clusterLink: ClusterLink;
}

/** @param avoided the result of the previous step */
export function findSuspects(view: SuspectView, avoided: AvoidedNodes, now: number): readonly string[] {
  return [...view.closedKubelets.keys()].filter(
    (node) => hasKubeletStopped(view, node, now) || hasNeverReplied(view, node, avoided, now),
  );
}

export function hasKubeletStopped(view: Pick<SuspectView, "closedKubelets">, node: string, now: number): boolean {
  return now < (view.closedKubelets.get(node)?.stoppedMs ?? Number.NEGATIVE_INFINITY) + SUSPICION_MS;
}

function hasNeverReplied(view: SuspectView, node: string, avoided: AvoidedNodes, now: number): boolean {
  const { peerLeases, interfaces, connectivity, reachedPaths } = view;
  const peer = peerLeases.peers.get(node);
  if (peer?.present !== true || node === peerLeases.self) return false;
  // A later reply does not end the suspicion, because a node that boots replies long before its pods run.
  const isSuspected = avoided.get(node)?.state === "suspected";
  if (!isSuspected && interfaces.some(({ name }) => reachedPaths.has(pathKey(node, name)))) return false;
  return interfaces.some((own) => {
    const sinceMs = connectivity.get(own.name)?.sinceMs;
    // The Lease may have been listed a moment after probing began. A later change is a renewal.
    if (sinceMs === undefined || peer.changedMs > sinceMs + WATCH_LAG_MAX_MS) return false;
    const fromMs = Math.max(sinceMs, peer.changedMs, forwardingFromMs(view, own.name)) + FIRST_REPLY_MS;
    if (now < fromMs || now >= fromMs + SUSPICION_MS) return false;
    return withParsedSubnets(peer.lease.nodeInfo.interfaces).some((other) => sharesSegment(own, other));
  });
}
