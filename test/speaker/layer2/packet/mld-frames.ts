/** Helpers that modify recorded MLD frames and recompute the checksum after the hop-by-hop header. */
import { icmpv6Checksum } from "../../../../speaker/layer2/packet/icmpv6.ts";
import { HOP_BY_HOP_BYTES, MLD_OFFSET } from "../../../../speaker/layer2/packet/mld.ts";
import { frame } from "./fixtures.ts";

/** Where the IPv6 packet and the message begin in a frame. */
export const IP = 14;
export const MLD = IP + MLD_OFFSET;

/** Corrects the frame's checksum, if the frame is long enough to have one. */
export function finishMld(bytes: Uint8Array): Uint8Array {
  const payloadBytes = ((bytes[IP + 4] ?? 0) << 8) | (bytes[IP + 5] ?? 0);
  if (bytes.length < MLD + 4 || IP + 40 + payloadBytes > bytes.length) return bytes;
  bytes.set([0, 0], MLD + 2);
  const sum = icmpv6Checksum(bytes, IP, HOP_BY_HOP_BYTES);
  bytes.set([sum >> 8, sum & 0xff], MLD + 2);
  return bytes;
}

/** An offset and the bytes to write there. */
type Change = readonly [at: number, ...bytes: number[]];

/** A recorded frame with bytes changed and appended, and its checksum corrected. */
export function changedMld(name: string, changes: readonly Change[], more: readonly number[] = []): Uint8Array {
  const bytes = Uint8Array.of(...frame(name), ...more);
  for (const [at, ...values] of changes) bytes.set(values, at);
  return finishMld(bytes);
}
