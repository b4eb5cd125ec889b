/** Describes the pools with `spec.dhcp` for the CLI and the web UI. The controller's conditions have the causes. */
import { findCondition } from "../../lib/model/conditions.ts";
import { parseDhcpRequests } from "../../lib/model/dhcp.ts";
import { parseAssignedCauses, parseLeaseMacs, parseLeaseReason, withoutLeaseMac } from "../../lib/model/messages.ts";
import type { Condition } from "../../lib/model/meta.ts";
import { LEASED_CONDITION, type VirtualIP } from "../../lib/model/virtual-ip.ts";
import { vipsOfPool } from "../ipam/allocation/allocations.ts";
import type { PlanContext } from "../ipam/context.ts";
import type { ClusterView } from "./view.ts";

/** A field is "" while it is not known. */
export interface LeaseRow {
  /** The synthetic MAC. */
  readonly mac: string;
  readonly server: string;
  /** In RFC 3339 format. */
  readonly end: string;
  /** The node that renews the lease. */
  readonly node: string;
  readonly interface: string;
}

interface PoolLeases {
  readonly maxLeases: number;
  /** There can be more than `maxLeases` after that was lowered. */
  readonly vips: readonly VirtualIP[];
}

export interface DhcpCauses {
  /** The messages of the existing leases' faults. */
  readonly poolFaults: ReadonlySet<string>;
  /** For each lease that the controller lists. */
  readonly poolByMac: ReadonlyMap<string, string>;
}

export interface LeaseFault {
  /** Without what differs between leases, so that one cause gives one problem. */
  readonly message: string;
  /** No speaker runs the DHCP client. */
  readonly lacksClient: boolean;
}

const NO_SERVER =
  "The DHCP server does not reply. Check that it is running, and that no switch drops the requests (DHCP snooping)";
const NO_CLIENT = "No speaker renews the DHCP leases. Check spec.l2, and that the speakers are running and up to date";

export function leaseRow({ dhcp, dhcpStatus }: VirtualIP): LeaseRow | undefined {
  if (dhcp === undefined) return undefined;
  const { leaseEnd: end = "", node = "", interface: name = "" } = dhcpStatus ?? {};
  return { mac: dhcp.mac, server: dhcp.server ?? "", end, node, interface: name };
}

/** Undefined for a pool without DHCP. */
export function findLeases({ pools, allocations }: PlanContext, name: string): PoolLeases | undefined {
  const dhcp = pools.get(name)?.pool.dhcp;
  return dhcp && { maxLeases: dhcp.maxLeases, vips: vipsOfPool(allocations, name).filter((vip) => vip.dhcp) };
}

export function formatLeaseCount({ vips, maxLeases }: PoolLeases): string {
  return `${vips.length} of ${maxLeases} DHCP leases in use`;
}

/** An address that a Service had before its pool used DHCP has a MAC before any server has replied. */
export function isLeaseGranted({ conditions }: VirtualIP): boolean {
  return findCondition(conditions, LEASED_CONDITION)?.reason === "Bound";
}

/** The condition Leased, if the lease has ended or is not being renewed. */
export function findLeaseFault({ dhcp, conditions, services }: VirtualIP): Condition | undefined {
  const leased = dhcp && services.length > 0 ? findCondition(conditions, LEASED_CONDITION) : undefined;
  return leased?.reason === "Bound" ? undefined : leased;
}

export function findDhcpCauses({ vips, controller }: ClusterView): DhcpCauses {
  const pools = parseDhcpRequests(controller?.dhcpRequestsJson ?? "") ?? [];
  return {
    poolFaults: new Set(vips.flatMap((vip) => describeVipFault(vip) ?? []).map(({ message }) => message)),
    poolByMac: new Map(pools.flatMap(({ pool, requests }) => requests.map(({ mac }) => [mac, pool]))),
  };
}

export function describeVipFault(vip: VirtualIP): LeaseFault | undefined {
  const leased = findLeaseFault(vip);
  if (leased === undefined) return undefined;
  const address = new RegExp(`\\b${vip.address.replaceAll(".", "\\.")}\\b`, "g");
  const own = withoutLeaseMac(leased.message, vip.dhcp?.mac ?? "").replaceAll(address, "the address");
  return { message: describePoolFault(vip.pool, leased.reason) ?? own, lacksClient: leased.reason === "NoReport" };
}

/**
 * Undefined unless the message of a Service's condition is about a lease. The Service shares its pool's fault only if
 * an existing lease has that too, because a server without a free address is also silent.
 */
export function describeLeaseWait(message: string, { poolFaults, poolByMac }: DhcpCauses): LeaseFault | undefined {
  const mac = parseLeaseMacs(message).find((text) => poolByMac.has(text));
  if (mac === undefined) return undefined;
  const causes = parseAssignedCauses(withoutLeaseMac(message, mac));
  const own = causes.join("; ");
  const reason = (causes.length === 1 && parseLeaseReason(own)) || "";
  const shared = describePoolFault(poolByMac.get(mac) ?? "", reason);
  return { message: shared && poolFaults.has(shared) ? shared : own, lacksClient: reason === "NoReport" };
}

/** The cause and the remedy, if this reason of the condition Leased concerns the whole pool. */
export function describePoolFault(pool: string, reason: string): string | undefined {
  const cause = ["NoReply", "Expired", "NoOffer"].includes(reason) ? NO_SERVER : reason === "NoReport" && NO_CLIENT;
  if (!cause) return undefined;
  return `IPPool ${pool}: ${cause}. Services keep their addresses, but other hosts may get them once the leases expire`;
}
