/**
 * Multicast listener discovery, version 2 (RFC 3810) and version 1 (RFC 2710). Only the listener's side is implemented:
 * decoding queries and writing reports. All messages have hop limit 1 and a hop-by-hop header with the router alert
 * option (RFC 2711).
 *
 *      0                   1                   2                   3
 *      0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
 *     +---------------+---------------+---------------+---------------+
 *  -8 | next hdr 58   |   length = 0  | router alert 5|  2            |   the hop-by-hop header
 *  -4 |  0 = MLD                      | PadN 1        |  0            |
 *     +---------------+---------------+---------------+---------------+
 *   0 | 130, 131, 132 |   code = 0    |           checksum            |   query, report and done of version 1
 *     +---------------+---------------+-------------------------------+
 *   4 |   maximum response code       |           reserved            |
 *     +-------------------------------+-------------------------------+
 *   8 |                     group (16 bytes) …                        |
 *     +-------+-+-----+---------------+-------------------------------+
 *  24 | resv |S| QRV | QQIC | number of sources | a query of version 2 has these, and the sources
 *     +-------+-+-----+---------------+-------------------------------+
 *
 *     +---------------+---------------+-------------------------------+
 *   0 |  type = 143   |   reserved    |           checksum            |   report of version 2
 *     +---------------+---------------+-------------------------------+
 *   4 |          reserved             |     number of records         |
 *     +---------------+---------------+-------------------------------+
 *   8 | record type   | aux words = 0 |  number of sources = 0        |   20 bytes for each group
 *     +---------------+---------------+-------------------------------+
 *  12 |                     group (16 bytes) …                        |
 *     +---------------------------------------------------------------+
 */
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";
import { addressBytes, copyBytes, fillBytes, isZero, macBytes, read16, write16 } from "../../sockets/bytes.ts";
import {
  ETHER_TYPE_IPV6,
  ETHER_TYPE_OFFSET,
  ETHERNET_HEADER_BYTES,
  ETHERNET_SOURCE_OFFSET,
} from "../../sockets/ethernet.ts";
import { ICMPV6_CHECKSUM_OFFSET, icmpv6Checksum } from "./icmpv6.ts";
import {
  IPV6_DESTINATION_OFFSET,
  IPV6_HEADER_BYTES,
  IPV6_HOP_LIMIT_OFFSET,
  IPV6_NEXT_HEADER_OFFSET,
  IPV6_PAYLOAD_LENGTH_OFFSET,
  IPV6_SOURCE_OFFSET,
  ipv6End,
  NEXT_HEADER_HOP_BY_HOP,
  NEXT_HEADER_ICMPV6,
  writeIpv6Header,
} from "./ipv6.ts";
import { isSolicitedNodeGroup } from "./ndp.ts";

export const MLD_QUERY = 130;
const MLD1_REPORT = 131;
const MLD1_DONE = 132;
const MLD2_REPORT = 143;
export const HOP_BY_HOP_BYTES = 8;
/** The offset of the MLD message in its IPv6 packet. */
export const MLD_OFFSET = IPV6_HEADER_BYTES + HOP_BY_HOP_BYTES;
const MLD1_BYTES = 24;
const MLD2_QUERY_BYTES = 28;
const MAX_RESPONSE_OFFSET = 4;
const GROUP_OFFSET = 8;
const RECORDS_OFFSET = 8;
const RECORD_BYTES = 20;
const PAD1 = 0;
const ROUTER_ALERT = 5;
/** Every IPv6 link carries packets of 1,280 bytes (RFC 8200 section 5), so the actual MTU is not needed. */
export const RECORDS_PER_REPORT = Math.floor((1280 - MLD_OFFSET - RECORDS_OFFSET) / RECORD_BYTES);
export const MAX_MLD_FRAME_BYTES =
  ETHERNET_HEADER_BYTES + MLD_OFFSET + RECORDS_OFFSET + RECORDS_PER_REPORT * RECORD_BYTES;

