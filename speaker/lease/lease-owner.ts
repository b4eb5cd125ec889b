/**
 * Sets an ownerReference from this node's Lease to its Node, as the kubelet does on its own Leases, so that the garbage
 * collector deletes the Lease with the Node. A new Lease is created with its owner, because some clusters, such as
 * OpenShift, require delete permission to add one later. For other Leases, the write is separate from the renewals, so
 * they continue if it is rejected. `blockOwnerDeletion` is not set, because it would need a further permission on Nodes.
 */
import type { KubeApi, RequestOptions } from "../../lib/kube/api.ts";
import { apiPath, speakerLeasePath } from "../../lib/kube/path.ts";
import { type Json, parseMeta } from "../../lib/model/decode.ts";
import type { SpeakerLease } from "../../lib/model/speaker-lease.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";

/** At most one attempt is made per interval. */
export const OWNER_ATTEMPT_INTERVAL_MS = 600_000;

interface LeaseOwnerOptions {
  readonly api: KubeApi;
  readonly namespace: string;
  readonly node: string;
  /** The ID of this speaker process. The owner is set only while the Lease names it. */
  readonly instance: string;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly log: Logger;
}

/**
 * Returns an ownerReference to the Node. Fetches its current UID, because the garbage collector deletes an object whose
 * owner UID does not exist.
 */
export async function fetchNodeOwner(api: KubeApi, node: string, options: RequestOptions = {}): Promise<Json> {
  const uid = parseMeta(await api.get(apiPath("v1", "nodes", { name: node }), options))?.uid ?? "";
  if (uid === "") throw new BerthError("bad-object", `Node "${node}" has no UID`);
  return { apiVersion: "v1", kind: "Node", name: node, uid };
}

export class LeaseOwner {
  readonly #options: LeaseOwnerOptions;
  /** The UID of the Lease on which the owner was set. A recreated Lease has a different UID. */
  #ownedLeaseUid = "";
  #nextAttemptMs = Number.NEGATIVE_INFINITY;

  constructor(options: LeaseOwnerOptions) {
    this.#options = options;
  }

  /** Takes this node's Lease from the watch; undefined if it was deleted. */
  observeLease(lease: SpeakerLease | undefined): void {
    const { instance, clock, log } = this.#options;
    const now = clock.monotonicMs();
    if (
      lease === undefined ||
      lease.instance !== instance ||
      lease.meta.uid === this.#ownedLeaseUid ||
      now < this.#nextAttemptMs
    )
      return;
    this.#nextAttemptMs = now + OWNER_ATTEMPT_INTERVAL_MS;
    this.#setOwnerReference(lease.meta.uid).catch((thrown) => {
      log.info(
        { error: BerthError.from(thrown) },
        "Lease has no owner reference yet and will not be deleted with the Node",
      );
    });
  }

  async #setOwnerReference(leaseUid: string): Promise<void> {
    const { api, namespace, node } = this.#options;
    const owner = await fetchNodeOwner(api, node);
    await api.patch(speakerLeasePath(namespace, node), "json", [
      { op: "test", path: "/metadata/uid", value: leaseUid },
      { op: "add", path: "/metadata/ownerReferences", value: [owner] },
    ]);
    this.#ownedLeaseUid = leaseUid;
  }
}
