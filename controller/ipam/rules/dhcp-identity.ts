/**
 * How a Service appears to the DHCP server: its MAC and its host name. Users make reservations for the MAC, so its
 * derivation must never change.
 */
import { createHash } from "node:crypto";
import { formatMac } from "../../../lib/address/mac.ts";
import type { Service } from "../../../lib/model/service.ts";
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";
import type { PoolConfig } from "../pools/pool-config.ts";
import { HOSTNAME_ANNOTATION } from "./requests.ts";

/** RFC 1123 section 2.1. */
const DNS_LABEL = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i;
const DNS_LABEL_MAX_LENGTH = 63;

export interface LeaseOwner {
  readonly namespace: string;
  readonly name: string;
  /** "" for none. */
  readonly sharingKey: string;
}

type IdentityPool = Pick<PoolConfig, "name" | "dhcp" | "sharing">;

/** A locally administered unicast MAC. Undefined if the pool has no `clusterName` and the default is unknown. */
export function leaseMac(pool: IdentityPool, owner: LeaseOwner, clusterUid: string | undefined): string | undefined {
  const clusterName = pool.dhcp?.clusterName ?? clusterUid;
  if (clusterName === undefined) return undefined;
  const identity = [clusterName, pool.name, owner.sharingKey === "" ? "service" : "key", ...nameParts(pool, owner)];
  const digest = createHash("sha256").update(JSON.stringify(identity)).digest();
  return formatMac(Uint8Array.of(((digest[0] ?? 0) & 0xfc) | 0x02, ...digest.subarray(1, 6)));
}

/** `NAME-NAMESPACE`, where a sharing key replaces the name, reduced to a DNS label. */
export function defaultHostname(pool: Pick<PoolConfig, "sharing"> | undefined, owner: LeaseOwner): string {
  const words = nameParts(pool, owner).join("-").toLowerCase();
  const label = words.replace(/[^a-z0-9-]+/g, "-").replace(/^-+/, "");
  return label.slice(0, DNS_LABEL_MAX_LENGTH).replace(/-+$/, "") || "berth";
}

/** The value of `berth.dev/hostname`, or "" if there is none. */
export function parseHostname({ meta }: Service): Result<string> {
  const text = meta.annotations[HOSTNAME_ANNOTATION]?.trim() ?? "";
  if (text === "" || DNS_LABEL.test(text)) return ok(text.toLowerCase());
  return fail(
    `Annotation ${HOSTNAME_ANNOTATION} is ignored: ${JSON.stringify(text.slice(0, 80))} is not a DNS label. Use at most ${DNS_LABEL_MAX_LENGTH} letters, digits and inner hyphens, without the domain`,
  );
}

function nameParts(pool: Pick<PoolConfig, "sharing"> | undefined, owner: LeaseOwner): readonly string[] {
  const { namespace, name, sharingKey } = owner;
  if (sharingKey === "") return [name, namespace];
  return pool?.sharing === "AcrossNamespaces" ? [sharingKey] : [sharingKey, namespace];
}
