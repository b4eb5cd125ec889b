/**
 * Encodes and parses rtnetlink messages (netlink(7), rtnetlink(7)), which are in host byte order.
 *
 *     struct nlmsghdr            RTM_*LINK: struct ifinfomsg     RTM_*ADDR: struct ifaddrmsg     struct rtattr
 *      0  u32 length             16  u8 family                   16  u8 family                   0  u16 length
 *      4  u16 type               18  u16 device type (ARPHRD)    17  u8 prefix length            2  u16 type
 *      6  u16 flags              20  i32 index                   20  u32 index                   4  value, to 4 bytes
 *      8  u32 sequence           24  u32 flags (IFF)             24  attributes
 *     12  u32 port               32  attributes
 */
import { formatIp, ipFromBytes } from "../../lib/address/ip.ts";
import { formatMac } from "../../lib/address/mac.ts";
import { fail, ok, type Result } from "../../lib/runtime/result.ts";

export const RTM_NEWLINK = 16;
const RTM_DELLINK = 17;
export const RTM_GETLINK = 18;
export const RTM_NEWADDR = 20;
const RTM_DELADDR = 21;
export const RTM_GETADDR = 22;
export const NLMSG_ERROR = 2;
export const NLMSG_DONE = 3;
export const NLM_F_REQUEST = 1;
export const NLM_F_DUMP = 0x300;
const NLM_F_DUMP_INTR = 0x10;

export const HEADER_BYTES = 16;
const IFINFO_BYTES = 16;
const IFADDR_BYTES = 8;
const IFLA = {
  ADDRESS: 1,
  IFNAME: 3,
  MASTER: 10,
  WIRELESS: 11,
  LINKINFO: 18,
  EXT_MASK: 29,
  EVENT: 44,
  PROP_LIST: 52,
  ALT_IFNAME: 53,
  PERM_ADDRESS: 54,
};
const IFLA_INFO_KIND = 1;
const RTEXT_FILTER_SKIP_STATS = 8;
const IFA = { ADDRESS: 1, LOCAL: 2, CACHEINFO: 6, FLAGS: 8, RT_PRIORITY: 9 };
/**
 * Applies to IPv6 only. For IPv4 the same bit is IFA_F_SECONDARY, and a secondary address is as permanent as the
 * primary.
 */
const IFA_F_TEMPORARY = 0x01;
const IFA_F_TENTATIVE = 0x40;
const IFA_F_DADFAILED = 0x08;
/**
 * The IFLA_EVENT values IFLA_EVENT_BONDING_FAILOVER, IFLA_EVENT_NOTIFY_PEERS and IFLA_EVENT_IGMP_RESEND. They mean that
 * the link now leads to another switch port, so the switch must relearn our addresses and multicast groups.
 */
const SWITCH_PORT_CHANGE_EVENTS = [3, 4, 5];
const NLA_TYPE_MASK = 0x3fff;

export interface LinkMessage {
  readonly type: "link";
  readonly index: number;
  readonly name: string;
  /** Alternative names (`altname` in `ip link`). */
  readonly altNames: readonly string[];
  /** "" when the device has no Ethernet address. */
  readonly mac: string;
  /** The hardware's permanent MAC; "" if the kernel does not report one. */
  readonly permanentMac: string;
  /** Index of the owning device, 0 for none. */
  readonly master: number;
  /** IFLA_INFO_KIND, such as "veth" or "bridge"; "" for a physical device. */
  readonly kind: string;
  /** ARPHRD_*. */
  readonly deviceType: number;
  /** IFF_*. */
  readonly flags: number;
  /** The link may now lead to another switch port, as after a bond failover (see SWITCH_PORT_CHANGE_EVENTS). */
  readonly hasPathChanged: boolean;
}

export interface AddressMessage {
  readonly type: "address" | "address-gone";
  readonly index: number;
  readonly address: string;
  readonly prefixLength: number;
  readonly metric: number;
  /** When the address was added, in hundredths of a second since boot. Wraps after 497 days. */
  readonly createdCs: number;
  readonly tentative?: true;
  readonly temporary?: true;
}

export type NetlinkMessage =
  | LinkMessage
  | { readonly type: "link-gone"; readonly index: number }
  | AddressMessage
  /** The end of a dump. `interrupted` means that something changed during the dump, so it must be requested again. */
  | { readonly type: "done"; readonly sequence: number; readonly interrupted: boolean }
  /**
   * Links or addresses changed during the dump, so it may be inconsistent (NLM_F_DUMP_INTR). This is reported
   * separately from "done", because the kernel flags only the first message after the change
   * (nl_dump_check_consistent).
   */
  | { readonly type: "interrupted"; readonly sequence: number }
  | { readonly type: "error"; readonly sequence: number; readonly errno: number }
  | { readonly type: "other" };

