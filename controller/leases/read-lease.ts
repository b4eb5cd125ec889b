import type { KubeApi } from "../../lib/kube/api.ts";
import { ignoreNotFound } from "../../lib/kube/errors.ts";
import { speakerLeasePath } from "../../lib/kube/path.ts";
import { parseRenewal } from "../../lib/model/speaker-lease.ts";
import type { LeaseTracker } from "./tracker.ts";

export interface LeaseReadDeps {
  readonly api: KubeApi;
  /** The namespace of the speakers' Leases. */
  readonly namespace: string;
  readonly renewals: LeaseTracker;
}

/**
 * Reads a speaker's Lease, and returns whether it has a renewal that the watch has not delivered. Call it before
 * treating a speaker as dead, because a stalled watch looks the same.
 */
export async function hasUnseenRenewal({ api, namespace, renewals }: LeaseReadDeps, node: string): Promise<boolean> {
  const lease = await ignoreNotFound(api.get(speakerLeasePath(namespace, node)));
  return lease !== undefined && renewals.isUnseen(node, parseRenewal(lease));
}
