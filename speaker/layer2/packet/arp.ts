/**
 * Encodes and decodes ARP. Unlike RFC 826, it drops hardware type 6 (IEEE 802), because the sockets receive only
 * Ethernet framing.
 */
import { addressBytes, copyBytes, macBytes, read16, read32, write16 } from "../../sockets/bytes.ts";
import {
  ETHER_TYPE_ARP,
  ETHER_TYPE_OFFSET,
  ETHERNET_HEADER_BYTES,
  ETHERNET_SOURCE_OFFSET,
  isUnicastMac,
} from "../../sockets/ethernet.ts";

export const ARP_BYTES = 28;
export const ARP_FRAME_BYTES = ETHERNET_HEADER_BYTES + ARP_BYTES;
export const ARP_REQUEST = 1;
export const ARP_REPLY = 2;
export const ARP_OPERATION_OFFSET = 6;
export const ARP_SENDER_MAC_OFFSET = 8;
export const ARP_SENDER_IP_OFFSET = 14;
export const ARP_TARGET_MAC_OFFSET = 18;
export const ARP_TARGET_IP_OFFSET = 24;

/** Ethernet and IPv4, with address lengths of 6 and 4 bytes. */
const HARDWARE_TYPE = 1;
const PROTOCOL_TYPE = 0x0800;
const LENGTHS = 0x0604;

export interface ArpPacket {
  readonly operation: "request" | "reply";
  readonly senderMac: string;
  readonly senderIp: string;
  readonly targetMac: string;
  readonly targetIp: string;
}

export type ArpDropReason =
  | "arp-short"
  | "arp-hardware-type"
  | "arp-protocol-type"
  | "arp-lengths"
  | "arp-operation"
  | "arp-sender-mac";

/**
 * Returns the drop reason if the packet at `offset` is invalid. Trailing bytes are Ethernet padding. Does not allocate.
 */
export function validateArp(bytes: Uint8Array, offset: number, end: number): ArpDropReason | undefined {
  if (end - offset < ARP_BYTES) return "arp-short";
  if (read16(bytes, offset) !== HARDWARE_TYPE) return "arp-hardware-type";
  if (read16(bytes, offset + 2) !== PROTOCOL_TYPE) return "arp-protocol-type";
  if (read16(bytes, offset + 4) !== LENGTHS) return "arp-lengths";
  const operation = read16(bytes, offset + ARP_OPERATION_OFFSET);
  if (operation !== ARP_REQUEST && operation !== ARP_REPLY) return "arp-operation";
  if (!isUnicastMac(bytes, offset + ARP_SENDER_MAC_OFFSET)) return "arp-sender-mac";
  return undefined;
}

/** Writes the packet at `offset` and returns its end offset. Throws on malformed addresses. */
export function encodeArp(packet: ArpPacket, out: Uint8Array, offset: number): number {
  writeArpHeader(out, offset, packet.operation === "request" ? ARP_REQUEST : ARP_REPLY);
  copyBytes(macBytes(packet.senderMac), 0, out, offset + ARP_SENDER_MAC_OFFSET, 6);
  copyBytes(addressBytes(packet.senderIp, 4), 0, out, offset + ARP_SENDER_IP_OFFSET, 4);
  copyBytes(macBytes(packet.targetMac), 0, out, offset + ARP_TARGET_MAC_OFFSET, 6);
  copyBytes(addressBytes(packet.targetIp, 4), 0, out, offset + ARP_TARGET_IP_OFFSET, 4);
  return offset + ARP_BYTES;
}

/**
 * Writes the complete reply frame for the validated ARP request at `requestOffset`. `mac` belongs to the interface that
 * received the request. The reply goes from that MAC to the requester's (RFC 826, "Packet Reception"), even if the
 * requester's IP address is 0.0.0.0 (RFC 5227 section 2.1.1).
 */
export function writeArpReply(
  request: Uint8Array,
  requestOffset: number,
  mac: Uint8Array,
  out: Uint8Array,
  offset: number,
): number {
  const arpOffset = offset + ETHERNET_HEADER_BYTES;
  copyBytes(request, requestOffset + ARP_SENDER_MAC_OFFSET, out, offset, 6);
  copyBytes(mac, 0, out, offset + ETHERNET_SOURCE_OFFSET, 6);
  write16(out, offset + ETHER_TYPE_OFFSET, ETHER_TYPE_ARP);
  writeArpHeader(out, arpOffset, ARP_REPLY);
  copyBytes(mac, 0, out, arpOffset + ARP_SENDER_MAC_OFFSET, 6);
  copyBytes(request, requestOffset + ARP_TARGET_IP_OFFSET, out, arpOffset + ARP_SENDER_IP_OFFSET, 4);
  copyBytes(request, requestOffset + ARP_SENDER_MAC_OFFSET, out, arpOffset + ARP_TARGET_MAC_OFFSET, 10);
  return offset + ARP_FRAME_BYTES;
}

/** Whether the validated packet is an ARP probe, which has a sender address of 0.0.0.0 (RFC 5227 section 1.1). */
export function isArpProbe(bytes: Uint8Array, offset: number): boolean {
  return read32(bytes, offset + ARP_SENDER_IP_OFFSET) === 0;
}

function writeArpHeader(out: Uint8Array, offset: number, operation: number): void {
  write16(out, offset, HARDWARE_TYPE);
  write16(out, offset + 2, PROTOCOL_TYPE);
  write16(out, offset + 4, LENGTHS);
  write16(out, offset + ARP_OPERATION_OFFSET, operation);
}
