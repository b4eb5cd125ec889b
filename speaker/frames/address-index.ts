/** The addresses that a frame is looked up in: what this node answers for, and what it only listens for. */
import { ipToBytes, parseIp } from "../../lib/address/ip.ts";
import { read32, sameBytes } from "../packet/bytes.ts";
import { createMacSet, type MacSet } from "./mac-set.ts";
import type { TableEntry } from "./messages.ts";

export interface IndexedAddress {
  readonly address: string;
  readonly bytes: Uint8Array;
  /** The interfaces on which this node answers for it; empty when it only listens. */
  readonly interfaces: readonly string[];
  /** The main thread wants to hear who else announces it (false: only a probe of our own is under way). */
  readonly reportAnnouncements: boolean;
}

/** Keys are signed 32-bit integers, which V8 looks up without an allocation. BOUNDED by the addresses of the last messages. */
export interface AddressIndex {
  readonly v4: ReadonlyMap<number, IndexedAddress>;
  /** Addresses by a hash of their four words; the buckets have one or two members. */
  readonly v6: ReadonlyMap<number, readonly IndexedAddress[]>;
  /** The bytes of each text, so that the next index need not read the texts again. */
  readonly bytes: ReadonlyMap<string, Uint8Array>;
  /** The nodes of the cluster, whose kernels must not learn who holds an IPv6 address: they would tell clients of it when it is another one (redirects.ts). */
  readonly peers: MacSet;
}

export interface IndexInput {
  readonly entries: readonly TableEntry[];
  readonly listened: readonly string[];
  readonly probed: readonly string[];
  /** Addresses of the table that are not answered for the time being (announced by others during a gap). */
  readonly lost: ReadonlySet<string>;
  readonly peers?: MacSet;
}

export const EMPTY_INDEX: AddressIndex = { v4: new Map(), v6: new Map(), bytes: new Map(), peers: createMacSet([]) };

/** Builds the index; texts that are no address are named in `invalid` and left out. */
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

/** undefined for a text that is no address. */
export function parseAddressBytes(address: string): Uint8Array | undefined {
  const ip = parseIp(address);
  return ip.ok ? ipToBytes(ip.value) : undefined;
}

/** The known address of the 4 bytes at `at`. Allocates nothing. */
export function findV4(index: AddressIndex, bytes: Uint8Array, offset: number): IndexedAddress | undefined {
  return index.v4.get(read32(bytes, offset));
}

/** The known address of the 16 bytes at `at`. Allocates nothing. */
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
