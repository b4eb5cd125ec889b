/** What a plan asks the shell to do, in order. */
import { parseIp } from "../../lib/address/ip.ts";
import type { DesiredCondition } from "../../lib/model/conditions.ts";
import type { Ingress } from "../../lib/model/service.ts";
import type { VirtualIPSpec } from "../../lib/model/virtual-ip.ts";

/** The version of an object that a plan was made from. */
export interface ObjectVersion {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
}

export type Effect =
  /** A name that exists already is the API server's "no": the shell reads that object and plans again. */
  | { readonly type: "create-vip"; readonly name: string; readonly spec: VirtualIPSpec }
  /**
   * Refused unless the object is still the one that the plan was made from: two Services may write to it at once. One that takes the Service out
   * comes after a `write-service` or `confirm-service`, so that a stale cache takes nothing away.
   */
  | (ObjectVersion & { readonly type: "update-vip"; readonly spec: VirtualIPSpec })
  /** Refused in the same way, so also when a speaker has taken the address meanwhile. Comes after a `confirm-service`. */
  | (ObjectVersion & { readonly type: "delete-vip"; readonly address: string })
  /** One patch of the Service's status subresource, refused unless uid and resourceVersion are those of the snapshot (or of the last write of this pass). */
  | ServiceWrite
  /** A consistent read must show the Service as the snapshot has it (gone, if the snapshot has none); else the pass ends. */
  | { readonly type: "confirm-service" }
  | { readonly type: "warn"; readonly reason: string; readonly message: string };

export interface Notice {
  readonly reason: string;
  readonly message: string;
}

export interface ServiceWrite {
  readonly type: "write-service";
  readonly ingress: readonly Ingress[] | undefined;
  /** Takes off the finalizer that an earlier version of Berth has written. */
  readonly removeFinalizer: boolean;
  /** A claim to write, `null` to remove Berth's condition, undefined leaves it. */
  readonly condition: DesiredCondition | null | undefined;
}

export type ReconcileOutcome = "not-ours" | "released" | "assigned" | "partly-assigned" | "not-assigned";

export interface Plan {
  readonly effects: readonly Effect[];
  readonly outcome: ReconcileOutcome;
  /** True while something is missing that a pool or another Service could bring: plan again when an address or pool changes. */
  readonly isPending: boolean;
  /** While it waits for everything: what it asks for (`Waiting.kind` in waiting-room.ts). */
  readonly requestFingerprint?: string;
  /** What is as it should be, and yet not what its owner may expect. */
  readonly notices?: readonly Notice[];
  /** While it waits: names of the VirtualIPs of the addresses that it asks for. */
  readonly requestedVips?: readonly string[];
}

/** The addresses that a plan is about to create, to be reserved before its first call. */
export function plannedCreations(effects: readonly Effect[]) {
  return effects.flatMap((effect) => {
    const ip = effect.type === "create-vip" ? parseIp(effect.spec.address) : undefined;
    return effect.type === "create-vip" && ip?.ok === true
      ? [{ ip: ip.value, sharingKey: effect.spec.sharingKey ?? "" }]
      : [];
  });
}

/** The VirtualIPs that will be made or have another spec. */
export function vipWrites(effects: readonly Effect[]) {
  return effects.filter((effect) => effect.type === "create-vip" || effect.type === "update-vip");
}
