/** What the conditions say while the DHCP server is down, has moved, or insists on an unusable address. */
import { expect, test } from "@jest/globals";
import { DHCP_REPORTS_ANNOTATION, type DhcpReport, serializeDhcpReports } from "../../../../lib/model/dhcp.ts";
import { WALL_START_MS } from "../../crash/simulation.ts";
import { DhcpCluster, LEASE_END, leasedCluster, SERVER } from "./dhcp-cluster.ts";

const FIRST = "10.0.0.100";
const LEASE = { address: FIRST, server: SERVER, seconds: 3600 };

/** Replaces the client on n1 with this report. One without `lease` is from a client that has taken over. */
async function report(cluster: DhcpCluster, fields: Omit<DhcpReport, "mac" | "interface">): Promise<string> {
  cluster.client = undefined;
  const reports = cluster.requests().map(({ mac }) => ({ mac, interface: "eth0", ...fields }));
  cluster.patchLease("n1", {
    metadata: { annotations: { [DHCP_REPORTS_ANNOTATION]: serializeDhcpReports("n1", reports) } },
  });
  await cluster.settle(1_000);
  return cluster.vips().length === 0 ? "" : cluster.vipCondition(FIRST, "Leased");
}

/** The lease ends this soon. */
async function endingIn(seconds: number): Promise<DhcpCluster> {
  const cluster = await leasedCluster();
  const end = new Date(WALL_START_MS + cluster.now + seconds * 1_000).toISOString();
  expect(await report(cluster, { state: "Bound", lease: LEASE, end })).toMatch(/^True Bound/);
  return cluster;
}

test("a lease that another node takes over still ends when the server said", async () => {
  const cluster = await endingIn(60);
  expect(await report(cluster, { state: "NoReply" })).toMatch(/^True NoReply/);
  await cluster.settle(57_000);
  expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^True NoReply/);
  await cluster.settle(2_000);
  expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^False Expired/);
});

test.each(["Expired", "Refused"] as const)("a take-over does not undo %s, but an ACK does", async (state) => {
  const cluster = await leasedCluster();
  await report(cluster, { state, lease: LEASE, end: LEASE_END });
  expect(await report(cluster, { state: "NoReply" })).toMatch(`False ${state}`);
  expect(await report(cluster, { state: "Bound", lease: LEASE, end: LEASE_END })).toMatch(/^True Bound/);
});

test("without any report, a lease is not called valid after its end", async () => {
  const cluster = await endingIn(10);
  cluster.reportLeases("n1", new Map());
  await cluster.settle(10_000);
  expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^Unknown NoReport/);
});

test.each([
  ["Bound", `True Bound: The DHCP server 10.0.0.253 extended .*, because ${SERVER} does not reply`],
  ["NoReply", `True OtherServer: The DHCP server ${SERVER} does not reply, and 10.0.0.253 does not extend`],
] as const)("names both servers in state %s", async (state, message) => {
  const cluster = await leasedCluster();
  expect(await report(cluster, { state, lease: LEASE, end: LEASE_END, otherServer: "10.0.0.253" })).toMatch(
    new RegExp(message),
  );
});

test("says what to reserve if the server leases a declined address again", async () => {
  const cluster = new DhcpCluster();
  cluster.client = undefined;
  cluster.dhcpPool("lan", { excluded: [FIRST] });
  await cluster.add({ web: {} });
  await report(cluster, { state: "Bound", lease: LEASE, end: LEASE_END, wasDeclined: true });
  expect(cluster.takeEvents().at(-1)).toMatch(
    `is in spec.excluded of IPPool "lan". It did so again after Berth declined the address. Reserve another address for MAC ${cluster.requests()[0]?.mac}`,
  );
});
