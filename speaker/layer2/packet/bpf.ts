/**
 * The socket filters of an interface as classic BPF programs (Linux Documentation/networking/filter.rst), and a small
 * assembler that resolves their labels. The ARP and NDP filters drop frames that Berth must never reply to:
 * - frames for other hosts, which on an untagged interface includes frames tagged for a VLAN
 * - outgoing frames
 * - frames that pass through the interface to a device on top of it, such as a VLAN, macvlan or bond (the kernel
 *   delivers them to the sockets of both)
 * - frames whose sender is one of this node's MACs
 *
 *     struct sock_filter: | u16 code | u8 jt | u8 jf | u32 k |   in host byte order
 */
import { BerthError } from "../../../lib/runtime/errors.ts";
import { macBytes, read16 } from "../../sockets/bytes.ts";
import { ARP_OPERATION_OFFSET, ARP_REPLY, ARP_REQUEST, ARP_SENDER_MAC_OFFSET } from "./arp.ts";
import {
  ETHER_TYPE_ARP,
  ETHER_TYPE_IPV6,
  ETHER_TYPE_OFFSET,
  ETHERNET_HEADER_BYTES,
  ETHERNET_SOURCE_OFFSET,
} from "./ethernet.ts";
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

/** BPF_LD | BPF_ABS with the three widths, BPF_JMP | BPF_JEQ or BPF_JGT with BPF_K, BPF_RET | BPF_K. */
const OPCODES = { loadByte: 0x30, loadHalf: 0x28, loadWord: 0x20, jumpEqual: 0x15, jumpGreater: 0x25, return: 0x06 };
export const INSTRUCTION_BYTES = 8;
/** The kernel's BPF_MAXINSNS. */
const MAX_INSTRUCTIONS = 4096;
/** A node has one MAC per usable link. MACs beyond this limit are checked in user space instead. */
export const MAX_OWN_MACS = 64;

/** SKF_AD_OFF + SKF_AD_PKTTYPE: loads the packet type of packet(7) instead of a byte of the frame. */
const PACKET_TYPE_OFFSET = 0xffff_f004;
/** SKF_AD_OFF + SKF_AD_IFINDEX: loads the index of the device that the kernel has currently assigned the frame to. */
const INTERFACE_INDEX_OFFSET = 0xffff_f008;
/** PACKET_HOST 0, PACKET_BROADCAST 1 and PACKET_MULTICAST 2 pass; PACKET_OTHERHOST 3 and PACKET_OUTGOING 4 do not. */
const PACKET_MULTICAST = 2;
const PACKET_OUTGOING = 4;
/** The number of bytes to accept. No ARP or NDP frame is longer. */
const ACCEPT_BYTES = 0x4_0000;

/** One line of a program. A jump without a label falls through to the next line. */
type BpfLine =
  | { readonly op: "load"; readonly bytes: 1 | 2 | 4; readonly offset: number }
  | { readonly op: "equal" | "greater"; readonly value: number; readonly yes?: string; readonly no?: string }
  | { readonly op: "return"; readonly bytes: number }
  | { readonly op: "label"; readonly name: string };

/**
 * Turns the lines into `struct sock_filter[]`. Unknown, backward and too distant labels are programming errors and
 * throw.
 */
export function assemble(lines: readonly BpfLine[]): Uint8Array<ArrayBuffer> {
  const labels = new Map<string, number>();
  const code: Exclude<BpfLine, { op: "label" }>[] = [];
  for (const line of lines) {
    if (line.op === "label") labels.set(line.name, code.length);
    else code.push(line);
  }
  if (code.length > MAX_INSTRUCTIONS)
    throw new BerthError("internal", `BPF program is too long: ${code.length} instructions`);
  const out = new Uint8Array(code.length * INSTRUCTION_BYTES);
  const view = new DataView(out.buffer);
  code.forEach((line, index) => {
    const offset = index * INSTRUCTION_BYTES;
    view.setUint16(offset, opcodeOf(line), true);
    if (line.op === "equal" || line.op === "greater") {
      out[offset + 2] = jumpDistance(labels, line.yes, index);
      out[offset + 3] = jumpDistance(labels, line.no, index);
    }
    view.setUint32(offset + 4, line.op === "load" ? line.offset : line.op === "return" ? line.bytes : line.value, true);
  });
  return out;
}

function opcodeOf(line: Exclude<BpfLine, { op: "label" }>): number {
  switch (line.op) {
    case "load":
      return line.bytes === 1 ? OPCODES.loadByte : line.bytes === 2 ? OPCODES.loadHalf : OPCODES.loadWord;
    case "equal":
      return OPCODES.jumpEqual;
    case "greater":
      return OPCODES.jumpGreater;
    case "return":
      return OPCODES.return;
  }
}

function jumpDistance(labels: ReadonlyMap<string, number>, label: string | undefined, from: number): number {
  if (label === undefined) return 0;
  const to = labels.get(label);
  const jump = (to ?? -1) - from - 1;
  if (jump < 0 || jump > 255) throw new BerthError("internal", `BPF jump to ${label} from ${from} is out of range`);
  return jump;
}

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

/** Drops the frame unless it arrived on this interface and is addressed to this host, broadcast or multicast. */
function requireForThisHost(interfaceIndex: number): BpfLine[] {
  return [
    ...requireField(INTERFACE_INDEX_OFFSET, 4, [interfaceIndex], "interface"),
    { op: "load", bytes: 1, offset: PACKET_TYPE_OFFSET },
    /** Jump over the drop if the packet type is host, broadcast or multicast. */
    { op: "greater", value: PACKET_MULTICAST, no: "this host" },
    { op: "return", bytes: 0 },
    { op: "label", name: "this host" },
  ];
}

/** Drops the frame unless the field has one of the values. `name` only serves to make the jump label unique. */
function requireField(offset: number, bytes: 1 | 2 | 4, values: readonly number[], name: string): BpfLine[] {
  return [
    { op: "load", bytes, offset },
    ...values.map((value): BpfLine => ({ op: "equal", value, yes: `${name} ok` })),
    { op: "return", bytes: 0 },
    { op: "label", name: `${name} ok` },
  ];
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
