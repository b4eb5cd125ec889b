import { expect, test } from "@jest/globals";
import {
  DHCP_LEASES_MAX,
  DHCP_REPORTS_ANNOTATION,
  DHCP_REQUESTS_ANNOTATION,
  type DhcpReport,
  parseDhcpReports,
  parseDhcpRequests,
  serializeDhcpReports,
  serializeDhcpRequests,
} from "../../../lib/model/dhcp.ts";
import { parseLeaderLease } from "../../../lib/model/leader-lease.ts";
import { parseRawNodeNetworks } from "../../../lib/model/speaker-lease.ts";

const LEASE = { address: "192.0.2.100", server: "192.0.2.1", seconds: 120 };
const REQUEST = { mac: "06:00:00:00:00:0a", hostname: "web-default" };
const POOL = { pool: "lan", l2: { interfaces: ["eth*"], preferred: [] }, requests: [REQUEST] };
const REPORT: DhcpReport = {
  mac: REQUEST.mac,
  interface: "eth0",
  state: "Bound",
  lease: LEASE,
  end: "2030-01-01T00:00:00Z",
};

const listOf = (...requests: readonly unknown[]) => JSON.stringify([{ ...POOL, requests }]);

test("requests are read back from the controller's Lease", () => {
  const pools = [POOL, { ...POOL, pool: "other", requests: [{ ...REQUEST, lease: LEASE, decline: "192.0.2.7" }] }];
  const metadata = {
    name: "berth-controller",
    annotations: { [DHCP_REQUESTS_ANNOTATION]: serializeDhcpRequests(pools) },
  };
  expect(parseDhcpRequests(parseLeaderLease({ metadata }).dhcpRequestsJson ?? "")).toEqual(pools);
  expect(parseDhcpRequests("[]")).toEqual([]);
});

test.each([
  ["empty text", ""],
  ["a syntax error", listOf(REQUEST).slice(0, -1)],
  ["an object", "{}"],
  ["a pool without a name", "[{}]"],
  ["a pool without a list of requests", '[{"pool":"lan"}]'],
  ["a bad MAC", listOf(REQUEST, { ...REQUEST, mac: "06" })],
  ["an IPv6 lease", listOf({ ...REQUEST, lease: { ...LEASE, address: "2001:db8::1" } })],
  ["too many requests", listOf(...Array(DHCP_LEASES_MAX + 1).fill(REQUEST))],
])("the whole list is invalid if it has %s", (_, text) => expect(parseDhcpRequests(text)).toBeUndefined());

test("only the reports of the process that the Lease names count", () => {
  const metadata = {
    name: "berth-speaker-n1",
    annotations: { [DHCP_REPORTS_ANNOTATION]: serializeDhcpReports("pod/1", [REPORT]) },
  };
  const read = (holderIdentity: string) =>
    parseRawNodeNetworks({ metadata, spec: { holderIdentity } })?.dhcpReportsJson;
  expect(parseDhcpReports(read("pod/1") ?? "")).toEqual([REPORT]);
  expect([read("pod/2"), read("")]).toEqual([undefined, undefined]);
});

test("invalid and surplus reports are skipped, and MACs made canonical", () => {
  const reports = [7, { ...REPORT, state: "New" }, { ...REPORT, lease: {} }, { ...REPORT, mac: "06:00:00:00:00:0A" }];
  expect(parseDhcpReports(JSON.stringify({ reports }))).toEqual([REPORT]);
  expect(parseDhcpReports(JSON.stringify({ reports: Array(300).fill(REPORT) }))).toHaveLength(DHCP_LEASES_MAX);
});