type NetlinkParseError = "netlink-short" | "netlink-length" | "netlink-attribute";

/** A dump request for all links or all addresses of both families. */
export function encodeDumpRequest(
  type: typeof RTM_GETLINK | typeof RTM_GETADDR,
  sequence: number,
): Uint8Array<ArrayBuffer> {
  const links = type === RTM_GETLINK;
  const bytes = new Uint8Array(HEADER_BYTES + (links ? IFINFO_BYTES + 8 : IFADDR_BYTES));
  const view = new DataView(bytes.buffer);
  view.setUint32(0, bytes.length, true);
  view.setUint16(4, type, true);
  view.setUint16(6, NLM_F_REQUEST | NLM_F_DUMP, true);
  view.setUint32(8, sequence, true);
  if (links) {
    // Skip the statistics, which make up most of the message and are not used.
    view.setUint16(HEADER_BYTES + IFINFO_BYTES, 8, true);
    view.setUint16(HEADER_BYTES + IFINFO_BYTES + 2, IFLA.EXT_MASK, true);
    view.setUint32(HEADER_BYTES + IFINFO_BYTES + 4, RTEXT_FILTER_SKIP_STATS, true);
  }
  return bytes;
}

/** Parses one datagram from the kernel, which holds one or more messages. */
export function parseNetlink(bytes: Uint8Array): Result<readonly NetlinkMessage[], NetlinkParseError> {
  const split = splitMessages(bytes);
  if (!split.ok) return split;
  const messages: NetlinkMessage[] = [];
  for (const one of split.value) {
    const message = parseMessage(one);
    if (!message.ok) return message;
    messages.push(message.value);
    const view = new DataView(one.buffer, one.byteOffset, one.byteLength);
    if (message.value.type !== "done" && (view.getUint16(6, true) & NLM_F_DUMP_INTR) !== 0)
      messages.push({ type: "interrupted", sequence: view.getUint32(8, true) });
  }
  return ok(messages);
}

/** Splits a datagram of any netlink family into its messages, each with its header. */
export function splitMessages(bytes: Uint8Array): Result<readonly Uint8Array[], NetlinkParseError> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const messages: Uint8Array[] = [];
  for (let offset = 0; offset < bytes.length; ) {
    if (bytes.length - offset < HEADER_BYTES) return fail("netlink-short");
    const length = view.getUint32(offset, true);
    if (length < HEADER_BYTES || length > bytes.length - offset) return fail("netlink-length");
    messages.push(bytes.subarray(offset, offset + length));
    offset += alignTo4(length);
  }
  return ok(messages);
}

function parseMessage(bytes: Uint8Array): Result<NetlinkMessage, NetlinkParseError> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const type = view.getUint16(4, true);
  const sequence = view.getUint32(8, true);
  switch (type) {
    case RTM_NEWLINK:
    case RTM_DELLINK:
      return parseLink(bytes, view, type === RTM_DELLINK);
    case RTM_NEWADDR:
    case RTM_DELADDR:
      return parseAddress(bytes, view, type === RTM_DELADDR);
    case NLMSG_DONE:
      return ok({ type: "done", sequence, interrupted: (view.getUint16(6, true) & NLM_F_DUMP_INTR) !== 0 });
    case NLMSG_ERROR:
      if (bytes.length < HEADER_BYTES + 4) return fail("netlink-length");
      return ok({ type: "error", sequence, errno: -view.getInt32(HEADER_BYTES, true) });
    default:
      return ok({ type: "other" });
  }
}