/** ff02::16 (all MLDv2 routers) and ff02::2 (all routers), without their first two bytes. */
const ALL_MLD2_ROUTERS = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x16);
const ALL_ROUTERS = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2);

/** Why a received query is dropped. Each value names the part of the packet that is invalid. */
export type MldDrop =
  | "mld-short"
  | "mld-version"
  | "mld-hop-by-hop"
  | "mld-router-alert"
  | "mld-hop-limit"
  | "mld-source"
  | "mld-type"
  | "mld-checksum"
  | "mld-group"
  | "mld-destination"
  | "mld-sources";

/** The low 24 bits of a solicited-node group (RFC 4291 section 2.7.1). Berth joins no other groups. */
export type GroupBits = number;

export interface MldQuery {
  readonly version: 1 | 2;
  readonly maxResponseMs: number;
  /** "all" for a general query, "other" for a group that is not a solicited-node group. */
  readonly group: "all" | "other" | GroupBits;
  /** The querier's robustness variable and query interval. Undefined in MLDv1 or if the field is zero. */
  readonly robustness: number | undefined;
  readonly queryIntervalMs: number | undefined;
}

/**
 * The record type (RFC 3810 section 5.2.12). "listening" responds to a query, and the other two report a change. NDP
 * needs no source filters.
 */
type RecordKind = "listening" | "joined" | "left";
const RECORD_TYPES: Readonly<Record<RecordKind, number>> = { listening: 2, joined: 4, left: 3 };

export interface MldRecord {
  readonly kind: RecordKind;
  readonly group: GroupBits;
}

/**
 * Decodes the IPv6 packet at `offset`, which the BPF filter passed as a query (RFC 3810 sections 5.1.14, 6.2 and 8.1).
 * `end` is the end of the frame.
 */
export function decodeMldQuery(bytes: Uint8Array, offset: number, end: number): Result<MldQuery, MldDrop> {
  const problem = validateQuery(bytes, offset, end);
  if (problem !== undefined) return fail(problem);
  const mldOffset = offset + MLD_OFFSET;
  const isVersion2 = ipv6End(bytes, offset) - mldOffset >= MLD2_QUERY_BYTES;
  const code = read16(bytes, mldOffset + MAX_RESPONSE_OFFSET);
  const isGeneralQuery = isZero(bytes, mldOffset + GROUP_OFFSET, 16);
  const group = isGeneralQuery
    ? "all"
    : isSolicitedNodeGroup(bytes, mldOffset + GROUP_OFFSET)
      ? ((bytes[mldOffset + GROUP_OFFSET + 13] as number) << 16) | read16(bytes, mldOffset + GROUP_OFFSET + 14)
      : "other";
  if (!isVersion2)
    return ok({ version: 1, maxResponseMs: code, group, robustness: undefined, queryIntervalMs: undefined });
  // Large values are floating-point (RFC 3810 sections 5.1.3 and 5.1.9).
  const maxResponseMs = code < 0x8000 ? code : ((code & 0xfff) | 0x1000) << (((code >> 12) & 7) + 3);
  const qqic = bytes[mldOffset + 25] as number;
  const seconds = qqic < 0x80 ? qqic : ((qqic & 0xf) | 0x10) << (((qqic >> 4) & 7) + 3);
  const robustness = (bytes[mldOffset + 24] as number) & 7 || undefined;
  return ok({ version: 2, maxResponseMs, group, robustness, queryIntervalMs: seconds * 1000 || undefined });
}

