/** What the client believes about one lease. Only the result of an exchange with a server changes it. */
import { type Ip, parseIp } from "../../lib/address/ip.ts";
import { type IpRange, rangeContains } from "../../lib/address/range.ts";
import type { DhcpLease, DhcpReport } from "../../lib/model/dhcp.ts";

/** The interface on which a lease is requested. */
export interface ClientInterface {
  readonly name: string;
  /** The connected subnets, and the node's own addresses, of both families. */
  readonly networks: readonly IpRange[];
  readonly addresses: readonly string[];
}

export interface Grant {
  readonly lease: DhcpLease;
  /** In monotonic time. An inherited lease is counted from the take-over, so it may really end sooner. */
  readonly endMs: number;
  /** The same end in RFC 3339 format. Undefined for an inherited lease. */
  readonly end?: string;
  /**
   * Another server's grant of the same address, as from a failover partner or a server that has moved. It takes this
   * one's place only at `endMs`. Until then, a host that forges an ACK gains no right to move or revoke the lease.
   */
  readonly extension?: Grant;
}

export type LeaseStatus =
  /** The first exchange has not ended, or the lease is being reconfirmed. */
  | { readonly type: "unconfirmed"; readonly grant: Grant | undefined }
  | { readonly type: "bound"; readonly grant: Grant }
  /** `otherServer` replied, but had no right to decide. */
  | { readonly type: "unanswered"; readonly grant: Grant | undefined; readonly otherServer: string | undefined }
  /** The last exchange gave no usable lease, so the client takes any offer. The next exchange replaces this status. */
  | { readonly type: "refused"; readonly grant: Grant | undefined; readonly detail: string }
  /** The server has taken the address back, so the client takes any offer. Only an ACK replaces this status. */
  | { readonly type: "revoked"; readonly grant: Grant; readonly detail: string };

/** Assumes that a lease taken over from another speaker has its full length left. No other server moves it sooner. */
export function inherit(lease: DhcpLease | undefined, now: number): Grant | undefined {
  return lease && { lease, endMs: now + lease.seconds * 1_000 };
}

export function grantAt({ grant }: LeaseStatus, now: number): Grant | undefined {
  return grant !== undefined && now >= grant.endMs ? (grant.extension ?? grant) : grant;
}

/** The lease as the server that last acknowledged it knows it. */
export function latestLease(grant: Grant): DhcpLease {
  return (grant.extension ?? grant).lease;
}

export function revoke(grant: Grant | undefined, detail: string): LeaseStatus {
  return grant === undefined ? { type: "refused", grant, detail } : { type: "revoked", grant, detail };
}

/** The status after an exchange without an ACK. `problem` is undefined if no server replied. */
export function afterFailure(status: LeaseStatus, problem: string | undefined, otherServer?: string): LeaseStatus {
  if (status.type === "revoked") return { ...status, detail: problem ?? status.detail };
  const { grant } = status;
  return problem === undefined
    ? { type: "unanswered", grant, otherServer }
    : { type: "refused", grant, detail: problem };
}

/** A lease also ends if the LAN gets another subnet, as with a new router. */
export function hasEnded({ lease, endMs }: Grant, iface: ClientInterface, now: number): boolean {
  const ip = parseIp(lease.address);
  return now >= endMs || (ip.ok && isOutsideSubnets(iface, ip.value));
}

/** False if the interface has no IPv4 subnet, since a pool may name such an interface. */
export function isOutsideSubnets({ networks }: ClientInterface, ip: Ip): boolean {
  const subnets = networks.filter(({ family, first, last }) => family === 4 && first !== last);
  const hosts = subnets.map((subnet) => ({ ...subnet, first: subnet.first + 1n, last: subnet.last - 1n }));
  return hosts.length > 0 && !hosts.some((range) => rangeContains(range, ip));
}

type Description = Omit<DhcpReport, "mac" | "interface">;

export function describeStatus(status: LeaseStatus, iface: ClientInterface, now: number): Description | undefined {
  if (status.type === "unconfirmed") return undefined;
  const grant = grantAt(status, now);
  const longest = grant?.extension && grant.extension.endMs > grant.endMs ? grant.extension : grant;
  const end = longest?.end ?? grant?.extension?.end;
  const granted = grant === undefined || end === undefined ? {} : { lease: grant.lease, end };
  if ("detail" in status) return { ...granted, state: "Refused", detail: status.detail };
  if (grant === undefined) return { state: "NoOffer" };
  const otherServer = status.type === "bound" ? grant.extension?.lease.server : status.otherServer;
  if (status.type === "bound" && now < grant.endMs) return { ...granted, state: "Bound", otherServer };
  return { ...granted, state: hasEnded(grant, iface, now) ? "Expired" : "NoReply", otherServer };
}
