/**
 * The index in which the IP addresses of received ARP and NDP frames are looked up. It holds the addresses that this
 * node announces, and those for which it only wants to notice other hosts' frames.
 */
import { ipToBytes, parseIp } from "../../../lib/address/ip.ts";
import { read32, sameBytes } from "../../sockets/bytes.ts";
import { createMacSet, type MacSet } from "./mac-set.ts";

/** An address that this node announces. */
export interface TableEntry {
  readonly address: string;
  readonly interface: string;
}

export interface IndexedAddress {
  readonly address: string;
  readonly bytes: Uint8Array;
  /** The interfaces on which this node announces the address. Empty if it only listens for it. */
  readonly interfaces: readonly string[];
  /** Whether other hosts' announcements are reported to the main thread. False if the address is only being probed. */
  readonly reportAnnouncements: boolean;
}

/**
 * The keys are signed 32-bit integers, which V8 looks up without allocating. Bounded by the addresses in the main
 * thread's latest messages.
 */
export interface AddressIndex {
  readonly v4: ReadonlyMap<number, IndexedAddress>;
  /** Keyed by a hash of the address's four words. A bucket has one or two entries. */
  readonly v6: ReadonlyMap<number, readonly IndexedAddress[]>;
  /** The parsed bytes of each address string, so that the next index does not have to parse it again. */
  readonly bytes: ReadonlyMap<string, Uint8Array>;
  /**
   * The MACs of the other nodes. This node does not reply to neighbour solicitations from their kernels. Such a kernel
   * would cache the MAC of the IPv6 Service address. After the address has moved, it would send clients ICMPv6
   * redirects with the outdated MAC.
   */
  readonly peers: MacSet;
}

interface IndexInput {
  /** The addresses that this node announces, each with its interface. */
  readonly entries: readonly TableEntry[];
  /** Addresses for which other hosts' announcements are to be reported. */
  readonly listened: readonly string[];
  /** Addresses that this node is probing, whose replies must be recognised. */
  readonly probed: readonly string[];
  /**
   * Addresses in `entries` that this node may have lost: another node announced them while this process was stalled.
   * They get no replies for now.
   */
  readonly lost: ReadonlySet<string>;
  readonly peers?: MacSet;
}

export const EMPTY_INDEX: AddressIndex = { v4: new Map(), v6: new Map(), bytes: new Map(), peers: createMacSet([]) };

/** Builds the index. Strings that are not IP addresses are left out and returned in `invalid`. */
export function buildIndex(
  input: IndexInput,
  previous: AddressIndex = EMPTY_INDEX,
): { readonly index: AddressIndex; readonly invalid: readonly string[] } {
  const interfaces = interfacesByAddress(input);
  const reportAnnouncements = new Set([...input.listened, ...interfaces.keys()]);
  const v4 = new Map<number, IndexedAddress>();
  const v6 = new Map<number, IndexedAddress[]>();
  const bytesByAddress = new Map<string, Uint8Array>();
  const invalid: string[] = [];
  for (const address of new Set([...reportAnnouncements, ...input.probed])) {
    const bytes = previous.bytes.get(address) ?? parseAddressBytes(address);
    if (bytes === undefined) {
      invalid.push(address);
      continue;
    }
    bytesByAddress.set(address, bytes);
    const indexed = {
      address,
      bytes,
      interfaces: interfaces.get(address) ?? [],
      reportAnnouncements: reportAnnouncements.has(address),
    };
    if (bytes.length === 4) {
      v4.set(read32(bytes, 0), indexed);
      continue;
    }
    const bucket = v6.get(hashIpv6(bytes, 0));
    if (bucket === undefined) v6.set(hashIpv6(bytes, 0), [indexed]);
    else bucket.push(indexed);
  }
  return { index: { v4, v6, bytes: bytesByAddress, peers: input.peers ?? EMPTY_INDEX.peers }, invalid };
}

function interfacesByAddress(input: IndexInput): ReadonlyMap<string, readonly string[]> {
  const interfaces = new Map<string, string[]>();
  for (const entry of input.entries) {
    const names = interfaces.get(entry.address) ?? [];
    if (!input.lost.has(entry.address)) names.push(entry.interface);
    interfaces.set(entry.address, names);
  }
  return interfaces;
}

/** Returns undefined if the string is not an IP address. */
export function parseAddressBytes(address: string): Uint8Array | undefined {
  const ip = parseIp(address);
  return ip.ok ? ipToBytes(ip.value) : undefined;
}

/** Looks up the IPv4 address at `offset`. Does not allocate. */
export function findV4(index: AddressIndex, bytes: Uint8Array, offset: number): IndexedAddress | undefined {
  return index.v4.get(read32(bytes, offset));
}

/** Looks up the IPv6 address at `offset`. Does not allocate. */
export function findV6(index: AddressIndex, bytes: Uint8Array, offset: number): IndexedAddress | undefined {
  const bucket = index.v6.get(hashIpv6(bytes, offset));
  if (bucket === undefined) return undefined;
  for (let position = 0; position < bucket.length; position++) {
    const indexed = bucket[position] as IndexedAddress;
    if (sameBytes(indexed.bytes, 0, bytes, offset, 16)) return indexed;
  }
  return undefined;
}

function hashIpv6(bytes: Uint8Array, offset: number): number {
  let hash = read32(bytes, offset);
  hash = Math.imul(hash ^ read32(bytes, offset + 4), 0x9e37_79b1);
  hash = Math.imul(hash ^ read32(bytes, offset + 8), 0x85eb_ca77);
  return Math.imul(hash ^ (hash >>> 15) ^ read32(bytes, offset + 12), 0xc2b2_ae3d);
}
