/**
 * The socket filters of an interface. The ARP and NDP filters drop frames that Berth must never reply to:
 * - frames for other hosts, which on an untagged interface includes frames tagged for a VLAN
 * - outgoing frames
 * - frames that pass through the interface to a device on top of it, such as a VLAN, macvlan or bond (the kernel
 *   delivers them to the sockets of both)
 * - frames whose sender is one of this node's MACs
 */
import {
  assemble,
  type BpfLine,
  INTERFACE_INDEX_OFFSET,
  PACKET_TYPE_OFFSET,
  requireField,
  requireForThisHost,
} from "../../sockets/bpf.ts";
import { macBytes, read16 } from "../../sockets/bytes.ts";
import {
  ETHER_TYPE_ARP,
  ETHER_TYPE_IPV6,
  ETHER_TYPE_OFFSET,
  ETHERNET_HEADER_BYTES,
  ETHERNET_SOURCE_OFFSET,
} from "../../sockets/ethernet.ts";
import { ARP_OPERATION_OFFSET, ARP_REPLY, ARP_REQUEST, ARP_SENDER_MAC_OFFSET } from "./arp.ts";
import {
  IPV6_HEADER_BYTES,
  IPV6_HOP_LIMIT_OFFSET,
  IPV6_NEXT_HEADER_OFFSET,
  NEXT_HEADER_HOP_BY_HOP,
  NEXT_HEADER_ICMPV6,
} from "./ipv6.ts";
import { MLD_OFFSET, MLD_QUERY } from "./mld.ts";
import { NEIGHBOR_ADVERTISEMENT, NEIGHBOR_SOLICITATION } from "./ndp.ts";
import { ICMPV6_REDIRECT } from "./redirect.ts";

/** A node has one MAC per usable link. MACs beyond this limit are checked in user space instead. */
export const MAX_OWN_MACS = 64;

const PACKET_OUTGOING = 4;
/** The number of bytes to accept. No ARP or NDP frame is longer. */
const ACCEPT_BYTES = 0x4_0000;

/**
 * For the ETH_P_ARP socket. Accepts IPv4-over-Ethernet requests and replies from other hosts, sent to this host or
 * broadcast.
 */
export function arpFilter(interfaceIndex: number, ownMacs: readonly string[]): Uint8Array<ArrayBuffer> {
  const arpOffset = ETHERNET_HEADER_BYTES;
  return assemble([
    ...requireForThisHost(interfaceIndex),
    ...requireField(ETHER_TYPE_OFFSET, 2, [ETHER_TYPE_ARP], "type"),
    ...requireField(arpOffset, 4, [0x0001_0800], "protocol"),
    ...requireField(arpOffset + 4, 2, [0x0604], "lengths"),
    ...requireField(arpOffset + ARP_OPERATION_OFFSET, 2, [ARP_REQUEST, ARP_REPLY], "operation"),
    ...rejectOwnMacs(ownMacs, ETHERNET_SOURCE_OFFSET, "ethernet"),
    ...rejectOwnMacs(ownMacs, arpOffset + ARP_SENDER_MAC_OFFSET, "arp"),
    { op: "return", bytes: ACCEPT_BYTES },
  ]);
}

/**
 * For the ETH_P_IPV6 socket. Accepts neighbour solicitations and advertisements from other hosts. Also accepts MLD
 * queries with a minimal hop-by-hop header from any sender, since a bridge on this node may be the querier. A separate
 * MLD socket would run another filter on every IPv6 packet that the node receives.
 */
export function ndFilter(interfaceIndex: number, ownMacs: readonly string[]): Uint8Array<ArrayBuffer> {
  const ipOffset = ETHERNET_HEADER_BYTES;
  return assemble([
    ...requireForThisHost(interfaceIndex),
    ...requireField(ETHER_TYPE_OFFSET, 2, [ETHER_TYPE_IPV6], "type"),
    { op: "load", bytes: 1, offset: ipOffset + IPV6_NEXT_HEADER_OFFSET },
    { op: "equal", value: NEXT_HEADER_ICMPV6, yes: "neighbour" },
    { op: "equal", value: NEXT_HEADER_HOP_BY_HOP, yes: "options" },
    { op: "return", bytes: 0 },
    { op: "label", name: "options" },
    ...requireField(ipOffset + IPV6_HEADER_BYTES, 2, [NEXT_HEADER_ICMPV6 << 8], "length"),
    ...requireField(ipOffset + MLD_OFFSET, 1, [MLD_QUERY], "query"),
    ...requireField(ipOffset + IPV6_HOP_LIMIT_OFFSET, 1, [1], "link"),
    { op: "return", bytes: ACCEPT_BYTES },
    { op: "label", name: "neighbour" },
    ...requireField(ipOffset + IPV6_HEADER_BYTES, 1, [NEIGHBOR_SOLICITATION, NEIGHBOR_ADVERTISEMENT], "nd"),
    ...rejectOwnMacs(ownMacs, ETHERNET_SOURCE_OFFSET, "ethernet"),
    { op: "return", bytes: ACCEPT_BYTES },
  ]);
}

/** For the ETH_P_ALL socket. Accepts ICMPv6 redirects that are sent from the interface. */
export function redirectFilter(interfaceIndex: number): Uint8Array<ArrayBuffer> {
  const ipOffset = ETHERNET_HEADER_BYTES;
  return assemble([
    ...requireField(PACKET_TYPE_OFFSET, 1, [PACKET_OUTGOING], "outgoing"),
    ...requireField(INTERFACE_INDEX_OFFSET, 4, [interfaceIndex], "interface"),
    ...requireField(ETHER_TYPE_OFFSET, 2, [ETHER_TYPE_IPV6], "type"),
    ...requireField(ipOffset + IPV6_NEXT_HEADER_OFFSET, 1, [NEXT_HEADER_ICMPV6], "next"),
    ...requireField(ipOffset + IPV6_HEADER_BYTES, 1, [ICMPV6_REDIRECT], "redirect"),
    { op: "return", bytes: ACCEPT_BYTES },
  ]);
}

/**
 * Drops the frame if the field is one of `ownMacs`. The low four bytes differ most between a node's MACs, so they are
 * compared first.
 */
function rejectOwnMacs(ownMacs: readonly string[], offset: number, name: string): BpfLine[] {
  return [...new Set(ownMacs)].slice(0, MAX_OWN_MACS).flatMap((text, index): BpfLine[] => {
    const mac = macBytes(text);
    const next = `${name} not ${index}`;
    const low = ((read16(mac, 2) << 16) | read16(mac, 4)) >>> 0;
    return [
      { op: "load", bytes: 4, offset: offset + 2 },
      { op: "equal", value: low, no: next },
      { op: "load", bytes: 2, offset },
      { op: "equal", value: read16(mac, 0), no: next },
      { op: "return", bytes: 0 },
      { op: "label", name: next },
    ];
  });
}
