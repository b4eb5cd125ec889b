/** Explains an address that is leased from a DHCP server. A pending Service's own condition names its MAC. */

import { describePoolFault, findLeaseFault, isLeaseGranted, leaseRow } from "../../controller/view/dhcp.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { formatAge } from "../output/age.ts";
import type { Link } from "./explanation.ts";

/** A lease that is not renewed is only a warning, because its address is still announced. */
export function leaseLinks(vip: VirtualIP, wallMs: number): readonly Link[] {
  const lease = leaseRow(vip);
  if (lease === undefined) return [];
  const { mac, server, end, node } = lease;
  const lines = [
    `MAC ${mac}${server && `, server ${server}`}`,
    ...(end === "" ? [] : [`${describeEnd(end, wallMs)} (${end})`]),
    ...(node === "" ? [] : [`the DHCP client runs on ${node} (${lease.interface})`]),
  ];
  const what = "DHCP lease";
  const fault = findLeaseFault(vip);
  if (fault === undefined && Date.parse(end) <= wallMs)
    return [
      { what, state: "open", lines, wayOut: "No renewal of the DHCP lease is recorded. Check the controller logs" },
    ];
  if (isLeaseGranted(vip)) return [{ what, state: "ok", lines }];
  if (vip.services.length === 0) return [{ what, state: "open", lines }];
  if (fault === undefined) {
    const wayOut = `No DHCP server has granted ${vip.address} yet. If this persists, check that one is running`;
    return [{ what, state: "open", lines: [...lines, "not granted yet"], wayOut }];
  }
  const wayOut = describePoolFault(vip.pool, fault.reason) ?? fault.message;
  return [{ what, state: "open", lines: [...lines, fault.message], wayOut }];
}

function describeEnd(end: string, wallMs: number): string {
  if (Date.parse(end) <= wallMs) return `ended ${formatAge(end, wallMs)} ago`;
  return `ends in ${formatAge(new Date(wallMs).toISOString(), Date.parse(end))}`;
}
