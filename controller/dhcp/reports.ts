/** Combines the speakers' DHCP reports. Two speakers may report on a lease while one takes over from the other. */
import { type DhcpReport, parseDhcpReports } from "../../lib/model/dhcp.ts";
import type { RawNodeNetworks } from "../../lib/model/speaker-lease.ts";
import type { NodeDhcpReport } from "../ipam/allocation/dhcp-leases.ts";

const STATES_BY_PREFERENCE: readonly DhcpReport["state"][] = ["Bound", "NoReply", "Refused", "Expired", "NoOffer"];

/** By MAC. `speakers` are the running ones. A MAC for which they report different addresses gets no entry. */
export function combineReports(speakers: readonly RawNodeNetworks[]): ReadonlyMap<string, NodeDhcpReport> {
  const all = speakers.flatMap(({ node, dhcpReportsJson = "" }) =>
    parseDhcpReports(dhcpReportsJson).map((report) => ({ ...report, node })),
  );
  const sortKey = ({ state, node }: NodeDhcpReport) => `${STATES_BY_PREFERENCE.indexOf(state)} ${node}`;
  const combined = new Map<string, NodeDhcpReport>();
  for (const [mac, reports] of Map.groupBy(all, (report) => report.mac)) {
    const addresses = new Set(reports.flatMap(({ lease }) => lease?.address ?? []));
    const best = reports.reduce((left, right) => (sortKey(right) < sortKey(left) ? right : left));
    if (addresses.size <= 1) combined.set(mac, best);
  }
  return combined;
}
