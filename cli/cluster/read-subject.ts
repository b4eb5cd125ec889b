/** Resolves the Service or address named on the command line. */
import { ownerOf } from "../../controller/ipam/allocation/allocations.ts";
import { expandRequests } from "../../controller/ipam/allocation/successors.ts";
import type { Ip } from "../../lib/address/ip.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Session } from "../connect/session.ts";
import { observeCluster } from "./dead-nodes.ts";
import { readBackends } from "./read.ts";
import type { Snapshot } from "./snapshot.ts";
import { parseSubject, relatedServices, type Subject } from "./subject.ts";

/**
 * Reads the cluster's objects into a snapshot, including the backends of the Service or address that `text` names.
 * Throws "not-found" if `text` is neither an existing Service nor a valid address.
 */
export async function resolveSubject(
  { api, namespace, sleep }: Session,
  text: string,
): Promise<{ readonly snapshot: Snapshot; readonly subject: Subject }> {
  const cluster = await observeCluster({ api, sleep });
  const parsed = parseSubject(text, namespace, cluster.services);
  if (!parsed.ok) throw new BerthError("not-found", parsed.reason);
  const subject = "ip" in parsed.value ? { ip: expandSuffix(cluster, parsed.value.ip) } : parsed.value;
  const backends = await readBackends(api, relatedServices(cluster, subject));
  return { snapshot: { ...cluster, ...backends }, subject };
}

/** Turns an IPv6 suffix into its current address. If several pools have the suffix, prefers an address in use. */
function expandSuffix({ context: { allocations } }: Snapshot, ip: Ip): Ip {
  const candidates = expandRequests(allocations.allocator, [ip]);
  return candidates.find((one) => ownerOf(allocations, one).type === "vip") ?? candidates[1] ?? ip;
}
