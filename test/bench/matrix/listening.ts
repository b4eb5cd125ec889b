/** Has the outside hosts resolve addresses and capture the replies while a fault runs. */
import type { Lab } from "../../lab/lab.ts";
import type { Capture, Spawned } from "../../lab/network/spawned.ts";
import { type Claim, claimsOf } from "./claims.ts";

/**
 * Each family is resolved by the client that has no connections in that family, so that the replies refresh no
 * neighbour entry under measurement.
 */
const RESOLVERS = { v4: "c2", v6: "c1" } as const;

/** Sends broadcast ARP requests or multicast solicitations eight to ten times per second, until it is stopped. */
function startResolving(lab: Lab, address: string): Spawned {
  if (!address.includes(":")) return lab.spawn(RESOLVERS.v4, ["arping", "-q", "-W", "0.1", "-i", "eth0", address]);
  const once = `ndisc6 -m -q -r 1 -w 50 ${address} eth0 >/dev/null 2>&1; sleep 0.05`;
  return lab.spawn(RESOLVERS.v6, ["sh", "-c", `while :; do ${once}; done`]);
}

/**
 * Runs a fault while both clients capture and keep resolving `addresses`, which may be empty. Returns every captured
 * claim and the fault's result.
 */
export async function captureClaimsDuring<T>(
  lab: Lab,
  addresses: readonly string[],
  fault: () => Promise<T>,
): Promise<readonly [readonly Claim[], T]> {
  const captures: readonly Capture[] = await Promise.all([
    lab.capture(RESOLVERS.v4, "arp"),
    lab.capture(RESOLVERS.v6, "icmp6"),
  ]);
  const resolvers = addresses.map((address) => startResolving(lab, address));
  const end = (): Promise<unknown> => Promise.all([...resolvers, ...captures].map((process) => process.stop()));
  const result = await fault().finally(end);
  return [claimsOf(captures.flatMap(({ decoded }) => decoded)), result];
}
