/**
 * Recognises frames sent by a sibling, which is another interface of this node on which Berth has packet sockets open
 * (an interface "in use"). Receiving such a frame means that both interfaces are on the same L2 segment. The sockets'
 * BPF filters let these frames through, but Berth never replies to them.
 */
import { macBytes, read16, read32 } from "../../sockets/bytes.ts";
import { ETHERNET_SOURCE_OFFSET } from "../packet/ethernet.ts";

/** Another local interface that is in use, with its MAC in a form that can be compared with a frame's. */
export interface Sibling {
  readonly name: string;
  readonly mac: string;
  /** The first two and the last four bytes of the MAC, for comparison without allocating. */
  readonly high: number;
  readonly low: number;
}

interface NamedMac {
  readonly name: string;
  readonly mac: string;
}

/**
 * Leaves out interfaces with the same MAC as `own`, such as its VLANs, whose frames cannot be told apart from its own.
 * Also leaves out interfaces that share a MAC with each other, since a frame would not show which of them is on this
 * segment.
 */
export function findSiblings(own: NamedMac, used: readonly NamedMac[]): readonly Sibling[] {
  const isUnique = (mac: string): boolean => used.filter((other) => other.mac === mac).length === 1;
  return used
    .filter((other) => other.name !== own.name && other.mac !== own.mac && isUnique(other.mac))
    .map(({ name, mac }) => {
      const bytes = macBytes(mac);
      return { name, mac, high: read16(bytes, 0), low: read32(bytes, 2) };
    });
}

/**
 * The sibling that sent the frame at `offset`. Does not allocate, because it runs for every frame on a node with
 * siblings.
 */
export function findSendingSibling(
  siblings: readonly Sibling[],
  bytes: Uint8Array,
  offset: number,
): Sibling | undefined {
  for (let index = 0; index < siblings.length; index++) {
    const sibling = siblings[index] as Sibling;
    if (read32(bytes, offset + ETHERNET_SOURCE_OFFSET + 2) !== sibling.low) continue;
    if (read16(bytes, offset + ETHERNET_SOURCE_OFFSET) === sibling.high) return sibling;
  }
  return undefined;
}