function validateQuery(bytes: Uint8Array, offset: number, end: number): MldDrop | undefined {
  if (end - offset < MLD_OFFSET + MLD1_BYTES) return "mld-short";
  if ((bytes[offset] as number) >> 4 !== 6) return "mld-version";
  const payloadBytes = read16(bytes, offset + IPV6_PAYLOAD_LENGTH_OFFSET);
  if (payloadBytes > end - offset - IPV6_HEADER_BYTES) return "mld-short";
  const mldBytes = payloadBytes - HOP_BY_HOP_BYTES;
  // A query of 24 bytes is MLDv1 and one of 28 or more is MLDv2. Other lengths are ignored (RFC 3810 section 8.1).
  if (mldBytes < MLD1_BYTES || (mldBytes > MLD1_BYTES && mldBytes < MLD2_QUERY_BYTES)) return "mld-short";
  const optionsProblem = validateHopByHop(bytes, offset);
  if (optionsProblem !== undefined) return optionsProblem;
  if (bytes[offset + IPV6_HOP_LIMIT_OFFSET] !== 1) return "mld-hop-limit";
  if ((read16(bytes, offset + IPV6_SOURCE_OFFSET) & 0xffc0) !== 0xfe80) return "mld-source";
  const mldOffset = offset + MLD_OFFSET;
  if (bytes[mldOffset] !== MLD_QUERY) return "mld-type";
  if (icmpv6Checksum(bytes, offset, HOP_BY_HOP_BYTES) !== 0) return "mld-checksum";
  const isGeneralQuery = isZero(bytes, mldOffset + GROUP_OFFSET, 16);
  if (!isGeneralQuery && bytes[mldOffset + GROUP_OFFSET] !== 0xff) return "mld-group";
  if (!hasValidDestination(bytes, offset, isGeneralQuery)) return "mld-destination";
  if (mldBytes === MLD1_BYTES) return undefined;
  return MLD2_QUERY_BYTES + 16 * read16(bytes, mldOffset + 26) > mldBytes ? "mld-sources" : undefined;
}

/**
 * Checks that the options include the router alert (RFC 3810 section 6.2). The BPF filter has already checked the
 * header's length.
 */
function validateHopByHop(bytes: Uint8Array, offset: number): MldDrop | undefined {
  const header = offset + IPV6_HEADER_BYTES;
  if (bytes[offset + IPV6_NEXT_HEADER_OFFSET] !== NEXT_HEADER_HOP_BY_HOP) return "mld-hop-by-hop";
  if (bytes[header] !== NEXT_HEADER_ICMPV6 || bytes[header + 1] !== 0) return "mld-hop-by-hop";
  for (let option = header + 2; option < header + HOP_BY_HOP_BYTES; ) {
    const type = bytes[option] as number;
    if (type === PAD1) {
      option++;
      continue;
    }
    const length = bytes[option + 1] as number;
    if (option + 2 + length > header + HOP_BY_HOP_BYTES) return "mld-hop-by-hop";
    if (type === ROUTER_ALERT && length === 2 && read16(bytes, option + 2) === 0) return undefined;
    option += 2 + length;
  }
  return "mld-router-alert";
}

/** A query must be sent to all nodes, to the queried group or to a unicast address (RFC 3810 section 5.1.15). */
function hasValidDestination(bytes: Uint8Array, offset: number, isGeneralQuery: boolean): boolean {
  const destination = offset + IPV6_DESTINATION_OFFSET;
  if (bytes[destination] !== 0xff) return true;
  if (read16(bytes, destination) === 0xff02 && isZero(bytes, destination + 2, 13) && bytes[destination + 15] === 1)
    return true;
  if (isGeneralQuery) return false;
  for (let index = 0; index < 16; index++)
    if (bytes[destination + index] !== bytes[offset + MLD_OFFSET + GROUP_OFFSET + index]) return false;
  return true;
}

/**
 * Writes an MLDv2 report frame with at most RECORDS_PER_REPORT records, addressed to ff02::16, and returns its end
 * offset (RFC 3810 section 5.2). `source` is the interface's link-local address, or `::` while it has none.
 */
