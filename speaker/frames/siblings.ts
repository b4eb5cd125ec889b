/**
 * Two interfaces of this node on one segment (election.md section 3, W3): what one of them sends is heard on the other. The filters let
 * such frames through between interfaces that are both in use; they are evidence, and never answered.
 */
import { macBytes, read16, read32 } from "../packet/bytes.ts";
import { ETHERNET_SOURCE_OFFSET } from "../packet/ethernet.ts";

/** Another interface that addresses may stand on, by its MAC as a frame has it. */
export interface Sibling {
  readonly name: string;
  readonly mac: string;
  /** The first two and the last four bytes, compared without an allocation. */
  readonly high: number;
  readonly low: number;
}

interface NamedMac {
  readonly name: string;
  readonly mac: string;
}

/**
 * An interface with the same MAC (a VLAN of this one) cannot be told from it, so it is no sibling; nor are two others with one MAC: a
 * frame says nothing about which of them is on this segment.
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

/** The sibling that the frame at `at` came from. Allocates nothing: it runs for every frame of a node with siblings. */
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
