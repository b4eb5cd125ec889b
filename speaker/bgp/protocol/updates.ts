/** UPDATE messages (RFC 4271 section 4.3). Routes with an IPv6 next hop use the multiprotocol attributes of RFC 4760. */
import { type Family, type Ip, ipToBytes } from "../../../lib/address/ip.ts";
import type { Cidr } from "../../../lib/address/range.ts";
import { parseCommunity, type RouteAttributes } from "../../../lib/model/bgp/attributes.ts";
import { read16 } from "../../sockets/bytes.ts";
import {
  AFI,
  createMessage,
  HEADER_BYTES,
  MESSAGE_MAX_BYTES,
  type Message,
  SAFI_UNICAST,
  twoByteAsn,
  uint16,
  uint32,
} from "./messages.ts";

const OPTIONAL = 0x80;
const TRANSITIVE = 0x40;
const EXTENDED_LENGTH = 0x10;
/** The flags and the type code of each path attribute. */
const ATTRIBUTES = {
  origin: [TRANSITIVE, 1],
  asPath: [TRANSITIVE, 2],
  nextHop: [TRANSITIVE, 3],
  med: [OPTIONAL, 4],
  localPref: [TRANSITIVE, 5],
  communities: [OPTIONAL | TRANSITIVE, 8],
  mpReach: [OPTIONAL, 14],
  mpUnreach: [OPTIONAL, 15],
  as4Path: [OPTIONAL | TRANSITIVE, 17],
  largeCommunities: [OPTIONAL | TRANSITIVE, 32],
} as const;
const ORIGIN_IGP = 0;
const AS_SEQUENCE = 2;
const DEFAULT_LOCAL_PREF = 100;
/** As many as the CRD admits for one pool. That many large communities still leave room for prefixes in a message. */
const COMMUNITIES_MAX = 256;

const unicast = (family: Family) => [...uint16(AFI[family]), SAFI_UNICAST];

export interface Path extends RouteAttributes {
  readonly localAsn: number;
  readonly isInternal: boolean;
  /** Whether the router supports four-byte AS numbers (RFC 6793). */
  readonly hasFourByteAsns: boolean;
  /** One address, or a global IPv6 address and then a link-local one (RFC 2545). */
  readonly nextHop: readonly Ip[];
}

/** All prefixes must be of the given family. IPv4 prefixes may have an IPv6 next hop (RFC 8950). */
export function createAnnouncements(family: Family, prefixes: readonly Cidr[], path: Path): Message[] {
  const nextHop = path.nextHop.flatMap((ip) => [...ipToBytes(ip)]);
  if (path.nextHop[0]?.family === 4)
    return pack(prefixes, (nlri) => createUpdate([], pathAttributes(path, nextHop), nlri));
  return pack(prefixes, (nlri) => {
    // RFC 7606 section 5.1 requires this attribute to come first.
    const reach = attribute("mpReach", [...unicast(family), nextHop.length, ...nextHop, 0, ...nlri]);
    return createUpdate([], [...reach, ...pathAttributes(path)]);
  });
}

export function createWithdrawals(family: Family, prefixes: readonly Cidr[]): Message[] {
  return pack(prefixes, (nlri) => createWithdrawal(family, nlri));
}

/** End-of-RIB is a withdrawal of nothing (RFC 4724 section 2). */
export function createEndOfRib(family: Family): Message {
  return createWithdrawal(family, []);
}

/** Whether the length fields of a received UPDATE fit its body. Berth imports no routes, so it reads no further. */
export function hasValidLengths(body: Uint8Array): boolean {
  const attributesStart = 4 + read16(body, 0);
  return attributesStart <= body.length && attributesStart + read16(body, attributesStart - 2) <= body.length;
}

function createWithdrawal(family: Family, prefixes: readonly number[]): Message {
  if (family === 4) return createUpdate(prefixes, []);
  return createUpdate([], attribute("mpUnreach", [...unicast(family), ...prefixes]));
}

function createUpdate(
  withdrawn: readonly number[],
  attributes: readonly number[],
  nlri: readonly number[] = [],
): Message {
  const body = [...uint16(withdrawn.length), ...withdrawn, ...uint16(attributes.length), ...attributes, ...nlri];
  return createMessage("update", body);
}

/** In ascending order of type codes. Only an IPv4 next hop goes into the NEXT_HOP attribute. */
function pathAttributes(path: Path, nextHop?: readonly number[]): number[] {
  const { localAsn, isInternal, hasFourByteAsns, med, localPreference = DEFAULT_LOCAL_PREF, prepend = 0 } = path;
  const sequence = (asn: readonly number[]) => [
    AS_SEQUENCE,
    1 + prepend,
    ...Array(1 + prepend)
      .fill(asn)
      .flat(),
  ];
  const externalPath = sequence(hasFourByteAsns ? uint32(localAsn) : twoByteAsn(localAsn));
  const { standard, large } = encodeCommunities(path.communities ?? []);
  return [
    ...attribute("origin", [ORIGIN_IGP]),
    ...attribute("asPath", isInternal ? [] : externalPath),
    ...(nextHop === undefined ? [] : attribute("nextHop", nextHop)),
    ...(med === undefined ? [] : attribute("med", uint32(med))),
    ...(isInternal ? attribute("localPref", uint32(localPreference)) : []),
    ...(standard.length === 0 ? [] : attribute("communities", standard)),
    ...(!isInternal && !hasFourByteAsns && localAsn > 0xffff ? attribute("as4Path", sequence(uint32(localAsn))) : []),
    ...(large.length === 0 ? [] : attribute("largeCommunities", large)),
  ];
}

/** Removes duplicates, which RFC 8092 forbids. The controller has already refused invalid communities. */
function encodeCommunities(texts: readonly string[]): Record<"standard" | "large", number[]> {
  const parsed = texts.map(parseCommunity).flatMap((community) => (community.ok ? [community.value] : []));
  const unique = [...new Map(parsed.map((parts) => [parts.join(), parts])).values()].slice(0, COMMUNITIES_MAX);
  return {
    standard: unique.filter(({ length }) => length === 2).flatMap((parts) => parts.flatMap(uint16)),
    large: unique.filter(({ length }) => length === 3).flatMap((parts) => parts.flatMap(uint32)),
  };
}

function attribute(name: keyof typeof ATTRIBUTES, value: readonly number[]): number[] {
  const [flags, code] = ATTRIBUTES[name];
  if (value.length <= 0xff) return [flags, code, value.length, ...value];
  return [flags | EXTENDED_LENGTH, code, ...uint16(value.length), ...value];
}

/** Spreads the prefixes over messages, each with as many as fit if all are of the longest kind. */
function pack(prefixes: readonly Cidr[], create: (nlri: readonly number[]) => Message): Message[] {
  const encoded = prefixes.map(({ address, prefixLength }) => [
    prefixLength,
    ...ipToBytes(address).subarray(0, Math.ceil(prefixLength / 8)),
  ]);
  // One byte is reserved for an attribute's extended length.
  const freeBytes = MESSAGE_MAX_BYTES - HEADER_BYTES - create([]).body.length - 1;
  const perMessage = Math.floor(freeBytes / encoded.reduce((longest, { length }) => Math.max(longest, length), 1));
  return Array.from({ length: Math.ceil(encoded.length / perMessage) }, (_, index) =>
    create(encoded.slice(index * perMessage, (index + 1) * perMessage).flat()),
  );
}
