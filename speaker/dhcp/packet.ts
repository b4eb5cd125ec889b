/**
 * DHCP messages (RFC 2131 section 2, RFC 2132) in Ethernet frames. Every request is a broadcast from 0.0.0.0 and the
 * node's MAC, so that switches and routers learn nothing from it. The synthetic MAC appears only inside the message.
 */
import { assemble, PACKET_TYPE_OFFSET, requireField, requireForThisHost } from "../sockets/bpf.ts";
import {
  addressBytes,
  addressText,
  internetChecksum,
  macBytes,
  macText,
  read16,
  read32,
  write16,
} from "../sockets/bytes.ts";
import {
  BROADCAST_MAC,
  ETHER_TYPE_IPV4,
  ETHER_TYPE_OFFSET,
  ETHERNET_HEADER_BYTES,
  encodeEthernet,
} from "../sockets/ethernet.ts";

const IP = ETHERNET_HEADER_BYTES;
const IP_HEADER_BYTES = 20;
const UDP = IP + IP_HEADER_BYTES;
export const MESSAGE_OFFSET = UDP + 8;
/** Version 4, and a header without options. */
const IP_VERSION_AND_LENGTH = 0x45;
const PROTOCOL_UDP = 17;
const PACKET_OUTGOING = 4;
export const SERVER_PORT = 67;
const CLIENT_PORT = 68;
/** Offsets in the message. */
const AT = { xid: 4, flags: 10, ciaddr: 12, yiaddr: 16, chaddr: 28, sname: 44, file: 108, cookie: 236, options: 240 };
/** The first fields: the operation, the hardware type Ethernet, and the length of a MAC. */
const BOOTREQUEST = [1, 1, 6];
const BOOTREPLY = [2, 1, 6];
const MAGIC_COOKIE = 0x6382_5363;
/** Without it, a server would send its reply to the synthetic MAC, which no interface has. */
const BROADCAST_FLAG = 0x8000;
/** Relays may drop a shorter message (RFC 1542 section 2.1). */
const MESSAGE_MIN_BYTES = 300;
export const FRAME_MAX_BYTES = 1_514;
const HOSTNAME_MAX = 63;
export const SERVER_TEXT_MAX = 64;

const OPTION = {
  pad: 0,
  subnetMask: 1,
  router: 3,
  hostname: 12,
  requestedAddress: 50,
  leaseTime: 51,
  overload: 52,
  messageType: 53,
  server: 54,
  parameterList: 55,
  text: 56,
  clientId: 61,
  end: 255,
};
const CLIENT_TYPES = { discover: 1, request: 3, decline: 4, release: 7 };
const SERVER_TYPES: Readonly<Record<number, ServerMessage["type"]>> = { 2: "offer", 5: "ack", 6: "nak" };

export interface ClientMessage {
  readonly type: keyof typeof CLIENT_TYPES;
  readonly xid: number;
  readonly mac: string;
  /** Sent as ciaddr in a RELEASE, and otherwise as option 50. */
  readonly address?: string | undefined;
  /** A REQUEST without it is an INIT-REBOOT. */
  readonly server?: string | undefined;
  readonly hostname?: string;
}

export interface ServerMessage {
  readonly type: "offer" | "ack" | "nak";
  readonly xid: number;
  readonly mac: string;
  readonly address: string;
  readonly server: string;
  /** The lease time; 0 if the message has none. */
  readonly seconds: number;
  /** Option 56 in printable ASCII; "" if the message has none. */
  readonly text: string;
}

export function encodeFrame(message: ClientMessage, nodeMac: string): Uint8Array {
  const options = encodeOptions(message);
  const frame = new Uint8Array(MESSAGE_OFFSET + Math.max(MESSAGE_MIN_BYTES, AT.options + options.length));
  const body = frame.subarray(MESSAGE_OFFSET);
  const view = new DataView(frame.buffer, MESSAGE_OFFSET);
  body.set(BOOTREQUEST);
  view.setUint32(AT.xid, message.xid);
  if (expectsReply(message)) view.setUint16(AT.flags, BROADCAST_FLAG);
  if (message.type === "release" && message.address) body.set(addressBytes(message.address, 4), AT.ciaddr);
  body.set(macBytes(message.mac), AT.chaddr);
  view.setUint32(AT.cookie, MAGIC_COOKIE);
  body.set(options, AT.options);

  encodeEthernet({ destination: BROADCAST_MAC, source: nodeMac, etherType: ETHER_TYPE_IPV4 }, frame, 0);
  frame[IP] = IP_VERSION_AND_LENGTH;
  write16(frame, IP + 2, frame.length - IP);
  frame[IP + 9] = PROTOCOL_UDP;
  frame.fill(0xff, IP + 16, UDP);
  write16(frame, UDP, CLIENT_PORT);
  write16(frame, UDP + 2, SERVER_PORT);
  write16(frame, UDP + 4, frame.length - UDP);
  // While the TTL is 0 and the IP checksum holds the UDP length, the end of the IP header sums like a pseudo-header.
  write16(frame, IP + 10, frame.length - UDP);
  write16(frame, UDP + 6, internetChecksum(frame, IP + 8, frame.length) || 0xffff);
  frame.set([64, PROTOCOL_UDP, 0, 0], IP + 8);
  write16(frame, IP + 10, internetChecksum(frame, IP, UDP));
  return frame;
}

function expectsReply({ type }: ClientMessage): boolean {
  return type === "discover" || type === "request";
}

