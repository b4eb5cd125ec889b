/**
 * Recognises frames sent by a sibling, which is another interface of this node that is in use. An interface is "in use"
 * if Berth has packet sockets open on it. If one interface receives a frame from another, both are on the same L2
 * segment. The sockets' BPF filters let these frames through, but Berth never replies to them.
 */
import { macBytes, read16, read32 } from "../../sockets/bytes.ts";
import { ETHERNET_SOURCE_OFFSET } from "../../sockets/ethernet.ts";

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
 * The siblings of the interface `own`. A sibling is recognised by its MAC, so interfaces without a unique MAC are left
 * out. The VLANs of `own` are an example: their frames look as if `own` had sent them.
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
