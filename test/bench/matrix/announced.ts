/** The invariant of every row: once the cluster has settled, the Announced condition agrees with what a client sees. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Berth } from "../../e2e/berth.ts";

/** A Lease, which starts again after an API outage, the controller's 5 s, and a new leader's election. */
const SETTLE_MS = 30_000;

export interface Evidence {
  readonly status: string | undefined;
  /** Whether any node replied to a client's ARP request or neighbour solicitation. */
  readonly hasReply: boolean;
  readonly hasExpiredLease: boolean;
}

/** Returns how the condition contradicts the evidence, if it does. */
export function contradiction({ status, hasReply, hasExpiredLease }: Evidence): string | undefined {
  if (status === "True") return hasReply ? undefined : "Announced is True, but no node replies";
  if (status === "False") return hasReply ? "Announced is False, but a node replies" : undefined;
  if (status === "Unknown") return hasExpiredLease ? undefined : "Announced is Unknown, but no Lease has expired";
  return "Announced is missing";
}

async function gatherEvidence(berth: Berth, address: string): Promise<Evidence> {
  const hasReply = (await berth.replyingMacs(address, "c1", 1)).length > 0;
  const { holder, conditions } = (await berth.vip(address)).status ?? {};
  const lease = holder?.node ? await berth.speakerLease(holder.node) : undefined;
  // All of the lab's hosts share one clock.
  const hasExpiredLease = lease !== undefined && Date.now() - Date.parse(lease.renewTime) >= lease.leaseSeconds * 1_000;
  return { status: conditions?.find(({ type }) => type === "Announced")?.status, hasReply, hasExpiredLease };
}

/** Returns a message for each address whose condition is still wrong after SETTLE_MS. The API must accept writes. */
export async function findWrongStatuses(berth: Berth, addresses: readonly string[]): Promise<readonly string[]> {
  const deadlineMs = Date.now() + SETTLE_MS;
  const check = async (address: string): Promise<readonly string[]> => {
    for (; ; await sleep(500)) {
      const wrong = contradiction(await gatherEvidence(berth, address));
      if (wrong === undefined) return [];
      if (Date.now() >= deadlineMs) return [`${address}: ${wrong}`];
    }
  };
  return (await Promise.all(addresses.map(check))).flat();
}
