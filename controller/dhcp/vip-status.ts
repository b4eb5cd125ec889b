/** Derives a VirtualIP's `status.dhcp` and Leased condition from the report on its lease. */
import { formatIp } from "../../lib/address/ip.ts";
import {
  conditionJson,
  type DesiredCondition,
  findCondition,
  isConditionUpToDate,
  stampCondition,
  withCondition,
} from "../../lib/model/conditions.ts";
import { type JsonObject, sortedJson } from "../../lib/model/decode.ts";
import { fieldsJson } from "../../lib/model/field.ts";
import { formatLeaseMac } from "../../lib/model/messages.ts";
import { DHCP_STATUS_FIELDS, LEASED_CONDITION, type VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Allocations } from "../ipam/allocation/allocations.ts";
import type { NodeDhcpReport } from "../ipam/allocation/dhcp-leases.ts";
import { ipOfVipName } from "../ipam/allocation/vips.ts";
import { explainStay } from "../ipam/assignment/dhcp-lease.ts";
import { boundAddress } from "../ipam/rules/dhcp-rules.ts";

/** The schema's limits. The texts come from a speaker's Lease. */
const MAX_END_LENGTH = 64;
const MAX_INTERFACE_LENGTH = 32;

/** Until the end that a client last reported; NaN if none has. This compares two nodes' clocks, so an ACK overrides it. */
export function leaseLeftMs(vip: VirtualIP, report: NodeDhcpReport | undefined, wallMs: number): number {
  const end = report?.lease?.address === vip.address ? report.end : vip.dhcpStatus?.leaseEnd;
  return Date.parse(end ?? "") - wallMs;
}

/**
 * Returns the status for a merge patch, or undefined if nothing needs to be written. Without a report, the status stays
 * as it is until `isReportOverdue`, except that it is not True after the lease's end.
 */
export function planLeaseStatus(
  vip: VirtualIP,
  allocations: Allocations,
  isReportOverdue: boolean,
  wallMs: number,
): JsonObject | undefined {
  // A write would only delay the deletion of a released address.
  if (vip.services.length === 0) return undefined;
  if (vip.dhcp === undefined) {
    const others = vip.conditions.filter(({ type }) => type !== LEASED_CONDITION);
    const isClean = vip.dhcpStatus === undefined && others.length === vip.conditions.length;
    return isClean ? undefined : { dhcp: null, conditions: others.map(conditionJson) };
  }
  const { mac } = vip.dhcp;
  const report = allocations.dhcp.reports.get(mac);
  const leftMs = leaseLeftMs(vip, report, wallMs);
  const before = findCondition(vip.conditions, LEASED_CONDITION);
  if (report === undefined && !isReportOverdue && !(before?.status === "True" && leftMs <= 0)) return undefined;
  // A client that has taken over knows nothing of an earlier refusal, so its silence does not undo one.
  const isNoNews = report?.state === "NoReply" && report.lease === undefined && leftMs > 0;
  const desired =
    isNoNews && before?.status === "False" ? before : leasedCondition(vip, mac, report, allocations, leftMs);
  if (desired === undefined) return undefined;
  const stored = fieldsJson(DHCP_STATUS_FIELDS, vip.dhcpStatus ?? {});
  const dhcp = { ...stored, ...(report && reportedStatus(vip, report)) };
  if (isConditionUpToDate(vip.conditions, desired) && sortedJson(dhcp) === sortedJson(stored)) return undefined;
  const condition = stampCondition(vip.conditions, desired, { wallMs, observedGeneration: undefined });
  return { dhcp, conditions: withCondition(vip.conditions, condition).map(conditionJson) };
}

/** A speaker that has taken a lease over knows its end only after a renewal. */
function reportedStatus({ address }: VirtualIP, report: NodeDhcpReport): JsonObject {
  const { node, lease, end } = report;
  const times = lease?.address === address && { leaseEnd: end?.slice(0, MAX_END_LENGTH), leaseSeconds: lease.seconds };
  return fieldsJson(DHCP_STATUS_FIELDS, { ...times, node, interface: report.interface.slice(0, MAX_INTERFACE_LENGTH) });
}

/** Undefined if the Services are about to move to another address. */
function leasedCondition(
  { address, pool, meta, dhcp }: VirtualIP,
  mac: string,
  report: NodeDhcpReport | undefined,
  allocations: Allocations,
  leftMs: number,
): DesiredCondition | undefined {
  const type = LEASED_CONDITION;
  const lease = `the lease of ${address} for ${formatLeaseMac(mac)}`;
  if (report === undefined) {
    const message = `No speaker reports on ${lease}, or two report different addresses. Check that a speaker runs on a node that IPPool "${pool}" selects`;
    return { type, status: "Unknown", reason: "NoReport", message };
  }
  const notLeased = (reason: string, cause: string): DesiredCondition => {
    const message = `${cause}. Berth still announces ${address}, but the server may give it to another host`;
    return { type, status: "False", reason, message };
  };
  const [current, leased] = [ipOfVipName(meta.name), boundAddress(allocations, mac)];
  if (current !== undefined && leased !== undefined && leased.value !== current.value) {
    const cause = explainStay(allocations, { mac, pool }, current, leased);
    if (cause === undefined) return undefined;
    return notLeased(
      "OtherAddress",
      `The DHCP server leased ${formatIp(leased)} to ${formatLeaseMac(mac)}, but ${cause}`,
    );
  }
  const { state, detail = "no reason given", otherServer } = report;
  const server = report.lease?.server ?? dhcp?.server;
  if (state === "Bound") {
    const message =
      otherServer === undefined
        ? `The DHCP server granted ${lease}`
        : `The DHCP server ${otherServer} extended ${lease}, because ${server} does not reply`;
    return { type, status: "True", reason: state, message };
  }
  if (state === "NoReply" && (report.lease?.address ?? address) === address && !(leftMs <= 0)) {
    const status = Number.isNaN(leftMs) ? "Unknown" : "True";
    if (otherServer === undefined)
      return { type, status, reason: state, message: `The DHCP server does not reply to renewals of ${lease}` };
    const message = `The DHCP server ${server} does not reply, and ${otherServer} does not extend ${lease}. Berth accepts no other address from it until the lease ends. If it is your new server, reserve ${address} on it`;
    return { type, status, reason: "OtherServer", message };
  }
  if (state === "Refused") return notLeased(state, `The DHCP server did not renew ${lease}: ${detail}`);
  const reason = state === "NoOffer" ? state : "Expired";
  const others = otherServer === undefined ? "No DHCP server" : `Only the DHCP server ${otherServer}`;
  return notLeased(reason, `${others} replies, and ${lease} has ended`);
}
