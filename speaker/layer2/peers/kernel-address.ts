import type { NodeInterface } from "../candidates/interfaces.ts";
import type { TargetPlan } from "../detector/types.ts";

type Addresses = Pick<NodeInterface, "address4" | "linkLocal">;

/**
 * The addresses for which a peer's (another node's) kernel replies by itself on the L2 segment of the local interface
 * `own`; undefined if there are none. Probing them shows whether the node is up even if its speaker (Berth's agent on
 * that node) is not. The second argument is the peer's interface on that segment, with "" for an address that it lacks.
 *
 * If that interface has no usable address, an IPv4 address of another of the peer's interfaces is used (`isBorrowed`):
 * with arp_ignore=0 Linux replies for those on every interface. The peer is assumed to have the same arp_ignore as this
 * node. Since that may be wrong, a missing reply for a borrowed address counts only if there has been a reply before.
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
