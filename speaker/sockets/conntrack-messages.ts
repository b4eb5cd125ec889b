/**
 * Encodes and parses ctnetlink messages (linux/netfilter/nfnetlink_conntrack.h). The netlink header is followed by
 * four bytes, of which the first is the address family, and then by attributes, whose values are in network byte order.
 */
import { type Family, formatIp, ipFromBytes } from "../../lib/address/ip.ts";
import { alignTo4, HEADER_BYTES, NLM_F_DUMP, NLM_F_REQUEST, parseAttributes } from "./netlink.ts";

/** NFNL_SUBSYS_CTNETLINK in the high byte, and IPCTNL_MSG_CT_GET or IPCTNL_MSG_CT_DELETE in the low one. */
const GET = 0x101;
const DELETE = 0x102;
const ATTRIBUTES_OFFSET = HEADER_BYTES + 4;
const NLA_F_NESTED = 0x8000;
const CTA = { TUPLE_ORIG: 1, TUPLE_REPLY: 2, STATUS: 3, PROTOINFO: 4, ID: 12, ZONE: 18 };
const CTA_TUPLE = { IP: 1, PROTO: 2 };
const CTA_IP = { 4: { SRC: 1, DST: 2 }, 6: { SRC: 3, DST: 4 } };
const CTA_PROTO = { NUM: 1, DST_PORT: 3 };
const CTA_PROTOINFO_TCP = 1;
const CTA_PROTOINFO_TCP_STATE = 1;
const TCP_CONNTRACK_TIME_WAIT = 7;
/** Bits of the last byte of CTA_STATUS. */
const IPS_SEEN_REPLY = 0x02;
const IPS_DST_NAT = 0x20;
const PROTOCOLS: Readonly<Record<number, "tcp" | "udp">> = { 6: "tcp", 17: "udp" };
const ADDRESS_FAMILY = { 4: 2, 6: 10 };

/** A TCP or UDP connection. */
export interface ConntrackEntry {
  readonly protocol: "tcp" | "udp";
  readonly source: string;
  /** The destination that the client used. */
  readonly address: string;
  readonly port: number;
  /** The IP address that the replies come from. */
  readonly translatedTo: string;
  readonly hasSeenReply: boolean;
}

type Attributes = ReadonlyMap<number, Uint8Array>;

function attributesOf(bytes: Uint8Array | undefined, from = 0): Attributes {
  const parsed = parseAttributes(bytes ?? new Uint8Array(), from);
  return parsed.ok ? parsed.value : new Map();
}

/**
 * Returns undefined for any other kind of entry, and for one that cannot be parsed. Most entries are direct (answered,
 * and not translated), so those are parsed only with `includesDirect`.
 */
export function parseConntrackEntry(
  message: Uint8Array,
  family: Family,
  includesDirect = false,
): ConntrackEntry | undefined {
  const attributes = attributesOf(message, ATTRIBUTES_OFFSET);
  const status = attributes.get(CTA.STATUS)?.[3];
  if (status === undefined) return undefined;
  const hasSeenReply = (status & IPS_SEEN_REPLY) !== 0;
  const isDirect = hasSeenReply && (status & IPS_DST_NAT) === 0;
  if ((isDirect && !includesDirect) || isTimeWait(attributes)) return undefined;
  const original = attributesOf(attributes.get(CTA.TUPLE_ORIG));
  const transport = attributesOf(original.get(CTA_TUPLE.PROTO));
  const protocol = PROTOCOLS[transport.get(CTA_PROTO.NUM)?.[0] ?? 0];
  const [high, low] = transport.get(CTA_PROTO.DST_PORT) ?? [];
  const address = readIp(original, CTA_IP[family].DST);
  const translatedTo = readIp(attributesOf(attributes.get(CTA.TUPLE_REPLY)), CTA_IP[family].SRC);
  if (protocol === undefined || high === undefined || low === undefined || !address || !translatedTo) return undefined;
  const source = readIp(original, CTA_IP[family].SRC) ?? "";
  return { protocol, source, address, port: high * 256 + low, translatedTo, hasSeenReply };
}

/**
 * A new connection from the same port replaces such an entry, and can get the same ID, which is a hash of the tuple and
 * the entry's memory address. A deletion just then would reset it.
 */
function isTimeWait(attributes: Attributes): boolean {
  const tcp = attributesOf(attributesOf(attributes.get(CTA.PROTOINFO)).get(CTA_PROTOINFO_TCP));
  return tcp.get(CTA_PROTOINFO_TCP_STATE)?.[0] === TCP_CONNTRACK_TIME_WAIT;
}

function readIp(tuple: Attributes, type: number): string | undefined {
  const bytes = attributesOf(tuple.get(CTA_TUPLE.IP)).get(type);
  return bytes?.length === 4 || bytes?.length === 16 ? formatIp(ipFromBytes(bytes)) : undefined;
}

export function encodeConntrackDump(family: Family): Uint8Array {
  return encode(GET, NLM_F_DUMP, family, []);
}

/**
 * A request to delete the entry of a dumped message. Its ID usually spares a newer entry with the same tuple. The message must
 * have passed `parseConntrackEntry`, because a request without a tuple would delete every entry.
 */
export function encodeConntrackDelete(message: Uint8Array, family: Family): Uint8Array {
  const attributes = attributesOf(message, ATTRIBUTES_OFFSET);
  const copied = [CTA.TUPLE_ORIG, CTA.ID, CTA.ZONE].flatMap((type) => {
    const value = attributes.get(type);
    return value === undefined ? [] : [{ type: type === CTA.TUPLE_ORIG ? type | NLA_F_NESTED : type, value }];
  });
  return encode(DELETE, 0, family, copied);
}

function encode(
  type: number,
  flags: number,
  family: Family,
  attributes: readonly { readonly type: number; readonly value: Uint8Array }[],
): Uint8Array {
  const length = attributes.reduce((sum, { value }) => sum + 4 + alignTo4(value.length), ATTRIBUTES_OFFSET);
  const bytes = new Uint8Array(new ArrayBuffer(length));
  const view = new DataView(bytes.buffer);
  view.setUint32(0, length, true);
  view.setUint16(4, type, true);
  view.setUint16(6, NLM_F_REQUEST | flags, true);
  view.setUint8(HEADER_BYTES, ADDRESS_FAMILY[family]);
  let offset = ATTRIBUTES_OFFSET;
  for (const attribute of attributes) {
    view.setUint16(offset, 4 + attribute.value.length, true);
    view.setUint16(offset + 2, attribute.type, true);
    bytes.set(attribute.value, offset + 4);
    offset += 4 + alignTo4(attribute.value.length);
  }
  return bytes;
}
