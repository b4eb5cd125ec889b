import { copyBytes, isZero, macBytes, write16 } from "./bytes.ts";

export const ETHERNET_HEADER_BYTES = 14;
export const ETHERNET_DESTINATION_OFFSET = 0;
export const ETHERNET_SOURCE_OFFSET = 6;
export const ETHER_TYPE_OFFSET = 12;
export const ETHER_TYPE_IPV4 = 0x0800;
export const ETHER_TYPE_ARP = 0x0806;
export const ETHER_TYPE_IPV6 = 0x86dd;
export const BROADCAST_MAC = "ff:ff:ff:ff:ff:ff";

export interface EthernetHeader {
  readonly destination: string;
  readonly source: string;
  readonly etherType: number;
}

/** The reason for dropping a frame: it is shorter than the header. */
export type EthernetDrop = "ethernet-short";

/** Writes the header at `offset` and returns the offset of the payload. Throws on malformed MACs. */
export function encodeEthernet(header: EthernetHeader, out: Uint8Array, offset: number): number {
  copyBytes(macBytes(header.destination), 0, out, offset, 6);
  copyBytes(macBytes(header.source), 0, out, offset + ETHERNET_SOURCE_OFFSET, 6);
  write16(out, offset + ETHER_TYPE_OFFSET, header.etherType);
  return offset + ETHERNET_HEADER_BYTES;
}

/** Whether the MAC can belong to a host: it is neither a group address (the I/G bit) nor all zeroes. */
export function isUnicastMac(bytes: Uint8Array, offset: number): boolean {
  return ((bytes[offset] as number) & 1) === 0 && !isZero(bytes, offset, 6);
}