function parseLink(bytes: Uint8Array, view: DataView, gone: boolean): Result<NetlinkMessage, NetlinkParseError> {
  if (bytes.length < HEADER_BYTES + IFINFO_BYTES) return fail("netlink-length");
  const index = view.getInt32(20, true);
  // AF_BRIDGE messages repeat the link of a bridge port. Only AF_UNSPEC messages report that a link was added or
  // removed.
  if (bytes[HEADER_BYTES] !== 0) return ok({ type: "other" });
  if (gone) return ok({ type: "link-gone", index });
  const attributes = parseAttributes(bytes, HEADER_BYTES + IFINFO_BYTES);
  if (!attributes.ok) return attributes;
  // Wireless events (a scan, an association) arrive as link messages that carry no other link attributes.
  if (attributes.value.has(IFLA.WIRELESS)) return ok({ type: "other" });
  const info = attributes.value.get(IFLA.LINKINFO);
  const inner = info === undefined ? undefined : parseAttributes(info, 0);
  if (inner !== undefined && !inner.ok) return inner;
  const properties = listAttributes(attributes.value.get(IFLA.PROP_LIST) ?? new Uint8Array(), 0);
  if (!properties.ok) return properties;
  return ok({
    type: "link",
    index,
    name: readString(attributes.value.get(IFLA.IFNAME)),
    altNames: properties.value.flatMap(([type, name]) => (type === IFLA.ALT_IFNAME ? [readString(name)] : [])),
    mac: readMac(attributes.value.get(IFLA.ADDRESS)),
    permanentMac: readMac(attributes.value.get(IFLA.PERM_ADDRESS)),
    master: readUint32(attributes.value.get(IFLA.MASTER)),
    kind: readString(inner?.value.get(IFLA_INFO_KIND)),
    deviceType: view.getUint16(18, true),
    flags: view.getUint32(24, true),
    hasPathChanged: SWITCH_PORT_CHANGE_EVENTS.includes(readUint32(attributes.value.get(IFLA.EVENT))),
  });
}

function parseAddress(bytes: Uint8Array, view: DataView, gone: boolean): Result<NetlinkMessage, NetlinkParseError> {
  if (bytes.length < HEADER_BYTES + IFADDR_BYTES) return fail("netlink-length");
  const attributes = parseAttributes(bytes, HEADER_BYTES + IFADDR_BYTES);
  if (!attributes.ok) return attributes;
  // IFA_LOCAL is the local address. IFA_ADDRESS is the same, except on a point-to-point link, where it is the peer's.
  // IPv6 usually has only IFA_ADDRESS.
  const localAddress = attributes.value.get(IFA.LOCAL) ?? attributes.value.get(IFA.ADDRESS);
  if (localAddress === undefined || (localAddress.length !== 4 && localAddress.length !== 16))
    return ok({ type: "other" });
  const flags = readUint32(attributes.value.get(IFA.FLAGS)) || view.getUint8(18);
  return ok({
    type: gone ? "address-gone" : "address",
    index: view.getUint32(20, true),
    address: formatIp(ipFromBytes(localAddress)),
    prefixLength: view.getUint8(17),
    metric: readUint32(attributes.value.get(IFA.RT_PRIORITY)),
    // The field cstamp of struct ifa_cacheinfo.
    createdCs: readUint32(attributes.value.get(IFA.CACHEINFO)?.subarray(8, 12)),
    ...((flags & (IFA_F_TENTATIVE | IFA_F_DADFAILED)) === 0 ? {} : { tentative: true }),
    ...(localAddress.length === 16 && (flags & IFA_F_TEMPORARY) !== 0 ? { temporary: true } : {}),
  });
}

export function parseAttributes(
  bytes: Uint8Array,
  from: number,
): Result<ReadonlyMap<number, Uint8Array>, "netlink-attribute"> {
  const list = listAttributes(bytes, from);
  return list.ok ? ok(new Map(list.value)) : list;
}

/** Lists the attributes as pairs of type and value. A type may occur more than once. */
function listAttributes(
  bytes: Uint8Array,
  from: number,
): Result<readonly (readonly [number, Uint8Array])[], "netlink-attribute"> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const attributes: [number, Uint8Array][] = [];
  for (let offset = from; offset + 4 <= bytes.length; ) {
    const length = view.getUint16(offset, true);
    if (length < 4 || offset + length > bytes.length) return fail("netlink-attribute");
    attributes.push([view.getUint16(offset + 2, true) & NLA_TYPE_MASK, bytes.subarray(offset + 4, offset + length)]);
    offset += alignTo4(length);
  }
  return ok(attributes);
}

export function alignTo4(length: number): number {
  return (length + 3) & ~3;
}

/** Decodes a NUL-terminated string. */
function readString(bytes: Uint8Array | undefined): string {
  if (bytes === undefined) return "";
  const end = bytes.indexOf(0);
  return new TextDecoder().decode(end < 0 ? bytes : bytes.subarray(0, end));
}

function readMac(bytes: Uint8Array | undefined): string {
  return bytes?.length === 6 ? formatMac(bytes) : "";
}

function readUint32(bytes: Uint8Array | undefined): number {
  if (bytes === undefined || bytes.length < 4) return 0;
  return new DataView(bytes.buffer, bytes.byteOffset, 4).getUint32(0, true);
}
