/** The Lease on which the controllers elect their leader. */
import { BerthError } from "../runtime/errors.ts";
import { MARK_PODS_ANNOTATION, MARK_SCOPE_ANNOTATION, type MarkPodsStatus } from "./dead-nodes.ts";
import { asInteger, asText, fields, type Json, parseMeta } from "./decode.ts";
import { DHCP_REQUESTS_ANNOTATION } from "./dhcp.ts";
import { REPORT_IPV6_PREFIXES_ANNOTATION } from "./ipv6-prefixes.ts";
import { parseLeaseSeconds } from "./lease-seconds.ts";

/** The Lease's name, in Berth's namespace. */
export const LEADER_LEASE = "berth-controller";
/** Its `spec.leaseDurationSeconds` with the default `leaseSeconds`. */
export const LEADER_DURATION_SECONDS = 8;

/** The fields of the Lease that the election uses. */
export interface LeaderLease {
  readonly resourceVersion: string;
  /** "" when it was released. */
  readonly holder: string;
  /** The Lease's `spec.leaseTransitions`: how often its holder has changed. */
  readonly transitions: number;
  /** Kept as text. It only distinguishes one renewal from the next and is never compared with a clock. */
  readonly renewTime: string;
  /** The leader's setting. It may be slightly too high, because the Lease's duration is rounded up to a second. */
  readonly leaseSeconds: number;
  /** For diagnosis only. Absent if markPodsNotReady is off. */
  readonly markPods?: Exclude<MarkPodsStatus, "false">;
  /** The input of `parseMarkScope`. Absent if the Lease has no such annotation. */
  readonly markScopeText?: string;
  /** Present while the speakers are asked to report IPv6 prefixes. */
  readonly asksForIpv6Prefixes?: true;
  /** The input of `parseDhcpRequests`. Absent if the Lease has no such annotation. */
  readonly dhcpRequestsJson?: string;
}

/** Extracts the fields that the election uses. Throws "bad-object" if the object is not a Lease. */
export function parseLeaderLease(raw: Json): LeaderLease {
  const meta = parseMeta(raw);
  const spec = fields(fields(raw)["spec"]);
  if (meta === undefined) throw new BerthError("bad-object", "the API server response is not a valid Lease");
  const markPods = meta.annotations[MARK_PODS_ANNOTATION];
  const markScopeText = meta.annotations[MARK_SCOPE_ANNOTATION];
  const dhcpRequestsJson = meta.annotations[DHCP_REQUESTS_ANNOTATION];
  return {
    resourceVersion: meta.resourceVersion,
    holder: asText(spec["holderIdentity"]) ?? "",
    transitions: asInteger(spec["leaseTransitions"]) ?? 0,
    renewTime: asText(spec["renewTime"]) ?? "",
    leaseSeconds: parseLeaseSeconds(raw, LEADER_DURATION_SECONDS),
    ...(markPods === "true" || markPods === "forbidden" ? { markPods } : {}),
    ...(markScopeText === undefined ? {} : { markScopeText }),
    ...(meta.annotations[REPORT_IPV6_PREFIXES_ANNOTATION] === "true" ? { asksForIpv6Prefixes: true } : {}),
    ...(dhcpRequestsJson === undefined ? {} : { dhcpRequestsJson }),
  };
}
