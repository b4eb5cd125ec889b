/** Builds the ICMPv6 messages of router advertisements, without a checksum. */
import { addressBytes } from "../../../speaker/sockets/bytes.ts";

export function prefixOption(
  address: string,
  { length = 64, flags = 0xc0, validSeconds = 86_400, preferredSeconds = 14_400 } = {},
): Uint8Array {
  const option = Buffer.alloc(32);
  option.set([3, 4, length, flags]);
  option.writeUInt32BE(validSeconds, 4);
  option.writeUInt32BE(preferredSeconds, 8);
  option.set(addressBytes(address, 16), 16);
  return option;
}

/** The router lifetime is 1,800 s. */
export function advertisementBytes(...options: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.of(134, 0, 0, 0, 64, 0, 0x07, 0x08, ...new Uint8Array(8), ...options.flatMap((one) => [...one]));
}