function encodeOptions(message: ClientMessage): readonly number[] {
  const { type, mac, address, server, hostname = "" } = message;
  const option = (code: number, value: ArrayLike<number>) =>
    value.length === 0 ? [] : [code, value.length, ...Array.from(value)];
  return [
    ...option(OPTION.messageType, [CLIENT_TYPES[type]]),
    ...option(OPTION.clientId, [1, ...macBytes(mac)]),
    ...option(OPTION.requestedAddress, address && type !== "release" ? addressBytes(address, 4) : []),
    ...option(OPTION.server, server ? addressBytes(server, 4) : []),
    ...option(OPTION.hostname, new TextEncoder().encode(hostname).subarray(0, HOSTNAME_MAX)),
    ...option(OPTION.parameterList, expectsReply(message) ? [OPTION.subnetMask, OPTION.router, OPTION.leaseTime] : []),
    OPTION.end,
  ];
}

/** For the ETH_P_IP socket. It runs on every IPv4 packet of the interface, so the most selective tests come first. */
export function replyFilter(interfaceIndex: number): Uint8Array {
  return assemble([
    ...requireField(IP + 9, 1, [PROTOCOL_UDP], "protocol"),
    ...requireField(UDP + 2, 2, [CLIENT_PORT], "port"),
    ...requireForThisHost(interfaceIndex),
    { op: "return", bytes: FRAME_MAX_BYTES },
  ]);
}

/** For the ETH_P_ALL socket, which receives the replies that a server on this node sends out of the interface. */
export const OUTGOING_REPLY_FILTER = assemble([
  ...requireField(PACKET_TYPE_OFFSET, 1, [PACKET_OUTGOING], "direction"),
  ...requireField(IP + 9, 1, [PROTOCOL_UDP], "protocol"),
  ...requireField(UDP + 2, 2, [CLIENT_PORT], "port"),
  ...requireField(ETHER_TYPE_OFFSET, 2, [ETHER_TYPE_IPV4], "type"),
  { op: "return", bytes: FRAME_MAX_BYTES },
]);

/**
 * Returns undefined for anything but a well-formed OFFER, ACK or NAK in an unfragmented packet without IP options.
 *
 * The UDP checksum is not verified. With checksum offload on veth or virtio, it is still incomplete when it reaches a
 * packet socket. On a real link, the Ethernet CRC covers the frame.
 */
export function decodeFrame(frame: Uint8Array): ServerMessage | undefined {
  if (frame.length < MESSAGE_OFFSET + AT.options) return undefined;
  const end = UDP + read16(frame, UDP + 4);
  const ipEnd = IP + read16(frame, IP + 2);
  const isUdp = frame[IP] === IP_VERSION_AND_LENGTH && frame[IP + 9] === PROTOCOL_UDP;
  const isFragment = (read16(frame, IP + 6) & 0x3fff) !== 0;
  if (!isUdp || isFragment || internetChecksum(frame, IP, UDP) !== 0) return undefined;
  if (read16(frame, UDP + 2) !== CLIENT_PORT) return undefined;
  if (end < MESSAGE_OFFSET + AT.options || end > ipEnd || ipEnd > frame.length) return undefined;
  return decodeMessage(frame.subarray(MESSAGE_OFFSET, end));
}

/** Decodes a UDP payload. */
export function decodeMessage(body: Uint8Array): ServerMessage | undefined {
  if (BOOTREPLY.some((byte, index) => body[index] !== byte) || read32(body, AT.cookie) !== MAGIC_COOKIE)
    return undefined;
  const options = new Map<number, Uint8Array>();
  if (!readOptions(body.subarray(AT.options), options)) return undefined;
  const overload = options.get(OPTION.overload)?.[0] ?? 0;
  if ((overload & 1) !== 0 && !readOptions(body.subarray(AT.file, AT.cookie), options)) return undefined;
  if ((overload & 2) !== 0 && !readOptions(body.subarray(AT.sname, AT.file), options)) return undefined;
  const type = SERVER_TYPES[options.get(OPTION.messageType)?.[0] ?? 0];
  const server = options.get(OPTION.server);
  const leaseTime = options.get(OPTION.leaseTime);
  if (type === undefined || server?.length !== 4) return undefined;
  const text = options.get(OPTION.text)?.filter((byte) => byte >= 0x20 && byte < 0x7f) ?? new Uint8Array();
  return {
    type,
    xid: read32(body, AT.xid) >>> 0,
    mac: macText(body, AT.chaddr),
    address: addressText(body, AT.yiaddr, 4),
    server: addressText(server, 0, 4),
    seconds: leaseTime?.length === 4 ? read32(leaseTime, 0) >>> 0 : 0,
    text: String.fromCharCode(...text.subarray(0, SERVER_TEXT_MAX)),
  };
}

/**
 * Returns false if an option is truncated. Of a repeated option, the first counts: none that the client needs is long
 * enough to be split (RFC 3396).
 */
function readOptions(bytes: Uint8Array, options: Map<number, Uint8Array>): boolean {
  for (let offset = 0; offset < bytes.length; ) {
    const code = bytes[offset++] as number;
    if (code === OPTION.end) break;
    if (code === OPTION.pad) continue;
    const end = offset + 1 + (bytes[offset] ?? 0);
    if (end > bytes.length) return false;
    if (!options.has(code)) options.set(code, bytes.subarray(offset + 1, end));
    offset = end;
  }
  return true;
}