export function writeMld2Report(
  records: readonly MldRecord[],
  source: string,
  mac: string,
  out: Uint8Array,
  offset: number,
): number {
  const ipOffset = writeMldHeaders(RECORDS_OFFSET + records.length * RECORD_BYTES, source, mac, out, offset);
  writeDestination(out, offset, ipOffset, ALL_MLD2_ROUTERS);
  const mldOffset = ipOffset + MLD_OFFSET;
  out[mldOffset] = MLD2_REPORT;
  write16(out, mldOffset + 6, records.length);
  records.forEach(({ kind, group }, index) => {
    const recordOffset = mldOffset + RECORDS_OFFSET + index * RECORD_BYTES;
    out[recordOffset] = RECORD_TYPES[kind];
    write16(out, recordOffset + 4, 0xff02);
    copyBytes(solicitedNodeTail(group), 0, out, recordOffset + 6, 14);
  });
  return finishMldPacket(out, ipOffset);
}

/**
 * Writes an MLDv1 frame for one group (RFC 2710 section 3). A report is sent to the group, a done message to all
 * routers (ff02::2).
 */
export function writeMld1Message(
  record: MldRecord,
  source: string,
  mac: string,
  out: Uint8Array,
  offset: number,
): number {
  const isDone = record.kind === "left";
  const ipOffset = writeMldHeaders(MLD1_BYTES, source, mac, out, offset);
  const tail = solicitedNodeTail(record.group);
  writeDestination(out, offset, ipOffset, isDone ? ALL_ROUTERS : tail);
  const mldOffset = ipOffset + MLD_OFFSET;
  out[mldOffset] = isDone ? MLD1_DONE : MLD1_REPORT;
  write16(out, mldOffset + GROUP_OFFSET, 0xff02);
  copyBytes(tail, 0, out, mldOffset + GROUP_OFFSET + 2, 14);
  return finishMldPacket(out, ipOffset);
}

/** Writes the headers except for the destination, and zeroes the message. Returns the offset of the IPv6 packet. */
function writeMldHeaders(mldBytes: number, source: string, mac: string, out: Uint8Array, offset: number): number {
  const ipOffset = offset + ETHERNET_HEADER_BYTES;
  copyBytes(macBytes(mac), 0, out, offset + ETHERNET_SOURCE_OFFSET, 6);
  write16(out, offset + ETHER_TYPE_OFFSET, ETHER_TYPE_IPV6);
  writeIpv6Header(out, ipOffset, HOP_BY_HOP_BYTES + mldBytes);
  out[ipOffset + IPV6_NEXT_HEADER_OFFSET] = NEXT_HEADER_HOP_BY_HOP;
  out[ipOffset + IPV6_HOP_LIMIT_OFFSET] = 1;
  copyBytes(addressBytes(source, 16), 0, out, ipOffset + IPV6_SOURCE_OFFSET, 16);
  const options = [NEXT_HEADER_ICMPV6, 0, ROUTER_ALERT, 2, 0, 0, 1, 0];
  options.forEach((byte, index) => {
    out[ipOffset + IPV6_HEADER_BYTES + index] = byte;
  });
  fillBytes(out, ipOffset + MLD_OFFSET, mldBytes, 0);
  return ipOffset;
}

/**
 * Writes the IPv6 destination, which is ff02 followed by the 14 bytes of `tail`, and the matching multicast MAC (RFC
 * 2464 section 7).
 */
function writeDestination(out: Uint8Array, offset: number, ipOffset: number, tail: Uint8Array): void {
  write16(out, ipOffset + IPV6_DESTINATION_OFFSET, 0xff02);
  copyBytes(tail, 0, out, ipOffset + IPV6_DESTINATION_OFFSET + 2, 14);
  write16(out, offset, 0x3333);
  copyBytes(out, ipOffset + IPV6_DESTINATION_OFFSET + 12, out, offset + 2, 4);
}

/** ff02::1:ffXX:XXXX without its first two bytes. */
function solicitedNodeTail(group: GroupBits): Uint8Array {
  const low = [(group >>> 16) & 0xff, (group >>> 8) & 0xff, group & 0xff];
  return Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, ...low);
}

function finishMldPacket(out: Uint8Array, ipOffset: number): number {
  write16(out, ipOffset + MLD_OFFSET + ICMPV6_CHECKSUM_OFFSET, icmpv6Checksum(out, ipOffset, HOP_BY_HOP_BYTES));
  return ipv6End(out, ipOffset);
}
