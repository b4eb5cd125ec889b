/** Objects of a cluster whose pool "lan" uses DHCP. */

import { fields, type Json } from "../../lib/model/decode.ts";
import { pool, vip, withSpec } from "../objects.ts";
import { HEALTHY_CLUSTER, type Lists } from "./fixtures.ts";

export const MAC = "02:b7:00:00:00:10";
export const LEASE_END = "2100-01-01T12:00:00Z";

/** The VirtualIP of 10.0.0.N has a MAC that ends in N. `reason` and `message` are those of its condition Leased. */
export function leasedVip(address: string, name: string, reason = "Bound", message = reason): Json {
  const status = ["Bound", "NoReply"].includes(reason) ? "True" : reason === "NoReport" ? "Unknown" : "False";
  const base = vip(address, name, { holder: "n1", conditions: [{ type: "Leased", status, reason, message }] });
  const dhcp = { leaseEnd: LEASE_END, leaseSeconds: 3600, node: "n2", interface: "eth0" };
  return {
    ...fields(withSpec(base, { dhcp: { mac: `02:b7:00:00:00:${address.slice(-2)}`, server: "10.0.0.254" } })),
    status: { ...fields(fields(base)["status"]), dhcp },
  };
}

export const LEASED_CLUSTER: Lists = {
  ...HEALTHY_CLUSTER,
  ippools: [pool("lan", [], { dhcp: {} })],
  virtualips: [leasedVip("10.0.0.10", "web")],
};
