import type { NodeInterface } from "../candidates/interfaces.ts";
import type { TargetPlan } from "../detector/types.ts";

type Addresses = Pick<NodeInterface, "address4" | "linkLocal">;

/**
 * Returns the addresses at which this node can probe the kernel of a peer; undefined if there are none. A reply shows
 * that the peer is up even if its speaker is not. `own` is the local interface that sends the probes. The second
 * argument is the peer's interface on the same L2 segment, with "" for an address that it lacks.
 *
 * If that interface has no usable address, an IPv4 address is borrowed from another of the peer's interfaces. With
 * arp_ignore=0, Linux replies on every interface for all its IPv4 addresses. This node assumes that the peer has the
 * same arp_ignore as itself. That may be wrong, so a missing reply for a borrowed address counts only if the peer has
 * replied for it before.
 */
export function probeablePeerAddresses(
  own: NodeInterface,
  { address4, linkLocal }: Addresses,
  peerInterfaces: readonly Addresses[],
  arpIgnore: ReadonlyMap<string, number>,
): Pick<TargetPlan, "address4" | "linkLocal" | "isBorrowed"> | undefined {
  if (address4 !== "" || (linkLocal !== "" && own.linkLocal !== "")) return { address4, linkLocal };
  if ((arpIgnore.get(own.name) ?? 0) !== 0) return undefined;
  const other = peerInterfaces.find((candidate) => candidate.address4 !== "");
  return other && { address4: other.address4, linkLocal, isBorrowed: true };
}
