import type { NodeInterface } from "../candidates/interfaces.ts";
import type { TargetPlan } from "../detector/types.ts";

type Addresses = Pick<NodeInterface, "address4" | "linkLocal">;

/**
 * The addresses by which this node probes a peer's kernel on one segment; undefined if there are none.
 *
 * If the peer's interface has no usable address, an IPv4 address of another of its interfaces is borrowed: with
 * arp_ignore=0 Linux replies for those on every interface. Nodes are assumed to share that setting, and the detector
 * trusts a borrowed address only after a reply.
 */
export function kernelAddresses(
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
