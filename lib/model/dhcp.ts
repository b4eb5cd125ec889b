/**
 * How pools with `spec.dhcp` get their addresses. The controller lists the DHCP leases that it wants in its own Lease.
 * One speaker per pool runs the DHCP client, and reports the results in its Lease. Any node can renew a lease, so that
 * speaker need not hold the addresses.
 */
import { formatIp, parseIp } from "../address/ip.ts";
import { formatMac, parseMac } from "../address/mac.ts";
import { asText, fields, items, parseJson } from "./decode.ts";
import * as field from "./field.ts";
import { L2_FIELDS } from "./selector.ts";

/** On the controller's Lease: a JSON list of DhcpPoolRequest. Absent or `[]` if no pool has `dhcp`. */
export const DHCP_REQUESTS_ANNOTATION = "berth.dev/dhcp-requests";
/** On a speaker's Lease: `{instance, reports}` as JSON. */
export const DHCP_REPORTS_ANNOTATION = "berth.dev/dhcp-reports";

/** The most leases of all pools together. Their requests, like their reports, then take about 40 KB. */
export const DHCP_LEASES_MAX = 256;

const mac = field.plain((raw) => {
  const parsed = parseMac(asText(raw) ?? "");
  return parsed.ok ? formatMac(parsed.value) : undefined;
});

const ipv4 = field.plain((raw) => {
  const parsed = parseIp(asText(raw) ?? "");
  return parsed.ok && parsed.value.family === 4 ? formatIp(parsed.value) : undefined;
});

const LEASE_FIELDS = {
  address: field.required(ipv4),
  /** The server identifier (option 54). */
  server: field.required(ipv4),
  /** The length of the lease. A client that takes a lease over counts it from then, so no two clocks are compared. */
  seconds: field.required(field.integer),
};
export type DhcpLease = field.Values<typeof LEASE_FIELDS>;

const REQUEST_FIELDS = {
  /** The synthetic MAC. It identifies the lease, to the server and in both annotations. */
  mac: field.required(mac),
  /** A DNS label, for option 12. */
  hostname: field.required(field.text),
  /** The lease that a VirtualIP has now. */
  lease: field.optionalObject(LEASE_FIELDS),
  /**
   * The address that a Service requests, or has without a known server. Without `lease`, the client asks for it first.
   * If the server leases another, the client reports that, and renews it often, so that a reservation takes effect soon.
   */
  requested: field.omitEmpty(ipv4),
  /** A reported address that the controller cannot use. The client declines it and asks for another. */
  decline: field.omitEmpty(ipv4),
};
export type DhcpRequest = field.Values<typeof REQUEST_FIELDS>;

const POOL_REQUEST_FIELDS = {
  pool: field.required(field.text),
  /** The nodes and interfaces that may run the client. */
  l2: field.object(L2_FIELDS),
  requests: field.required(field.optional(field.list(field.object(REQUEST_FIELDS)))),
};
export type DhcpPoolRequest = field.Values<typeof POOL_REQUEST_FIELDS>;

const REPORT_FIELDS = {
  mac: field.required(mac),
  /** The interface on which the client runs. */
  interface: field.required(field.text),
  /**
   * - Bound: the server acknowledged the latest request.
   * - NoOffer: there is no lease yet, and no server has offered one.
   * - Refused: a NAK, an unusable offer, an ignored REQUEST or a DECLINE, and there has been no lease since.
   * - NoReply: renewals go unanswered, but the lease has not ended.
   * - Expired: the lease ended without a renewal.
   */
  state: field.required(field.oneOf("Bound", "NoOffer", "Refused", "NoReply", "Expired")),
  /** The latest lease that a server gave this process. */
  lease: field.optionalObject(LEASE_FIELDS),
  /** When that lease ends, by the node's clock, in RFC 3339 format. Used to tell whether it has ended if no client knows. */
  end: field.text,
  /** In state Bound, a server that has extended the lease in place of its own. Otherwise one whose replies are ignored. */
  otherServer: field.omitEmpty(ipv4),
  /** Set if the client has declined this lease's address before. It does not do so again. */
  wasDeclined: field.boolean,
  /** Why the state is Refused. It may quote the server, in printable ASCII. */
  detail: field.omitEmpty(field.text),
};
/** There is no report for a request until its first exchange has ended or timed out. */
export type DhcpReport = field.Values<typeof REPORT_FIELDS>;

export function serializeDhcpRequests(pools: readonly DhcpPoolRequest[]): string {
  return JSON.stringify(pools.map((pool) => field.fieldsJson(POOL_REQUEST_FIELDS, pool)));
}

/** Returns undefined if any part is invalid, because a client would release the leases of a skipped entry. */
export function parseDhcpRequests(text: string): readonly DhcpPoolRequest[] | undefined {
  const pools = field.list(field.object(POOL_REQUEST_FIELDS)).parse(parseJson(text));
  // Text that is not a JSON list parses as an empty list too.
  if (pools === field.INVALID || (pools.length === 0 && text !== "[]")) return undefined;
  return pools.flatMap(({ requests }) => requests).length > DHCP_LEASES_MAX ? undefined : pools;
}

/** `instance` is the speaker process that reports. */
export function serializeDhcpReports(instance: string, reports: readonly DhcpReport[]): string {
  return JSON.stringify({ instance, reports: reports.map((report) => field.fieldsJson(REPORT_FIELDS, report)) });
}

/** Skips invalid entries. */
export function parseDhcpReports(text: string): readonly DhcpReport[] {
  return items(fields(parseJson(text))["reports"])
    .slice(0, DHCP_LEASES_MAX)
    .flatMap((entry) => field.parseFields(REPORT_FIELDS, entry) ?? []);
}
