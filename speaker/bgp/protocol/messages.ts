/** The framing of BGP messages, and OPEN and NOTIFICATION (RFC 4271 section 4). Decoders never throw. */
import type { Family } from "../../../lib/address/ip.ts";
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";
import { read16, read32 } from "../../sockets/bytes.ts";

const MARKER_BYTES = 16;
export const HEADER_BYTES = 19;
export const MESSAGE_MAX_BYTES = 4_096;
/** Stands for a four-byte AS number in a two-byte field (RFC 6793). */
const AS_TRANS = 23_456;
const VERSION = 4;

export const FAMILIES: readonly Family[] = [4, 6];
export const AFI = { 4: 1, 6: 2 } as const;
export const SAFI_UNICAST = 1;

/** In the order of their type codes, which start at 1. */
export const MESSAGE_TYPES = ["open", "update", "notification", "keepalive", "route-refresh"] as const;
export type MessageType = (typeof MESSAGE_TYPES)[number];
const MIN_BYTES = { open: 29, update: 23, notification: 21, keepalive: 19, "route-refresh": 23 } as const;

export interface Message {
  readonly type: MessageType;
  /** The bytes after the header. */
  readonly body: Uint8Array;
}

export interface Notification {
  readonly code: number;
  readonly subcode: number;
  readonly data?: ArrayLike<number>;
}

export const uint16 = (value: number): number[] => [(value >>> 8) & 0xff, value & 0xff];
export const uint32 = (value: number): number[] => [...uint16(value >>> 16), ...uint16(value)];
export const twoByteAsn = (asn: number): number[] => uint16(asn > 0xffff ? AS_TRANS : asn);

export function createMessage(type: MessageType, body: readonly number[] = []): Message {
  return { type, body: Uint8Array.from(body) };
}

export function encodeMessage({ type, body }: Message): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES + body.length).fill(0xff, 0, MARKER_BYTES);
  bytes.set([...uint16(bytes.length), MESSAGE_TYPES.indexOf(type) + 1], MARKER_BYTES);
  bytes.set(body, HEADER_BYTES);
  return bytes;
}

/** Decodes the message at `offset`, or returns undefined if it is incomplete. The body is a view of `bytes`. */
export function decodeMessage(bytes: Uint8Array, offset: number): Result<Message | undefined, Notification> {
  if (bytes.length - offset < HEADER_BYTES) return ok(undefined);
  for (let index = 0; index < MARKER_BYTES; index++)
    if (bytes[offset + index] !== 0xff) return fail({ code: 1, subcode: 1 });
  const length = read16(bytes, offset + MARKER_BYTES);
  const typeCode = bytes[offset + HEADER_BYTES - 1] ?? 0;
  const type = MESSAGE_TYPES[typeCode - 1];
  if (type === undefined) return fail({ code: 1, subcode: 3, data: [typeCode] });
  if (length < MIN_BYTES[type] || length > (type === "keepalive" ? HEADER_BYTES : MESSAGE_MAX_BYTES))
    return fail({ code: 1, subcode: 2, data: uint16(length) });
  if (bytes.length - offset < length) return ok(undefined);
  return ok({ type, body: bytes.subarray(offset + HEADER_BYTES, offset + length) });
}

const CAPABILITIES_PARAMETER = 2;
const CAPABILITY = {
  multiprotocol: 1,
  routeRefresh: 2,
  extendedNextHop: 5,
  gracefulRestart: 64,
  fourByteAsn: 65,
} as const;
/** An entry of the extended next hop capability (RFC 8950): IPv4 unicast routes with IPv6 next hops. */
const IPV4_VIA_IPV6 = [AFI[4], SAFI_UNICAST, AFI[6]].flatMap(uint16);
const RESTART_STATE_BIT = 0x8000;
const RESTART_MAX_SECONDS = 0xfff;
const FORWARDING_STATE_BIT = 0x80;

interface OwnOpen {
  readonly asn: number;
  readonly holdSeconds: number;
  readonly routerId: number;
  /** 0 omits the graceful restart capability. */
  readonly restartSeconds: number;
  readonly hasRestarted: boolean;
  readonly hasExtendedNextHop?: boolean;
}

/**
 * The forwarding bits of graceful restart (RFC 4724) are always set, because the node forwards without the speaker. The
 * N bit (RFC 8538) is never set, because a router would then keep a dead node's routes beyond the hold time.
 */
export function createOpen(open: OwnOpen): Message {
  const { asn, holdSeconds, routerId, restartSeconds, hasRestarted, hasExtendedNextHop } = open;
  const field = (code: number, value: readonly number[]) => [code, value.length, ...value];
  const gracefulRestart = field(CAPABILITY.gracefulRestart, [
    ...uint16((hasRestarted ? RESTART_STATE_BIT : 0) | Math.min(restartSeconds, RESTART_MAX_SECONDS)),
    ...FAMILIES.flatMap((family) => [...uint16(AFI[family]), SAFI_UNICAST, FORWARDING_STATE_BIT]),
  ]);
  const parameters = field(CAPABILITIES_PARAMETER, [
    ...FAMILIES.flatMap((family) => field(CAPABILITY.multiprotocol, [...uint16(AFI[family]), 0, SAFI_UNICAST])),
    ...field(CAPABILITY.routeRefresh, []),
    ...(hasExtendedNextHop ? field(CAPABILITY.extendedNextHop, IPV4_VIA_IPV6) : []),
    ...field(CAPABILITY.fourByteAsn, uint32(asn)),
    ...(restartSeconds > 0 ? gracefulRestart : []),
  ]);
  const fixed = [VERSION, ...twoByteAsn(asn), ...uint16(holdSeconds), ...uint32(routerId)];
  return createMessage("open", [...fixed, parameters.length, ...parameters]);
}

