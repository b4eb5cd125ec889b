/**
 * Makes this node's Lease go with its Node: an ownerReference, as the kubelet sets on its own Leases, so that the API server's
 * garbage collector removes it. A write of its own, beside the heartbeat: where it is refused (a cluster that asks for the right to
 * delete what gets an owner), the renewals go on. Without `blockOwnerDeletion`, for which a right on Nodes would be needed.
 */
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { parseMeta } from "../../lib/model/decode.ts";
import { type SpeakerLease, speakerLeaseName } from "../../lib/model/speaker-lease.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";

/** At most one attempt in this time. */
export const OWNER_ATTEMPT_INTERVAL_MS = 600_000;

export interface LeaseOwnerOptions {
  readonly api: KubeApi;
  readonly namespace: string;
  readonly node: string;
  readonly instance: string;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly log: Logger;
}

export class LeaseOwner {
  readonly #options: LeaseOwnerOptions;
  /** The uid of the Lease that has its owner. A Lease that was deleted and made again has another one. */
  #ownedLeaseUid = "";
  #nextAttemptMs = Number.NEGATIVE_INFINITY;

  constructor(options: LeaseOwnerOptions) {
    this.#options = options;
  }

  /** This node's Lease as the watch shows it; undefined: deleted. */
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
    // The uid of now: the garbage collector deletes what names one that is not there.
    const uid = parseMeta(await api.get(apiPath("v1", "nodes", { name: node })))?.uid ?? "";
    if (uid === "") throw new BerthError("bad-object", `Node "${node}" has no UID`);
    const owner = { apiVersion: "v1", kind: "Node", name: node, uid };
    await api.patch(apiPath("coordination.k8s.io/v1", "leases", { namespace, name: speakerLeaseName(node) }), "json", [
      { op: "test", path: "/metadata/uid", value: leaseUid },
      { op: "add", path: "/metadata/ownerReferences", value: [owner] },
    ]);
    this.#ownedLeaseUid = leaseUid;
  }
}
