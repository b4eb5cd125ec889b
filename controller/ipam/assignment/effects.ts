/**
 * The result of planning one Service: a list of effects that services/executor.ts performs in order. The "snapshot" is
 * the cached state that the plan was made from.
 */
import { parseIp } from "../../../lib/address/ip.ts";
import type { DesiredCondition } from "../../../lib/model/conditions.ts";
import type { Ingress } from "../../../lib/model/service.ts";
import type { DesiredVipSpec } from "../../../lib/model/virtual-ip.ts";
import type { LeaseNeed } from "../allocation/dhcp-leases.ts";

/** The version of an object that a plan was made from. */
export interface ObjectVersion {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
}

export type Effect =
  /** If the name already exists, the API server refuses. The controller then reads that object and plans again. */
  | VipCreation
  /**
   * Refused if the object has changed since the plan was made, because two Services' reconciles may write to it at
   * once. An update that removes the Service from the VirtualIP always comes after a `write-service` or
   * `confirm-service`. Those two effects fail if the cached Service is stale, so a stale cache cannot release an
   * address.
   */
  | VipUpdate
  /**
   * Also refused if the object has changed, for example because a node has started to announce the address. Follows a
   * `confirm-service`.
   */
  | (ObjectVersion & { readonly type: "delete-vip"; readonly address: string })
  /**
   * One patch of the Service's status subresource. Refused unless the uid and resourceVersion match the snapshot, or
   * the previous write of this reconcile.
   */
  | ServiceWrite
  /**
   * Reads the Service from the API server with a consistent read, and ends the reconcile if it differs from the
   * snapshot. If the snapshot has no such Service, the read must find none either.
   */
  | { readonly type: "confirm-service" }
  /** Reads the IPPool likewise, and ends the reconcile unless its `status.ipv6Prefix` is `prefix`. */
  | { readonly type: "confirm-prefix"; readonly pool: string; readonly prefix: string }
  /** Emits a Warning event on the Service. */
  | { readonly type: "warn"; readonly reason: string; readonly message: string };

export interface VipCreation {
  readonly type: "create-vip";
  readonly name: string;
  readonly spec: DesiredVipSpec;
  /** Sets AWAITS_POOL_ANNOTATION. */
  readonly awaitsPool?: boolean;
}

export interface VipUpdate extends ObjectVersion {
  readonly type: "update-vip";
  readonly spec: DesiredVipSpec;
  /** Removes AWAITS_POOL_ANNOTATION. */
  readonly hasFoundPool?: boolean;
}

export interface Notice {
  readonly reason: string;
  readonly message: string;
}

export interface ServiceWrite {
  readonly type: "write-service";
  /** The ingress list to write, or undefined to leave it unchanged. */
  readonly ingress: readonly Ingress[] | undefined;
  /** Removes the finalizer that an earlier version of Berth added. */
  readonly removeFinalizer: boolean;
  /** The condition to write. `null` removes Berth's condition, and undefined leaves it unchanged. */
  readonly condition: DesiredCondition | null | undefined;
}

/**
 * "not-ours": Berth does not manage the Service and has nothing to clean up. "released": the Service was deleted or is
 * no longer Berth's, and its addresses are freed. "partly-assigned": the Service has an address, but not everything
 * that it requested.
 */
export type ReconcileOutcome = "not-ours" | "released" | "assigned" | "partly-assigned" | "not-assigned";

export interface Plan {
  readonly effects: readonly Effect[];
  readonly outcome: ReconcileOutcome;
  /**
   * True while the Service lacks something that a pool or another Service could provide. Plan again when an address or
   * pool changes.
   */
  readonly isPending: boolean;
  /**
   * Set for a pending Service: summarises its request, so that Services with identical requests can be retried as a
   * group.
   */
  readonly requestFingerprint?: string;
  /**
   * Warnings about behaviour that is intended but may surprise the user, such as an address that could not be shared.
   */
  readonly notices?: readonly Notice[];
  /** Set for a pending Service: the VirtualIP names of the addresses that it requests. */
  readonly requestedVips?: readonly string[];
  /** The DHCP leases that the Service has or waits for. */
  readonly leaseNeeds?: readonly LeaseNeed[] | undefined;
}

/** The addresses whose VirtualIP the plan creates. The caller must mark them as in use before the first API call. */
export function plannedCreations(effects: readonly Effect[]) {
  return effects.flatMap((effect) => {
    const ip = effect.type === "create-vip" ? parseIp(effect.spec.address) : undefined;
    return effect.type === "create-vip" && ip?.ok === true
      ? [{ ip: ip.value, sharingKey: effect.spec.sharingKey ?? "" }]
      : [];
  });
}

/** The effects that create a VirtualIP or change its spec. */
export function vipWrites(effects: readonly Effect[]) {
  return effects.filter((effect) => effect.type === "create-vip" || effect.type === "update-vip");
}