interface RouterOpen {
  readonly asn: number;
  readonly holdSeconds: number;
  readonly routerId: number;
  readonly families: readonly Family[];
  readonly hasFourByteAsns: boolean;
  readonly hasExtendedNextHop: boolean;
  readonly hasGracefulRestart: boolean;
}

/** Decodes a body from `decodeMessage`. Unknown capabilities are ignored (RFC 5492). */
export function decodeOpen(body: Uint8Array): Result<RouterOpen, Notification> {
  if (body[0] !== VERSION) return fail({ code: 2, subcode: 1, data: uint16(VERSION) });
  const holdSeconds = read16(body, 3);
  const routerId = read32(body, 5) >>> 0;
  if (holdSeconds === 1 || holdSeconds === 2) return fail({ code: 2, subcode: 6 });
  if (routerId === 0) return fail({ code: 2, subcode: 3 });
  const capabilities = decodeCapabilities(body.subarray(9));
  if (!capabilities.ok) return capabilities;
  const valuesOf = (code: number) => capabilities.value.filter((one) => one.code === code).map(({ value }) => value);
  const protocols = valuesOf(CAPABILITY.multiprotocol);
  const [asn] = valuesOf(CAPABILITY.fourByteAsn);
  if ([...protocols, ...(asn === undefined ? [] : [asn])].some(({ length }) => length !== 4))
    return fail(MALFORMED_OPEN);
  const isOffered = (family: Family) =>
    protocols.some((one) => read16(one, 0) === AFI[family] && one[3] === SAFI_UNICAST);
  return ok({
    asn: asn === undefined ? read16(body, 1) : read32(asn, 0) >>> 0,
    holdSeconds,
    routerId,
    // A router without multiprotocol extensions (RFC 4760) exchanges IPv4 routes.
    families: protocols.length === 0 ? [4] : FAMILIES.filter(isOffered),
    hasFourByteAsns: asn !== undefined,
    hasExtendedNextHop: valuesOf(CAPABILITY.extendedNextHop).some(listsIpv4ViaIpv6),
    hasGracefulRestart: valuesOf(CAPABILITY.gracefulRestart).length > 0,
  });
}

function listsIpv4ViaIpv6(value: Uint8Array): boolean {
  for (let start = 0; start < value.length; start += IPV4_VIA_IPV6.length)
    if (IPV4_VIA_IPV6.every((byte, index) => value[start + index] === byte)) return true;
  return false;
}

const MALFORMED_OPEN: Notification = { code: 2, subcode: 0 };

interface Field {
  readonly code: number;
  readonly value: Uint8Array;
}

/** `bytes` starts with the length of the optional parameters, which may have the extended format of RFC 9072. */
function decodeCapabilities(bytes: Uint8Array): Result<readonly Field[], Notification> {
  const isExtended = bytes.length >= 4 && bytes[0] !== 0 && bytes[1] === 0xff;
  const content = bytes.subarray(isExtended ? 4 : 1);
  const parameters = splitFields(content, isExtended ? 2 : 1);
  if (parameters === undefined || content.length !== (isExtended ? read16(bytes, 2) : bytes[0]))
    return fail(MALFORMED_OPEN);
  if (parameters.some(({ code }) => code !== CAPABILITIES_PARAMETER)) return fail({ code: 2, subcode: 4 });
  const capabilities = parameters.flatMap(({ value }) => splitFields(value, 1));
  return capabilities.every((one) => one !== undefined) ? ok(capabilities) : fail(MALFORMED_OPEN);
}

/** Splits type-length-value fields. Returns undefined if the last one is cut off. */
function splitFields(bytes: Uint8Array, lengthBytes: 1 | 2): Field[] | undefined {
  const fields: Field[] = [];
  for (let offset = 0; offset < bytes.length; ) {
    const start = offset + 1 + lengthBytes;
    if (start > bytes.length) return undefined;
    const end = start + (lengthBytes === 2 ? read16(bytes, offset + 1) : (bytes[offset + 1] ?? 0));
    if (end > bytes.length) return undefined;
    fields.push({ code: bytes[offset] ?? 0, value: bytes.subarray(start, end) });
    offset = end;
  }
  return fields;
}

export function createNotification({ code, subcode, data = [] }: Notification): Message {
  return createMessage("notification", [code, subcode, ...Array.from(data)]);
}

export function decodeNotification(body: Uint8Array): Notification {
  return { code: body[0] ?? 0, subcode: body[1] ?? 0, data: body.subarray(2) };
}
